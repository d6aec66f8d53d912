use super::super::super::Valid;
use super::super::super::verdict::Explain;
use super::*;
use crate::checker::cycles::evidence::Evidence;
use crate::checker::cycles::scenario::{Line, history};
use crate::checker::txn::Assumptions;
use crate::checker::txn::judge::names;
use crate::checker::txn::transaction::Shape::Register;

/// Checks transactions against a model with Elle's verdicts, under the given assumptions about registers.
fn assuming(registers: Assumptions, lines: &[Line], model: &str) -> TxnResult {
    let options = Options { registers, ..model.parse().unwrap() };
    check_as_elle(&history(lines), &options)
}

const NOTHING: Assumptions =
    Assumptions { writes_follow_reads: false, are_sequential: false, are_linearizable: false };
const SEQUENTIAL: Assumptions = Assumptions { are_sequential: true, ..NOTHING };
const LINEARIZABLE: Assumptions = Assumptions { are_linearizable: true, ..NOTHING };

#[test]
fn writes_that_follow_reads_show_an_order_if_that_may_be_assumed() {
    let lines: &[Line] = &[(0, 10, 0, "ok", "r 2 1; w 1 1; w 2 2"), (1, 11, 1, "ok", "r 1 1; r 2 1")];
    assert_eq!(names(&assuming(NOTHING, lines, "serializable")), [""; 0]);
    let followed = Assumptions { writes_follow_reads: true, ..NOTHING };
    assert_eq!(names(&assuming(followed, lines, "serializable")), ["G-single-item"]);
}

#[test]
fn what_each_process_sees_orders_blind_writes_of_sequential_keys() {
    let lines: &[Line] = &[
        (0, 10, 0, "ok", "w 1 1; w 2 2"),
        (1, 11, 1, "ok", "w 1 2; w 2 1"),
        (20, 30, 0, "ok", "r 1 2"),
        (21, 31, 1, "ok", "r 2 2"),
    ];
    assert_eq!(names(&assuming(NOTHING, lines, "read-uncommitted")), [""; 0]);
    assert_eq!(names(&assuming(SEQUENTIAL, lines, "read-uncommitted")), ["G0"]);
    assert_eq!(names(&assuming(LINEARIZABLE, lines, "read-uncommitted")), ["G0"]);
}

#[test]
fn real_time_orders_what_processes_do_not_if_keys_are_linearizable() {
    let lines: &[Line] = &[
        (0, 1, 0, "ok", "r 1 1; r 2 1"),
        (2, 10, 1, "ok", "r 1 1; w 2 2"),
        (3, 11, 2, "ok", "r 2 1; w 1 2"),
    ];
    assert_eq!(names(&assuming(SEQUENTIAL, lines, "serializable")), ["empty-transaction-graph"]);
    assert_eq!(names(&assuming(LINEARIZABLE, lines, "serializable")), ["G2-item"]);
    assert_eq!(assuming(LINEARIZABLE, lines, "read-committed").valid, Valid::True);
}

#[test]
fn a_key_that_goes_back_contradicts_the_assumption() {
    let of = |processes: [u64; 3]| {
        let [a, b, c] = processes;
        [(0, 1, a, "ok", "w 1 1"), (2, 3, b, "ok", "w 1 2"), (4, 5, c, "ok", "r 1 1")]
    };
    for (assumptions, source) in [(SEQUENTIAL, "sequential-keys"), (LINEARIZABLE, "linearizable-keys")] {
        let result = assuming(assumptions, &of([0, 0, 0]), "read-uncommitted");
        assert_eq!((result.valid, names(&result)), (Valid::False, vec!["cyclic-versions"]));
        let case = serde_json::to_value(&result.anomalies[&Anomaly::CyclicVersions][0]).unwrap();
        assert_eq!(case["scc"], serde_json::json!([1, 2]));
        assert_eq!(case["sources"], serde_json::json!(["initial-state", source]));
    }
    let forgotten: &[Line] = &[(0, 1, 0, "ok", "w 1 1"), (2, 3, 0, "ok", "r 1 null")];
    assert_eq!(names(&assuming(SEQUENTIAL, forgotten, "read-uncommitted")), ["cyclic-versions"]);
    assert_eq!(assuming(SEQUENTIAL, &of([0, 1, 2]), "read-uncommitted").valid, Valid::True);
    assert_eq!(assuming(LINEARIZABLE, &of([0, 1, 2]), "read-uncommitted").valid, Valid::False);
}

