//! A validating JSON scanner: finds the members of an object as spans of the text, and builds nothing.
//!
//! The host preserves a body's key order, number spelling and duplicate keys, so it needs only the positions
//! of values. The scanner accepts exactly the JSON of RFC 8259, at any depth, in one pass.
//!
//! The scanner is one long module so that its functions share a codegen unit and can be inlined into each
//! other.

use std::borrow::Cow;
use std::fmt;
use std::ops::Range;

use super::specials::{Specials, is_special};

/// The reason when a text is JSON, but something other than an object.
pub(super) const NOT_AN_OBJECT: &str = "not an object";

/// The reason when something follows the value.
pub(super) const TRAILING_CHARACTERS: &str = "trailing characters";

/// The position and cause of a JSON syntax error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SyntaxError {
    /// Byte offset in the text.
    pub at: usize,
    /// A description of the error, such as "expected a value".
    pub reason: &'static str,
}

impl fmt::Display for SyntaxError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at byte {}", self.reason, self.at)
    }
}

impl std::error::Error for SyntaxError {}

/// The text between the quotes of a JSON string, with its escapes not yet decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RawStr<'a> {
    /// Always valid UTF-8. Slicing bytes avoids the check for character boundaries that slicing a `str`
    /// makes.
    bytes: &'a [u8],
    escaped: bool,
}

impl<'a> RawStr<'a> {
    /// Decodes the string's escapes. Returns `None` if they contain an unpaired surrogate.
    #[inline]
    pub fn decode(self) -> Option<Cow<'a, str>> {
        // SAFETY: the scanner takes these bytes from a `str`, between two quotes, which are character
        // boundaries.
        let text = unsafe { std::str::from_utf8_unchecked(self.bytes) };
        if !self.escaped {
            return Some(Cow::Borrowed(text));
        }
        serde_json::from_str(&format!("\"{text}\"")).ok().map(Cow::Owned)
    }

    /// Whether the string's value is `other`.
    #[inline]
    pub fn is(self, other: &str) -> bool {
        if self.escaped { self.decode().as_deref() == Some(other) } else { self.bytes == other.as_bytes() }
    }
}

/// A member of an object.
#[derive(Clone, Debug)]
pub struct Member<'a> {
    /// The member's key.
    pub key: RawStr<'a>,
    /// The byte range of the value in the scanned text.
    pub value: Range<usize>,
    /// The byte range of the whole member, from the key's opening quote to the end of the value.
    pub span: Range<usize>,
}

/// The position and layout of a scanned object.
#[derive(Clone, Debug)]
pub struct Object {
    /// The byte range of the object, including both braces.
    pub span: Range<usize>,
    /// Whether it has no members.
    pub is_empty: bool,
    /// Whether white space in it contains a line break.
    pub has_line_break: bool,
}

/// Scans a text that must be one object, and calls `member` for each of its members in order.
#[inline]
pub fn scan_object<'a>(text: &'a str, mut member: impl FnMut(Member<'a>)) -> Result<Object, SyntaxError> {
    let mut scanner = Scanner::new(text);
    scanner.only_object(|scanner, start, key| {
        let value = scanner.at;
        scanner.value()?;
        member(Member { key, value: value..scanner.at, span: start..scanner.at });
        Ok(())
    })
}

/// Checks that `text` is one JSON value, and returns whether its white space contains a line break.
pub fn check_value(text: &str) -> Result<bool, SyntaxError> {
    let mut scanner = Scanner::new(text);
    scanner.skip_space();
    scanner.skip_value()?;
    scanner.expect_end()?;
    Ok(scanner.has_line_break)
}

/// Returns the JSON text of the last value of `key`, or `None` if the key is missing or `object` is not an
/// object.
pub fn field<'a>(object: &'a str, key: &str) -> Option<&'a str> {
    let mut found = None;
    scan_object(object, |member| {
        if member.key.is(key) {
            found = Some(&object[member.value]);
        }
    })
    .ok()?;
    found
}

/// Appends a string as a JSON string, quotes included.
#[inline]
pub fn write_string(out: &mut Vec<u8>, text: &str) {
    if !text.bytes().any(is_special) {
        out.push(b'"');
        out.extend_from_slice(text.as_bytes());
        out.push(b'"');
    } else {
        serde_json::to_writer(out, text).expect("a string can always be written to memory");
    }
}

/// The decoded bytes of a string, or its raw bytes if it cannot be decoded.
#[inline]
pub fn decoded_bytes(raw: RawStr<'_>) -> Cow<'_, [u8]> {
    let decoded = raw.escaped.then(|| raw.decode()).flatten();
    decoded.map_or(Cow::Borrowed(raw.bytes), |text| Cow::Owned(text.into_owned().into_bytes()))
}

/// A stack of the closing brackets that the scanner expects. It allocates only for deeply nested values.
type Brackets = smallvec::SmallVec<[u8; 16]>;

/// A cursor in a JSON text. Everything before the cursor has been validated.
pub struct Scanner<'a> {
    text: &'a str,
    bytes: &'a [u8],
    at: usize,
    has_line_break: bool,
    specials: Specials<'a>,
}

