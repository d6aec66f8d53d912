//! The host for a user without Rust: outside the checkout, with an empty home directory and no Rust on `PATH`.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use glomers_runtime::sandbox::Cache;
use glomers_test_support::host_executable;
use glomers_test_support::process::{Process, output_within};
use glomers_test_support::tools::with_language;
use tempfile::TempDir;

use super::packages::{run, write_script};
use super::support::PATIENCE;

struct User {
    home: TempDir,
    variables: Vec<(&'static str, OsString)>,
}

impl User {
    /// A user who has only these commands, each of which prints a version.
    fn with_commands(commands: &[(&str, &str)]) -> User {
        let home = tempfile::tempdir().unwrap();
        let bin = home.path().join("bin");
        fs::create_dir(&bin).unwrap();
        for (name, version) in commands {
            write_script(&bin.join(name), &format!("echo {name} {version}"));
        }
        User { home, variables: vec![("PATH", bin.into())] }
    }

    /// A user who has this machine's tools, except for Rust. The caches are shared, because filling them takes a minute.
    fn with_real_tools() -> User {
        let home = tempfile::tempdir().unwrap();
        let path = env::var_os("PATH").unwrap();
        let path = env::split_paths(&path).map(|dir| without_rust(dir, &home.path().join("bin")));
        let variables = vec![
            ("PATH", env::join_paths(path).unwrap()),
            ("GLOMERS_TOOLCHAINS", glomers_toolchains::directory().into()),
            ("GLOMERS_CACHE", Cache::for_user().directory().unwrap().into()),
        ];
        User { home, variables }
    }

    fn command(&self, dir: &str, words: &str) -> Command {
        let mut command = Command::new(host_executable());
        command.env_clear().env("HOME", self.home.path()).envs(self.variables.iter().cloned());
        command.args(words.split(' ')).current_dir(self.home.path().join(dir));
        command
    }

    /// Standard output and standard error of a command that must exit with `status`.
    #[track_caller]
    fn host(&self, dir: &str, words: &str, status: i32) -> String {
        let output = output_within(&mut self.command(dir, words), PATIENCE);
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(status), "host {words}: {text}");
        text
    }
}

/// A directory of `PATH`, or if it has Rust, `substitute` with links to its other programs.
fn without_rust(dir: PathBuf, substitute: &Path) -> PathBuf {
    let is_rust = |name: &str| name.starts_with("cargo") || name.starts_with("rust");
    if !["cargo", "rustc", "rustup"].iter().any(|name| dir.join(name).exists()) {
        return dir;
    }
    fs::create_dir_all(substitute).unwrap();
    for entry in fs::read_dir(dir).unwrap().flatten() {
        let link = substitute.join(entry.file_name());
        if !is_rust(&entry.file_name().to_string_lossy()) && !link.is_symlink() {
            std::os::unix::fs::symlink(entry.path(), link).unwrap();
        }
    }
    substitute.to_owned()
}

#[test]
fn new_chooses_an_installed_language() {
    let (go, rust, node, python) =
        (("go", "1.26.3"), ("rustc", "1.95.0"), ("node", "22.0"), ("python3", "3.13"));
    for (commands, plugin, starter, workload) in [
        (&[go, rust, python][..], "Rust", "Go", "Rust"),
        (&[rust, python], "Rust", "Rust", "Rust"),
        (&[go, node, python], "Go", "Go", "Python"),
        (&[node, python], "JavaScript", "JavaScript", "Python"),
        (&[node, python, ("componentize-py", "0.25.1")], "Python", "Python", "Python"),
        (&[], "Rust", "Go", "Rust"),
    ] {
        let user = User::with_commands(commands);
        for (words, expected) in [
            ("new starter/mine --challenge 1", format!("{starter} program")),
            ("new plugin/mine", format!("{plugin} plugin")),
            ("new workload/mine --workload", format!("{workload} workload")),
        ] {
            let printed = user.host(".", words, 0);
            assert!(printed.contains(&format!("created a {expected}")), "{commands:?}: {printed}");
        }
    }
}

#[test]
fn without_rust_a_plugin_has_the_language_of_its_project() {
    let user = User::with_commands(&[("go", "1.26.3"), ("python3", "3.13")]);
    fs::write(user.home.path().join("pyproject.toml"), "").unwrap();
    let printed = user.host(".", "new mine", 0);
    assert!(
        printed.contains("a Python plugin") && printed.contains("toolchains --install python"),
        "{printed}"
    );
}

#[test]
fn go_that_is_too_old_for_plugins_is_enough_for_programs() {
    let user = User::with_commands(&[("go", "1.22.0")]);
    let report = user.host(".", "doctor", 0).split_whitespace().collect::<Vec<_>>().join(" ");
    for expected in ["works programs Go;", "Go plugins need go 1.26 or newer", "Tests can run."] {
        assert!(report.contains(expected), "{report}");
    }
    assert!(!user.host(".", "new --challenge 1", 0).contains("not installed"));

    let user = User::with_commands(&[("go", "1.20.0")]);
    assert!(!user.host(".", "doctor", 0).contains(" programs "));
    assert!(user.host(".", "new --challenge 1", 0).contains("Go programs need go 1.21 or newer"));
}

/// The starter fails challenge 1, so every command has a finding to explain.
fn a_starter_is_graded_hunted_and_reported(language: &str) {
    let mut user = User::with_real_tools();
    if language == "go" {
        user.variables.push(("GOCACHE", run("go", &["env", "GOCACHE"], Path::new("/")).trim_end().into()));
    }
    user.host(".", &format!("new mine --challenge 1 --lang {language}"), 0);
    let table = user.host("mine", "challenges", 1);
    assert!(table.contains("INVALID"), "{table}");
    user.host("mine", "hunt -w echo --program . --node-count 1 --first", 1);
    user.host("mine", "report store/latest", 0);
    assert!(user.home.path().join("mine/store/latest/report.html").is_file());
    let mut dev = Process::start(&mut user.command("mine", "dev 1"));
    while !dev.hear().contains("INVALID") {}
}

#[test]
#[ignore = "suite: go-programs"]
fn go() {
    with_language("go", |language| a_starter_is_graded_hunted_and_reported(language.name));
}

#[test]
#[ignore = "suite: python-programs"]
fn python() {
    with_language("python", |language| a_starter_is_graded_hunted_and_reported(language.name));
}

#[test]
#[ignore = "suite: js-programs"]
fn js() {
    with_language("js", |language| a_starter_is_graded_hunted_and_reported(language.name));
}
