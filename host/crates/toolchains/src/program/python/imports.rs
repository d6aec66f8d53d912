//! Reads the import statements of a Python file, without a parser for the rest of it.

/// The public top-level modules of Python 3.14.
const STANDARD_MODULES: &str = include_str!("standard_modules.txt");

/// Whether a program runs an import, and fails without its module.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Need {
    /// It is below one of the [`CONDITIONS`].
    Never,
    /// It is in a branch, or below a `try` that survives its failure.
    Possible,
    Certain,
}

/// The import of one module.
#[derive(Debug, PartialEq)]
pub(super) struct Import<'t> {
    /// The dotted name, which starts with a dot in a relative import.
    pub module: &'t str,
    /// The names that a `from` statement takes from the module. They may be submodules.
    pub members: Vec<&'t str>,
    pub need: Need,
    /// The top-level function that contains it, unless that function has a decorator.
    pub function: Option<&'t str>,
    /// Whether it runs only if its file is the entry point.
    pub is_in_main: bool,
}

impl<'t> Import<'t> {
    /// The top-level name, which is empty in a relative import.
    pub fn package(&self) -> &'t str {
        self.module.split('.').next().unwrap_or_default()
    }
}

pub(super) fn is_standard(name: &str) -> bool {
    name.starts_with('_') || STANDARD_MODULES.split_whitespace().any(|it| it == name)
}

/// The words of conditions that are false in the simulator.
const CONDITIONS: [&str; 6] = ["TYPE_CHECKING:", "win32", "darwin", "Windows", "Darwin", "os.name == "];

fn is_condition(code: &str) -> bool {
    let is_negated = ["!=", "not ", "posix"].iter().any(|it| code.contains(it));
    code.contains("if ") && !is_negated && CONDITIONS.iter().any(|it| code.contains(it))
}

fn is_name(word: &str) -> bool {
    !word.is_empty() && word.chars().all(|letter| letter.is_alphanumeric() || "_.".contains(letter))
}

