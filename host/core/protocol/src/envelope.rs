//! Parses one line of input into its sender, its receiver and the text of its body (spec §3.1).

use std::borrow::Cow;
use std::fmt;
use std::str::Utf8Error;

use super::body::Body;
use super::excerpt;
use super::json::{self, RawStr, Scanner, SyntaxError};

/// A received message. Keys other than `src`, `dest` and `body` are ignored, including Maelstrom's `id`. If a
/// key occurs twice, its last value is used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Envelope<'a> {
    /// The sender.
    pub src: Cow<'a, str>,
    /// The receiver.
    pub dest: Cow<'a, str>,
    /// The unchanged text of the body, which is a JSON object.
    pub body: &'a str,
    /// The body's reserved fields.
    pub fields: Body<'a>,
}

/// Why a line is not a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Malformed {
    /// The line contains only white space.
    Empty,
    /// The line is not UTF-8.
    Encoding(Utf8Error),
    /// The line is not a JSON object.
    Json(SyntaxError),
    /// The line has a message followed by this extra text.
    Followed(String),
    /// The line begins with a byte-order mark. It has its own error because a terminal does not show it.
    ByteOrderMark,
    /// The line contains NUL bytes, which suggests UTF-16.
    Utf16,
    /// A field of the envelope is missing.
    Missing(&'static str),
    /// A key of the envelope has the wrong letter case. Holds the expected key and the key that was found.
    OtherCase(&'static str, String),
    /// A field of the envelope has the wrong type. Holds the field's name and the expected type.
    Mistyped(&'static str, &'static str),
}

/// Whether `name` identifies a client. Client names begin with `c` (spec §1).
pub fn is_client(name: &str) -> bool {
    name.starts_with('c')
}

impl fmt::Display for Malformed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Malformed::Empty => write!(f, "the line is empty"),
            Malformed::Encoding(error) => {
                write!(f, "not UTF-8: invalid byte at offset {}", error.valid_up_to())
            }
            Malformed::Json(error) if error.reason == json::NOT_AN_OBJECT => write!(f, "not a JSON object"),
            Malformed::Json(error) => write!(f, "not JSON: {error}"),
            Malformed::Followed(rest) if rest.starts_with('{') => {
                write!(f, "two messages on one line; end each with a newline")
            }
            Malformed::Followed(rest) => {
                write!(
                    f,
                    "unexpected `{}` after the message; end each message with a newline",
                    excerpt(rest, 20)
                )
            }
            Malformed::ByteOrderMark => {
                write!(f, "the line starts with a byte-order mark; write UTF-8 without one")
            }
            Malformed::Utf16 => write!(f, "the line contains NUL bytes and may be UTF-16; write UTF-8"),
            Malformed::Missing(field) => write!(f, "`{field}` is missing"),
            Malformed::OtherCase(field, found) => {
                write!(f, "`{field}` is missing; found `{found}`, but keys are case-sensitive")
            }
            Malformed::Mistyped(field, what) => write!(f, "`{field}` must be {what}"),
        }
    }
}

impl std::error::Error for Malformed {}

