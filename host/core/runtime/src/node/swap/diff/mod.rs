//! Finds the parts of one JSON state that another one lacks.
//!
//! The second state may add fields, reorder arrays (sets have no order), and move a value to a new key.
//! `null`, `[]` and `{}` are alike, because languages disagree about empty containers. Numbers are compared
//! as they are written, so that rounding is visible.

mod digest;
#[cfg(test)]
mod tests;

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::hash::{BuildHasher, Hash};

use glomers_protocol::quote;
use rustc_hash::{FxBuildHasher, FxHashMap, FxHashSet};
use serde_json::value::RawValue;

use self::digest::{Shape, canonical, digest};
use crate::guest::Saved;

/// The prefix that marks a field's name as changing on purpose. Such a field is not compared.
pub const CHANGES: char = '~';

/// The recursion limit. Values that are nested more deeply are compared as text.
const MAX_DEPTH: usize = 128;

/// The limit on comparisons per array, in the search for elements that have both changed and moved.
const MAX_SEARCH: usize = 1 << 18;

/// The maximum number of differences that a message lists.
const MAX_NAMED: usize = 3;

/// A part of the first state that the second one lacks.
pub struct Loss {
    pub path: String,
    description: String,
    /// Whether an integer was rounded to a float, which no plugin does on purpose.
    pub is_rounding: bool,
    /// Whether the value is gone, or has become empty or zero.
    pub is_erasure: bool,
    /// Whether the object key or the array element is missing altogether.
    pub is_dropped: bool,
    pub was_list: bool,
    /// Whether a number has become `null`, or a flag has become false.
    pub clears_mark: bool,
    /// Whether the value in the first state is empty, zero or false.
    pub was_blank: bool,
    /// Whether a new field has the missing value, but would have it anyway.
    pub has_twin: bool,
}

impl Loss {
    /// Whether the value was replaced by another, as opposed to erased or rounded.
    pub fn is_replacement(&self) -> bool {
        !self.is_erasure && !self.is_rounding
    }
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.path.strip_prefix('.').unwrap_or(&self.path) {
            "" => write!(f, "the state {}", self.description),
            path => write!(f, "`{}` {}", quote(path), self.description),
        }
    }
}

/// The value that each new field has if nothing is loaded into it, by the field's name.
pub type Defaults<'a> = BTreeMap<String, &'a str>;

/// The text of a JSON value, if the bytes are one.
pub fn text_of(bytes: &[u8]) -> Option<&str> {
    serde_json::from_slice::<&RawValue>(bytes).ok().map(RawValue::get)
}

/// Returns the parts of `before` that `after` lacks, and whether any value counts as moved to a new field. A
/// field's default is no evidence of a move. Both texts must be valid JSON.
pub fn compare(before: &str, after: &str, defaults: &Defaults<'_>) -> (Vec<Loss>, bool) {
    let moves = Moves { defaults: Some(defaults), has_any: Cell::new(false) };
    (Comparison::of(before, after, 0, &moves), moves.has_any.get())
}

/// Returns the parts of `before` that `after` lacks, or `None` if either is not JSON.
pub fn losses(before: &[u8], after: &[u8]) -> Option<Vec<Loss>> {
    Some(compare(text_of(before)?, text_of(after)?, &Defaults::new()).0)
}

/// Like [`losses`], but a value that has moved to another field counts too.
pub fn differences(before: &[u8], after: &[u8]) -> Option<Vec<Loss>> {
    let moves = Moves { defaults: None, has_any: Cell::new(false) };
    Some(Comparison::of(text_of(before)?, text_of(after)?, 0, &moves))
}

pub fn lost(before: &Saved, after: &Saved) -> Vec<Loss> {
    losses(&before.bytes, &after.bytes).unwrap_or_default()
}

pub fn lost_paths(before: &Saved, after: &Saved) -> FxHashSet<String> {
    lost(before, after).into_iter().map(|loss| loss.path).collect()
}

/// Whether one JSON text has all the data of an earlier one, by the rules of a swap.
pub fn keeps_data(before: &str, after: &str) -> bool {
    losses(before.as_bytes(), after.as_bytes()).is_some_and(|losses| losses.is_empty())
}

