//! Runs a copy of the guest ahead, to see what its open jobs wait for.

use crate::node::Environment;
use crate::node::core::Barrier;
use crate::node::swap::lost_work::forecast::{Forecast, STEPS};
use crate::node::swap::runner::Runner;

impl<E: Environment> Runner<E> {
    /// Those of `jobs` that stay open while no new job may begin, and those that stay open even afterwards.
    /// A copy that crashes shows neither.
    pub(in crate::node::swap) fn lasting_jobs(&mut self, jobs: &[u64]) -> [Option<Vec<u64>>; 2] {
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

    /// Advice for a refusal, unless a job seems endless.
    pub(in crate::node::swap) fn advice_on_jobs(&mut self) -> Option<&'static str> {
        let open: Vec<_> = self.core().calls.jobs.awaited().collect();
        let [blocked, endless] = self.lasting_jobs(&open).map(|jobs| jobs.map(|it| it.len()));
        self.core().calls.jobs.are_dependent = endless.is_some() && blocked > endless;
        (endless <= Some(0)).then_some(if self.core().calls.jobs.are_dependent {
            "; its jobs depend on each other, and no new one begins while a swap waits. Protect only the job that waits"
        } else {
            "; a job is slow, or depends on another job that a waiting swap has stopped, perhaps on a peer"
        })
    }
}
