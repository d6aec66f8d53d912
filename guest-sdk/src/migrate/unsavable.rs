//! Finds the parts of a state that JSON cannot hold. serde_json rejects some of them, such as a map with
//! lists as keys. It writes others as `null`: NaN, the infinities, and a `Some` whose content is itself
//! written as `null`.

use std::io;

use serde::ser::{self, Serialize, Serializer};
use serde_json::Error;

use crate::json::raw::RAW_VALUE;

/// The maximum number of fields that one refusal names.
const MAX_PROBLEMS: usize = 32;

/// Counts the values that JSON would turn into `null`, such as NaN and `Some(None)`.
pub(super) fn count_nulls(state: &impl Serialize) -> usize {
    let mut search = Search::default();
    // Ignore serialization errors, because `save` reports them when it writes the state.
    let _ = state.serialize(&mut search);
    search.count
}

/// The path of each field that cannot be saved, and what is wrong with it.
pub(super) fn describe(state: &impl Serialize) -> Option<String> {
    let mut search = Search { is_describing: true, ..Search::default() };
    let _ = state.serialize(&mut search);
    search.problems.into_iter().map(|problem| problem.text).reduce(|one, other| format!("{one}; {other}"))
}

#[derive(Default)]
struct Search {
    is_describing: bool,
    count: usize,
    path: Vec<Step>,
    problems: Vec<Problem>,
    /// Whether the current value is the content of a `Some`.
    is_in_some: bool,
    /// Whether the current value is the text of a raw value inside a `Some`.
    is_raw_in_some: bool,
}

enum Step {
    Field(&'static str),
    /// A field of a tuple.
    Position(usize),
    Element(usize),
    /// A value of a map.
    Entry,
}

struct Problem {
    text: String,
    /// The deduplication key: `text` without element indices, so that a collection is reported once.
    key: String,
}

type Outcome = Result<(), Error>;

impl Search {
    fn report(&mut self, problem: &str) -> Outcome {
        self.count += 1;
        if self.is_describing && self.problems.len() < MAX_PROBLEMS {
            let key = self.path_name(false) + problem;
            if self.problems.iter().all(|known| known.key != key) {
                self.problems.push(Problem { text: self.path_name(true) + problem, key });
            }
        }
        Ok(())
    }

    fn path_name(&self, with_indices: bool) -> String {
        self.path.iter().fold("state".to_owned(), |parent, step| match step {
            Step::Field(name) => format!("{parent}.{name}"),
            Step::Position(index) => format!("{parent}[{index}]"),
            Step::Element(index) if with_indices => format!("{parent}[{index}]"),
            Step::Element(_) | Step::Entry => format!("{parent}[*]"),
        })
    }

    fn null(&mut self) -> Outcome {
        if !self.is_in_some {
            return Ok(());
        }
        self.report(" is a `Some` that is written as null, so it would come back as `None`: use an enum")
    }

    fn child<T: Serialize + ?Sized>(&mut self, value: &T) -> Outcome {
        (self.is_in_some, self.is_raw_in_some) = (false, false);
        value.serialize(self)
    }

    fn member<T: Serialize + ?Sized>(&mut self, step: Step, value: &T) -> Outcome {
        if !self.is_describing {
            return self.child(value);
        }
        self.path.push(step);
        let outcome = self.child(value).or_else(|error| self.report(&format!(": {error}")));
        self.path.pop();
        outcome
    }

    fn members(&mut self) -> Result<Members<'_>, Error> {
        Ok(Members { search: self, index: 0 })
    }
}

macro_rules! exact {
    ($($method:ident($type:ty))*) => {
        $(fn $method(self, _: $type) -> Outcome {
            Ok(())
        })*
    };
}

impl<'s> Serializer for &'s mut Search {
    type Ok = ();
    type Error = Error;
    type SerializeSeq = Members<'s>;
    type SerializeTuple = Members<'s>;
    type SerializeTupleStruct = Members<'s>;
    type SerializeTupleVariant = Members<'s>;
    type SerializeMap = Members<'s>;
    type SerializeStruct = Members<'s>;
    type SerializeStructVariant = Members<'s>;

    exact! {
        serialize_bool(bool) serialize_char(char) serialize_bytes(&[u8])
        serialize_i8(i8) serialize_i16(i16) serialize_i32(i32) serialize_i64(i64) serialize_i128(i128)
        serialize_u8(u8) serialize_u16(u16) serialize_u32(u32) serialize_u64(u64) serialize_u128(u128)
    }

    fn serialize_f32(self, number: f32) -> Outcome {
        self.serialize_f64(number.into())
    }

    fn serialize_f64(self, number: f64) -> Outcome {
        if number.is_finite() {
            return Ok(());
        }
        self.report(" is NaN or infinite, which JSON cannot hold: use an enum, or save `to_bits()`")
    }

    fn serialize_str(self, text: &str) -> Outcome {
        if self.is_raw_in_some && text == "null" { self.null() } else { Ok(()) }
    }

