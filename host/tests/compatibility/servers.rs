//! The stored run of a server with sockets can be read, and both its schedule and its `[server]` table reproduce it.

use std::io::Write;

use super::fixtures::Fixtures;
use super::runs::{assert_extends, assert_replayed};
use super::tools::with_language;

const RUN: &str = "runs/server";

/// The start of each ID from n1: its `files`, `args` and `env`, with their placeholders expanded.
const CONFIGURATION: &str = "n1 of n0,n1,n2 2@10.0.0.2 n0,n2 n0:7001,n2:7001";

#[test]
fn the_segments_in_a_stored_journal_are_decoded() {
    for fixtures in Fixtures::since("4795894") {
        fixtures.run(&format!("check {RUN}"), 0);
        fixtures.run(&format!("report {RUN}"), 0);
        let diagram = fixtures.read(&format!("{RUN}/messages.svg"));
        for text in
            ["client-n1 connects to n1:7000", "n1:7000 &quot;NEXT&quot;", "n2:7001 &quot;ISSUED&quot;"]
        {
            assert!(diagram.contains(text), "the diagram lacks {text}");
        }
    }
}

// Both replays are in one test, so that the server is compiled once.
#[test]
fn the_schedule_and_the_table_of_a_server_reproduce_its_run() {
    with_language("go", |_| {
        for fixtures in Fixtures::since("4795894") {
            let version = fixtures.read("go-version.txt").trim().to_owned();
            let is_exact =
                fixtures.run("toolchains go", 0).split_whitespace().last() == Some(version.as_str());
            if !is_exact {
                // The test harness would capture `eprintln!`.
                writeln!(std::io::stderr(), "skipped: comparing the server's journal needs Go {version}")
                    .unwrap();
            }
            // A seed gives the same run only under the same process model.
            let model = &fixtures.json(&format!("{RUN}/test.json"))["options"]["process-model"];
            let table = format!("--program server/host.toml --seed 7 --process-model {model}");
            for source in ["--schedule runs/server/schedule.json", &table] {
                fixtures.run(&format!("test --no-report {source}"), 0);
                assert!(fixtures.read("store/latest/history.jsonl").contains(CONFIGURATION), "{source}");
                if is_exact {
                    assert_replayed(&fixtures, RUN);
                }
            }
            // The last run took its flags from the table.
            let [current, released] =
                ["store/latest", RUN].map(|run| fixtures.json(&format!("{run}/test.json")));
            assert_extends(&current["options"], &released["options"], "options");
        }
    });
}
