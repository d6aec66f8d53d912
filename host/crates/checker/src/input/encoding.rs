//! Converts a stream of text to UTF-8 with `\n` line ends. PowerShell and Notepad write UTF-16, and some tools end lines
//! with CR LF or a lone CR.

use std::io::{self, Read};

const CHUNK_BYTES: usize = 1 << 16;

/// The length of the longest byte-order mark.
const MARK_BYTES: usize = 3;

/// Decodes UTF-16, drops a byte-order mark, and turns CR LF and CR into LF.
///
/// UTF-16 without a mark is recognized if it begins with an ASCII character. Other input is assumed to be UTF-8, and is
/// not validated.
pub fn decoded(input: impl Read) -> impl Read {
    Decoder { input, encoding: None, raw: Vec::new(), text: Vec::new(), taken: 0, follows_cr: false }
}

#[derive(Clone, Copy)]
enum Encoding {
    Utf8,
    Utf16(fn([u8; 2]) -> u16),
}

impl Encoding {
    /// Detects the encoding from the first bytes of a text. Also returns the length of the byte-order mark.
    fn detect(beginning: &[u8]) -> (Encoding, usize) {
        match beginning {
            [0xef, 0xbb, 0xbf, ..] => (Encoding::Utf8, 3),
            [0xff, 0xfe, ..] => (Encoding::Utf16(u16::from_le_bytes), 2),
            [0xfe, 0xff, ..] => (Encoding::Utf16(u16::from_be_bytes), 2),
            [1..=0x7f, 0, ..] => (Encoding::Utf16(u16::from_le_bytes), 0),
            [0, 1..=0x7f, ..] => (Encoding::Utf16(u16::from_be_bytes), 0),
            _ => (Encoding::Utf8, 0),
        }
    }
}

struct Decoder<R> {
    input: R,
    /// `None` until enough bytes have arrived to detect the encoding.
    encoding: Option<Encoding>,
    /// Input that is not decoded yet.
    raw: Vec<u8>,
    /// Decoded output. The caller has already read the first `taken` bytes.
    text: Vec<u8>,
    taken: usize,
    /// Whether the last decoded byte was a CR, so that a following LF must be dropped.
    follows_cr: bool,
}

impl<R: Read> Read for Decoder<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut has_more = true;
        while self.taken == self.text.len() && has_more {
            has_more = self.refill()?;
        }
        let length = (&self.text[self.taken..]).read(buffer)?;
        self.taken += length;
        Ok(length)
    }
}

impl<R: Read> Decoder<R> {
    /// Replaces `text` with the next chunk. Returns false at the end of the input.
    fn refill(&mut self) -> io::Result<bool> {
        let before = self.raw.len();
        self.raw.resize(before + CHUNK_BYTES, 0);
        let read = self.input.read(&mut self.raw[before..]);
        self.raw.truncate(before + read.as_ref().map_or(0, |length| *length));
        let has_more = read? > 0;
        if self.encoding.is_none() && (self.raw.len() >= MARK_BYTES || !has_more) {
            let (encoding, mark) = Encoding::detect(&self.raw);
            self.raw.drain(..mark);
            self.encoding = Some(encoding);
        }
        self.text.clear();
        self.taken = 0;
        match self.encoding {
            None => {}
            Some(Encoding::Utf8) => std::mem::swap(&mut self.raw, &mut self.text),
            Some(Encoding::Utf16(unit)) => self.decode_utf16(unit, has_more)?,
        }
        self.convert_line_ends();
        Ok(has_more)
    }

    /// Moves all complete characters from `raw` to `text`.
    fn decode_utf16(&mut self, unit: fn([u8; 2]) -> u16, has_more: bool) -> io::Result<()> {
        let (mut units, _) = self.raw.as_chunks::<2>();
        if let [complete @ .., last] = units
            && (0xd800..0xdc00).contains(&unit(*last))
        {
            units = complete;
        }
        let text: Result<String, _> = char::decode_utf16(units.iter().copied().map(unit)).collect();
        self.raw.drain(..2 * units.len());
        match text {
            Ok(text) if has_more || self.raw.is_empty() => self.text = text.into_bytes(),
            _ => return Err(io::Error::new(io::ErrorKind::InvalidData, "this UTF-16 text is damaged")),
        }
        Ok(())
    }

    fn convert_line_ends(&mut self) {
        if !self.follows_cr && !self.text.contains(&b'\r') {
            return;
        }
        self.text.retain_mut(|byte| {
            let completes_crlf = self.follows_cr && *byte == b'\n';
            self.follows_cr = *byte == b'\r';
            if self.follows_cr {
                *byte = b'\n';
            }
            !completes_crlf
        });
    }
}

#[cfg(test)]
mod tests {
    use super::super::text_of;
    use super::*;

    /// Delivers one byte per read, as a pipe may.
    struct Trickle<'b>(&'b [u8]);

    impl Read for Trickle<'_> {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            self.0.read(&mut buffer[..1])
        }
    }

    #[test]
    fn every_encoding_and_line_end_gives_the_same_text() {
        for plain in ["# é 🦀\n\nlast\n", "a", ""] {
            for (mark, end) in ["", "\u{feff}"].into_iter().flat_map(|m| ["\n", "\r\n", "\r"].map(|e| (m, e)))
            {
                let text = format!("{mark}{}", plain.replace('\n', end));
                let little: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
                let big: Vec<u8> = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
                for bytes in [text.as_bytes(), &little, &big] {
                    assert_eq!(text_of(bytes).unwrap(), plain, "{bytes:?}");
                    assert_eq!(text_of(Trickle(bytes)).unwrap(), plain, "{bytes:?}");
                }
            }
        }
    }

    #[test]
    fn damaged_text_is_refused() {
        let reason = |bytes: &[u8]| text_of(bytes).unwrap_err().to_string();
        assert_eq!(reason(b"one\r\ncaf\xe9"), "line 2 is not UTF-8; save the file as UTF-8 or UTF-16");
        for bytes in [&b"\xff\xfea\0b"[..], b"\xff\xfe\x3e\xd8", b"\xff\xfe\x3e\xd8a\0"] {
            assert_eq!(reason(bytes), "this UTF-16 text is damaged");
        }
    }
}
