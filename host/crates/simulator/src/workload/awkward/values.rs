//! Maps numbers to values that are hard to serialize. The mapping is one-to-one and does not depend on the
//! seed, so a schedule replays and shrinks with the same values.

use clap::ValueEnum;
use glomers_checker::history::Value;
use num_bigint::BigInt;
use rand::{RngExt, SeedableRng};
use serde::{Deserialize, Serialize};

use super::super::operation::Draws;

/// Characters that break escaping, C strings, UTF-16 and Unicode normalization.
const UNICODE: &str = "é e\u{301} ß 漢 🦀 \"\\/\n\t\0\u{2028}\u{feff}";

/// The size of the largest value. It exceeds the 64 KiB that many line buffers and 16-bit length fields hold.
const LARGEST_BYTES: usize = 70_000;
const LARGE_BYTES: usize = 500;

/// The depth of nested values, except the one that has the maximum depth.
const DEPTH: usize = 12;

/// A kind of value that serialization code often changes or rejects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ValueKind {
    /// Doubles that only an exact parser reads back unchanged.
    Floats,
    /// Integers beyond 2^53 and 2^64.
    BigIntegers,
    /// Strings with escapes, NUL and characters outside ASCII.
    Unicode,
    /// Strings of up to 70 kB.
    Large,
    /// Lists and objects nested up to 126 deep.
    Nested,
}

impl ValueKind {
    /// The value for `number`. With `max_depth`, it is the extreme example of its kind.
    pub(super) fn value(self, number: u32, max_depth: Option<usize>) -> Value {
        match self {
            ValueKind::Floats => Value::Float(float(number)),
            ValueKind::BigIntegers => {
                let base = [(1_i128 << 53) + 1, (1 << 64) + 1, -(1 << 100) - 1][number as usize % 3];
                Value::from_big(BigInt::from(base + 2 * i128::from(number)))
            }
            ValueKind::Unicode => format!("{number} {UNICODE}").as_str().into(),
            ValueKind::Large => {
                let bytes = if max_depth.is_some() { LARGEST_BYTES } else { LARGE_BYTES };
                format!("{number} {}", "x".repeat(bytes)).as_str().into()
            }
            ValueKind::Nested => {
                (0..max_depth.unwrap_or(DEPTH)).fold(Value::Int(number.into()), |inner, level| {
                    match level % 2 {
                        0 => Value::List(vec![inner]),
                        _ => Value::Map([("z".into(), inner), ("".into(), Value::Null)].into()),
                    }
                })
            }
        }
    }
}

/// A double that comes out wrong when a parser divides its digits by a power of ten, as fast parsers do. It
/// is between `number + 1` and `number + 2` billionths.
fn float(number: u32) -> f64 {
    let parse = |text: &str| text.parse::<f64>().expect("it is a number");
    let is_hard = |float: &f64| {
        let text = float.to_string();
        let (whole, fraction) = text.split_once('.').unwrap_or((&text, ""));
        parse(&format!("{whole}{fraction}")) / parse(&format!("1e{}", fraction.len())) != *float
    };
    let mut rng = Draws::seed_from_u64(number.into());
    let mut floats = std::iter::repeat_with(|| (f64::from(number) + rng.random_range(1.1..1.9)) / 1e9);
    floats.find(is_hard).expect("the sequence is endless")
}

/// Maps `number` to a distinct integer, without preserving order. The result is small enough for a bit set.
pub(super) fn scattered(number: u32) -> Value {
    // Multiplication modulo a prime is a permutation, so the mapping is one-to-one.
    const PRIME: i64 = 8_999;
    let (block, rest) = (i64::from(number) / PRIME, i64::from(number) % PRIME);
    Value::Int(1_000 + block * PRIME + (rest + 1) * 5_563 % PRIME)
}
