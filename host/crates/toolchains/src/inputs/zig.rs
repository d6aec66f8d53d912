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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::write;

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
