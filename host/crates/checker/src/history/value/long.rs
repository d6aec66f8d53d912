//! Deduplicates the values of a history. Long lists are split into pieces, which are runs of consecutive elements. Each
//! distinct piece and each repeated string is stored once. For example, successive reads of a growing set return nearly
//! the same list, so only the changed pieces take new memory.

use std::borrow::Borrow;
use std::hash::{Hash, Hasher};
use std::slice;
use std::sync::{Arc, OnceLock};

use rustc_hash::{FxHashMap, FxHashSet, FxHasher};

use super::Value;

/// The minimum length of a list that is split into shared pieces. Sharing does not pay off for shorter lists.
pub(super) const LONG: usize = 64;

/// The base-2 logarithm of the average piece length. With shorter pieces, a change to a list copies fewer elements, but
/// each list has more pieces.
const PIECE_BITS: u32 = 6;

/// The maximum number of elements in a piece.
const LONGEST_PIECE: usize = 512;

/// The maximum number of interned strings. In a history with more distinct strings, most strings are unique anyway.
const MAX_STRINGS: usize = 4096;

/// A long list, stored as a sequence of shared pieces.
#[derive(Clone, Debug)]
pub struct Long(Arc<Pieces>);

#[derive(Debug)]
struct Pieces {
    all: Vec<Arc<Piece>>,
    len: usize,
    /// A contiguous copy of the list, built on first use.
    whole: OnceLock<Box<[Value]>>,
}

/// A run of consecutive list elements. Their JSON text is cached, so that a repeated piece needs no parsing or
/// formatting.
#[derive(Debug)]
struct Piece {
    elements: Box<[Value]>,
    /// The elements as JSON, with commas between them.
    text: Box<[u8]>,
}

impl Piece {
    fn of(elements: &mut Vec<Value>) -> Piece {
        let mut text = Vec::new();
        super::text::write_list(&mut text, elements.iter());
        Piece { elements: elements.drain(..).collect(), text: text.into() }
    }
}

impl Long {
    /// Iterates over the elements.
    pub fn elements(&self) -> Elements<'_> {
        Elements { piece: [].iter(), pieces: self.0.all.iter(), len: self.0.len }
    }

    /// Returns all elements as a slice. This caches a full copy, which cancels the memory saved by sharing.
    pub(super) fn whole(&self) -> &[Value] {
        self.0.whole.get_or_init(|| self.elements().cloned().collect())
    }

    /// Appends the elements as JSON, with commas between them.
    pub(super) fn write(&self, out: &mut Vec<u8>) {
        for (place, piece) in self.0.all.iter().enumerate() {
            out.extend_from_slice(if place == 0 { b"" } else { b"," });
            out.extend_from_slice(&piece.text);
        }
    }
}

/// An iterator over the elements of a [`Value::List`] or a [`Value::Long`].
#[derive(Clone, Debug)]
pub struct Elements<'v> {
    piece: slice::Iter<'v, Value>,
    pieces: slice::Iter<'v, Arc<Piece>>,
    len: usize,
}

impl<'v> Elements<'v> {
    /// Creates an iterator over the elements of a slice.
    pub fn of(list: &'v [Value]) -> Elements<'v> {
        Elements { piece: list.iter(), pieces: [].iter(), len: list.len() }
    }
}

impl<'v> Iterator for Elements<'v> {
    type Item = &'v Value;

    fn next(&mut self) -> Option<&'v Value> {
        loop {
            if let Some(element) = self.piece.next() {
                self.len -= 1;
                return Some(element);
            }
            self.piece = self.pieces.next()?.elements.iter();
        }
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.len, Some(self.len))
    }
}

impl ExactSizeIterator for Elements<'_> {}

/// An interner for the strings and list pieces seen so far in a history's values.
#[derive(Debug, Default)]
pub struct Sharing {
    strings: FxHashSet<Arc<str>>,
    /// Each piece, with the index of the piece that most recently followed it in a list.
    pieces: Vec<(Arc<Piece>, Option<usize>)>,
    places: FxHashMap<ByElements, usize>,
}

