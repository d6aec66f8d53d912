//! Warns if a Python plugin has `on_start` and `on_load` hooks but no `on_init` hook. When such a plugin
//! replaces a running version (a hot swap), `on_start` runs before `on_load` has restored the state. The host
//! cannot change this order, because existing plugins may rely on it. The check reads the source files, so it
//! also warns when the build is cached.

use std::fs;
use std::path::Path;

use glomers_protocol::diagnostics;

use super::inputs::Inputs;
use crate::from_here;
use crate::vendored_sdk::SDK_DIR;

pub(super) fn warn(dir: &Path, inputs: &Inputs) {
    let sdk = dir.join(SDK_DIR);
    if fs::read_to_string(sdk.join("node.py")).is_ok_and(|node| !node.contains("def on_init")) {
        return;
    }
    let is_own = |file: &Path| !file.starts_with(SDK_DIR) && file.extension().is_some_and(|it| it == "py");
    let own = inputs.project.iter().filter(|(file, _)| is_own(file));
    let sources: Vec<_> = own.map(|(file, bytes)| (dir.join(file), String::from_utf8_lossy(bytes))).collect();
    let find = |hook| sources.iter().find_map(|(file, text)| Some((file, registration(text, hook)?)));
    if let (Some((file, line)), Some(_), None) = (find("on_start"), find("on_load"), find("on_init")) {
        diagnostics::note(format_args!(
            "warning: {}:{line}: in a hot swap, this start hook runs before `on_load` and sees no saved state; to run \
             it afterwards, add a `@node.on_init` function, and set any initial values there",
            from_here(file)
        ));
    }
}

/// The number of the first line that registers a hook, with a decorator or a call.
fn registration(source: &str, hook: &str) -> Option<usize> {
    let mut is_in_docstring = false;
    let index = source.lines().position(|line| {
        let was_in_docstring = is_in_docstring;
        is_in_docstring ^= (line.matches("\"\"\"").count() + line.matches("'''").count()) % 2 == 1;
        let code = line.split(['#', '"', '\'']).next().unwrap_or_default().trim();
        !was_in_docstring
            && code
                .split_once(&format!(".{hook}"))
                .is_some_and(|(_, rest)| rest.is_empty() || rest.starts_with('(') && !rest.starts_with("()"))
    })?;
    Some(index + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_code_registers_a_hook() {
        for source in
            ["\r\n@node.on_init  # Why.\r\n", "\"\"\"About.\"\"\"\nglomers.node.on_init(lambda: None)"]
        {
            assert_eq!(registration(source, "on_init"), Some(2), "{source}");
        }
        for source in [
            "# @node.on_init",
            "\"\"\"\n@node.on_init\n\"\"\"",
            "def on_init(x):",
            "self.on_init()",
            "@a.on_initial",
        ] {
            assert_eq!(registration(source, "on_init"), None, "{source}");
        }
    }
}
