//! Escapes untrusted text for a terminal. [`excerpt`] shortens it to fit one line of a message, and
//! [`printable`] escapes a whole output.

use std::borrow::Cow;
use std::fmt::Write;

/// Escapes everything that a terminal would act on, except newlines and tabs. The escapes are JSON's, so a
/// JSON document keeps its meaning.
pub fn printable(text: &str) -> Cow<'_, str> {
    let is_escaped = |letter: char| is_terminal_control(letter) && !matches!(letter, '\n' | '\t');
    if !text.contains(is_escaped) {
        return Cow::Borrowed(text);
    }
    let mut shown = String::with_capacity(text.len());
    for letter in text.replace("\r\n", "\n").chars() {
        match is_escaped(letter) {
            true => write!(shown, "\\u{:04x}", u32::from(letter)).expect("a string takes everything"),
            false => shown.push(letter),
        }
    }
    Cow::Owned(shown)
}

/// Truncates `text` to `most` characters, and escapes newlines and other terminal control characters.
pub fn excerpt(text: &str, most: usize) -> String {
    let mut shown = String::new();
    for (count, letter) in text.chars().enumerate() {
        if count == most {
            shown.push('…');
            break;
        }
        if is_terminal_control(letter) { shown.extend(letter.escape_default()) } else { shown.push(letter) }
    }
    shown
}

/// Returns the escaped beginning of a message or of malformed input, for quoting in an error or a log line.
pub fn quote(text: &str) -> String {
    excerpt(text, 200)
}

/// Whether `letter` is a control character, a Unicode line separator, a bidirectional mark or a byte-order
/// mark.
fn is_terminal_control(letter: char) -> bool {
    let is_mark = matches!(
        letter,
        '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{feff}'
    );
    letter.is_control() || is_mark
}

/// Removes any user name, password or token from a URL, so that it can be printed.
pub fn without_secrets(url: &str) -> String {
    let host = url.find("://").map_or(0, |scheme| scheme + "://".len());
    let secrets = url.rfind('@').filter(|at| *at > host).map_or(0, |at| at + 1 - host);
    [&url[..host], &url[host + secrets..]].concat()
}

/// Replaces each number with `#`, so that callers can deduplicate texts that differ only in their numbers.
pub fn without_numbers(text: &str) -> String {
    let mut plain = String::new();
    for letter in text.chars() {
        if !letter.is_ascii_digit() {
            plain.push(letter);
        } else if !plain.ends_with('#') {
            plain.push('#');
        }
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::{excerpt, printable, without_secrets};

    #[test]
    fn printable_text_keeps_its_lines_and_json_keeps_its_meaning() {
        assert_eq!(printable("a\tb\r\nc\rd\u{1b}[2J"), "a\tb\nc\\u000dd\\u001b[2J");
        let json = "[\"\u{9b}\u{7f}\u{202e}é\"]";
        let shown = printable(json);
        assert_eq!(shown, r#"["\u009b\u007f\u202eé"]"#);
        assert_eq!(
            serde_json::from_str::<serde_json::Value>(&shown).unwrap(),
            serde_json::from_str::<serde_json::Value>(json).unwrap()
        );
    }

    #[test]
    fn an_excerpt_is_truncated_and_escaped() {
        assert_eq!(excerpt("café\n\u{1b}[2J\u{202e}", 99), r"café\n\u{1b}[2J\u{202e}");
        assert_eq!(excerpt("ééé", 2), "éé…");
        assert_eq!(excerpt("éé", 2), "éé");
    }

    #[test]
    fn credentials_are_removed_from_a_url() {
        for url in ["me:secret@h:4222", "nats://me:s@cret@h:4222", "tls://secret@h:4222", "h:4222"] {
            let redacted = without_secrets(url);
            assert!(
                redacted.ends_with("h:4222") && !redacted.contains('@') && !redacted.contains("cret"),
                "{redacted}"
            );
        }
        assert_eq!(without_secrets("nats://me:secret@h"), "nats://h");
    }
}
