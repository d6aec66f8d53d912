//! Runs a copy of the guest ahead, to see what its open jobs wait for.

use crate::node::core::Barrier;
use crate::node::runner::Runner;
use crate::node::swap::lost_work::forecast::{Forecast, STEPS};
use crate::node::{Environment, Event};
use crate::sandbox::Crash;

/// Those of `jobs` that stay open while no new job may begin, and those that stay open even afterwards.
/// A copy that crashes shows neither.
fn lasting_jobs<E: Environment>(runner: &mut Runner<E>, jobs: &[u64]) -> [Option<Vec<u64>>; 2] {
    let (plugin, world) = (runner.plugin.clone(), runner.core().present());
    let lasting = runner.with_running_copy(world, |copy| {
        copy.host().core.gate.set_barrier(Barrier::default());
        // A job may not handle the timeout of a write.
        copy.host().core.calls.completes_writes = true;
        [Forecast::new(&plugin), Forecast::new(&plugin)].map(|mut forecast| {
            forecast.run_until(copy, 4 * STEPS);
            forecast.is_complete().then_some(())?;
            let core = &mut copy.host().core;
            core.remove_barrier();
            Some(jobs.iter().copied().filter(|job| core.calls.jobs.open.contains_key(job)).collect())
        })
    });
    lasting.unwrap_or_default()
}

/// The jobs that end if a copy gets the event that crashed. `None` if the crash does not unwind its task.
pub fn jobs_ended_by<E: Environment>(runner: &mut Runner<E>, event: &Event<'_>) -> Option<Vec<u64>> {
    let (timeout, world) = (runner.core().copy_timeout(), runner.core().present());
    let jobs = Some(runner.core().calls.jobs.open.clone()).filter(|open| !open.is_empty())?;
    runner.with_running_copy(world, |copy| {
        let unwinds =
            copy.set_probation(false).and_then(|()| copy.within(timeout, |it| event.deliver(it))).is_ok()
                || copy.crash() == Some(Crash::Unwound);
        let open = &copy.host().core.calls.jobs.open;
        let ended = Vec::from_iter(jobs.keys().copied().filter(|job| !open.contains_key(job)));
        (!ended.is_empty() || unwinds).then_some(ended)
    })?
}

/// The only one of `suspects` that stays open without the event that crashed.
pub fn crashed_job<E: Environment>(runner: &mut Runner<E>, suspects: &[u64]) -> Option<u64> {
    let [blocked, endless] = lasting_jobs(runner, suspects);
    endless.or(blocked).filter(|it| it.len() == 1)?.pop()
}

/// Advice for a refusal, if all jobs end in a copy.
pub fn advice_on_jobs<E: Environment>(runner: &mut Runner<E>) -> Option<&'static str> {
    let open: Vec<_> = runner.core().calls.jobs.awaited().collect();
    let [blocked, endless] = lasting_jobs(runner, &open).map(|jobs| jobs.map(|it| it.len()));
    runner.core().calls.jobs.are_dependent = endless.is_some() && blocked > endless;
    (endless.or(blocked) == Some(0)).then_some(if runner.core().calls.jobs.are_dependent {
        "; its jobs depend on each other, and no new one begins while a swap waits. Protect only the job that waits"
    } else {
        "; a job is slow, or depends on another job that a waiting swap has stopped, perhaps on a peer"
    })
}
