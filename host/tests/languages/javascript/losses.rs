//! A value that JSON or a double would alter fails, instead of leaving the node changed.

use glomers_test_support::driver::Driver;
use glomers_test_support::tools::with_language;
use serde_json::{Value, json};

use crate::support::load_text;

const SOURCE: &str = "import { always, disk, linKv, node } from 'glomers';
class Tagged extends Map { tag = 1; }
class Listed extends Set { toJSON() { return [...this]; } }
const values = {
  set: () => new Set([1]),
  map: () => ({ inner: [{ seen: new Map([[1, 2]]) }] }),
  subclass: () => new Tagged([[1, 2]]),
  iterator: () => new Map([[1, 2]]).keys(),
  converted: () => ({ toJSON: () => new Set([1]) }),
  empty: () => [{}, new Set(), new Map(), '{}'],
  listed: () => new Listed([1]),
  text: () => JSON.stringify(new Set([1]), (_, value) => (value instanceof Set ? [...value] : value)),
};
const exits = {
  send: (value) => node.send('n2', { type: 'note', value }),
  disk: (value) => disk.write('key', value),
  cas: (value) => void linKv.cas('key', 0, value).catch(() => {}),
};
node.on('leave', ({ body }) => {
  try {
    exits[body.exit](values[body.value]());
    return { type: 'left' };
  } catch (error) {
    return { type: 'thrown', text: error.message };
  }
});
node.on('echo', ({ body }) => ({ type: 'echo_ok', echo: body.echo }));
node.on('stored', () => {
  disk.write('id', JSON.rawJSON('9007199254740993'));
  return { type: 'stored_ok', id: disk.read('id') };
});
node.on('audit', () => {
  for (let at = 0; at < 2000; at++) always(true, `${at} ${'.'.repeat(1000)}`);
  always(false, 'the last one');
  return { type: 'audit_ok' };
});
";

fn started(check: impl Fn(&mut Driver) + Send + Sync) {
    with_language("js", |language| check(&mut Driver::started(&load_text(language, SOURCE), &[])));
}

#[test]
#[ignore = "suite: js"]
fn a_collection_never_leaves_without_its_entries() {
    started(|node| {
        for _ in 0..2100 {
            node.request(json!({"type": "leave", "exit": "disk", "value": "empty"}));
        }
        for exit in ["send", "disk", "cas"] {
            let mut leave = |value: &str| {
                let request = node.request(json!({"type": "leave", "exit": exit, "value": value}));
                node.reply_to(request)
            };
            for value in ["set", "map", "subclass", "iterator", "converted"] {
                let text = leave(value)["text"].to_string();
                assert!(text.contains("convert it with"), "{exit} {value}: {text}");
            }
            assert!(leave("map")["text"].to_string().contains("a Map in `seen`"));
            for value in ["empty", "listed", "text"] {
                assert_eq!(leave(value)["type"], "left", "{exit} {value}");
            }
        }
    });
}

#[test]
#[ignore = "suite: js"]
fn an_integer_is_never_rounded() {
    started(|node| {
        let mut id = 1000;
        let mut echo = |value: &str| -> Value {
            id += 1;
            node.say(&format!(
                r#"{{"src":"c1","dest":"n1","body":{{"type":"echo","echo":{value},"msg_id":{id}}}}}"#
            ));
            node.reply_to(id)
        };
        for value in ["9007199254740993", "[-9007199254740993]", r#"{"a":18446744073709551615}"#, "1e400"] {
            let reply = echo(value);
            assert!(reply["code"] == 12 && reply["text"].to_string().contains("useExactNumbers"), "{reply}");
        }
        for value in
            ["9007199254740992", "1760000000123000000", "0.30000000000000004", r#""9007199254740993""#]
        {
            assert_eq!(echo(value)["echo"].to_string(), value);
        }
        assert_eq!(echo(r#"["9007199254740993",-0,1.0,1e300]"#)["type"], "echo_ok");
        let stored = node.ask("stored");
        assert!(stored["code"] == 13 && stored["text"].to_string().contains("useExactNumbers"), "{stored}");
    });
}

#[test]
#[ignore = "suite: js"]
fn many_assertions_that_hold_do_not_hide_a_violation() {
    started(|node| {
        node.ask("audit");
        let assertions = node.take_assertions();
        assert!(assertions.len() < 2000, "the limit does not apply");
        assert!(assertions.last().unwrap().starts_with("always: the last one"));
    });
}
