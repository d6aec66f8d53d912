//! Why a valid verdict may say little: there was nothing to check, the nodes refused most requests, or they do not replicate.

use glomers_checker::checker::stats::StatsResult;
use glomers_checker::checker::verdict::Finding;
use glomers_checker::history::Kind;

use super::replication;
use crate::nemesis::Span;
use crate::workload::{Errors, Workload};
use crate::{Run, Test};

/// The reason, to follow "no anomalies found, but"; none if there is no doubt.
pub(super) fn of(
    test: &Test,
    run: &Run,
    workload: &dyn Workload,
    stats: &StatsResult,
    errors: &Errors,
    warnings: &[Finding],
) -> Option<String> {
    if warnings.iter().any(Finding::says_that_nothing_was_judged) {
        return Some("nothing was checked".to_owned());
    }
    let is_refused = |f: &str| {
        let counts = &stats.by_f[f];
        let may_fail = workload.operation(f).is_some_and(|kind| kind.may_always_fail);
        !may_fail && errors.unexpected(f, counts) * 2 > counts.count
    };
    if let Some(refused) = stats.by_f.keys().find(|f| is_refused(f) && !is_excused(run, f)) {
        return Some(format!("most `{refused}` operations did not succeed"));
    }
    test.workload.descriptor()?.expects_replication.then(|| replication::doubt(run))?
}

/// Whether faults explain that operations failed: of those that had nothing to do with any, half or more succeeded.
fn is_excused(run: &Run, f: &str) -> bool {
    let faults: Vec<&Span> = run.faults.iter().filter(|fault| !fault.hits_nobody()).collect();
    let is_disturbed = |began_ns: u64, ended_ns: u64| {
        faults
            .iter()
            .any(|fault| fault.from_ns <= ended_ns && fault.to_ns.is_none_or(|to_ns| began_ns <= to_ns))
    };
    let of_kind = run.history.completed().filter(|(_, end)| end.f == f);
    let calm = of_kind.filter(|(begin, end)| !is_disturbed(begin.time_ns, end.time_ns));
    let (all, ok) =
        calm.fold((0, 0), |(all, ok), (_, end)| (all + 1, ok + usize::from(end.kind == Kind::Ok)));
    ok * 2 >= all
}
