//! Teaching material for the Gossip Glomers challenges: the text of `host challenges --explain`, and the
//! [starter]s of `host new --challenge`. Both are generated from one table of messages.

mod explanation;
mod messages;
pub mod starter;
mod tasks;
#[cfg(test)]
mod tests;

pub use self::explanation::explain;

/// The longest line of prose, without its indentation or comment marker.
const WIDTH: usize = 74;

/// Breaks a paragraph into lines of at most [`WIDTH`] characters. Text in backticks or brackets stays on one
/// line.
fn wrap(paragraph: &str) -> String {
    let (mut in_code, mut depth) = (false, 0);
    let words = paragraph.split_inclusive(|character| {
        match character {
            '`' => in_code = !in_code,
            '[' => depth += 1,
            ']' => depth -= 1,
            _ => {}
        }
        character == ' ' && !in_code && depth == 0
    });
    let words = Vec::from_iter(words.map(textwrap::core::Word::from));
    let lines = textwrap::wrap_algorithms::wrap_first_fit(&words, &[WIDTH as f64]);
    Vec::from_iter(lines.iter().map(|line| Vec::from_iter(line.iter().map(|it| it.word)).join(" ")))
        .join("\n")
}
