//! Shared code for the Go and JavaScript builds, which list a plugin's top-level variables so that a hot swap
//! can warn when it resets one.

/// The comment that marks a variable as a cache, which a hot swap may reset without a warning.
const CACHE_MARK: &str = "glomers:cache";

/// Whether the declaration on this 1-based line has [`CACHE_MARK`] on the same line or in the comment above
/// it.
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
