//! Finds the input files of a Zig build. The compiler writes no dependency file, but `@import` takes only
//! string literals, so this module can follow the imports by scanning the source text.

use std::fs;
use std::path::PathBuf;

use super::Inputs;

/// Returns the files in `pending`, which are the root files of the Zig modules, and all files that they
/// import or embed, recursively.
pub(crate) fn of(mut pending: Vec<PathBuf>) -> Inputs {
    let mut inputs = Inputs::default();
    while let Some(file) = pending.pop() {
        let is_new = file.is_file() && !inputs.includes(&file);
        inputs.add(&file);
        if !is_new {
            continue;
        }
        let text = fs::read_to_string(&file).unwrap_or_default();
        let calls = ["@import(", "@embedFile("].into_iter().flat_map(|call| text.split(call).skip(1));
        let names = calls.filter_map(|call| call.trim_start().strip_prefix('"')?.split('"').next());
        pending.extend(names.map(|name| file.with_file_name(name)));
    }
    inputs
}

/// Whether `inputs` is certain to list every file that the Zig compiler reads. That holds if the argument of
/// every `@import` and `@embedFile` is a string literal without escapes.
pub(crate) fn are_complete(inputs: &Inputs) -> bool {
    inputs.files().flat_map(fs::read).all(|contents| {
        let text = String::from_utf8_lossy(&contents);
        ["@import", "@embedFile"]
            .into_iter()
            .flat_map(|call| text.split(call).skip(1))
            .all(has_plain_argument)
    })
}

/// Whether `call`, the text after `@import` or `@embedFile`, starts with a parenthesised string literal that
/// has no escapes.
fn has_plain_argument(call: &str) -> bool {
    let literal = call.strip_prefix("(\"").and_then(|rest| rest.split_once('"'));
    literal.is_some_and(|(name, rest)| !name.contains('\\') && rest.starts_with(')'))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::write;

    #[test]
    fn a_build_is_repeated_after_an_edit_and_always_for_a_computed_name() {
        let place = tempfile::tempdir().unwrap();
        let (source, output) = (place.path().join("plugin.zig"), place.path().join("output"));
        let inputs_with = |argument: &str, table: &str| {
            write(&source, format!("const a = @embedFile({argument});").as_bytes()).unwrap();
            write(&place.path().join("table"), table.as_bytes()).unwrap();
            of(vec![source.clone()])
        };
        let builds = [("a", 1), ("a", 2), ("b", 3)].map(|(table, number)| {
            let inputs = inputs_with(r#""table""#, table);
            assert!(are_complete(&inputs));
            crate::compiler::unless_unchanged(&output, "", &inputs, || Ok(vec![number])).unwrap()[0]
        });
        assert_eq!(builds, [1, 1, 3]);
        for argument in ["name", r#""ta" ++ "ble""#, r#""t\x61ble""#] {
            assert!(!are_complete(&inputs_with(argument, "a")), "{argument}");
        }
    }

    #[test]
    fn imports_and_embedded_files_are_followed() {
        let place = tempfile::tempdir().unwrap();
        let root = dunce::canonicalize(place.path()).unwrap();
        for (name, text) in [
            ("plugin.zig", r#"const a = @import("std"); const b = @import("store/log.zig");"#),
            ("store/log.zig", r#"const c = @import("../plugin.zig"); const d = @embedFile("table.txt");"#),
            ("store/table.txt", ""),
            ("unused.zig", ""),
        ] {
            write(&root.join(name), text.as_bytes()).unwrap();
        }
        let expected = ["plugin.zig", "store/log.zig", "store/table.txt"].map(|name| root.join(name));
        assert_eq!(Vec::from_iter(of(vec![root.join("plugin.zig")]).files()), expected);
    }
}