/// The lines that have code, without comments and multi-line strings, and the indentation of each. A backslash
/// joins two lines.
fn code_lines(text: &str) -> Vec<(usize, &str)> {
    let (mut lines, mut quotes) = (Vec::<(usize, &str)>::new(), None);
    let offset = |part: &str| part.as_ptr().addr() - text.as_ptr().addr();
    for line in text.lines() {
        let was_quoted = quotes.is_some();
        let marks = [r#"""""#, "'''"].into_iter().filter(|it| quotes.is_none_or(|open| open == *it));
        if let Some(mark) = marks.into_iter().find(|it| line.matches(it).count() % 2 == 1) {
            quotes = if was_quoted { None } else { Some(mark) };
        }
        let code = line.split('#').next().unwrap_or_default();
        match lines.last_mut() {
            _ if was_quoted || code.trim().is_empty() => {}
            Some((_, last)) if last.ends_with('\\') => {
                *last = text[offset(last)..offset(code) + code.len()].trim()
            }
            _ => lines.push((code.len() - code.trim_start().len(), code.trim())),
        }
    }
    lines
}

/// Whether the `try` at this indentation, which the lines follow, catches a failed import and continues.
fn survives_import_error(depth: usize, lines: &[(usize, &str)]) -> bool {
    let is_clause = |code: &str| ["except", "else", "finally"].iter().any(|it| code.starts_with(it));
    let catches = |code: &str| {
        let caught = code.strip_prefix("except").and_then(|it| it.split(':').next());
        caught.is_some_and(|it| {
            it.trim().is_empty()
                || words(it).any(|it| {
                    ["ImportError", "ModuleNotFoundError", "Exception", "BaseException"].contains(&it)
                })
        })
    };
    let mut handler = lines
        .iter()
        .take_while(|(at, code)| {
            *at > depth || *at == depth && (is_clause(code) || code.starts_with([')', ']', '}']))
        })
        .skip_while(|(at, code)| *at > depth || !catches(code));
    let Some(first) = handler.next() else { return false };
    let body = [first].into_iter().chain(handler.take_while(|(at, _)| *at > depth));
    let ends = |code: &str| ["exit(", "quit(", "abort("].iter().any(|it| code.contains(it));
    !body.flat_map(|(_, code)| code.split([';', ':'])).any(|it| ends(it) || words(it).next() == Some("raise"))
}

/// The need for the imports in the block that `code` opens, if that block makes them uncertain. `rest` are the
/// following lines.
fn need_below(depth: usize, code: &str, rest: &[(usize, &str)]) -> Option<Need> {
    match words(code).next()? {
        _ if is_condition(code) => Some(Need::Never),
        "try" => survives_import_error(depth, rest).then_some(Need::Possible),
        "with" => code.contains("suppress(").then_some(Need::Possible),
        "if" if code.contains("__main__") => None,
        "if" | "elif" | "else" | "except" | "case" => Some(Need::Possible),
        _ => None,
    }
}

/// The module that a line imports by a call with a literal name.
fn literal_import(code: &str) -> Option<&str> {
    let (_, rest) = ["import_module(", "__import__("].iter().find_map(|it| code.split_once(it))?;
    let (name, rest) = rest.strip_prefix(['"', '\''])?.split_once(['"', '\''])?;
    (rest.starts_with([')', ',']) && !name.starts_with('.')).then_some(name)
}

pub(super) fn imports(text: &str) -> Vec<Import<'_>> {
    let (mut found, mut guards, lines) = (Vec::<Import<'_>>::new(), Vec::new(), code_lines(text));
    let (mut is_in_list, mut is_decorated, mut is_in_main, mut function) = (false, false, false, None);
    for (number, &(depth, code)) in lines.iter().enumerate() {
        if let Some(last) = found.last_mut().filter(|_| is_in_list) {
            last.members.extend(members(code));
            is_in_list = !code.contains(')');
            continue;
        }
        if depth == 0 && !code.starts_with(')') {
            function = code.trim_start_matches("async ").strip_prefix("def ").and_then(|it| words(it).next());
            function = function.filter(|_| !is_decorated);
            is_decorated = code.starts_with('@');
            is_in_main = code.starts_with("if ") && code.contains("__main__");
        }
        guards.retain(|(at, _)| *at < depth);
        guards.extend(need_below(depth, code, &lines[number + 1..]).map(|need| (depth, need)));
        let mut add = |module, list| {
            let need = guards.iter().map(|(_, need)| *need).min().unwrap_or(Need::Certain);
            let members = members(list).collect();
            found.extend(is_name(module).then_some(Import { module, members, need, function, is_in_main }));
        };
        add(literal_import(code).unwrap_or_default(), "");
        for statement in code.split([';', ':']).map(str::trim) {
            let (modules, list) = match statement.split_once([' ', '\t']) {
                Some(("import", modules)) => (modules, ""),
                Some(("from", rest)) if let Some(parts) = rest.split_once(" import") => parts,
                _ => continue,
            };
            modules
                .split(',')
                .filter_map(|it| it.split_whitespace().find(|it| *it != "\\"))
                .for_each(|it| add(it, list));
            is_in_list = list.contains('(') && !list.contains(')');
        }
    }
    found
}

/// The imported names in a list, without their aliases.
fn members(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').filter_map(|it| words(it).next())
}

pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric() && !"_-".contains(letter))
        .filter(|word| !word.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statements_count_and_prose_does_not() {
        let text = "\"\"\"Doc.\nimport prose\n\"\"\"\nimport a.b as c, \\\n d  # import e\nfrom . import (\n  f as n,\n)\n\
            try:\n    import g\nexcept ImportError:\n    import h\ndef i(): import j; from k.l import m\n\
            @o\ndef p():\n  import_module('q.r'); import_module('s' + t)\n";
        let found = imports(text);
        let packages =
            Vec::from_iter(found.iter().map(|it| (it.module, it.need == Need::Possible, it.function)));
        let expected = ["a.b", "d", ".", "g", "h", "j", "k.l", "q.r"]
            .map(|name| (name, ["g", "h"].contains(&name), ["j", "k.l"].contains(&name).then_some("i")));
        assert_eq!(packages, expected);
        assert_eq!([&found[2].members[..], &found[6].members].concat(), ["f", "m"]);
    }

    #[test]
    fn an_import_is_optional_only_if_its_handler_continues() {
        for (rest, is_optional) in [
            ("except ImportError:\n  a = None\nraise X", true),
            ("except: pass", true),
            ("except KeyError:\n  raise\nexcept (OSError, Exception) as e:\n  pass\nelse:\n  exit(0)", true),
            ("except ImportError:\n  print('a')\n  sys.exit(1)", false),
            ("except ImportError: raise SystemExit", false),
            ("except KeyboardInterrupt:\n  pass", false),
            ("finally:\n  pass\ntry:\n  pass\nexcept:\n  pass", false),
        ] {
            assert_eq!(
                imports(&format!("try:\n  import a\n{rest}"))[0].need == Need::Possible,
                is_optional,
                "{rest}"
            );
        }
    }
}
