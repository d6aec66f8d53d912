//! Finds the parts of one JSON state that another one lacks.
//!
//! The second state may add fields, reorder arrays (sets have no order), and move a value to a new key. `null`, `[]` and `{}` are
//! alike, because languages disagree about empty containers. Numbers are compared as they are written, so that rounding is visible.

use std::collections::BTreeMap;
use std::fmt;
use std::hash::BuildHasher;

use glomers_protocol::quote;
use rustc_hash::{FxBuildHasher, FxHashMap};
use serde_json::value::RawValue;

/// Deeper values must be equal as text. This bounds the recursion.
const MAX_DEPTH: usize = 128;

/// The number of comparisons for which one array searches the counterparts of elements that have changed and moved.
const MAX_SEARCH: usize = 1 << 18;

/// A part of the first state that the second one lacks.
pub(super) struct Loss {
    pub path: String,
    description: String,
    /// Whether an integer was rounded to a float, which no plugin does on purpose.
    pub is_rounding: bool,
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.path.strip_prefix('.').unwrap_or(&self.path) {
            "" => write!(f, "the state {}", self.description),
            path => write!(f, "`{}` {}", quote(path), self.description),
        }
    }
}

/// What `after` lacks of `before`, or `None` if one of them is not JSON.
pub(super) fn losses(before: &[u8], after: &[u8]) -> Option<Vec<Loss>> {
    let parse = |bytes| serde_json::from_slice::<&RawValue>(bytes).ok().map(RawValue::get);
    Some(Comparison::of(parse(before)?, parse(after)?, 0))
}

