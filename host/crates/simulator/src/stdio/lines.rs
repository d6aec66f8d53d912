//! Encodes and parses messages as lines of JSON, and explains invalid lines.

use std::borrow::Cow;

use glomers_protocol::{Envelope, Malformed, json, quote};

use crate::cluster::Output;
use crate::offence::Kind;

/// Encodes a message as a line of JSON, including the newline.
pub fn line_of(id: u32, src: &str, dest: &str, body: &str) -> Vec<u8> {
    let mut line = format!(r#"{{"id":{id},"src":"#).into_bytes();
    json::write_string(&mut line, src);
    line.extend_from_slice(br#","dest":"#);
    json::write_string(&mut line, dest);
    line.extend_from_slice(br#","body":"#);
    line.extend_from_slice(body.as_bytes());
    line.extend_from_slice(b"}\n");
    line
}

/// Parses a line of a process's stdout, and passes its messages and protocol violations to `take` (spec §3.1,
/// §3.4). Returns the reason if the line is malformed.
pub fn read_line(line: &[u8], take: &mut dyn FnMut(Output<'_>)) -> Option<String> {
    // Maelstrom's Java reader also ends a line at a carriage return.
    let mut rest = line.strip_suffix(b"\r").unwrap_or(line);
    let mut fault = None;
    while let Some(end) = memchr::memchr(b'\r', rest) {
        fault = fault.or(read_bytes(&rest[..end], take));
        rest = &rest[end + 1..];
    }
    fault.or(read_bytes(rest, take))
}

fn read_bytes(line: &[u8], take: &mut dyn FnMut(Output<'_>)) -> Option<String> {
    let text = String::from_utf8_lossy(line);
    if matches!(text, Cow::Owned(_)) {
        take(offence(Kind::NotUtf8, "a line of its output is not UTF-8".to_owned(), &text));
    }
    read_text(&text, take)
}

fn read_text(line: &str, take: &mut dyn FnMut(Output<'_>)) -> Option<String> {
    let (envelope, fault) = match Envelope::parse_output(line) {
        Ok((envelope, stray)) => (Some(envelope), stray.map(|key| stray_key(&key, line))),
        Err(ref reason @ Malformed::Followed(ref rest)) => {
            let fault = read_text(&line[..line.len() - rest.len()], take);
            let text = format!("{reason} (Maelstrom reads the first message and loses the rest)");
            take(offence(Kind::MoreThanAMessage, text, line));
            return fault.or(Some(reason.to_string()));
        }
        Err(Malformed::Json(_)) if let Some(escaped) = with_escaped_controls(line) => {
            return read_text(&escaped, take);
        }
        Err(reason) => (None, Some(reason.to_string())),
    };
    // Report the protocol violation before the message, because Maelstrom would not read this message either.
    if let Some(fault) = &fault {
        take(offence(Kind::NotAMessage, format!("a line of its output is not a message: {fault}"), line));
    }
    if let Some(Envelope { src, dest, body, .. }) = envelope {
        take(Output::Message { src: &src, dest: &dest, body });
    }
    fault
}

fn offence(kind: Kind, text: String, line: &str) -> Output<'static> {
    Output::Offence { kind, text, quote: Some(quote(line)) }
}

/// Why this key makes the envelope in `line` malformed.
fn stray_key(key: &str, line: &str) -> String {
    match key {
        "type" | "msg_id" | "in_reply_to" => format!("`{key}` belongs inside `body`"),
        "id" => {
            format!("`id` must be an integer, got {}", quote(json::field(line, "id").unwrap_or_default()))
        }
        _ => format!("unexpected key `{key}` next to src, dest and body"),
    }
}

/// Escapes raw control characters in the strings of a JSON object, because Maelstrom's parser accepts them.
/// Returns `None` if there are none.
fn with_escaped_controls(line: &str) -> Option<String> {
    line.trim_start().starts_with('{').then_some(())?;
    let (mut escaped, mut is_in_string, mut is_after_backslash) = (String::new(), false, false);
    for letter in line.chars() {
        if is_in_string && !is_after_backslash && letter < ' ' {
            escaped += &format!("\\u{:04x}", u32::from(letter));
        } else {
            escaped.push(letter);
        }
        is_in_string ^= letter == '"' && !is_after_backslash;
        is_after_backslash = letter == '\\' && !is_after_backslash;
    }
    (escaped.len() > line.len()).then_some(escaped)
}
