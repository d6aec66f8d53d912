//! Code shared by the Go and JavaScript builds. Both list a plugin's top-level variables, so that a hot swap
//! (replacing the code of a running node) is refused if it would reset one of them.

/// A user writes this marker in a comment to declare that a variable is only a cache. A hot swap may then
/// reset that variable.
const CACHE_MARK: &str = "glomers:cache";

/// Whether the variable declared at `line` (1-based) of `source` is marked as a cache. [`CACHE_MARK`] may be
/// on that line or in the comment directly above it.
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
