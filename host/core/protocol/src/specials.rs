//! Finds the *special* bytes of a JSON string (quotes, backslashes and control characters), 64 bytes at a
//! time.

/// Searches a text for quotes, backslashes and control characters. It caches a bit mask for one block of 64
/// bytes, so adjacent short strings share one scan.
pub(super) struct Specials<'a> {
    bytes: &'a [u8],
    /// The offset of the block that `found` describes.
    start: usize,
    /// Bit `i` is set if byte `i` of the block is special.
    found: u64,
}

const BLOCK: usize = 64;

/// Whether a byte is a quote, a backslash or a control character.
pub(super) fn is_special(byte: u8) -> bool {
    byte < 0x20 || byte == b'"' || byte == b'\\'
}

impl<'a> Specials<'a> {
    #[inline]
    pub(super) fn new(text: &'a str) -> Specials<'a> {
        // `start` is beyond the end of any text, so the first search misses the cache and scans a block.
        Specials { bytes: text.as_bytes(), start: usize::MAX / 2 + 1, found: 0 }
    }

    /// Returns the offset of the first special byte at or after `from`, or the text's length if there is
    /// none.
    #[inline]
    pub(super) fn next(&mut self, from: usize) -> usize {
        let offset = from.wrapping_sub(self.start);
        if offset < BLOCK {
            let found = self.found >> offset;
            if found != 0 {
                return from + found.trailing_zeros() as usize;
            }
        }
        self.next_block(from)
    }

    fn next_block(&mut self, from: usize) -> usize {
        let offset = from.wrapping_sub(self.start);
        let mut start = if offset < BLOCK { self.start + BLOCK } else { from };
        while let Some(block) = self.bytes.get(start..).and_then(|rest| rest.first_chunk()) {
            let found = specials(block);
            if found != 0 {
                (self.start, self.found) = (start, found);
                return start + found.trailing_zeros() as usize;
            }
            start += BLOCK;
        }
        (self.start, self.found) = (start, specials_at_end(self.bytes, start));
        (start + self.found.trailing_zeros() as usize).min(self.bytes.len())
    }
}

const LANE: usize = 16;

/// A bit for each byte of a block that is a quote, a backslash or a control character.
fn specials(block: &[u8; BLOCK]) -> u64 {
    lanes(block.as_chunks().0)
}

fn lanes(lanes: &[[u8; LANE]]) -> u64 {
    lanes.iter().enumerate().fold(0, |found, (number, lane)| found | specials_of(lane) << (LANE * number))
}

/// Returns the mask of special bytes for the partial block at the end of a text. Bits beyond the end are set,
/// so that a search stops there.
fn specials_at_end(text: &[u8], start: usize) -> u64 {
    let rest = text.get(start..).unwrap_or_default();
    let (whole, last) = rest.as_chunks();
    let tail_mask = match text.last_chunk() {
        // Load the text's last 16 bytes, and shift out the overlap. Copying the remainder to a padded buffer
        // and loading that would stall the CPU.
        Some(lane) => specials_of(lane) >> (LANE - last.len()),
        None => specials_scalar(last),
    };
    lanes(whole) | tail_mask << (LANE * whole.len()) | u64::MAX << rest.len()
}

fn specials_scalar(bytes: &[u8]) -> u64 {
    bytes.iter().rev().fold(0, |found, &byte| found << 1 | u64::from(is_special(byte)))
}

/// Returns a mask in which bit `i` is set if byte `i` is a quote, a backslash or a control character.
#[cfg(target_arch = "x86_64")]
#[inline]
fn specials_of(lane: &[u8; LANE]) -> u64 {
    // SAFETY: every x86_64 processor has SSE2.
    unsafe { specials_sse2(lane) }
}

#[cfg(target_arch = "x86_64")]
#[target_feature(enable = "sse2")]
#[inline]
fn specials_sse2(lane: &[u8; LANE]) -> u64 {
    use std::arch::x86_64::{
        _mm_cmpeq_epi8, _mm_min_epu8, _mm_movemask_epi8, _mm_or_si128, _mm_set_epi64x, _mm_set1_epi8,
    };
    let [low, high] = [0, 8].map(|at| i64::from_le_bytes(*lane[at..].first_chunk().expect("8 bytes")));
    let bytes = _mm_set_epi64x(high, low);
    let quotes = _mm_cmpeq_epi8(bytes, _mm_set1_epi8(b'"' as i8));
    let backslashes = _mm_cmpeq_epi8(bytes, _mm_set1_epi8(b'\\' as i8));
    let controls = _mm_cmpeq_epi8(bytes, _mm_min_epu8(bytes, _mm_set1_epi8(0x1f)));
    let bits = _mm_movemask_epi8(_mm_or_si128(controls, _mm_or_si128(quotes, backslashes)));
    // The mask has 16 bits, one per byte, so the cast loses nothing.
    u64::from(bits as u16)
}

/// Returns a mask in which bit `i` is set if byte `i` is a quote, a backslash or a control character.
#[cfg(not(target_arch = "x86_64"))]
fn specials_of(lane: &[u8; LANE]) -> u64 {
    specials_scalar(lane)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn each_special_byte_is_found_and_no_other(
            text in r#"([ -~é"\\\x00-\x1f]{0,3}|[a-z]{50,90}){0,5}"#,
            places in prop::collection::vec(any::<prop::sample::Index>(), 1..20),
        ) {
            let mut specials = Specials::new(&text);
            for place in places {
                let from = place.index(text.len() + 1);
                let is_special = |byte: &u8| *byte < 0x20 || *byte == b'"' || *byte == b'\\';
                let expected = text.as_bytes()[from..].iter().position(is_special).map_or(text.len(), |at| from + at);
                prop_assert_eq!(specials.next(from), expected, "{:?} from {}", text, from);
            }
        }
    }
}
