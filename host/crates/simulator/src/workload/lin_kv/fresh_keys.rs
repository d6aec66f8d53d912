//! The operation generator for `durable-writes`. A final read can reveal the loss of only a key's last write,
//! so each key gets a few writes and is then retired.

use glomers_checker::history::{Kind, Op, Value};
use rand::RngExt;

use super::keyed;
use crate::workload::{Draws, Invocation};

/// The initial upper bound on the number of acknowledged writes after which a key is retired.
const WRITES_PER_KEY: i64 = 3;

/// The bound on writes per key grows by one after this many keys, so that final reads remain a small part of
/// a long run.
const KEYS_PER_EXTRA_WRITE: i64 = 16;

/// A key is also retired after this many attempts beyond its write limit, because each unknown outcome may
/// hide a loss.
const SPARE_ATTEMPTS: i64 = 6;

/// Reads choose among this many of the latest keys.
const READ_KEYS: i64 = 3;

/// Generates operations. All workers write to the same key.
pub(super) struct FreshKeys {
    /// The exclusive upper bound of each key's first value. Later values count up, so no key gets a value
    /// twice.
    first_values: i64,
    current: Option<Key>,
    /// Whether any `cas` has succeeded. Until then, every `cas` expects the latest value, so that even a
    /// short test has a successful one.
    has_swapped: bool,
}

struct Key {
    name: i64,
    next_value: i64,
    /// The acknowledged values, the latest last.
    acknowledged: Vec<i64>,
    wanted_writes: usize,
    attempts_left: i64,
}

impl FreshKeys {
    pub fn new(first_values: i64) -> FreshKeys {
        FreshKeys { first_values, current: None, has_swapped: false }
    }

    pub fn read(&self, rng: &mut Draws) -> Invocation {
        let latest = self.current.as_ref().map_or(0, |key| key.name);
        let key = rng.random_range((latest + 1 - READ_KEYS).max(0)..=latest);
        Invocation::new("read", keyed(key, Value::Null))
    }

    pub fn write(&mut self, rng: &mut Draws) -> Invocation {
        let has_swapped = self.has_swapped;
        let key = self.open_key(rng);
        let value = key.next_value;
        (key.next_value, key.attempts_left) = (value.wrapping_add(1), key.attempts_left - 1);
        // Sometimes expect an overwritten value, to catch a node that compares against a stale copy.
        let is_outdated = has_swapped && rng.random_ratio(1, 4);
        let from = if is_outdated { key.acknowledged.first() } else { key.acknowledged.last() };
        match from.filter(|_| rng.random()) {
            Some(from) => Invocation::new("cas", keyed(key.name, vec![*from, value])),
            None => Invocation::new("write", keyed(key.name, value)),
        }
    }

    pub fn observe(&mut self, completion: &Op) {
        if completion.kind != Kind::Ok || completion.f == "read" {
            return;
        }
        self.has_swapped |= completion.f == "cas";
        let (Some(key), Some([name, argument])) = (&mut self.current, completion.value.as_list()) else {
            return;
        };
        let value = argument.as_list().and_then(<[_]>::last).unwrap_or(argument);
        key.acknowledged.extend(value.as_i64().filter(|_| name.as_i64() == Some(key.name)));
    }

    /// Returns the key for the next write. If the current key has had enough writes, it starts a new one.
    fn open_key(&mut self, rng: &mut Draws) -> &mut Key {
        let is_full = |key: &mut Key| key.acknowledged.len() >= key.wanted_writes || key.attempts_left == 0;
        let name = self.current.take_if(is_full).map_or(0, |full| full.name + 1);
        self.current.get_or_insert_with(|| {
            let writes = rng.random_range(1..=WRITES_PER_KEY + name / KEYS_PER_EXTRA_WRITE);
            Key {
                name,
                next_value: rng.random_range(0..self.first_values),
                acknowledged: Vec::new(),
                wanted_writes: writes as usize,
                attempts_left: writes + SPARE_ATTEMPTS,
            }
        })
    }
}
