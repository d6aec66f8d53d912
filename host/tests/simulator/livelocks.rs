//! Hunts of nodes whose messages keep causing each other: a livelock is found cheaply, and a slow recovery stays valid.

use std::fs;
use std::process::Command;

use glomers_test_support::host_executable;
use serde_json::Value;

/// A node for `unique-ids`. A request for which STARTS holds begins a chain of numbered messages, which goes on while CONTINUES holds.
/// The node serves its first five requests, and later ones if SERVES holds.
const PLUGIN: &str = r#"(module
    (import "glomers:node/host@0.1.1" "send" (func $send (param i32 i32 i32 i32)))
    (import "glomers:node/host@0.1.1" "reply" (func $reply (param i64 i32 i32)))
    (import "glomers:node/host@0.1.1" "random" (func $random (result i64)))
    (memory (export "memory") 1)
    (data (i32.const 16) "{\"type\":\"generate_ok\",\"id\":\"........\"}")
    (data (i32.const 64) "{\"type\":\"error\",\"code\":11}")
    (data (i32.const 96) "n0{\"type\":\"poll\",\"n\":1........}")
    (global $requests (mut i32) (i32.const 0))
    (global $hops (mut i32) (i32.const 0))
    (func (export "cabi_realloc") (param i32 i32 i32 i32) (result i32) (i32.const 1024))
    (func (export "node_init") (param i32 i32 i32 i32 i32 i32) (result i32) (i32.const 0))
    (func $digits (param i32)
        (i64.store (local.get 0) (i64.or (i64.and (call $random) (i64.const 0x0707070707070707)) (i64.const 0x3030303030303030))))
    (func $poll (call $digits (i32.const 118)) (call $send (i32.const 96) (i32.const 2) (i32.const 98) (i32.const 29)))
    (func (export "node_on_message") (param i32 i32) (param $is_request i32) (param $request i64) (param i32 i32)
        (if (i32.eqz (local.get $is_request)) (then
            (global.set $hops (i32.add (global.get $hops) (i32.const 1)))
            (if CONTINUES (then (call $poll)))
            (return)))
        (global.set $requests (i32.add (global.get $requests) (i32.const 1)))
        (if STARTS (then (call $poll)))
        (call $digits (i32.const 44))
        (if (i32.or (i32.le_u (global.get $requests) (i32.const 5)) SERVES)
            (then (call $reply (local.get $request) (i32.const 16) (i32.const 38)))
            (else (call $reply (local.get $request) (i32.const 64) (i32.const 26))))))"#;

const ALWAYS: &str = "(i32.const 1)";
const NEVER: &str = "(i32.const 0)";
const ONCE: &str = "(i32.eq (global.get $requests) (i32.const 5))";

const FLAGS: &str = "-w unique-ids --plugin node.wasm --node-count 1 --nemesis skew --swarm=none --strategies=restarts --liveness \
                     --rate 10 --time-limit 1 --latency 1 --no-report";

struct Node(tempfile::TempDir);

impl Node {
    fn new(starts: &str, continues: &str, serves: &str) -> Node {
        let text = PLUGIN.replace("STARTS", starts).replace("CONTINUES", continues).replace("SERVES", serves);
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join("node.wasm"), wat::parse_str(text).unwrap()).unwrap();
        Node(directory)
    }

    /// Both output streams of a command.
    fn host(&self, words: &str) -> String {
        let output = Command::new(host_executable())
            .args(words.split_whitespace())
            .current_dir(&self.0)
            .output()
            .unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    }

    fn json(&self, command: &str, flags: &str) -> Value {
        let text = self.host(&format!("{command} {FLAGS} --seed 1 --json {flags}"));
        serde_json::Deserializer::from_str(&text).into_iter().next().unwrap().expect(&text)
    }

    fn hunt(&self, flags: &str) -> Value {
        self.json("hunt --first --for 1h --runs 1", flags)
    }

    fn assert_replays_its_livelock(&self) {
        let text = self.host("test --schedule store/latest/schedule.json --no-report");
        assert!(text.contains("the cycle: `poll` n0 → n0") && !text.contains("differs"), "{text}");
    }
}

#[test]
fn a_livelock_is_found_within_few_events_and_replays() {
    // In the last case, every request adds a chain.
    for (starts, latency) in [(ONCE, 0), (ONCE, 1), (ALWAYS, 1)] {
        let node = Node::new(starts, ALWAYS, NEVER);
        let hunt = node.hunt(&format!("--latency {latency}"));
        assert_eq!(hunt["findings"][0]["problem"], "no-progress", "{hunt}");
        assert!(hunt["events"].as_u64().unwrap() < 125_000, "{hunt}");
        node.assert_replays_its_livelock();
    }
}

#[test]
fn only_a_schedule_that_names_the_delays_has_them() {
    let node = Node::new(ONCE, ALWAYS, NEVER);
    node.json("test", "--recovery-time 60s");
    node.assert_replays_its_livelock();
    let schedule = fs::read_to_string(node.0.path().join("store/latest/schedule.json")).unwrap();
    fs::write(node.0.path().join("released.json"), schedule.replace(" --message-loops slow", "")).unwrap();
    let text = node.host("test --schedule released.json --no-report");
    assert!(text.contains("No progress") && !text.contains("delayed"), "{text}");
}

#[test]
fn a_node_that_polls_for_minutes_or_catches_up_for_long_is_valid() {
    let (has_waited, has_caught_up) = (
        "(i32.gt_u (global.get $requests) (i32.const 45))",
        "(i32.gt_u (global.get $hops) (i32.const 60000))",
    );
    for serves in [has_waited, has_caught_up] {
        let results = Node::new(ONCE, &format!("(i32.eqz {serves})"), serves).json("test", "");
        assert_eq!(results["valid?"], true, "{results}");
        assert!(results["liveness"]["recovered"].as_u64().unwrap() > 120_000_000_000, "{results}");
    }
}

#[test]
fn a_loop_that_harms_no_client_is_a_warning_and_short_chains_are_left_alone() {
    let short = "(i32.rem_u (global.get $hops) (i32.const 20))";
    for (starts, continues, is_delayed) in
        [(ONCE, ALWAYS, true), (ALWAYS, short, false), (NEVER, NEVER, false)]
    {
        let results = Node::new(starts, continues, ALWAYS).json("test", "--latency 0 --rate 200");
        assert_eq!(results["valid?"], true, "{results}");
        assert_eq!(results["warnings"].to_string().contains("as in a livelock"), is_delayed, "{results}");
    }
}

#[test]
fn a_run_that_loops_overwhelm_ends_early_and_leaves_the_hunt_unproven() {
    // One request in 1,024 starts the trouble, so some runs are spared.
    let starts = "(i32.or (global.get $hops) (i64.eqz (i64.and (call $random) (i64.const 1023))))";
    let hunt = Node::new(starts, ALWAYS, ALWAYS).hunt("--rate 30 --time-limit 30 --runs 4");
    assert_eq!(hunt["verdict"], "unproven", "{hunt}");
    assert!(hunt["doubt"]["reason"].as_str().unwrap().contains("the cycle: `poll` n0 → n0"), "{hunt}");
    assert!(hunt["events"].as_u64().unwrap() < 1_000_000, "{hunt}");
}