    fn serialize_none(self) -> Outcome {
        self.null()
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Outcome {
        self.is_in_some = true;
        value.serialize(self)
    }

    fn serialize_unit(self) -> Outcome {
        self.null()
    }

    fn serialize_unit_struct(self, _: &str) -> Outcome {
        self.null()
    }

    fn serialize_unit_variant(self, _: &str, _: u32, _: &str) -> Outcome {
        Ok(())
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: &str, value: &T) -> Outcome {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &str,
        _: u32,
        _: &str,
        value: &T,
    ) -> Outcome {
        self.child(value)
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Members<'s>, Error> {
        self.members()
    }

    fn serialize_tuple(self, _: usize) -> Result<Members<'s>, Error> {
        self.members()
    }

    fn serialize_tuple_struct(self, _: &str, _: usize) -> Result<Members<'s>, Error> {
        self.members()
    }

    fn serialize_tuple_variant(self, _: &str, _: u32, _: &str, _: usize) -> Result<Members<'s>, Error> {
        self.members()
    }

    fn serialize_map(self, _: Option<usize>) -> Result<Members<'s>, Error> {
        self.members()
    }

    fn serialize_struct(self, _: &str, _: usize) -> Result<Members<'s>, Error> {
        self.members()
    }

    fn serialize_struct_variant(self, _: &str, _: u32, _: &str, _: usize) -> Result<Members<'s>, Error> {
        self.members()
    }
}

/// Visits the elements of an array, or the members of an object.
struct Members<'s> {
    search: &'s mut Search,
    index: usize,
}

macro_rules! elements {
    ($($serializer:ident::$method:ident($step:ident))*) => {
        $(impl ser::$serializer for Members<'_> {
            type Ok = ();
            type Error = Error;

            fn $method<T: Serialize + ?Sized>(&mut self, value: &T) -> Outcome {
                self.index += 1;
                self.search.member(Step::$step(self.index - 1), value)
            }

            fn end(self) -> Outcome {
                Ok(())
            }
        })*
    };
}

elements! {
    SerializeSeq::serialize_element(Element) SerializeTuple::serialize_element(Position)
    SerializeTupleStruct::serialize_field(Position) SerializeTupleVariant::serialize_field(Position)
}

macro_rules! fields {
    ($($serializer:ident)*) => {
        $(impl ser::$serializer for Members<'_> {
            type Ok = ();
            type Error = Error;

            fn serialize_field<T: Serialize + ?Sized>(&mut self, name: &'static str, value: &T) -> Outcome {
                if name == RAW_VALUE {
                    self.search.is_raw_in_some = self.search.is_in_some;
                    return value.serialize(&mut *self.search);
                }
                self.search.member(Step::Field(name), value)
            }

            fn end(self) -> Outcome {
                Ok(())
            }
        })*
    };
}

fields! { SerializeStruct SerializeStructVariant }

impl ser::SerializeMap for Members<'_> {
    type Ok = ();
    type Error = Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Outcome {
        let is_writable = || serde_json::Serializer::new(io::sink()).collect_map([(key, ())]).is_ok();
        if !self.search.is_describing || is_writable() {
            return Ok(());
        }
        self.search.report(" has a key that JSON cannot hold: use string or integer keys, or a list of pairs")
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Outcome {
        self.search.member(Step::Entry, value)
    }

    fn end(self) -> Outcome {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::Json;

    #[test]
    fn values_that_become_null_are_found_with_their_paths() {
        let state = (Some(None::<u8>), [1.0, f32::NAN], Some(Json::null()), Some(()), Some(f64::INFINITY));
        assert_eq!(count_nulls(&state), 5);
        let nested = BTreeMap::from([("a", (1, vec![0.5, f64::NAN]))]);
        assert!(describe(&nested).unwrap().starts_with("state[*][1][1] is NaN"));
    }

    #[test]
    fn all_unsavable_fields_are_named_once() {
        #[derive(serde::Serialize)]
        struct State {
            sent: BTreeMap<Vec<u8>, f64>,
            fine: BTreeMap<u8, u8>,
            borrowed: std::cell::RefCell<u8>,
            means: Vec<f64>,
        }
        let state = State {
            sent: [(vec![1], 0.0), (vec![2], f64::NAN)].into(),
            fine: [(1, 1)].into(),
            borrowed: 0.into(),
            means: vec![0.0, f64::NAN, f64::NAN],
        };
        let _guard = state.borrowed.borrow_mut();
        let text = describe(&state).unwrap();
        let paths: Vec<_> = text.split("; ").filter_map(|problem| problem.split([' ', ':']).next()).collect();
        assert_eq!(paths, ["state.sent", "state.sent[*]", "state.borrowed", "state.means[1]"]);
    }

    #[test]
    fn ordinary_nulls_are_not_found() {
        let state =
            (Some(1), None::<u8>, Some([None::<u8>]), Some("null"), Json::null(), Some(Some(u128::MAX)), ());
        assert_eq!((count_nulls(&state), describe(&state)), (0, None));
    }
}
