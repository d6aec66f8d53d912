//! Extracts the integers from a message body. Each is tagged with its field, which is the message type plus
//! the path within the body.
//!
//! The items of a list share a field, and so do the members of a map whose keys contain digits, such as `n1`
//! or `17`. An integer may be a number, a key, or part of a string that holds JSON or a list of numbers.

use glomers_protocol::json::closing_quote;
use rustc_hash::FxHashMap;

/// The ID of a field, which is a path within the bodies of one message type.
pub(super) type Field = u32;

/// A reserved field ID for the value in a client's broadcast request.
pub(super) const REQUEST: Field = 0;
/// A reserved field ID for the values in the reply to a client's read.
pub(super) const READ: Field = 1;
/// A reserved field ID for integers that `Fields::scan` skips. It covers `msg_id`, `in_reply_to`, and any
/// JSON path that first appears after the [`MAX_FIELDS`] limit is reached.
const IGNORED: Field = 2;
/// The root of the tree of JSON paths seen in message bodies. It has one child for each message type.
pub(super) const ROOT: Field = 3;

/// The maximum number of distinct fields. This bounds memory use if message bodies use data as keys.
const MAX_FIELDS: usize = 4096;

/// The JSON path components for the first four elements of a nested list. A nested list may be a tuple such
/// as `[value, ttl]`, whose elements have different meanings, so each position gets its own path.
const POSITIONS: [&str; 4] = ["[0]", "[1]", "[2]", "[3]"];

/// A tree of the fields (a message type plus a JSON path) seen in message bodies so far.
pub(super) struct Fields {
    children: Vec<FxHashMap<Box<str>, Field>>,
}

/// A JSON object or array whose closing bracket the scanner has not reached yet.
#[derive(Clone, Copy)]
enum Container {
    Object(Field),
    List { item: Field },
    Tuple { field: Field, position: usize },
}

impl Default for Fields {
    fn default() -> Fields {
        Fields { children: vec![FxHashMap::default(); ROOT as usize + 1] }
    }
}

impl Fields {
    pub fn count(&self) -> usize {
        self.children.len()
    }

    pub fn child(&mut self, parent: Field, step: &str) -> Field {
        if let Some(child) = self.children[parent as usize].get(step) {
            return *child;
        }
        if parent == IGNORED || self.count() == MAX_FIELDS {
            return IGNORED;
        }
        let child = self.count() as Field;
        self.children[parent as usize].insert(step.into(), child);
        self.children.push(FxHashMap::default());
        child
    }

    /// Appends the integers in the JSON `text` to `found`. If `text` is malformed, this function may miss
    /// some integers, but does not panic.
    pub fn scan(&mut self, text: &str, mut field: Field, found: &mut Vec<(Field, i64)>) {
        let (bytes, mut at) = (text.as_bytes(), 0);
        let mut open = Vec::new();
        // `keyed` is the enclosing object if the next string is a key. `is_item` is true if the next value is
        // an element of a list or a map.
        let (mut keyed, mut is_item) = (None, false);
        while let Some(&byte) = bytes.get(at) {
            at += 1;
            match byte {
                b'0'..=b'9' | b'-' => {
                    let (number, length) = leading_integer(&text[at - 1..]);
                    found.extend(number.filter(|_| field != IGNORED).map(|number| (field, number)));
                    at += length - 1;
                }
                b',' => match open.last_mut() {
                    Some(Container::List { item }) => (field, is_item) = (*item, true),
                    Some(Container::Object(object)) => keyed = Some(*object),
                    Some(Container::Tuple { field: tuple, position }) => {
                        *position += 1;
                        (field, is_item) =
                            (self.child(*tuple, POSITIONS.get(*position).unwrap_or(&"[]")), true);
                    }
                    None => {}
                },
                b'"' => {
                    let Some(end) = closing_quote(bytes, at) else { return };
                    match keyed.take() {
                        Some(object) => (field, is_item) = self.member(object, &text[at..end], found),
                        None => self.scan_string(&text[at - 1..=end], field, found),
                    }
                    at = end + 1;
                }
                b'{' => {
                    open.push(Container::Object(field));
                    keyed = Some(field);
                }
                b'[' if is_item => {
                    open.push(Container::Tuple { field, position: 0 });
                    field = self.child(field, POSITIONS[0]);
                }
                b'[' => {
                    (field, is_item) = (self.child(field, "[]"), true);
                    open.push(Container::List { item: field });
                }
                b'}' | b']' => {
                    open.pop();
                    keyed = None;
                }
                _ => {}
            }
        }
    }

    /// Returns the field ID for the member `key` of a JSON object, and whether `key` looks like data rather
    /// than a fixed name. If `key` is an integer, also appends it to `found`.
    fn member(&mut self, object: Field, key: &str, found: &mut Vec<(Field, i64)>) -> (Field, bool) {
        if matches!(key, "msg_id" | "in_reply_to") {
            return (IGNORED, false);
        }
        if !key.bytes().any(|byte| byte.is_ascii_digit()) {
            return (self.child(object, key), false);
        }
        if let Some(number) = integer(key) {
            found.extend(Some((self.child(object, "{}"), number)).filter(|(keys, _)| *keys != IGNORED));
        }
        (self.child(object, "*"), true)
    }

    /// Appends the integers in a JSON string to `found`, if the string holds nested JSON or a list of
    /// numbers. `quoted` includes the quotation marks. The recursion is shallow, because each level of
    /// nesting doubles the number of backslashes in the input.
    fn scan_string(&mut self, quoted: &str, field: Field, found: &mut Vec<(Field, i64)>) {
        let text = &quoted[1..quoted.len() - 1];
        if text.starts_with(['[', '{']) {
            if let Ok(json) = serde_json::from_str::<String>(quoted) {
                self.scan(&json, field, found);
            }
        } else if text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b',' | b' ')) {
            self.scan(text, field, found);
        }
    }
}

/// Parses all of `text` as an integer.
pub(super) fn integer(text: &str) -> Option<i64> {
    let (number, length) = leading_integer(text);
    number.filter(|_| length == text.len())
}

/// Parses the number at the start of `text`. Returns its value if it is an integer, such as `11` or `11.0`,
/// and its length in bytes.
fn leading_integer(text: &str) -> (Option<i64>, usize) {
    let (bytes, mut number, mut digits) = (text.as_bytes(), 0_i64, 0);
    while let Some(digit @ b'0'..=b'9') = bytes.get(digits) {
        number = number.wrapping_mul(10).wrapping_add(i64::from(digit - b'0'));
        digits += 1;
    }
    if (1..=18).contains(&digits) && !matches!(bytes.get(digits), Some(b'.' | b'e' | b'E')) {
        return (Some(number), digits);
    }
    let is_numeric = |byte: &&u8| matches!(byte, b'0'..=b'9' | b'-' | b'+' | b'.' | b'e' | b'E');
    let text = &text[..bytes.iter().take_while(is_numeric).count()];
    let whole = || text.parse().ok().filter(|float: &f64| float.fract() == 0.0).map(|float| float as i64);
    (text.parse().ok().or_else(whole), text.len())
}
