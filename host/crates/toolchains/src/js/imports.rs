//! Rewrites esbuild's hints about imports that it cannot resolve. The original hints recommend esbuild flags,
//! which a user of `host build` cannot pass.

use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::from_here;

/// If `line` is a hint from esbuild about an unresolved import, returns a hint that the user can act on.
/// `directory` is the directory of the plugin being built.
pub(super) fn advice(line: &str, directory: &Path) -> Option<String> {
    let (before, rest) = line.split_once('"')?;
    let (path, after) = rest.split_once('"')?;
    let advice = match before {
        "  The package " if after.contains("--platform=node") => {
            format!("A plugin has no modules of Node.js. {}.", alternative(path))
        }
        "  You can mark the path " => installation(path, directory),
        _ => return None,
    };
    Some(format!("  {advice}"))
}

fn alternative(module: &str) -> &'static str {
    match module.trim_start_matches("node:").split('/').next().unwrap_or_default() {
        "crypto" => {
            "Remove the import, and use the global `crypto.randomUUID()` or `crypto.getRandomValues()`; \
             for hashes, use a pure JavaScript package"
        }
        "buffer" | "console" | "perf_hooks" | "process" | "url" => {
            "Remove the import: `Buffer`, `console`, `performance`, `process` and `URL` are globals"
        }
        "timers" => "Use the global `setTimeout`, or `sleep` from 'glomers'",
        "fs" => "Use `disk` from 'glomers'",
        "assert" => "Use `always` from 'glomers'",
        "os" => "To identify a node, use `node.id`",
        "dgram" | "http" | "https" | "net" | "readline" => "Use `node.on`, `node.send` and `node.call`",
        _ => "Use a package that also runs in browsers",
    }
}

fn installation(path: &str, directory: &Path) -> String {
    let length = if path.starts_with('@') { 2 } else { 1 };
    let package = path.split('/').take(length).collect::<Vec<_>>().join("/");
    let is_installed = directory.ancestors().any(|above| above.join("node_modules").join(&package).exists());
    if is_installed || package.contains([':', '#']) {
        return "Check the import's path, and that the package runs in browsers.".to_owned();
    }
    match directory.ancestors().find(|above| depends_on(above, &package)) {
        Some(project) => {
            format!(
                "{} lists {package}, which is not installed; run `npm install`.",
                from_here(&project.join("package.json"))
            )
        }
        None => format!(
            "If this is a package, run `npm install {package}`. The path of your own file must start with `./`."
        ),
    }
}

fn depends_on(project: &Path, package: &str) -> bool {
    let text = fs::read(project.join("package.json")).unwrap_or_default();
    let manifest: Value = serde_json::from_slice(&text).unwrap_or_default();
    ["dependencies", "devDependencies"].iter().any(|list| manifest[list].get(package).is_some())
}