/// A hash map key that hashes and compares a piece by its elements.
#[derive(Debug)]
struct ByElements(Arc<Piece>);

impl Borrow<[Value]> for ByElements {
    fn borrow(&self) -> &[Value] {
        &self.0.elements
    }
}

impl Hash for ByElements {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.elements.hash(state);
    }
}

impl PartialEq for ByElements {
    fn eq(&self, other: &ByElements) -> bool {
        self.0.elements == other.0.elements
    }
}

impl Eq for ByElements {}

impl Sharing {
    /// Returns an equal value that shares its strings and long lists with previously seen values.
    pub fn share(&mut self, value: Value) -> Value {
        match value {
            Value::Str(text) => {
                Value::Str(self.strings.get(&text).cloned().unwrap_or_else(|| self.keep(text)))
            }
            Value::List(elements) if elements.len() >= LONG => Growing::of(elements, self).end(self),
            Value::List(mut elements) => {
                elements.iter_mut().for_each(|element| *element = self.share(std::mem::take(element)));
                elements.shrink_to_fit();
                Value::List(elements)
            }
            Value::Map(mut entries) => {
                for (key, value) in entries.iter_mut() {
                    (*key, *value) = (self.share(std::mem::take(key)), self.share(std::mem::take(value)));
                }
                Value::Map(entries)
            }
            other => other,
        }
    }

    /// Interns a string: returns the shared copy if the string was seen before.
    pub(super) fn string(&mut self, text: &str) -> Arc<str> {
        self.strings.get(text).cloned().unwrap_or_else(|| self.keep(text.into()))
    }

    fn keep(&mut self, text: Arc<str>) -> Arc<str> {
        if self.strings.len() < MAX_STRINGS {
            self.strings.insert(text.clone());
        }
        text
    }

    /// Interns the piece that consists of `elements`, and returns its index. Leaves `elements` empty.
    fn place_of(&mut self, elements: &mut Vec<Value>) -> usize {
        if let Some(place) = self.places.get(&elements[..]) {
            elements.clear();
            return *place;
        }
        let (piece, place) = (Arc::new(Piece::of(elements)), self.pieces.len());
        self.pieces.push((piece.clone(), None));
        self.places.insert(ByElements(piece), place);
        place
    }
}

/// Builds a list of at least [`LONG`] elements, front to back. Piece boundaries depend on the elements' hashes, not on
/// their positions, so inserting or removing an element changes only the piece that contains it.
#[derive(Default)]
pub(super) struct Growing {
    all: Vec<Arc<Piece>>,
    len: usize,
    /// The index of the last finished piece in `Sharing::pieces`.
    last: Option<usize>,
    /// The elements after the last finished piece.
    rest: Vec<Value>,
}

impl Growing {
    /// Starts a list with the elements in `beginning`.
    pub fn of(beginning: Vec<Value>, sharing: &mut Sharing) -> Growing {
        let mut list = Growing::default();
        beginning.into_iter().for_each(|element| list.push(element, sharing));
        list
    }

    pub fn push(&mut self, element: Value, sharing: &mut Sharing) {
        self.rest.push(element);
        if is_whole(&self.rest) {
            self.end_piece(sharing);
        }
    }

    /// A fast path that guesses the next piece: the one that followed the current last piece in an earlier list. If
    /// `text` starts with the guessed piece's JSON, appends that piece without parsing, and returns the number of bytes
    /// to skip.
    pub fn push_known(&mut self, text: &str, sharing: &Sharing) -> Option<usize> {
        let next = self.last.filter(|_| self.rest.is_empty()).and_then(|last| sharing.pieces[last].1)?;
        let piece = &sharing.pieces[next].0;
        let is_next = match text.as_bytes().strip_prefix(&piece.text[..])?.first()? {
            b']' => true,
            b',' => is_whole(&piece.elements),
            _ => false,
        };
        is_next.then(|| {
            self.add(next, piece.clone());
            piece.text.len()
        })
    }

