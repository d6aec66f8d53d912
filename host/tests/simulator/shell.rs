//! `host shell` with commands from a pipe. `node/terminal/shell.rs` covers the prompt and saves.

use std::fs::{self, File};
use std::process::Command;

use glomers_test_support::plugins::{component, plugins};
use glomers_test_support::promises::Promise;
use glomers_test_support::{host_executable, root, unstable};
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use tempfile::TempDir;

struct Place(TempDir);

impl Place {
    fn new() -> Place {
        let dir = tempfile::Builder::new().prefix("a shell").tempdir().unwrap();
        for letter in ['A', 'G', 'I'] {
            fs::write(dir.path().join(format!("{letter}.wasm")), unstable::version(letter)).unwrap();
        }
        Place(dir)
    }

    /// Runs `host`, checks its status and some phrases, and returns both of its streams. Most sessions are too short
    /// to prove anything, so the status 0 also stands for the 2 of an unproven run.
    #[track_caller]
    fn run(&self, words: &str, input: &str, status: i32, phrases: &[&str]) -> String {
        let file = self.0.path().join("input");
        fs::write(&file, input.replace("; ", "\n")).unwrap();
        let mut host = Command::new(host_executable());
        host.args(words.split_whitespace()).env("GLOMERS_PLUGINS", plugins()).current_dir(&self.0);
        let output = host.stdin(File::open(file).unwrap()).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        let status = if status == 0 && text.contains(": unproven\n") { 2 } else { status };
        assert_eq!(output.status.code(), Some(status), "{words}\n{text}");
        assert!(!text.contains("differs from") && !text.contains("had no effect"), "{words}\n{text}");
        for phrase in phrases {
            assert!(text.contains(phrase), "no `{phrase}` in:\n{text}");
        }
        text
    }

    /// Runs a shell, and checks that a replay stores the same bytes.
    #[track_caller]
    fn shell(&self, flags: &str, input: &str, status: i32, phrases: &[&str]) -> String {
        let text = self.run(&format!("shell --seed 1 --no-report {flags}"), input, status, phrases);
        self.run("test --schedule store/latest/schedule.json --no-report --store again", "", status, &[]);
        for name in ["history.jsonl", "journal.jsonl", "schedule.json", "results.json"] {
            let [first, second] = ["store", "again"].map(|store| {
                let file = self.0.path().join(store).join("latest").join(name);
                fs::read(glomers_report::store::file::find(&file)).unwrap()
            });
            assert!(first == second, "{name} differs: {flags}\n{text}");
        }
        text
    }
}

const COUNTER: &str = "-w g-counter --plugin g-counter";

#[test]
fn the_example_of_the_manual_works_as_typed() {
    let page = fs::read_to_string(root().join("host/docs/shell.md")).unwrap();
    let blocks: Vec<_> = page.split("```").collect();
    let (typed, shown): (Vec<_>, Vec<_>) = blocks[3].lines().skip(1).partition(|line| line.starts_with("> "));
    let shown: Vec<_> = shown.iter().map(|line| line.trim_end_matches('…')).collect();
    Place::new().shell(
        blocks[1].strip_prefix("sh\nhost shell").unwrap(),
        &typed.join("\n").replace("> ", ""),
        0,
        &shown,
    );
}

#[test]
fn a_seed_gives_the_same_output_with_any_line_endings() {
    let (place, input) = (Place::new(), "trace; load 20; service unavailable n1; wait 2s; status; state");
    let first = place.shell(COUNTER, input, 0, &["n1 -> seq-kv", "msgs/op | load 20 | no faults"]);
    assert_eq!(
        first,
        place.shell(COUNTER, &format!("\u{feff}{}\r\n", input.replace("; ", "\r\n\r\n")), 0, &[])
    );
}

#[test]
fn a_bad_command_gives_status_1_and_loses_nothing() {
    let input = "laod 5; call n9 read; call n1 {; call n1 add delta; wait 2d; save A.wasm; call n1 add delta=2; save a.json";
    let errors =
        ["line 1: unknown command", "unknown node n9", "JSON object", "KEY=VALUE", "24h", "already exists"];
    let place = Place::new();
    place.run(&format!("shell {COUNTER}"), input, 1, &errors);
    place.run("test --schedule a.json", "", 0, &["valid, as expected"]);
}

