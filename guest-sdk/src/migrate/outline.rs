//! Locates the members of nested JSON objects in one pass, without parsing their values.

use std::collections::BTreeMap;

use crate::json::tokens::{string_length, tokens};

/// A value in a JSON document.
pub(super) struct Outline<'t> {
    pub(super) text: &'t str,
    /// The offset of `text` in the document.
    pub(super) start: usize,
    /// The members of an object, by their keys as written between the quotes.
    pub(super) members: BTreeMap<&'t str, Outline<'t>>,
}

impl<'t> Outline<'t> {
    /// Outlines a document. With a `filter`, only the members that the filter also has are listed. This does
    /// not validate the document, but may return `None` if it is malformed.
    pub(super) fn of(document: &'t str, filter: Option<&Outline<'_>>) -> Option<Self> {
        Scanner { document, at: 0 }.value(filter)
    }

    pub(super) fn is_object(&self) -> bool {
        self.text.starts_with('{')
    }

    pub(super) fn get(&self, path: &[&str]) -> Option<&Self> {
        path.iter().try_fold(self, |value, key| value.members.get(*key))
    }
}

/// The strings, numbers and literals in a value, except for keys, `null`, `false`, zero and the empty string.
pub(super) fn contents(value: &str) -> impl Iterator<Item = &str> {
    let following = tokens(value).skip(1).chain([""]);
    tokens(value).zip(following).filter(|(_, next)| *next != ":").map(|(token, _)| token).filter(|token| {
        !matches!(*token, "[" | "]" | "{" | "}" | "," | ":" | "null" | "false" | "0" | "0.0" | "\"\"")
    })
}

struct Scanner<'t> {
    document: &'t str,
    at: usize,
}

impl<'t> Scanner<'t> {
    fn value(&mut self, filter: Option<&Outline<'_>>) -> Option<Outline<'t>> {
        let has_members = self.peek()? == b'{' && filter.is_none_or(|filter| !filter.members.is_empty());
        let start = self.at;
        let members =
            if has_members { self.members(filter)? } else { self.skip().map(|()| BTreeMap::new())? };
        Some(Outline { text: self.document.get(start..self.at)?, start, members })
    }

    fn members(&mut self, filter: Option<&Outline<'_>>) -> Option<BTreeMap<&'t str, Outline<'t>>> {
        let mut members = BTreeMap::new();
        while self.token()? != "}" {
            if self.peek()? == b'}' {
                continue;
            }
            let key = self.token()?.strip_prefix('"')?.strip_suffix('"')?;
            self.token().filter(|token| *token == ":")?;
            match filter.map(|filter| filter.members.get(key)) {
                Some(None) => self.skip()?,
                filter => drop(members.insert(key, self.value(filter.flatten())?)),
            }
        }
        Some(members)
    }

    /// Skips one value. Nearly all of a large state passes through this loop.
    fn skip(&mut self) -> Option<()> {
        let (open, close) = match self.token()? {
            "[" => (b'[', b']'),
            "{" => (b'{', b'}'),
            _ => return Some(()),
        };
        let bytes = self.document.as_bytes();
        let mut depth = 1_usize;
        while depth > 0 {
            self.at += memchr::memchr3(open, close, b'"', &bytes[self.at..])?;
            let byte = bytes[self.at];
            depth = depth + usize::from(byte == open) - usize::from(byte == close);
            self.at += if byte == b'"' { string_length(&bytes[self.at..])? } else { 1 };
        }
        Some(())
    }

    /// Skips whitespace, and returns the next byte.
    fn peek(&mut self) -> Option<u8> {
        let rest = self.document.get(self.at..)?.trim_ascii_start();
        self.at = self.document.len() - rest.len();
        rest.bytes().next()
    }

    fn token(&mut self) -> Option<&'t str> {
        self.peek()?;
        let token = tokens(&self.document[self.at..]).next()?;
        self.at += token.len();
        Some(token)
    }
}
