//! What the builds of Go and JavaScript share when they list a plugin's top-level variables for the SDK. A swap
//! warns if it resets one of them.

/// The comment with which an author accepts that a swap resets a variable.
const CACHE_MARK: &str = "glomers:cache";

/// Whether the declaration in this line, counted from 1, has the mark at its end or in the comment above it.
pub(crate) fn is_cache(source: &str, line: usize) -> bool {
    let lines: Vec<_> = source.lines().take(line).map(str::trim_start).collect();
    let Some((declaration, above)) = lines.split_last() else { return false };
    let comment = above.iter().rev().take_while(|line| line.starts_with(['/', '*']));
    comment.chain([declaration]).any(|line| line.contains(CACHE_MARK))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_applies_to_one_declaration() {
        let source = "let a; // glomers:cache\r\nlet b;\n/**\n * glomers:cache\n */\nlet c;\nlet d;\n";
        assert_eq!([1, 2, 6, 7].map(|line| is_cache(source, line)), [true, false, true, false]);
    }
}
