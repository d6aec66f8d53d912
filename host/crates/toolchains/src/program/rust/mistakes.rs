//! Recognizes compile errors that are not specific to WebAssembly. The host can report these errors without
//! first checking whether a native build fails too.

use std::fs;
use std::path::{Path, PathBuf};

use crate::files::with_extension;

/// The codes of rustc's type, argument and borrow errors, which do not depend on the platform. The list omits
/// unresolved imports, methods and traits, because a library may lack an item only on WebAssembly.
const PORTABLE_CODES: &str = "E0061 E0106 E0308 E0373 E0381 E0382 E0384 E0499 E0502 E0505 E0506 E0507 E0515 E0594 E0596 E0597 E0716 E0728 E0765";

/// The prefixes of rustc's messages for syntax errors.
const SYNTAX_ERRORS: [&str; 4] =
    ["expected ", "unexpected ", "mismatched closing", "this file contains an unclosed"];

/// Source text that contains one of these strings may compile differently on another platform. Matches inside
/// the strings of `PORTABLE_CODE` do not count.
const PLATFORM_CODE: [&str; 10] =
    ["cfg", "::*", "libc", "nix::", "rustix", "ffi::", "os::", "size_of", "include!", "#[path"];
const PORTABLE_CODE: [&str; 5] = ["cfg(test)", "super::*", "crate::*", "prelude::*", "collections::*"];

/// Whether the compile errors in `messages` would certainly occur on every platform. `directories` hold the
/// sources of the failed build.
pub(super) fn are_certain(messages: &str, directories: &[PathBuf]) -> bool {
    let files = |directory: &PathBuf| with_extension(directory, "rs").unwrap_or_default();
    are_portable_errors(messages)
        && directories.iter().flat_map(files).all(|file| fs::read_to_string(file).is_ok_and(is_portable_code))
}

fn are_portable_errors(messages: &str) -> bool {
    let is_summary =
        |line: &str| line.starts_with("error: could not compile") || line.starts_with("error: aborting");
    let pairs = messages.lines().zip(messages.lines().skip(1).chain([""]));
    let mut errors = pairs.filter(|(line, _)| line.starts_with("error") && !is_summary(line)).peekable();
    errors.peek().is_some()
        && errors.all(|(line, next)| {
            let (kind, text) = line.split_once(": ").unwrap_or_default();
            // Only the workspace's own files have relative paths.
            let is_own =
                next.trim_start().strip_prefix("--> ").is_some_and(|path| Path::new(path).is_relative());
            let is_portable = PORTABLE_CODES.split(' ').any(|code| kind.contains(code))
                || kind == "error" && SYNTAX_ERRORS.iter().any(|start| text.starts_with(start))
                || text.starts_with("cannot find ") && text.ends_with(" in this scope");
            is_own && is_portable
        })
}

fn is_portable_code(text: String) -> bool {
    let text = PORTABLE_CODE.iter().fold(text, |text, harmless| text.replace(harmless, ""));
    !PLATFORM_CODE.iter().any(|code| text.contains(code))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_is_certain_only_if_neither_it_nor_the_code_can_depend_on_the_platform() {
        let typo = "error[E0425]: cannot find value `x` in this scope\n --> main.rs:1:1\n\nerror: could not compile `a`";
        for (messages, code, expected) in [
            (typo, "#[cfg(test)] mod tests { use super::*; }", true),
            (typo, "#[cfg(unix)] let x = 1;", false),
            (typo, "use tokio::net::*;", false),
            (&typo.replace("main.rs", "/registry/lib.rs"), "", false),
            (&typo.replace("this scope", "module `signal`"), "", false),
            ("error: expected `;`, found `x`\n --> main.rs:1:1", "", true),
            ("error: literal out of range for `usize`\n --> main.rs:1:1", "", false),
            ("error: could not compile `a`", "", false),
        ] {
            let root = tempfile::tempdir().unwrap();
            fs::write(root.path().join("main.rs"), code).unwrap();
            assert_eq!(are_certain(messages, &[root.path().to_owned()]), expected, "{messages} {code}");
        }
    }
}
