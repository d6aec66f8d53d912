//! Finds the lines that the user has to edit to turn a Go program into a plugin. The search goes by names and
//! has no type information, so its results are advice only.

use std::path::Path;

use crate::from_here;
use crate::program::go::node_source::{NodeSource, SDK, SourceFile};
use crate::program::go::outline::tokens;

/// A file with its tokens.
struct Code<'s> {
    file: &'s SourceFile,
    tokens: Vec<&'s str>,
}

/// Returns the edits that the user must still make to turn the program into a plugin, each as
/// `file:line: advice`. `directory` holds the `main` package.
pub(super) fn remaining(source: &NodeSource, directory: &Path) -> Vec<String> {
    let code: Vec<_> = source.files.iter().map(|file| Code { file, tokens: tokens(&file.text) }).collect();
    let mut edits: Vec<_> = code.iter().flat_map(|code| imports(code, source, directory)).collect();
    let find = |words: &[&str]| {
        let in_file = |code: &Code<'_>| {
            Some(position(code.file, code.tokens.windows(words.len()).find(|it| *it == words)?[0]))
        };
        code.iter().find_map(in_file)
    };
    let Some(main) = find(&["func", "main"]) else { return edits };
    if !source.imports_sdk && source.libraries.is_empty() {
        edits.push(format!(
            "{main}: import \"{SDK}\", and use its NewNode, Handle and Run instead of standard input and output"
        ));
    }
    let run = find(&[".", "Run", "(", ")"]).unwrap_or(main);
    if !source.mentions("Migrate") {
        edits.push(format!(
            "{run}: for hot swaps, call the node's Migrate(1, &state) before Run, with all its data in exported fields of state"
        ));
    }
    if !source.mentions("OnStart") && find(&["go"]).or_else(|| find(&[".", "Go", "("])).is_some() {
        edits.push(format!(
            "{run}: start background goroutines in the node's OnStart(func() {{ ... }}), before Run"
        ));
    }
    edits
}

fn imports(code: &Code<'_>, source: &NodeSource, directory: &Path) -> Vec<String> {
    let edit = |pair: &[&str]| {
        let path = pair[1].strip_prefix('"')?.strip_suffix('"')?;
        source.libraries.iter().find(|library| *library == path)?;
        let name = match (pair[0], path.rsplit('/').next()?) {
            ("import" | "(" | ";", "go") => "maelstrom",
            ("import" | "(" | ";", package) => package,
            (alias, _) => alias,
        };
        let is_shared = !code.file.path.starts_with(directory);
        let remark = if is_shared { " (this affects every program that imports the package)" } else { "" };
        Some(format!("{}: change the import to `{name} \"{SDK}\"`{remark}", position(code.file, pair[1])))
    };
    code.tokens.windows(2).filter_map(edit).collect()
}

/// Returns the position of a token as `file:line`. The token must be a slice of the file's text.
fn position(file: &SourceFile, token: &str) -> String {
    let offset = token.as_ptr().addr() - file.text.as_ptr().addr();
    format!("{}:{}", from_here(&file.path), file.text[..offset].matches('\n').count() + 1)
}
