//! Nesting limits. A client's request is parsed with serde_json's limit of 128 levels. Records and peer
//! messages wrap such values in further levels, so they get a higher limit: an accepted value must be
//! readable again.

use serde::de::DeserializeOwned;

use super::tokens::tokens;

/// The nesting limit for stored records and peer messages. It allows 32 levels around a client's value, and
/// still fits a guest's 128 KiB stack.
const MAX_WRAPPED_DEPTH: usize = 160;

/// Whether arrays and objects are nested more than `limit` deep.
pub(super) fn exceeds(text: &str, limit: usize) -> bool {
    let mut depth = 0_usize;
    text.len() > limit
        && tokens(text).any(|token| {
            match token {
                "[" | "{" => depth += 1,
                "]" | "}" => depth = depth.saturating_sub(1),
                _ => {}
            }
            depth > limit
        })
}

/// Whether a text can safely be parsed without serde_json's own limit.
pub(crate) fn fits_stack(text: &str) -> bool {
    !exceeds(text, MAX_WRAPPED_DEPTH)
}

/// Parses a value that a plugin has stored.
pub(crate) fn from_stored<T: DeserializeOwned>(text: &str) -> serde_json::Result<T> {
    let parse = |is_unlimited| {
        let mut json = serde_json::Deserializer::from_str(text);
        if is_unlimited {
            json.disable_recursion_limit();
        }
        let value = T::deserialize(&mut json)?;
        json.end().map(|()| value)
    };
    parse(false).or_else(|error| if fits_stack(text) { parse(true) } else { Err(error) })
}
