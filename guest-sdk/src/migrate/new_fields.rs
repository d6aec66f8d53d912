//! Adds the new fields of a state, with their initial values, to the JSON that a predecessor saved.
//!
//! A key that only the initial state has need not be a new field. It can be a deleted map entry, another
//! variant of an enum, or a value that `skip_serializing_if` left out. The state's own serde code decides: a
//! key is a new field only if the state cannot be read without it, or has it again after a round trip.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde_json::value::RawValue;

use super::outline::{Outline, contents};

/// Deserializes a state and serializes it again. It is not generic, so this module is compiled once for all
/// plugins.
pub(super) type RoundTrip<'f> = &'f dyn Fn(&str) -> serde_json::Result<String>;

/// A member that the initial state has and the saved state lacks.
struct Gap<'t> {
    /// The path of the object that lacks the member.
    parent: Vec<&'t str>,
    /// The saved state's object at `parent`.
    object: &'t Outline<'t>,
    key: &'t str,
    initial: &'t str,
}

/// Returns `saved` with the new fields of `initial`. Any other mismatch is left for the deserializer to
/// report.
pub(super) fn complete<'s>(
    saved: &'s str,
    initial: &str,
    round_trip: RoundTrip<'_>,
    warn: &mut dyn FnMut(String),
) -> Result<Cow<'s, str>, String> {
    let unchanged = Ok(Cow::Borrowed(saved));
    let Some(initial) = Outline::of(initial, None).filter(Outline::is_object) else { return unchanged };
    let Some(outline) = Outline::of(saved, Some(&initial)) else { return unchanged };
    let mut objects = Vec::new();
    find_gaps(&initial, &outline, &[], &mut objects);
    if objects.len().saturating_mul(initial.text.len()) < saved.len() {
        objects.retain(|gaps| may_be_fields(&initial, gaps, round_trip));
    }
    let gaps: Vec<_> = objects.iter().flatten().collect();
    if gaps.is_empty() {
        return unchanged;
    }
    let mut completion = Completion { saved, round_trip, required: Vec::new() };
    let reloaded = completion.add_required(&gaps);
    let reloaded = reloaded.as_deref().and_then(|text| Outline::of(text, Some(&initial)));
    let mut optional = Vec::new();
    for gap in gaps {
        if let Some(object) = reloaded.as_ref().and_then(|state| state.get(&gap.parent))
            && completion.replaces_default(gap, object, warn)?
        {
            optional.push(gap);
        }
    }
    if !optional.is_empty() && !completion.accepts(&optional) {
        optional.retain(|gap| {
            let is_readable = completion.accepts(&[gap]);
            if !is_readable {
                warn(format!(
                    "{} keeps its serde default, because its value from `init` cannot be read from JSON",
                    gap.name()
                ));
            }
            is_readable
        });
    }
    Ok(completion.text_with(&optional))
}

/// Collects the gaps of each object. It does not enter arrays, because a position does not identify an
/// element.
fn find_gaps<'t>(
    initial: &Outline<'t>,
    saved: &'t Outline<'t>,
    path: &[&'t str],
    objects: &mut Vec<Vec<Gap<'t>>>,
) {
    if !saved.is_object() {
        return;
    }
    let mut gaps = Vec::new();
    for (&key, member) in &initial.members {
        match saved.members.get(key) {
            Some(inner) => find_gaps(member, inner, &[path, &[key]].concat(), objects),
            None => gaps.push(Gap { parent: path.to_vec(), object: saved, key, initial: member.text }),
        }
    }
    if !gaps.is_empty() {
        objects.push(gaps);
    }
}

/// Whether any of one object's gaps may be a struct field. It tests this on the small initial state, to avoid
/// a round trip of a large saved state.
fn may_be_fields(initial: &Outline<'_>, gaps: &[Gap<'_>], round_trip: RoundTrip<'_>) -> bool {
    let Gap { parent, object: saved, .. } = &gaps[0];
    let Some(object) = initial.get(parent) else { return true };
    let shared = object.members.iter().filter(|(key, _)| saved.members.contains_key(*key));
    let shared: Vec<_> = shared.map(|(key, value)| format!("\"{key}\":{}", value.text)).collect();
    let (before, after) = (&initial.text[..object.start], &initial.text[object.start + object.text.len()..]);
    match round_trip(&format!("{before}{{{}}}{after}", shared.join(","))) {
        Ok(text) => Outline::of(&text, Some(initial))
            .is_none_or(|state| state.get(parent).is_none_or(|object| object.members.len() > shared.len())),
        // A syntax error means that the removed key was an enum's variant, which is not a field.
        Err(error) => !error.is_syntax(),
    }
}

/// A saved state, and the fields without which it cannot be read.
struct Completion<'s, 't> {
    saved: &'s str,
    round_trip: RoundTrip<'t>,
    required: Vec<&'t Gap<'t>>,
}

impl<'s, 't> Completion<'s, 't> {
    /// Adds the fields that have no serde default. Returns the state after a round trip, if it is then
    /// readable.
    fn add_required(&mut self, gaps: &[&'t Gap<'t>]) -> Option<String> {
        let mut ambiguous = Vec::new();
        let mut reloaded = loop {
            let error = match (self.round_trip)(&self.text_with(&[])) {
                Ok(text) => break text,
                Err(error) => error.to_string(),
            };
            let (key, _) = error.strip_prefix("missing field `")?.split_once('`')?;
            let named: Vec<_> = gaps.iter().copied().filter(|gap| gap.key == key).collect();
            if self.is_required(named.first()?) {
                return None;
            }
            self.required.extend(&named);
            if named.len() > 1 {
                ambiguous.extend(named);
            }
        };
        // The error gives a field's name but not its path, so a deleted map entry may have matched too.
        for gap in ambiguous {
            self.required.retain(|other| !std::ptr::eq(*other, gap));
            match (self.round_trip)(&self.text_with(&[])) {
                Ok(text) => reloaded = text,
                Err(_) => self.required.push(gap),
            }
        }
        Some(reloaded)
    }

