//! Checks linearizability including negative replies, which Knossos ignores. A read of `null` and the error
//! `key-does-not-exist` both observe that the key has no value. The error `precondition-failed` observes that the value
//! differs from the one that the compare-and-set expected.

#[cfg(test)]
mod tests;

use super::Budget;
use super::calls::{Calls, Effect, INITIAL, ValueId};
use super::report::Failure;
use super::search::{self, Outcome};
use crate::checker::checked::partial_check;
use crate::checker::verdict::Finding;
use crate::history::{History, Op, Value};

pub(super) const NO_KEY: &str = "key-does-not-exist";
const MISMATCH: &str = "precondition-failed";

/// Whether negative replies count as observations of the register.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum NegativeReplies {
    #[default]
    Ignored,
    Checked,
}

/// The name of an operation's error. A history stores an error as `name` or as `[name, text]`.
pub(super) fn error_name(op: &Op) -> Option<&str> {
    let error = op.error.as_deref()?;
    let name = error.as_list().and_then(<[_]>::first).unwrap_or(error);
    Some(name.as_str()?.trim_start_matches(':'))
}

/// The observation of the register that a failed operation's error implies, if any. `id` maps a value to its ID.
pub(super) fn observation(
    failure: &Op,
    argument: &Value,
    id: impl FnOnce(&Value) -> ValueId,
) -> Option<Effect> {
    match (&*failure.f, error_name(failure)?, argument.as_list()) {
        ("read" | "cas", NO_KEY, _) => Some(Effect::Read(INITIAL)),
        // Ignore a mismatch if the compare-and-set expected `null`: a store may distinguish a missing key from `null`,
        // but this model does not.
        ("cas", MISMATCH, Some([from, _])) if !from.is_null() => Some(Effect::Differs(id(from))),
        _ => None,
    }
}

/// Rechecks a history that [`check`](super::check) accepts, this time including its negative replies. Returns a strict
/// warning for each key that is then not linearizable, and an ordinary warning for each key whose search exceeds the
/// budget.
pub fn check_negative_replies(history: &History, budget: &Budget) -> Vec<Finding> {
    let keys = Calls::by_key(history, NegativeReplies::Checked).unwrap_or_default();
    let check = |(key, calls): &(Value, Calls)| match search::search(calls, None, budget).0 {
        Outcome::Linearizable => None,
        Outcome::Stuck(stuck) => {
            let mut finding = Failure::new(history, key, calls, &stuck).finding().strictly();
            let rule = "error 22 says that the value differed, and error 20 or `null` that there was none";
            finding.details.push(rule.to_owned());
            Some(finding)
        }
        Outcome::GaveUp { reason, .. } => {
            Some(partial_check(format!("the check of key {}'s error replies stopped: {reason}", key.told())))
        }
    };
    keys.iter().filter(|(_, calls)| calls.malformed.is_none()).filter_map(check).collect()
}
