//! A node's own crash is a crash during the start too, and a program's name hides none of its handlers.

use std::fs;

use glomers_test_support::tools::with_language;
use serde_json::Value;

use super::{LIBRARY, json_of};

/// Runs a command on an echo and broadcast node with these additional statements, in a directory `name`.
fn run(name: &str, addition: &str, words: &str) -> Value {
    let place = tempfile::tempdir().unwrap();
    let directory = place.path().join(name);
    fs::create_dir(&directory).unwrap();
    let handlers = "const values = new Set();
        on('echo', ({ echo }) => ({ echo }));
        on('topology', () => {});
        on('broadcast', ({ message }) => (values.add(message), { type: 'broadcast_ok' }));
        on('read', () => ({ messages: [...values] }));
        on('gossip', (body) => body.values.forEach((value) => values.add(value)));
        every(1000, () => node.peers.forEach((peer) => send(peer, { type: 'gossip', values: [...values] })));";
    fs::write(directory.join("main.js"), format!("{LIBRARY}{handlers}{addition}")).unwrap();
    json_of(&directory, words)
}

#[test]
#[ignore = "suite: js-recoveries"]
fn a_failed_start_is_a_violation_if_another_run_starts() {
    with_language("js", |_| {
        let random = "on('topology', () => { if (Math.random() < 0.2) throw new Error('boom'); });";
        let large = "onInit(() => { if (node.ids.length > 3) throw new Error('boom'); });";
        let hangs = "on('topology', () => Math.random() < 0.2 ? new Promise(() => {}) : {});";
        let refuses = "on('topology', () => node.ids.length > 3 ? { type: 'error', code: 13 } : {});";
        let always = "onInit(() => { throw new Error('boom'); });";
        // A node that has sent to a peer may be waiting for the network, so only a single one is to blame.
        for (addition, flags, verdict) in [
            ("", "", "valid"),
            (random, "", "invalid"),
            (large, "", "invalid"),
            (hangs, " --node-count 1", "invalid"),
            (hangs, " --node-count 3", "unproven"),
            (always, "", "unknown"),
        ] {
            let hunt = run(
                "mine",
                addition,
                &format!("hunt -w broadcast --program main.js --runs 16 --for 20m{flags}"),
            );
            assert_eq!(hunt["verdict"], verdict, "{addition}: {hunt}");
        }
        for (addition, verdict) in
            [(random, "invalid"), (large, "invalid"), (refuses, "invalid"), (always, "unknown")]
        {
            let rows = run("broadcast", addition, "challenges");
            let mut graded = rows.as_array().unwrap().iter().map(|row| &row["verdict"]);
            let failure = graded.find(|it| *it != "pass" && *it != "not-started");
            assert_eq!(failure.unwrap(), verdict, "{addition}: {rows}");
        }
        let words = |seed| format!("test -w broadcast --program main.js --time-limit 3 --seed {seed}");
        let verdicts: String =
            (1..=4).map(|seed| run("mine", random, &words(seed))["verdict"].to_string()).collect();
        assert!(verdicts.contains("invalid") && !verdicts.contains("not-run"), "{verdicts}");
    });
}

#[test]
#[ignore = "suite: js-recoveries"]
fn a_program_is_graded_on_the_handlers_that_its_name_omits() {
    with_language("js", |_| {
        for addition in ["on('broadcast', () => { throw new Error('boom'); });", "on('broadcast', () => {});"]
        {
            let rows = run("maelstrom-echo", addition, "challenges");
            let verdicts = [0, 1, 2].map(|row| rows[row]["verdict"].as_str().unwrap());
            assert_eq!(verdicts, ["pass", "not-started", "invalid"], "{rows}");
        }
    });
}
