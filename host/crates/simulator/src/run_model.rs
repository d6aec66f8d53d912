//! The version of the rules that apply to every run. A stored schedule names its version, so that it keeps
//! its messages and its verdict in later releases.

/// A version of the rules by which runs are simulated and checked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum RunModel {
    /// The original model, which applies to stored schedules that specify no model.
    First,
    /// The model of release 0.1.1.
    Second,
    /// The model of release 0.1.2.
    Third,
    /// The model of new runs.
    #[default]
    Fourth,
}

impl RunModel {
    /// Whether clock skew leaves a plugin's monotonic clock continuous.
    #[cfg(feature = "wasm")]
    pub(crate) fn has_monotonic_clocks(self) -> bool {
        self >= RunModel::Fourth
    }

    /// Whether the liveness check stops waiting for nodes whose unanswered calls keep multiplying.
    pub(crate) fn detects_pile_ups(self) -> bool {
        self >= RunModel::Fourth
    }

    /// Whether the liveness probe repeats every type of request that a node has refused, with new values.
    pub(crate) fn probes_refusals(self) -> bool {
        self >= RunModel::Third
    }

    /// Whether the liveness check counts bytes, and ends once the verdict is certain.
    pub(crate) fn ends_waits_early(self) -> bool {
        self >= RunModel::Third
    }

    /// Whether a crash during the start is a violation, if the nodes start in another run.
    pub(crate) fn counts_early_crashes(self) -> bool {
        self >= RunModel::Third
    }

    /// Whether plugins that read a clock at the same virtual time get different values.
    #[cfg(feature = "wasm")]
    pub(crate) fn has_distinct_clocks(self) -> bool {
        self != RunModel::First
    }

    /// Whether a Go plugin is inspected in a second instance.
    #[cfg(feature = "wasm")]
    pub(crate) fn isolates_inspection(self) -> bool {
        self != RunModel::First
    }

    /// Whether a verdict considers outages, nodes that stop answering, and the replies that Maelstrom
    /// ignores.
    pub(crate) fn uses_all_evidence(self) -> bool {
        self != RunModel::First
    }
}
