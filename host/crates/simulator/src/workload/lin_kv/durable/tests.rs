//! Examples of each rule, and a comparison with a checker that tries every order.

use std::collections::{BTreeMap, BTreeSet};

use glomers_checker::history::written;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::*;

/// Checks operations that follow each other. Each is `process outcome f value`, and `read!` is a final read.
fn outcome(operations: &[&str]) -> (Valid, Vec<&'static str>) {
    let lines = operations.iter().flat_map(|operation| {
        let [process, _, rest] = *operation.splitn(3, ' ').collect::<Vec<_>>() else { panic!("{operation}") };
        [format!("{process} invoke {rest}"), (*operation).to_owned()]
    });
    let checked = check(&history(&lines.collect::<Vec<_>>()));
    (checked.valid, checked.violations.iter().map(|finding| finding.kind.name()).collect())
}

fn history(lines: &[String]) -> History {
    written(&lines.iter().map(String::as_str).collect::<Vec<_>>())
}

fn after_two_writes(rest: &[&str]) -> (Valid, Vec<&'static str>) {
    outcome(&[&["0 ok write [7,1]", "0 ok write [7,2]"], rest].concat())
}

#[test]
fn reads_may_be_stale_until_the_last_one() {
    let reads = ["1 ok read [7,2]", "1 ok read [7,null]", "1 ok read! [7,1]", "1 ok read! [7,2]"];
    assert_eq!(after_two_writes(&reads), (Valid::True, vec![]));
}

#[test]
fn a_final_read_of_an_older_value_or_of_nothing_is_a_lost_write() {
    for read in ["1 ok read! [7,1]", "1 ok read! [7,null]"] {
        assert_eq!(after_two_writes(&["1 ok read [7,2]", read]), (Valid::False, vec!["lost-write"]));
    }
}

#[test]
fn a_write_after_the_load_needs_no_final_read_and_is_no_evidence() {
    assert_eq!(after_two_writes(&["1 ok write! [8,1]", "1 ok read! [7,2]"]), (Valid::True, vec![]));
    assert_eq!(outcome(&["1 ok write! [8,1]", "1 ok read! [8,1]"]), (Valid::Unknown, vec![]));
}

#[test]
fn a_write_that_only_some_nodes_have_is_not_lost() {
    let reads = ["1 ok read! [7,2]", "2 ok read! [7,1]"];
    assert_eq!(after_two_writes(&reads), (Valid::False, vec!["not-converged"]));
}

#[test]
fn a_write_of_unknown_outcome_may_replace_a_later_one_and_a_failed_one_may_not() {
    let with = |first| outcome(&[first, "0 ok write [7,2]", "1 ok read! [7,1]"]);
    assert_eq!(with("2 info write [7,1]"), (Valid::True, vec![]));
    assert_eq!(with("2 fail write [7,1]"), (Valid::False, vec!["G1a"]));
}

#[test]
fn a_cas_may_not_compare_with_a_stale_value() {
    let rest = ["0 ok cas [7,[1,3]]", "1 ok read! [7,3]"];
    assert_eq!(after_two_writes(&rest), (Valid::False, vec!["not-linearizable"]));
}

#[test]
fn nothing_passes_without_evidence() {
    for operations in [
        &[][..],
        &["0 info write [7,1]", "1 ok read! [7,1]"],
        &["0 ok write [7,1]", "1 ok read [7,1]"],
        &["0 ok write [7,1]", "1 ok read! [7,1]", "1 fail read! [7,null]"],
        &["0 ok write [7,1]", "1 ok read! [7,1]", "0 ok write [7,2]"],
        &["0 ok write [7,1]", "0 ok write [8,1]", "1 ok read! [7,1]"],
        &["0 ok write [7,1]", "0 ok delete [7,null]", "1 ok read! [7,null]"],
        &["0 ok write [7,1]", "0 ok write [7,null]", "1 ok read! [7,null]"],
    ] {
        assert_eq!(outcome(operations), (Valid::Unknown, vec![]), "{operations:?}");
    }
}

/// A generated operation on one register. 0 stands for no value.
#[derive(Clone, Copy)]
struct Call {
    process: usize,
    f: &'static str,
    from: u8,
    value: u8,
    outcome: &'static str,
    began: usize,
    ended: usize,
}

impl Call {
    fn line(&self, kind: &str) -> String {
        let argument = match (self.f, self.value) {
            ("cas", to) => format!("[{},{to}]", self.from),
            ("write", value) => value.to_string(),
            (_, value) if value > 0 && kind == "ok" => value.to_string(),
            _ => "null".to_owned(),
        };
        format!("{} {kind} {} [7,{argument}]", self.process, self.f)
    }
}

