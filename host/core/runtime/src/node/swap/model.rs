//! The swap models, and the table of rules in which they differ.
//!
//! A stored schedule replays with the model that it names, so a change of behaviour needs a new model. Give
//! it a row in [`SwapModel::rules`], and each difference a field of [`Rules`]. Other code reads those fields,
//! and never tests for a model.

use crate::node::core::Withholding;
use crate::node::runner::CopyMethod;

/// A version of the swap rules. A schedule records the model's number, so that it replays with the same
/// rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SwapModel {
    /// Model 1: nothing is verified or rolled back.
    Unverified,
    /// Model 2: the state is verified, and a crash is rolled back or ends the node.
    Verified,
    /// Model 3: open calls end first, and a node that cannot roll back is degraded.
    Draining,
    /// Model 4: copies that run ahead find the work that a swap would lose.
    Forecasting,
    /// Model 5: a task ends only where it sleeps, waits for work or polls.
    Quiescing,
    /// Model 6: only a version that runs changes the disk, and clocks never stop.
    Staging,
    /// Model 7: a waiting swap does bounded harm, and a correction ends only the job that crashed.
    Bounded,
    /// Model 8: a rollback after a disk write needs evidence that the previous version can read it.
    Proving,
}

#[derive(Clone, Copy)]
pub(super) struct Rules {
    pub procedure: Procedure,
    /// Whether a new instance is verified and recorded. A rollback needs both.
    pub is_verified: bool,
    pub withholding: Withholding,
    /// Whether a swap keeps waiting for a call after a full hold, even though the call's destination has
    /// recently lost another call.
    pub awaits_lossy_calls: bool,
    /// Whether equal calls to two key-value services count as different calls.
    pub distinguishes_services: bool,
    /// Whether the node runs copies to check that a start hook processes the values that it removes from the
    /// state. If not, any message from the start hook counts as processing them.
    pub examines_first_tick: bool,
    /// Whether the node tries to reproduce a crash in the earlier versions before it rolls back.
    pub attributes_crashes: bool,
    /// Whether the risk of a crashed task includes its one-way messages, its disk writes, and the calls that
    /// it made in the start hook.
    pub counts_all_effects: bool,
    /// Whether disk writes that may have to be taken back wait in an overlay. If not, they reach the disk at
    /// once, and a second write undoes them.
    pub stages_writes: bool,
    /// Whether a rollback gives up slow calls that the previous version makes again when it starts.
    pub rollback_ends_long_polls: bool,
    /// Whether the log warns of each call that the node gives up, and names its task.
    pub warns_of_repeats: bool,
    /// Whether a guest that exports `timers` defers its own timers. If not, the node stops a Go guest's
    /// clock.
    pub asks_to_defer: bool,
    /// Whether the memory that `save` allocates is exempt from the limit afterwards. If not, verifying a
    /// large state can leave the new instance unable to grow.
    pub exempts_saves: bool,
    /// Whether the barrier gives way to jobs that depend on each other, and a copy's events get a short
    /// timeout.
    pub bounds_waiting: bool,
    /// Whether a correction waits for the jobs that have not crashed, and a swap warns of each handler that it
    /// ends.
    pub spares_healthy_work: bool,
    /// Whether a rollback after a disk write needs a replay or a declared format.
    pub needs_disk_evidence: bool,
}

/// The code that waits for the guest and recovers from its crashes. All but the current one are in `compat`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Procedure {
    Undrained,
    Draining,
    Current,
}

const MODEL_8: Rules = Rules {
    procedure: Procedure::Current,
    is_verified: true,
    withholding: Withholding::Polls,
    awaits_lossy_calls: true,
    distinguishes_services: true,
    examines_first_tick: true,
    attributes_crashes: true,
    counts_all_effects: true,
    stages_writes: true,
    rollback_ends_long_polls: true,
    warns_of_repeats: true,
    asks_to_defer: true,
    exempts_saves: true,
    bounds_waiting: true,
    spares_healthy_work: true,
    needs_disk_evidence: true,
};
const MODEL_7: Rules = Rules { needs_disk_evidence: false, ..MODEL_8 };
const MODEL_6: Rules = Rules { bounds_waiting: false, spares_healthy_work: false, ..MODEL_7 };
const MODEL_5: Rules = Rules {
    stages_writes: false,
    rollback_ends_long_polls: false,
    warns_of_repeats: false,
    asks_to_defer: false,
    exempts_saves: false,
    ..MODEL_6
};
const MODEL_4: Rules = Rules {
    withholding: Withholding::AllCalls,
    awaits_lossy_calls: false,
    distinguishes_services: false,
    examines_first_tick: false,
    attributes_crashes: false,
    counts_all_effects: false,
    ..MODEL_5
};
const MODEL_3: Rules = Rules { procedure: Procedure::Draining, ..MODEL_4 };
const MODEL_2: Rules = Rules { procedure: Procedure::Undrained, ..MODEL_3 };
const MODEL_1: Rules = Rules { is_verified: false, ..MODEL_2 };

impl SwapModel {
    /// The model of real nodes and of new simulations.
    pub const CURRENT: SwapModel = SwapModel::Proving;

    pub(super) fn rules(self) -> Rules {
        match self {
            SwapModel::Unverified => MODEL_1,
            SwapModel::Verified => MODEL_2,
            SwapModel::Draining => MODEL_3,
            SwapModel::Forecasting => MODEL_4,
            SwapModel::Quiescing => MODEL_5,
            SwapModel::Staging => MODEL_6,
            SwapModel::Bounded => MODEL_7,
            SwapModel::Proving => MODEL_8,
        }
    }

    /// How a simulated node survives a failure of `save`.
    pub fn simulated_copy_method(self) -> CopyMethod {
        if self.rules().is_verified { CopyMethod::Replay } else { CopyMethod::InProcess }
    }

    /// Whether a run reports a crash from which its node has not recovered.
    pub fn reports_unrecovered_crashes(self) -> bool {
        self.rules().procedure == Procedure::Current
    }
}
