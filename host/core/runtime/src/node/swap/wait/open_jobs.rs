//! Runs a copy of the guest ahead, to see what its open jobs wait for.

use crate::node::core::Barrier;
use crate::node::swap::lost_work::forecast::{Forecast, STEPS};
use crate::node::swap::runner::Runner;
use crate::node::{Environment, Event};
use crate::sandbox::Toolchain;

impl<E: Environment> Runner<E> {
    /// Those of `jobs` that stay open while no new job may begin, and those that stay open even afterwards.
    /// A copy that crashes shows neither.
    fn lasting_jobs(&mut self, jobs: &[u64]) -> [Option<Vec<u64>>; 2] {
        let (plugin, world) = (self.plugin.clone(), self.core().present());
        let lasting = self.with_running_copy(world, |copy| {
            copy.host().core.gate.barrier = Some(Barrier::default());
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
    pub fn jobs_ended_by(&mut self, event: &Event<'_>) -> Option<Vec<u64>> {
        let (timeout, world) = (self.core().copy_timeout(), self.core().present());
        let is_go = self.plugin.toolchain == Toolchain::Go;
        let jobs = Some(self.core().calls.jobs.open.clone()).filter(|open| !open.is_empty())?;
        self.with_running_copy(world, |copy| {
            let trap =
                copy.set_probation(false).and_then(|()| copy.within(timeout, |it| event.deliver(it))).err();
            // Go and JavaScript trap only after they have unwound the task. A WebAssembly exception does not.
            let is_js = |text: &str| text.starts_with("uncaught ") && !text.starts_with("uncaught exception");
            let open = &copy.host().core.calls.jobs.open;
            let ended = Vec::from_iter(jobs.keys().copied().filter(|job| !open.contains_key(job)));
            let unwinds = trap.is_none_or(|it| is_js(&it.reason) || is_go && it.reason.starts_with("panic"));
            (!ended.is_empty() || unwinds).then_some(ended)
        })?
    }

    /// The only one of `suspects` that stays open without the event that crashed.
    pub fn crashed_job(&mut self, suspects: &[u64]) -> Option<u64> {
        let [blocked, endless] = self.lasting_jobs(suspects);
        endless.or(blocked).filter(|it| it.len() == 1)?.pop()
    }

    /// Advice for a refusal, if all jobs end in a copy.
    pub(in crate::node::swap) fn advice_on_jobs(&mut self) -> Option<&'static str> {
        let open: Vec<_> = self.core().calls.jobs.awaited().collect();
        let [blocked, endless] = self.lasting_jobs(&open).map(|jobs| jobs.map(|it| it.len()));
        self.core().calls.jobs.are_dependent = endless.is_some() && blocked > endless;
        (endless.or(blocked) == Some(0)).then_some(if self.core().calls.jobs.are_dependent {
            "; its jobs depend on each other, and no new one begins while a swap waits. Protect only the job that waits"
        } else {
            "; a job is slow, or depends on another job that a waiting swap has stopped, perhaps on a peer"
        })
    }
}
