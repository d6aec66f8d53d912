//! Running `host`, and leaving out what cannot be run here.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::Duration;

use glomers_toolchains::{LANGUAGES, Language};

use super::environment::once;
use super::process::output_within;
use super::tools;

/// Long enough for a loaded machine to compile a new project with all its crates.
pub const PATIENCE: Duration = Duration::from_secs(20 * 60);

/// How a conversation begins: one node starts.
pub const INIT: &str = r#"> {"src":"c1","dest":"n1","body":{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1"]}}
< {"src":"n1","dest":"c1","body":{"type":"init_ok","in_reply_to":1}}
"#;

/// Lists in lists.
pub fn nested(depth: usize) -> String {
    "[".repeat(depth) + &"]".repeat(depth)
}

/// The workspace.
pub fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the workspace")
}

/// A plugin of the tree, such as `lang/echo-c`. It is compiled once for all tests: in most languages that takes seconds.
pub fn guest(name: &str) -> PathBuf {
    let source = root().join("plugins").join(name);
    let language = Language::marked(&source).unwrap_or_else(|| panic!("{name} is not a plugin")).name;
    assert!(tools::is_declared(language), "{name} needs `when_installed({language:?}, ...)`");
    let build = || {
        let place = Path::new(env!("CARGO_TARGET_TMPDIR")).join("guests");
        let built = glomers_toolchains::one(&source, Some(&place));
        built.unwrap_or_else(|error| panic!("{error:#}")).wasm.display().to_string()
    };
    once::per_run(name, build).into()
}

/// The g-counter of a language, likewise.
pub fn g_counter(language: &str) -> PathBuf {
    guest(&format!("lang/g-counter-{language}"))
}

/// A call of a program in a directory. What cargo compiles there for new projects is kept from one run to the next.
pub fn call(program: &str, dir: &Path, words: &[&str]) -> Output {
    let mut command = Command::new(program);
    command.args(words).current_dir(dir);
    command.env("CARGO_TARGET_DIR", Path::new(env!("CARGO_TARGET_TMPDIR")).join("projects"));
    output_within(&mut command, PATIENCE)
}

/// A call of `host` in a directory.
pub fn host(dir: &Path, words: &[&str]) -> Output {
    call(env!("CARGO_BIN_EXE_host"), dir, words)
}

/// The same; it must succeed. Returns standard output.
pub fn host_ok(dir: &Path, words: &[&str]) -> String {
    let output = host(dir, words);
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "host {words:?}\n{stdout}\n{}", String::from_utf8_lossy(&output.stderr));
    stdout
}

/// A new project, by `host new`. Returns its directory.
pub fn new_project(place: &Path, name: &str, language: &str) -> PathBuf {
    host_ok(place, &["new", name, "--lang", language]);
    place.join(name)
}

/// Runs a check with the tools of a language. If they are not installed, the check is skipped, or fails under CI.
pub fn when_installed(language: &str, check: impl FnOnce(&'static Language)) {
    tools::with_language(language, check);
}

/// Every language has to be in the list.
pub fn assert_known(tested: &[&str]) {
    let known: Vec<_> = LANGUAGES.iter().map(|language| language.name).collect();
    assert_eq!(tested, known);
}
