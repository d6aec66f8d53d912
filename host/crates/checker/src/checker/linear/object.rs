//! Checks the linearizability of any object that has a *sequential model*, such as a queue, a lock or an account.
//! [`super::check`] is faster, but supports only registers. This checker is generic, and calls the model for every
//! step.
//!
//! `calls` prepares the operations on one object, `memory` caches the model's answers, `search` decides the verdict,
//! and `report` describes a failure.

mod calls;
mod memory;
mod report;
mod search;
#[cfg(test)]
pub(super) mod tests;

use super::{Budget, LinearResult, Verdict};
use crate::checker::Anomaly;
use crate::checker::verdict::Unjudgeable;
use crate::history::{History, Op, Value};
use calls::Calls;
use memory::Memory;
use search::{Outcome, Search};

/// The sequential specification of an object. It must be deterministic: the same arguments must give the same result. A
/// method returns a one-line error message only if the model itself fails.
pub trait Model {
    /// The part of the system that an operation accesses, such as its key. Each part is an independent object, and is
    /// checked separately.
    fn part(&mut self, invocation: &Op) -> Result<Value, String>;

    /// The initial state of a part.
    fn initial(&mut self, part: &Value) -> Result<Vec<u8>, String>;

    /// All possible transitions for an operation in a state. Empty if the operation is not legal in that state.
    fn step(&mut self, state: &[u8], asked: &Asked) -> Result<Vec<Transition>, String>;

    /// Whether operations with this name are read-only.
    fn is_read(&self, f: &str) -> bool;

    /// Whether this operation is read-only. Override this if the answer depends on more than the operation's name.
    #[doc(hidden)]
    fn only_reads(&self, invocation: &Op) -> bool {
        self.is_read(&invocation.f)
    }
}

/// An operation in the form that is passed to a model.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Asked {
    /// The operation's name.
    pub f: String,
    /// The operation's argument.
    pub argument: Value,
    /// The result that the client received. `None` if the outcome is unknown.
    pub seen: Option<Value>,
}

/// One possible effect of an operation on an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transition {
    /// The object's serialized state after the operation. Two states are equal if their bytes are equal.
    pub state: Vec<u8>,
    /// The result that the operation returns.
    pub outcome: Value,
}

/// How stale the result of a read may be. All other operations must always be linearizable. Sequential consistency
/// would also let a write take effect at any time after its acknowledgement. That is not supported, because the search
/// would have to keep every write pending indefinitely.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Freshness {
    /// Reads must not be stale.
    #[default]
    Fresh,
    /// A read may return the state from up to this many nanoseconds before it began.
    Stale(u64),
    /// A read may be arbitrarily stale, but must not return an older state than its own process has already read or
    /// written.
    BySession,
}

/// Checks a history against a model. A failed operation has no effect. An operation with an unknown outcome may take
/// effect at any time after its invocation, or never.
pub fn check(
    history: &History,
    model: &mut dyn Model,
    freshness: Freshness,
    budget: &Budget,
) -> LinearResult {
    let parts = match Calls::by_part(history, model, freshness) {
        Ok(parts) => parts,
        Err((op, reason)) => {
            let error = Unjudgeable { kind: Anomaly::WorkloadFailed, op, reason };
            return LinearResult::unjudged(&error, history);
        }
    };
    let judged = |(part, calls): (Value, Calls)| {
        let verdict = judge(history, &part, &calls, model, budget);
        (part, verdict)
    };
    LinearResult::of(parts.into_iter().map(judged).collect(), None, history)
}

fn judge(history: &History, part: &Value, calls: &Calls, model: &mut dyn Model, budget: &Budget) -> Verdict {
    let undecided = |kind, call: Option<usize>, reason: String| {
        let call = call.and_then(|id| calls.calls.get(id)).or(calls.calls.first());
        let op = call.map_or(0, |call| call.returned.unwrap_or(call.invoked));
        Verdict::Undecided { kind, op, reason }
    };
    let mut memory = Memory::new(model, &calls.asked);
    let initial = match memory.initial(part) {
        Ok(initial) => initial,
        Err(reason) => return undecided(Anomaly::WorkloadFailed, None, reason),
    };
    match Search::new(calls, &mut memory, budget).run(initial) {
        Outcome::Linearizable => Verdict::Linearizable,
        Outcome::Stuck(stuck) => {
            Verdict::Violated(Box::new(report::failure(history, part, calls, &stuck, &mut memory)))
        }
        Outcome::GaveUp { call, reason } => {
            let op = calls.calls[call].returned.unwrap_or(calls.calls[call].invoked);
            let reason = format!("the search stopped at operation {op}: {reason}");
            undecided(Anomaly::Undecided, Some(call), reason)
        }
        Outcome::Broken { call, reason } => undecided(Anomaly::WorkloadFailed, Some(call), reason),
    }
}
