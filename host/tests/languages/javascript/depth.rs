//! The depth limit of messages is exact, whatever their strings contain and wherever the scan divides them.

use glomers_test_support::driver::Driver;
use glomers_test_support::tools::with_language;
use serde_json::json;

use crate::support::load_text;

const MAX_REQUEST_DEPTH: usize = 512;

const SOURCE: &str = "import { node, useExactNumbers } from 'glomers';
node.on('exact', () => { useExactNumbers(); return { type: 'exact_ok' }; });
node.on('take', () => ({ type: 'take_ok' }));
";

/// A value that has exactly this depth by construction, with misleading strings on each level.
fn value(seed: u64, depth: usize) -> String {
    let mut random = blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof();
    let mut below = |limit: usize| {
        let mut bytes = [0; 2];
        random.fill(&mut bytes);
        usize::from(u16::from_le_bytes(bytes)) % limit
    };
    let (max_length, long_level) = ([1, 4, 16, 100][below(4)], below(depth));
    (0..depth).fold("1.0".to_owned(), |inner, level| {
        let length = below(if level == long_level { 40_000 } else { max_length });
        let letters = ['[', ']', '{', '}', '"', '\\', '\\', '\n', 'é', '😀'];
        let text = json!((0..length).map(|_| letters[below(letters.len())]).collect::<String>());
        let siblings = r#"{"k":1},[],"#.repeat(if level == 0 { 0 } else { below(8) });
        if below(2) == 0 {
            format!("[{text},{siblings}{inner},{text}]")
        } else {
            format!("{{{text}:{inner}}}")
        }
    })
}

#[test]
#[ignore = "suite: js"]
fn only_a_request_beyond_the_limit_is_refused() {
    with_language("js", |language| {
        let mut node: Driver = Driver::started(&load_text(language, SOURCE), &[]);
        for id in 1000..1200 {
            if id == 1100 {
                node.ask("exact");
            }
            // The body adds one level.
            let is_allowed = id % 2 == 0;
            let value = value(id, MAX_REQUEST_DEPTH - usize::from(is_allowed));
            node.say(&format!(
                r#"{{"src":"c1","dest":"n1","body":{{"type":"take","msg_id":{id},"value":{value}}}}}"#
            ));
            let reply = node.reply_to(id).to_string();
            assert!(
                reply.contains(if is_allowed { "take_ok" } else { "nested too deeply" }),
                "{id}: {reply}"
            );
        }
    });
}
