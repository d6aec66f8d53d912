//! Decides whether a source file can use a precompiled header. The compiler reads a precompiled header before
//! the file's first line, so a macro that the file defines before its `#include` would not affect the header.

use std::fs;
use std::path::Path;

/// The maximum depth of nested `#include`s to follow. The limit prevents an endless loop on cyclic includes.
const MAX_DEPTH: usize = 8;

/// Whether `file` includes the SDK's `header`, directly or indirectly, before any code or macro definition
/// that could change how the header compiles.
pub(super) fn starts_with(file: &Path, sdk: &Path, header: &str) -> bool {
    let follow = |file: &Path| {
        let text = fs::read_to_string(file).ok()?;
        let name = first_include(&text)?;
        [file.parent()?.join(name), sdk.join(name)].into_iter().find(|path| path.is_file())
    };
    std::iter::successors(follow(file), |file| follow(file))
        .take(MAX_DEPTH)
        .any(|file| file == sdk.join(header))
}

/// Returns the name in the first `#include` of a non-standard header in `text`. Returns `None` if anything
/// other than comments, include guards and standard includes comes before it.
fn first_include(mut text: &str) -> Option<&str> {
    loop {
        text = text.trim_start();
        if let Some(comment) = text.strip_prefix("/*") {
            text = comment.split_once("*/")?.1;
            continue;
        }
        let (line, rest) = text.split_once('\n')?;
        text = rest;
        if line.starts_with("//") {
            continue;
        }
        let mut words = line.split_whitespace();
        match (words.next()?, words.next()?) {
            ("#include", name) if name.starts_with('"') || name.ends_with(".hpp>") => {
                return Some(name.trim_matches(['"', '<', '>']));
            }
            ("#include", name) if name.starts_with('<') => {}
            ("#pragma", "once") => {}
            ("#ifndef" | "#define", name) if name.ends_with("_H") || name.ends_with("_HPP") => {}
            _ => return None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{files, vendored_sdk};

    #[test]
    fn only_comments_guards_and_standard_headers_may_precede_the_header() {
        let place = tempfile::tempdir().unwrap();
        let sdk = place.path().join("glomers");
        for file in vendored_sdk::embedded(&["cpp"]).unwrap() {
            files::write(&sdk.join(file.path), file.text.as_bytes()).unwrap();
        }
        let write = |name: &str, text: &str| fs::write(place.path().join(name), text).unwrap();
        write("node.hpp", "#ifndef NODE_HPP\n#define NODE_HPP\n#include <disk.hpp>\n#endif\n");
        write("config.h", "#define NDEBUG\n");
        write("cycle.h", "#pragma once\n#include \"cycle.h\"\n");
        for (before, expected) in [
            ("", true),
            ("/* a\n#define A\n*/ // b\r\n#include <set>", true),
            ("#include \"node.hpp\"", true),
            ("#include \"glomers/migrate.hpp\"", true),
            ("/* a */ #define NDEBUG", false),
            ("#include \"config.h\"", false),
            ("#include \"cycle.h\"", false),
            ("#include <nlohmann/json.hpp>", false),
            ("#if 0", false),
            ("int limit;", false),
        ] {
            write("plugin.cpp", &format!("{before}\n#include \"glomers.hpp\"\n"));
            assert_eq!(
                starts_with(&place.path().join("plugin.cpp"), &sdk, "json_library.hpp"),
                expected,
                "{before}"
            );
        }
    }
}
