//! Swaps in guests that fail every time they reach a chosen point: before and after each await of each idiom.
//!
//! `points` has the outcome that each failure must have, and `scenario` the checks that apply to all of them.

mod builds;
mod points;
mod rig;
mod scenario;

use glomers_toolchains::Language;

use self::builds::Builds;
use self::points::{Outcome, POINTS, without_handover};
use self::rig::Rig;
use self::scenario::{Report, Scenario};

/// For each check, a module with one test for each language that has a guest.
macro_rules! each_guest {
    ($($check:ident),*) => {$(
        mod $check {
            use super::$check;

            crate::each_language!(
                @suites $check rust "suite: rust-swaps" go "suite: go" js "suite: js" python "suite: python"
            );
        }
    )*};
}

each_guest!(
    nothing_is_repeated_and_the_good_file_gets_in,
    the_same_holds_without_handover,
    the_sweep_finds_an_effect_that_a_forced_swap_repeats,
    only_repeated_crashes_outside_client_requests_silence_a_node
);

fn nothing_is_repeated_and_the_good_file_gets_in(language: &'static Language) {
    sweep(language, true);
}

fn the_same_holds_without_handover(language: &'static Language) {
    sweep(language, false);
}

fn sweep(language: &Language, has_handover: bool) {
    let builds = Builds::of(language, has_handover);
    let mut failures = Vec::new();
    for (idiom, point, with_replay, without_replay) in POINTS {
        for (diverges, expected) in [(false, with_replay), (true, without_replay)] {
            // Before the first await, no other handler is in flight.
            for concurrency in [3].into_iter().chain(point.starts_with("after").then_some(1)) {
                let scenario = Scenario { idiom, point, diverges, concurrency };
                let expected = match diverges && !has_handover {
                    true => without_handover(scenario, expected),
                    false => expected,
                };
                let Report { outcome, violations, log, .. } = scenario.run(&builds);
                // Without `handover`, Go's runtime does not always repeat a recording that two versions have made. The rig
                // cannot fork, so the next swap has no copy to check.
                let is_known_limit = language.name == "go"
                    && !has_handover
                    && (expected, outcome) == (Outcome::Unnoticed, Outcome::NeedsForce)
                    && log.contains("rolled back")
                    && log.contains("from which to make a copy");
                if outcome != expected && !is_known_limit || !violations.is_empty() {
                    failures.push(format!(
                        "{scenario:?}: {outcome:?}, expected {expected:?}; {violations:?}\n{log}"
                    ));
                }
            }
        }
    }
    assert!(failures.is_empty(), "{} scenarios failed:\n{}", failures.len(), failures.concat());
}

fn the_sweep_finds_an_effect_that_a_forced_swap_repeats(language: &'static Language) {
    let builds = Builds::of(language, true);
    let repetitions = |diverges| {
        Scenario { idiom: "flush", point: "after-write", diverges, concurrency: 1 }.run(&builds).repetitions
    };
    // With a replay, the node rolls back, and no swap is forced.
    assert_eq!([repetitions(false), repetitions(true)], [0, 1]);
}

fn only_repeated_crashes_outside_client_requests_silence_a_node(language: &'static Language) {
    let builds = Builds::of(language, true);
    let scenario = Scenario { idiom: "transfer", point: "after-write", diverges: true, concurrency: 1 };
    let mut rig = scenario.start(&builds);
    let mut notes = vec![rig.request("c1", "note")];
    rig.swap(&builds.bad, false).unwrap();
    notes.push(rig.request("c1", "note"));
    rig.request("c1", "run");
    rig.wait_ms(5000);
    assert!(rig.is_degraded(), "{}", rig.log());

    for (src, code) in [("c1", 13), ("c1", 13), ("c1", 13), ("c1", 13), ("n2", 0)] {
        let crash = rig.request(src, "crash");
        assert!(talks_to_peers(&mut rig) && rig.replies()[&crash]["code"] == code, "{}", rig.log());
    }
    rig.request("n2", "crash");
    notes.push(rig.request("c1", "note"));
    assert!(!talks_to_peers(&mut rig), "{}", rig.log());

    rig.swap(&builds.good, false).unwrap_err();
    rig.swap(&builds.good, true).unwrap();
    assert!(talks_to_peers(&mut rig), "{}", rig.log());
    let read = rig.request("c1", "read");
    assert_eq!(rig::ids(&rig.replies()[&read]["state"]["notes"]), notes);
}

/// Whether the node replies to a peer and sends heartbeats. It must do both or neither.
fn talks_to_peers(rig: &mut Rig) -> bool {
    let earlier = rig.messages_to_peers();
    let read = rig.request("n2", "read");
    rig.wait_ms(2000);
    let (sent, has_replied) = (rig.messages_to_peers() - earlier, rig.has_succeeded(read));
    assert!(if has_replied { sent > 1 } else { sent == 0 }, "{sent} messages to peers\n{}", rig.log());
    has_replied
}
