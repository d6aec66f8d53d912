//! The versions of every key in a closed-predicate history, and the predicates that select among them.

use std::collections::HashMap;

use super::super::transaction::micro_ops_of;
use crate::checker::Anomaly;
use crate::checker::verdict::Unjudgeable;
use crate::history::{History, Kind, Op, Value};

/// A state of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Version<'h> {
    /// The key has not been inserted yet.
    Unborn,
    /// The key has been deleted.
    Dead,
    /// The key has this value.
    Value(&'h Value),
}

impl Version<'_> {
    /// Converts the version to Elle's notation.
    pub fn to_value(self) -> Value {
        match self {
            Version::Unborn => Value::Name(":elle/unborn".into()),
            Version::Dead => Value::Name(":elle/dead".into()),
            Version::Value(value) => value.clone(),
        }
    }
}

/// The write that produced a version: the operation's index, and the index of the micro-operation within that
/// operation.
#[derive(Clone, Copy, Debug)]
pub(super) struct Writer {
    pub op: usize,
    pub place: usize,
}

/// A key with its versions in order: the initial version, followed by at most one changed version.
#[derive(Debug)]
pub(super) struct Key<'h> {
    pub name: &'h Value,
    pub versions: Vec<(Version<'h>, Option<Writer>)>,
}

impl<'h> Key<'h> {
    /// The version that a read of `null` observed: `Dead` if the key was deleted, and otherwise `Unborn`.
    pub fn nothing(&self) -> Version<'h> {
        match self.versions.last() {
            Some((Version::Dead, _)) => Version::Dead,
            _ => Version::Unborn,
        }
    }

    /// The versions that follow `version`. If the key has an initial value, all its versions follow `Unborn`.
    pub fn after(&self, version: Version) -> &[(Version<'h>, Option<Writer>)] {
        match self.versions.iter().position(|(known, _)| *known == version) {
            Some(place) => &self.versions[place + 1..],
            None if version == Version::Unborn => &self.versions,
            None => &[],
        }
    }
}

/// All keys that any operation wrote.
#[derive(Debug, Default)]
pub(super) struct Universe<'h> {
    pub keys: Vec<Key<'h>>,
    /// The index of each key in `keys`. Names are converted to text, because JSON map keys are strings.
    place_of: HashMap<String, usize>,
}

impl<'h> Universe<'h> {
    /// Collects the writes of the operations that may have taken effect. A key that was changed twice has no known
    /// version order, so its versions are dropped. Also returns an error for each such key and for each malformed
    /// operation, because they prevent a complete check.
    pub fn of(history: &'h History) -> (Universe<'h>, Vec<Unjudgeable>) {
        let (mut universe, mut obstacles) = (Universe::default(), Vec::new());
        for op in history.client_ops().filter(|op| is_possible(history, op)) {
            if let Err(obstacle) = universe.add(history, op) {
                obstacles.push(obstacle);
            }
        }
        for key in &mut universe.keys {
            if let [_, _, (_, Some(writer)), ..] = key.versions[..] {
                let reason =
                    format!("changes key {} again; each key may be changed only once", key.name.told());
                obstacles.push(Unjudgeable { kind: Anomaly::AmbiguousWrite, op: writer.op, reason });
                key.versions.clear();
            }
        }
        (universe, obstacles)
    }

    fn add(&mut self, history: &'h History, op: &'h Op) -> Result<(), Unjudgeable> {
        if op.f == "init" {
            let reason = || format!("`init` needs a map of keys to values, not {}", op.value.told());
            let entries =
                history.result_of(op).as_map().ok_or_else(|| Unjudgeable::malformed(op, reason()))?;
            for (key, value) in entries {
                let writer = Writer { op: op.index, place: 0 };
                self.key(key).versions.push((Version::Value(value), Some(writer)));
            }
            return Ok(());
        }
        for (place, micro_op) in micro_ops_of(history, op)?.iter().enumerate() {
            let version = match micro_op.as_list() {
                Some([name, _, value]) if matches!(name.as_str(), Some("w" | "insert")) => {
                    Version::Value(value)
                }
                Some([name, _, ..]) if name.as_str() == Some("delete") => Version::Dead,
                Some([name, _, ..]) if matches!(name.as_str(), Some("r" | "rp")) => continue,
                _ => {
                    let reason = format!("invalid micro-operation: {}", micro_op.told());
                    return Err(Unjudgeable::malformed(op, reason));
                }
            };
            let key = self.key(&micro_op.as_list().unwrap_or_default()[1]);
            if key.versions.is_empty() {
                key.versions.push((Version::Unborn, None));
            }
            key.versions.push((version, Some(Writer { op: op.index, place })));
        }
        Ok(())
    }

    fn key(&mut self, name: &'h Value) -> &mut Key<'h> {
        let place = *self.place_of.entry(text(name)).or_insert_with(|| {
            self.keys.push(Key { name, versions: Vec::new() });
            self.keys.len() - 1
        });
        &mut self.keys[place]
    }

    /// Looks up a key by its name.
    pub fn get(&self, name: &Value) -> Option<&Key<'h>> {
        self.place_of.get(&text(name)).map(|place| &self.keys[*place])
    }
}

/// Converts a key to text, so that it matches the same key in a JSON map.
pub(super) fn text(name: &Value) -> String {
    name.as_str().map_or_else(|| name.to_string(), str::to_owned)
}

fn is_possible(history: &History, op: &Op) -> bool {
    match op.kind {
        Kind::Ok | Kind::Info => true,
        Kind::Fail => false,
        Kind::Invoke => history.completion_of(op.index).is_none(),
    }
}

/// The condition that selects the keys that a predicate read returns.
pub(super) enum Predicate<'h> {
    /// `:true` matches every existing key.
    All,
    /// `[:= v]` matches the value `v`.
    Equals(&'h Value),
    /// `[:mod divisor remainder]` matches the integers with this remainder.
    Modulo(i64, i64),
}

impl<'h> Predicate<'h> {
    /// Parses a predicate in Elle's notation.
    pub fn of(value: &'h Value) -> Option<Predicate<'h>> {
        let name = |value: &'h Value| value.as_str();
        match value.as_list() {
            None if name(value) == Some("true") || value.as_bool() == Some(true) => Some(Predicate::All),
            Some([function, wanted]) if name(function) == Some("=") => Some(Predicate::Equals(wanted)),
            Some([function, divisor, remainder]) if name(function) == Some("mod") => {
                let divisor = divisor.as_i64().filter(|divisor| *divisor > 0)?;
                Some(Predicate::Modulo(divisor, remainder.as_i64()?))
            }
            _ => None,
        }
    }

    /// Whether a version satisfies the predicate. An unborn or deleted key never does.
    pub fn matches(&self, version: Version) -> bool {
        let Version::Value(value) = version else { return false };
        match *self {
            Predicate::All => true,
            Predicate::Equals(wanted) => value == wanted,
            Predicate::Modulo(divisor, remainder) => {
                value.as_i64().is_some_and(|value| value.rem_euclid(divisor) == remainder)
            }
        }
    }
}
