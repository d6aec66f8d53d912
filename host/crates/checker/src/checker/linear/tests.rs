//! Tests the checker on small histories with known verdicts, and at the limits of its budget.

mod brute_force;
mod objects;

use super::super::Valid;
use super::super::verdict::Explain;
use super::*;
use crate::history::written;

fn judged(lines: &[&str]) -> LinearResult {
    check(&written(lines), &Budget::default())
}

/// The index of the operation that cannot be linearized.
pub(super) fn failing_op(linearizability: &LinearResult) -> Option<usize> {
    linearizability.results.iter().find_map(|(_, verdict)| match verdict {
        Verdict::Violated(failure) => Some(failure.op.index),
        _ => None,
    })
}

#[test]
fn a_stale_read_is_refused() {
    let result = judged(&[
        "0 invoke write [0,1]",
        "0 ok write [0,1]",
        "0 invoke write [0,2]",
        "0 ok write [0,2]",
        "1 invoke read [0,null]",
        "1 ok read [0,1]",
    ]);
    assert_eq!((result.valid, failing_op(&result)), (Valid::False, Some(5)));
    assert_eq!(result.violations()[0].kind, Anomaly::NotLinearizable);
}

#[test]
fn a_read_during_a_write_may_see_either_value() {
    for seen in ["1 ok read [0,1]", "1 ok read [0,2]"] {
        let result = judged(&[
            "0 invoke write [0,1]",
            "0 ok write [0,1]",
            "0 invoke write [0,2]",
            "1 invoke read [0,null]",
            seen,
            "0 ok write [0,2]",
        ]);
        assert_eq!(result.valid, Valid::True);
    }
}

#[test]
fn a_read_of_null_is_always_legal() {
    let lines = ["0 invoke write [0,3]", "0 ok write [0,3]", "1 invoke read [0,null]", "1 ok read [0,null]"];
    assert_eq!(judged(&lines).valid, Valid::True);
}

#[test]
fn a_write_of_unknown_outcome_may_take_effect_late_or_never() {
    let beginning =
        ["0 invoke write [0,1]", "0 ok write [0,1]", "1 invoke write [0,2]", "1 info write [0,2]"];
    let (invoke, old, new) = ("0 invoke read [0,null]", "0 ok read [0,1]", "0 ok read [0,2]");
    let never = [&beginning[..], &[invoke, old]].concat();
    let late = [&beginning[..], &[invoke, old, invoke, new]].concat();
    let undone = [&beginning[..], &[invoke, new, invoke, old]].concat();
    assert_eq!(judged(&never).valid, Valid::True);
    assert_eq!(judged(&late).valid, Valid::True);
    assert_eq!(failing_op(&judged(&undone)), Some(7));
}

#[test]
fn an_operation_of_unknown_outcome_takes_effect_at_most_once() {
    let lines = [
        "0 invoke write [0,1]",
        "0 ok write [0,1]",
        "1 invoke cas [0,[1,2]]",
        "1 info cas [0,[1,2]]",
        "0 invoke read [0,null]",
        "0 ok read [0,2]",
        "0 invoke write [0,1]",
        "0 ok write [0,1]",
        "0 invoke read [0,null]",
        "0 ok read [0,2]",
    ];
    assert_eq!(judged(&lines[..8]).valid, Valid::True);
    assert_eq!(failing_op(&judged(&lines)), Some(9));
}

#[test]
fn a_failed_write_never_happened() {
    let lines = ["0 invoke write [0,1]", "0 fail write [0,1]", "1 invoke read [0,null]", "1 ok read [0,1]"];
    assert_eq!(failing_op(&judged(&lines)), Some(3));
}

#[test]
fn a_compare_and_set_of_an_empty_register_fails() {
    let lines = ["0 invoke cas [0,[1,2]]", "0 ok cas [0,[1,2]]"];
    assert_eq!(failing_op(&judged(&lines)), Some(1));
}

#[test]
fn the_failure_is_explained_in_words() {
    let result = judged(&[
        "0 invoke write [0,1]",
        "0 ok write [0,1]",
        "1 invoke write [0,2]",
        "2 invoke read [0,null]",
        "2 ok read [0,3]",
    ]);
    let (_, Verdict::Violated(failure)) = &result.results[0] else { panic!("{result:?}") };
    assert_eq!(
        failure.explanation,
        "read key 0 → 3 (operation 4 at 0.004 s), but no operation can have written 3 by then"
    );
}

