//! Rewrites esbuild's hints about imports that it cannot resolve. The original hints recommend esbuild flags,
//! which a user of `host build` cannot pass.

/// If `line` is a hint from esbuild about an unresolved import, returns a hint that the user can act on.
pub(super) fn advice(line: &str) -> Option<String> {
    let (before, rest) = line.split_once('"')?;
    let (path, after) = rest.split_once('"')?;
    let advice = match before {
        "  The package " if after.contains("--platform=node") => {
            format!("A plugin has no modules of Node.js. {}.", alternative(path))
        }
        "  You can mark the path " => "Check the import's path: that of your own file must start with `./`. \
             A package needs `npm install`, and must run in browsers."
            .to_owned(),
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
