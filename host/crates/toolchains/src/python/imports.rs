//! Reads the imports of a Python file from its tokens. The machine's Python may not know the file's syntax, and
//! would take too long to start.

use serde::{Deserialize, Serialize};

/// How sure it is that code runs an import, and fails without its module.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Need {
    /// It is for another operating system, in an unused function, or optional in an installed package.
    Unlikely,
    /// It is in a branch, or in a `try` or `with` block.
    Possible,
    Certain,
}

#[derive(Debug)]
pub(super) struct Import<'t> {
    /// The dotted name, which starts with a dot in a relative import. If it ends with `*`, the code computes the
    /// rest of the name.
    pub module: String,
    /// The names that a `from` statement takes from the module. They may be submodules.
    pub members: Vec<&'t str>,
    pub need: Need,
    /// The top-level function that contains it. The name is empty for a method or a decorated function.
    pub function: Option<&'t str>,
}

/// A logical line: its indentation and its tokens.
pub(super) type Statement<'t> = (usize, Vec<&'t str>);

/// The functions that import the module which their first argument names.
const IMPORTERS: [&str; 3] = ["import_module", "__import__", "find_spec"];

const OTHER_SYSTEMS: [&str; 5] = ["win32", "darwin", "Windows", "Darwin", "nt"];

/// Splits source code into logical lines, without comments. A dotted name is one token, and so is a string,
/// which keeps its quotes but not its prefix.
pub(super) fn statements(text: &str) -> Vec<Statement<'_>> {
    let is_word = |byte: &u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'.' | 128..);
    let (mut all, mut at, mut depth, mut line_start) = (Vec::<Statement<'_>>::new(), 0, 0_usize, Some(0));
    while let rest @ [first, ..] = &text.as_bytes()[at..] {
        let mut length = match first {
            b'#' => memchr::memchr(b'\n', rest).unwrap_or(rest.len()),
            b'\\' => 1 + rest[1..].iter().take_while(|it| b"\r\n".contains(it)).count(),
            b'"' | b'\'' => string_length(rest),
            _ => rest.iter().take_while(|it| is_word(it)).count().max(1),
        };
        length -= if rest[..length].ends_with(b".import") { "import".len() } else { 0 };
        let is_prefix =
            length < 3 && first.is_ascii_alphabetic() && matches!(rest.get(length), Some(b'"' | b'\''));
        match first {
            b'\n' if depth == 0 => line_start = Some(at + 1),
            b'#' | b'\\' | ..=b' ' => {}
            _ => {
                all.extend(line_start.take().map(|start| (at - start, Vec::new())));
                let tokens = &mut all.last_mut().expect("a line has started").1;
                tokens.extend((!is_prefix).then(|| &text[at..at + length]));
                depth += usize::from(b"([{".contains(first));
                depth = depth.saturating_sub(usize::from(b")]}".contains(first)));
            }
        }
        at += length;
    }
    all
}

fn string_length(code: &[u8]) -> usize {
    let quotes = &code[..if code.starts_with(&[code[0]; 3]) { 3 } else { 1 }];
    let mut at = quotes.len();
    while at < code.len() && !code[at..].starts_with(quotes) && (quotes.len() == 3 || code[at] != b'\n') {
        at += if code[at..].starts_with(b"\\\r\n") { 3 } else { 1 + usize::from(code[at] == b'\\') };
    }
    code.len().min(at + quotes.len())
}

/// The contents of a token that is a string.
pub(super) fn literal(token: &str) -> Option<&str> {
    token.starts_with(['"', '\'']).then(|| token.trim_matches(['"', '\'']))
}

/// The imports that can run. `is_main` says whether the file's `__name__` is `__main__`.
pub(super) fn imports<'t>(statements: &[Statement<'t>], is_main: bool) -> Vec<Import<'t>> {
    // The enclosing blocks, each with its indentation, its need (none if it never runs) and its function.
    let mut blocks = Vec::<(usize, Option<Need>, Option<&str>)>::new();
    let (mut found, mut is_decorated) = (Vec::new(), false);
    for (depth, tokens) in statements {
        blocks.retain(|(at, ..)| at < depth);
        let (_, outer, function) = blocks.last().copied().unwrap_or((0, Some(Need::Certain), None));
        let defined = match tokens[..] {
            ["def", name, ..] | ["async", "def", name, ..] if *depth == 0 && !is_decorated => Some(name),
            ["def", ..] | ["async", "def", ..] => Some(""),
            _ => None,
        };
        let (need, function) = (outer.min(need_below(tokens, is_main)), function.or(defined));
        blocks.push((*depth, need, function));
        is_decorated = tokens.first() == Some(&"@");
        let Some(need) = need else { continue };
        for part in tokens.split(|it| *it == ";") {
            let mut named = by_statement(part);
            // An importer that gets another name counts as a call with a computed name.
            if named.is_empty() || part.contains(&"as") {
                named.extend((0..part.len()).filter_map(|at| by_call(&part[at..])));
            }
            found.extend(named.into_iter().map(|(module, members)| Import {
                module,
                members,
                need,
                function,
            }));
        }
    }
    found
}

