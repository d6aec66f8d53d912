//! Finds a message that one copy of the guest sends, and whose data another copy never sends.
//!
//! Messages are split into single values, called facts, so that the other copy may send the same data in
//! another order, in other batches, or together with more data.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::hash::{BuildHasher, Hash};

use glomers_protocol::json;
use rustc_hash::{FxBuildHasher, FxHashMap, FxHashSet};
use serde::{Deserialize, Serialize};

use crate::guest::Change;
use crate::node::swap::diff::Json;

/// The destination that stands for disk writes.
pub const DISK: &str = "the disk";

/// What a copy has sent and written.
#[derive(Default, Serialize, Deserialize)]
pub struct Traffic {
    /// For each body and destination, a bit set of the steps in which it was sent. Each `msg_id` is replaced
    /// by 0, so that equal calls match.
    messages: BTreeMap<String, BTreeMap<String, u64>>,
    pub bytes: usize,
    pub has_calls: bool,
}

/// One piece of data in a message. `field` hashes the message type and the path. `value` hashes a scalar, or
/// all scalars of one record.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Fact {
    field: u64,
    value: u64,
}

/// The steps in which each fact was sent to each destination.
type Facts<'a> = FxHashMap<Fact, FxHashMap<&'a str, u64>>;

/// The end of a call's body, after [`Traffic::add`] has replaced its `msg_id` by 0.
const CALL_END: &str = r#""msg_id":0}"#;

impl Traffic {
    pub fn add(&mut self, step: u32, dest: &str, body: &str) {
        let call = body.rsplit_once(r#""msg_id":"#).filter(|_| json::field(body, "msg_id").is_some());
        let body = call.map_or_else(|| body.to_owned(), |(start, _)| format!("{start}{CALL_END}"));
        self.bytes += body.len();
        self.has_calls |= call.is_some();
        *self.messages.entry(body).or_default().entry(dest.to_owned()).or_default() |= 1 << step;
    }

    pub fn add_write(&mut self, step: u32, Change { key, value }: &Change) {
        let text = |bytes: &[u8]| {
            serde_json::from_slice(bytes)
                .unwrap_or_else(|_| serde_json::json!(bytes.escape_ascii().to_string()))
        };
        self.add(
            step,
            DISK,
            &serde_json::json!({"key": text(key), "value": value.as_deref().map(text)}).to_string(),
        );
    }

    /// The destination and the body of the earliest message with a fact that `reloaded` lacks. `control` is a
    /// second reloaded copy with other clocks and random numbers, which has run for more than the `steps` of
    /// the first.
    pub fn first_missing(
        &self,
        reloaded: &Traffic,
        control: Option<(&Traffic, u32)>,
    ) -> Option<(&str, &str)> {
        let is_repeated =
            |dest: &str, body: &str| reloaded.messages.get(body).is_some_and(|it| it.contains_key(dest));
        let mut others: Vec<_> = self.iter().filter(|(_, dest, body)| !is_repeated(dest, body)).collect();
        others.sort_by_key(|(steps, ..)| steps.trailing_zeros());
        others.first()?;
        let (running, known) = (self.facts(), reloaded.facts());
        let noise = control
            .map(|(control, steps)| noise(&running, &known, &control.facts(), steps))
            .unwrap_or_default();
        let is_missing = |(_, dest, body): &(u64, &str, &str)| {
            let is_any_dest = noise.contains(&destination(dest, body).field);
            facts_of(body).iter().any(|(fact, is_element)| {
                let is_known = known.get(fact).is_some_and(|dests| is_any_dest || dests.contains_key(dest));
                // A value that several calls repeat may be the ID of a retry, so it counts even in a noisy
                // field. An element of a collection needs one more repetition, because random samples overlap
                // by chance.
                let is_retried =
                    body.ends_with(CALL_END) && running[fact][dest].count_ones() > 1 + u32::from(*is_element);
                !is_known && (is_retried || !noise.contains(&fact.field))
            })
        };
        others.into_iter().find(is_missing).map(|(_, dest, body)| (dest, body))
    }

    /// Whether this message was sent in more than one step.
    pub fn repeats(&self, dest: &str, body: &str) -> bool {
        self.messages.get(body).and_then(|dests| dests.get(dest)).is_some_and(|steps| steps.count_ones() > 1)
    }

    fn iter(&self) -> impl Iterator<Item = (u64, &str, &str)> {
        self.messages
            .iter()
            .flat_map(|(body, dests)| dests.iter().map(move |(dest, steps)| (*steps, &**dest, &**body)))
    }

    fn facts(&self) -> Facts<'_> {
        let mut facts = Facts::default();
        for (body, dests) in &self.messages {
            let of_body = facts_of(body);
            for (dest, steps) in dests {
                for fact in of_body.iter().map(|(fact, _)| *fact).chain([destination(dest, body)]) {
                    *facts.entry(fact).or_default().entry(dest).or_default() |= steps;
                }
            }
        }
        facts
    }
}

