//! The swap models, and the table of rules in which they differ.
//!
//! A stored schedule replays with the model that it names, so a change of behaviour needs a new model. Give
//! it a row in [`SwapModel::rules`], and each difference a field of [`Rules`]. Other code reads those fields,
//! and never tests for a model.

use super::saving::Protection;

/// The rules of a swap. A schedule records their number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SwapModel {
    /// Model 1: nothing is verified or rolled back.
    Unverified,
    /// Model 2: the state is verified, and a crash is rolled back or ends the node.
    Verified,
    /// Model 3: open calls end first, and a node that cannot roll back is degraded.
    Draining,
    /// Model 4, which real nodes have: copies that run ahead find the work that a swap would lose.
    Forecasting,
}

#[derive(Clone, Copy)]
pub(super) struct Rules {
    pub procedure: Procedure,
    /// Whether a new instance is verified and recorded. A rollback needs both.
    pub is_verified: bool,
}

/// The code that waits for the guest and recovers from its crashes. All but the current one are in `compat`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Procedure {
    Undrained,
    Draining,
    Current,
}

impl SwapModel {
    pub(super) fn rules(self) -> Rules {
        match self {
            SwapModel::Unverified => Rules { procedure: Procedure::Undrained, is_verified: false },
            SwapModel::Verified => Rules { procedure: Procedure::Undrained, is_verified: true },
            SwapModel::Draining => Rules { procedure: Procedure::Draining, is_verified: true },
            SwapModel::Forecasting => Rules { procedure: Procedure::Current, is_verified: true },
        }
    }

    /// How a simulated node survives a failure of `save`.
    pub fn simulated_protection(self) -> Protection {
        if self.rules().is_verified { Protection::Replay } else { Protection::InProcess }
    }

    /// Whether a run reports a crash from which its node has not recovered.
    pub fn reports_unrecovered_crashes(self) -> bool {
        self.rules().procedure == Procedure::Current
    }
}
