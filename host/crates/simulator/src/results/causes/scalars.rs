//! Lists the numbers and strings in a message body, each with the field that holds it. It knows no protocol
//! and builds no tree, because it runs over whole journals.

use std::hash::BuildHasher;

use glomers_protocol::json::closing_quote;
use rustc_hash::FxBuildHasher;
use smallvec::SmallVec;

/// A hash of the path to a scalar. Digits in keys are ignored, so `{"n1":[…]}` and `{"n2":[…]}` have the same
/// fields.
pub(super) type Field = u64;

/// List positions below this index are separate fields, because the list may be a tuple. All other positions
/// share one field.
const LAST_POSITION: u8 = 3;

/// The root field of a message of type `kind`, so that different types have different fields.
pub(super) fn root(kind: &str) -> Field {
    FxBuildHasher.hash_one(kind)
}

/// Visits every number and string of a JSON text except message IDs. A number counts as well if it is an
/// object's key, a whole float or quoted, and a string that holds JSON or a list of numbers is searched too.
pub(super) fn each(text: &str, root: Field, visit: &mut impl FnMut(Field, &str)) {
    let bytes = text.as_bytes();
    // The open containers, each with its field and, for a list, the current position.
    let mut open: SmallVec<[(Field, Option<u8>); 8]> = SmallVec::new();
    let (mut field, mut is_id, mut at) = (root, false, 0);
    while let Some(&byte) = bytes.get(at) {
        let start = at;
        at += 1;
        match byte {
            b'{' => open.push((field, None)),
            b'[' => {
                open.push((field, Some(0)));
                field = child(field, 0);
            }
            b'}' | b']' => _ = open.pop(),
            b',' => {
                is_id = false;
                if let Some((list, Some(position))) = open.last_mut() {
                    *position = LAST_POSITION.min(*position + 1);
                    field = child(*list, *position);
                }
            }
            b'"' => {
                let Some(end) = closing_quote(bytes, at) else { return };
                let content = &text[at..end];
                at = end + 1;
                if text[at..].trim_ascii_start().starts_with(':') {
                    let object = open.last().map_or(root, |(object, _)| *object);
                    if is_numeric(content) {
                        visit(child(object, b':'), content);
                    }
                    field = content
                        .bytes()
                        .filter(|byte| !byte.is_ascii_digit())
                        .fold(child(object, b'.'), child);
                    is_id = matches!(content, "msg_id" | "in_reply_to");
                } else if content.starts_with(['{', '[']) || is_numeric(content) {
                    each(&serde_json::from_str::<String>(&text[start..at]).unwrap_or_default(), field, visit);
                } else if !is_id && !content.is_empty() {
                    visit(field, content);
                }
            }
            b'-' | b'0'..=b'9' => {
                let is_part = |byte: &&u8| matches!(byte, b'0'..=b'9' | b'.' | b'e' | b'E' | b'+' | b'-');
                at += bytes[at..].iter().take_while(is_part).count();
                let number = &text[start..at];
                if !is_id {
                    visit(field, number.strip_suffix(".0").unwrap_or(number));
                }
            }
            _ => {}
        }
    }
}

/// Whether a JSON text contains this scalar.
pub(super) fn contains(text: &str, scalar: &str) -> bool {
    let mut is_found = false;
    each(text, 0, &mut |_, other| is_found |= other == scalar);
    is_found
}

/// The only scalar of a JSON text, in the form that [`each`] yields. `None` unless there is exactly one.
pub(super) fn only(text: &str) -> Option<String> {
    let mut all = Vec::new();
    each(text, 0, &mut |_, scalar| all.push(scalar.to_owned()));
    all.pop().filter(|_| all.is_empty())
}

fn child(parent: Field, step: u8) -> Field {
    FxBuildHasher.hash_one((parent, step))
}

/// Whether a string is an integer or a list of integers.
fn is_numeric(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'-' | b',' | b' '))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_string_holds_no_value() {
        assert_eq!(only(r#"{"sent":"","kept":"7"}"#).as_deref(), Some("7"));
    }

    #[test]
    fn a_number_is_found_in_any_encoding_but_not_inside_another() {
        for body in [
            r#"{"m":11}"#,
            r#"{"m": [1, 11.0]}"#,
            r#"{"m":{"11":true}}"#,
            r#"{"m":"11"}"#,
            r#"{"m":"7,11"}"#,
            r#"{"msg_id":1,"m":[{"body":{"v":11}}]}"#,
            r#"{"m":"{\"v\":[11]}"}"#,
        ] {
            assert!(contains(body, "11"), "{body}");
        }
        for body in [
            r#"{"m":[111,-11,1.11,11e3]}"#,
            r#"{"msg_id":11,"in_reply_to":11}"#,
            r#"{"body":{"msg_id":11}}"#,
            r#"{"n11":"n11","text":"after \"11\" tries"}"#,
            r#"]}{"é\"#,
        ] {
            assert!(!contains(body, "11"), "{body}");
        }
    }
}
