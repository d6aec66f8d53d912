//! Finds the lines that the user has to edit to turn a Go program into a plugin. The search goes by names and
//! has no type information, so its results are advice only.

use std::collections::BTreeSet;
use std::path::Path;

use crate::from_here;
use crate::program::go::node_source::{NodeSource, SDK, SourceFile};
use crate::program::go::outline::tokens;

/// The types of the messages that a node receives only once. Their handlers often start background work.
const SETUP_MESSAGES: [&str; 2] = ["\"init\"", "\"topology\""];

/// A file with its tokens.
struct Code<'s> {
    file: &'s SourceFile,
    tokens: Vec<&'s str>,
}

/// A function or a method.
struct Function<'s> {
    file: &'s SourceFile,
    name: &'s str,
    /// The tokens of the declaration that follow the function's name.
    tokens: &'s [&'s str],
}

/// Returns the edits that the user must still make to turn the program into a plugin, each as
/// `file:line: advice`. `directory` holds the `main` package.
pub(super) fn remaining(source: &NodeSource, directory: &Path) -> Vec<String> {
    let code: Vec<_> = source.files.iter().map(|file| Code { file, tokens: tokens(&file.text) }).collect();
    let functions: Vec<_> = code.iter().flat_map(functions).collect();
    let mut edits: Vec<_> = code.iter().flat_map(|code| imports(code, source, directory)).collect();
    let Some(main) = functions.iter().find(|function| function.name == "main") else { return edits };
    if !source.imports_sdk && source.libraries.is_empty() {
        edits.push(format!(
            "{}: import \"{SDK}\", and use its NewNode, Handle and Run instead of standard input and output",
            position(main.file, main.name)
        ));
    }
    if !source.mentions("Migrate") {
        let run = code.iter().find_map(|code| {
            Some(position(code.file, code.tokens.windows(4).find(|call| *call == [".", "Run", "(", ")"])?[1]))
        });
        edits.push(format!(
            "{}: for hot swaps, call the node's Migrate(1, &state) before Run, with all its data in exported fields of state",
            run.unwrap_or_else(|| position(main.file, main.name))
        ));
    }
    let mut setup = Setup { functions: &functions, visited: BTreeSet::new(), goroutines: Vec::new() };
    setup.enter("main");
    edits.extend(setup.goroutines.iter().map(|at| {
        format!(
            "{at}: if this goroutine is background work, start it in the node's OnStart(func() {{ ... }})"
        )
    }));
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

/// Walks the code that runs once: `main`, the handlers of [`SETUP_MESSAGES`], and the functions that they
/// call.
struct Setup<'s> {
    functions: &'s [Function<'s>],
    visited: BTreeSet<&'s str>,
    /// The position (`file:line`) of each statement that starts a goroutine during the program's startup.
    goroutines: Vec<String>,
}

impl<'s> Setup<'s> {
    fn enter(&mut self, name: &'s str) {
        if self.visited.insert(name) {
            for function in self.functions.iter().filter(|function| function.name == name) {
                self.walk(function.file, function.tokens);
            }
        }
    }

    fn walk(&mut self, file: &SourceFile, mut tokens: &'s [&'s str]) {
        while let [first, rest @ ..] = tokens {
            tokens = rest;
            match (*first, rest) {
                ("go", _) | ("Go", ["(", ..]) => {
                    self.goroutines.push(position(file, first));
                    tokens = &rest[extent(rest)..];
                }
                ("Handle", ["(", kind, handler @ ..]) if SETUP_MESSAGES.contains(kind) => {
                    if let Some(name) = handler[..extent(handler)].last() {
                        self.enter(name);
                    }
                }
                ("Handle" | "OnStart" | "Background", ["(", ..]) => tokens = &rest[extent(rest)..],
                (name, ["(", ..]) => self.enter(name),
                _ => {}
            }
        }
    }
}

fn functions<'s>(code: &'s Code<'s>) -> Vec<Function<'s>> {
    let (mut rest, mut found) = (&code.tokens[..], Vec::new());
    while !rest.is_empty() {
        let (declaration, after) = rest.split_at(extent(rest).max(1));
        let named = match declaration {
            ["func", "(", receiver @ ..] => receiver.get(extent(receiver) + 1..),
            ["func", named @ ..] => Some(named),
            _ => None,
        };
        if let Some([name, tokens @ ..]) = named {
            found.push(Function { file: code.file, name, tokens });
        }
        rest = after;
    }
    found
}

/// Returns the number of tokens before the end of the current statement or the first unmatched closing
/// bracket, whichever comes first.
fn extent(tokens: &[&str]) -> usize {
    let mut depth = 0;
    for (at, token) in tokens.iter().enumerate() {
        match *token {
            ";" | ")" | "]" | "}" if depth == 0 => return at,
            "(" | "[" | "{" => depth += 1,
            ")" | "]" | "}" => depth -= 1,
            _ => {}
        }
    }
    tokens.len()
}

/// Returns the position of a token as `file:line`. The token must be a slice of the file's text.
fn position(file: &SourceFile, token: &str) -> String {
    let offset = token.as_ptr().addr() - file.text.as_ptr().addr();
    format!("{}:{}", from_here(&file.path), file.text[..offset].matches('\n').count() + 1)
}
