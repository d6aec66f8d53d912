//! `--awkward-values` against the plugins.

use glomers_test_support::runs::test;

#[test]
fn the_plugins_return_awkward_values_unchanged_across_crashes() {
    for words in [
        "-w broadcast --plugin broadcast",
        "-w broadcast --plugin broadcast-flood",
        "-w g-set --plugin g-set",
        "-w kafka --plugin kafka",
        "-w kafka --plugin kafka-lin-kv",
        "-w lin-kv --plugin lin-kv",
        "-w txn-list-append --plugin txn-list-append",
        "-w txn-rw-register --plugin txn-rw-register --consistency-models read-committed",
    ] {
        let load =
            "--node-count 3 --concurrency 2n --rate 20 --time-limit 15 --nemesis kill --nemesis-interval 3";
        let run = test(&format!("{words} --awkward-values {load} --seed 1 --no-report"));
        assert_eq!(run.status(), 0, "{words}: {}{}", run.stdout(), run.stderr());
        assert!(
            run.file("journal.jsonl").contains('🦀') && !run.file("schedule.json").contains('🦀'),
            "{words}"
        );
    }
}

#[test]
fn a_schedule_replays_with_the_same_values() {
    let run = test("-w echo --plugin echo --awkward-values floats,unicode --time-limit 5 --seed 1");
    let replay = test(&format!("--schedule {}", run.store.path().join("latest/schedule.json").display()));
    assert!(replay.file("journal.jsonl").contains('🦀'));
    assert_eq!((replay.status(), replay.file("journal.jsonl")), (0, run.file("journal.jsonl")));
}

#[test]
fn a_workload_without_values_refuses_the_flag() {
    let run = test("-w unique-ids --plugin unique-ids --awkward-values");
    assert!(
        run.status() != 0 && run.stderr().contains("sends no arbitrary keys or values"),
        "{}",
        run.stderr()
    );
}

#[test]
fn scattered_values_are_refused_where_they_cannot_apply() {
    for (words, expected) in [
        ("-w unique-ids --plugin unique-ids", "does not apply to unique-ids; remove the flag"),
        ("-w g-set --plugin g-set --awkward-values", "cannot be used with --awkward-values"),
    ] {
        let run = test(&format!("{words} --scattered-values"));
        assert!(run.status() == 254 && run.stderr().contains(expected), "{words}: {}", run.stderr());
    }
    assert_eq!(test("-w g-set --plugin g-set --scattered-values --time-limit 2 --seed 1").status(), 0);
}