#[test]
fn results_bear_maelstroms_names() {
    let result = judged(&[
        "0 invoke write [0,1]",
        "0 ok write [0,1]",
        "1 invoke write [0,2]",
        "2 invoke cas [0,[2,4]]",
        "3 invoke read [0,null]",
        "3 ok read [0,3]",
    ]);
    let json = serde_json::to_value(&result).unwrap();
    assert_eq!(json["valid?"], false);
    assert_eq!(json["failures"], serde_json::json!([0]));
    assert_eq!(json["results"]["0"]["timeline"]["valid?"], true);
    let verdict = &json["results"]["0"]["linearizable"];
    assert_eq!(verdict["op"]["index"], 5);
    assert_eq!(verdict["previous-ok"]["index"], 1);
    assert_eq!(verdict["last-op"]["index"], 1);
    assert_eq!(verdict["configs"][0]["model"], serde_json::json!({"value": 1}));
    assert_eq!(verdict["configs"][0]["pending"].as_array().unwrap().len(), 1);
    assert_eq!(json.pointer(result.violations()[0].evidence.as_ref().unwrap()), Some(verdict));
    assert_eq!(result.violations()[0].kind, Anomaly::UnwrittenRead, "nobody wrote 3");
    let path = verdict["final-paths"][0].as_array().unwrap();
    assert_eq!(path.last().unwrap()["model"], serde_json::json!({"msg": "can't read 3 from register 1"}));
}

#[test]
fn keys_are_judged_separately() {
    let result = judged(&[
        r#"0 invoke write ["a",1]"#,
        r#"0 ok write ["a",1]"#,
        r#"0 invoke read ["b",null]"#,
        r#"0 ok read ["b",1]"#,
    ]);
    let verdicts: Vec<_> =
        result.results.iter().map(|(key, verdict)| (key.to_string(), verdict.valid())).collect();
    assert_eq!(verdicts, [("\"a\"".to_owned(), Valid::True), ("\"b\"".to_owned(), Valid::False)]);
    assert_eq!(result.violations().len(), 1);
}

#[test]
fn an_operation_that_is_not_a_registers_makes_the_verdict_unknown() {
    for (lines, reason) in [
        (["0 invoke add [0,1]", "0 ok add [0,1]"], "operation 0: a register has no operation add"),
        (["0 invoke cas [0,1]", "0 ok cas [0,1]"], "operation 0: cas needs [from, to], not 1"),
    ] {
        let result = judged(&lines);
        assert_eq!((result.valid, result.error.as_deref()), (Valid::Unknown, Some(reason)));
    }
}

#[test]
fn a_broken_key_counts_beside_one_that_cannot_be_judged() {
    let broken = ["0 invoke read [0,null]", "0 ok read [0,1]"];
    let result = judged(&[&broken[..], &["0 invoke add [1,1]", "0 ok add [1,1]"]].concat());
    assert_eq!((result.valid, result.violations().len()), (Valid::False, 1));
    assert_eq!(result.unjudged()[0].text, "key 1: operation 2: a register has no operation add");
}

#[test]
fn one_register_needs_no_key() {
    let lines = ["1 invoke read null", "1 ok read null", "1 invoke cas [null,1]", "1 ok cas [null,1]"];
    assert_eq!(judged(&lines).valid, Valid::True);
    let read = |value: &str| {
        let read = format!("2 ok read {value}");
        judged(&[&lines[..], &["2 invoke read null", &read]].concat()).valid
    };
    assert_eq!((read("1"), read("2")), (Valid::True, Valid::False));
}

#[test]
fn what_the_completion_says_was_done_was_done() {
    let written = ["0 invoke write [0,1]", "0 ok write [0,2]", "0 invoke read [0,null]"];
    assert_eq!(failing_op(&judged(&[&written[..], &["0 ok read [0,1]"]].concat())), Some(3));
    assert_eq!(judged(&[&written[..], &["0 ok read [0,2]"]].concat()).valid, Valid::True);
    let swapped =
        ["0 invoke cas [0,[7,8]]", "0 ok cas [0,[2,3]]", "0 invoke read [0,null]", "0 ok read [0,3]"];
    assert_eq!(judged(&[&written[..2], &swapped].concat()).valid, Valid::True);
    let crashed = ["0 invoke write [0,1]", "0 info write [0,2]", "1 invoke read [0,null]", "1 ok read [0,1]"];
    assert_eq!(judged(&crashed).valid, Valid::True);
}

