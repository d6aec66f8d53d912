//! Reads a file as a sequence of JSON or EDN values, and tracks the line and column. The notation is detected from the
//! start of the file. The file is read in chunks, so that only the current value must fit in memory.

use std::fmt;
use std::io::{self, Read};

use super::Value;
use super::value::{ParseError, edn, json};
use crate::input::{decoded, decompressed};

/// A single value longer than this is rejected, regardless of the available memory.
const MAX_VALUE_BYTES: usize = 1 << 30;

/// The minimum number of bytes to read at a time.
const PIECE_BYTES: usize = 1 << 16;

/// The magic bytes of unsupported binary formats, each with an error message that tells the user what to do.
const FOREIGN: &[(&[u8], &str)] = &[
    (b"PK", "this is a zip archive; unpack it"),
    (b"\xfd7zXZ", "this is compressed with xz; unpack it, or use gzip, zstd or lz4"),
    (b"BZh", "this is compressed with bzip2; unpack it, or use gzip, zstd or lz4"),
    (b"JEPSEN", "this is Jepsen's binary test file; pass the history.edn next to it"),
];

/// The syntax of a file's values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Notation {
    Json,
    Edn,
}

impl Notation {
    fn name(self) -> &'static str {
        match self {
            Notation::Json => "JSON",
            Notation::Edn => "EDN",
        }
    }

    fn value_at(self, text: &str, at: usize) -> Result<(Value, usize), ParseError> {
        match self {
            Notation::Json => json::value_at(text, at),
            Notation::Edn => edn::value_at(text, at),
        }
    }

    fn token_at(self, text: &str, at: usize) -> Result<usize, ParseError> {
        match self {
            Notation::Json => Ok(json::token_at(text, at)),
            Notation::Edn => edn::token_at(text, at),
        }
    }
}

/// A position in the file. Lines and columns count from 1, and columns count characters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Place {
    pub line: u32,
    pub column: u32,
}

/// A one-line parse error, with its position in the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadError {
    pub(super) place: Place,
    pub(super) reason: String,
}

impl ReadError {
    /// The line number of the error, counted from 1.
    pub fn line(&self) -> usize {
        self.place.line as usize
    }
}

impl fmt::Display for ReadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}, column {}: {}", self.place.line, self.place.column, self.reason)
    }
}

impl std::error::Error for ReadError {}

pub(super) struct Source<'r> {
    input: Box<dyn Read + 'r>,
    /// The buffered input. It ends at the end of a line, or at the end of the input.
    text: String,
    /// The incomplete line that has been read after `text`.
    unfinished: Vec<u8>,
    /// The number of bytes of `text` that have been consumed.
    at: usize,
    is_at_end: bool,
    /// The message of the I/O error that stopped reading, if any.
    failure: Option<String>,
    notation: Notation,
    /// The line and column of the byte at offset `counted` in `text`.
    place: Place,
    counted: usize,
}

