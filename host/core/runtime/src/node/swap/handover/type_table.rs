//! Finds what a successor loses because it reads only the JSON of a declared state (`wit/state.md`), such as
//! the fact that two fields hold one object.

use glomers_protocol::excerpt;
use serde_json::Value;

const MAX_CAVEAT_CHARS: usize = 300;

/// Describes the loss, if the successor that saved `resaved` does not use the same kind of table.
pub(super) fn unread(saved: &[u8], resaved: &[u8]) -> Option<String> {
    let (language, types) = types_of(saved)?;
    let caveat = excerpt(types.get("caveat")?.as_str()?, MAX_CAVEAT_CHARS);
    types_of(resaved).is_none_or(|(own, _)| own != language).then(|| {
        format!(
            "the new plugin would lose state: {caveat}, which only `node.state` in the same language can take \
             over. First swap to a version whose state does not need that"
        )
    })
}

/// Returns the language's tag and the description of the types, from a line of blanks behind the JSON.
fn types_of(state: &[u8]) -> Option<(Value, Value)> {
    state[state.trim_ascii_end().len()..].split(|byte| *byte == b'\n').find_map(|line| {
        let byte = |bits: &[u8]| bits.iter().fold(0, |byte, bit| byte << 1 | u8::from(*bit == b'\t'));
        let text: Vec<u8> = line.chunks_exact(8).map(byte).collect();
        let mut items: Vec<Value> = serde_json::from_slice(&text).ok()?;
        let types = items.pop().filter(|types| types.get("format").is_some())?;
        Some((items.into_iter().next()?, types))
    })
}
