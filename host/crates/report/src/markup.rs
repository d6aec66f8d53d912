//! Escapes text for HTML and SVG. All foreign text in markup goes through here.

use glomers_protocol::printable;

/// Text for an element or a double-quoted attribute.
pub fn escaped(text: &str) -> String {
    xml_characters(text)
        .replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
        .replace('"', "&quot;")
}

/// Spells out the characters that XML forbids even as references. Enough for a library that escapes markup itself.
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
