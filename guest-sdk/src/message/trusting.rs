//! The fast path: reads a body as an enum variant in one pass, and assumes valid JSON because the host has
//! checked it. Anything unusual (an error, an escape in a key, a type that is not a struct) returns
//! [`NeedsSlowPath`]. Then `de`, which handles every case and gives detailed errors, reads the body again.
//! Invalid JSON could not leave the node in any case, because the host also validates every reply.

use std::fmt::Display;

use serde::de::value::BorrowedStrDeserializer;
use serde::de::{
    self, Deserialize, DeserializeSeed, Deserializer, EnumAccess, MapAccess, VariantAccess, Visitor,
};
use serde::forward_to_deserialize_any;

use super::scan::{Members, NeedsSlowPath, Span};
use crate::json::raw::RAW_VALUE;

impl de::Error for NeedsSlowPath {
    fn custom<T: Display>(_: T) -> Self {
        NeedsSlowPath
    }
    // The defaults of the next two methods would format a message that is never read.
    fn unknown_variant(_: &str, _: &'static [&'static str]) -> Self {
        NeedsSlowPath
    }
    fn unknown_field(_: &str, _: &'static [&'static str]) -> Self {
        NeedsSlowPath
    }
}

pub(super) fn from_body<'de, T: Deserialize<'de>>(text: &'de str) -> Result<T, NeedsSlowPath> {
    T::deserialize(Body(text))
}

/// Deserializes a whole body as an enum, whose variant `type` selects. Any other target needs the slow path.
struct Body<'de>(&'de str);

impl<'de> Deserializer<'de> for Body<'de> {
    type Error = NeedsSlowPath;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, NeedsSlowPath> {
        Err(NeedsSlowPath)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, NeedsSlowPath> {
        let start = Members::of(self.0)?;
        let mut members = start.clone();
        let (key, value) = members.next()?.ok_or(NeedsSlowPath)?;
        let kind = if members.is(key, "type") {
            value
        } else {
            let kind = find_type(&mut members)?;
            members = start;
            kind
        };
        let kind = members.plain_string(kind)?;
        visitor.visit_enum(Variant { kind, members })
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit unit_struct seq tuple
        tuple_struct map struct option newtype_struct identifier ignored_any
    }
}

/// Advances to the next `type` member, and returns the position of its value.
fn find_type(members: &mut Members<'_>) -> Result<Span, NeedsSlowPath> {
    while let Some((key, value)) = members.next()? {
        if members.is(key, "type") {
            return Ok(value);
        }
    }
    Err(NeedsSlowPath)
}

/// Presents a body to serde as an enum, with its `type` as the variant's name.
struct Variant<'de> {
    kind: &'de str,
    members: Members<'de>,
}

impl<'de> EnumAccess<'de> for Variant<'de> {
    type Error = NeedsSlowPath;
    type Variant = Fields<'de>;

    fn variant_seed<V: DeserializeSeed<'de>>(
        self,
        seed: V,
    ) -> Result<(V::Value, Fields<'de>), NeedsSlowPath> {
        let variant = seed.deserialize(BorrowedStrDeserializer::new(self.kind))?;
        Ok((variant, Fields(self.members)))
    }
}

/// Presents a body's members as the fields of a variant. A leading `type` has already been consumed.
struct Fields<'de>(Members<'de>);

impl<'de> VariantAccess<'de> for Fields<'de> {
    type Error = NeedsSlowPath;

    fn unit_variant(self) -> Result<(), NeedsSlowPath> {
        Ok(())
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, NeedsSlowPath> {
        seed.deserialize(self)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, _: V) -> Result<V::Value, NeedsSlowPath> {
        Err(NeedsSlowPath)
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, NeedsSlowPath> {
        if fields.contains(&"type") {
            return Err(NeedsSlowPath);
        }
        visitor.visit_map(Unreserved { members: self.0, fields, value: Span { start: 0, end: 0 } })
    }
}

impl<'de> Deserializer<'de> for Fields<'de> {
    type Error = NeedsSlowPath;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, NeedsSlowPath> {
        Err(NeedsSlowPath)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, NeedsSlowPath> {
        self.struct_variant(fields, visitor)
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit unit_struct seq tuple
        tuple_struct map enum option newtype_struct identifier ignored_any
    }
}

/// Iterates over a body's members, and skips each reserved field that is not listed in `fields`.
struct Unreserved<'de> {
    members: Members<'de>,
    fields: &'static [&'static str],
    /// The value of the key that was returned last.
    value: Span,
}

impl<'de> MapAccess<'de> for Unreserved<'de> {
    type Error = NeedsSlowPath;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, NeedsSlowPath> {
        while let Some((key, value)) = self.members.next()? {
            let key = self.members.text(key)?;
            let is_reserved = matches!(key, "type" | "msg_id" | "in_reply_to");
            if !is_reserved || self.fields.contains(&key) {
                self.value = value;
                return seed.deserialize(BorrowedStrDeserializer::new(key)).map(Some);
            }
        }
        Ok(None)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, NeedsSlowPath> {
        seed.deserialize(Value(self.members.text(self.value)?))
    }
}

/// Deserializes one field's value. A `RawValue` gets the text directly, and serde_json parses other types.
struct Value<'de>(&'de str);

macro_rules! left_to_serde_json {
    ($($method:ident($($argument:ident: $type:ty),*);)*) => {
        $(fn $method<V: Visitor<'de>>(self, $($argument: $type,)* visitor: V) -> Result<V::Value, NeedsSlowPath> {
            let mut json = serde_json::Deserializer::from_str(self.0);
            let value = json.$method($($argument,)* visitor).map_err(|_| NeedsSlowPath)?;
            json.end().map(|()| value).map_err(|_| NeedsSlowPath)
        })*
    };
}

impl<'de> Deserializer<'de> for Value<'de> {
    type Error = NeedsSlowPath;

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, NeedsSlowPath> {
        if name == RAW_VALUE {
            return visitor.visit_map(Raw(Some(self.0)));
        }
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, NeedsSlowPath> {
        if self.0 == "null" { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, NeedsSlowPath> {
        visitor.visit_unit()
    }

    left_to_serde_json! {
        deserialize_any(); deserialize_bool(); deserialize_i8(); deserialize_i16(); deserialize_i32(); deserialize_i64();
        deserialize_i128(); deserialize_u8(); deserialize_u16(); deserialize_u32(); deserialize_u64(); deserialize_u128();
        deserialize_f32(); deserialize_f64(); deserialize_char(); deserialize_str(); deserialize_string();
        deserialize_bytes(); deserialize_byte_buf(); deserialize_unit(); deserialize_unit_struct(name: &'static str);
        deserialize_seq(); deserialize_tuple(len: usize); deserialize_tuple_struct(name: &'static str, len: usize);
        deserialize_map(); deserialize_struct(name: &'static str, fields: &'static [&'static str]);
        deserialize_enum(name: &'static str, variants: &'static [&'static str]); deserialize_identifier();
    }
}

/// Passes JSON text to `RawValue`'s deserializer, which expects a map with one entry.
struct Raw<'de>(Option<&'de str>);

impl<'de> MapAccess<'de> for Raw<'de> {
    type Error = NeedsSlowPath;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, NeedsSlowPath> {
        if self.0.is_none() {
            return Ok(None);
        }
        seed.deserialize(BorrowedStrDeserializer::new(RAW_VALUE)).map(Some)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, NeedsSlowPath> {
        seed.deserialize(BorrowedStrDeserializer::new(self.0.take().ok_or(NeedsSlowPath)?))
    }
}
