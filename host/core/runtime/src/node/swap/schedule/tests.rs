//! The schedule of holds, without a node.

use super::HoldKind::{Long, Ordinary, Turn};
use super::*;

fn end_of_stage_ns(schedule: &HoldSchedule) -> u64 {
    let (Stage::Holding(Hold { end_ns, .. }) | Stage::Serving(Gap { end_ns, .. })) = schedule.stage;
    end_ns
}

/// Completes a hold that leaves some of three requests open, and starts the next. Returns its kind and start.
fn next_hold(schedule: &mut HoldSchedule, requests_left: usize, peers: Peers) -> (HoldKind, u64) {
    let end_ns = end_of_stage_ns(schedule);
    schedule.begin_window(end_ns - 1, 0, 3);
    schedule.begin_gap(end_ns, end_ns, requests_left);
    let start_ns = end_of_stage_ns(schedule);
    assert_eq!(schedule.begin_hold(start_ns - 1, peers), None);
    (schedule.begin_hold(start_ns, peers).unwrap(), start_ns)
}

#[test]
fn the_occasion_is_the_last_limit_that_has_passed_and_the_deadline_comes_once() {
    let mut schedule = HoldSchedule::new(0, 0);
    for (now_ms, expected) in [
        (49, Occasion::Event),
        (50, Occasion::EndOfWindow),
        (1199, Occasion::EndOfWindow),
        (1200, Occasion::EndOfHold),
        (4000, Occasion::Deadline),
        (4000, Occasion::EndOfHold),
    ] {
        assert_eq!(schedule.take_occasion(now_ms * MS), Some(expected), "at {now_ms} ms");
    }
}

#[test]
fn a_gap_has_attempts_at_intervals_unless_they_are_cheap() {
    for (polling, now_ms, expected) in [
        (Polling::AtIntervals, 99, None),
        (Polling::AtIntervals, 100, Some(Occasion::Event)),
        (Polling::AfterEachEvent, 1, Some(Occasion::Event)),
    ] {
        let mut schedule = HoldSchedule::new(0, 0);
        schedule.begin_gap(0, 0, 0);
        schedule.poll_later(0, polling);
        assert_eq!(schedule.take_occasion(now_ms * MS), expected, "{polling:?} at {now_ms} ms");
    }
}

#[test]
fn slow_handlers_get_one_long_hold_and_contending_neighbours_get_turns() {
    for (is_contended, requests_left, peers, expected) in [
        (false, 0, Peers::Reachable, [Ordinary; 4]),
        (false, 3, Peers::Reachable, [Ordinary; 4]),
        (false, 1, Peers::Reachable, [Ordinary, Long, Ordinary, Ordinary]),
        (false, 1, Peers::Unreachable, [Ordinary; 4]),
        (true, 1, Peers::Reachable, [Turn, Turn, Turn, Ordinary]),
    ] {
        let mut schedule = HoldSchedule { is_contended, ..HoldSchedule::new(0, 0) };
        let kinds = [(); 4].map(|()| next_hold(&mut schedule, requests_left, peers).0);
        assert_eq!(kinds, expected, "{is_contended}, {requests_left}, {peers:?}");
    }
}

#[test]
fn the_turns_of_neighbours_do_not_overlap() {
    let offsets_ns = [0, 1, 2].map(|index| {
        let mut schedule = HoldSchedule::new(0, index);
        schedule.note_held_peer();
        next_hold(&mut schedule, 0, Peers::Reachable).1 % (4 * TURN_NS)
    });
    assert_eq!(offsets_ns, [0, TURN_NS, 2 * TURN_NS]);
}

#[test]
fn a_restart_postpones_the_deadline_but_not_the_end_of_a_hold() {
    let mut schedule = HoldSchedule::new(0, 0);
    schedule.restart(1000 * MS);
    assert_eq!((end_of_stage_ns(&schedule), schedule.deadline_ns), (HOLD_NS, Some(5000 * MS)));
}
