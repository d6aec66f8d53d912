//! The harness itself: a test has the tools that it declares and no others, whatever the machine has installed.

use std::path::Path;
use std::process::Command;
use std::{fs, panic};

use glomers_toolchains::{LANGUAGES, Language, has_program};

use super::support::{guest, host, root, when_installed};
use super::tools;

fn is_usable(language: &Language) -> bool {
    language.tools.iter().all(|tool| tool.find().is_some())
}

fn usable_languages() -> Vec<&'static str> {
    LANGUAGES.iter().filter(|language| is_usable(language)).map(|language| language.name).collect()
}

fn panic_message(action: impl FnOnce() + panic::UnwindSafe) -> String {
    *panic::catch_unwind(action).expect_err("it panics").downcast().expect("the message is formatted")
}

#[test]
fn a_test_without_a_declaration_finds_only_rust() {
    assert_eq!(usable_languages(), ["rust"]);
    for name in ["asc", "chromium", "curl", "go", "nats-server", "node", "npm", "python3"] {
        assert!(!has_program(name) && Command::new(name).arg("--version").output().is_err(), "{name}");
    }
    let program = root().join("host/tests/programs/go");
    let output = host(tempfile::tempdir().unwrap().path(), &["test", "--program", program.to_str().unwrap()]);
    assert!(String::from_utf8_lossy(&output.stderr).contains("which is not installed"), "{output:?}");
}

#[test]
fn a_declaration_adds_only_its_own_language_and_ends_with_its_check() {
    for (name, usable) in [("go", &["rust", "go"][..]), ("js", &["rust", "js"])] {
        when_installed(name, |_| {
            assert_eq!(usable_languages(), usable);
            assert!(host(root(), &["toolchains", name]).status.success());
        });
        assert_eq!(usable_languages(), ["rust"]);
    }
}

#[test]
fn a_shared_plugin_needs_a_declaration_too() {
    assert!(panic_message(|| drop(guest("lang/echo-go"))).contains(r#"needs `when_installed("go""#));
}

#[test]
fn a_failure_after_a_declaration_fails_the_test() {
    let failing_test = || assert!(!tools::program("sh", &["-c", ":"], "install a shell"), "it fails here");
    if tools::is_own_process() {
        return failing_test();
    }
    assert!(panic_message(failing_test).contains("it fails here"));
}

#[test]
fn every_test_target_that_starts_programs_hides_the_tools() {
    let without_programs = ["bindings.rs", "vectors.rs"];
    let entries = fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests")).unwrap();
    let paths = entries.map(|entry| entry.unwrap().path());
    let targets = paths.map(|path| if path.is_dir() { path.join("main.rs") } else { path });
    for target in targets.filter(|path| path.is_file() && path.extension() == Some("rs".as_ref())) {
        let text = fs::read_to_string(&target).unwrap();
        let is_exempt =
            without_programs.iter().any(|name| target.ends_with(name)) && !text.contains("Command");
        assert!(is_exempt || text.contains("support/environment.rs"), "{}", target.display());
    }
}
