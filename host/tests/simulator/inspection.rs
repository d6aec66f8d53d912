//! What nodes hold: shown, remembered, held to conditions. None of it may change a run.

use glomers_test_support::runs::{Finished, test, test_with};
use serde_json::Value;

/// Raft under partitions, with conditions on its servers' states.
fn raft_with(invariants: &[&str]) -> Finished {
    let mut words = "-w lin-kv --plugin lin-kv --node-count 3 --concurrency 2n --latency 10 --rate 20 --time-limit 5 --seed 3 \
                     --nemesis partition --nemesis-interval 1"
        .split_whitespace()
        .collect::<Vec<_>>();
    words.extend(invariants.iter().flat_map(|invariant| ["--invariant", invariant]));
    test_with(&words)
}

const ONE_LEADER_A_TERM: &str = "nodes.all(a, nodes.all(b, a.id == b.id || a.state.role != 'leader' || \
                                 b.state.role != 'leader' || a.state.term != b.state.term))";

#[test]
fn what_raft_promises_holds_at_every_moment() {
    let run = raft_with(&[ONE_LEADER_A_TERM, "nodes.all(n, n.state.commit <= n.state.last_index)"]);
    assert_eq!(run.status(), 0, "{}{}", run.stdout(), run.stderr());
    assert_eq!(run.results()["invariants"]["valid?"], true);
}

#[test]
fn the_invariants_of_the_documentation_hold_too() {
    let page = include_str!("../../docs/inspection.md");
    let quoted = page.split('\'').filter(|text| text.starts_with("nodes.") && !text.contains('…'));
    let examples: Vec<&str> = quoted.collect();
    assert!(examples.len() >= 2, "{examples:?}");
    let run = raft_with(&examples);
    assert_eq!(run.status(), 0, "{}{}", run.stdout(), run.stderr());
}

#[test]
fn a_condition_that_does_not_hold_is_told_with_the_moment_and_all_states() {
    let run = raft_with(&["nodes.all(n, n.state.commit < 5)"]);
    assert_eq!(run.status(), 1, "{}{}", run.stdout(), run.stderr());
    assert!(run.stdout().contains("an invariant became false at "), "{}", run.stdout());
    let breach = &run.results()["invariants"]["breaches"][0];
    let committed = |node: &Value| node["commit"].as_u64().expect("a server shows it");
    let states: Vec<u64> = breach["states"].as_object().unwrap().values().map(committed).collect();
    assert!(states.contains(&5) && states.iter().all(|commit| *commit <= 5), "{states:?}");
    // Nobody had to ask for what nodes held.
    let turns = run.file("turns.jsonl");
    let changes = turns.lines().filter(|line| line.contains(r#""commit":[5]"#));
    assert!(changes.count() > 0, "the change itself is remembered");
}

#[test]
fn a_condition_without_an_answer_leaves_the_verdict_open() {
    let run = raft_with(&["nodes.all(n, n.state.comit < 5)"]);
    assert_eq!(run.status(), 2, "{}{}", run.stdout(), run.stderr());
    assert!(run.stdout().contains("no state has a field `comit`"), "{}", run.stdout());
}

#[test]
fn a_state_that_is_too_large_is_not_shown_and_changes_nothing() {
    let words = "-w pn-counter --plugin witness --node-count 1 --time-limit 10 --seed 1 --set hoard=30000000";
    let with = |more: &[&str]| test_with(&words.split(' ').chain(more.iter().copied()).collect::<Vec<_>>());
    let run = with(&[]);
    assert!(run.stdout().contains("n0 died at"), "its memory does not suffice: {}", run.stdout());
    assert!(!run.stdout().contains("behaves differently"), "{}", run.stdout());
    assert!(run.file("turns.jsonl").contains("cannot be shown: its JSON is longer than 1 MiB"));
    let run = with(&["--invariant", "nodes.all(n, n.state.balance > -1000)"]);
    let reason = "1000): n0: cannot be shown: its JSON is longer than 1 MiB";
    assert!(run.stdout().contains(reason), "{}", run.stdout());
}

#[test]
fn a_condition_that_cannot_be_right_is_refused_before_the_run() {
    for (words, expected) in [
        (["--plugin", "lin-kv", "--invariant", "nodes.all(n, m.id == 'n1')"], "column 14 of"),
        (
            ["--plugin", "echo", "--invariant", "true"],
            "cannot inspect the state of echo: it does not export `inspect`",
        ),
        (["--plugin", "lin-kv", "--invariants", "nowhere.toml"], "cannot read nowhere.toml"),
    ] {
        let run = test_with(&words);
        assert_eq!(run.status(), 254, "{}", run.stderr());
        assert!(run.stderr().contains(expected) && run.stderr().lines().count() == 1, "{}", run.stderr());
    }
}

#[test]
fn a_run_is_the_same_whether_somebody_looks_or_not() {
    for plugin in ["broadcast", "g-counter"] {
        let words = format!(
            "-w {plugin} --plugin {plugin} --rate 50 --time-limit 5 --latency 10 --latency-dist uniform --seed 5 --nemesis \
             partition,pause --nemesis-interval 1"
        );
        let (blind, seen) = (test(&words), test(&format!("{words} --inspect")));
        for file in ["journal.jsonl", "history.jsonl"] {
            assert!(blind.file(file) == seen.file(file), "{plugin}: {file} differs");
        }
        assert!(!blind.store.path().join("latest/turns.jsonl").exists());
        assert!(seen.file("turns.jsonl").lines().count() > 100);
    }
}

#[test]
fn a_sweep_ends_with_what_it_has_not_seen() {
    let run =
        test("-w lin-kv --plugin lin-kv --node-count 3 --concurrency 2n --rate 100 --time-limit 3 --seeds 4");
    assert_eq!(run.status(), 0, "{}{}", run.stdout(), run.stderr());
    let told = run.stdout();
    let never = told.lines().position(|line| line.starts_with("  never happened: "));
    let seen = told.lines().position(|line| line.starts_with("  in 4 of 4 runs: "));
    assert!(never.is_some() && never < seen, "{told}");
}
