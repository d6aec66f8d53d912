//! The stored runs of servers can be read, and their schedules and their tables in `host.toml` keep their verdicts.

use glomers_test_support::tools::with_language;

use super::fixtures::Fixtures;

/// The start of each ID from n1: its `files`, `args` and `env`, with their placeholders expanded.
const CONFIGURATION: &str = "n1 of n0,n1,n2 2@10.0.0.2 n0,n2 n0:7001,n2:7001";

#[test]
fn the_segments_in_a_stored_journal_are_decoded() {
    let fixtures = Fixtures::of("4795894");
    fixtures.run("report runs/server", 0);
    let diagram = fixtures.read("runs/server/messages.svg");
    for text in ["client-n1 connects to n1:7000", "n1:7000 &quot;NEXT&quot;", "n2:7001 &quot;ISSUED&quot;"] {
        assert!(diagram.contains(text), "the diagram lacks {text}");
    }
}

// Both runs are in one test, so that the server is compiled once.
#[test]
#[ignore = "suite: go-servers"]
fn the_schedule_and_the_table_of_a_server_run() {
    with_language("go", |_| {
        let fixtures = Fixtures::of("4795894");
        let table = fixtures.read("server/host.toml").replace("flags = \"", "flags = \"--process-model 2 ");
        std::fs::write(fixtures.path("server/host.toml"), table).unwrap();
        for source in ["--schedule runs/server", "--program server/host.toml --seed 7"] {
            assert_eq!(fixtures.judge(&format!("test --no-report {source}")).0, true, "{source}");
            assert!(fixtures.read("store/latest/history.jsonl").contains(CONFIGURATION), "{source}");
        }
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn the_schedules_of_a_client_table_keep_their_verdicts() {
    with_language("go", |_| {
        let fixtures = Fixtures::of("a4b294de");
        assert_eq!(fixtures.replay("runs/client-table"), true);
        assert_eq!(fixtures.replay("runs/durable-writes"), false);
        assert!(fixtures.read("store/latest/results.json").contains("lost-write"));
    });
}
