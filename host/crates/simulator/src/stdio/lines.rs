//! Messages as processes read and write them, a line each, and what is wrong with a line that is none.

use std::borrow::Cow;

use glomers_protocol::{Envelope, Malformed, json, quote};

use crate::cluster::Output;
use crate::offence;

/// A message as a line.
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

/// What a line of a process's output amounts to (spec §3.1, §3.4), and why it is no message, if it is none.
pub fn read_line(line: &[u8], take: &mut dyn FnMut(Output<'_>)) -> Option<String> {
    let text = String::from_utf8_lossy(line);
    let offend = |take: &mut dyn FnMut(Output<'_>), kind, reason: String| {
        take(Output::Offence { kind, text: reason, quote: Some(quote(&text)) });
    };
    if matches!(text, Cow::Owned(_)) {
        offend(take, offence::Kind::NotUtf8, "a line of its output is not UTF-8".to_owned());
    }
    let fault = match Envelope::parse_output(&text) {
        Ok((Envelope { src, dest, body, .. }, stray)) => {
            take(Output::Message { src: &src, dest: &dest, body });
            stray.map(|key| match &*key {
                "type" | "msg_id" | "in_reply_to" => format!("`{key}` belongs inside `body`"),
                "id" => {
                    let id = json::field(&text, "id").unwrap_or_default();
                    format!("`id` must be an integer, got {}", quote(id))
                }
                _ => format!("unexpected key `{key}` next to src, dest and body"),
            })
        }
        Err(reason @ Malformed::Followed(_)) => {
            let text = format!("{reason} (Maelstrom would read the first and lose the rest)");
            offend(take, offence::Kind::MoreThanAMessage, text);
            return Some(reason.to_string());
        }
        Err(reason) => Some(reason.to_string()),
    }?;
    offend(take, offence::Kind::NotAMessage, format!("a line of its output is not a message: {fault}"));
    Some(fault)
}
