//! The stored runs of servers can be read, and both their schedules and their tables in `host.toml` reproduce them.

use glomers_test_support::tools::with_language;

use super::fixtures::Fixtures;
use super::runs::{assert_extends, assert_replayed};

const RUN: &str = "runs/server";

/// The start of each ID from n1: its `files`, `args` and `env`, with their placeholders expanded.
const CONFIGURATION: &str = "n1 of n0,n1,n2 2@10.0.0.2 n0,n2 n0:7001,n2:7001";

/// Go's `net` package takes locks, so another version can change a server's history.
fn assert_same_go(fixtures: &Fixtures) {
    let (installed, recorded) = (fixtures.run("toolchains go", 0), fixtures.read("go-version.txt"));
    let advice =
        "this run replays only with the Go version that recorded it; `.ci/run` installs that version";
    assert_eq!(installed.split_whitespace().last(), Some(recorded.trim()), "{advice}");
}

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
#[ignore = "suite: go-servers"]
fn the_schedule_and_the_table_of_a_server_reproduce_its_run() {
    with_language("go", |_| {
        for fixtures in Fixtures::since("4795894") {
            assert_same_go(&fixtures);
            // A seed gives the same run only under the same process model.
            let model = &fixtures.json(&format!("{RUN}/test.json"))["options"]["process-model"];
            let table = format!("--program server/host.toml --seed 7 --process-model {model}");
            for source in ["--schedule runs/server/schedule.json", &table] {
                fixtures.run(&format!("test --no-report {source}"), 0);
                assert!(fixtures.read("store/latest/history.jsonl").contains(CONFIGURATION), "{source}");
                assert_replayed(&fixtures, RUN);
            }
            // The last run took its flags from the table.
            let [current, released] =
                ["store/latest", RUN].map(|run| fixtures.json(&format!("{run}/test.json")));
            assert_extends(&current["options"], &released["options"], "options");
        }
    });
}

/// The runs of the built-in client, each with its further flags and its exit status.
const CLIENT_RUNS: [(&str, &str, i32); 2] = [
    ("runs/client-table", "", 0),
    ("runs/durable-writes", "--consistency-models durable-writes --env DESIGN=loses-writes --rate 20", 1),
];

#[test]
fn runs_of_the_built_in_client_keep_their_verdicts() {
    for fixtures in Fixtures::since("a4b294de") {
        for (run, _, status) in CLIENT_RUNS {
            fixtures.run(&format!("check {run}"), status);
            fixtures.run(&format!("report {run}"), 0);
        }
        let results: serde_json::Value =
            serde_json::from_str(&fixtures.run("check runs/durable-writes --json", 1)).unwrap();
        assert!(results.to_string().contains("lost-write"), "{results}");
    }
}

#[test]
#[ignore = "suite: go-servers"]
fn the_schedule_and_the_client_table_reproduce_their_runs() {
    with_language("go", |_| {
        for fixtures in Fixtures::since("a4b294de") {
            assert_same_go(&fixtures);
            for (run, flags, status) in CLIENT_RUNS {
                let model = &fixtures.json(&format!("{run}/test.json"))["options"]["process-model"];
                let table = format!("--program kv/host.toml --seed 1 --process-model {model} {flags}");
                for source in [format!("--schedule {run}/schedule.json"), table] {
                    fixtures.run(&format!("test --no-report {source}"), status);
                    assert_replayed(&fixtures, run);
                }
            }
        }
    });
}
