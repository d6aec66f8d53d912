//! The shell's `reset`: builds a state that the new version can load, from the old fields that still fit.
//!
//! The new version decides what fits, because it loads each candidate in a temporary instance. A candidate is a
//! JSON object with old and initial values. A declared state of JavaScript or Python cannot be composed like that,
//! so its SDK gets a list of the fields to reset (`wit/state.md`).

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use glomers_protocol::{HOST, quote};
use glomers_runtime::guest::Saved;
use glomers_runtime::node::shell::{Reload, StateEditor, keeps_data};
use serde_json::value::RawValue;
use serde_json::{Value, json};

type Fields<'a> = BTreeMap<String, &'a RawValue>;

/// One node's reset.
pub(super) struct Reset {
    /// The fields that the user has named.
    named: Vec<String>,
    /// What the editor has reset in its latest call.
    report: Arc<Mutex<Option<String>>>,
}

impl Reset {
    pub fn new(named: &[String]) -> Reset {
        Reset { named: named.to_vec(), report: Arc::default() }
    }

    pub fn editor(&self) -> StateEditor {
        let (named, report) = (self.named.clone(), Arc::clone(&self.report));
        Arc::new(move |saved, reload| {
            let (state, text) = edit(saved, &named, reload)?;
            *report.lock().unwrap_or_else(PoisonError::into_inner) = text;
            Ok(state)
        })
    }

    /// Names what was reset, if anything was.
    pub fn into_report(self) -> Option<String> {
        self.report.lock().unwrap_or_else(PoisonError::into_inner).take()
    }
}

/// Returns the state as the new version saves it, and a description of what was reset.
fn edit(saved: Saved, named: &[String], reload: &mut Reload<'_>) -> Result<(Saved, Option<String>), String> {
    let fresh = reload(None).ok_or("the new plugin cannot start, or cannot save its initial state")?;
    // A conversion goes first. Without one, the old fields are read as those of the new version.
    let saved = (saved.version != fresh.version).then(|| reload(Some(&saved))).flatten().unwrap_or(saved);
    let (Some(old), Some(initial)) = (fields_of(&saved), fields_of(&fresh)) else {
        if !named.is_empty() {
            return Err(
                "the state has no named fields; `reset` alone resets all of it if it does not fit".to_owned()
            );
        }
        let is_whole =
            |loaded: &Saved| loaded.bytes == saved.bytes || keeps_data(&text_of(&saved), &text_of(loaded));
        let kept = reload(Some(&saved)).filter(is_whole);
        return Ok(kept.map_or_else(|| (fresh, Some("the whole state".to_owned())), |loaded| (loaded, None)));
    };
    if let Some(name) = named.iter().find(|name| !old.contains_key(*name) && !initial.contains_key(*name)) {
        return Err(format!("the state has no field `{}`; its fields are {}", quote(name), list(old.keys())));
    }
    let is_declared = match (Trailer::of(&saved), Trailer::of(&fresh)) {
        (Some(own), Some(new)) if own.items[0] == new.items[0] && !new.can_reset() => {
            return Err(format!("this SDK cannot reset a field; run `{HOST} new .` to update it"));
        }
        (own, new) => own.zip(new).is_some_and(|(own, new)| own.items[0] == new.items[0]),
    };
    let mut load_without = |reset: &[&String]| {
        let kept = || old.iter().filter(|(name, _)| !reset.contains(name));
        let bytes = match Trailer::of(&saved).filter(|_| is_declared) {
            Some(trailer) => trailer.with_reset(&saved.bytes, reset),
            None => serde_json::to_vec(&BTreeMap::from_iter(initial.iter().chain(kept()))).ok()?,
        };
        let loaded = reload(Some(&Saved { version: fresh.version, bytes }))?;
        let fields = fields_of(&loaded)?;
        let is_kept = |(name, value): (&String, &&RawValue)| {
            name.starts_with('~') || fields.get(name).is_some_and(|new| keeps_data(value.get(), new.get()))
        };
        kept().all(is_kept).then(|| loaded.clone())
    };
    let mut reset: Vec<_> = old.keys().filter(|name| named.contains(name)).collect();
    let mut state = load_without(&reset);
    if state.is_none() {
        reset = old.keys().collect();
        state = load_without(&reset);
        for name in old.keys().filter(|name| !named.contains(name)) {
            let fewer: Vec<_> = reset.iter().copied().filter(|other| *other != name).collect();
            if let Some(loaded) = load_without(&fewer) {
                (reset, state) = (fewer, Some(loaded));
            }
        }
    }
    let report = (!reset.is_empty()).then(|| list(reset));
    Ok((state.unwrap_or_else(|| fresh.clone()), report))
}

