//! Finds the values that serde_json writes as `null` although they are something else: NaN, the infinities, and a `Some`
//! whose content is itself written as `null`.

use std::fmt::{self, Display};

use serde::ser::{self, Serialize, Serializer};

use crate::json::raw::RAW_VALUE;

/// The number of such values in a state.
pub(super) fn count(state: &impl Serialize) -> usize {
    let mut search = Search::default();
    // A failing `Serialize` is reported where the state is really written.
    let _ = state.serialize(&mut search);
    search.count
}

/// The path of the first such value, and what is wrong with it.
pub(super) fn first(state: &impl Serialize) -> Option<String> {
    let found = state.serialize(&mut Search { stops: true, ..Search::default() }).err()?;
    Some(format!("state{found}"))
}

#[derive(Default)]
struct Search {
    stops: bool,
    count: usize,
    /// Whether the current value is the content of a `Some`.
    is_in_some: bool,
    /// Whether the current value is the text of a raw value inside a `Some`.
    is_raw_in_some: bool,
}

/// A description that grows at the front, by one step of the path for each level that it passes.
#[derive(Debug)]
struct Found(String);

type Outcome = Result<(), Found>;

impl Display for Found {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Found {}

impl ser::Error for Found {
    fn custom<T: Display>(message: T) -> Found {
        Found(format!(": {message}"))
    }
}

impl Found {
    fn within(self, step: fmt::Arguments<'_>) -> Found {
        Found(format!("{step}{self}"))
    }
}

impl Search {
    fn report(&mut self, problem: &str) -> Outcome {
        self.count += 1;
        if self.stops { Err(Found(problem.to_owned())) } else { Ok(()) }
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

    fn members(&mut self) -> Result<Members<'_>, Found> {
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
    type Error = Found;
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

    fn serialize_seq(self, _: Option<usize>) -> Result<Members<'s>, Found> {
        self.members()
    }

    fn serialize_tuple(self, _: usize) -> Result<Members<'s>, Found> {
        self.members()
    }

    fn serialize_tuple_struct(self, _: &str, _: usize) -> Result<Members<'s>, Found> {
        self.members()
    }

    fn serialize_tuple_variant(self, _: &str, _: u32, _: &str, _: usize) -> Result<Members<'s>, Found> {
        self.members()
    }

    fn serialize_map(self, _: Option<usize>) -> Result<Members<'s>, Found> {
        self.members()
    }

    fn serialize_struct(self, _: &str, _: usize) -> Result<Members<'s>, Found> {
        self.members()
    }

    fn serialize_struct_variant(self, _: &str, _: u32, _: &str, _: usize) -> Result<Members<'s>, Found> {
        self.members()
    }
}

/// The inside of an array or an object.
struct Members<'s> {
    search: &'s mut Search,
    index: usize,
}

macro_rules! elements {
    ($($serializer:ident::$method:ident)*) => {
        $(impl ser::$serializer for Members<'_> {
            type Ok = ();
            type Error = Found;

            fn $method<T: Serialize + ?Sized>(&mut self, value: &T) -> Outcome {
                self.index += 1;
                self.search.child(value).map_err(|found| found.within(format_args!("[{}]", self.index - 1)))
            }

            fn end(self) -> Outcome {
                Ok(())
            }
        })*
    };
}

elements! {
    SerializeSeq::serialize_element SerializeTuple::serialize_element
    SerializeTupleStruct::serialize_field SerializeTupleVariant::serialize_field
}

macro_rules! fields {
    ($($serializer:ident)*) => {
        $(impl ser::$serializer for Members<'_> {
            type Ok = ();
            type Error = Found;

            fn serialize_field<T: Serialize + ?Sized>(&mut self, name: &'static str, value: &T) -> Outcome {
                if name == RAW_VALUE {
                    self.search.is_raw_in_some = self.search.is_in_some;
                    return value.serialize(&mut *self.search);
                }
                self.search.child(value).map_err(|found| found.within(format_args!(".{name}")))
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
    type Error = Found;

    /// serde_json refuses a key that it cannot write.
    fn serialize_key<T: Serialize + ?Sized>(&mut self, _: &T) -> Outcome {
        Ok(())
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Outcome {
        self.search.child(value).map_err(|found| found.within(format_args!("[*]")))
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
        assert_eq!(count(&state), 5);
        let nested = BTreeMap::from([("a", (1, vec![0.5, f64::NAN]))]);
        assert!(first(&nested).unwrap().starts_with("state[*][1][1] is NaN"));
    }

    #[test]
    fn ordinary_nulls_are_not_found() {
        let state =
            (Some(1), None::<u8>, Some([None::<u8>]), Some("null"), Json::null(), Some(Some(u128::MAX)), ());
        assert_eq!((count(&state), first(&state)), (0, None));
    }
}
