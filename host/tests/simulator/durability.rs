//! A Raft that answers before its disk has synced, and the like, loses what it has acknowledged, and a sweep says what.
//!
//! Two breaches are tested here. The others need more runs; with the plugin built by `host build host/tests/plugins/forgetful`:
//!
//!     host test -w g-set --plugin forgetful --set breaks=votes --node-count 3 --concurrency 2n --nemesis kill,loss \
//!         --nemesis-interval 0.3 --latency 50 --rate 20 --time-limit 60 --seeds 200
//!     host test -w g-set --plugin forgetful --set breaks=snapshots --node-count 3 --concurrency 10n --nemesis kill \
//!         --nemesis-interval 3 --latency 1 --rate 300 --time-limit 10 --seeds 15

use glomers_test_support::runs::{Finished, test};

fn sweep(words: &str) -> Finished {
    test(&format!("-w g-set --plugin forgetful --node-count 3 --no-shrink {words}"))
}

/// Asserts that an element that was acknowledged, or read, is named as lost.
#[track_caller]
fn names_what_is_lost(sweep: &Finished) {
    let is_named = |line: &str| {
        line.contains("INVALID: Lost element: element ")
            && (line.contains("appears in no read since it was added") || line.contains("missing from"))
    };
    assert!(sweep.stdout().lines().any(is_named), "{}{}", sweep.stdout(), sweep.stderr());
}

#[test]
fn an_answer_before_the_sync_loses_elements() {
    names_what_is_lost(&sweep(
        "--set breaks=answers --nemesis kill --nemesis-interval 1 --sync-latency 20 --latency 5 --concurrency 4n --rate 100 \
         --time-limit 10 --seeds 24",
    ));
}

#[test]
fn entries_that_are_not_written_over_others_lose_elements() {
    names_what_is_lost(&sweep(
        "--set breaks=conflicts --nemesis kill,partition --nemesis-interval 0.5 --sync-latency 20 --latency 5 \
         --concurrency 10n --rate 500 --time-limit 10 --seeds 40",
    ));
}
