//! Finds the members of a JSON object in its text, sixteen bytes at a time. It assumes that the text is valid
//! JSON, and makes only the checks that its own correctness needs.

use std::fmt;

/// Signals that the full parser must read the body. That parser can also report what is wrong with it.
#[derive(Debug)]
pub(super) struct NeedsSlowPath;

impl fmt::Display for NeedsSlowPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the body is unusual")
    }
}

impl std::error::Error for NeedsSlowPath {}

/// A cursor over the members of a JSON object.
#[derive(Clone)]
pub(super) struct Members<'de> {
    text: &'de str,
    at: usize,
}

/// The position of a key (without its quotes) or of a value.
#[derive(Clone, Copy)]
pub(super) struct Span {
    pub(super) start: usize,
    pub(super) end: usize,
}

impl<'de> Members<'de> {
    pub(super) fn of(object: &'de str) -> Result<Members<'de>, NeedsSlowPath> {
        let at = after_space(object.as_bytes(), 0);
        if object.as_bytes().get(at) != Some(&b'{') {
            return Err(NeedsSlowPath);
        }
        Ok(Members { text: object, at: at + 1 })
    }

    /// The next key and its value.
    #[inline(always)]
    pub(super) fn next(&mut self) -> Result<Option<(Span, Span)>, NeedsSlowPath> {
        let bytes = self.text.as_bytes();
        let mut at = after_space(bytes, self.at);
        if bytes.get(at) == Some(&b',') {
            at = after_space(bytes, at + 1);
        }
        match bytes.get(at) {
            Some(b'"') => at += 1,
            Some(b'}') => return Ok(None),
            _ => return Err(NeedsSlowPath),
        }
        let key = Span { start: at, end: quote_or_escape(bytes, at)? };
        // If the search stopped at a backslash, the key has an escape, which only the slow path decodes.
        if bytes.get(key.end) != Some(&b'"') {
            return Err(NeedsSlowPath);
        }
        at = after_space(bytes, key.end + 1);
        if bytes.get(at) != Some(&b':') {
            return Err(NeedsSlowPath);
        }
        let start = after_space(bytes, at + 1);
        let end = match bytes.get(start) {
            Some(b'"') => after_string(bytes, start)?,
            Some(b'{' | b'[') => after_brackets(bytes, start)?,
            _ => after_word(bytes, start)?,
        };
        self.at = end;
        Ok(Some((key, Span { start, end })))
    }

    pub(super) fn is(&self, span: Span, word: &str) -> bool {
        self.text.as_bytes().get(span.start..span.end) == Some(word.as_bytes())
    }

    /// The contents of a string value that has no escapes.
    #[inline]
    pub(super) fn plain_string(&self, value: Span) -> Result<&'de str, NeedsSlowPath> {
        let (bytes, start) = (self.text.as_bytes(), value.start + 1);
        let end = quote_or_escape(bytes, start)?;
        if bytes.get(value.start) != Some(&b'"') || end + 1 != value.end {
            return Err(NeedsSlowPath);
        }
        self.text(Span { start, end })
    }

    #[inline]
    pub(super) fn text(&self, span: Span) -> Result<&'de str, NeedsSlowPath> {
        self.text.get(span.start..span.end).ok_or(NeedsSlowPath)
    }
}

#[inline]
fn after_space(bytes: &[u8], at: usize) -> usize {
    match bytes.get(at) {
        Some(..=b' ') => after_spaces(bytes, at),
        _ => at,
    }
}

#[cold]
fn after_spaces(bytes: &[u8], mut at: usize) -> usize {
    while let Some(b' ' | b'\t' | b'\n' | b'\r') = bytes.get(at) {
        at += 1;
    }
    at
}

#[inline(always)]
fn after_string(bytes: &[u8], start: usize) -> Result<usize, NeedsSlowPath> {
    let mut at = start + 1;
    loop {
        at = quote_or_escape(bytes, at)?;
        if bytes.get(at) == Some(&b'"') {
            return Ok(at + 1);
        }
        at += 2;
    }
}

