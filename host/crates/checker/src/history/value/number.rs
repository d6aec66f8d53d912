//! Converts the text of a number to a value. The JSON or EDN parser has already checked the syntax.

use num_bigint::BigInt;

use super::Value;

/// The maximum number of digits in an integer, because parsing takes time quadratic in the number of digits.
const MAX_DIGITS: usize = 10_000;

/// Parses a decimal number, or returns the reason why it is invalid.
pub(super) fn number_of(text: &str, is_float: bool) -> Result<Value, String> {
    if is_float {
        return match text.parse::<f64>() {
            Ok(float) if float.is_finite() => Ok(Value::Float(float)),
            _ => Err("the number is too large or malformed".to_owned()),
        };
    }
    match text.parse() {
        Ok(small) => Ok(Value::Int(small)),
        Err(_) => integer_of(text, 10),
    }
}

/// Parses an integer in the given radix, with an optional sign.
pub(super) fn integer_of(text: &str, radix: u32) -> Result<Value, String> {
    if text.len() > MAX_DIGITS {
        return Err(format!("an integer has {} digits; the limit is {MAX_DIGITS}", text.len()));
    }
    let integer = BigInt::parse_bytes(text.as_bytes(), radix);
    integer.map(Value::from_big).ok_or_else(|| "not an integer".to_owned())
}