impl<'a> Envelope<'a> {
    /// Builds a message from its parts, and scans the body for the reserved fields.
    pub fn new(src: &'a str, dest: &'a str, body: &'a str) -> Result<Envelope<'a>, SyntaxError> {
        let fields = Body::scan(body)?;
        Ok(Envelope { src: Cow::Borrowed(src), dest: Cow::Borrowed(dest), body, fields })
    }

    /// Parses one line, with or without its newline. It scans the envelope and the body in a single pass.
    pub fn parse(line: &'a [u8]) -> Result<Envelope<'a>, Malformed> {
        let line = std::str::from_utf8(line).map_err(Malformed::Encoding)?;
        let (mut src, mut dest, mut body) = (None, None, None);
        let scanned = Scanner::new(line).only_object(|scanner, _, key| {
            if key.is("body") {
                let start = scanner.position();
                let fields = if scanner.is_at_object() {
                    Some(Body::scan_within(scanner)?)
                } else {
                    scanner.value()?;
                    None
                };
                body = Some((scanner.since(start), fields));
                return Ok(());
            }
            let value = scanner.value()?;
            if key.is("src") {
                src = Some(value);
            } else if key.is("dest") {
                dest = Some(value);
            }
            Ok(())
        });
        if let Err(error) = scanned {
            return Err(malformed(line, error));
        }
        let src = name("src", src, line)?;
        let dest = name("dest", dest, line)?;
        match body {
            Some((body, Some(fields))) => Ok(Envelope { src, dest, body, fields }),
            Some((_, None)) => Err(Malformed::Mistyped("body", "an object")),
            None => Err(Malformed::Missing("body")),
        }
    }

    /// Parses a line of a node's output by Maelstrom's rules (spec §3.1). A body that is missing, `null`,
    /// `[]` or `""` counts as `{}`.
    ///
    /// Also returns the first key that Maelstrom would reject: an unknown key, or an `id` that is not an
    /// integer.
    pub fn parse_output(line: &'a str) -> Result<(Envelope<'a>, Option<String>), Malformed> {
        let is_empty = || json::field(line, "body").is_none_or(|body| matches!(body, "null" | "[]" | "\"\""));
        let envelope = match Envelope::parse(line.as_bytes()) {
            Err(Malformed::Missing("body") | Malformed::Mistyped("body", _)) if is_empty() => {
                let name = |field| {
                    let text = json::field(line, field).unwrap_or_default();
                    serde_json::from_str(text).map_err(|_| Malformed::Mistyped(field, "a string"))
                };
                let (src, dest): (String, String) = (name("src")?, name("dest")?);
                Envelope { src: src.into(), dest: dest.into(), body: "{}", fields: Body::default() }
            }
            envelope => envelope?,
        };
        let mut stray = None;
        json::scan_object(line, |member| {
            let is_integer = || line[member.value.clone()].parse::<i128>().is_ok();
            let belongs = ["src", "dest", "body"].iter().any(|key| member.key.is(key))
                || member.key.is("id") && is_integer();
            if !belongs && stray.is_none() {
                stray = Some(member.key.decode().unwrap_or_default().into_owned());
            }
        })
        .map_err(Malformed::Json)?;
        Ok((envelope, stray))
    }
}

/// Decodes `src` or `dest`. `string` is `None` if the field is missing, and `Some(None)` if it is not a
/// string.
fn name<'a>(
    field: &'static str,
    string: Option<Option<RawStr<'a>>>,
    line: &str,
) -> Result<Cow<'a, str>, Malformed> {
    let string = string.ok_or_else(|| missing(field, line))?;
    string.and_then(RawStr::decode).ok_or(Malformed::Mistyped(field, "a string"))
}

/// Builds the error for a missing field. It looks for the key in another letter case, because Go capitalizes
/// the keys of struct fields that have no JSON tag.
#[cold]
fn missing(field: &'static str, line: &str) -> Malformed {
    let mut found = None;
    let scanned = json::scan_object(line, |member| {
        found = member.key.decode().filter(|key| key.eq_ignore_ascii_case(field)).or(found.take());
    });
    match found.filter(|_| scanned.is_ok()) {
        Some(found) => Malformed::OtherCase(field, found.into_owned()),
        None => Malformed::Missing(field),
    }
}

