//! Tests the warnings and the set examples in spec 17. Also compares the checker with a direct implementation of its
//! definition.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::*;
use crate::checker::twins::cases;
use crate::checker::verdict::Explain;
use crate::history::{Contacts, Kind, written};
use crate::history::{Op, Process};

fn judged(lines: &[&str]) -> SetFullResult {
    check(&written(lines), "add")
}

fn outcome(lines: &[&str]) -> (Valid, Outcome) {
    let result = judged(lines);
    (result.valid, result.elements[0].outcome)
}

#[test]
fn an_element_that_is_read_is_stable() {
    let result = judged(&["0 invoke add 1", "0 ok add 1", "1 invoke read null", "1 ok read [1]"]);
    let expected = concat!(
        r#"{"valid?":true,"worst-stale":[],"duplicated-count":0,"attempt-count":1,"lost":[],"lost-count":0,"#,
        r#""stable-count":1,"stale-count":0,"stale":[],"never-read-count":0,"never-read":[],"#,
        r#""stable-latencies":{"0":0,"0.5":0,"0.95":0,"0.99":0,"1":0},"stable-latency-counts":{"0":1},"duplicated":{}}"#
    );
    assert_eq!(serde_json::to_string(&result).unwrap(), expected);
    assert_eq!((result.violations(), result.unjudged(), result.warnings()), (&[][..], &[][..], &[][..]));
}

#[test]
fn an_acknowledged_element_that_nobody_reads_leaves_the_verdict_unknown() {
    assert_eq!(outcome(&["0 invoke add 1", "0 ok add 1"]), (Valid::Unknown, Outcome::NeverRead));
    assert_eq!(judged(&[]).valid, Valid::Unknown);
}

#[test]
fn an_acknowledged_element_missing_from_the_last_read_is_lost() {
    let result = judged(&[
        "3 invoke add 17",
        "3 ok add 17",
        "1 invoke read null",
        "1 ok read [17]",
        "2 invoke read null",
        "1 invoke read null",
        "1 ok read []",
        "2 ok read []",
    ]);
    assert_eq!((result.valid, &result.lost), (Valid::False, &vec![Value::Int(17)]));
    assert_eq!(result.lost_latencies, Some(Quantiles([1; 5])));
    let text = "element 17 (acknowledged to process 3 at 0.001 s) is missing from the last reads of processes 1, 2; \
     it was last seen in a read that process 1 began at 0.002 s";
    assert_eq!(result.violations()[0].text, text);
    assert_eq!(result.violations()[0].op_index, Some(4));
}

/// Final reads all begin at the same time, so their order in the history is arbitrary. The finding must therefore list
/// every node.
#[test]
fn of_an_element_that_some_nodes_still_have_it_is_told_which() {
    let history = written(&[
        "1 invoke add 0",
        "1 ok add 0",
        "0 invoke read! null",
        "1 invoke read! null",
        "2 invoke read! null",
        "0 ok read! [0]",
        "1 ok read! [0]",
        "2 ok read! []",
    ]);
    let text = |history: &History| check(history, "add").violations()[0].text.clone();
    assert_eq!(
        text(&history),
        "element 0 (acknowledged to process 1 at 0.001 s) is in the last reads of processes 0, 1, but missing from those of \
         process 2"
    );
    let nodes = ["a", "b", "c"].map(str::to_owned).to_vec();
    assert_eq!(
        text(&history.between(Contacts { nodes, workers: 3 })),
        "element 0 (acknowledged by b at 0.001 s) is in the last reads of a, b, but missing from those of c"
    );
}