fn after_brackets(bytes: &[u8], start: usize) -> Result<usize, NeedsSlowPath> {
    let (mut at, mut depth) = (start, 0);
    loop {
        if let Some(block) = bytes.get(at..).and_then(|rest| rest.first_chunk()) {
            let Masks { quotes, escapes, opening, closing } = masks(block);
            if escapes == 0 {
                let outside = !within_strings(quotes);
                let (opening, closing) = (opening & outside, closing & outside);
                if let Some(last) = last_closing(opening, closing, depth) {
                    return Ok(at + last + 1);
                }
                depth = depth + opening.count_ones() - closing.count_ones();
                // An odd number of quotes means that the last one opens a string that continues past this
                // block.
                if quotes.count_ones().is_multiple_of(2) {
                    at += BLOCK;
                } else {
                    at = after_string(bytes, at + quotes.ilog2() as usize)?;
                }
                continue;
            }
        }
        match bytes.get(at).ok_or(NeedsSlowPath)? {
            b'"' => {
                at = after_string(bytes, at)?;
                continue;
            }
            b'{' | b'[' => depth += 1,
            b'}' | b']' => depth -= 1,
            _ => {}
        }
        at += 1;
        if depth == 0 {
            return Ok(at);
        }
    }
}

/// Turns a mask of quotes into a mask of the bytes inside strings, by a prefix XOR. The block must start
/// outside a string.
#[inline]
fn within_strings(quotes: u32) -> u32 {
    [1, 2, 4, 8].into_iter().fold(quotes, |within, step| within ^ within << step)
}

/// Returns the position in the block of the bracket that brings the nesting to zero. `depth` is the nesting
/// before the block.
#[inline]
fn last_closing(opening: u32, closing: u32, depth: u32) -> Option<usize> {
    let mut rest = closing;
    while rest != 0 {
        let place = rest.trailing_zeros();
        let so_far = (2 << place) - 1;
        if depth + (opening & so_far).count_ones() == (closing & so_far).count_ones() {
            return Some(place as usize);
        }
        rest &= rest - 1;
    }
    None
}

/// Bit masks of the quotes, backslashes and brackets in one block.
struct Masks {
    quotes: u32,
    escapes: u32,
    opening: u32,
    closing: u32,
}

/// Returns the offset after the number or literal (`true`, `false` or `null`) at `start`.
#[inline]
fn after_word(bytes: &[u8], start: usize) -> Result<usize, NeedsSlowPath> {
    let ends = hits(bytes, start, word_ends)?;
    if ends != 0 {
        return Ok(start + ends.trailing_zeros() as usize);
    }
    let rest = bytes.get(start..).ok_or(NeedsSlowPath)?;
    Ok(start + rest.iter().position(|&byte| ends_word(byte)).ok_or(NeedsSlowPath)?)
}

fn ends_word(byte: u8) -> bool {
    matches!(byte, b',' | b'}' | b']' | ..=b' ')
}

/// Returns the offset of the next quote or backslash. Only the first block's search is inlined, because most
/// keys and names end within it.
#[inline]
fn quote_or_escape(bytes: &[u8], from: usize) -> Result<usize, NeedsSlowPath> {
    match hits(bytes, from, quotes_and_escapes)? {
        0 => farther_quote_or_escape(bytes, from + BLOCK),
        hits => Ok(from + hits.trailing_zeros() as usize),
    }
}

fn farther_quote_or_escape(bytes: &[u8], from: usize) -> Result<usize, NeedsSlowPath> {
    const BLOCKS: usize = 4;
    for at in (from..).step_by(BLOCK).take(BLOCKS) {
        let hits = hits(bytes, at, quotes_and_escapes)?;
        if hits != 0 {
            return Ok(at + hits.trailing_zeros() as usize);
        }
    }
    let from = from + BLOCKS * BLOCK;
    let rest = bytes.get(from..).ok_or(NeedsSlowPath)?;
    Ok(from + memchr::memchr2(b'"', b'\\', rest).ok_or(NeedsSlowPath)?)
}

const BLOCK: usize = 16;

/// Returns the bit mask that `find` computes for the 16 bytes at `from`. Near the end of the text, it scans
/// the last 16 bytes and shifts the mask.
#[inline(always)]
fn hits(bytes: &[u8], from: usize, find: impl Fn(&[u8; BLOCK]) -> u32) -> Result<u32, NeedsSlowPath> {
    let rest = bytes.get(from..).ok_or(NeedsSlowPath)?;
    if let Some(block) = rest.first_chunk() {
        return Ok(find(block));
    }
    match bytes.last_chunk() {
        Some(block) => Ok(find(block) >> (BLOCK - rest.len())),
        None => {
            let mut block = [0; BLOCK];
            block[..rest.len()].copy_from_slice(rest);
            Ok(find(&block) & ((1 << rest.len()) - 1))
        }
    }
}

#[cfg(all(target_arch = "wasm32", target_feature = "simd128"))]
use simd::{masks, quotes_and_escapes, word_ends};

