//! Is any object linearizable that has a *sequential model*: a queue, a lock, an account? Where [`super::check`] knows
//! registers and is fast, this knows nothing but what the model says, and asks it for every step.
//!
//! `calls` prepares the operations on one object, `memory` remembers what the model has said, `search` decides, `report` says
//! what was found.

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

/// An object that does one thing after the other. It must be deterministic: the same arguments give the same answer. Every
/// function fails, in a line, if the model itself is broken.
pub trait Model {
    /// The part of the system that an operation is about. Each part is an object of its own, and is judged by itself.
    fn part(&mut self, invocation: &Op) -> Result<Value, String>;

    /// The state of a part before anything has happened.
    fn initial(&mut self, part: &Value) -> Result<Vec<u8>, String>;

    /// All that may become of an operation in a state; nothing if it cannot happen.
    fn step(&mut self, state: &[u8], asked: &Asked) -> Result<Vec<Transition>, String>;

    /// Whether operations of this name change nothing.
    fn is_read(&self, f: &str) -> bool;

    /// Whether this operation changes nothing, for models in which that depends on more than its name.
    #[doc(hidden)]
    fn only_reads(&self, invocation: &Op) -> bool {
        self.is_read(&invocation.f)
    }
}

/// An operation as a model sees it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Asked {
    /// Its name.
    pub f: String,
    /// Its argument.
    pub argument: Value,
    /// What the client got, if it got anything.
    pub seen: Option<Value>,
}

/// Something that an object may do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transition {
    /// Its state after that. States are equal if their bytes are.
    pub state: Vec<u8>,
    /// What the operation returns.
    pub outcome: Value,
}

/// How what a read returns may lag behind. All else must be linearizable in any case: to let writes take effect at any time
/// after they were acknowledged, as sequential consistency does, would leave the search without an end to look for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Freshness {
    /// Not at all.
    #[default]
    Fresh,
    /// By so many nanoseconds before the read began.
    Stale(u64),
    /// As far as one likes, but no process may go back behind what it has seen or done itself.
    BySession,
}

/// Judges a history. Failed operations never happened; those without a known outcome may take effect at any time after their
/// invocation or never.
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