/// Suppose that a node receives every element but forwards none. Without this warning, the history would pass whenever
/// that node performs the last of the final reads.
#[test]
fn a_final_read_that_misses_what_another_one_has_is_a_warning_for_strict_eyes() {
    let history = |last: &str| {
        let last = format!("1 ok read! {last}");
        written(&[
            "0 invoke add 0",
            "0 ok add 0",
            "0 invoke add 1",
            "0 ok add 1",
            "1 invoke read! null",
            "0 invoke read! null",
            &last,
            "0 ok read! [0,1]",
        ])
    };
    let result = check(&history("[]"), "add");
    assert_eq!((result.valid, result.warnings().len()), (Valid::True, 1));
    let warning = &result.warnings()[0];
    assert!(warning.is_strict && warning.kind == Anomaly::LostElement);
    assert_eq!(
        warning.text,
        "element 0 (acknowledged to process 0 at 0.001 s) is in the last reads of process 0, but missing from those of process 1; \
         another element is missing from some final reads too"
    );
    assert!(check(&history("[1,0]"), "add").warnings().is_empty());
}

#[test]
fn an_acknowledged_element_in_no_read_is_lost() {
    let result = judged(&["0 invoke add 1", "0 ok add 1", "0 invoke read null", "0 ok read []"]);
    assert_eq!(result.valid, Valid::False);
    let text = "element 1 (acknowledged to process 0 at 0.001 s) appears in no read since it was added";
    assert_eq!(result.violations()[0].text, text);
}

#[test]
fn a_read_begun_before_the_acknowledgement_may_miss_the_element() {
    let concurrent = ["0 invoke add 1", "1 invoke read null", "0 ok add 1", "1 ok read []"];
    assert_eq!(outcome(&concurrent), (Valid::Unknown, Outcome::NeverRead));
}

#[test]
fn an_element_that_disappears_and_returns_is_stable_but_stale() {
    let result = judged(&[
        "0 invoke add 1",
        "0 ok add 1",
        "1 invoke read null",
        "1 ok read [1]",
        "1 invoke read null",
        "1 ok read []",
        "1 invoke read null",
        "1 ok read [1]",
    ]);
    assert_eq!((result.valid, result.stale_count), (Valid::True, 1));
    assert_eq!(result.worst_stale[0].stable_latency, Some(3));
    let expected = r#"{"element":1,"outcome":"stable","stable-latency":3,"lost-latency":null,"known":1,"last-absent":4}"#;
    assert_eq!(serde_json::to_string(&result.worst_stale[0]).unwrap(), expected);
}

#[test]
fn an_element_seen_before_its_add_completes_is_known_from_then_on() {
    let seen = ["0 invoke add 1", "1 invoke read null", "1 ok read [1]", "0 ok add 1"];
    assert_eq!(judged(&seen).elements[0].known, Some(2));
    let lost = [&seen[..], &["1 invoke read null", "1 ok read []"]].concat();
    assert_eq!(outcome(&lost), (Valid::False, Outcome::Lost));
    assert!(judged(&lost).violations()[0].text.starts_with("element 1 (first read by process 1 at 0.002 s)"));
}

#[test]
fn the_latest_invoked_read_decides_not_the_latest_completed() {
    let overlapping = [
        "0 invoke add 1",
        "0 ok add 1",
        "1 invoke read null",
        "2 invoke read null",
        "2 ok read [1]",
        "1 ok read []",
    ];
    assert_eq!(outcome(&overlapping), (Valid::True, Outcome::Stable));
}

#[test]
fn an_add_of_unknown_outcome_counts_only_once_it_is_seen() {
    let unseen = ["0 invoke add 1", "0 info add 1", "1 invoke read null", "1 ok read []"];
    assert_eq!(outcome(&unseen), (Valid::Unknown, Outcome::NeverRead));
    let seen = [&unseen[..2], &["1 invoke read null", "1 ok read [1]"]].concat();
    assert_eq!(outcome(&seen), (Valid::True, Outcome::Stable));
}

#[test]
fn adding_an_element_twice_forgets_the_first_time() {
    let twice = ["0 invoke add 1", "0 ok add 1", "1 invoke read null", "1 ok read []", "0 invoke add 1"];
    assert_eq!(outcome(&twice), (Valid::Unknown, Outcome::NeverRead));
}

