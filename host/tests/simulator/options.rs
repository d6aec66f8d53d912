//! Ignored options cause a warning, and replay commands preserve the options of a run.

use glomers_test_support::runs::{Finished, test};

const ECHO: &str = "-w echo --plugin echo --nodes a,b --time-limit 0.5 --rate 50 --seed 1 --no-report";

fn replay(run: &Finished) -> Finished {
    let about: serde_json::Value = serde_json::from_str(&run.file("test.json")).unwrap();
    let (_, flags) = about["replay"].as_str().unwrap().split_once(" test ").unwrap();
    test(&flags.replace(&format!("--store {}", run.store.path().display()), ""))
}

#[test]
fn an_ignored_option_causes_a_warning() {
    assert!(!test(&format!("{ECHO} --sync-latency 9")).stderr().contains("ignored"));
    for (flags, warning) in [
        ("--sync-latency 9 --real-time", "--sync-latency is ignored in real time"),
        ("--topology line", "--topology is ignored by the echo workload"),
        ("--nemesis-interval 1", "--nemesis-interval is ignored without --nemesis"),
    ] {
        let run = test(&format!("{ECHO} {flags}"));
        assert!(run.status() == 0 && run.stderr().contains(warning), "{flags}: {}", run.stderr());
    }
}

#[test]
fn replay_commands_reproduce_swarm_runs_and_schedules() {
    let first = test(&format!("{ECHO} --swarm --latency 0"));
    let scripted = test(&format!("--schedule {}/latest/schedule.json", first.store.path().display()));
    for run in [&first, &scripted] {
        assert!(replay(run).file("journal.jsonl") == first.file("journal.jsonl"));
    }
}

#[test]
fn options_that_need_virtual_time_are_rejected_in_real_time() {
    for flag in ["--swarm", "--scheduling-jitter 5", "--invariant true", "--inspect"] {
        let run = test(&format!("{ECHO} --real-time {flag}"));
        assert!(run.status() == 254 && run.stderr().contains("cannot be used with"), "{}", run.stderr());
    }
}