/// The need for the imports in the block that a line opens, or none if that block never runs.
fn need_below(tokens: &[&str], is_main: bool) -> Option<Need> {
    let is_for_other_system = || {
        tokens.iter().filter_map(|it| literal(it)).any(|it| OTHER_SYSTEMS.contains(&it))
            && !tokens.iter().any(|it| ["!", "not", "or"].contains(it))
    };
    match tokens {
        ["if", name, ":", ..] if name.rsplit('.').next() == Some("TYPE_CHECKING") => None,
        ["if", "__name__", "=", "=", name, ":", ..] if literal(name) == Some("__main__") => {
            is_main.then_some(Need::Certain)
        }
        ["if" | "elif", ..] if is_for_other_system() => Some(Need::Unlikely),
        ["if" | "elif" | "else" | "try" | "except" | "with" | "case", ..] => Some(Need::Possible),
        _ => Some(Need::Certain),
    }
}

/// The modules of an `import` or `from` statement, each with its members.
fn by_statement<'t>(tokens: &[&'t str]) -> Vec<(String, Vec<&'t str>)> {
    let Some(at) = tokens.iter().position(|it| *it == "import") else { return Vec::new() };
    let items = tokens[at + 1..].split(|it| *it == ",");
    let names = items.filter_map(|item| item.iter().copied().find(|it| !["(", ")"].contains(it)));
    match tokens[..at].iter().rposition(|it| *it == "from") {
        Some(from) => vec![(tokens[from + 1..at].concat(), names.collect())],
        None => names.map(|name| (name.to_owned(), Vec::new())).collect(),
    }
}

/// The module that one of the [`IMPORTERS`] imports, if `tokens` start with its name.
fn by_call<'t>(tokens: &[&'t str]) -> Option<(String, Vec<&'t str>)> {
    let function = IMPORTERS.into_iter().find(|it| tokens[0].ends_with(it))?;
    let arguments = match &tokens[1..] {
        ["(", "name", "=", rest @ ..]
        | ["(", "__name__" | "__package__", "+", rest @ ..]
        | ["(", rest @ ..] => rest,
        _ => &[],
    };
    let starts_name = matches!(arguments.get(1), Some(&("," | ")" | "+" | "%" | ".format")));
    let text = arguments.first().and_then(|it| literal(it)).filter(|_| starts_name).unwrap_or_default();
    let text = text.trim_start_matches("{__name__}").trim_start_matches("{__package__}");
    let start = text.split(['{', '%']).next().unwrap_or_default();
    let is_whole = !text.is_empty() && start == text && matches!(arguments.get(1), Some(&("," | ")")));
    let mut others = arguments.iter().skip(1).take_while(|it| **it != ")").filter_map(|it| literal(it));
    // A later argument names the package of a relative import, or the submodules that `__import__` loads.
    let package = (is_whole && start.starts_with('.')).then(|| others.next()).flatten().unwrap_or_default();
    let members = others.filter(|_| is_whole && function == "__import__").collect();
    let module = format!("{package}{start}{}", if is_whole { "" } else { "*" });
    (is_whole || function != "find_spec").then_some((module, members))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn modules(text: &str) -> Vec<String> {
        let found = imports(&statements(text), false);
        found.iter().map(|it| [&[&*it.module], &it.members[..]].concat().join(" ")).collect()
    }

    #[test]
    fn statements_count_and_prose_does_not() {
        let text = "'''Doc.\nimport prose\n'''\nimport a.b as c, \\\r\n d  # import e\nfrom .import (\n  f as n,\n)\n\
            x = r'\\'(#é'; import g\ndef i(): import j; from ..k.l import *\nif typing.TYPE_CHECKING:\n\timport no\n\
            else: import m\nif __name__ == \"__main__\":\n  if x: import no\n";
        assert_eq!(modules(text), ["a.b", "d", ". f", "g", "j", "..k.l *", "m"]);
    }

    #[test]
    fn a_call_names_a_module_or_the_start_of_one() {
        for (call, module) in [
            ("importlib.import_module(\n  'a.b')", "a.b"),
            ("import_module(name='.b', package='a')", "a.b"),
            ("import_module(f'{__name__}.b')", ".b"),
            ("__import__('a', fromlist=['b']).f('c')", "a b"),
            ("import_module(f'a.on_{x}')", "a.on_*"),
            ("import_module('a.' + x)", "a.*"),
            ("import_module('a' if x else 'b')", "*"),
        ] {
            assert_eq!(modules(call), [module]);
        }
        assert_eq!(modules("from importlib import import_module"), ["importlib import_module"]);
    }
}