/// One level of a JSON value. Members stay text until they are needed.
enum Json<'a> {
    Empty,
    Scalar(&'a str),
    Array(Vec<&'a str>),
    Object(BTreeMap<String, &'a str>),
}

impl<'a> Json<'a> {
    fn parse(text: &'a str, depth: usize) -> Json<'a> {
        let parsed = match text.as_bytes().first() {
            _ if depth > MAX_DEPTH => None,
            Some(b'n') => Some(Json::Empty),
            Some(b'[') => serde_json::from_str::<Vec<&RawValue>>(text)
                .ok()
                .map(|items| Json::Array(items.into_iter().map(RawValue::get).collect())),
            Some(b'{') => serde_json::from_str::<BTreeMap<String, &RawValue>>(text)
                .ok()
                .map(|fields| Json::Object(fields.into_iter().map(|(k, v)| (k, v.get())).collect())),
            _ => None,
        };
        match parsed {
            Some(Json::Array(items)) if items.is_empty() => Json::Empty,
            Some(Json::Object(fields)) if fields.is_empty() => Json::Empty,
            parsed => parsed.unwrap_or(Json::Scalar(text)),
        }
    }
}

/// A spelling that is the same for equal scalars, such as `7`, `7.0` and `"7"`.
fn canonical(scalar: &str) -> String {
    if scalar.starts_with('"') {
        return serde_json::from_str(scalar).unwrap_or_else(|_| scalar.to_owned());
    }
    match scalar.parse::<f64>() {
        Ok(0.0) => "0".to_owned(),
        Ok(float) if scalar.contains(['.', 'e', 'E']) && float.fract() == 0.0 => format!("{float:.0}"),
        Ok(float) if scalar.contains(['.', 'e', 'E']) => float.to_string(),
        _ => scalar.to_owned(),
    }
}

/// A hash that is the same for equal values, whatever their order and spelling.
fn fingerprint(text: &str, depth: usize) -> blake3::Hash {
    let (tag, mut parts): (u8, Vec<[u8; 32]>) = match Json::parse(text, depth) {
        Json::Empty => (0, Vec::new()),
        Json::Scalar(scalar) => return blake3::hash(canonical(scalar).as_bytes()),
        Json::Array(items) => (1, items.iter().map(|item| fingerprint(item, depth + 1).into()).collect()),
        Json::Object(fields) => {
            let field = |(key, value): (&String, &&str)| {
                blake3::keyed_hash(fingerprint(value, depth + 1).as_bytes(), key.as_bytes()).into()
            };
            (2, fields.iter().map(field).collect())
        }
    };
    parts.sort_unstable();
    blake3::keyed_hash(&[tag; 32], parts.as_flattened())
}

/// Calls `visit` with the hash of each scalar and empty container. With `keys`, it also gets the keys of objects.
fn leaves(text: &str, depth: usize, keys: bool, visit: &mut dyn FnMut(u64)) {
    match Json::parse(text, depth) {
        Json::Empty => visit(0),
        Json::Scalar(scalar) => visit(FxBuildHasher.hash_one(canonical(scalar))),
        Json::Array(items) => items.iter().for_each(|item| leaves(item, depth + 1, keys, visit)),
        Json::Object(fields) => {
            for (key, value) in fields {
                // In a set that is written as an object, the keys are the data.
                if keys || matches!(value, "{}" | "null") {
                    visit(FxBuildHasher.hash_one(key));
                }
                leaves(value, depth + 1, keys, visit);
            }
        }
    }
}

#[derive(Default)]
struct Comparison<'a> {
    losses: Vec<Loss>,
    /// Values that are no longer in their place, and may have moved.
    displaced: Vec<(Loss, &'a str)>,
    /// Values in places that only the second state has.
    added: Vec<&'a str>,
}

impl<'a> Comparison<'a> {
    fn of(before: &'a str, after: &'a str, depth: usize) -> Vec<Loss> {
        let mut comparison = Comparison::default();
        comparison.compare("", before, after, depth);
        let Comparison { mut losses, displaced, added } = comparison;
        let mut available = FxHashMap::<u64, usize>::default();
        for value in added.iter().filter(|_| !displaced.is_empty()) {
            leaves(value, depth, true, &mut |leaf| *available.entry(leaf).or_default() += 1);
        }
        for (loss, value) in displaced {
            let mut has_moved = true;
            leaves(value, depth, false, &mut |leaf| match available.get_mut(&leaf) {
                Some(count @ 1..) => *count -= 1,
                _ => has_moved = false,
            });
            losses.extend((!has_moved).then_some(loss));
        }
        losses
    }

    fn compare(&mut self, path: &str, before: &'a str, after: &'a str, depth: usize) {
        if before == after {
            return;
        }
        let changed = |is_rounding| Loss {
            path: path.to_owned(),
            description: format!("changes from {} to {}", quote(before), quote(after)),
            is_rounding,
        };
        match (Json::parse(before, depth), Json::parse(after, depth)) {
            (Json::Empty, Json::Empty) => {}
            // A container may gain members, but `null` in place of a scalar is a value.
            (Json::Empty, Json::Array(_) | Json::Object(_)) => self.added.push(after),
            (Json::Scalar(one), Json::Scalar(other)) if canonical(one) == canonical(other) => {}
            (Json::Scalar(one), Json::Scalar(other)) => {
                let as_float = one.parse::<f64>().ok();
                self.losses.push(changed(as_float.is_some() && as_float == other.parse().ok()));
            }
            (Json::Object(fields), Json::Object(others)) => self.compare_objects(path, fields, others, depth),
            (Json::Object(fields), Json::Empty) => self.compare_objects(path, fields, BTreeMap::new(), depth),
            (Json::Array(items), Json::Array(others)) => self.compare_arrays(path, &items, &others, depth),
            _ => {
                self.displaced.push((changed(false), before));
                self.added.push(after);
            }
        }
    }

    fn compare_objects(
        &mut self,
        path: &str,
        fields: BTreeMap<String, &'a str>,
        mut others: BTreeMap<String, &'a str>,
        depth: usize,
    ) {
        for (key, value) in fields {
            match others.remove(&key) {
                Some(other) if other == value => {}
                Some(other) => self.compare(&format!("{path}.{key}"), value, other, depth + 1),
                None => self.displaced.push((dropped(format!("{path}.{key}"), value), value)),
            }
        }
        self.added.extend(others.into_values());
    }

    fn compare_arrays(&mut self, path: &str, items: &[&'a str], others: &[&'a str], depth: usize) {
        let contains = |item, other| Comparison::of(item, other, depth + 1).is_empty();
        // The elements of the second array that have no counterpart yet, by their fingerprint.
        let mut unused = FxHashMap::<blake3::Hash, Vec<usize>>::default();
        let is_in_place = |index: usize| items.get(index).is_some_and(|item| others.get(index) == Some(item));
        for index in (0..others.len()).rev().filter(|index| !is_in_place(*index)) {
            unused.entry(fingerprint(others[index], depth + 1)).or_default().push(index);
        }
        let mut unmatched: Vec<usize> = (0..items.len()).filter(|index| !is_in_place(*index)).collect();
        unmatched.retain(|index| {
            unused.get_mut(&fingerprint(items[*index], depth + 1)).and_then(Vec::pop).is_none()
        });
        let mut unused: std::collections::BTreeSet<usize> = unused.into_values().flatten().collect();
        let mut budget = MAX_SEARCH;
        // An element that has gained a field has another fingerprint. It is usually at the same index.
        for index in unmatched {
            let (item, path) = (items[index], format!("{path}[{index}]"));
            let in_place = unused.contains(&index).then(|| Comparison::of(item, others[index], depth + 1));
            let is_searched = in_place.as_ref().is_none_or(|losses| !losses.is_empty());
            let limit = if is_searched && item.starts_with(['{', '[']) { budget } else { 0 };
            let candidates = unused.iter().copied().filter(|other| *other != index).take(limit);
            let found = candidates.inspect(|_| budget -= 1).find(|other| contains(item, others[*other]));
            unused.remove(&found.unwrap_or(index));
            match (found, in_place) {
                (Some(_), _) => {}
                (None, Some(losses)) => self.losses.extend(
                    losses.into_iter().map(|loss| Loss { path: format!("{path}{}", loss.path), ..loss }),
                ),
                (None, None) => self.losses.push(dropped(path, item)),
            }
        }
    }
}

fn dropped(path: String, value: &str) -> Loss {
    Loss { path, description: format!("is dropped (it holds {})", quote(value)), is_rounding: false }
}

#[cfg(test)]
mod tests {
    use super::losses;

    fn lost(before: &str, after: &str) -> Vec<String> {
        losses(before.as_bytes(), after.as_bytes()).unwrap().iter().map(ToString::to_string).collect()
    }

    #[test]
    fn harmless_differences_lose_nothing() {
        for (before, after) in [
            (r#"{"a":1}"#, r#"{ "b": 2, "a": 1.0 }"#),
            (r#"{"set":[1,2,3,3]}"#, r#"{"set":[3,1,3,2]}"#),
            (r#"{"a":null,"b":[],"c":{}}"#, r#"{"a":[],"b":null,"c":{"new":0}}"#),
            (r#"[{"id":1},{"id":2}]"#, r#"[{"id":2,"new":0},{"id":1,"new":0}]"#),
            (r#"{"total":7}"#, r#"{"sum":7}"#),
            (r#"{"total":7}"#, r#"{"stats":{"total":7}}"#),
            (r#"{"seen":[1,2]}"#, r#"{"seen":{"1":true,"2":true}}"#),
            (r#"{"text":"\u00e9","big":1e21}"#, r#"{"text":"é","big":1000000000000000000000}"#),
        ] {
            assert_eq!(lost(before, after), [""; 0], "{before} to {after}");
        }
    }

    #[test]
    fn each_loss_is_named_by_its_path() {
        for (before, after, loss) in [
            (r#"{"total":7}"#, r#"{"sum":0}"#, "`total` is dropped (it holds 7)"),
            (r#"{"a":{"b":1,"c":0}}"#, r#"{"a":{"b":1}}"#, "`a.c` is dropped (it holds 0)"),
            (r#"{"n":7}"#, r#"{"n":0,"limit":7}"#, "`n` changes from 7 to 0"),
            (r#"{"log":[1,1]}"#, r#"{"log":[1]}"#, "`log[1]` is dropped (it holds 1)"),
            (r#"{"log":[1]}"#, r#"{"log":null}"#, "`log` changes from [1] to null"),
            (r#"{"seen":{"1":{}}}"#, r#"{"seen":{}}"#, "`seen.1` is dropped (it holds {})"),
            (r#"{"seen":{"1":{}}}"#, r#"{"known":{}}"#, r#"`seen` is dropped (it holds {"1":{}})"#),
            (r#"[{"id":1,"v":5}]"#, r#"[{"id":1}]"#, "`[0].v` is dropped (it holds 5)"),
            (
                "9007199254740993",
                "9007199254740992.0",
                "the state changes from 9007199254740993 to 9007199254740992.0",
            ),
        ] {
            assert_eq!(lost(before, after), [loss], "{before} to {after}");
        }
    }

    #[test]
    fn deep_nesting_does_not_overflow_the_stack() {
        let nested = |leaf: &str| "[".repeat(10_000) + leaf + &"]".repeat(10_000);
        assert!(lost(&nested("1"), &nested("1")).is_empty());
        assert_eq!(lost(&nested("1"), &nested("2")).len(), 1);
    }
}
