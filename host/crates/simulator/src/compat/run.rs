//! Stores the engine's [`Outcome`] in the released [`Run`]. That struct cannot gain a field, so its journal,
//! which has private fields, carries the observations.

use crate::Run;
use crate::outcome::{Measurements, Observations, Outcome};
use crate::schedule::Decision;

impl Run {
    pub(crate) fn with_outcome(mut self, Outcome { observed, measured, decisions }: Outcome) -> Run {
        let Measurements { visits, turns, syncs, failover_ns, notes } = measured;
        let journal = &mut self.journal;
        (journal.visits, journal.turns, journal.syncs) = (visits, turns, syncs);
        (journal.failover_ns, journal.notes, journal.observed) = (failover_ns, notes, observed);
        self.decided = decisions.into_iter().map(Decision::into_released).collect();
        self
    }

    pub(crate) fn observed(&self) -> &Observations {
        &self.journal.observed
    }

    pub(crate) fn observed_mut(&mut self) -> &mut Observations {
        &mut self.journal.observed
    }
}
