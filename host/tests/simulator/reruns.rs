//! Commands that run a test again show the same run, or say that they do not.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugins;
use glomers_test_support::runs::{Finished, test};

/// Tests the plugin `observed`.
fn observed(flags: &str) -> Finished {
    test(&format!("-w echo --plugin observed --node-count 1 --time-limit 2 --seed 1 --no-report {flags}"))
}

/// Everything that a command prints in the store of a run, given this standard input.
fn host(run: &Finished, words: &str, input: &[u8]) -> String {
    let commands = run.store.path().join("commands");
    fs::write(&commands, input).unwrap();
    let mut command = Command::new(host_executable());
    command.args(words.split(' ')).env("GLOMERS_PLUGINS", plugins()).current_dir(run.store.path());
    let output = command.stdin(fs::File::open(commands).unwrap()).output().unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

#[test]
fn json_inside_inspect_does_not_change_later_hash_orders() {
    let (plain, inspected) = (observed(""), observed("--inspect"));
    assert!(
        plain.file("journal.jsonl").contains("numbers") && inspected.file("turns.jsonl").contains("echoes")
    );
    assert!(plain.file("journal.jsonl") == inspected.file("journal.jsonl"));
    // PowerShell writes UTF-16.
    let commands: Vec<u8> = "\u{feff}run\r\nstate\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    let session = host(&plain, "debug latest", &commands);
    assert!(session.contains("\"echoes\":") && !session.contains("warning"), "{session}");
}

#[test]
fn a_bug_that_inspection_hides_is_shown_without_states() {
    let run = observed("--set shy=true");
    assert!(run.status() == 1 && run.stdout().contains("side effect"), "{}", run.stdout());
    let session = host(&run, "debug latest", b"step\nstate\nreseed 1\n");
    assert!(session.starts_with("echo on n0: INVALID"), "{session}");
    assert!(session.contains("without node states") && session.contains("has no node states"), "{session}");
    assert!(!session.contains("differs from the stored run"), "{session}");
    let why = host(&run, "why latest", b"");
    assert!(why.contains("without node states") && why.contains("report: "), "{why}");
}

#[test]
fn a_hunt_keeps_a_finding_that_inspection_hides() {
    let run = observed("");
    let hunt = host(
        &run,
        "hunt -w echo --plugin observed --set shy=true --node-count 1 --first --runs 1 --for 1h --no-report",
        b"",
    );
    let results = fs::read_to_string(run.store.path().join("store/latest/results.json")).expect(&hunt);
    assert_eq!(serde_json::from_str::<serde_json::Value>(&results).unwrap()["valid?"], false, "{hunt}");
    assert!(results.contains("side effect"), "{results}");
}

#[test]
fn a_valid_verdict_that_depends_on_inspection_has_a_warning() {
    let run = observed("--set shy=true --inspect");
    assert!(run.status() == 0 && run.stdout().contains("side effect"), "{}", run.stdout());
    let session = host(&run, "debug latest", b"");
    assert!(
        session.starts_with("echo on n0: valid") && !session.contains("differs from the stored run"),
        "{session}"
    );
}

#[test]
fn every_replay_says_when_it_is_not_the_stored_run() {
    let run = observed("--set shy=true");
    let commands = [
        "debug latest",
        "why latest",
        "shrink latest --budget 1ms",
        "test --no-report --schedule latest/schedule.json",
    ];
    for words in commands {
        let said = host(&run, words, b"");
        assert!(!said.contains("differs from the stored run"), "{words}: {said}");
    }
    let schedule = run.file("schedule.json").replace("shy=true", "shy=false");
    fs::write(run.store.path().join("latest/schedule.json"), schedule).unwrap();
    for words in commands {
        let said = host(&run, words, b"");
        assert!(
            said.contains("differs from the stored run") && said.contains("journal.jsonl"),
            "{words}: {said}"
        );
    }
}

/// Edits a stored run, so that its schedule names `release`, or none.
fn set_release(run: &Finished, release: Option<&str>) {
    let mut schedule: serde_json::Value = serde_json::from_str(&run.file("schedule.json")).unwrap();
    schedule["release"] = release.into();
    fs::write(run.store.path().join("latest/schedule.json"), schedule.to_string()).unwrap();
}

#[test]
fn a_replay_that_differs_names_what_has_changed() {
    let run = observed("--set shy=true");
    let version = host(&run, "--version", b"");
    assert!(run.file("schedule.json").contains(version.trim().trim_start_matches("host ")));
    // Under its rules, the stored run has sent other messages, and has failed although a replay does not.
    let schedule = run.file("schedule.json").replace("shy=true", "shy=false");
    fs::write(run.store.path().join("latest/schedule.json"), schedule).unwrap();
    let other_code = host(&run, "shrink latest --plugin echo", b"");
    assert!(other_code.contains("The plugin has changed") && !other_code.contains("rules"), "{other_code}");
    for (release, name) in [(Some("0.0.1 (0123abcd)"), "host 0.0.1 (0123abcd)"), (None, "an earlier release")]
    {
        set_release(&run, release);
        for words in ["debug latest", "why latest", "shrink latest", "test --no-report --schedule latest"] {
            let said = host(&run, words, b"");
            assert!(said.contains(&format!("recorded by {name} with the same code")), "{words}: {said}");
            assert!(!said.contains("plugin has") && !said.contains("has fixed"), "{words}: {said}");
        }
    }
    let both = host(&run, "shrink latest --plugin echo", b"");
    assert!(both.contains("The plugin has changed") && both.contains("rules may have changed too"), "{both}");
}

#[test]
fn an_equal_replay_of_another_release_warns_only_of_another_verdict() {
    let run = observed("");
    set_release(&run, Some("0.0.1"));
    let replay = || host(&run, "test --no-report --schedule latest", b"");
    assert!(!replay().contains("0.0.1"));
    fs::write(run.store.path().join("latest/results.json"), r#"{"valid?": false}"#).unwrap();
    let said = replay();
    assert!(said.contains("in its verdict") && said.contains("host 0.0.1"), "{said}");
}

#[test]
fn retired_flags_are_an_error_only_where_they_are_typed() {
    let run = observed("");
    let retired =
        ["--run-model 4", "--swap-model=8", "--process-model 4", "--liveness-model 2", "--strategies=timers"];
    for (command, flag) in
        ["test", "hunt", "test --program node.py", "shell", "test"].into_iter().zip(retired)
    {
        let said = host(&run, &format!("{command} -w echo {flag}"), b"");
        assert!(said.contains("no longer exists") && said.contains("remove it"), "{flag}: {said}");
    }
    let flags = format!(
        "-w echo --plugin observed --nodes n0,n1,n2 --time-limit 1 --no-report {}",
        retired.join(" ")
    );
    fs::write(run.store.path().join("host.toml"), format!("tests = [{flags:?}]")).unwrap();
    let said = host(&run, "test", b"");
    assert!(said.contains(": valid"), "{said}");
}

#[test]
fn nodes_that_start_together_get_different_seeds_from_their_clocks() {
    let seeds = |run: &Finished| -> BTreeSet<String> {
        let logs = ["n0", "n1", "n2"].map(|node| run.file(&format!("node-logs/{node}.log"))).concat();
        logs.lines().filter_map(|line| Some(line.split_once("seed: ")?.1.to_owned())).collect()
    };
    let run = observed("--set clocks=true --node-count 3 --start-spread 0");
    assert_eq!(seeds(&run).len(), 6, "{}", run.stderr());
    let (schedule, file) = (run.file("schedule.json"), run.store.path().join("copy.json"));
    let replay = |schedule: &str| {
        fs::write(&file, schedule).unwrap();
        seeds(&test(&format!("--no-report --schedule {}", file.display())))
    };
    assert_eq!(replay(&schedule), seeds(&run));
}

#[test]
fn every_reader_heads_a_run_with_its_stored_verdict() {
    for (flags, word) in [
        (
            "-w g-counter --plugin g-counter --node-count 3 --rate 10 --latency 800 --latency-dist exponential --time-limit 20 --seed 1",
            "unproven",
        ),
        (
            "-w unique-ids --plugin unique-ids --node-count 5 --nemesis kill --time-limit 10 --seed 5",
            "UNKNOWN",
        ),
        ("-w broadcast --plugin broadcast --time-limit 2 --seed 1 --target msgs-per-op=0.01", "missed"),
    ] {
        let run = test(&format!("{flags} --no-report"));
        assert_eq!(run.results()["verdict"], word.to_lowercase());
        // The debugger's branches have no targets.
        let session = (word != "missed").then(|| host(&run, "debug latest", b""));
        for text in [run.stdout(), host(&run, "check latest", b"")].into_iter().chain(session) {
            assert!(text.lines().next().unwrap().ends_with(&format!(": {word}")), "{text}");
        }
    }
}

#[test]
fn a_hunt_varies_only_the_settings_that_both_versions_of_a_swap_have() {
    let run = observed("");
    for (first, next) in [("broadcast-flood", "broadcast"), ("broadcast", "broadcast-flood")] {
        let flags = format!("-w broadcast --plugin {first} --nemesis swap={next} --node-count 2");
        let text = host(&run, &format!("hunt {flags} --runs 3 --for 1h --seed 1 --no-report"), b"");
        assert!(text.contains("3 runs") && !text.contains("could not be checked"), "{text}");
        assert!(!text.contains("refused to start") && !text.contains("inconclusive"), "{text}");
    }
}
