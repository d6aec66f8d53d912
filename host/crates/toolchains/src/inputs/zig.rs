//! The inputs of a Zig build. The compiler writes no dependency file, but `@import` takes only string literals, so they can be followed.

use std::fs;
use std::path::PathBuf;

use super::Inputs;

/// The root files of the modules, and all files that they import or embed.
pub(crate) fn of(mut pending: Vec<PathBuf>) -> Inputs {
    let mut inputs = Inputs::default();
    while let Some(file) = pending.pop() {
        if !file.is_file() || inputs.includes(&file) {
            continue;
        }
        inputs.add(&file);
        let text = fs::read_to_string(&file).unwrap_or_default();
        let calls = ["@import(", "@embedFile("].into_iter().flat_map(|call| text.split(call).skip(1));
        let names = calls.filter_map(|call| call.trim_start().strip_prefix('"')?.split('"').next());
        pending.extend(names.map(|name| file.with_file_name(name)));
    }
    inputs
}

/// A hash of the inputs' paths and contents. `None` if they may be incomplete, because a source computes or escapes a file's name.
pub(crate) fn hash(inputs: &Inputs) -> Option<blake3::Hash> {
    let mut hasher = blake3::Hasher::new();
    for file in inputs.files() {
        let contents = fs::read(file).ok()?;
        let text = String::from_utf8_lossy(&contents);
        let mut calls = ["@import", "@embedFile"].into_iter().flat_map(|call| text.split(call).skip(1));
        if !calls.all(has_plain_argument) {
            return None;
        }
        hasher.update(format!("{file:?} {}\n", blake3::hash(&contents)).as_bytes());
    }
    Some(hasher.finalize())
}

/// Whether the text after the name of a function starts like `("name")`.
fn has_plain_argument(call: &str) -> bool {
    let literal = call.strip_prefix("(\"").and_then(|rest| rest.split_once('"'));
    literal.is_some_and(|(name, rest)| !name.contains('\\') && rest.starts_with(')'))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::write;

    #[test]
    fn the_hash_follows_each_input_and_is_absent_for_a_computed_name() {
        let place = tempfile::tempdir().unwrap();
        let hash_with = |argument: &str, table: &str| {
            write(&place.path().join("plugin.zig"), format!("const a = @embedFile({argument});").as_bytes())
                .unwrap();
            write(&place.path().join("table"), table.as_bytes()).unwrap();
            hash(&of(vec![place.path().join("plugin.zig")]))
        };
        let [first, same, edited] = ["a", "a", "b"].map(|table| hash_with(r#""table""#, table).unwrap());
        assert!(first == same && first != edited);
        for argument in ["name", r#""ta" ++ "ble""#, r#""t\x61ble""#] {
            assert_eq!(hash_with(argument, "a"), None, "{argument}");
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
        assert_eq!(of(vec![root.join("plugin.zig")]).files, expected.into());
    }
}