/// Whether the bytes differ only in their order, as those of a hash table can.
pub fn is_permutation(one: &[u8], other: &[u8]) -> bool {
    let counts = |bytes: &[u8]| {
        let mut counts = [0usize; 256];
        bytes.iter().for_each(|byte| counts[usize::from(*byte)] += 1);
        counts
    };
    one.len() == other.len() && counts(one) == counts(other)
}

/// Names the first few items.
pub fn list(items: &[impl ToString]) -> String {
    let named = items.iter().take(MAX_NAMED).map(ToString::to_string);
    Vec::from_iter(named.chain((items.len() > MAX_NAMED).then(|| "and more".to_owned()))).join(", ")
}

/// Cuts a path off before its first array index: `.log[3].id` becomes `.log`.
pub fn container(path: &str) -> &str {
    path.split_once('[').map_or(path, |(array, _)| array)
}

/// The last key of a path.
pub fn last_key(path: &str) -> &str {
    path.rsplit('.').next().unwrap_or(path)
}

/// Whether `path` is `outer`, or lies inside it.
pub fn contains(outer: &str, path: &str) -> bool {
    path.strip_prefix(outer).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}

/// The keys of a state that is an object.
pub fn top_level_keys(bytes: &[u8]) -> BTreeSet<String> {
    serde_json::from_slice::<BTreeMap<String, &RawValue>>(bytes).unwrap_or_default().into_keys().collect()
}

/// A summary of all values that one key has, anywhere in a state.
pub struct Field<'a> {
    pub first: &'a str,
    pub is_varied: bool,
    /// Whether any of the values is not empty, zero or false.
    pub has_data: bool,
    /// A hash of the values that does not depend on their order.
    pub digest: u64,
}

/// Summarizes the keys of all objects in these values, at any depth.
pub fn fields<'a>(values: impl IntoIterator<Item = &'a str>) -> BTreeMap<String, Field<'a>> {
    let (mut fields, mut pending) = (BTreeMap::new(), Vec::from_iter(values.into_iter().map(|it| (it, 0))));
    while let Some((text, depth)) = pending.pop() {
        match Json::parse(text, depth) {
            Json::Empty | Json::Scalar(_) => {}
            Json::Array(items) => pending.extend(items.into_iter().map(|item| (item, depth + 1))),
            Json::Object(members) => {
                for (key, first) in members {
                    let field = fields.entry(key).or_insert(Field {
                        first,
                        is_varied: false,
                        has_data: false,
                        digest: 0,
                    });
                    field.is_varied |= field.first != first;
                    field.has_data = field.has_data || !is_blank(first) && first != "false";
                    field.digest = field.digest.wrapping_add(FxBuildHasher.hash_one(first));
                    pending.push((first, depth + 1));
                }
            }
        }
    }
    fields
}