#[test]
fn a_lost_value_is_a_violation_unless_another_request_may_explain_it() {
    let (place, flags) = (Place::new(), "-w broadcast --plugin A.wasm --nodes n1");
    let write = "call n1 broadcast message=7; call n1 read";
    place.shell(flags, write, 0, &[": valid"]);
    place.shell(flags, &format!("{write}; kill n1; heal; wait 1s; call n1 typo"), 1, &["Lost element"]);
    place.shell(flags, &format!("{write}; call n1 generate; kill n1"), 2, &["may explain that"]);
}

#[test]
fn a_value_that_only_one_node_has_is_a_violation_whichever_node_is_read_last() {
    for node in ["n1", "n2", "n3"] {
        let input = format!("cut {node}; call {node} broadcast message=7; wait 2s");
        Place::new().shell(
            "-w broadcast --plugin broadcast --set interval-ms=600000",
            &input,
            1,
            &["INVALID"],
        );
    }
}

#[test]
fn unusual_requests_give_no_false_violation() {
    let place = Place::new();
    place.shell(COUNTER, "kill n1; call n1 add delta=1", 2, &["no reply", "unproven"]);
    place.shell("-w broadcast --plugin A.wasm", "call n1 broadcast message=text", 2, &["unproven"]);
    place.shell("-w lin-kv --plugin lin-kv", "wait 3s; call n1 cas key=1 from=2 to=3", 2, &["unproven"]);
    place.shell("-w g-counter --plugin echo", "call n1 add delta=1", 1, &["INVALID"]);
    place.shell(
        "-w broadcast --plugin A.wasm",
        "call n1 broadcast message=[1]",
        0,
        &["does not support this value"],
    );
    let append = r#"call n1 txn txn=[["append", 1, 2]]"#;
    let twice = format!(r#"wait 3s; {append}; {append}; call n1 txn txn=[["r",1,null]]"#);
    place.shell("-w txn-list-append --plugin txn-list-append", &twice, 2, &["only once"]);
}

#[test]
fn a_check_of_the_stored_history_agrees_with_the_shell() {
    let place = Place::new();
    for (flags, input, status, verdict) in [
        (COUNTER, "kill n1; call n1 add delta=1", 2, "unproven"),
        ("-w broadcast --plugin A.wasm", "", 2, "unproven"),
        (COUNTER, "call n1 add delta=1 extra=2; call n1 add delta=1", 2, "may explain that"),
        ("-w g-counter --plugin echo", "call n1 add delta=1", 1, "INVALID"),
    ] {
        place.shell(flags, input, status, &[verdict]);
        place.run("check store/latest", "", status, &[verdict]);
    }
}

#[test]
fn an_outside_request_does_not_excuse_a_failed_assertion() {
    let (place, input) = (Place::new(), "call n1 advance level=x; call n1 echo echo=a");
    fs::write(place.0.path().join("guarded.wasm"), component("guarded")).unwrap();
    place.shell(
        "-w echo --plugin guarded.wasm --set capacity=0",
        input,
        1,
        &["not in the history", "INVALID"],
    );
    place.shell("-w echo --plugin guarded.wasm --set capacity=1000", input, 0, &["not in the history"]);
}

#[test]
fn a_rate_needs_a_workload_and_a_wait_needs_a_unit() {
    let place = Place::new();
    place.run("shell --plugin A.wasm --rate 10", "", 1, &["--rate needs a workload"]);
    place.shell(&format!("{COUNTER} --rate 10"), "wait 0; wait 1.5s; status", 0, &["msgs/op | load 10"]);
    place.run(&format!("shell {COUNTER}"), "wait 2", 1, &["with a unit"]);
}

#[test]
fn the_logs_of_the_start_have_the_time_zero() {
    let place = Place::new();
    fs::write(place.0.path().join("observed.wasm"), component("observed")).unwrap();
    let text = place.shell("-w echo --plugin observed.wasm --set clocks=true", "", 0, &["0.000 s n1"]);
    assert!(!text.contains("-0."), "{text}");
}

#[test]
fn a_refusal_appears_once_and_force_overrules_it() {
    let input = "call n1 broadcast message=1; call n2 broadcast message=2; swap A.wasm n1 n2; wait 5s; swap A.wasm --force";
    let text = Place::new().shell(
        "-w broadcast --plugin G.wasm",
        input,
        0,
        &["n1, n2 refused", "swapped n1, n2, n3"],
    );
    assert_eq!(text.matches("old plugin keeps running").count(), 1, "{text}");
}

#[test]
fn one_refusal_keeps_all_nodes_on_the_old_version_until_a_reset() {
    let (place, flags) = (Place::new(), "-w broadcast --plugin G.wasm");
    let input = "call n1 broadcast message=1; swap A.wasm; wait 1s; status";
    let phrases =
        ["n1 refused", "keeps running on all nodes", "type `reset`", "`Migrate::convert`", "| old version"];
    let text = place.run(&format!("shell {flags}"), input, 1, &phrases);
    assert!(!text.contains("swapped n"), "{text}");
    let phrases =
        ["no field `value`", "swapped n1, n2, n3; reset `arrivals`", r#""messages":[1]"#, ": valid"];
    place.shell(flags, &format!("{input}; reset value; reset; call n1 read"), 0, &phrases);
}

#[test]
fn a_loss_after_a_reset_is_no_violation() {
    let input = "call n1 broadcast message=1; call n1 read; reset values; call n1 read";
    let place = Place::new();
    place.shell(
        "-w broadcast --plugin A.wasm --nodes n1",
        input,
        2,
        &[r#""messages":[]"#, "the reset of `values`"],
    );
    place.run("check store/latest", "", 2, &["may explain that"]);
}

#[test]
fn the_status_names_mixed_versions_and_degraded_nodes() {
    let place = Place::new();
    place.shell("--plugin A.wasm", "swap G.wasm n2; status", 0, &["| mixed versions (n1 n3 old)"]);
    let input = "swap G.wasm; call n1 broadcast message=1; call n1 read; wait 1s; status";
    place.shell("--plugin A.wasm", input, 1, &["| n1 degraded"]);
}

#[test]
fn the_first_failure_of_each_kind_appears_once_for_each_version() {
    let input = "load 20; wait 2s; swap I.wasm; wait 2s; swap A.wasm; wait 1s; swap I.wasm; wait 2s";
    let text = Place::new().shell("-w unique-ids --plugin A.wasm --set code=11", input, 0, &[]);
    let failures = text
        .lines()
        .filter(|line| line.starts_with("`generate` on") && line.contains("temporarily-unavailable"));
    assert_eq!(failures.count(), 2, "{text}");
    assert!(!text.split("> swap").next().unwrap().contains("failed"), "{text}");
}

#[test]
fn state_shows_the_services_that_hold_data() {
    let input = "call n1 add delta=4711; wait 1s; state; state lin-kv";
    let text = Place::new().shell(COUNTER, input, 0, &["lin-kv  no data"]);
    assert!(text.lines().any(|line| line.starts_with("seq-kv  {") && line.contains("4711")), "{text}");
    assert!(!text.contains("lww-kv"), "{text}");
}

#[test]
fn a_body_can_have_several_lines() {
    let input = "call n1 {;   \"type\": \"echo\",; \t\"echo\": [; 7]; }; typo";
    Place::new().run(
        "shell -w echo --plugin echo",
        input,
        1,
        &[r#""echo":[7]"#, "line 6: unknown command `typo`"],
    );
}

#[test]
fn a_failure_is_stored_with_its_states() {
    let place = Place::new();
    let text = place.run("shell -w echo --plugin broadcast", "call n1 echo echo=a", 1, &["INVALID"]);
    assert!(!text.contains("side effect"), "{text}");
    fs::remove_dir_all(place.0.path().join("store/latest/plugin-builds")).unwrap();
    assert!(!place.run("report store/latest", "", 0, &[]).contains("warning"));
    place.run("report store/latest --file turns.jsonl", "", 0, &["\"change\""]);
}

#[test]
fn a_moved_run_keeps_its_builds_for_every_tool() {
    let (place, input) =
        (Place::new(), "swap G.wasm; call n1 broadcast message=1; call n1 read; swap A.wasm; save a.json");
    place.shell("-w broadcast --plugin A.wasm", input, 1, &["the new plugin crashed"]);
    let path = |name| place.0.path().join(name);
    fs::rename(path("store/latest").canonicalize().unwrap(), path("moved")).unwrap();
    fs::remove_file(path("A.wasm")).and(fs::remove_file(path("G.wasm"))).unwrap();
    place.run("test --schedule a.json", "", 0, &["as expected"]);
    place.run("report moved", "", 0, &["report.html"]);
    place.run("debug moved", "run", 0, &["INVALID"]);
    place.run("shrink moved --budget 1h", "", 0, &["to build 2"]);
    fs::remove_dir_all(path("moved")).unwrap();
    place.run("test --schedule store/latest/schedule.json", "", 0, &["as expected"]);
}

#[test]
fn a_swap_restarts_a_crashed_node_and_fresh_empties_all() {
    let place = Place::new();
    let input = "call n1 broadcast message=1; call n1 read; swap A.wasm n1; call n1 read";
    place.shell("--plugin G.wasm", input, 1, &["n1 has crashed", "n1 restarts", "read_ok"]);
    place.shell(COUNTER, "call n1 add delta=5; fresh; call n1 read", 0, &[r#""value":0"#]);
}

#[test]
fn a_killed_node_restarts_with_the_build_that_it_ran_last() {
    let input = "swap A.wasm; kill n1; wait 2s; call n1 broadcast message=1; call n1 read";
    Place::new().shell("--plugin G.wasm", input, 0, &["read_ok"]);
}

#[test]
fn a_run_ends_at_its_limit_with_a_verdict() {
    Place::new().shell(
        "-w echo --plugin echo",
        "call n1 echo echo=1; wait 24h; typo",
        0,
        &["24 hours", ": valid"],
    );
}

/// A request of a workload. `value` is unique, and above those of the load.
fn request(workload: &str, value: u32, is_write: bool) -> String {
    match (workload, is_write) {
        ("echo", _) => format!("echo echo={value}"),
        ("unique-ids", _) => "generate".to_owned(),
        ("broadcast", true) => format!("broadcast message={value}"),
        ("g-set" | "or-set", true) => format!("add element={value}"),
        ("g-counter" | "pn-counter", true) => format!("add delta={value}"),
        ("kafka", true) => format!(r#"send key="9" msg={value}"#),
        ("kafka", false) => r#"poll offsets={"9":0}"#.to_owned(),
        ("lin-kv", true) => format!("write key=0 value={value}"),
        ("lin-kv", false) => "read key=0".to_owned(),
        ("txn-list-append", _) => format!(r#"txn txn=[["r",9,null],["append",9,{value}]]"#),
        ("txn-rw-register", _) => format!(r#"txn txn=[["r",9,null],["w",9,{value}]]"#),
        _ => "read".to_owned(),
    }
}

fn check_sequence(seed: usize) {
    let (mut promises, rng) = (Promise::all(), &mut ChaCha8Rng::seed_from_u64(seed as u64));
    // This workload needs the Python toolchain.
    promises.retain(|promise| promise.workload != "queue");
    let Promise { plugin, workload, faults, flags } = &promises[seed % promises.len()];
    let tolerates = |fault| faults.split(',').any(|it| it == fault);
    let network = ["", "--latency 10", "--latency 10 --latency-dist exponential"].choose(rng).unwrap();
    let command = |step: u32| {
        let (node, ms) = (rng.random_range(1..=3), rng.random_range(0..6) * 200);
        match rng.random_range(0..14) {
            0 if tolerates("partition") => format!("cut n{node}"),
            1 if tolerates("one-way") => format!("cut n{node} -> n{} for {ms}", node % 3 + 1),
            2 if tolerates("kill") => format!("kill n{node} for {ms}"),
            3 if tolerates("pause") => format!("pause n{node} for {ms}"),
            4 => "heal".to_owned(),
            5 => format!("load {}", ms / 50),
            6 => format!("swap {plugin} {}", ["", "n1", "n2 n3"].choose(rng).unwrap()),
            7 => format!("state n{node}"),
            8..11 => format!("wait {ms}ms"),
            _ => format!("call n{node} {}", request(workload, step * 1000, rng.random())),
        }
    };
    let input = Vec::from_iter((1..=20).map(command)).join("\n");
    Place::new().shell(
        &format!("-w {workload} --plugin {plugin} --seed {seed} {network} {flags}"),
        &input,
        0,
        &[],
    );
}

#[test]
fn a_sample_of_random_commands_gives_no_violation_and_replays() {
    [2, 5, 8, 10].into_iter().for_each(check_sequence);
}

#[test]
#[ignore = "suite: long-runs"]
fn two_hundred_sequences_give_no_violation_and_replay() {
    let has_failed = |seed: &usize| std::panic::catch_unwind(|| check_sequence(*seed)).is_err();
    assert_eq!(Vec::from_iter((0..200).filter(has_failed)), [0_usize; 0]);
}
