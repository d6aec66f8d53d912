//! Escapes text for HTML and SVG. All untrusted text in markup must pass through this module.

use glomers_protocol::printable;

/// Escapes text for use in an element or a double-quoted attribute.
pub fn escaped(text: &str) -> String {
    xml_characters(text)
        .replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
        .replace('"', "&quot;")
}

/// Replaces the characters that XML forbids with escape sequences, but leaves `&`, `<`, `>` and `"` alone.
/// Use this for text passed to a library that escapes those four itself.
pub(super) fn xml_characters(text: &str) -> String {
    printable(text).replace('\u{fffe}', r"\ufffe").replace('\u{ffff}', r"\uffff")
}

#[cfg(test)]
mod tests {
    use super::escaped;

    #[test]
    fn markup_and_forbidden_characters_become_text() {
        assert_eq!(
            escaped("<a b=\"&\">é\0\u{1b}\u{ffff}"),
            r"&lt;a b=&quot;&amp;&quot;&gt;é\u0000\u001b\uffff"
        );
    }
}
