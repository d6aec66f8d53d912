//! The description of a workload: its operations, its options, and the checks on its history.

use std::time::Duration;

/// A builder for a workload's operations, options and checks.
#[derive(Clone, Debug, Default)]
pub struct Description {
    pub(super) operations: Vec<(String, bool, bool)>,
    pub(super) options: Vec<[String; 3]>,
    pub(super) checks: Vec<(String, Check, bool)>,
    pub(super) has_final_phase: bool,
    pub(super) watches_messages: bool,
    pub(super) watches_states: bool,
}

/// A checker for a history.
#[derive(Clone, Debug, PartialEq)]
pub enum Check {
    /// There must be an order of the operations that the [`Model`](super::Model) allows, and that agrees with
    /// real time.
    Linearizable,
    /// Like `Linearizable`, but a read may return a state from up to this long before it began.
    StaleReads(Duration),
    /// Like `Linearizable`, but a read may return any past state that is no older than what its process has
    /// already observed.
    SessionReads,
    /// The workload's own checker, which implements [`Judge`](super::Judge).
    Judge,
    /// Every element that was added must be read in the end: `add` (or the name given here) of an element,
    /// and `read` of a list.
    SetFull(String),
    /// Checks a counter, whose operations are `add` of an integer, and `read`.
    Counter,
    /// `generate` must never return the same value twice.
    UniqueIds,
    /// Transactions, `txn` of `["append", key, element]` and `["r", key, null]`, with the consistency models
    /// they must satisfy.
    ListAppend(Vec<String>),
    /// Transactions, `txn` of `["w", key, value]` and `["r", key, null]`, with the consistency models they
    /// must satisfy.
    RwRegister(Vec<String>),
    /// Checks Kafka-style logs, whose operations are `send`, `poll`, `assign` and `crash`.
    Kafka,
    /// This fraction of all operations must succeed.
    Availability(f64),
    /// Registers by key that must be linearizable: `read` of `[key, null]`, `write` of `[key, value]`, and
    /// `cas` of `[key, [from, to]]`.
    Registers,
}

impl Description {
    /// An empty description.
    pub fn new() -> Description {
        Description::default()
    }

    /// Declares an operation that may change the state.
    pub fn write(mut self, name: &str) -> Description {
        self.operations.push((name.to_owned(), false, false));
        self
    }

    /// Declares a read-only operation. Without a reply, it counts as failed instead of indeterminate.
    pub fn read(mut self, name: &str) -> Description {
        self.operations.push((name.to_owned(), true, false));
        self
    }

    /// Declares an operation that changes the state, and that may always fail even in a correct system.
    pub fn attempt(mut self, name: &str) -> Description {
        self.operations.push((name.to_owned(), false, true));
        self
    }

    /// Declares an option for `--option name=value`, with a one-sentence description and a default.
    pub fn option(mut self, name: &str, about: &str, default: &str) -> Description {
        self.options.push([name, about, default].map(str::to_owned));
        self
    }

    /// Adds a check. The results list it under `name`.
    pub fn check(mut self, name: &str, check: Check) -> Description {
        self.checks.push((name.to_owned(), check, false));
        self
    }

    /// Adds a check on the history as [`Projection::project`](super::Projection::project) transforms it.
    pub fn projected_check(mut self, name: &str, check: Check) -> Description {
        self.checks.push((name.to_owned(), check, true));
        self
    }

    /// Passes every message to the workload's [`Monitor`](super::Monitor).
    pub fn watch_messages(mut self) -> Description {
        self.watches_messages = true;
        self
    }

    /// Passes each change of a node's state to the workload's [`Monitor`](super::Monitor). The nodes' plugin
    /// must export `inspect`.
    pub fn watch_states(mut self) -> Description {
        self.watches_states = true;
        self
    }

    /// Enables final operations, which run after the faults have healed and the cluster has had time to
    /// settle.
    pub fn final_phase(mut self) -> Description {
        self.has_final_phase = true;
        self
    }
}
