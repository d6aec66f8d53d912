use super::*;

/// Applies rows of the time in milliseconds, the oldest open job, the dependent work and the expected
/// decision. A job's ID is the time at which it began, plus one. The first hold and the deadline are the
/// usual ones.
fn assert_decisions(rows: &[(u64, Option<u64>, Dependent, Decision)]) {
    let mut admission = Admission::new();
    for &(now_ms, oldest_job, dependent, expected) in rows {
        let (now_ns, is_holding, has_deadline) = (now_ms * 1_000_000, now_ms < 1200, now_ms < 4000);
        let usual = Facts { newest_id: now_ms + 1, ..Facts::default() };
        let facts = Facts { now_ns, oldest_job, dependent, is_holding, has_deadline, ..usual };
        assert_eq!(admission.decide(facts), expected, "at {now_ms} ms");
    }
}

const CLOSE: Decision = Decision::Close(Barrier { last_overdue: 0 });

fn admit(last_overdue: u64) -> Decision {
    Decision::AdmitWaiting(Barrier { last_overdue })
}

#[test]
fn a_long_job_suspends_the_barrier_and_its_end_doubles_the_patience() {
    assert_decisions(&[
        (0, Some(1), Dependent::None, CLOSE),
        (3999, Some(1), Dependent::None, CLOSE),
        (4000, Some(1), Dependent::None, admit(4001)),
        (59_000, Some(1), Dependent::None, admit(4001)),
        (60_000, Some(58_000), Dependent::None, CLOSE),
        (67_999, Some(58_000), Dependent::None, CLOSE),
        (68_000, Some(58_000), Dependent::None, admit(68_001)),
    ]);
}

#[test]
fn the_patience_returns_to_its_first_value_if_more_does_not_help() {
    assert_decisions(&[
        (0, Some(1), Dependent::None, CLOSE),
        (4000, Some(1), Dependent::None, admit(4001)),
        (4200, Some(4100), Dependent::None, CLOSE),
        (9399, Some(4100), Dependent::None, CLOSE),
        (9400, Some(4100), Dependent::None, admit(9401)),
        (9600, Some(9500), Dependent::None, Decision::Open),
        (25_800, Some(25_700), Dependent::None, CLOSE),
        (29_800, Some(25_700), Dependent::None, admit(29_801)),
    ]);
}

#[test]
fn awaited_work_gets_the_jobs_that_it_may_need() {
    assert_decisions(&[
        (0, Some(1), Dependent::None, CLOSE),
        (300, None, Dependent::LostWork, admit(0)),
        (799, None, Dependent::Handler, CLOSE),
        (800, None, Dependent::Handler, admit(0)),
        (900, None, Dependent::None, CLOSE),
    ]);
}

#[test]
fn jobs_run_for_most_of_the_time_while_something_else_blocks_a_swap() {
    assert_decisions(&[
        (0, None, Dependent::None, CLOSE),
        (4000, None, Dependent::None, Decision::Open),
        (15_999, Some(15_000), Dependent::None, Decision::Open),
        (16_000, Some(15_000), Dependent::None, CLOSE),
        (16_100, None, Dependent::None, CLOSE),
        (17_300, None, Dependent::None, Decision::Open),
    ]);
}
