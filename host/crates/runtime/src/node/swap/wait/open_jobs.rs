//! Runs a copy of the guest ahead, to see what its open jobs wait for.

use crate::node::core::Barrier;
use crate::node::environment::Environment;
use crate::node::swap::lost_work::forecast::{Forecast, STEPS};
use crate::node::swap::runner::Runner;

impl<E: Environment> Runner<E> {
    /// Those of `jobs` that stay open while no new job may begin, and those that stay open even afterwards.
    pub(in crate::node::swap) fn lasting_jobs(&mut self, jobs: &[u64]) -> Option<[Vec<u64>; 2]> {
        let (plugin, world) = (self.plugin.clone(), self.core().present());
        self.with_running_copy(world, |copy| {
            // After a trap, no job ends.
            let _ = copy.set_probation(false);
            copy.host().core.gate.barrier = Some(Barrier::default());
            [(); 2].map(|()| {
                Forecast::new(&plugin).run_until(copy, 8 * STEPS);
                let core = &mut copy.host().core;
                core.remove_barrier();
                jobs.iter().copied().filter(|job| core.calls.jobs.open.contains_key(job)).collect()
            })
        })
    }

    /// Advice for a refusal, unless a job seems endless.
    pub(in crate::node::swap) fn advice_on_jobs(&mut self) -> Option<&'static str> {
        let open: Vec<_> = self.core().calls.jobs.awaited().collect();
        let [blocked, endless] = self.lasting_jobs(&open)?;
        self.core().calls.jobs.are_dependent = blocked.len() > endless.len();
        endless.is_empty().then_some(if blocked.is_empty() {
            "; a job is slow, or depends on another job that a waiting swap has stopped, perhaps on a peer"
        } else {
            "; its jobs depend on each other, and no new one begins while a swap waits. Protect only the job that waits"
        })
    }
}
