//! A compact binary encoding for a sequence of values. Repeated strings are encoded as dictionary numbers.

use std::sync::Arc;

use num_bigint::BigInt;
use rustc_hash::FxHashMap;

use super::{Long, Value};
use crate::history::column::{Column, take};

/// The maximum number of strings in the dictionary. If a history has more distinct strings, most of them occur only
/// once, so a larger dictionary would save little.
const MAX_STRINGS: usize = 4096;

/// The dictionary for encoding values. Decoding needs the same dictionary.
#[derive(Clone, Debug, Default)]
pub struct Words {
    strings: Vec<Arc<str>>,
    /// The dictionary number of each string. Numbers start at 1, because 0 marks an inline string.
    numbers: FxHashMap<Arc<str>, u64>,
    /// The long lists, which the encoding refers to by index. They are not encoded, because they are already
    /// deduplicated.
    lists: Vec<Long>,
}

// The type tags. Each encoded value starts with one.
const NULL: u64 = 0;
const FALSE: u64 = 1;
const TRUE: u64 = 2;
const INT: u64 = 3;
const BIG_INT: u64 = 4;
const FLOAT: u64 = 5;
const STR: u64 = 6;
const NAME: u64 = 7;
const LIST: u64 = 8;
const LONG: u64 = 9;
const MAP: u64 = 10;

impl Words {
    /// Encodes a value and appends it to `out`.
    pub fn write(&mut self, value: &Value, out: &mut Column) {
        match value {
            Value::Null => out.push(NULL),
            Value::Bool(false) => out.push(FALSE),
            Value::Bool(true) => out.push(TRUE),
            Value::Int(integer) => {
                out.push(INT);
                out.push((integer << 1 ^ integer >> 63) as u64);
            }
            Value::BigInt(integer) => {
                out.push(BIG_INT);
                write_bytes(&integer.to_signed_bytes_le(), out);
            }
            Value::Float(float) => {
                out.push(FLOAT);
                out.0.extend_from_slice(&float.to_le_bytes());
            }
            Value::Str(text) => {
                out.push(STR);
                self.write_string(text, out);
            }
            Value::Name(name) => {
                out.push(NAME);
                self.write_string(name, out);
            }
            Value::List(elements) => {
                out.push(LIST);
                out.push(elements.len() as u64);
                elements.iter().for_each(|element| self.write(element, out));
            }
            Value::Long(list) => {
                out.push(LONG);
                out.push(self.lists.len() as u64);
                self.lists.push(list.clone());
            }
            Value::Map(entries) => {
                out.push(MAP);
                out.push(entries.len() as u64);
                for (key, value) in entries {
                    self.write(key, out);
                    self.write(value, out);
                }
            }
        }
    }

    /// Decodes the next value that this dictionary encoded, and advances `bytes` past it.
    pub fn read(&self, bytes: &mut &[u8]) -> Value {
        match take(bytes) {
            NULL => Value::Null,
            FALSE => Value::Bool(false),
            TRUE => Value::Bool(true),
            INT => {
                let folded = take(bytes);
                Value::Int((folded >> 1) as i64 ^ -((folded & 1) as i64))
            }
            BIG_INT => Value::BigInt(Box::new(BigInt::from_signed_bytes_le(take_bytes(bytes)))),
            FLOAT => {
                let (float, rest) = bytes.split_first_chunk().expect("it was written whole");
                *bytes = rest;
                Value::Float(f64::from_le_bytes(*float))
            }
            STR => Value::Str(self.read_string(bytes)),
            NAME => Value::Name(self.read_string(bytes)),
            LIST => Value::List((0..take(bytes)).map(|_| self.read(bytes)).collect()),
            LONG => Value::Long(self.lists[take(bytes) as usize].clone()),
            MAP => Value::Map((0..take(bytes)).map(|_| (self.read(bytes), self.read(bytes))).collect()),
            other => unreachable!("no value begins with {other}"),
        }
    }

    fn write_string(&mut self, text: &str, out: &mut Column) {
        if let Some(number) = self.numbers.get(text) {
            return out.push(*number);
        }
        if self.strings.len() == MAX_STRINGS {
            out.push(0);
            return write_bytes(text.as_bytes(), out);
        }
        let text: Arc<str> = text.into();
        self.strings.push(text.clone());
        let number = self.strings.len() as u64;
        self.numbers.insert(text, number);
        out.push(number);
    }

    fn read_string(&self, bytes: &mut &[u8]) -> Arc<str> {
        match take(bytes) {
            0 => str::from_utf8(take_bytes(bytes)).expect("it was a string").into(),
            number => self.strings[number as usize - 1].clone(),
        }
    }
}

fn write_bytes(bytes: &[u8], out: &mut Column) {
    out.push(bytes.len() as u64);
    out.0.extend_from_slice(bytes);
}

fn take_bytes<'b>(bytes: &mut &'b [u8]) -> &'b [u8] {
    let length = take(bytes) as usize;
    let (taken, rest) = bytes.split_at(length);
    *bytes = rest;
    taken
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::Sharing;
    use super::super::order::tests::any_value;
    use super::*;

    proptest! {
        #[test]
        fn what_is_written_is_read(values in proptest::collection::vec(any_value(), 0..8), long in 0..200i64) {
            let long = Sharing::default().share(Value::List((0..long).map(Value::Int).collect()));
            let mut words = Words::default();
            let mut column = Column::default();
            let values = [values, vec![long, Value::Name(":a".into())]].concat();
            values.iter().for_each(|value| words.write(value, &mut column));
            let mut rest = &column.0[..];
            for value in &values {
                prop_assert_eq!(format!("{:?}", words.read(&mut rest)), format!("{value:?}"));
            }
            prop_assert!(rest.is_empty());
        }
    }

    #[test]
    fn strings_are_kept_however_many_there_are() {
        let (mut words, mut column) = (Words::default(), Column::default());
        let texts: Vec<Value> = (0..2 * MAX_STRINGS).map(|text| Value::from(&*text.to_string())).collect();
        (0..2).for_each(|_| texts.iter().for_each(|text| words.write(text, &mut column)));
        let mut rest = &column.0[..];
        (0..2).for_each(|_| texts.iter().for_each(|text| assert_eq!(words.read(&mut rest), *text)));
    }
}