impl<'a> Scanner<'a> {
    /// A cursor at the start of `text`.
    #[inline]
    pub fn new(text: &'a str) -> Scanner<'a> {
        Scanner { text, bytes: text.as_bytes(), at: 0, has_line_break: false, specials: Specials::new(text) }
    }

    /// Scans the whole text, which must be one object; see [`Scanner::object`].
    #[inline]
    pub(super) fn only_object(
        &mut self,
        member: impl FnMut(&mut Scanner<'a>, usize, RawStr<'a>) -> Result<(), SyntaxError>,
    ) -> Result<Object, SyntaxError> {
        self.skip_space();
        let start = self.at;
        if !self.is_at_object() {
            // Scan the value anyway, to distinguish invalid JSON from valid JSON that is not an object.
            self.skip_value()?;
            self.expect_end()?;
            return Err(SyntaxError { at: start, reason: NOT_AN_OBJECT });
        }
        let is_empty = self.object(member)?;
        let span = start..self.at;
        self.expect_end()?;
        Ok(Object { span, is_empty, has_line_break: self.has_line_break })
    }

    /// Whether the next value is an object.
    #[inline]
    pub fn is_at_object(&self) -> bool {
        self.peek() == Some(b'{')
    }

    /// Scans the object whose opening brace is the next byte, and returns whether it is empty. `member`
    /// receives each member's offset and key, and must scan its value.
    #[inline]
    pub fn object(
        &mut self,
        mut member: impl FnMut(&mut Scanner<'a>, usize, RawStr<'a>) -> Result<(), SyntaxError>,
    ) -> Result<bool, SyntaxError> {
        self.at += 1;
        self.skip_space();
        if self.peek() == Some(b'}') {
            self.at += 1;
            return Ok(true);
        }
        loop {
            let start = self.at;
            let key = self.key()?;
            member(self, start, key)?;
            self.skip_space();
            match self.peek() {
                Some(b',') => self.at += 1,
                Some(b'}') => {
                    self.at += 1;
                    return Ok(false);
                }
                _ => return self.fail("expected `,` or `}`"),
            }
            self.skip_space();
        }
    }

    /// Scans one value of any kind, and returns it if it is a string.
    #[inline(always)]
    pub fn value(&mut self) -> Result<Option<RawStr<'a>>, SyntaxError> {
        match self.peek() {
            Some(b'"') => return self.string().map(Some),
            Some(b'0'..=b'9') => self.number()?,
            _ => self.skip_value()?,
        }
        Ok(None)
    }

    /// The offset of the next byte to scan.
    #[inline]
    pub fn position(&self) -> usize {
        self.at
    }