impl<'r> Source<'r> {
    /// Creates a source from plain or compressed input.
    pub fn new(input: impl Read + 'r) -> Source<'r> {
        Source {
            input: Box::new(decoded(decompressed(input))),
            text: String::new(),
            unfinished: Vec::new(),
            at: 0,
            is_at_end: false,
            failure: None,
            notation: Notation::Edn,
            place: Place { line: 1, column: 1 },
            counted: 0,
        }
    }

    /// Detects the notation. Call this before any other method.
    pub fn begin(&mut self) -> Result<(), ReadError> {
        self.fill()?;
        // `peek` can use EDN's rules before the notation is known, because EDN skips all JSON white space, plus
        // comments.
        let begins_with_comment = self.text.trim_start().starts_with([';', '#']);
        if self.peek()?.is_none() || begins_with_comment {
            return Ok(());
        }
        loop {
            match notation_of(&self.text[self.at..]) {
                Some(notation) => self.notation = notation,
                None if self.fill()? => continue,
                None => {}
            }
            return Ok(());
        }
    }

    /// Returns the first byte of the next token, or `None` at the end of the input.
    pub fn peek(&mut self) -> Result<Option<u8>, ReadError> {
        loop {
            match self.notation.token_at(&self.text, self.at) {
                Ok(at) => self.at = at,
                Err(error) if !self.is_cut_short(&error) => return Err(self.refusal(&error)),
                Err(_) => {}
            }
            let next = self.text.as_bytes().get(self.at).copied();
            if next.is_none() && self.fill()? {
                continue;
            }
            return match (next, &self.failure) {
                (None, Some(failure)) => Err(self.error_at_end(failure.clone())),
                _ => Ok(next),
            };
        }
    }

    /// The rest of the current line, starting at the next token. Call [`Source::peek`] first.
    pub fn line(&self) -> &str {
        self.text[self.at..].lines().next().unwrap_or_default()
    }

    /// Skips the rest of the line. From then on, the source skips white space between tokens, but does not skip EDN
    /// comments.
    pub fn pass_line(&mut self) {
        self.at += self.line().len();
        self.notation = Notation::Json;
    }

    /// Consumes the byte that [`Source::peek`] returned.
    pub fn pass(&mut self) {
        self.at += 1;
    }

    /// Parses the value that starts at the next token.
    pub fn value(&mut self) -> Result<Value, ReadError> {
        loop {
            match self.notation.value_at(&self.text, self.at) {
                Ok((value, end)) => {
                    self.at = end;
                    return Ok(value);
                }
                Err(error) if !self.is_cut_short(&error) => return Err(self.refusal_of_value(&error)),
                Err(error) if !self.fill()? => return Err(self.refusal_of_value(&error)),
                Err(_) => {}
            }
        }
    }

    /// After a parse error, skips to the next line that starts with `{`. Returns whether there is such a line.
    pub fn recover(&mut self) -> bool {
        let from = self.text.floor_char_boundary(self.at.max(self.counted.saturating_sub(1)));
        let mut line_end = self.text[from..].find("\n{").map(|end| from + end + 1);
        while line_end.is_none() {
            // The buffer ends at a line boundary, so the next chunk starts a new line.
            self.at = self.text.len();
            if !matches!(self.fill(), Ok(true)) {
                return false;
            }
            let is_at_once = self.text.starts_with('{');
            line_end = if is_at_once { Some(0) } else { self.text.find("\n{").map(|end| end + 1) };
        }
        self.at = line_end.unwrap_or_default();
        true
    }

    /// Converts a parse error in a value to a `ReadError`. If the value is still unclosed at the end of the text, the
    /// message also gives the value's start, because the mistake is probably there.
    fn refusal_of_value(&mut self, error: &ParseError) -> ReadError {
        let Place { line, column } = self.place();
        let is_at_end = error.offset >= self.text.len();
        let mut refusal = self.refusal(error);
        if is_at_end && refusal.place.line != line {
            refusal.reason += &format!("; the unclosed value starts at line {line}, column {column}");
        }
        refusal
    }

    /// The position of the next token. Call [`Source::peek`] first.
    pub fn place(&mut self) -> Place {
        self.place_of(self.at)
    }

    pub fn notation(&self) -> Notation {
        self.notation
    }

    /// Creates an error at the position of the next token.
    pub fn error(&mut self, reason: impl Into<String>) -> ReadError {
        let place = self.place();
        ReadError { place, reason: reason.into() }
    }

    fn refusal(&mut self, error: &ParseError) -> ReadError {
        if let Some(failure) = self.failure.take_if(|_| error.offset >= self.text.len()) {
            return self.error_at_end(failure);
        }
        let place = self.place_of(error.offset);
        ReadError { place, reason: format!("in this {}, {}", self.notation.name(), error.reason) }
    }

    /// Whether the error is at the end of the buffer, so that reading more input may resolve it.
    fn is_cut_short(&self, error: &ParseError) -> bool {
        !self.is_at_end && error.offset >= self.text.len()
    }

    /// The line and column of the byte at `offset`. Offsets must not decrease from one call to the next.
    fn place_of(&mut self, offset: usize) -> Place {
        let passed = &self.text[self.counted..offset.max(self.counted)];
        let columns = |text: &str| text.chars().count() as u32;
        match passed.rfind('\n') {
            Some(last) => {
                let lines = passed.bytes().filter(|byte| *byte == b'\n').count();
                self.place.line = self.place.line.saturating_add(lines as u32);
                self.place.column = 1 + columns(&passed[last + 1..]);
            }
            None => self.place.column += columns(passed),
        }
        self.counted = self.counted.max(offset);
        self.place
    }

    /// Reads more complete lines into the buffer, and returns whether any were added. Each read is at least as large as
    /// the unconsumed text, so that a long value is reparsed only a few times.
    fn fill(&mut self) -> Result<bool, ReadError> {
        self.place_of(self.at);
        self.text.drain(..self.at);
        (self.at, self.counted) = (0, 0);
        let before = self.text.len();
        while !self.is_at_end && self.text.len() == before {
            let piece = PIECE_BYTES.max(before).max(self.unfinished.len());
            let read = self.input.by_ref().take(piece as u64).read_to_end(&mut self.unfinished);
            self.is_at_end = !matches!(read, Ok(length) if length == piece);
            self.failure = read.err().map(|error| io_reason(&error));
            let last_line_end = self.unfinished.iter().rposition(|byte| *byte == b'\n');
            let whole = match self.is_at_end && self.failure.is_none() {
                true => self.unfinished.len(),
                false => last_line_end.map_or(0, |at| at + 1),
            };
            if before + self.unfinished.len() > MAX_VALUE_BYTES {
                return Err(self.error("a single line or value exceeds the limit of 1 GiB"));
            }
            let rest = self.unfinished.split_off(whole);
            let lines = std::mem::replace(&mut self.unfinished, rest);
            self.append(lines)?;
        }
        Ok(self.text.len() > before)
    }

    fn append(&mut self, lines: Vec<u8>) -> Result<(), ReadError> {
        match String::from_utf8(lines) {
            Ok(lines) => {
                self.text.push_str(&lines);
                Ok(())
            }
            Err(error) => {
                let is_beginning = self.text.is_empty() && self.place == Place { line: 1, column: 1 };
                let valid = error.utf8_error().valid_up_to();
                self.text.push_str(&String::from_utf8_lossy(&error.as_bytes()[..valid]));
                let foreign =
                    FOREIGN.iter().find(|(magic, _)| is_beginning && error.as_bytes().starts_with(magic));
                Err(self.error_at_end(foreign.map_or("not UTF-8", |(_, reason)| reason)))
            }
        }
    }

    fn error_at_end(&mut self, reason: impl Into<String>) -> ReadError {
        let place = self.place_of(self.text.len());
        ReadError { place, reason: reason.into() }
    }
}

/// Detects the notation from the start of a text. `None` if the text is too short to decide.
fn notation_of(text: &str) -> Option<Notation> {
    let mut rest = text.trim_start();
    while let Some(inside) = rest.strip_prefix('[') {
        rest = inside.trim_start();
    }
    let Some(inside) = rest.strip_prefix('{') else {
        return rest.chars().next().map(|first| match first {
            '(' | '#' | ';' | ':' | ',' => Notation::Edn,
            _ => Notation::Json,
        });
    };
    match inside.trim_start().strip_prefix('"') {
        None if inside.trim_start().is_empty() => None,
        None if inside.trim_start().starts_with('}') => Some(Notation::Json),
        None => Some(Notation::Edn),
        Some(key) => {
            let after = &key[end_of_string(key)?..];
            let colon = after.trim_start();
            let Some(value) = colon.strip_prefix(':') else {
                return (!colon.is_empty()).then_some(Notation::Edn);
            };
            // `{"a" :b}` is EDN with a string key and a keyword value, although it looks like JSON.
            let is_word = ["true", "false", "null"].iter().any(|word| value.starts_with(word));
            let is_keyword =
                after != colon && value.starts_with(|first: char| first.is_alphabetic()) && !is_word;
            Some(if is_keyword { Notation::Edn } else { Notation::Json })
        }
    }
}

/// The offset just past the closing quote of a string. `text` starts after the opening quote.
fn end_of_string(text: &str) -> Option<usize> {
    let mut is_escaped = false;
    let is_end = |(_, byte): &(usize, u8)| {
        let ends = *byte == b'"' && !is_escaped;
        is_escaped = *byte == b'\\' && !is_escaped;
        ends
    };
    text.bytes().enumerate().find(is_end).map(|(at, _)| at + 1)
}

fn io_reason(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::UnexpectedEof => "the compressed file is truncated".to_owned(),
        _ => error.to_string(),
    }
}

#[cfg(test)]
mod tests;
