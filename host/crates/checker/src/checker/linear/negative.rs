//! Checks linearizability with the negative replies, which Knossos leaves out. A read of `null` and the error
//! `key-does-not-exist` observe a key without a value. The error `precondition-failed` observes a value other
//! than the one that the compare-and-set expected.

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

/// The name of an operation's error, which a history has as `name` or as `[name, text]`.
pub(super) fn error_name(op: &Op) -> Option<&str> {
    let error = op.error.as_deref()?;
    let name = error.as_list().and_then(<[_]>::first).unwrap_or(error);
    Some(name.as_str()?.trim_start_matches(':'))
}

/// What a failed operation has observed, if its error says that. `id` numbers a value.
pub(super) fn observation(
    failure: &Op,
    argument: &Value,
    id: impl FnOnce(&Value) -> ValueId,
) -> Option<Effect> {
    match (&*failure.f, error_name(failure)?, argument.as_list()) {
        ("read" | "cas", NO_KEY, _) => Some(Effect::Read(INITIAL)),
        // A store may distinguish a missing key from `null`, which this model does not.
        ("cas", MISMATCH, Some([from, _])) if !from.is_null() => Some(Effect::Differs(id(from))),
        _ => None,
    }
}

/// For a history that [`check`](super::check) accepts, returns a strict warning for each key that is not
/// linearizable with its negative replies, and a warning for each key that exceeds the budget.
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