/// SIMD implementations. `host build` enables these instructions.
#[cfg(all(target_arch = "wasm32", target_feature = "simd128"))]
mod simd {
    use std::arch::wasm32::{u8x16_bitmask, u8x16_eq, u8x16_le, u8x16_splat, u64x2, v128, v128_or};

    /// Returns a bit mask of the block's quotes and backslashes.
    #[inline]
    pub(super) fn quotes_and_escapes(block: &[u8; 16]) -> u32 {
        let bytes = vector(block);
        bits(v128_or(u8x16_eq(bytes, u8x16_splat(b'"')), u8x16_eq(bytes, u8x16_splat(b'\\'))))
    }

    /// Returns a bit mask of the bytes that end a number or a literal.
    #[inline]
    pub(super) fn word_ends(block: &[u8; 16]) -> u32 {
        let bytes = vector(block);
        // Setting bit 0x20 turns `]` into `}`, so one comparison finds both.
        let brackets = u8x16_eq(v128_or(bytes, u8x16_splat(0x20)), u8x16_splat(b'}'));
        let commas = u8x16_eq(bytes, u8x16_splat(b','));
        bits(v128_or(v128_or(brackets, commas), u8x16_le(bytes, u8x16_splat(b' '))))
    }

    #[inline]
    pub(super) fn masks(block: &[u8; 16]) -> super::Masks {
        let bytes = vector(block);
        let equal = |bytes, byte| bits(u8x16_eq(bytes, u8x16_splat(byte)));
        // Setting bit 0x20 turns square brackets into braces, so one comparison finds both.
        let braces = v128_or(bytes, u8x16_splat(0x20));
        super::Masks {
            quotes: equal(bytes, b'"'),
            escapes: equal(bytes, b'\\'),
            opening: equal(braces, b'{'),
            closing: equal(braces, b'}'),
        }
    }

    #[inline]
    fn vector(block: &[u8; 16]) -> v128 {
        let [low, high] = [0, 8].map(|at| u64::from_le_bytes(*block[at..].first_chunk().expect("8 bytes")));
        u64x2(low, high)
    }

    #[inline]
    fn bits(vector: v128) -> u32 {
        u32::from(u8x16_bitmask(vector))
    }
}

#[cfg(not(all(target_arch = "wasm32", target_feature = "simd128")))]
fn masks(block: &[u8; 16]) -> Masks {
    let all = |wanted: &[u8]| {
        block.iter().rev().fold(0, |masks, byte| masks << 1 | u32::from(wanted.contains(byte)))
    };
    Masks { quotes: all(b"\""), escapes: all(b"\\"), opening: all(b"{["), closing: all(b"}]") }
}

/// Returns a bit mask of the block's quotes and backslashes.
#[cfg(not(all(target_arch = "wasm32", target_feature = "simd128")))]
fn quotes_and_escapes(block: &[u8; 16]) -> u32 {
    block.iter().rev().fold(0, |hits, &byte| hits << 1 | u32::from(byte == b'"' || byte == b'\\'))
}

/// Returns a bit mask of the bytes that end a number or a literal.
#[cfg(not(all(target_arch = "wasm32", target_feature = "simd128")))]
fn word_ends(block: &[u8; 16]) -> u32 {
    block.iter().rev().fold(0, |hits, &byte| hits << 1 | u32::from(ends_word(byte)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Appends a random value of nested arrays, whose strings also contain brackets.
    fn nested(random: &mut u64, depth: u32, out: &mut String) {
        *random = random.wrapping_mul(6364136223846793005).wrapping_add(1442695040888963407);
        let (choice, count) = (*random >> 60, *random >> 40 & 7);
        match choice {
            _ if depth == 0 => out.push('1'),
            0..4 => *out += &format!("\"{}]{{\"", "x".repeat(count as usize * 3)),
            4 => *out += r#""a\"]\\""#,
            _ => {
                out.push('[');
                for element in 0..count {
                    *out += if element == 0 { "" } else { "," };
                    nested(random, depth - 1, out);
                }
                out.push(']');
            }
        }
    }

    #[test]
    fn brackets_end_where_they_are_closed() {
        for seed in 0..2_000 {
            let mut text = "[".to_owned();
            nested(&mut { seed }, 4, &mut text);
            text.push(']');
            let end = text.len();
            text += r#","more":[1,{}],"and":"more"}"#;
            assert_eq!(after_brackets(text.as_bytes(), 0).expect("JSON"), end, "{text}");
            assert!(after_brackets(&text.as_bytes()[..end - 1], 0).is_err(), "{text}");
        }
    }
}
