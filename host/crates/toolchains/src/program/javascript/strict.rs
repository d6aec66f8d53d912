//! Runs each module of a JavaScript bundle in strict or non-strict mode, as Node.js would. ES modules are
//! strict and CommonJS modules are not, but esbuild puts both into one script, and a function cannot leave
//! strict mode. So this code makes the bundle strict and cuts out the CommonJS modules, which the interpreter
//! compiles separately.

use std::collections::BTreeSet;
use std::ops::Range;

use serde::Serialize;

use crate::js::lowering::has_helper;

const DIRECTIVE: &str = "\"use strict\";";

/// A CommonJS module that was cut out of the bundle so that it runs in non-strict ("sloppy") mode.
#[derive(Debug, Serialize)]
pub(super) struct Sloppy {
    /// The number of lines that precede this module in the bundle.
    line: usize,
    /// The module's source code, wrapped in a JavaScript method definition.
    text: String,
}

/// Cuts the CommonJS modules out of `bundle`, and replaces each with a call of `__sloppy(INDEX, VARIABLES)`
/// that loads it. Returns the new bundle, whose lines keep their numbers, and the removed modules.
pub(super) fn separate(bundle: &str, entry: &str, is_module: bool) -> (String, Vec<Sloppy>) {
    let lines: Vec<_> = bundle.split('\n').collect();
    let mut modules = wrapped_modules(&lines);
    // esbuild does not wrap the entry point in a function. The entry point's code comes last in the bundle,
    // below a comment with its file name.
    let mut sloppy_entry = None;
    if !is_module && !lines.iter().take(2).any(|line| *line == DIRECTIVE) {
        let comment = lines.iter().rposition(|line| line.strip_prefix("// ") == Some(entry));
        let Some(comment) = comment.filter(|_| bundle.contains(" = __esm({\n")) else {
            return (bundle.to_owned(), Vec::new());
        };
        modules.retain(|module| module.end < comment);
        sloppy_entry = Some(comment + 1..lines.len());
    }
    modules.extend(sloppy_entry.clone());
    // If the program has a top-level `await`, the modules are inside a function and therefore indented.
    let indentation =
        modules.first().and_then(|module| lines[module.start - 1].split_once("var ")).unwrap_or_default().0;
    let is_kept = |at: &usize| !modules.iter().any(|module| module.contains(at));
    let declared: BTreeSet<_> =
        (0..lines.len()).filter(is_kept).filter_map(|at| generated(lines[at], indentation)).collect();
    let mut kept: Vec<_> = lines.iter().map(|line| (*line).to_owned()).collect();
    let mut sloppy = Vec::new();
    for (index, module) in modules.into_iter().enumerate() {
        let mut text = lines[module.clone()].join("\n");
        let words = text.split(|letter: char| !letter.is_alphanumeric() && !"_$".contains(letter));
        let used: BTreeSet<_> = words.filter(|word| declared.contains(word)).collect();
        let load = format!("__sloppy({index}, {{ {} }})", Vec::from_iter(used).join(", "));
        kept[module.clone()].fill(String::new());
        if sloppy_entry.as_ref() == Some(&module) {
            kept[module.start] = format!("{load}();");
            text = format!("entry() {{ {text}\n}}");
        } else {
            kept[module.start] = format!("load: (exports, module) => {load}(exports, module)");
        }
        sloppy.push(Sloppy { line: module.start, text });
    }
    (format!("{DIRECTIVE}{}", kept.join("\n")), sloppy)
}

/// Returns a warning if esbuild has wrapped the CommonJS modules of `bundle` in a form that this code does
/// not recognize. Such modules cannot be cut out, so they may run in strict mode.
pub(super) fn loss(bundle: &str) -> Option<&'static str> {
    let is_missed =
        has_helper(bundle, "__commonJS") && wrapped_modules(&Vec::from_iter(bundle.lines())).is_empty();
    is_missed.then_some("CommonJS modules may run in strict mode")
}

/// The lines between each `var require_NAME = __commonJS({` and its `});`.
fn wrapped_modules(lines: &[&str]) -> Vec<Range<usize>> {
    let mut modules: Vec<Range<usize>> = Vec::new();
    for (at, line) in lines.iter().enumerate() {
        let is_nested = modules.last().is_some_and(|module| module.contains(&at));
        let Some((indentation, _)) = line.split_once("var require_") else { continue };
        if is_nested || !indentation.trim().is_empty() || !line.ends_with(" = __commonJS({") {
            continue;
        }
        let ending = [format!("{indentation}  }}"), format!("{indentation}}});")];
        let length = lines[at..].windows(2).position(|pair| pair == ending);
        modules.extend(length.map(|length| at + 1..at + length + 1));
    }
    modules
}

/// Returns the name that `line` declares, if it is a helper, module loader or namespace that esbuild
/// generated. Only those names are visible to other modules.
fn generated<'l>(line: &'l str, indentation: &str) -> Option<&'l str> {
    let (name, _) = line.strip_prefix(indentation).unwrap_or(line).strip_prefix("var ")?.split_once(" = ")?;
    let has_prefix = ["__", "require_", "init_"].iter().any(|prefix| name.starts_with(prefix));
    (has_prefix || name.contains("_exports")).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_changed_wrapper_is_a_loss() {
        let bundle = "var __commonJS = 0;\n\n// a.js\nvar require_a = __commonJS({\n  a() {\n  }\n});\n";
        assert_eq!([loss(bundle), loss("// a.js\nvar a;")], [None; 2]);
        assert!(loss(&bundle.replace("require_a", "load_a")).is_some());
    }
}