/// Removes the `msg_id` that the host added to the body of a call.
pub fn without_id(body: &str) -> String {
    body.strip_suffix(CALL_END)
        .map_or_else(|| body.to_owned(), |start| format!("{}}}", start.trim_end_matches(',')))
}

/// The fields whose values do not come from the state: those from a clock or a random source, and counters
/// that are not saved.
fn noise(running: &Facts<'_>, reloaded: &Facts<'_>, control: &Facts<'_>, steps: u32) -> FxHashSet<u64> {
    let steps_of = |dests: &FxHashMap<&str, u64>| dests.values().fold(0, |all, steps| all | steps);
    // Both an unsaved counter and a saved queue keep producing new values. To tell them apart, note whether
    // the running copy's last value in each field is one that the reloaded copy never sends.
    let mut last = FxHashMap::<u64, (u32, bool)>::default();
    for (fact, dests) in running {
        let latest = last.entry(fact.field).or_default();
        *latest = (*latest).max((steps_of(dests).trailing_zeros(), !reloaded.contains_key(fact)));
    }
    let is_noise = |(fact, dests): &(&Fact, &FxHashMap<&str, u64>)| {
        let is_random = steps_of(dests).trailing_zeros() <= steps / 2;
        !reloaded.contains_key(fact)
            && (is_random || last.get(&fact.field).is_some_and(|(step, is_new)| *is_new && *step > 1))
    };
    control.iter().filter(is_noise).map(|(fact, _)| fact.field).collect()
}

fn hash(value: impl Hash) -> u64 {
    FxBuildHasher.hash_one(value)
}

fn destination(dest: &str, body: &str) -> Fact {
    Fact { field: hash(("destination", json::field(body, "type"))), value: hash(dest) }
}

/// Splits a body into facts. The flag tells whether the fact is inside a collection.
fn facts_of(body: &str) -> Vec<(Fact, bool)> {
    let mut facts = Vec::new();
    split(body, Fact { field: hash(json::field(body, "type")), value: 0 }, 0, false, &mut facts);
    facts
}

/// Appends the facts of a JSON value to `facts`. `at.field` hashes the value's path, and `at.value` the keys
/// of the enclosing maps.
fn split(text: &str, at: Fact, depth: usize, is_element: bool, facts: &mut Vec<(Fact, bool)>) {
    let is_scalar = |text: &&str| !text.starts_with(['{', '[']);
    let mut scalars = Vec::new();
    match Json::parse(text, depth) {
        // In a set that is written as an object, the keys are the data.
        Json::Empty if text == "{}" && depth != 1 => scalars.push(text),
        Json::Empty => {}
        Json::Scalar(scalar) => scalars.push(scalar),
        Json::Array(items) => {
            let element = Fact { field: hash(at.field), ..at };
            for item in items {
                // An array directly inside another is a tuple.
                if item.starts_with('[')
                    && let Json::Array(tuple) = Json::parse(item, depth)
                {
                    let scalars: Vec<_> = tuple.into_iter().filter(is_scalar).collect();
                    facts.push((Fact { value: hash((at.value, scalars)), ..element }, true));
                }
                split(item, element, depth + 1, true, facts);
            }
        }
        Json::Object(fields) => {
            for (key, value) in fields {
                let is_data = depth > 0 && key.contains(|it: char| it.is_ascii_digit());
                let member = if is_data {
                    Fact { field: hash(at.field), value: hash((at.value, key)) }
                } else {
                    Fact { field: hash((at.field, key)), ..at }
                };
                scalars.extend(Some(value).filter(|value| !is_data && is_scalar(value)));
                split(value, member, depth + 1, is_element || is_data, facts);
            }
        }
    }
    facts
        .extend((!scalars.is_empty()).then(|| (Fact { value: hash((at.value, scalars)), ..at }, is_element)));
}
