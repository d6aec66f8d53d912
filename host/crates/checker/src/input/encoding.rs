//! Converts a stream of text to UTF-8 with `\n` line ends. PowerShell and Notepad write UTF-16, and some tools end lines
//! with CR LF or a lone CR.

use std::io::{self, Read};

use encoding_rs_io::DecodeReaderBytesBuilder;

/// Decodes UTF-16 that has a byte-order mark, drops any such mark, and turns CR LF and CR into LF. Other input is not validated.
pub fn decoded(input: impl Read) -> impl Read {
    // A terminal reports the end of its input only once, and `chain` remembers it.
    let input = input.chain(io::empty());
    let input = DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(input);
    LineEnds { input, follows_cr: false }
}

struct LineEnds<R> {
    input: R,
    /// Whether the last byte was a CR, so that a following LF must be dropped.
    follows_cr: bool,
}

impl<R: Read> Read for LineEnds<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.input.read(buffer)?;
        if !self.follows_cr && !buffer[..length].contains(&b'\r') {
            return Ok(length);
        }
        let mut kept = 0;
        for at in 0..length {
            let byte = buffer[at];
            if !std::mem::replace(&mut self.follows_cr, byte == b'\r') || byte != b'\n' {
                buffer[kept] = if byte == b'\r' { b'\n' } else { byte };
                kept += 1;
            }
        }
        // A length of 0 would mean the end of the input.
        if kept == 0 && length > 0 { self.read(buffer) } else { Ok(kept) }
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
                for bytes in
                    [text.as_bytes(), &little, &big].into_iter().take(if mark.is_empty() { 1 } else { 3 })
                {
                    assert_eq!(text_of(bytes).unwrap(), plain, "{bytes:?}");
                    assert_eq!(text_of(Trickle(bytes)).unwrap(), plain, "{bytes:?}");
                }
            }
        }
    }

    #[test]
    fn damaged_text_is_refused() {
        let reason = |bytes: &[u8]| text_of(bytes).unwrap_err().to_string();
        assert_eq!(reason(b"one\r\ncaf\xe9"), "line 2 is not UTF-8; save the file as UTF-8");
        assert_eq!(reason(b"a\0\n\0b\0"), "line 1 is not UTF-8; save the file as UTF-8");
    }
}
