//! Finds the `type` of a body that has already been validated. This is faster than a second scan, because it
//! can skip long values with `memchr`.

use std::borrow::Cow;

use memchr::memchr3;

use super::Body;
use super::json::closing_quote;

/// Returns the last `type` of a body, if that is a string. The result is unspecified if `body` is not a JSON
/// object.
pub fn kind(body: &str) -> Option<Cow<'_, str>> {
    let bytes = body.as_bytes();
    let (mut kind, mut at) = (None, skip_space(bytes, 0));
    while let Some(b'{' | b',') = bytes.get(at) {
        let key = skip_space(bytes, at + 1);
        if bytes.get(key) != Some(&b'"') {
            break; // An empty object.
        }
        let end = end_of_string(bytes, key)?;
        let value = skip_space(bytes, skip_space(bytes, end) + 1);
        let after = end_of_value(bytes, value)?;
        match &bytes[key + 1..end - 1] {
            // A key with escapes could decode to `type`, so fall back to the full scanner.
            name if name.contains(&b'\\') => return Body::scan(body).ok()?.kind?.decode(),
            b"type" => kind = body.get(value..after),
            _ => {}
        }
        at = skip_space(bytes, after);
    }
    match kind?.strip_prefix('"')?.strip_suffix('"')? {
        escaped if escaped.contains('\\') => Body::scan(body).ok()?.kind?.decode(),
        plain => Some(Cow::Borrowed(plain)),
    }
}

/// Returns the offset of the first byte at or after `at` that is not white space.
fn skip_space(bytes: &[u8], at: usize) -> usize {
    let rest = bytes.get(at..).unwrap_or_default();
    at + rest.iter().take_while(|byte| byte.is_ascii_whitespace()).count()
}

/// Returns the offset after the closing quote of the string that begins at `start`.
fn end_of_string(bytes: &[u8], start: usize) -> Option<usize> {
    closing_quote(bytes, start + 1).map(|quote| quote + 1)
}

/// Returns the offset after the value that begins at `start`.
fn end_of_value(bytes: &[u8], start: usize) -> Option<usize> {
    let (open, close) = match bytes.get(start)? {
        b'"' => return end_of_string(bytes, start),
        b'[' => (b'[', b']'),
        b'{' => (b'{', b'}'),
        _ => {
            return bytes[start..]
                .iter()
                .position(|byte| matches!(byte, b',' | b'}'))
                .map(|length| start + length);
        }
    };
    let (mut at, mut depth) = (start + 1, 1);
    while depth > 0 {
        at += memchr3(open, close, b'"', bytes.get(at..)?)?;
        match bytes[at] {
            b'"' => at = end_of_string(bytes, at)?,
            bracket => {
                depth = if bracket == open { depth + 1 } else { depth - 1 };
                at += 1;
            }
        }
    }
    Some(at)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn scanned(body: &str) -> Option<Cow<'_, str>> {
        Body::scan(body).ok()?.kind?.decode()
    }

    #[test]
    fn the_last_type_counts_wherever_it_stands() {
        let bodies = [
            r#"{"type":"a"}"#,
            r#" { "x" : [ {"type":"no"}, "]\"" ] , "type" : "a" } "#,
            r#"{"type":"b","type":"a","n":-1.5e3,"o":{"type":"}"}}"#,
            r#"{"ty\u0070e":"a"}"#,
            r#"{"type":"\u0061"}"#,
        ];
        for body in bodies {
            assert_eq!(kind(body).as_deref(), Some("a"), "{body}");
        }
        for body in ["{}", "{ }", r#"{"type":1}"#, r#"{"type":"a","type":null}"#, r#"{"type":"\ud800"}"#] {
            assert_eq!(kind(body), None, "{body}");
        }
    }

    proptest! {
        #[test]
        fn the_type_matches_that_of_a_full_scan(text in r#"\{("(type|a|\\u0074ype)": ?("[a-c\\\\]{0,2}"|1|\[("[\]\[]"|[{}]){0,2}\]|\{\}),?){0,4}\}"#, any in ".{0,20}") {
            if Body::scan(&text).is_ok() {
                prop_assert_eq!(kind(&text), scanned(&text));
            }
            // The result for invalid JSON is unspecified, but the call must not panic.
            let _anything = (kind(&text), kind(&any));
        }
    }
}