    /// The text from `start` to the current position.
    #[inline]
    pub fn since(&self, start: usize) -> &'a str {
        &self.text[start..self.at]
    }

    #[inline]
    fn peek(&self) -> Option<u8> {
        self.bytes.get(self.at).copied()
    }

    #[cold]
    fn fail<T>(&self, reason: &'static str) -> Result<T, SyntaxError> {
        let reason = if self.at < self.bytes.len() { reason } else { "unexpected end" };
        Err(SyntaxError { at: self.at, reason })
    }

    fn expect_end(&mut self) -> Result<(), SyntaxError> {
        self.skip_space();
        if self.at == self.bytes.len() { Ok(()) } else { self.fail(TRAILING_CHARACTERS) }
    }

    #[inline]
    fn skip_space(&mut self) {
        while let Some(byte @ ..=b' ') = self.peek() {
            match byte {
                b' ' | b'\t' => {}
                b'\n' | b'\r' => self.has_line_break = true,
                _ => return,
            }
            self.at += 1;
        }
    }

    /// Reads a key and its colon, up to where the value begins.
    #[inline(always)]
    fn key(&mut self) -> Result<RawStr<'a>, SyntaxError> {
        if self.peek() != Some(b'"') {
            return self.fail("expected a key in quotes");
        }
        let start = self.at + 1;
        let end = self.specials.next(start);
        // Fast path: the key has no escapes, and there is no white space around its colon.
        if let Some(&[b'"', b':', value, ..]) = self.bytes.get(end..)
            && value > b' '
        {
            self.at = end + 2;
            return Ok(RawStr { bytes: &self.bytes[start..end], escaped: false });
        }
        self.unusual_key()
    }

    fn unusual_key(&mut self) -> Result<RawStr<'a>, SyntaxError> {
        let key = self.string()?;
        self.skip_space();
        if self.peek() != Some(b':') {
            return self.fail("expected `:`");
        }
        self.at += 1;
        self.skip_space();
        Ok(key)
    }

    /// Skips one value. It keeps open brackets on an explicit stack, so deep nesting cannot overflow the call
    /// stack.
    fn skip_value(&mut self) -> Result<(), SyntaxError> {
        let mut open = Brackets::new();
        loop {
            match self.peek() {
                Some(b'{') => {
                    self.at += 1;
                    self.skip_space();
                    if self.peek() != Some(b'}') {
                        open.push(b'}');
                        self.key()?;
                        continue;
                    }
                    self.at += 1;
                }
                Some(b'[') => {
                    self.at += 1;
                    self.skip_space();
                    if self.peek() != Some(b']') {
                        open.push(b']');
                        self.skip_naturals();
                        continue;
                    }
                    self.at += 1;
                }
                Some(b'"') => {
                    self.string()?;
                }
                Some(b'-' | b'0'..=b'9') => self.number()?,
                Some(b't') => self.literal("true")?,
                Some(b'f') => self.literal("false")?,
                Some(b'n') => self.literal("null")?,
                _ => return self.fail("expected a value"),
            }
            if !self.next_value(&mut open)? {
                return Ok(());
            }
        }
    }

    /// Skips array elements for as long as each is an unsigned integer directly followed by a comma. This is
    /// a fast path, because most long arrays have that form.
    fn skip_naturals(&mut self) {
        loop {
            let rest = &self.bytes[self.at..];
            let digits = rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
            let is_number = digits == 1 || digits > 1 && rest[0] != b'0';
            if !is_number || rest.get(digits) != Some(&b',') {
                return self.skip_space();
            }
            self.at += digits + 1;
        }
    }

    /// Consumes the closing brackets after a value, and advances to the next value. Returns `false` if all
    /// brackets are closed.
    fn next_value(&mut self, open: &mut Brackets) -> Result<bool, SyntaxError> {
        while let Some(&close) = open.last() {
            self.skip_space();
            match self.peek() {
                Some(b',') => {
                    self.at += 1;
                    self.skip_space();
                    if close == b'}' {
                        self.key()?;
                    }
                    return Ok(true);
                }
                Some(byte) if byte == close => {
                    self.at += 1;
                    open.pop();
                }
                _ if close == b'}' => return self.fail("expected `,` or `}`"),
                _ => return self.fail("expected `,` or `]`"),
            }
        }
        Ok(false)
    }

    /// Reads a string; its opening quote is the next byte.
    #[inline(always)]
    fn string(&mut self) -> Result<RawStr<'a>, SyntaxError> {
        let start = self.at + 1;
        self.at = start;
        let mut escaped = false;
        loop {
            self.at = self.specials.next(self.at);
            match self.peek() {
                Some(b'"') => break,
                Some(b'\\') => {
                    escaped = true;
                    self.escape()?;
                }
                _ => return self.fail("control character in a string"),
            }
        }
        let bytes = &self.bytes[start..self.at];
        self.at += 1;
        Ok(RawStr { bytes, escaped })
    }

    fn escape(&mut self) -> Result<(), SyntaxError> {
        self.at += 1;
        match self.peek() {
            Some(b'"' | b'\\' | b'/' | b'b' | b'f' | b'n' | b'r' | b't') => {
                self.at += 1;
                return Ok(());
            }
            Some(b'u') => self.at += 1,
            _ => return self.fail("invalid escape"),
        }
        for _ in 0..4 {
            if !self.peek().is_some_and(|byte| byte.is_ascii_hexdigit()) {
                return self.fail("invalid \\u escape");
            }
            self.at += 1;
        }
        Ok(())
    }

    #[inline]
    fn number(&mut self) -> Result<(), SyntaxError> {
        if self.peek() == Some(b'-') {
            self.at += 1;
        }
        match self.peek() {
            Some(b'0') => self.at += 1,
            _ => self.digits()?,
        }
        if self.peek() == Some(b'.') {
            self.at += 1;
            self.digits()?;
        }
        if let Some(b'e' | b'E') = self.peek() {
            self.at += 1;
            if let Some(b'+' | b'-') = self.peek() {
                self.at += 1;
            }
            self.digits()?;
        }
        Ok(())
    }

    #[inline]
    fn digits(&mut self) -> Result<(), SyntaxError> {
        let start = self.at;
        while self.peek().is_some_and(|byte| byte.is_ascii_digit()) {
            self.at += 1;
        }
        if self.at == start { self.fail("expected a digit") } else { Ok(()) }
    }

    fn literal(&mut self, word: &'static str) -> Result<(), SyntaxError> {
        if !self.bytes[self.at..].starts_with(word.as_bytes()) {
            return self.fail("expected a value");
        }
        self.at += word.len();
        Ok(())
    }
}

/// The index of the quote that closes the string whose content starts at `at`. It does not validate the
/// string.
#[inline]
pub fn closing_quote(bytes: &[u8], mut at: usize) -> Option<usize> {
    loop {
        at += memchr::memchr2(b'"', b'\\', bytes.get(at..)?)?;
        if bytes[at] == b'"' {
            return Some(at);
        }
        at += 2;
    }
}

#[cfg(test)]
mod tests;