/// Turns a syntax error into a more specific one where a byte offset would not help the user, such as an
/// invisible byte-order mark or two messages on one line.
#[cold]
fn malformed(line: &str, error: SyntaxError) -> Malformed {
    if line.trim().is_empty() {
        return Malformed::Empty;
    }
    if line.starts_with('\u{feff}') {
        return Malformed::ByteOrderMark;
    }
    if line.contains('\0') {
        return Malformed::Utf16;
    }
    if error.reason != json::TRAILING_CHARACTERS {
        return Malformed::Json(error);
    }
    let (first, rest) = line.split_at(error.at);
    match Envelope::parse(first.as_bytes()) {
        Ok(_) | Err(Malformed::Missing("body")) => Malformed::Followed(rest.to_owned()),
        Err(_) => Malformed::Json(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reason(line: &str) -> String {
        Envelope::parse(line.as_bytes()).unwrap_err().to_string()
    }

    #[test]
    fn node_output_may_lack_a_body_but_has_no_unknown_keys() {
        let read = |line| {
            let (envelope, stray) = Envelope::parse_output(line).unwrap();
            (envelope.src.into_owned(), envelope.body.to_owned(), stray)
        };
        let n1 = || "n1".to_owned();
        assert_eq!(
            read(r#"{"src":"n1","dest":"c1","id":4,"body":{"a":1}}"#),
            (n1(), r#"{"a":1}"#.to_owned(), None)
        );
        assert_eq!(read(r#"{"src":"n1","dest":"c1"}"#), (n1(), "{}".to_owned(), None));
        let stray = read(r#"{"src":"n1","dest":"c1","body":{},"time":3}"#).2;
        assert_eq!(stray.as_deref(), Some("time"));
        for line in ["[]", "{", r#"{"src":"n1"}"#, r#"{"src":1,"dest":"c1"}"#] {
            assert!(Envelope::parse_output(line).is_err(), "{line}");
        }
    }

    #[test]
    fn a_message_is_borrowed_from_its_line() {
        let line = br#"{"id":42,"src":"c7","dest":"n1","body":{"type":"echo" , "n":1.0,"n":2}}"#;
        let message = Envelope::parse(line).unwrap();
        assert_eq!(message.body, r#"{"type":"echo" , "n":1.0,"n":2}"#);
        assert!(matches!(message.src, Cow::Borrowed("c7")));
    }

    #[test]
    fn escaped_names_and_keys_are_understood() {
        let line = br#"{"s\u0072c":"\u0063\"7","dest":"n1","body":{}}"#;
        assert_eq!(Envelope::parse(line).unwrap().src, "c\"7");
    }

    #[test]
    fn each_defect_is_named() {
        assert_eq!(reason(""), "the line is empty");
        assert_eq!(reason("hello"), "not JSON: expected a value at byte 0");
        assert_eq!(reason("[]"), "not a JSON object");
        let message = r#"{"src":"c1","dest":"n1","body":{}}"#;
        assert_eq!(
            reason(&format!("{message} {message}")),
            "two messages on one line; end each with a newline"
        );
        assert_eq!(
            reason(&format!("{message},")),
            "unexpected `,` after the message; end each message with a newline"
        );
        assert_eq!(reason("2026-01-01 starting"), "not JSON: trailing characters at byte 4");
        assert_eq!(reason("{} {}"), "not JSON: trailing characters at byte 3");
        assert!(reason(&format!("\u{feff}{message}")).contains("byte-order mark"));
        assert!(reason(&message.replace('s', "\0s")).contains("UTF-16"));
        assert_eq!(
            reason(r#"{"Src":"c1","dest":"n1","body":{}}"#),
            "`src` is missing; found `Src`, but keys are case-sensitive"
        );
        assert_eq!(reason(r#"{"dest":"n1","body":{}}"#), "`src` is missing");
        assert_eq!(reason(r#"{"src":"c1","body":{}}"#), "`dest` is missing");
        assert_eq!(reason(r#"{"src":"c1","dest":"n1"}"#), "`body` is missing");
        assert_eq!(reason(r#"{"src":1,"dest":"n1","body":{}}"#), "`src` must be a string");
        assert_eq!(reason(r#"{"src":"c1","dest":null,"body":{}}"#), "`dest` must be a string");
        assert_eq!(reason(r#"{"src":"c1","dest":"n1","body":[]}"#), "`body` must be an object");
        let bytes = b"{\"src\":\"\xff\"}";
        assert_eq!(Envelope::parse(bytes).unwrap_err().to_string(), "not UTF-8: invalid byte at offset 8");
    }
}