/// One level of a JSON value. Members stay text until they are needed.
pub enum Json<'a> {
    Empty,
    Scalar(&'a str),
    Array(Vec<&'a str>),
    Object(BTreeMap<String, &'a str>),
}

impl<'a> Json<'a> {
    pub fn parse(text: &'a str, depth: usize) -> Json<'a> {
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

/// Pairs elements of `items` with elements of `others` that have the same fingerprint, and removes their
/// indices from `unmatched` and `unused`.
fn remove_pairs<'a, F: Eq + Hash>(
    (items, unmatched): (&[&'a str], &mut Vec<usize>),
    (others, unused): (&[&'a str], &mut BTreeSet<usize>),
    fingerprint: impl Fn(&'a str) -> F,
) {
    let mut by_fingerprint = FxHashMap::<F, Vec<usize>>::default();
    for index in unused.iter().rev() {
        by_fingerprint.entry(fingerprint(others[*index])).or_default().push(*index);
    }
    unmatched.retain(|index| {
        let other = by_fingerprint.get_mut(&fingerprint(items[*index])).and_then(Vec::pop);
        other.is_none_or(|other| !unused.remove(&other))
    });
}

/// Maps the index of an element of `items` to that of an element of `others`, if no third has their fingerprint.
fn only_twins<'a>(
    (items, unmatched): (&[&'a str], &[usize]),
    (others, unused): (&[&'a str], &BTreeSet<usize>),
    fingerprint: impl Fn(&'a str) -> u64,
) -> FxHashMap<usize, usize> {
    let mut groups = FxHashMap::<u64, [Vec<usize>; 2]>::default();
    unmatched.iter().for_each(|index| groups.entry(fingerprint(items[*index])).or_default()[0].push(*index));
    unused.iter().for_each(|index| groups.entry(fingerprint(others[*index])).or_default()[1].push(*index));
    let pairs = groups.into_values().filter(|group| group.iter().all(|side| side.len() == 1));
    pairs.map(|[item, other]| (item[0], other[0])).collect()
}

/// Calls `visit` with the hash of each scalar and empty container. With `keys`, it also gets the keys of
/// objects.
fn leaves(text: &str, depth: usize, keys: bool, visit: &mut dyn FnMut(u64)) {
    match Json::parse(text, depth) {
        Json::Empty => visit(0),
        Json::Scalar(scalar) => visit(FxBuildHasher.hash_one(&*canonical(scalar))),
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

struct Moves<'a> {
    /// `None` if no value may move.
    defaults: Option<&'a Defaults<'a>>,
    has_any: Cell<bool>,
}

struct Comparison<'a> {
    losses: Vec<Loss>,
    /// Values of the first state that are missing at their paths. They are not lost if they appear in
    /// `added`.
    displaced: Vec<(Loss, &'a str)>,
    /// The keys that only the second state has, or that have another type there, with their values.
    added: Vec<(String, &'a str)>,
    moves: &'a Moves<'a>,
}

impl<'a> Comparison<'a> {
    fn of(before: &'a str, after: &'a str, depth: usize, moves: &'a Moves<'a>) -> Vec<Loss> {
        let mut comparison =
            Comparison { losses: Vec::new(), displaced: Vec::new(), added: Vec::new(), moves };
        comparison.compare("", before, after, depth);
        let Comparison { mut losses, displaced, added, .. } = comparison;
        let Some(defaults) = moves.defaults else {
            losses.extend(displaced.into_iter().map(|(loss, _)| loss));
            return losses;
        };
        // How often each value is in the new fields, and how often it would be there anyway.
        let mut counts = FxHashMap::<u64, [usize; 2]>::default();
        for (key, value) in added.iter().filter(|_| !displaced.is_empty()) {
            leaves(value, depth, true, &mut |leaf| counts.entry(leaf).or_default()[0] += 1);
            if let Some(default) = defaults.get(key) {
                leaves(default, depth, true, &mut |leaf| counts.entry(leaf).or_default()[1] += 1);
            }
        }
        for (loss, value) in displaced {
            let (mut has_twin, mut has_moved) = (true, true);
            leaves(value, depth, false, &mut |leaf| {
                let [count, by_default] = counts.entry(leaf).or_default();
                (has_twin, has_moved) = (has_twin && *count > 0, has_moved && count > by_default);
                *count = count.saturating_sub(1);
            });
            moves.has_any.set(moves.has_any.get() || has_moved);
            losses.extend((!has_moved).then_some(Loss { has_twin, ..loss }));
        }
        losses
    }

    fn compare(&mut self, path: &str, before: &'a str, after: &'a str, depth: usize) {
        // A reordered value keeps its length, so most others cost no digest.
        if before.len() == after.len()
            && (before == after || digest(before, depth, None) == digest(after, depth, None))
        {
            return;
        }
        let changed = |is_rounding| Loss {
            path: path.to_owned(),
            description: format!("changes from {} to {}", quote(before), quote(after)),
            is_rounding,
            is_dropped: false,
            was_list: before.starts_with('['),
            is_erasure: is_blank(after) && !is_blank(before),
            clears_mark: after == "null" && before.parse::<f64>().is_ok()
                || (before, after) == ("true", "false"),
            was_blank: before == "false" || is_blank(before),
            has_twin: false,
        };
        match (Json::parse(before, depth), Json::parse(after, depth)) {
            (Json::Empty, Json::Empty) => {}
            // An empty container may gain members. A `null` that becomes a scalar is a change, which the last
            // arm handles.
            (Json::Empty, Json::Array(_) | Json::Object(_)) => {
                self.added.push((last_key(path).to_owned(), after))
            }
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
                self.added.push((last_key(path).to_owned(), after));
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
                _ if key.starts_with(CHANGES) => {}
                // The new version may have added the prefix that exempts this field.
                None if others.remove(&format!("{CHANGES}{key}")).is_some() => {}
                Some(other) => self.compare(&format!("{path}.{key}"), value, other, depth + 1),
                None => self.displaced.push((dropped(format!("{path}.{key}"), value), value)),
            }
        }
        self.added.extend(others);
    }

    fn compare_arrays(&mut self, path: &str, items: &[&'a str], others: &[&'a str], depth: usize) {
        let moves = self.moves;
        let losses_of = |item, other| Comparison::of(item, other, depth + 1, moves);
        let contains = |item, other| losses_of(item, other).is_empty();
        let is_in_place = |index: usize| items.get(index).is_some_and(|item| others.get(index) == Some(item));
        // The elements of each array that have no counterpart yet.
        let mut unmatched: Vec<usize> = (0..items.len()).filter(|index| !is_in_place(*index)).collect();
        let mut unused: BTreeSet<usize> = (0..others.len()).filter(|index| !is_in_place(*index)).collect();
        // First pair the elements with identical text. That is cheap, and handles a reordered hash set.
        remove_pairs((items, &mut unmatched), (others, &mut unused), |text| text);
        if unmatched.is_empty() {
            return;
        }
        // Then pair by digest. It ignores the keys that only the second array has, so elements that have gained
        // a field still match.
        let mut shape = Shape::of(unmatched.iter().map(|index| items[*index]), depth + 1);
        remove_pairs((items, &mut unmatched), (others, &mut unused), |text| {
            digest(text, depth + 1, Some(&shape))
        });
        // An element that has lost or renamed a field is recognized by its other fields.
        let has_lost_keys = shape.intersect(&Shape::of(unused.iter().map(|index| others[*index]), depth + 1));
        let twins = match has_lost_keys {
            true => only_twins((items, &unmatched), (others, &unused), |text| {
                digest(text, depth + 1, Some(&shape))
            }),
            false => FxHashMap::default(),
        };
        twins.values().for_each(|other| _ = unused.remove(other));
        let mut budget = MAX_SEARCH;
        // An element that has changed in another way is usually at the same index.
        for index in unmatched {
            let (item, path, twin) = (items[index], format!("{path}[{index}]"), twins.get(&index));
            let in_place = twin.or(unused.get(&index)).map(|other| losses_of(item, others[*other]));
            let is_searched = twin.is_none() && in_place.as_ref().is_none_or(|losses| !losses.is_empty());
            let limit = if is_searched && item.starts_with(['{', '[']) { budget } else { 0 };
            let candidates = unused.iter().copied().filter(|other| *other != index).take(limit);
            let found = candidates.inspect(|_| budget -= 1).find(|other| contains(item, others[*other]));
            unused.remove(twin.unwrap_or(&found.unwrap_or(index)));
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

/// Whether a value is empty or zero.
pub fn is_blank(text: &str) -> bool {
    match text.strip_prefix(['[', '{']) {
        Some(members) => members.trim_start().len() == 1,
        None => text == "null" || matches!(&*canonical(text), "" | "0"),
    }
}

fn dropped(path: String, value: &str) -> Loss {
    let description = format!("is dropped (it holds {})", quote(value));
    let was_blank = value == "false" || is_blank(value);
    Loss {
        path,
        description,
        is_rounding: false,
        is_erasure: true,
        is_dropped: true,
        was_list: value.starts_with('['),
        clears_mark: false,
        was_blank,
        has_twin: false,
    }
}