fn text_of(state: &Saved) -> String {
    String::from_utf8_lossy(&state.bytes).into_owned()
}

fn fields_of(state: &Saved) -> Option<Fields<'_>> {
    serde_json::from_slice(&state.bytes).ok()
}

fn list<'a>(names: impl IntoIterator<Item = &'a String>) -> String {
    Vec::from_iter(names.into_iter().map(|name| format!("`{}`", quote(name)))).join(", ")
}

/// The line behind a declared state that describes its types. Its first item is the language, and its last one
/// is the description.
struct Trailer {
    start: usize,
    end: usize,
    items: Vec<Value>,
}

impl Trailer {
    fn of(state: &Saved) -> Option<Trailer> {
        let mut start = state.bytes.trim_ascii_end().len();
        for line in state.bytes[start..].split(|byte| *byte == b'\n') {
            let byte = |bits: &[u8]| bits.iter().fold(0, |byte, bit| byte << 1 | u8::from(*bit == b'\t'));
            let text: Vec<u8> = line.chunks_exact(8).map(byte).collect();
            let items: Vec<Value> = serde_json::from_slice(&text).unwrap_or_default();
            if items.last().is_some_and(|types| types.get("format").is_some()) {
                return Some(Trailer { start, end: start + line.len(), items });
            }
            start += line.len() + 1;
        }
        None
    }

    fn can_reset(&self) -> bool {
        self.items.last().is_some_and(|types| types.get("reset").is_some())
    }

    fn with_reset(mut self, state: &[u8], fields: &[&String]) -> Vec<u8> {
        self.items.last_mut().expect("a trailer describes types")["reset"] = json!(fields);
        let bits = |byte: u8| (0..8).rev().map(move |bit| if byte >> bit & 1 == 1 { b'\t' } else { b' ' });
        let line: Vec<u8> = Value::Array(self.items).to_string().bytes().flat_map(bits).collect();
        [&state[..self.start], &line, &state[self.end..]].concat()
    }
}

#[cfg(test)]
mod tests {
    use serde::{Deserialize, Serialize};

    use super::*;

    #[derive(Default, Serialize, Deserialize)]
    struct State {
        seen: Vec<u64>,
        reads: BTreeMap<String, u64>,
        large: u64,
    }

    fn edited(version: u32, old: &str, named: &[&str]) -> Result<(String, Option<String>), String> {
        let mut reload = |saved: Option<&Saved>| {
            let load =
                |saved: &Saved| serde_json::from_slice(&saved.bytes).ok().filter(|_| saved.version == 1);
            let state: State = saved.map_or(Some(State::default()), load)?;
            Some(Saved { version: 1, bytes: serde_json::to_vec(&state).unwrap() })
        };
        let named = Vec::from_iter(named.iter().map(ToString::to_string));
        edit(Saved { version, bytes: old.into() }, &named, &mut reload)
            .map(|(state, text)| (text_of(&state), text))
    }

    #[test]
    fn only_the_named_fields_and_those_that_do_not_load_are_reset() {
        let kept = r#"{"seen":[1],"reads":{},"large":9007199254740993}"#;
        let empty = r#"{"seen":[],"reads":{},"large":0}"#;
        for (version, old, named, expected, report) in [
            (1, kept, &[][..], kept, None),
            (0, kept, &[], kept, None),
            (1, &*kept.replace("{}", "7"), &[], kept, Some("`reads`")),
            (1, &*kept.replace(r#""reads":{}"#, r#""count":7"#), &[], kept, Some("`count`")),
            (1, &*kept.replace("{}", "7"), &["seen", "large"], empty, Some("`large`, `reads`, `seen`")),
            (1, "[1]", &[], empty, Some("the whole state")),
        ] {
            assert_eq!(
                edited(version, old, named),
                Ok((expected.to_owned(), report.map(str::to_owned))),
                "{old}"
            );
        }
    }

    #[test]
    fn an_unknown_field_resets_nothing() {
        let error = edited(1, r#"{"seen":[1]}"#, &["sen"]).unwrap_err();
        assert_eq!(error, "the state has no field `sen`; its fields are `seen`");
    }
}
