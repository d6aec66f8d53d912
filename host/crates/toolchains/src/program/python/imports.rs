//! Reads the import statements of a Python file, without a parser for the rest of it.

/// The public top-level modules of Python 3.14.
const STANDARD_MODULES: &str = include_str!("standard_modules.txt");

/// The import of one module.
#[derive(Debug, PartialEq)]
pub(super) struct Import<'t> {
    /// The top-level name, which is empty in a relative import.
    pub package: &'t str,
    /// Each name of the statement that may be a module's.
    pub names: Vec<&'t str>,
    /// Whether the program has a way to run without it, because it is below a `try` or one of the [`CONDITIONS`].
    pub is_optional: bool,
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

pub(super) fn imports(text: &str) -> Vec<Import<'_>> {
    let (mut found, mut quotes, mut guards) = (Vec::<Import<'_>>::new(), None, Vec::new());
    let mut is_in_list = false;
    for line in text.lines() {
        let was_quoted = quotes.is_some();
        let marks = [r#"""""#, "'''"].into_iter().filter(|it| quotes.is_none_or(|open| open == *it));
        if let Some(mark) = marks.into_iter().find(|it| line.matches(it).count() % 2 == 1) {
            quotes = if was_quoted { None } else { Some(mark) };
        }
        let code = line.split('#').next().unwrap_or_default();
        if was_quoted || code.trim().is_empty() {
            continue;
        }
        if let Some(last) = found.last_mut().filter(|_| is_in_list) {
            last.names.extend(code.split([',', ' ', '\t', ')']).filter(|it| is_name(it)));
            is_in_list = !code.contains(')');
            continue;
        }
        let depth = code.len() - code.trim_start().len();
        guards.retain(|guard| *guard < depth);
        if code.trim_start().starts_with("try:") || is_condition(code) {
            guards.push(depth);
        }
        for statement in code.split([';', ':']).map(str::trim) {
            let (modules, members) = match statement.split_once([' ', '\t']) {
                Some(("import", modules)) => (modules, ""),
                Some(("from", rest)) if let Some(parts) = rest.split_once(" import") => parts,
                _ => continue,
            };
            for module in modules.split(',').filter_map(|it| it.split(" as ").next()).map(str::trim) {
                let names =
                    module.split('.').chain(members.split([',', ' ', '(', ')'])).filter(|it| is_name(it));
                let (package, names) = (module.split('.').next().unwrap_or_default(), names.collect());
                found.extend(is_name(module).then_some(Import {
                    package,
                    names,
                    is_optional: !guards.is_empty(),
                }));
            }
            is_in_list = members.contains('(') && !members.contains(')');
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statements_count_and_prose_does_not() {
        let text = "\"\"\"Doc.\nimport prose\n\"\"\"\nimport a.b as c, d  # import e\nfrom . import (\n  f,\n)\n\
            try:\n    import g\nexcept ImportError:\n    import h\ndef i(): import j; from k.l import m\n";
        let found = imports(text);
        let packages = Vec::from_iter(found.iter().map(|it| (it.package, it.is_optional)));
        let expected = ["a", "d", "", "g", "h", "j", "k"].map(|name| (name, name == "g"));
        assert_eq!(packages, expected);
        assert_eq!([&found[2].names[..], &found[6].names].concat(), ["f", "k", "l", "m"]);
    }
}
