//! A mistake gets its own cause and a next step that works, and the corrected plugin gets neither.

use std::fs;
use std::path::Path;

use glomers_test_support::host_executable;
use glomers_test_support::tools::with_language;
use glomers_toolchains::Language;

use super::support::{build_source, call, host};

/// Builds a JavaScript plugin as `NAME.wasm`.
fn build(place: &Path, language: &Language, name: &str, source: &str) {
    let source = format!("import {{ disk, linKv, node, sleep }} from 'glomers';\n{source}");
    fs::copy(build_source(place, "mine", language, &source), place.join(format!("{name}.wasm"))).unwrap();
}

fn run(place: &Path, command: &str) -> String {
    let output = host(place, &Vec::from_iter(command.split(' ')));
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

fn shell(place: &Path, arguments: &str, commands: &str) -> String {
    fs::write(place.join("commands"), commands.replace("; ", "\n")).unwrap();
    let script = format!("\"$0\" shell {arguments} --seed 1 --no-report < commands 2>&1");
    String::from_utf8(call("sh", place, &["-c", &script, host_executable()]).stdout).unwrap()
}

fn scenario(place: &Path, flags: &str, entries: &str) {
    fs::write(place.join("run.json"), format!(r#"{{"test": "{flags}", "schedule": [{entries}]}}"#)).unwrap();
}

/// A set whose `add` runs the setting `add`.
const SET: &str = "const state = node.state({ all: [] });
    const keep = (element) => void (state.all.includes(element) || state.all.push(element));
    const ways = {
      async resend(element) {
        const timeoutMs = Number(node.settings.get('timeout'));
        const tell = async (peer) => { while (!(await node.call(peer, { type: 'tell', element }, { timeoutMs }).catch(() => false))); };
        node.peers.forEach(tell);
      },
      complain: () => console.log(node.settings.get('text')),
      async later(element) { await sleep(700); node.peers.forEach((peer) => node.send(peer, { type: 'tell', element })); },
    };
    node.on('add', ({ body }) => { keep(body.element); ways[node.settings.get('add')](body.element); return { type: 'add_ok' }; });
    node.on('tell', ({ body }) => { keep(body.element); if (body.msg_id) return { type: 'tell_ok' }; });
    node.on('read', () => ({ type: 'read_ok', value: state.all }));";

#[test]
#[ignore = "suite: js"]
fn late_replies_a_repeated_error_and_a_loss_after_the_load_are_named() {
    with_language("js", |language| {
        let directory = tempfile::tempdir().unwrap();
        let place = directory.path();
        build(place, language, "set", SET);
        let test =
            "test -w g-set --plugin set.wasm --node-count 2 --rate 20 --time-limit 3 --seed 1 --no-report";
        for (timeout, is_late) in [(90, true), (900, false)] {
            let flags =
                format!("--latency 60 --target msgs-per-op=0.1 --set add=resend --set timeout={timeout}");
            let text = run(place, &format!("{test} {flags}"));
            let named =
                ["after their calls had timed out", "help: give those calls"].map(|it| text.contains(it));
            assert!(text.contains("missed target") && named == [is_late; 2], "{text}");
        }
        for (line, is_error) in
            [("encoding-failed", true), ("encoding-done", false), ("error:timeout", false)]
        {
            let text = run(place, &format!("{test} --set add=complain --set text={line}"));
            assert_eq!(text.contains("the nodes logged this error"), is_error, "{text}");
            assert_eq!(text.contains("help: send each new value"), !is_error, "{text}");
        }
        let entries = r#"{"at": 0.05, "node": "n1", "f": "add", "value": 3}, {"message": "n1 -> n2", "nth": 1, "lost": true}"#;
        scenario(place, "-w g-set --nodes n1,n2 --time-limit 0.1 --set add=later", entries);
        run(place, "test --schedule run.json --plugin set.wasm");
        let text = run(place, "why --budget 1h");
        assert!(text.contains("the only injected fault is necessary") && text.contains("is lost"), "{text}");
    });
}

#[test]
#[ignore = "suite: js"]
fn a_lost_write_is_blamed_on_the_sync_only_if_the_reply_preceded_it() {
    with_language("js", |language| {
        let directory = tempfile::tempdir().unwrap();
        let place = directory.path();
        let source = "const state = node.state({ sum: 0 });
            node.on('init', () => { if (node.settings.get('bug') != 'load') state.sum = disk.read('sum') ?? 0; });
            node.on('add', async ({ body }) => {
              disk.write('sum', (state.sum += body.delta));
              if (node.settings.get('bug') != 'sync') await disk.sync();
              return { type: 'add_ok' };
            });
            node.on('read', () => ({ type: 'read_ok', value: state.sum }));";
        build(place, language, "counter", source);
        let entries = r#"{"at": 0.1, "node": "n1", "f": "add", "value": 4}, {"at": 0.5, "until": 0.6, "fault": "kill", "nodes": ["n1"]}"#;
        for (bug, is_blamed) in [("sync", true), ("load", false)] {
            scenario(place, &format!("-w g-counter --nodes n1 --time-limit 1 --set bug={bug}"), entries);
            let text = run(place, "test --schedule run.json --plugin counter.wasm");
            assert!(
                text.contains("INVALID") && text.contains("help: wait for the disk") == is_blamed,
                "{text}"
            );
        }
        let text = run(place, "why");
        assert!(text.contains("its restart at 0.600 s changes:") && text.contains("sum: 4 → 0"), "{text}");
    });
}

#[test]
#[ignore = "suite: js"]
fn a_timeline_keeps_the_operations_of_the_anomaly_and_merges_the_others() {
    with_language("js", |language| {
        let directory = tempfile::tempdir().unwrap();
        let place = directory.path();
        let source = "let reads = 0;
            node.on('add', () => ({ type: 'add_ok' }));
            node.on('read', () => ({ type: 'read_ok', value: ++reads > 40 ? [] : [5] }));";
        build(place, language, "tired", source);
        let reads = (1..=40).map(|nth| format!(r#", {{"at": 0.{}, "node": "n1", "f": "read"}}"#, 10 + nth));
        let entries =
            r#"{"at": 0.01, "node": "n1", "f": "add", "value": 5}"#.to_owned() + &String::from_iter(reads);
        scenario(place, "-w g-set --nodes n1 --time-limit 1", &entries);
        let text = run(place, "shrink run.json --plugin tired.wasm --budget 1h");
        assert!(
            text.contains("n1: add 5") && text.contains(" times\n") && text.lines().count() < 30,
            "{text}"
        );
    });
}

#[test]
#[ignore = "suite: js"]
fn the_shell_shows_a_mistake_once_and_offers_a_way_on() {
    with_language("js", |language| {
        let directory = tempfile::tempdir().unwrap();
        let place = directory.path();
        let version = |name, item: &str, shown: &str| {
            let source = format!(
                "const state = node.state({{ items: [] }});
                node.on('put', () => (state.items.push({item}), {{ type: 'put_ok' }}));
                node.on('get', () => ({{ type: 'get_ok', by: '{name}', items: state.items.map((it) => {shown}) }}));
                node.on('peek', () => linKv.read('k', {{ default: 1 }}));
                node.on('count', () => state.items.size());"
            );
            build(place, language, name, &source);
        };
        version("old", "1", "it");
        version("new", "'a'", "it.toUpperCase()");

        let text = shell(place, "--plugin old.wasm", "call n1 count; call n2 count; call n3 peek");
        assert!(text.matches("host:     at <anonymous> (plugin.js:6)").count() == 1, "{text}");
        assert!(
            text.contains("n2 ERROR host: the same crash")
                && !text.contains("ERROR plugin")
                && text.contains("there is no option `default`"),
            "{text}"
        );
        assert!(!text.contains("cannot save"), "{text}");

        let text = shell(
            place,
            "--plugin old.wasm",
            "call n1 put; swap new.wasm; wait 1s; call n1 get; reset items; wait 6s; call n1 get",
        );
        let (before, after) = text.split_once("> reset").unwrap();
        assert!(before.contains("rolled back") && after.contains(r#""by":"new","items":[]"#), "{text}");

        let text = shell(place, "--plugin old.wasm", "call n1 put; state n1 items");
        assert!(text.contains("n1  [1]\n"), "{text}");
        assert!(shell(place, "3b --plugin old.wasm", "").contains("broadcast on n0, n1, n2, n3, n4, "));

        build(
            place,
            language,
            "stateless",
            "let count = 0; node.on('get', () => ({ type: 'get_ok', count: ++count }));",
        );
        let text = shell(place, "--plugin stateless.wasm", "swap old.wasm; wait 1s; fresh; call n1 get");
        let phrases = ["cannot save its state, so type `fresh`", "now, type `fresh`.", r#""by":"old""#];
        assert!(phrases.iter().all(|it| text.contains(it)) && !text.contains("--swap-fresh"), "{text}");
    });
}

#[test]
#[ignore = "suite: python"]
fn argparse_works_and_an_error_at_the_start_gets_no_advice_about_the_state() {
    with_language("python", |language| {
        let directory = tempfile::tempdir().unwrap();
        let place = directory.path();
        for (name, start) in [("old", "pass"), ("new", "missing()")] {
            let source = format!(
                "import argparse\nfrom dataclasses import dataclass\nfrom glomers import node\n\
                @dataclass\nclass State:\n    count: int = 0\nstate = node.state(State())\n\
                parser = argparse.ArgumentParser()\nparser.add_argument('--size', default=7)\noptions = parser.parse_args()\n\
                @node.on_start\ndef start():\n    {start}\n\
                @node.handler('get')\nasync def get(request):\n    return {{'type': 'get_ok', 'size': options.size, 'name': parser.prog}}\n"
            );
            fs::copy(build_source(place, "mine", language, &source), place.join(format!("{name}.wasm")))
                .unwrap();
        }
        let text = shell(place, "--plugin old.wasm", "call n1 get; swap new.wasm; wait 1s; help");
        let (text, _) = text.split_once("> help").unwrap();
        assert!(text.contains(r#""size":7,"name":"plugin""#) && text.contains("plugin.py:13"), "{text}");
        assert!(
            text.contains("Correct ")
                && !text.contains("`reset`")
                && !text.contains("trapped")
                && text.lines().count() < 15,
            "{text}"
        );
    });
}

#[test]
#[ignore = "suite: go"]
fn a_go_plugin_can_parse_flags() {
    with_language("go", |language| {
        let directory = tempfile::tempdir().unwrap();
        let source = r#"package main
            import ("flag"; "glomers")
            func main() {
                size := flag.Int("size", 7, "")
                flag.Parse()
                node := glomers.NewNode()
                node.Handle("get", func(msg glomers.Message) error {
                    return node.Reply(msg, map[string]any{"type": "get_ok", "size": *size})
                })
                node.Run()
            }"#;
        fs::copy(build_source(directory.path(), "mine", language, source), directory.path().join("it.wasm"))
            .unwrap();
        let text = shell(directory.path(), "--plugin it.wasm", "call n1 get");
        assert!(text.contains(r#""size":7"#), "{text}");
    });
}
