//! Splits JSON text into tokens, without validating it.

/// The strings, numbers, literals and punctuation of a text. Whitespace between them is skipped.
pub(crate) fn tokens(mut text: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        text = text.trim_ascii_start();
        let bytes = text.as_bytes();
        let length = match *bytes.first()? {
            b'"' => string_length(bytes),
            byte if is_delimiter(byte) => Some(1),
            _ => bytes.iter().position(|byte| is_delimiter(*byte)),
        };
        let (token, rest) = text.split_at(length.unwrap_or(text.len()));
        text = rest;
        Some(token)
    })
}

fn is_delimiter(byte: u8) -> bool {
    matches!(byte, b'[' | b']' | b'{' | b'}' | b',' | b':' | ..=b' ')
}

/// The length of the string at the start of `bytes`, with its quotes.
pub(crate) fn string_length(bytes: &[u8]) -> Option<usize> {
    let mut at = 1;
    loop {
        at += memchr::memchr2(b'"', b'\\', bytes.get(at..)?)?;
        if bytes[at] == b'"' {
            return Some(at + 1);
        }
        at += 2;
    }
}
