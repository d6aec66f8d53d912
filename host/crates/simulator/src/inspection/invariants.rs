//! Checks invariants during a run. Each one sees only the state fields that it reads, and is evaluated only
//! when they change.

use std::collections::BTreeSet;

use glomers_protocol::json::{Member, scan_object};
use serde_json::Value;
use smallvec::SmallVec;

use super::Invariant;
use super::condition::Seen;

/// The invariants of a run that have held so far.
pub(crate) struct Checker<'t> {
    names: &'t [String],
    watches: Vec<Watch<'t>>,
    buffer: String,
}

struct Watch<'t> {
    invariant: &'t Invariant,
    /// The invariant's latest view of each node's state.
    views: Vec<Option<View>>,
    has_changed: bool,
}

/// The fields of a state that one invariant reads.
struct View {
    text: String,
    /// `text` as a CEL value, parsed on first use.
    seen: Option<Seen>,
}

/// Parses a node's state. Text that serde_json rejects, for example as too deep, becomes a JSON string.
pub(crate) fn parse(state: &str) -> Value {
    serde_json::from_str(state).unwrap_or_else(|_| Value::from(state))
}

/// Copies a JSON object to `out`, keeping only the members named in `fields`.
fn project(object: &str, members: &[Member<'_>], fields: &BTreeSet<String>, out: &mut String) {
    out.clear();
    out.push('{');
    for member in members.iter().filter(|member| fields.iter().any(|field| member.key.is(field))) {
        out.extend([if out.len() > 1 { "," } else { "" }, &object[member.span.clone()]]);
    }
    out.push('}');
}

impl<'t> Checker<'t> {
    pub fn new(invariants: &'t [Invariant], names: &'t [String]) -> Checker<'t> {
        let views = || names.iter().map(|_| None).collect();
        let watch = |invariant| Watch { invariant, views: views(), has_changed: false };
        Checker { names, watches: invariants.iter().map(watch).collect(), buffer: String::new() }
    }

    /// Records a node's new state, and marks the invariants whose input has changed.
    pub fn update(&mut self, node: usize, state: Option<&str>) {
        let mut members = SmallVec::<[_; 16]>::new();
        let object = state.filter(|text| scan_object(text, |member| members.push(member)).is_ok());
        for Watch { invariant, views, has_changed } in &mut self.watches {
            let projection = object.zip(invariant.condition.fields()).map(|(object, fields)| {
                project(object, &members, fields, &mut self.buffer);
                self.buffer.as_str()
            });
            let text = projection.or(state);
            if text != views[node].as_ref().map(|view| view.text.as_str()) {
                (views[node], *has_changed) =
                    (text.map(|text| View { text: text.to_owned(), seen: None }), true);
            }
        }
    }

    /// Returns the invariants that are now false or cannot be evaluated, the latter with their error. They
    /// are not checked again.
    pub fn check(&mut self, seconds: f64) -> Vec<(&'t Invariant, Option<String>)> {
        let mut failed = Vec::new();
        self.watches.retain_mut(|watch| {
            let outcome = if std::mem::take(&mut watch.has_changed) {
                watch.holds(self.names, seconds)
            } else {
                Ok(true)
            };
            let holds = outcome == Ok(true);
            failed.extend((!holds).then(|| (watch.invariant, outcome.err())));
            holds
        });
        failed
    }
}

impl Watch<'_> {
    fn holds(&mut self, names: &[String], seconds: f64) -> Result<bool, String> {
        let (condition, mut hasher) = (&self.invariant.condition, blake3::Hasher::new());
        let input = condition.fields().map(|_| {
            for (name, view) in names.iter().zip(&self.views) {
                let Some(View { text, .. }) = view else { continue };
                // NUL is a safe separator, because neither JSON nor a node name contains it.
                hasher.update(name.as_bytes()).update(&[0]).update(text.as_bytes()).update(&[0]);
            }
            hasher.finalize()
        });
        condition.memoized(input, || {
            let seen = names.iter().zip(&mut self.views).filter_map(|(name, view)| {
                let View { text, seen } = view.as_mut()?;
                Some(&*seen.get_or_insert_with(|| Seen::new(name, &parse(text))))
            });
            condition.holds(seen, seconds)
        })
    }
}