#[test]
fn a_failed_add_that_shows_up_is_a_warning() {
    let result = judged(&["0 invoke add 1", "0 fail add 1", "1 invoke read null", "1 ok read [1]"]);
    assert_eq!(result.valid, Valid::True);
    let text = "the read by process 1 at 0.003 s contains element 1 although every attempt to add it failed";
    assert_eq!(result.warnings()[0].text, text);
    let retried =
        judged(&["0 invoke add 1", "0 fail add 1", "0 invoke add 1", "1 invoke read null", "1 ok read [1]"]);
    assert_eq!(retried.warnings(), []);
}

#[test]
fn phantoms_duplicates_and_premature_reads_are_warnings() {
    let result = judged(&["1 invoke read null", "1 ok read [1,8,9,8]", "0 invoke add 1", "0 ok add 1"]);
    let texts: Vec<&str> = result.warnings().iter().map(|warning| warning.text.as_str()).collect();
    let read = "the read by process 1 at 0.001 s contains element";
    let expected = [
        format!("{read} 8 that no client ever added (2 such cases)"),
        format!("{read} 1 before any client tried to add it"),
        format!("{read} 8 more than once"),
    ];
    assert_eq!(texts, expected);
    assert_eq!((result.duplicated_count, result.attempt_count), (0, 1));
}

#[test]
fn a_read_that_is_not_a_list_leaves_the_verdict_unknown() {
    let result = judged(&["0 invoke read null", "0 ok read 7"]);
    assert_eq!(result.valid, Valid::Unknown);
    assert_eq!(
        result.error.as_deref(),
        Some("the read by process 0 at 0.001 s returned 7, which is not a list")
    );
}

#[test]
fn quantiles_round_down_and_end_at_the_maximum() {
    assert_eq!(Quantiles::of((1..=100).rev().collect()), Some(Quantiles([1, 51, 96, 100, 100])));
    assert_eq!(Quantiles::of(vec![7]), Some(Quantiles([7; 5])));
    assert_eq!(Quantiles::of(vec![]), None);
}

#[test]
fn an_unknown_verdict_is_explained() {
    assert_eq!(judged(&[]).unjudged()[0].text, "no client tried to add an element");
    let unread = judged(&["0 invoke add 1", "0 ok add 1"]);
    let text = "no read shows whether any of the 1 added elements was kept";
    assert_eq!(unread.unjudged()[0].text, text);
    assert_eq!(unread.violations(), []);
}

#[test]
fn a_lost_element_is_lost_whatever_else_cannot_be_judged() {
    let lost = ["0 invoke add 1", "0 ok add 1", "1 invoke read null", "1 ok read []"];
    let unreadable = ["1 invoke read null", "1 ok read 7"];
    for lines in [[&lost[..], &unreadable].concat(), [&unreadable[..], &lost].concat()] {
        let result = judged(&lines);
        assert_eq!((result.valid, result.lost_count), (Valid::False, 1));
        assert_eq!((result.violations().len(), result.unjudged().len()), (1, 1));
    }
}

/// Computes an element's outcome directly from the definition. Among the reads that could have seen the element, the
/// last to begin decides. The element is stable if that read contains it. Otherwise, it is lost if it was known to
/// exist before that read began.
fn outcome_by_definition(history: &History, add: &Op) -> Outcome {
    let successes: Vec<&Op> = history.ops()[add.index..].iter().filter(|op| op.kind == Kind::Ok).collect();
    let began = |op: &Op| history.invocation_of(op.index).unwrap().index;
    let shows =
        |op: &Op| op.value.as_list().map_or(op.value == add.value, |elements| elements.contains(&add.value));
    match successes.iter().filter(|op| op.f == "read").max_by_key(|read| began(read)) {
        Some(last) if shows(last) => Outcome::Stable,
        Some(last) if successes.iter().any(|op| shows(op) && op.index < began(last)) => Outcome::Lost,
        _ => Outcome::NeverRead,
    }
}

/// One step of a process. If the process has an open operation, the step completes it with `kind`. Otherwise, the step
/// invokes a read or an add of `element`. A read returns the elements in the bit set `seen`.
#[derive(Clone, Copy, Debug)]
struct Step {
    process: u64,
    kind: Kind,
    reads: bool,
    element: i64,
    seen: u8,
}