#[test]
fn only_the_chosen_anomalies_count_and_what_is_worse() {
    let lines: &[Line] = &[(0, 10, 0, "ok", "r 1 1; w 2 1"), (1, 11, 1, "ok", "r 2 1; w 1 1")];
    let looking_for = |anomalies: &str| {
        let options = Options { anomalies: anomalies.parse().unwrap(), ..Options::of(Vec::new()) };
        names(&check_as_elle(&history(lines), &options))
    };
    assert_eq!(looking_for("G0"), [""; 0]);
    assert_eq!(looking_for("G2-item,internal"), [""; 0]);
    assert_eq!(looking_for("G1"), ["G1c"]);
    assert_eq!(looking_for("G1c-realtime"), ["G1c"]);
}

#[test]
fn every_data_cycle_is_named_by_its_class() {
    let circular: &[Line] = &[(0, 10, 0, "ok", "r 1 1; w 2 1"), (1, 11, 1, "ok", "r 2 1; w 1 1")];
    assert_eq!(Register.found(circular, "serializable"), "G1c");
    let read_skew: &[Line] = &[(0, 10, 0, "ok", "w 1 1; w 2 1"), (1, 11, 1, "ok", "r 1 null; r 2 1")];
    assert_eq!(Register.found(read_skew, "serializable"), "G-single-item");
    let long_fork: &[Line] = &[
        (0, 10, 0, "ok", "w 1 1"),
        (1, 11, 1, "ok", "w 2 1"),
        (2, 12, 2, "ok", "r 1 1; r 2 null"),
        (3, 13, 3, "ok", "r 1 null; r 2 1"),
    ];
    assert_eq!(Register.found(long_fork, "serializable"), "G-nonadjacent-item");
    let write_skew: &[Line] = &[(0, 10, 0, "ok", "r 1 null; w 2 1"), (1, 11, 1, "ok", "r 2 null; w 1 1")];
    assert_eq!(Register.found(write_skew, "serializable"), "G2-item");
}

#[test]
fn a_cycle_of_writes_is_also_one_of_information() {
    let lines: &[Line] = &[(0, 10, 0, "ok", "r 1 1; w 1 2; w 2 1"), (1, 11, 1, "ok", "w 1 1; r 2 1; w 2 2")];
    assert_eq!(Register.found(lines, "read-committed"), "G1c PL-1-cycle-exists");
    let result = Register.judge(lines, "read-uncommitted");
    assert_eq!((result.valid, result.not), (Valid::False, vec!["read-uncommitted".parse().unwrap()]));
    assert_eq!(
        result.anomalies[&Anomaly::Pl1CycleExists][0].sentence(),
        "operations 2, 3 depend on each other in a cycle of ww edges, which read-uncommitted forbids"
    );
}

#[test]
fn dirty_reads_are_found() {
    let aborted: &[Line] =
        &[(0, 10, 0, "fail", "w 1 1"), (1, 11, 1, "ok", "r 1 1"), (2, 12, 2, "ok", "w 2 1; r 2 1")];
    assert!(Register.found(aborted, "read-committed").contains("G1a"));
    let intermediate: &[Line] = &[(0, 10, 0, "ok", "w 1 1; w 1 2; w 2 1"), (1, 11, 1, "ok", "r 1 1; r 2 1")];
    assert_eq!(Register.found(intermediate, "read-committed"), "G1b");
}

#[test]
fn internal_contradictions_and_lost_updates_are_found() {
    let internal: &[Line] = &[(0, 10, 0, "ok", "w 1 1"), (1, 11, 1, "ok", "r 1 1; w 1 2; r 1 1")];
    assert_eq!(Register.found(internal, "serializable"), "internal");
    let lost: &[Line] =
        &[(0, 10, 0, "ok", "w 1 1"), (1, 11, 1, "ok", "r 1 1; w 1 2"), (2, 12, 2, "ok", "r 1 1; w 1 3")];
    assert_eq!(Register.found(lost, "serializable"), "G2-item lost-update");
}

#[test]
fn a_cyclic_version_order_is_an_anomaly_and_not_relied_on() {
    let lines: &[Line] = &[
        (0, 10, 0, "ok", "r 1 1; w 1 2"),
        (1, 11, 1, "ok", "r 1 2; w 1 1"),
        (2, 12, 2, "ok", "r 2 5; w 2 6"),
        (3, 13, 3, "ok", "r 2 5; w 3 1"),
        (4, 14, 4, "ok", "r 3 null; r 2 6"),
    ];
    let result = Register.judge(lines, "serializable");
    assert_eq!(Register.found(lines, "serializable"), "G1c cyclic-versions");
    assert_eq!(
        result.anomalies[&Anomaly::CyclicVersions][0].sentence(),
        "if writes follow reads in each transaction, the version order of key 1 has a cycle through the values [1,2]"
    );
}

