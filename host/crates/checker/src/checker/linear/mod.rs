//! Checks the linearizability of a key-value store with one register per key, supporting read, write and
//! compare-and-set (the `lin-kv` workload, spec
//! 9.7). Each register is checked separately, because linearizability is a local property (Herlihy & Wing 1990). The
//! module also checks a single register or mutex, like Knossos's models.
//!
//! - `calls` prepares the operations of one key.
//! - `distinct` decides the histories in which every value is written at most once.
//! - `search` decides all other histories.
//! - `report` formats the results as Maelstrom does.
//! - `kv` adds support for appends.
//! - `object` checks any object that has a sequential model, such as `multi_register`.

mod calls;
mod conflict;
mod detour;
mod distinct;
mod forgotten;
mod frontier;
pub mod kv;
pub(super) mod multi_register;
mod negative;
pub mod object;
mod prefixes;
mod report;
mod search;
mod set;
#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::time::Instant;

use super::verdict::{Finding, Unjudgeable, explained_by_fields};
use super::{Anomaly, Valid};
use crate::history::{History, Value};
pub use calls::Object;
use calls::{Call, Calls};
use conflict::Roles;
use negative::NegativeReplies;
#[doc(hidden)]
pub use negative::check_negative_replies;
pub use report::{Configuration, Failure, Model, Transition};
use search::Outcome;

/// The resource limits of a linearizability check. Deciding linearizability is NP-complete (Gibbons & Korach 1997), so
/// the checker must be able to give up. Without a deadline, the verdict depends only on the history and the budget.
#[derive(Clone, Copy, Debug)]
pub struct Budget {
    /// The maximum number of search configurations explored per key. Every 32 comparisons between configurations also
    /// count as one explored configuration.
    pub configurations: u64,
    /// The maximum number of configurations in memory at once. Each takes about 100 bytes, plus 2 bits per pending
    /// operation.
    pub alive: usize,
    /// The time at which an unfinished search gives up.
    pub deadline: Option<Instant>,
}

/// The default limits allow at most about twenty seconds and a hundred megabytes per key. A valid history of 10,000
/// operations at concurrency 10 needs about a hundredth of a second.
impl Default for Budget {
    fn default() -> Budget {
        Budget { configurations: 50_000_000, alive: 500_000, deadline: None }
    }
}

/// The result of a linearizability check.
#[derive(Clone, Debug)]
pub struct LinearResult {
    /// The worst verdict of any key. Unknown if the history does not belong to this workload.
    pub valid: Valid,
    /// Each key's verdict, in order of the keys' appearance.
    pub results: Vec<(Value, Verdict)>,
    /// The reason why the history, or one of its keys, could not be interpreted as register operations.
    pub error: Option<String>,
    violations: Vec<Finding>,
    unjudged: Vec<Finding>,
    warnings: Vec<Finding>,
}

/// The verdict on one key.
#[derive(Clone, Debug)]
pub enum Verdict {
    /// The key's operations have a valid sequential order.
    Linearizable,
    /// The key's operations have no valid sequential order.
    Violated(Box<Failure>),
    /// The verdict is unknown, for example because the budget ran out or an operation is malformed.
    Undecided {
        /// The reason, as an anomaly.
        kind: Anomaly,
        /// The index of the malformed operation, or of the operation at which the search gave up.
        op: usize,
        /// The reason, as text.
        reason: String,
    },
}

impl Verdict {
    /// Converts this verdict to a [`Valid`].
    pub fn valid(&self) -> Valid {
        match self {
            Verdict::Linearizable => Valid::True,
            Verdict::Violated(_) => Valid::False,
            Verdict::Undecided { .. } => Valid::Unknown,
        }
    }

    fn malformed(error: &Unjudgeable) -> Verdict {
        Verdict::Undecided { kind: error.kind, op: error.op, reason: error.to_string() }
    }

    fn gave_up(call: &Call, reason: &str) -> Verdict {
        let op = call.returned.unwrap_or(call.invoked);
        let reason = format!("the search stopped at operation {op}: {reason}");
        Verdict::Undecided { kind: Anomaly::Undecided, op, reason }
    }

    fn violation(&self, key: &Value) -> Option<Finding> {
        match self {
            Verdict::Violated(failure) => {
                Some(failure.finding().proved_by(["results", &report::name(key), "linearizable"]))
            }
            Verdict::Linearizable | Verdict::Undecided { .. } => None,
        }
    }

    fn obstacle(&self, key: &Value, history: &History) -> Option<Finding> {
        match self {
            Verdict::Undecided { kind, op, reason } => {
                let reason =
                    if key.is_null() { reason.clone() } else { format!("key {}: {reason}", key.told()) };
                Some(Finding::at(*kind, &history.ops()[*op], reason))
            }
            Verdict::Linearizable | Verdict::Violated(_) => None,
        }
    }
}

impl LinearResult {
    fn of(results: Vec<(Value, Verdict)>, error: Option<String>, history: &History) -> LinearResult {
        let mut violations: Vec<Finding> =
            results.iter().filter_map(|(key, verdict)| verdict.violation(key)).collect();
        violations.sort_by_key(|finding| finding.op_index.unwrap_or(usize::MAX));
        let unjudged = results.iter().filter_map(|(key, verdict)| verdict.obstacle(key, history)).collect();
        let valid = Valid::worst(results.iter().map(|(_, verdict)| verdict.valid()));
        LinearResult { valid, results, error, violations, unjudged, warnings: Vec::new() }
    }

