//! Hashes a JSON value in one pass, so that the order and the spelling of its members do not count. Two values
//! with the same digest have the same data, and need no comparison.

use std::borrow::Cow;
use std::hash::BuildHasher;

use rustc_hash::{FxBuildHasher, FxHashMap};

use super::{CHANGES, MAX_DEPTH};

/// The digest of `null`, `[]` and `{}`.
const EMPTY: u64 = 0;

/// The digest of valid JSON. It leaves out the keys that `shape` lacks.
pub fn digest(text: &str, depth: usize, shape: Option<&Shape<'_>>) -> u64 {
    Cursor { text, at: 0 }.digest(depth, shape)
}

/// Normalizes a scalar, so that `7`, `7.0` and `"7"` compare as equal.
pub fn canonical(scalar: &str) -> Cow<'_, str> {
    if let Some(content) = scalar.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
        if !content.bytes().any(|byte| byte == b'\\') {
            return content.into();
        }
        return serde_json::from_str(scalar).map_or(scalar.into(), Cow::Owned);
    }
    if scalar.bytes().all(|byte| byte.is_ascii_digit()) {
        return scalar.into();
    }
    match scalar.parse::<f64>() {
        Ok(0.0) => "0".into(),
        Ok(float) if scalar.contains(['.', 'e', 'E']) && float.fract() == 0.0 => format!("{float:.0}").into(),
        Ok(float) if scalar.contains(['.', 'e', 'E']) => float.to_string().into(),
        _ => scalar.into(),
    }
}

/// The union of the object keys in a set of JSON values, at each level of nesting.
#[derive(Default)]
pub struct Shape<'a> {
    fields: FxHashMap<&'a str, Shape<'a>>,
    elements: Option<Box<Shape<'a>>>,
}

impl<'a> Shape<'a> {
    pub fn of(values: impl Iterator<Item = &'a str>, depth: usize) -> Shape<'a> {
        let mut shape = Shape::default();
        values.for_each(|text| shape.add(&mut Cursor { text, at: 0 }, depth));
        shape
    }

    fn add(&mut self, cursor: &mut Cursor<'a>, depth: usize) {
        cursor.value(depth, |cursor, key| match key {
            None => self.elements.get_or_insert_default().add(cursor, depth + 1),
            Some(key) if key[1..].starts_with(CHANGES) => _ = cursor.skip(),
            Some(key) => self.fields.entry(key).or_default().add(cursor, depth + 1),
        });
    }

    /// Removes the keys that `other` lacks, and returns whether there were any.
    pub fn intersect(&mut self, other: &Shape<'_>) -> bool {
        let mut is_smaller = false;
        self.fields.retain(|key, own| {
            let other = other.fields.get(key);
            is_smaller |= other.is_none_or(|other| own.intersect(other));
            other.is_some()
        });
        let elements = self.elements.as_mut().zip(other.elements.as_ref());
        is_smaller | elements.is_some_and(|(own, other)| own.intersect(other))
    }
}

struct Cursor<'a> {
    text: &'a str,
    at: usize,
}

impl<'a> Cursor<'a> {
    fn digest(&mut self, depth: usize, shape: Option<&Shape<'_>>) -> u64 {
        let (bracket, mut sum) = (self.peek(), None::<u64>);
        let scalar = self.value(depth, |cursor, key| {
            let member = match (key, shape) {
                (None, _) => cursor.digest(depth + 1, shape.and_then(|shape| shape.elements.as_deref())),
                (Some(key), None) => hash(key, cursor.digest(depth + 1, None)),
                (Some(key), Some(shape)) => match shape.fields.get(key) {
                    Some(shape) => hash(key, cursor.digest(depth + 1, Some(shape))),
                    None => {
                        cursor.skip();
                        return;
                    }
                },
            };
            // One is added, so that an empty member counts too.
            sum = Some(sum.unwrap_or(0).wrapping_add(member).wrapping_add(1));
        });
        match (scalar, sum) {
            (Some("null"), _) | (None, None) => EMPTY,
            (Some(scalar), _) => hash(&canonical(scalar), 0),
            (None, Some(sum)) => hash(if bracket == b'[' { "[" } else { "{" }, !sum),
        }
    }

    /// Moves past a value. Returns the text of a scalar or of a value that is too deep. Otherwise `visit` must
    /// move past each member, whose quoted key it gets.
    fn value(&mut self, depth: usize, mut visit: impl FnMut(&mut Self, Option<&'a str>)) -> Option<&'a str> {
        let bracket = self.peek();
        if !matches!(bracket, b'[' | b'{') || depth > MAX_DEPTH {
            return Some(self.skip());
        }
        self.at += 1;
        while !matches!(self.peek(), b']' | b'}' | 0) {
            let key = (bracket == b'{').then(|| self.skip());
            visit(self, key);
        }
        self.at += 1;
        None
    }

    /// Moves to the next token, and returns its first byte, or zero at the end. Separators count as white space.
    fn peek(&mut self) -> u8 {
        loop {
            match self.text.as_bytes().get(self.at) {
                Some(b',' | b':' | b' ' | b'\t' | b'\r' | b'\n') => self.at += 1,
                byte => return byte.copied().unwrap_or(0),
            }
        }
    }

    /// Moves past a value, and returns its text.
    fn skip(&mut self) -> &'a str {
        let (mut first, bytes) = (self.peek(), self.text.as_bytes());
        let (start, mut depth) = (self.at, 0);
        loop {
            self.at += 1;
            match first {
                b'[' | b'{' => depth += 1,
                b']' | b'}' => depth -= 1,
                b'"' => {
                    while bytes[self.at] != b'"' {
                        self.at += 1 + usize::from(bytes[self.at] == b'\\');
                    }
                    self.at += 1;
                }
                _ => {
                    let is_inside = |byte: &&u8| **byte > b' ' && !matches!(byte, b',' | b']' | b'}');
                    self.at += bytes[self.at..].iter().take_while(is_inside).count();
                }
            }
            if depth == 0 {
                return &self.text[start..self.at];
            }
            first = self.peek();
        }
    }
}

fn hash(text: &str, number: u64) -> u64 {
    mix(mix(number) ^ FxBuildHasher.hash_one(text))
}

/// SplitMix64's finalizer. Each bit of the result depends on all of the input, so changes cannot cancel in a sum.
fn mix(value: u64) -> u64 {
    let value = (value ^ (value >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let value = (value ^ (value >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    value ^ (value >> 31)
}
