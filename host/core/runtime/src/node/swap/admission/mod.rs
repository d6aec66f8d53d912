//! Decides when protected jobs may begin while a swap waits.
//!
//! A barrier stops new jobs, like a lock that prefers its writer. A swap can stay pending for ever, so the
//! barrier gives way in three cases: a job takes too long, a job or other work that the swap awaits needs a
//! new job, or the swap was refused for another reason.

#[cfg(test)]
mod tests;

use super::schedule::{HOLD_NS, MAX_WAIT_NS};
use crate::node::core::Barrier;

/// How long a handler may stay open without a job or a call before the node admits the jobs that it may be
/// waiting for.
pub(super) const HANDLER_WAIT_NS: u64 = 500_000_000;

/// How much longer than the last jobs the next ones may take.
const MARGIN_NS: u64 = 1_000_000_000;

pub struct Admission {
    stage: Stage,
    /// How long the barrier waits for open jobs. It grows whenever longer jobs turn out to end, so that
    /// overlapping jobs of any length cannot starve a swap.
    patience_ns: u64,
    /// By how much the last jobs outlasted the patience, unless that has been reset since.
    overrun_ns: Option<u64>,
}

enum Stage {
    /// Jobs begin freely until this time, or until the next hold.
    Open {
        until_ns: u64,
    },
    Closed(Closed),
}

struct Closed {
    since_ns: u64,
    barrier: Barrier,
    /// The jobs up to this ID began before the barrier took effect.
    last_earlier: u64,
    /// When the earlier jobs had all ended.
    drained_ns: Option<u64>,
}

/// The awaited work that may depend on a job that has not begun.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Dependent {
    #[default]
    None,
    Handler,
    LostWork,
}

/// What the node sees after an attempt has met an obstacle.
#[derive(Clone, Copy, Default)]
pub struct Facts {
    pub now_ns: u64,
    pub oldest_job: Option<u64>,
    /// No job has a higher ID.
    pub newest_id: u64,
    pub dependent: Dependent,
    pub is_holding: bool,
    pub has_deadline: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision {
    Open,
    Close(Barrier),
    /// Admit the tasks that are waiting, and keep the barrier for later ones.
    AdmitWaiting(Barrier),
}

impl Closed {
    fn new(facts: Facts) -> Closed {
        let (since_ns, last_earlier) = (facts.now_ns, facts.newest_id);
        Closed { since_ns, barrier: Barrier::default(), last_earlier, drained_ns: None }
    }

    fn is_suspended(&self) -> bool {
        self.barrier != Barrier::default()
    }
}

impl Admission {
    pub fn new() -> Admission {
        Admission { stage: Stage::Open { until_ns: 0 }, patience_ns: MAX_WAIT_NS, overrun_ns: None }
    }

    /// Gives the open jobs a new period in which to end, from the next hold on. The patience does not grow
    /// here, because an endless job would then block the others for longer with each request.
    pub fn restart(&mut self) {
        self.stage = Stage::Open { until_ns: 0 };
    }

    /// Whether the barrier is waiting for jobs that began before it. Holding requests does not shorten those.
    pub fn is_draining(&self) -> bool {
        matches!(&self.stage, Stage::Closed(closed) if closed.drained_ns.is_none())
    }

    /// Whether every open job has begun despite the barrier, usually for a request.
    pub fn is_drained(&self) -> bool {
        matches!(&self.stage, Stage::Closed(closed) if closed.drained_ns.is_some())
    }

    pub fn decide(&mut self, facts: Facts) -> Decision {
        let Facts { now_ns, oldest_job, .. } = facts;
        if let Stage::Open { until_ns } = self.stage
            && (facts.is_holding || oldest_job.is_some() && now_ns >= until_ns)
        {
            self.stage = Stage::Closed(Closed::new(facts));
        }
        let Stage::Closed(closed) = &mut self.stage else { return Decision::Open };
        if closed.barrier.is_suspended(oldest_job) {
            return Decision::AdmitWaiting(closed.barrier);
        }
        if closed.is_suspended() {
            let needed_ns = now_ns.saturating_sub(closed.since_ns);
            let overrun_ns = needed_ns.saturating_sub(self.patience_ns);
            // More patience does not shorten the overrun of a job that waits for a new one.
            if self.overrun_ns.take().is_some_and(|earlier_ns| overrun_ns + MARGIN_NS / 2 > earlier_ns) {
                (self.stage, self.patience_ns) =
                    (Stage::Open { until_ns: now_ns + 3 * needed_ns }, MAX_WAIT_NS);
                return Decision::Open;
            }
            self.patience_ns = (needed_ns + MARGIN_NS).min(self.patience_ns.saturating_mul(2));
            (*closed, self.overrun_ns) = (Closed::new(facts), Some(overrun_ns));
        }
        let closed_for_ns = now_ns.saturating_sub(closed.since_ns);
        if oldest_job.is_some() && closed_for_ns >= self.patience_ns {
            (closed.barrier.last_overdue, closed.drained_ns) = (facts.newest_id, None);
            return Decision::AdmitWaiting(closed.barrier);
        }
        if oldest_job.is_some_and(|job| job <= closed.last_earlier) {
            return Decision::Close(closed.barrier);
        }
        let drained_for_ns = now_ns.saturating_sub(*closed.drained_ns.get_or_insert(now_ns));
        if !facts.has_deadline && !facts.is_holding && drained_for_ns >= HOLD_NS {
            // Jobs get three quarters of the time while a swap is blocked by something else.
            self.stage = Stage::Open { until_ns: now_ns + 3 * closed_for_ns };
            return Decision::Open;
        }
        match facts.dependent {
            Dependent::LostWork => Decision::AdmitWaiting(closed.barrier),
            Dependent::Handler if drained_for_ns >= HANDLER_WAIT_NS => Decision::AdmitWaiting(closed.barrier),
            Dependent::Handler | Dependent::None => Decision::Close(closed.barrier),
        }
    }
}