    fn unjudged(error: &Unjudgeable, history: &History) -> LinearResult {
        let (results, violations) = (Vec::new(), Vec::new());
        let (error, unjudged) = (Some(error.to_string()), vec![error.finding(history)]);
        LinearResult { valid: Valid::Unknown, results, error, violations, unjudged, warnings: Vec::new() }
    }

    /// Sets the operations that each violation lists as involved. `conflicts` maps the index of a failing operation to
    /// those operations. A violation without an entry is unchanged.
    fn with_conflicts(mut self, mut conflicts: HashMap<usize, Roles>) -> LinearResult {
        let explain = |finding: Finding| match finding.op_index.and_then(|op| conflicts.remove(&op)) {
            Some(roles) => finding.involving(roles),
            None => finding,
        };
        self.violations = self.violations.into_iter().map(explain).collect();
        self
    }

    /// The keys that are not linearizable.
    pub fn failures(&self) -> impl Iterator<Item = &Value> {
        self.results.iter().filter(|(_, verdict)| verdict.valid() == Valid::False).map(|(key, _)| key)
    }
}

explained_by_fields!(LinearResult: violations, unjudged, warnings);

/// Checks a history of reads, writes and compare-and-sets (`read [k, null]`, `write [k, v]`, `cas [k, [from, to]]`). A
/// read that returns `null` is always legal, and a failed operation has no effect. An operation with an unknown outcome
/// may take effect at any time after its invocation, or never (spec 9.7).
pub fn check(history: &History, budget: &Budget) -> LinearResult {
    match Calls::by_key(history, NegativeReplies::Ignored) {
        Ok(keys) => {
            let warnings = forgotten::of(history, calls::parts_of(history)).into_iter().collect();
            LinearResult { warnings, ..check_keys(history, keys, budget) }
        }
        Err(error) => LinearResult::unjudged(&error, history),
    }
}

/// Checks a history of operations on a single object, without keys: `read null`, `write v` and `cas [from, to]`, or
/// `acquire` and `release`. The rules are those of [`check`]. The result lists the object under the key `null`.
pub fn check_one(history: &History, object: &Object, budget: &Budget) -> LinearResult {
    let judged = check_keys(history, vec![(Value::Null, Calls::on(object, history))], budget);
    let has_values = matches!(object, Object::Register(_));
    let warnings = has_values.then(|| forgotten::of(history, calls::whole)).flatten().into_iter().collect();
    LinearResult { warnings, ..judged }
}

fn check_keys(history: &History, keys: Vec<(Value, Calls)>, budget: &Budget) -> LinearResult {
    let error = keys.iter().find_map(|(_, calls)| calls.malformed.as_ref()).map(Unjudgeable::to_string);
    let mut conflicts = HashMap::new();
    let judged = |(key, calls): (Value, Calls)| {
        let verdict = judge(history, &key, &calls, budget);
        conflicts.extend(explain(history, &key, &calls, &verdict));
        (key, verdict)
    };
    LinearResult::of(keys.into_iter().map(judged).collect(), error, history).with_conflicts(conflicts)
}

/// If a register is not linearizable, returns the index of the failing operation, and the operations that explain the
/// failure.
fn explain(history: &History, key: &Value, calls: &Calls, verdict: &Verdict) -> Option<(usize, Roles)> {
    let Verdict::Violated(failure) = verdict else { return None };
    let failing = failure.op.index;
    let roles = match failure.kind {
        Anomaly::NotLinearizable => conflict::find(calls, failing)?,
        _ => {
            let call = calls.calls.iter().position(|call| call.returned == Some(failing))?;
            let refused = report::failed_write(history, key, calls, call).map(|op| (op.index, "failed"));
            refused.into_iter().chain([(failing, conflict::FAILING)]).collect()
        }
    };
    Some((failing, roles))
}

/// The maximum number of configurations explored to explain a failure, when the key is already known not to be
/// linearizable.
const CONFIGURATIONS_TO_EXPLAIN: u64 = 100_000;

fn judge(history: &History, key: &Value, calls: &Calls, budget: &Budget) -> Verdict {
    if let Some(malformed) = &calls.malformed {
        return Verdict::malformed(malformed);
    }
    let impossible = match distinct::judge(calls) {
        Some(distinct::Verdict::Linearizable) => return Verdict::Linearizable,
        Some(distinct::Verdict::Impossible(call)) => Some(call),
        None => calls.impossible(),
    };
    let configurations = match impossible {
        Some(_) => budget.configurations.min(CONFIGURATIONS_TO_EXPLAIN),
        None => budget.configurations,
    };
    let (outcome, _) = search::search(calls, impossible, &Budget { configurations, ..*budget });
    match (outcome, impossible) {
        (Outcome::Stuck(stuck), _) => Verdict::Violated(Box::new(Failure::new(history, key, calls, &stuck))),
        (_, Some(call)) => Verdict::Violated(Box::new(Failure::impossible(history, key, calls, call))),
        (Outcome::Linearizable, None) => Verdict::Linearizable,
        (Outcome::GaveUp { call, reason }, None) => Verdict::gave_up(&calls.calls[call], reason),
    }
}
