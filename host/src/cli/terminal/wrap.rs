//! Wraps text between words. It never splits a word, a code span or a [command](commands). If one of those is
//! wider than the terminal, the terminal continues it on the next row, and copies it as one line.

use textwrap::core::Word;
use textwrap::wrap_algorithms::wrap_first_fit;
use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};

use super::commands;

/// A label of at most this many columns, such as `  replay: `, stays on the row of what follows it.
const MAX_LABEL: usize = 20;

/// Wraps each line. Its further rows are indented more than its first.
pub(super) fn text(text: &str, columns: usize) -> String {
    let wrap = |text| line(text, 0, (indentation(text) + 2).min(columns / 2), columns);
    text.split('\n').map(wrap).collect::<Vec<_>>().join("\n")
}

fn indentation(line: &str) -> usize {
    line.len() - line.trim_start_matches(' ').len()
}

/// Wraps a line that starts at column `start`, and whose further rows start at column `indent`.
pub(super) fn line(line: &str, start: usize, indent: usize, columns: usize) -> String {
    let line = line.replace('\t', "    ");
    // A compiler quotes the source after a bar, and marks the error in the next line.
    let is_source =
        line.trim_start_matches(|letter: char| letter == ' ' || letter.is_ascii_digit()).starts_with('|');
    if is_source || start + line.width() <= columns {
        return line;
    }
    let mut words = Vec::from_iter(pieces(&line, columns.saturating_sub(indent)).into_iter().map(Word::from));
    // Padding aligns a column with those of other lines, and is useless in a line that does not fit.
    words.iter_mut().for_each(|word| word.whitespace = &word.whitespace[..word.whitespace.len().min(2)]);
    let rows = wrap_first_fit(&words, &[start, indent].map(|used| columns.saturating_sub(used) as f64));
    let row = |words: &[Word<'_>]| {
        String::from_iter(words.iter().flat_map(|it| [it.word, it.whitespace])).trim_end().to_owned()
    };
    Vec::from_iter(rows.into_iter().map(row)).join(&format!("\n{:indent$}", ""))
}

/// Splits a line where it may be wrapped. Each piece has the spaces that follow it. A label is joined to a piece that is wider than `room`.
fn pieces(line: &str, room: usize) -> Vec<&str> {
    let command = commands::trailing(line).unwrap_or(line.len());
    let (mut pieces, mut start, mut is_code) = (Vec::new(), 0, false);
    for (offset, letter) in line.char_indices().take_while(|(offset, _)| *offset <= command) {
        let before = &line[start..offset];
        let starts_word = letter != ' ' && before.ends_with(' ') && !before.trim().is_empty();
        let is_after_label = offset == command && offset <= MAX_LABEL;
        if starts_word && !is_code && !is_after_label {
            pieces.push(before);
            start = offset;
        }
        if letter == '`' {
            is_code = !is_code && line[offset + 1..].contains('`');
        }
    }
    pieces.push(&line[start..]);
    if let Some(wide) = pieces.iter().position(|piece| piece.trim_end().width() > room) {
        let label = pieces[..wide].concat();
        if label.width() <= MAX_LABEL {
            pieces.splice(..=wide, [&line[..label.len() + pieces[wide].len()]]);
        }
    }
    pieces
}

/// The number of rows that a terminal needs for these lines.
pub(super) fn rows(text: &str, columns: usize) -> usize {
    let plain = anstream::adapter::strip_str(text).to_string();
    plain.lines().map(|line| line.width().div_ceil(columns).max(1)).sum()
}

/// The longest start of `text` that fits.
pub(super) fn prefix(text: &str, columns: usize) -> &str {
    let mut used = 0;
    let excess = text.char_indices().find(|(_, letter)| {
        used += letter.width().unwrap_or(0);
        used > columns
    });
    excess.map_or(text, |(offset, _)| &text[..offset])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_word_is_lost_or_split_at_any_width() {
        let original = "  Totally-Available reads → 漢字 and   an odd ` mark in store/lin-kv/latest\n\nend";
        for columns in 1..90 {
            let wrapped = text(original, columns);
            assert!(wrapped.split_whitespace().eq(original.split_whitespace()), "{wrapped}");
            assert!(columns < 24 || wrapped.lines().all(|row| row.width() <= columns), "{wrapped}");
        }
    }

    #[test]
    fn a_command_stays_on_one_line() {
        let replay = "  replay: host test -w echo --plugin echo --seed 1";
        assert_eq!(text(replay, 30), replay);
        assert_eq!(
            text("it is old; to rebuild it, run: host build .", 40),
            "it is old; to rebuild it, run:\n  host build ."
        );
        assert_eq!(
            text("there are none; run `host test -w echo` first", 30),
            "there are none; run\n  `host test -w echo` first"
        );
    }

    #[test]
    fn quoted_source_keeps_its_columns() {
        let source = "12 |     let sum = one + two;\n   |                     ^^^ not found";
        assert_eq!(text(source, 20), source);
    }

    #[test]
    fn widths_count_columns_and_not_bytes_or_colours() {
        assert_eq!(rows("\x1b[31mabcd\x1b[0m\n\n漢字x\n", 4), 4);
        assert_eq!(prefix("a漢字", 4), "a漢");
    }
}