    /// Whether a gap is a field whose serde default should give way to its initial value. `reloaded` is its
    /// object after a round trip. Fails if a field without a default may have been renamed.
    fn replaces_default(
        &self,
        gap: &Gap<'_>,
        reloaded: &Outline<'_>,
        warn: &mut dyn FnMut(String),
    ) -> Result<bool, String> {
        let Some(value) = reloaded.members.get(gap.key).map(|value| value.text) else { return Ok(false) };
        let is_required = self.is_required(gap);
        let is_settled = if is_required { is_empty(value) } else { value == gap.initial };
        if is_settled {
            return Ok(false);
        }
        let removed = removed_members(gap.object.text, reloaded.text);
        // A field that was read through an alias would now be a duplicate.
        if !is_required && !removed.is_empty() && !self.accepts(&[gap]) {
            return Ok(false);
        }
        // A removed member may be this field's old name. Only empty values need this check, because the host
        // refuses a swap that loses any other.
        let mut empty =
            removed.iter().filter(|(_, old)| is_empty(old.get()) && kind(old.get()) == kind(value));
        if let Some((old, _)) = empty.find(|(key, old)| self.is_ignored(gap, key, old.get())) {
            let problem = format!(
                "{} does not get its value from `init`, because it may be `{old}` renamed; add \
                 `#[serde(alias = \"{old}\")]` if it is, and otherwise remove `{old}` in a separate swap",
                gap.name()
            );
            if is_required {
                return Err(problem);
            }
            warn(problem);
            return Ok(false);
        }
        if !is_required && self.is_explicit(gap, value) {
            warn(format!(
                "{} keeps its explicit serde default, {value:.80}; `init` gives it {:.80}",
                gap.name(),
                gap.initial
            ));
            return Ok(false);
        }
        Ok(!is_required)
    }

    /// Whether the author chose a default: `derive(Default)` gives only empty values and the variants of
    /// enums.
    fn is_explicit(&self, gap: &Gap<'_>, default: &str) -> bool {
        match kind(default) {
            // Distinguish a string from an enum's variant: only a string field accepts "".
            b'"' => {
                !is_empty(default) && self.accepts(&[&Gap { initial: "\"\"", parent: Vec::new(), ..*gap }])
            }
            b'{' => contents(default).any(|token| kind(token) != b'"'),
            _ => !is_empty(default),
        }
    }

    /// Whether the new state ignores a saved member. This adds the member a second time, which serde rejects
    /// if a field reads it.
    fn is_ignored(&self, gap: &Gap<'_>, key: &str, value: &str) -> bool {
        self.accepts(&[&Gap { parent: Vec::new(), object: gap.object, key, initial: value }])
    }

    fn is_required(&self, gap: &Gap<'_>) -> bool {
        self.required.iter().any(|other| std::ptr::eq(*other, gap))
    }

    fn accepts(&self, optional: &[&Gap<'_>]) -> bool {
        (self.round_trip)(&self.text_with(optional)).is_ok()
    }

    /// Returns the saved JSON with the required fields and the `optional` ones inserted.
    fn text_with(&self, optional: &[&Gap<'_>]) -> Cow<'s, str> {
        let mut gaps = [&self.required, optional].concat();
        if gaps.is_empty() {
            return Cow::Borrowed(self.saved);
        }
        gaps.sort_by_key(|gap| gap.object.start);
        let added: usize = gaps.iter().map(|gap| gap.key.len() + gap.initial.len() + "\"\":,".len()).sum();
        let (mut text, mut copied) = (String::with_capacity(self.saved.len() + added), 0);
        for gaps in gaps.chunk_by(|a, b| a.object.start == b.object.start) {
            let inside = gaps[0].object.start + 1;
            text.push_str(&self.saved[copied..inside]);
            text.extend(gaps.iter().flat_map(|gap| ["\"", gap.key, "\":", gap.initial, ","]));
            if self.saved[inside..].trim_ascii_start().starts_with('}') {
                text.pop();
            }
            copied = inside;
        }
        Cow::Owned(text + &self.saved[copied..])
    }
}

impl Gap<'_> {
    fn name(&self) -> String {
        format!("the new field `{}`", [&self.parent[..], &[self.key]].concat().join("."))
    }
}

/// The members of an object that a round trip has dropped.
fn removed_members<'t>(before: &'t str, after: &'t str) -> BTreeMap<String, &'t RawValue> {
    let [mut before, after] =
        [before, after].map(|object| serde_json::from_str::<BTreeMap<_, _>>(object).unwrap_or_default());
    before.retain(|key, _| !after.contains_key(key));
    before
}

fn is_empty(value: &str) -> bool {
    contents(value).next().is_none()
}

/// A byte that is the same for all values of one JSON type.
fn kind(value: &str) -> u8 {
    match value.bytes().next() {
        Some(b't') => b'f',
        Some(b'-' | b'0'..=b'9') | None => b'0',
        Some(first) => first,
    }
}

#[cfg(test)]
mod tests;
