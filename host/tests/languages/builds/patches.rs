//! A build with a changed or untested tool warns once, and names what is lost.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use glomers_test_support::process::output_within;
use glomers_test_support::tools::with_language;

use super::project::Project;
use crate::support::{PATIENCE, call, new_project};

fn template(language: &str) -> Project {
    let project = Project::with(&[]);
    new_project(project.path("").parent().unwrap(), "node", language);
    project
}

/// The exit status and the lines on standard error of a command that finds its tools only in `PATH`.
fn run(project: &Project, words: &str) -> (bool, Vec<String>) {
    let output =
        output_within(project.host(words).env("GLOMERS_TOOLCHAINS", project.path("../none")), PATIENCE);
    (output.status.success(), String::from_utf8(output.stderr).unwrap().lines().map(str::to_owned).collect())
}

/// Builds the plugin twice in one command, which must print one line with all of `parts`.
fn assert_warns(project: &Project, parts: &[&str]) {
    let (is_built, lines) = run(project, "build . .");
    assert!(is_built && lines.len() == 1 && parts.iter().all(|part| lines[0].contains(part)), "{lines:?}");
}

/// Returns the lines that name `version`, when `tool` reports it. Its other calls run `script`, which must be
/// empty or fail. The installed tool is hidden, because the host would prefer it.
fn warnings_with_version(
    project: &Project,
    tool: &str,
    version: &str,
    script: &str,
    words: &str,
) -> Vec<String> {
    project.wrap(tool, &format!("case $1 in *version) echo {version}; exit; esac\n{script}"));
    let mut host = project.host(words);
    host.env("GLOMERS_TOOLCHAINS", project.path("../none")).env("PATH", project.path("../bin"));
    let output = output_within(&mut host, PATIENCE);
    let text = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.success(), script.is_empty(), "{text}");
    text.lines().filter(|line| line.contains(version.trim_start_matches("go"))).map(str::to_owned).collect()
}

#[test]
#[ignore = "suite: go"]
fn an_unknown_go_gets_no_links_into_its_runtime() {
    with_language("go", |_| {
        let project = template("go");
        let has_links = || {
            let wasm = fs::read(project.path("plugins/node.wasm")).unwrap();
            String::from_utf8_lossy(&wasm).contains("runtime_known.go")
        };
        assert_eq!(run(&project, "build"), (true, vec![]));
        assert!(has_links());
        let warnings = warnings_with_version(&project, "go", "go1.99.0", "", "build . .");
        let losses = ["untested", "signal.Notify", "monotonic clock", "optimizes"];
        assert!(warnings.len() == 1 && losses.iter().all(|it| warnings[0].contains(it)), "{warnings:?}");
        assert!(!has_links());
    });
}

#[test]
#[ignore = "suite: go"]
fn changed_timers_in_go_are_reported() {
    with_language("go", |_| {
        let project = template("go");
        let output = call("go", &project.path(""), &["env", "GOROOT"]);
        let (real, copy) =
            (Path::new(str::from_utf8(&output.stdout).unwrap().trim()), project.path("../goroot"));
        let text = fs::read_to_string(real.join("src/runtime/time.go")).unwrap();
        project.write("../goroot/src/runtime/time.go", &text.replacen("t.when > now {", "now < t.when {", 1));
        for directory in ["", "src", "src/runtime"] {
            for entry in fs::read_dir(real.join(directory)).unwrap().flatten() {
                let link = copy.join(directory).join(entry.file_name());
                if !link.exists() {
                    symlink(entry.path(), link).unwrap();
                }
            }
        }
        project.wrap("go", &format!("export GOROOT='{}'", copy.display()));
        assert_warns(&project, &["do not all fit go", "monotonic clock"]);
    });
}

#[test]
#[ignore = "suite: js"]
fn changed_helpers_of_esbuild_are_refused_even_for_a_cached_build() {
    with_language("js", |_| {
        let project = template("js");
        project.write("plugin.js", "globalThis.kept = [async function* () {}, async () => {}];");
        assert_eq!(run(&project, "build"), (true, vec![]));
        let script = r#"if [ "$1" = --bundle ]; then
            esbuild "$@" && cd build/host-scratch || exit
            sed 's/=== "return" ?/== "return" ?/; s/__this/self/g' _bundle.js >changed
            exec cp changed _bundle.js
        fi"#;
        project.wrap("esbuild", script);
        for _ in 0..2 {
            let (is_built, lines) = run(&project, "build");
            assert!(!is_built && lines.concat().contains("`finally`"), "{lines:?}");
        }
    });
}

/// The warning precedes the first real call, so a tool that only reports its version is enough.
#[test]
fn an_untested_tool_is_named_even_if_the_build_fails() {
    for (language, tool, loss) in [
        ("python", "componentize-py", "every edit needs a full build"),
        ("js", "componentize-qjs", "objects; every edit needs a full build"),
        ("zig", "zig", "may not compile"),
        ("c", "zig", "may not compile"),
    ] {
        let project = template(language);
        project.write("../bin/package.json", r#"{"name": "componentize-qjs", "version": "99.0.0"}"#);
        project.wrap("esbuild", r#"[ "$1" = --version ] && echo 1.0.0; exit"#);
        let warnings = warnings_with_version(&project, tool, "99.0.0", "exit 1", "build");
        assert!(warnings.len() == 1 && warnings[0].contains(loss), "{language}: {warnings:?}");
    }
}

#[test]
#[ignore = "suite: rust-programs"]
fn an_untested_rust_is_reported_for_a_program() {
    let project = Project::with(&[("main.rs", "fn main() {}")]);
    assert!(!project.run("--program main.rs").contains("untested"));
    project.wrap("rustc", r#"[ "$1" = --version ] && echo rustc 1.999.0 && exit"#);
    let text = project.run("--program main.rs");
    assert_eq!(text.matches("Rust 1.999.0 is untested").count(), 1, "{text}");
}