/// Up to six overlapping operations with arbitrary results, and then up to three final reads by two
/// processes.
fn generate(rng: &mut ChaCha8Rng) -> (Vec<Call>, Vec<String>) {
    let (mut calls, mut lines, mut open) = (Vec::new(), Vec::new(), Vec::<Call>::new());
    let (load, usual) = (rng.random_range(1..=6), rng.random_range(0..=3));
    for number in 0..load + rng.random_range(0..=3) {
        let is_final = number >= load;
        let f = if is_final {
            "read!"
        } else {
            ["write", "write", "write", "cas", "read"][rng.random_range(0..5)]
        };
        let value = if is_final && rng.random_ratio(3, 4) { usual } else { rng.random_range(0..=3) };
        let call = Call {
            process: if is_final { 10 + rng.random_range(0..2) } else { number },
            f,
            from: rng.random_range(1..=3),
            value: if f.starts_with("read") { value } else { rng.random_range(1..=3) },
            outcome: ["ok", "ok", "ok", "ok", "info", "fail"][rng.random_range(0..6)],
            began: lines.len(),
            ended: 0,
        };
        lines.push(call.line("invoke"));
        open.push(call);
        while !open.is_empty() && (is_final || number + 1 == load || rng.random()) {
            let call = Call { ended: lines.len(), ..open.swap_remove(rng.random_range(0..open.len())) };
            lines.push(call.line(call.outcome));
            calls.push(call);
        }
    }
    (calls, lines)
}

/// The values with which an order of these writes can end, if the register holds `value` before them.
fn possible_ends(value: u8, writes: &[Call]) -> BTreeSet<u8> {
    let mut ends = BTreeSet::from_iter(writes.iter().all(|write| write.outcome != "ok").then_some(value));
    for (place, next) in writes.iter().enumerate() {
        let must_wait = writes.iter().any(|other| other.outcome == "ok" && other.ended < next.began);
        if !must_wait && (next.f == "write" || next.from == value) {
            ends.extend(possible_ends(next.value, &[&writes[..place], &writes[place + 1..]].concat()));
        }
    }
    ends
}

/// A reference checker that tries every order. Returns the first violation's name, "unknown" or "valid".
fn brute_force(calls: &[Call]) -> &'static str {
    let (reads, mut writes): (Vec<Call>, Vec<Call>) =
        calls.iter().partition(|call| call.f.starts_with("read"));
    writes.retain(|write| write.outcome != "fail");
    let is_written = |read: &Call| writes.iter().any(|it| it.value == read.value && it.began < read.ended);
    if reads.iter().any(|read| read.outcome == "ok" && read.value > 0 && !is_written(read)) {
        return "unwritten";
    }
    let ends = possible_ends(0, &writes);
    let last: BTreeMap<usize, &Call> =
        reads.iter().filter(|read| read.f == "read!").map(|read| (read.process, read)).collect();
    let values: BTreeSet<u8> =
        last.values().filter(|read| read.outcome == "ok").map(|read| read.value).collect();
    match values.len() {
        _ if ends.is_empty() => "unordered",
        count if count == 0 || writes.iter().all(|write| write.outcome != "ok") => "unknown",
        _ if ends.is_disjoint(&values) => "lost",
        1 => "valid",
        _ => "diverged",
    }
}

#[test]
fn the_verdict_is_that_of_a_search_through_every_order() {
    let mut rng = ChaCha8Rng::seed_from_u64(1);
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for _ in 0..5_000 {
        let (calls, lines) = generate(&mut rng);
        let (expected, checked) = (brute_force(&calls), check(&history(&lines)));
        let kinds: Vec<Anomaly> = checked.violations.iter().map(|finding| finding.kind).collect();
        let is_right = match expected {
            "valid" => checked.valid == Valid::True,
            "unknown" => checked.valid == Valid::Unknown,
            "lost" => kinds == [Anomaly::LostWrite],
            "diverged" => kinds == [Anomaly::NotConverged],
            "unwritten" => kinds.contains(&Anomaly::UnwrittenRead) || kinds.contains(&Anomaly::G1a),
            _ => checked.violations.iter().any(|finding| finding.evidence.is_some()),
        };
        assert!(
            is_right && kinds.is_empty() == (checked.valid != Valid::False),
            "{expected}: {checked}\n{lines:#?}"
        );
        *counts.entry(expected).or_default() += 1;
    }
    assert!(counts.len() == 6 && counts.values().all(|count| *count >= 50), "{counts:?}");
}