/// Checks a history of hundreds of crashed writes and compare-and-sets, followed by `lines`. No search could try all
/// their orders.
fn after_many_crashes(lines: &[&str]) -> LinearResult {
    let mut all = Vec::new();
    for process in 10..310 {
        let (value, next) = (process % 23, (process + 7) % 23);
        let operation = match process % 2 {
            0 => format!("write [0,{value}]"),
            _ => format!("cas [0,[{value},{next}]]"),
        };
        all.push(format!("{process} invoke {operation}"));
        all.push(format!("{process} info {operation}"));
        if process % 10 == 0 {
            all.push("1 invoke read [0,null]".to_owned());
            all.push(format!("1 ok read [0,{value}]"));
        }
    }
    all.extend(lines.iter().map(|line| (*line).to_owned()));
    judged(&all.iter().map(String::as_str).collect::<Vec<_>>())
}

#[test]
fn what_nobody_can_have_written_is_no_matter_for_a_search() {
    for lines in [
        &["0 invoke read [0,null]", "0 ok read [0,99]"][..],
        &["0 invoke cas [0,[99,1]]", "0 ok cas [0,[99,1]]"],
        &["0 invoke cas [0,[98,99]]", "0 info cas [0,[98,99]]", "1 invoke read [0,null]", "1 ok read [0,99]"],
        &["0 invoke write [0,99]", "0 fail write [0,99]", "1 invoke read [0,null]", "1 ok read [0,99]"],
        &["0 invoke read [0,null]", "0 ok read [0,99]", "1 invoke write [0,99]", "1 ok write [0,99]"],
    ] {
        let result = after_many_crashes(lines);
        assert_eq!(result.valid, Valid::False, "{lines:?}");
        let text = &result.violations()[0].text;
        let causes = ["no operation can have written 99", "which tried to write 99, failed"];
        assert!(causes.iter().any(|cause| text.contains(cause)), "{text}");
    }
}

/// Builds a valid history. In each round, `width` processes write different values concurrently, and then process 0
/// reads the first value.
fn concurrent_writes(rounds: usize, width: u64) -> History {
    let mut lines = Vec::new();
    for _ in 0..rounds {
        lines.extend((0..width).map(|process| format!("{process} invoke write [0,{process}]")));
        lines.extend((0..width).map(|process| format!("{process} ok write [0,{process}]")));
        lines.extend(["0 invoke read [0,null]".to_owned(), "0 ok read [0,0]".to_owned()]);
    }
    history(&lines)
}

fn history(lines: &[String]) -> History {
    written(&lines.iter().map(String::as_str).collect::<Vec<_>>())
}

fn spent(history: &History, budget: &Budget) -> u64 {
    let keys = Calls::by_key(history, NegativeReplies::Ignored).unwrap();
    search::search(&keys[0].1, None, budget).1
}

#[test]
fn the_cost_of_a_valid_history_grows_with_its_length_only() {
    let cost = |rounds| spent(&concurrent_writes(rounds, 10), &Budget::default());
    assert!(cost(1000) < 11 * cost(100), "{} {}", cost(1000), cost(100));
}

#[test]
fn writes_of_unknown_outcome_do_not_multiply_the_cost() {
    let mut lines = Vec::new();
    for process in 0..200 {
        lines.push(format!("{process} invoke write [0,1]"));
        lines.push(format!("{process} info write [0,1]"));
        for (f, argument, result) in
            [("write", "2", "2"), ("read", "null", if process % 2 == 0 { "1" } else { "2" })]
        {
            lines.push(format!("1000 invoke {f} [0,{argument}]"));
            lines.push(format!("1000 ok {f} [0,{result}]"));
        }
    }
    let history = history(&lines);
    assert_eq!(check(&history, &Budget::default()).valid, Valid::True);
    assert!(spent(&history, &Budget::default()) < 5_000);
}

#[test]
fn a_spent_budget_makes_the_verdict_unknown_and_says_where() {
    let history = concurrent_writes(100, 10);
    let budget = Budget { configurations: 100, ..Budget::default() };
    let result = check(&history, &budget);
    let (_, Verdict::Undecided { reason, .. }) = &result.results[0] else { panic!("{result:?}") };
    assert_eq!(result.valid, Valid::Unknown);
    assert!(reason.starts_with("the search stopped at operation "), "{reason}");
    assert!(reason.ends_with("explored configurations"), "{reason}");
    assert_eq!(format!("{:?}", check(&history, &budget).results), format!("{:?}", result.results));
}

#[test]
fn few_configurations_in_memory_are_enough_or_the_verdict_is_unknown() {
    let history = concurrent_writes(10, 10);
    assert_eq!(check(&history, &Budget { alive: 100, ..Budget::default() }).valid, Valid::True);
    assert_eq!(check(&history, &Budget { alive: 1, ..Budget::default() }).valid, Valid::Unknown);
}