fn any_step() -> impl Strategy<Value = Step> {
    let kind = prop_oneof![6 => Just(Kind::Ok), 1 => Just(Kind::Fail), 1 => Just(Kind::Info)];
    let parts = (0..3u64, kind, any::<bool>(), 0..5i64, any::<u8>());
    parts.prop_map(|(process, kind, reads, element, seen)| Step { process, kind, reads, element, seen })
}

fn history_of(steps: Vec<Step>) -> History {
    let mut open: BTreeMap<u64, Op> = BTreeMap::new();
    let mut ops = Vec::new();
    for (index, Step { process, kind, reads, element, seen }) in steps.into_iter().enumerate() {
        let f = if reads { "read" } else { "add" };
        let value = if reads { Value::Null } else { Value::Int(element) };
        let invocation =
            Op::from_value(Value::from_edn("{:type :invoke :process 0 :f :f}").unwrap(), index).unwrap();
        let invocation = Op { process: Process::Client(process), f: f.into(), value, ..invocation };
        let op = match open.remove(&process) {
            None => open.entry(process).insert_entry(invocation).get().clone(),
            Some(read) if read.f == "read" => {
                let seen = (0..8).filter(|bit| seen & (1 << bit) != 0).map(Value::Int).collect();
                Op { kind, value: seen, ..read }
            }
            Some(add) => Op { kind, ..add },
        };
        ops.push(op);
    }
    History::new(ops).unwrap()
}

proptest! {
    #![proptest_config(cases())]

    #[test]
    fn outcomes_follow_the_definition(steps in prop::collection::vec(any_step(), 0..60)) {
        let history = history_of(steps);
        let result = check(&history, "add");
        let ours: BTreeMap<Value, Outcome> =
            result.elements.iter().map(|element| (element.element.clone(), element.outcome)).collect();
        // If an element is added twice, only the later add is used.
        let adds = history.invocations().filter(|op| op.f == "add");
        let defined = adds.map(|add| (add.value.clone(), outcome_by_definition(&history, add))).collect();
        prop_assert_eq!(ours, defined);
        prop_assert_eq!(result.valid == Valid::False, result.lost_count > 0);
        prop_assert_eq!(result.violations().len(), result.lost_count.min(TOLD));
        prop_assert_eq!(result.unjudged().is_empty(), result.valid != Valid::Unknown);
    }
}

#[test]
fn a_linearizable_set_never_hides_what_is_known() {
    let flickering = [
        "0 invoke add 1",
        "0 ok add 1",
        "1 invoke read null",
        "1 ok read []",
        "1 invoke read null",
        "1 ok read [1]",
    ];
    assert_eq!(judged(&flickering).valid, Valid::True);
    let result = check_linearizable(&written(&flickering), "add");
    assert_eq!((result.valid, result.violations()[0].kind), (Valid::False, Anomaly::StaleRead));
    assert_eq!(
        result.violations()[0].text,
        "element 1 (acknowledged to process 0 at 0.001 s) is missing from the read that process 1 began at 0.002 s"
    );
    let concurrent = [
        "1 invoke read null",
        "0 invoke add 1",
        "0 ok add 1",
        "1 ok read []",
        "1 invoke read null",
        "1 ok read [1]",
    ];
    assert_eq!(check_linearizable(&written(&concurrent), "add").valid, Valid::True);
    assert_eq!(
        check_linearizable(&written(&flickering[..4]), "add").violations()[0].kind,
        Anomaly::LostElement
    );
}

#[test]
fn a_second_add_that_fails_hides_a_loss_only_from_maelstrom() {
    for (first, read, is_lost) in [("ok", "[]", true), ("ok", "[5]", false), ("fail", "[]", false)] {
        let (first, read) = (format!("0 {first} add 5"), format!("1 ok read {read}"));
        let result = judged(&[
            "0 invoke add 5",
            &first,
            "0 invoke add 5",
            "0 fail add 5",
            "1 invoke read null",
            &read,
        ]);
        let is_found = result.warnings().iter().any(|it| it.is_strict && it.kind == Anomaly::LostElement);
        assert_eq!((is_found, result.lost_count), (is_lost, 0), "{first}, {read}");
    }
}