#[test]
fn stale_reads_violate_sessions_or_real_time() {
    let own: &[Line] = &[(0, 1, 0, "ok", "w 1 1"), (2, 3, 0, "ok", "r 1 null")];
    assert_eq!(Register.found(own, "serializable"), "");
    assert_eq!(Register.found(own, "strong-session-serializable"), "G-single-item-process");
    let other: &[Line] = &[(0, 1, 0, "ok", "w 1 1"), (2, 3, 1, "ok", "r 1 null")];
    assert_eq!(Register.found(other, "strong-session-serializable"), "");
    assert_eq!(Register.found(other, "strict-serializable"), "G-single-item-realtime");
}

#[test]
fn blind_writes_alone_are_invalid_as_maelstrom_has_it() {
    let lines: &[Line] = &[(0, 1, 0, "ok", "w 1 1"), (2, 3, 1, "ok", "w 1 2")];
    assert_eq!(Register.judge(lines, "read-committed").valid, Valid::False);
    assert_eq!(Register.found(lines, "read-committed"), "empty-transaction-graph");
    assert_eq!(Register.judge(lines, "strict-serializable").valid, Valid::True);
}

#[test]
fn a_store_that_forgets_everything_is_judged_without_listing_all_pairs() {
    let steps = ["r 1 null", "w 1 {}", "r 1 null; w 1 {}"];
    let micro_ops: Vec<String> =
        (0..3000).map(|number| steps[number % 3].replace("{}", &number.to_string())).collect();
    let lines =
        (0..).zip(&micro_ops).map(|(number, steps)| (number, 10_000 + number, number, "ok", steps.as_str()));
    let lines: Vec<Line> = lines.collect();
    assert_eq!(Register.found(&lines, "serializable"), "G2-item lost-update");
    assert_eq!(Register.found(&lines[..2], "serializable"), "");
}

#[test]
fn an_ambiguous_read_cannot_be_judged() {
    let lines: &[Line] = &[(0, 1, 0, "ok", "w 1 1"), (2, 3, 1, "ok", "w 1 1"), (4, 5, 2, "ok", "r 1 1")];
    let result = Register.judge(lines, "read-committed");
    assert_eq!(result.valid, Valid::Unknown);
    let error = result.error.unwrap().to_string();
    assert_eq!(error, "operation 3: writes 1 to key 1, as operation 1 does, so a read of it is ambiguous");
    assert_eq!(Register.judge(&lines[..2], "strict-serializable").valid, Valid::True);
    let aborted: &[Line] = &[(6, 7, 3, "fail", "w 2 1"), (8, 9, 4, "ok", "r 2 1")];
    let beside = Register.judge(&[lines, aborted].concat(), "read-committed");
    assert_eq!((beside.valid, beside.violations().len(), beside.unjudged().len()), (Valid::False, 1, 1));
    assert!(beside.violations()[0].text.starts_with("G1a: "));
}

#[test]
fn a_read_of_what_the_transaction_itself_writes_later_is_a_warning() {
    let judge = |lines: &[Line]| {
        let result = Register.judge(lines, "strict-serializable");
        assert_eq!(result.valid, Valid::True);
        result.warnings().iter().map(|warning| (warning.is_strict, warning.text.clone())).collect::<Vec<_>>()
    };
    let own: &[Line] = &[(0, 1, 0, "ok", "r 1 1; w 1 1"), (2, 3, 0, "ok", "r 1 1")];
    let told = "operation 1 (process 0, 0.001 s) read 1 from key 1 before it wrote that value itself";
    assert_eq!(judge(own), [(true, told.to_owned())]);
    let of_others: &[Line] =
        &[(0, 5, 0, "info", "w 1 1"), (2, 3, 1, "ok", "r 1 1; w 1 1"), (6, 7, 1, "ok", "w 1 2; r 1 2")];
    assert_eq!(judge(of_others), []);
}

#[test]
fn a_read_of_what_nobody_wrote_is_a_warning_that_counts_when_strict() {
    let lines: &[Line] =
        &[(0, 1, 0, "ok", "w 1 8"), (2, 3, 0, "ok", "r 1 9"), (4, 5, 0, "ok", "r 1 9; r 2 0")];
    let result = Register.judge(lines, "strict-serializable");
    assert_eq!(result.valid, Valid::True);
    let texts: Vec<_> = result.warnings().iter().map(|warning| warning.text.as_str()).collect();
    let expected = [
        "operation 3 (process 0, 0.003 s) read 9 from key 1, which no transaction wrote",
        "operation 5 (process 0, 0.005 s) read 0 from key 2, which no transaction wrote; a read of a key \
         without a value must return null",
    ];
    assert_eq!(texts, expected);
    assert!(result.warnings().iter().all(|warning| warning.is_strict));
    for outcome in ["ok", "fail", "info"] {
        let written: &[Line] = &[(0, 1, 0, outcome, "w 1 9"), (2, 3, 1, "ok", "r 1 9")];
        assert_eq!(Register.judge(written, "read-uncommitted").warnings(), []);
    }
}

