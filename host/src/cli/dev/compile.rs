//! Compiles a plugin for `host dev`. It captures the compiler's output, and shows only the first error.

use std::env;
use std::io::IsTerminal;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result};
use glomers_protocol::HOST;

/// The maximum number of lines shown for a compiler error.
const MAX_LINES: usize = 20;

/// Compiles the plugin in `dir`. The inner error is the compiler's first diagnostic; the outer one means that
/// the build could not start.
pub(super) fn compile(dir: &Path) -> Result<Result<(), String>> {
    let mut build = Command::new(env::current_exe()?);
    #[cfg(unix)]
    std::os::unix::process::CommandExt::arg0(&mut build, HOST.as_str());
    build.arg("build").arg("--draft").arg(dir).env("CARGO_TERM_QUIET", "true");
    if std::io::stdout().is_terminal() && env::var_os("NO_COLOR").is_none() {
        build.env("CARGO_TERM_COLOR", "always");
    }
    let output = build.stdin(Stdio::null()).output().context("cannot start the build")?;
    Ok(match output.status.success() {
        true => Ok(()),
        false => Err(first_error(&String::from_utf8_lossy(&output.stderr))),
    })
}

/// Extracts the first error from a compiler's output, up to the next empty line or the next error.
pub(super) fn first_error(output: &str) -> String {
    let prefix = format!("{HOST}: ");
    let mut lines: Vec<&str> = output.trim_end().trim_start_matches('\n').lines().collect();
    if lines.len() > 1 {
        // Drop the host's final "does not compile" line, since the caller prints its own.
        lines.pop_if(|line| line.starts_with(&prefix));
    }
    let plain: Vec<String> =
        lines.iter().map(|line| anstream::adapter::strip_str(line).to_string()).collect();
    let is_python = |line: &String| line.starts_with("Traceback ") || line.starts_with("  File \"");
    if let Some(begin) = plain.iter().position(is_python) {
        // Keep the end of a Python traceback, because the error message comes last.
        return lines[begin.max(lines.len().saturating_sub(MAX_LINES))..].join("\n");
    }
    let is_error = |line: &String| {
        line.starts_with("error") || [" error: ", "[ERROR]", "Error: "].iter().any(|mark| line.contains(mark))
    };
    // Go's diagnostics lack the word "error", so recognize them by their line number.
    let names_place = |line: &String| line.split(':').skip(1).any(|part| part.parse::<u32>().is_ok());
    let begin = plain.iter().position(is_error).or_else(|| plain.iter().position(names_place)).unwrap_or(0);
    let length = plain[begin..].iter().skip(1).position(|line| line.is_empty() || is_error(line));
    let end = length.map_or(lines.len(), |length| begin + 1 + length).min(begin + MAX_LINES);
    lines[begin..end].join("\n").trim_start_matches(&prefix).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_many_errors_the_first_is_shown_whole() {
        let rust = "warning: unused: `error`\n --> src/lib.rs:1:1\n\nerror[E0425]: cannot find value `x`\n --> src/lib.rs:3:5\n  |\n\n\
                    error: aborting due to 1 previous error\n\nhost: parrot does not compile";
        assert_eq!(first_error(rust), "error[E0425]: cannot find value `x`\n --> src/lib.rs:3:5\n  |");
        let c = "plugin.c:9:5: error: use of undeclared identifier 'x'\n    x = 1;\n    ^\nplugin.c:10:5: error: and another\n";
        assert_eq!(
            first_error(c),
            "plugin.c:9:5: error: use of undeclared identifier 'x'\n    x = 1;\n    ^"
        );
        let run_round =
            "# parrot\n./plugin.go:12:3: undefined: x\nhost: parrot does not compile; fix the errors above\n";
        assert_eq!(first_error(run_round), "./plugin.go:12:3: undefined: x");
        let missing = "host: C plugins need zig, which is not installed; run `host toolchains --install c`\n";
        assert!(first_error(missing).starts_with("C plugins need zig"));
        let python = "Traceback (most recent call last):\n  File \"plugin.py\", line 3\n    def f()\n           ^\nSyntaxError: expected ':'";
        let output = format!("{python}\nhost: parrot does not compile; fix the errors above\n");
        assert_eq!(first_error(&output), python);
        let (_, without_frames) = python.split_once('\n').unwrap();
        assert_eq!(first_error(&format!("{without_frames}\nhost: parrot does not compile")), without_frames);
        assert_eq!(first_error(""), "");
    }
}
