//! Is a key-value store of registers linearizable? Judges the histories of the workload lin-kv (spec §9.7): one
//! register a key, with read, write and compare-and-set. A register can be judged by itself, because linearizability
//! is a local property (Herlihy & Wing 1990). So can a single register or mutex, as Knossos' models are.
//!
//! `calls` prepares one key's operations, `distinct` decides where every value is written once, `search` elsewhere; `report`
//! says what was found in Maelstrom's terms. `kv` adds appends. `object` judges whatever has a model, such as
//! `multi_register`.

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

/// How much a verdict may cost. Deciding linearizability is NP-complete (Gibbons & Korach 1997), so a checker that
/// must end must be able to give up. Without a deadline the verdict depends on nothing but history and budget.
#[derive(Clone, Copy, Debug)]
pub struct Budget {
    /// Configurations looked at, for each key; comparing 32 of them counts as looking at one.
    pub configurations: u64,
    /// Configurations in memory at one time; each takes about 100 bytes and 2 bits for each pending operation.
    pub alive: usize,
    /// When to stop whatever has been found.
    pub deadline: Option<Instant>,
}

/// Some twenty seconds and a hundred megabytes a key at worst; a valid history of 10,000 operations at concurrency 10
/// needs about a hundredth of a second.
impl Default for Budget {
    fn default() -> Budget {
        Budget { configurations: 50_000_000, alive: 500_000, deadline: None }
    }
}

/// The verdict on a history.
#[derive(Clone, Debug)]
pub struct LinearResult {
    /// The worst of all keys' verdicts; unknown if the history is not one of this workload.
    pub valid: Valid,
    /// Each key's verdict, in order of the keys' appearance.
    pub results: Vec<(Value, Verdict)>,
    /// Why the history, or a key of it, is not one of registers.
    pub error: Option<String>,
    violations: Vec<Finding>,
    unjudged: Vec<Finding>,
    warnings: Vec<Finding>,
}

/// The verdict on one key.
#[derive(Clone, Debug)]
pub enum Verdict {
    /// Its operations can be put in an order that a register allows.
    Linearizable,
    /// They cannot.
    Violated(Box<Failure>),
    /// Not known: the budget was not enough, or these are not operations on a register.
    Undecided {
        /// Which of the two.
        kind: Anomaly,
        /// The operation at which the search gave up, or that is malformed.
        op: usize,
        /// The same in words.
        reason: String,
    },
}

impl Verdict {
    /// The verdict in three values.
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

    /// Replaces the operations of each violation by those that conflict, given by the index of the failing operation.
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

/// Judges a history of reads, writes and compare-and-sets (`read [k, null]`, `write [k, v]`, `cas [k, [from, to]]`).
/// Reads of null are always legal, failed operations never happened, and those without a known outcome may take
/// effect at any time after their invocation or never (spec §9.7).
pub fn check(history: &History, budget: &Budget) -> LinearResult {
    match Calls::by_key(history, NegativeReplies::Ignored) {
        Ok(keys) => {
            let warnings = forgotten::of(history, calls::parts_of(history)).into_iter().collect();
            LinearResult { warnings, ..check_keys(history, keys, budget) }
        }
        Err(error) => LinearResult::unjudged(&error, history),
    }
}

/// Judges a history whose operations are all on one object and name no key: `read null`, `write v`, `cas [from, to]`, or
/// `acquire` and `release`. For the rest see [`check`]. In the result the object is the key `null`.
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

/// The failing operation of a register that is not linearizable, and the operations that explain it.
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

/// How many configurations are spent on explaining why a key is not linearizable, once that is certain.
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