    fn end_piece(&mut self, sharing: &mut Sharing) {
        let place = sharing.place_of(&mut self.rest);
        if let Some(last) = self.last {
            sharing.pieces[last].1 = Some(place);
        }
        self.add(place, sharing.pieces[place].0.clone());
    }

    fn add(&mut self, place: usize, piece: Arc<Piece>) {
        self.last = Some(place);
        self.len += piece.elements.len();
        self.all.push(piece);
    }

    pub fn end(mut self, sharing: &mut Sharing) -> Value {
        if !self.rest.is_empty() {
            self.end_piece(sharing);
        }
        self.all.shrink_to_fit();
        Value::Long(Long(Arc::new(Pieces { all: self.all, len: self.len, whole: OnceLock::new() })))
    }
}

/// Whether a piece would end after these elements even in the middle of a list, because it has the maximum length or
/// its last element's hash marks a boundary.
fn is_whole(elements: &[Value]) -> bool {
    elements.len() == LONGEST_PIECE || elements.last().is_some_and(is_last)
}

fn is_last(element: &Value) -> bool {
    let hash = match element {
        // A fast path for integers, the usual elements. Fibonacci hashing spreads consecutive integers evenly.
        Value::Int(integer) => (*integer as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15),
        other => {
            let mut hasher = FxHasher::default();
            other.hash(&mut hasher);
            hasher.finish()
        }
    };
    hash >> (u64::BITS - PIECE_BITS) == 0
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::order::tests::any_value;
    use super::*;

    fn set(elements: impl Iterator<Item = i64>) -> Value {
        elements.map(Value::Int).collect()
    }

    #[test]
    fn what_was_read_before_is_not_kept_again() {
        let mut sharing = Sharing::default();
        for size in 0..2_000 {
            // Successive sets grow both at the end and in the middle.
            sharing.share(set((0..size).filter(|element| element % 7 != 3 || *element < size / 2)));
        }
        let kept: usize = sharing.pieces.iter().map(|(piece, _)| piece.elements.len()).sum();
        assert!(kept < 200 * 2_000, "{kept} elements are kept of {}", 2_000 * 2_000 / 2);
    }

    proptest! {
        #[test]
        #[cfg_attr(debug_assertions, ignore = "suite: checker")]
        fn a_list_in_pieces_is_the_same_list(mut lists in prop::collection::vec(prop::collection::vec(any_value(), 0..300), 1..4)) {
            lists.push(lists[0].clone());
            let plain: Vec<Value> = lists.into_iter().map(Value::List).collect();
            let mut sharing = Sharing::default();
            let shared = plain.iter().map(|list| sharing.share(list.clone()));
            let mut shared: Vec<Value> = shared.collect();
            for (place, list) in plain.iter().enumerate() {
                // Parse each list twice: in compact form, and with spaces between the elements.
                prop_assert_eq!(&sharing.read(&list.to_string()).unwrap(), list);
                let elements: Vec<String> = list.elements().unwrap().map(ToString::to_string).collect();
                shared[place] = sharing.read(&format!("[{}]", elements.join(" , "))).unwrap();
            }
            let hash = |value: &Value| {
                let mut hasher = FxHasher::default();
                value.hash(&mut hasher);
                hasher.finish()
            };
            for (one, same) in plain.iter().zip(&shared) {
                prop_assert_eq!(hash(one), hash(same));
                prop_assert_eq!(one.to_string(), same.to_string());
                prop_assert_eq!(one.as_list(), same.as_list());
                for (other, same_other) in plain.iter().zip(&shared) {
                    prop_assert_eq!(one == other, same == other);
                    prop_assert_eq!(one == other, same == same_other);
                    prop_assert_eq!(one.cmp(other), same.cmp(same_other));
                    prop_assert_eq!(one.cmp(other), one.cmp(same_other));
                    prop_assert_eq!(one.compare(other), same.compare(same_other));
                }
            }
        }
    }
}
