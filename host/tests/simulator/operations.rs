//! Operator actions, declarations, ordered links, mixed versions and `--start-timers`.

use std::collections::BTreeMap;
use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugins;
use glomers_test_support::runs::{Finished, test, test_with};
use serde_json::{Value, json};

const OPERATED: &str = "-w unique-ids --plugin operated --nodes n1,n2,n3";

/// Runs a scenario of three seconds on three nodes.
fn play(plugin: &str, flags: &str, schedule: Value) -> Finished {
    let scenario = json!({
        "plugin": {"name": plugin},
        "test": format!("{flags} --nodes n1,n2,n3 --concurrency 2n --time-limit 3"),
        "schedule": schedule,
    });
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, scenario.to_string()).unwrap();
    test_with(&["--schedule", file.path().to_str().unwrap(), "--no-report"])
}

fn lines(run: &Finished, file: &str) -> Vec<Value> {
    run.file(file).lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// The completions of the clients' operations, in order.
fn completions(run: &Finished) -> Vec<Value> {
    let is_completion = |op: &Value| op["process"].is_number() && op["type"] != "invoke";
    lines(run, "history.jsonl").into_iter().filter(is_completion).collect()
}

fn outcomes(run: &Finished) -> Vec<String> {
    completions(run).iter().map(|op| op["type"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn a_removed_node_is_added_again_before_liveness_is_checked() {
    let schedule = json!([
        {"at": 0.1, "node": "n2", "f": "generate"},
        {"at": 0.2, "action": "remove-node", "node": "n2"},
        {"at": 0.3, "node": "n1", "f": "generate"},
        {"at": 0.4, "node": "n2", "f": "generate"},
    ]);
    let run = play("operated", "-w unique-ids --liveness", schedule);
    assert_eq!(outcomes(&run), ["ok", "ok", "fail"]);
    assert_eq!(run.results()["liveness"]["valid?"], true, "{}", run.stdout());
}

#[test]
fn a_hunt_uses_declared_actions_and_settings_and_shrinks_them() {
    let folder = tempfile::tempdir().unwrap();
    let hunt = |flags: &str| {
        Command::new(host_executable())
            .args(format!("hunt {OPERATED} --runs 60 --for 1h --no-report {flags}").split_whitespace())
            .env("GLOMERS_PLUGINS", plugins())
            .current_dir(&folder)
            .output()
            .unwrap()
    };
    let found = String::from_utf8(hunt("").stdout).unwrap();
    assert!(found.contains("`reset`"), "the timeline names the action: {found}");
    let scenario =
        glomers_report::store::file::read(&folder.path().join("store/latest/schedule.json")).unwrap();
    let scenario: Value = serde_json::from_slice(&scenario).unwrap();
    let entries = scenario["schedule"].as_array().unwrap();
    let steps: Vec<_> = entries.iter().map(|entry| entry.get("action").unwrap_or(&entry["f"])).collect();
    assert_eq!(steps, ["generate", "reset", "generate"], "{scenario}");
    assert!(scenario["test"].as_str().unwrap().contains("--set reset=counter"), "{scenario}");
    for flags in ["--actions none", "--actions add-node,remove-node", "--set reset=nothing"] {
        let output = hunt(flags);
        assert!(output.status.success(), "{flags}: {}", String::from_utf8_lossy(&output.stdout));
    }
}

#[test]
fn a_plain_test_sends_no_action_and_hides_the_declaration() {
    let run = test(&format!("{OPERATED} --time-limit 5 --strict --no-report"));
    assert_eq!(run.status(), 0, "{}", run.stdout());
    assert!(!run.file("journal.jsonl").contains("operator"));
}

#[test]
fn timers_start_without_an_operation_only_on_request() {
    let has_fired = |flags| {
        let run = play("operated", flags, json!([{"at": 0.1, "node": "n1", "f": "generate"}]));
        run.file("node-logs/n3.log").contains("the timer fired")
    };
    assert!(has_fired("-w unique-ids --start-timers"));
    assert!(!has_fired("-w unique-ids"));
}

/// Checks that each link delivers a prefix of its messages between two `reconnected` events. Returns the number of gaps.
fn check_connections(journal: &[Value]) -> usize {
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let mut sent: BTreeMap<u64, (&Value, u64)> = BTreeMap::new();
    let mut counts: BTreeMap<(String, String), u64> = BTreeMap::new();
    // Per link: the number of the last message received, and whether the receiver has reconnected since.
    let mut received: BTreeMap<(String, String), (u64, bool)> = BTreeMap::new();
    let mut gaps = 0;
    for event in journal {
        let id = event["id"].as_u64().unwrap();
        if event["type"] == "send" {
            let count = counts.entry((text(&event["src"]), text(&event["dest"]))).or_default();
            *count += 1;
            sent.insert(id, (event, *count));
        } else if event["type"] == "recv" {
            let (message, nth) = sent[&id];
            let (src, dest) = (text(&message["src"]), text(&message["dest"]));
            if message["body"]["type"] == "reconnected" {
                received.entry((text(&message["body"]["peer"]), dest)).or_default().1 = true;
            } else if message["body"]["type"] == "raft" {
                let (last, has_reconnected) = received.insert((src, dest), (nth, false)).unwrap_or_default();
                assert!(nth > last, "reordered or duplicated: {message}");
                assert!(nth == last + 1 || has_reconnected, "a gap without `reconnected`: {message}");
                gaps += usize::from(nth > last + 1);
            }
        }
    }
    gaps
}

#[test]
fn connections_lose_only_suffixes_and_replay_exactly() {
    let mut gaps = 0;
    for seed in 60..72 {
        let run = test(&format!(
            "-w lin-kv --plugin lin-kv --links connections --swarm --strategies --time-limit 3 --seed {seed} --no-report \
             --actions compact --latency 10 --latency-dist exponential \
             --nemesis partition,one-way,kill,pause,loss,duplicate,slow,upgrade=lin-kv,rollback"
        ));
        gaps += check_connections(&lines(&run, "journal.jsonl"));
        let schedule = run.store.path().join("latest/schedule.json");
        let again = test_with(&["--schedule", schedule.to_str().unwrap(), "--no-report"]);
        for file in ["journal.jsonl", "history.jsonl", "schedule.json"] {
            assert!(run.file(file) == again.file(file), "seed {seed}: {file} differs");
        }
    }
    assert!(gaps > 20, "the faults broke only {gaps} connections");
}

#[test]
fn ordered_links_reconnect_without_messages_to_the_nodes() {
    let run = test(
        "-w lin-kv --plugin lin-kv --links ordered --nemesis partition,loss --nemesis-interval 0.3 --time-limit 5 \
         --rate 20 --liveness --seed 1 --no-report",
    );
    assert_eq!(run.status(), 0, "{}", run.stdout());
    let journal = run.file("journal.jsonl");
    assert!(journal.contains("disconnected") && !journal.contains(r#""src":"network""#));
}

#[test]
fn a_node_can_run_another_plugin() {
    let generate = |at: f64, node: &str| json!({"at": at, "node": node, "f": "generate"});
    let schedule = json!([generate(0.1, "n1"), generate(0.2, "n2")]);
    let run = play("operated", "-w unique-ids --node-plugin n2=echo", schedule);
    assert_eq!(outcomes(&run), ["ok", "fail"], "echo does not support `generate`");
}

#[test]
fn an_upgrade_and_a_rollback_keep_the_disk() {
    let all = ["n1", "n2", "n3"];
    let schedule = json!([
        {"at": 0.8, "node": "n1", "f": "write", "value": [0, 7]},
        {"at": 1.2, "fault": "upgrade", "nodes": all},
        {"at": 1.3, "node": "n1", "f": "read", "value": [0, null]},
        {"at": 1.5, "fault": "rollback", "nodes": all},
        {"at": 2.8, "node": "n1", "f": "read", "value": [0, null]},
    ]);
    let run = play("lin-kv", "-w lin-kv --start-timers --nemesis upgrade=echo", schedule);
    assert_eq!(outcomes(&run), ["ok", "fail", "ok"], "echo does not support `read`");
    assert_eq!(completions(&run)[2]["value"], json!([0, 7]));
}

#[test]
fn impossible_options_are_refused() {
    for (flags, explanation) in [
        ("--actions remove-node", "also needs `add-node`"),
        ("--actions none,compact", "not a valid action name"),
        ("--node-plugin n9=echo", "there is no node n9"),
        ("--node-plugin n1=missing", "--node-plugin n1=missing"),
        ("--node-plugin n1=echo --real-time", "virtual time"),
        ("--nemesis rollback", "add upgrade=FILE"),
        ("--links ordered --head-of-line", "--head-of-line"),
    ] {
        let run = test(&format!("{OPERATED} {flags}"));
        assert_eq!(run.status(), 254, "{flags}");
        assert!(run.stderr().contains(explanation), "{flags}: {}", run.stderr());
    }
}
