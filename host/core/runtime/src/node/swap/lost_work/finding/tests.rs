//! Tests when a finding needs another comparison. A list of tasks is written as space-separated names.

use super::Occasion::{Deadline, EndOfHold, Event};
use super::Peers::{Reachable, Unreachable};
use super::*;
use crate::node::task_names::count;

const MS: u64 = 1_000_000;

fn tasks(names: &str) -> Counts {
    count(names.split_whitespace())
}

/// Returns a finding of a missing message at time 0. `names` are the tasks that the reloaded copy lacks.
fn finding(names: &str) -> Finding {
    let work = LostWork::Message { dest: "n2".to_owned(), body: "{}".to_owned() };
    let suspects = tasks(names).into_keys().map(|name| (name, 0)).collect();
    Finding::new(work, suspects, &tasks(names), &Forecast::default(), Reachable)
}

fn outdated_at_ms(finding: &Finding, names: &str, peers: Peers) -> Option<u64> {
    let tasks = tasks(names);
    (0..60_000).find(|ms| finding.is_outdated(&tasks, peers, Event, ms * MS))
}

#[test]
fn ended_suspects_and_sent_batches_are_signs_that_the_work_has_ended() {
    for row @ (suspects, has_sent, listed, peers, occasion, expected) in [
        ("a b", false, "a b", Reachable, EndOfHold, Sign::None),
        ("a b", true, "a b", Reachable, Event, Sign::None),
        ("a a", false, "a", Reachable, Event, Sign::None),
        ("a b", false, "a", Reachable, Event, Sign::Weak),
        ("a b", false, "a", Unreachable, Event, Sign::None),
        ("a b", false, "c", Unreachable, Event, Sign::Strong),
        ("", false, "", Reachable, Event, Sign::None),
        ("", true, "", Reachable, Event, Sign::Weak),
        ("", false, "", Reachable, EndOfHold, Sign::Strong),
        ("", false, "", Reachable, Deadline, Sign::None),
        ("", true, "", Unreachable, EndOfHold, Sign::None),
    ] {
        let finding = Finding { has_sent, ..finding(suspects) };
        assert_eq!(finding.sign(&tasks(listed), peers, occasion), expected, "{row:?}");
    }
}

#[test]
fn the_interval_depends_on_the_sign_and_doubles_with_each_finding() {
    for row @ (earlier_findings, listed, peers, expected_ms) in [
        (0, "a b", Reachable, 1000),
        (2, "a b", Reachable, 4000),
        (0, "a b", Unreachable, 8000),
        (9, "a b", Unreachable, 32_000),
        (0, "a", Reachable, 0),
        (1, "a", Reachable, 100),
        (9, "a", Reachable, 1600),
        (9, "", Reachable, 0),
    ] {
        let next = |earlier, _| finding("a b").valid_from(0, Some(&earlier));
        let last = (0..earlier_findings).fold(finding("a b"), next);
        assert_eq!(outdated_at_ms(&last, listed, peers), Some(expected_ms), "{row:?}");
    }
}

#[test]
fn varying_retries_lengthen_the_interval_and_a_returning_peer_restarts_it() {
    for row @ (retries, listed, peers, expected_ms) in [
        (Retries::Likely, "a", Reachable, 1000),
        (Retries::Likely, "a a", Reachable, 8000),
        (Retries::None, "a a", Reachable, 1000),
        (Retries::Likely, "a a", Unreachable, 1500),
    ] {
        let mut finding = Finding { retries, ..finding("a") };
        finding.note_tasks(&tasks(listed), peers, 0);
        finding.note_tasks(&tasks("a"), Reachable, 500 * MS);
        assert_eq!(outdated_at_ms(&finding, "a", Reachable), Some(expected_ms), "{row:?}");
    }
}

#[test]
fn a_hold_for_an_unreachable_peer_is_futile_unless_calls_prevent_a_due_comparison() {
    for row @ (awaits_calls, peers, now_ms, expected) in [
        (false, Reachable, 0, Prospect::MayEnd),
        (false, Unreachable, 1000, Prospect::Futile),
        (true, Unreachable, 999, Prospect::Futile),
        (true, Unreachable, 1000, Prospect::MayEnd),
    ] {
        assert_eq!(finding("").prospect(awaits_calls, peers, now_ms * MS), expected, "{row:?}");
    }
}
