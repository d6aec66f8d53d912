//! Reads the outline of a Go file: its package, imports and top-level names. It accepts any text, because the
//! file may not compile.

use std::collections::BTreeSet;

/// The names that a Go file declares and uses.
#[derive(Default)]
pub(crate) struct Outline {
    pub package: String,
    pub imports: Vec<String>,
    /// The top-level names, except `init` and `_`. A method is listed as `Type.Name`.
    pub declarations: BTreeSet<String>,
    /// The top-level variables, each with the byte offset of its name in the file.
    pub variables: Vec<(String, usize)>,
    pub has_init: bool,
    /// Every identifier outside comments and strings.
    pub words: BTreeSet<String>,
}

impl Outline {
    pub fn of(text: &str) -> Outline {
        let tokens = tokens(text);
        let words: BTreeSet<_> = tokens.iter().copied().filter(|token| is_word(token)).collect();
        let mut outline =
            Outline { words: words.into_iter().map(str::to_owned).collect(), ..Outline::default() };
        // Inside a grouped declaration such as `var (…)`, `group` holds its keyword.
        let (mut depth, mut group) = (0_usize, None);
        for (at, token) in tokens.iter().enumerate() {
            let is_first = at == 0 || tokens[at - 1] == ";" || group.is_some() && tokens[at - 1] == "(";
            match (*token, group) {
                ("(" | "{" | "[", _) => depth += 1,
                (")" | "}" | "]", _) => {
                    depth = depth.saturating_sub(1);
                    group = group.filter(|_| depth > 0);
                }
                (_, Some(keyword)) if is_first && depth == 1 => outline.add(text, keyword, &tokens[at..]),
                ("import" | "type" | "var" | "const", None)
                    if depth == 0 && tokens.get(at + 1) == Some(&"(") =>
                {
                    group = Some(*token)
                }
                (keyword, None) if is_first && depth == 0 => outline.add(text, keyword, &tokens[at + 1..]),
                _ => {}
            }
        }
        outline.declarations.remove("_");
        outline
    }

    /// Records one top-level declaration. `rest` holds the tokens after its `keyword`, which must be slices
    /// of the file's `text`.
    fn add(&mut self, text: &str, keyword: &str, rest: &[&str]) {
        match (keyword, rest) {
            ("package", [name, ..]) => self.package = (*name).to_owned(),
            ("import", _) => {
                let path = rest
                    .iter()
                    .take(2)
                    .take_while(|token| **token != ";")
                    .find(|token| token.starts_with('"'));
                self.imports.extend(path.map(|path| path.trim_matches('"').to_owned()));
            }
            ("func", ["init", ..]) => self.has_init = true,
            ("func", ["(", rest @ ..]) => {
                let end = rest.iter().position(|token| *token == ")").unwrap_or(0);
                let owner = rest[..end].iter().take_while(|token| **token != "[").last();
                self.declarations
                    .extend(owner.zip(rest.get(end + 1)).map(|(owner, name)| format!("{owner}.{name}")));
            }
            ("func" | "type" | "var" | "const", [name, rest @ ..]) if is_word(name) => {
                let others = rest.chunks_exact(2).take_while(|pair| pair[0] == ",").map(|pair| pair[1]);
                for name in [*name].into_iter().chain(others) {
                    self.declarations.insert(name.to_owned());
                    if keyword == "var" && name != "_" && is_word(name) {
                        self.variables.push((name.to_owned(), name.as_ptr().addr() - text.as_ptr().addr()));
                    }
                }
            }
            _ => {}
        }
    }
}

fn is_letter(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

fn is_word(token: &str) -> bool {
    token.starts_with(is_letter)
}

/// Splits Go source into words, literals and single punctuation characters. As in Go, a line break that ends
/// a statement becomes `;`.
pub(crate) fn tokens(mut text: &str) -> Vec<&str> {
    let mut tokens: Vec<&str> = Vec::new();
    while let Some(first) = text.chars().next() {
        let through =
            |start: usize, end: &str| text[start..].find(end).map_or(text.len(), |at| start + at + end.len());
        let is_comment = text.starts_with("//") || text.starts_with("/*");
        let length = match first {
            _ if text.starts_with("//") => text.find('\n').unwrap_or(text.len()),
            _ if is_comment => through(2, "*/"),
            '`' => through(1, "`"),
            '"' | '\'' => literal_length(text, first),
            _ if is_letter(first) => text.find(|letter| !is_letter(letter)).unwrap_or(text.len()),
            _ => first.len_utf8(),
        };
        let ends_statement = |last: &&str| is_word(last) || last.ends_with([')', ']', '}', '"', '\'', '`']);
        match first {
            '\n' if tokens.last().is_some_and(ends_statement) => tokens.push(";"),
            _ if is_comment || first.is_whitespace() || first == '\u{feff}' => {}
            _ => tokens.push(&text[..length]),
        }
        text = &text[length..];
    }
    tokens
}

/// Returns the byte length of the string or rune literal at the start of `text`. An unterminated literal ends
/// at the end of its line.
fn literal_length(text: &str, quote: char) -> usize {
    let mut is_escaped = false;
    for (at, letter) in text.char_indices().skip(1) {
        match letter {
            '\n' => return at,
            _ if letter == quote && !is_escaped => return at + 1,
            _ => is_escaped = letter == '\\' && !is_escaped,
        }
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_top_level_code_declares_names() {
        let outline = Outline::of(
            "\u{feff}package main // x\r\nimport \"os\"\nimport (m \"a.b/c\"; _ \"embed\"\n\"fmt\")\n\
             /*\nfunc main() {}\n*/\nvar a, b = `\nfunc raw() {`, \"\\\"{\"\nvar _ = '{'\n\
             const (\n\tone = iota +\n\t\tos.X\n\ttwo\n)\ntype node[T any] struct {\n\tfield int\n}\n\
             func (n *node[T]) run() { var local int }\nfunc init() {}\nfunc serve(x int) {}\nfunc (",
        );
        assert_eq!((&*outline.package, outline.has_init), ("main", true));
        assert_eq!(outline.imports, ["os", "a.b/c", "embed", "fmt"]);
        assert_eq!(
            Vec::from_iter(outline.declarations),
            ["a", "b", "node", "node.run", "one", "serve", "two"]
        );
    }
}