#[test]
fn null_may_be_written_and_says_nothing() {
    for lines in [
        &[(0, 1, 0, "ok", "w 1 null"), (2, 3, 0, "ok", "r 1 null")][..],
        &[(0, 1, 0, "ok", "w 1 null; r 1 null; w 1 2"), (2, 3, 0, "ok", "r 1 2")],
        &[(0, 1, 0, "ok", "w 1 5"), (2, 3, 0, "ok", "w 1 null"), (4, 5, 0, "ok", "r 1 null")],
    ] {
        assert_eq!(Register.judge(lines, "strict-serializable").anomaly_types, []);
    }
}

#[test]
fn a_cycle_is_proved_in_words() {
    let lines: &[Line] = &[
        (0, 10, 0, "ok", "w 1 1"),
        (1, 11, 1, "ok", "r 1 1; w 1 2; w 2 1"),
        (2, 12, 2, "ok", "r 2 1; r 1 1"),
    ];
    let result = Register.judge(lines, "serializable");
    let [Evidence::Cycle(cycle)] = &result.anomalies[&Anomaly::GSingleItem][..] else { panic!("one cycle") };
    assert_eq!(
        cycle.explanation,
        r#"Let:
  T1 = {index 5, time 0.012 s, process 2, ok, value [["r",2,1],["r",1,1]]}
  T2 = {index 4, time 0.011 s, process 1, ok, value [["r",1,1],["w",1,2],["w",2,1]]}

Then:
  - T1 < T2, because T1 read key 1 = 1, and T2 set it to 2, which came later in the version order.
  - However, T2 < T1, because T2 wrote key 2 = 1, which was read by T1: a contradiction!"#
    );
}

#[test]
fn reads_that_never_find_what_was_written_judge_nothing() {
    let is_doubted = |lines: &[Line]| {
        let result = assuming(NOTHING, lines, "read-committed");
        result.warnings().iter().any(Finding::says_that_nothing_was_judged)
    };
    let write = (0, 1, 0, "ok", "w 1 1");
    assert!(is_doubted(&[write, (2, 3, 1, "ok", "r 1 null")]));
    assert!(!is_doubted(&[write, (2, 3, 1, "ok", "r 1 null"), (4, 5, 1, "ok", "r 1 1")]), "one has");
    assert!(!is_doubted(&[(0, 4, 0, "ok", "w 1 1"), (2, 3, 1, "ok", "r 1 null")]), "it need not");
}

#[test]
fn a_read_of_null_binds_the_rest_of_its_transaction() {
    let lines: &[Line] = &[(0, 10, 0, "ok", "r 6 null; r 6 40"), (1, 9, 1, "ok", "w 6 40")];
    assert_eq!(Register.found(lines, "strict-serializable"), "internal");
    assert_eq!(Register.found(&[(0, 10, 0, "ok", "r 6 null; r 6 null"), lines[1]], "serializable"), "");
}

#[test]
fn an_internal_anomaly_that_the_model_ignores_is_a_warning() {
    for (steps, model, is_strict) in [
        ("r 1 1; r 1 null", "read-committed", false),
        ("r 1 1; w 2 9; r 2 null", "read-committed", true),
        ("r 1 1; w 2 9; r 2 null", "repeatable-read", true),
    ] {
        let lines: &[Line] = &[(0, 1, 0, "ok", "w 1 1"), (2, 3, 1, "ok", steps)];
        let result = Register.judge(lines, model);
        let warnings: Vec<_> =
            result.warnings.iter().map(|warning| (warning.kind, warning.is_strict)).collect();
        assert_eq!((result.valid, warnings), (Valid::True, vec![(Anomaly::Internal, is_strict)]));
    }
}

#[test]
fn a_read_of_an_overwritten_value_is_a_warning_where_real_time_counts() {
    let stale_ops = |lines: &[Line], model: &str| {
        let result = Register.judge(lines, model);
        assert_eq!(result.valid, Valid::True);
        result.warnings.iter().filter_map(|warning| warning.op_index).collect::<Vec<_>>()
    };
    let [first, second, read]: [Line; 3] =
        [(0, 1, 0, "ok", "w 1 1"), (2, 3, 1, "ok", "w 1 2"), (4, 5, 2, "ok", "r 1 1")];
    assert_eq!(stale_ops(&[first, second, read], "strict-serializable"), [5]);
    assert_eq!(stale_ops(&[first, second, read], "serializable"), [0; 0]);
    assert_eq!(stale_ops(&[first, (2, 6, 1, "ok", "w 1 2"), read], "strict-serializable"), [0; 0]);
    assert_eq!(stale_ops(&[first, second, (4, 5, 2, "ok", "w 1 1")], "strict-serializable"), [0; 0]);
}
