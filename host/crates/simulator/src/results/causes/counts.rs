//! Derives the counts that a counter has left in the key-value services. They show whether an addition is
//! missing from the store, or only from a read.

use glomers_checker::checker::counter::{self, Interval};
use glomers_checker::history::Value;
use glomers_protocol::json;
use glomers_services as services;
use rustc_hash::FxHashMap;

use super::scalars;
use super::service_errors::error_in;
use crate::Run;
use crate::journal::calls::Call;

/// What a counter should hold at the end of a run, and what it has stored.
pub(super) struct Counts<'j> {
    /// The acceptable sums, in ascending order.
    pub sums: Vec<Interval>,
    keys: FxHashMap<(&'j str, Value), Key>,
}

/// The final state of one key of a service.
#[derive(Default)]
struct Key {
    /// The total of the last stored value, if the key exists.
    count: Option<i128>,
    was_read: bool,
    has_cas: bool,
}

impl<'j> Counts<'j> {
    pub fn of(calls: &[Call<'j>], run: &Run) -> Counts<'j> {
        let mut calls: Vec<_> = calls.iter().filter(|call| services::NAMES.contains(&call.dest)).collect();
        // A service replies immediately, so this is the order in which it has applied the calls.
        calls.sort_by_key(|call| call.reply);
        let mut keys = FxHashMap::<_, Key>::default();
        for call in calls {
            let Some(name) = field(call, &["key"], run) else { continue };
            let key = keys.entry((call.dest, name)).or_default();
            key.was_read |= call.kind == "read" && call.reply_delivery.is_some();
            key.has_cas |= call.kind == "cas";
            if is_update(call, run) {
                let value = field(call, &["to", "value"], run);
                // A `cas` that changes nothing can succeed on an old version, but it can also create its key.
                if key.count.is_none() || field(call, &["from"], run) != value {
                    key.count = Some(total(value.as_ref()));
                }
            }
        }
        Counts { sums: counter::check(&run.history).acceptable, keys }
    }

    /// The count in a key of a counter that only grows. A barrier is never read or has an arbitrary value,
    /// and a lock ends as 0. Neither is a count.
    pub fn in_key(&self, service: &'j str, name: &Value) -> Option<i128> {
        let (key, high) = (self.keys.get(&(service, name.clone()))?, self.sums.last()?.1);
        key.count.filter(|count| key.was_read && (1..=high).contains(count))
    }

    /// Whether the counts in a service add up to less than any acceptable sum.
    pub fn lacks_updates(&self, service: &'j str) -> bool {
        let names = self.keys.keys().filter(|(own, _)| *own == service);
        let sum: i128 = names.filter_map(|(_, name)| self.in_key(service, name)).sum();
        self.sums.first().is_some_and(|(low, _)| sum < *low)
    }

    /// Whether some service holds a count, and each such service [lacks updates](Self::lacks_updates).
    pub fn has_stored_too_little(&self) -> bool {
        let counts = self.keys.keys().filter(|(service, name)| self.in_key(service, name).is_some());
        let mut services = counts.map(|(service, _)| *service).peekable();
        services.peek().is_some() && services.all(|service| self.lacks_updates(service))
    }

    /// Whether the keys of a counter that uses `cas` account for its additions, in one key or in all together.
    /// A key that never gets a `cas` is taken for a barrier, whose value is arbitrary.
    pub fn has_all_additions(&self) -> bool {
        let counts = || self.keys.values().filter(|key| key.has_cas).map(|key| key.count.unwrap_or(0));
        let is_acceptable = |sum: i128| self.sums.iter().any(|(low, high)| (*low..=*high).contains(&sum));
        is_acceptable(counts().sum()) || counts().any(is_acceptable)
    }
}

/// The sum of the integers in a stored value, which may be a count or a map of counts.
pub(super) fn total(value: Option<&Value>) -> i128 {
    let mut sum = 0;
    let text = value.map(Value::to_string).unwrap_or_default();
    scalars::each(&text, 0, &mut |_, scalar| sum += scalar.parse::<i64>().map_or(0, i128::from));
    sum
}

/// Whether a call is a `write` or a `cas` that succeeded.
pub(super) fn is_update(call: &Call<'_>, run: &Run) -> bool {
    matches!(call.kind.as_str(), "write" | "cas")
        && call.reply.is_some_and(|reply| error_in(&run.journal, reply).is_none())
}

/// The value of the first of these fields that the request has.
pub(super) fn field(call: &Call<'_>, names: &[&str], run: &Run) -> Option<Value> {
    let body = run.journal.body(call.message);
    names.iter().find_map(|name| Value::from_json(json::field(&body, name)?).ok())
}
