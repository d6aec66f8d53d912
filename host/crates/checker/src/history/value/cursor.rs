//! A cursor over the text being parsed. It has the scanning code that the JSON and EDN parsers share: bytes and quoted
//! strings.

use std::borrow::Cow;

use super::ParseError;
use crate::input::memory;

/// While parsing a value from a file, the cursor checks the memory limit at intervals of this many bytes.
const CHECK_INTERVAL_BYTES: usize = 1 << 18;

pub(super) struct Cursor<'t> {
    pub text: &'t str,
    /// The number of bytes consumed so far. It is always at a character boundary.
    pub at: usize,
    /// The offset at which the memory limit is checked next.
    next_check: usize,
}

impl<'t> Cursor<'t> {
    pub fn new(text: &'t str) -> Cursor<'t> {
        Cursor { text, at: 0, next_check: usize::MAX }
    }

    /// Creates a cursor at offset `at` in a chunk of a file. This cursor checks the memory limit, because a value in a
    /// file can have any size.
    pub fn in_file(text: &'t str, at: usize) -> Cursor<'t> {
        Cursor { text, at, next_check: at + CHECK_INTERVAL_BYTES }
    }

    /// Fails if the process has reached the memory limit. Checks at most once per `CHECK_INTERVAL_BYTES`.
    pub fn ensure_room(&mut self) -> Result<(), ParseError> {
        if self.at < self.next_check {
            return Ok(());
        }
        // Place the error before the end of the text. The caller treats an error at the very end as incomplete input,
        // and would read more.
        let offset = self.text.floor_char_boundary(self.at - 1);
        self.next_check = self.at + CHECK_INTERVAL_BYTES;
        memory::ensure_room(0).map_err(|error| ParseError { offset, reason: error.to_string() })
    }

    pub fn peek(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }

    /// Consumes and returns bytes while `accept` returns true. To keep UTF-8 characters whole, `accept` must accept
    /// either all or none of the bytes ≥ 128.
    pub fn take_while(&mut self, accept: impl Fn(u8) -> bool) -> &'t str {
        let rest = &self.text[self.at..];
        let length = rest.bytes().position(|byte| !accept(byte)).unwrap_or(rest.len());
        self.at += length;
        &rest[..length]
    }

    /// Consumes `ascii` if it is the next byte, and returns whether it was.
    pub fn take_byte(&mut self, ascii: u8) -> bool {
        let found = self.peek() == Some(ascii);
        self.at += usize::from(found);
        found
    }

    /// Consumes `prefix` if the remaining text starts with it, and returns whether it did.
    pub fn take(&mut self, prefix: &str) -> bool {
        let found = self.text[self.at..].starts_with(prefix);
        if found {
            self.at += prefix.len();
        }
        found
    }

    pub fn error(&self, reason: impl Into<String>) -> ParseError {
        ParseError { offset: self.at, reason: reason.into() }
    }

    /// Parses a quoted string, starting at the opening quote. Unescaped control characters are allowed.
    pub fn string(&mut self) -> Result<Cow<'t, str>, ParseError> {
        self.at += 1;
        let plain = self.take_while(|byte| !matches!(byte, b'"' | b'\\'));
        if self.take_byte(b'"') {
            return Ok(Cow::Borrowed(plain));
        }
        let mut content = String::from(plain);
        loop {
            match self.peek() {
                None => return Err(self.error("the text ends inside a string")),
                Some(b'"') => {
                    self.at += 1;
                    return Ok(Cow::Owned(content));
                }
                Some(_) => content.push(self.escape()?),
            }
            content.push_str(self.take_while(|byte| !matches!(byte, b'"' | b'\\')));
        }
    }

    /// Parses one escape sequence, starting at the backslash.
    fn escape(&mut self) -> Result<char, ParseError> {
        self.at += 1;
        let character = match self.peek() {
            Some(plain @ (b'"' | b'\\' | b'/')) => char::from(plain),
            Some(b'b') => '\u{8}',
            Some(b'f') => '\u{c}',
            Some(b'n') => '\n',
            Some(b'r') => '\r',
            Some(b't') => '\t',
            Some(b'u') => return self.unicode_escape(),
            _ => return Err(self.error("unknown escape")),
        };
        self.at += 1;
        Ok(character)
    }

    /// Parses `uXXXX` or a surrogate pair `uXXXX\uXXXX`, starting at the first `u`.
    pub fn unicode_escape(&mut self) -> Result<char, ParseError> {
        let unit = self.utf16_unit()?;
        let end = self.at;
        if (0xd800..0xdc00).contains(&unit) && self.take("\\u") {
            self.at -= 1;
            if let Some(Ok(character)) = char::decode_utf16([unit, self.utf16_unit()?]).next() {
                return Ok(character);
            }
            self.at = end;
        }
        Ok(char::from_u32(u32::from(unit)).unwrap_or_else(|| stand_in(unit)))
    }

    fn utf16_unit(&mut self) -> Result<u16, ParseError> {
        if !self.take_byte(b'u') {
            return Err(self.error("expected `u`"));
        }
        let digits =
            self.text.get(self.at..self.at + 4).filter(|hex| hex.bytes().all(|b| b.is_ascii_hexdigit()));
        let unit = digits.and_then(|hex| u16::from_str_radix(hex, 16).ok());
        let unit = unit.ok_or_else(|| self.error("expected four hexadecimal digits"))?;
        self.at += 4;
        Ok(unit)
    }
}

/// Maps an unpaired surrogate to a private-use character. Maelstrom's parser accepts unpaired surrogates, but Rust
/// strings cannot hold them. Each surrogate gets its own character, so that different strings stay different.
fn stand_in(surrogate: u16) -> char {
    char::from_u32(0x10_f000 + u32::from(surrogate) - 0xd800).expect("plane 16 has characters there")
}
