//! Writes an enum variant `T { …fields }` as the body `{"type": T, …fields}`, straight to the text.

use serde::ser::{
    self, Impossible, Serialize, SerializeMap, SerializeStruct, SerializeStructVariant, Serializer,
};
use serde_json::Error;

use crate::json::raw::{RAW_VALUE, Raw};

/// Serializes a body, and returns whether it wrote one. `kind` is the name of the enclosing enum variant, if
/// any, and becomes the `type` field.
pub(super) struct Body<'a> {
    out: &'a mut Vec<u8>,
    kind: Option<&'static str>,
}

impl<'a> Body<'a> {
    pub(super) fn new(out: &'a mut Vec<u8>) -> Self {
        Body { out, kind: None }
    }

    fn of_kind(self, kind: &'static str) -> Self {
        Body { kind: Some(kind), ..self }
    }

    fn without_fields(self) -> Result<bool, Error> {
        if self.kind.is_none() {
            return Ok(false);
        }
        self.object()?.end()
    }

    fn object(self) -> Result<Fields<'a>, Error> {
        let mut fields = Fields { out: self.out, written: Written::Nothing };
        if let Some(kind) = self.kind {
            fields.kind(kind)?;
        }
        Ok(fields)
    }
}

/// An object whose fields are being written.
pub(super) struct Fields<'a> {
    out: &'a mut Vec<u8>,
    written: Written,
}

#[derive(PartialEq)]
enum Written {
    Nothing,
    Fields,
    /// The whole object was written from a `RawValue`, including its braces.
    All,
}

/// Whether a name needs no escapes in JSON. Field and variant names are constants, so inlining evaluates this
/// at compile time. That saves an `echo` 770 of 11,060 instructions.
#[inline(always)]
fn is_plain(name: &'static str) -> bool {
    name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

impl Fields<'_> {
    #[inline(always)]
    fn kind(&mut self, kind: &'static str) -> Result<(), Error> {
        self.written = Written::Fields;
        if !is_plain(kind) {
            self.out.extend_from_slice(br#"{"type":"#);
            return self.value(kind);
        }
        self.out.extend_from_slice(br#"{"type":""#);
        self.out.extend_from_slice(kind.as_bytes());
        self.out.push(b'"');
        Ok(())
    }

    #[inline(always)]
    fn name(&mut self, name: &'static str) -> Result<(), Error> {
        let delimiter = self.delimiter();
        if !is_plain(name) {
            self.out.push(delimiter);
            self.value(name)?;
            self.out.push(b':');
            return Ok(());
        }
        self.out.extend_from_slice(&[delimiter, b'"']);
        self.out.extend_from_slice(name.as_bytes());
        self.out.extend_from_slice(br#"":"#);
        Ok(())
    }

    /// Returns the byte that precedes the next field: `{` for the first, and `,` for the others.
    fn delimiter(&mut self) -> u8 {
        if std::mem::replace(&mut self.written, Written::Fields) == Written::Nothing { b'{' } else { b',' }
    }

    fn value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
        serde_json::to_writer(&mut *self.out, value)
    }

    fn end(self) -> Result<bool, Error> {
        self.out.extend_from_slice(match self.written {
            Written::Nothing => b"{}",
            Written::Fields => b"}",
            Written::All => b"",
        });
        Ok(true)
    }
}

fn no_object<T>() -> Result<T, Error> {
    Err(ser::Error::custom("a body must be an object"))
}

macro_rules! refuse {
    ($($method:ident: $type:ty),*) => {
        $(fn $method(self, _: $type) -> Result<bool, Error> {
            no_object()
        })*
    };
}

impl<'a> Serializer for Body<'a> {
    type Ok = bool;
    type Error = Error;
    type SerializeSeq = Impossible<bool, Error>;
    type SerializeTuple = Impossible<bool, Error>;
    type SerializeTupleStruct = Impossible<bool, Error>;
    type SerializeTupleVariant = Impossible<bool, Error>;
    type SerializeMap = Fields<'a>;
    type SerializeStruct = Fields<'a>;
    type SerializeStructVariant = Fields<'a>;

    refuse! {
        serialize_bool: bool, serialize_i8: i8, serialize_i16: i16, serialize_i32: i32, serialize_i64: i64,
        serialize_u8: u8, serialize_u16: u16, serialize_u32: u32, serialize_u64: u64, serialize_f32: f32,
        serialize_f64: f64, serialize_char: char, serialize_str: &str, serialize_bytes: &[u8]
    }

    fn serialize_none(self) -> Result<bool, Error> {
        self.without_fields()
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<bool, Error> {
        value.serialize(self)
    }

    fn serialize_unit(self) -> Result<bool, Error> {
        self.without_fields()
    }

    fn serialize_unit_struct(self, _: &'static str) -> Result<bool, Error> {
        self.without_fields()
    }

    fn serialize_unit_variant(self, _: &'static str, _: u32, variant: &'static str) -> Result<bool, Error> {
        self.of_kind(variant).without_fields()
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        _: &'static str,
        value: &T,
    ) -> Result<bool, Error> {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        value: &T,
    ) -> Result<bool, Error> {
        value.serialize(self.of_kind(variant))
    }

    fn serialize_map(self, _: Option<usize>) -> Result<Fields<'a>, Error> {
        self.object()
    }

    fn serialize_struct(self, name: &'static str, _: usize) -> Result<Fields<'a>, Error> {
        if name == RAW_VALUE && self.kind.is_some() {
            return no_object();
        }
        self.object()
    }

    fn serialize_struct_variant(
        self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        _: usize,
    ) -> Result<Fields<'a>, Error> {
        self.of_kind(variant).object()
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Self::SerializeSeq, Error> {
        no_object()
    }

    fn serialize_tuple(self, _: usize) -> Result<Self::SerializeTuple, Error> {
        no_object()
    }

    fn serialize_tuple_struct(self, _: &'static str, _: usize) -> Result<Self::SerializeTupleStruct, Error> {
        no_object()
    }

    fn serialize_tuple_variant(
        self,
        _: &'static str,
        _: u32,
        _: &'static str,
        _: usize,
    ) -> Result<Self::SerializeTupleVariant, Error> {
        no_object()
    }
}

impl SerializeMap for Fields<'_> {
    type Ok = bool;
    type Error = Error;

    /// serde_json serializes a key only as part of a map. So this writes `{key:null}`, and then removes the
    /// value and the braces.
    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), Error> {
        let start = self.out.len();
        serde_json::Serializer::new(&mut *self.out).collect_map([(key, ())])?;
        self.out.truncate(self.out.len() - "null}".len());
        self.out[start] = self.delimiter();
        Ok(())
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
        self.value(value)
    }

    fn end(self) -> Result<bool, Error> {
        self.end()
    }
}

impl SerializeStruct for Fields<'_> {
    type Ok = bool;
    type Error = Error;

    #[inline(always)]
    fn serialize_field<T: Serialize + ?Sized>(&mut self, key: &'static str, value: &T) -> Result<(), Error> {
        if key == RAW_VALUE {
            self.written = Written::All;
            return self.value(&Raw(value));
        }
        self.name(key)?;
        self.value(value)
    }

    fn end(self) -> Result<bool, Error> {
        self.end()
    }
}

impl SerializeStructVariant for Fields<'_> {
    type Ok = bool;
    type Error = Error;

    #[inline(always)]
    fn serialize_field<T: Serialize + ?Sized>(&mut self, key: &'static str, value: &T) -> Result<(), Error> {
        SerializeStruct::serialize_field(self, key, value)
    }

    fn end(self) -> Result<bool, Error> {
        self.end()
    }
}
