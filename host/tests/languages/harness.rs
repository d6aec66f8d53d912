//! The harness itself: a test has the tools that it declares and no others, whatever the machine has installed.

use std::path::Path;
use std::process::Command;
use std::{fs, panic};

use glomers_test_support::tools::{self, with_language};
use glomers_test_support::{cargo_directory, root, tier};
use glomers_toolchains::{LANGUAGES, Language, has_program};

use super::support::{guest, host};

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
#[ignore = "suite: go js"]
fn a_declaration_adds_only_its_own_language_and_ends_with_its_check() {
    for (name, usable) in [("go", &["rust", "go"][..]), ("js", &["rust", "js"])] {
        with_language(name, |_| {
            assert_eq!(usable_languages(), usable);
            assert!(host(root(), &["toolchains", name]).status.success());
        });
        assert_eq!(usable_languages(), ["rust"]);
    }
}

#[test]
#[ignore = "suite: processes"]
fn a_program_is_on_the_path_only_during_its_check() {
    let mut was_found = false;
    tools::with_python(|| was_found = has_program("python3"));
    assert_eq!((was_found, has_program("python3")), (tools::is_own_process(), false));
}

#[test]
fn a_shared_plugin_needs_a_declaration_too() {
    assert!(panic_message(|| drop(guest("lang/echo-go"))).contains(r#"needs `with_language("go""#));
}

#[test]
#[ignore = "suite: processes"]
fn a_failure_after_a_declaration_fails_the_test() {
    let failing_test =
        || tools::with_program("sh", &["-c", ":"], "install a shell", || panic!("it fails here"));
    if tools::is_own_process() {
        return failing_test();
    }
    assert!(panic_message(failing_test).contains("it fails here"));
}

#[test]
fn a_test_of_the_first_tier_cannot_declare_a_tool() {
    assert!(
        panic_message(|| with_language("go", |_| ())).contains(r#"mark it with #[ignore = "suite: go"]"#)
    );
    assert!(panic_message(|| tools::with_python(|| ())).contains("this test needs python3; mark it"));
    assert!(panic_message(|| tools::with_nats(drop)).contains("this test needs the NATS server; mark it"));
}

#[test]
#[ignore = "suite: processes"]
fn a_test_cannot_declare_a_language_outside_its_suites() {
    assert!(
        panic_message(|| with_language("zig", |_| ())).contains(r#"mark it with #[ignore = "suite: zig"]"#)
    );
}

#[test]
#[ignore = "suite: processes"]
fn a_missing_tool_fails_the_test() {
    let declare = || tools::with_program("no-such-program", &["--version"], "install it", || ());
    if tools::is_own_process() {
        return declare();
    }
    assert!(panic_message(declare).contains("`no-such-program --version` does not work; install it"));
}

#[test]
fn a_cargo_directory_has_one_holder_and_is_reused_after_it() {
    let place = tempfile::tempdir().unwrap();
    let claim = || cargo_directory::claim(place.path());
    let claims: Vec<_> = std::iter::from_fn(claim).take(5).collect();
    let names: Vec<_> = claims.iter().map(|(directory, _)| directory.file_name().unwrap()).collect();
    assert_eq!(names, ["projects", "projects-1", "projects-2", "projects-3"]);
    // Closing the file would not be enough while another test's child process is starting.
    claims[1].1.unlock().unwrap();
    assert_eq!(claim().unwrap().0, claims[1].0);
}

/// Runs `cargo` with a subcommand in an empty crate, both from `PATH` and as the host finds it. Returns the errors.
fn cargo_errors(subcommand: &str) -> [Option<String>; 2] {
    let place = tempfile::tempdir().unwrap();
    fs::write(
        place.path().join("Cargo.toml"),
        "[package]\nname = 'a'\nedition = '2024'\n[lib]\npath = 'a.rs'",
    )
    .unwrap();
    fs::write(place.path().join("a.rs"), "").unwrap();
    ["cargo".into(), std::env::var_os("CARGO").unwrap()].map(|cargo| {
        let output = Command::new(cargo)
            .arg(subcommand)
            .current_dir(&place)
            .env("CARGO_TARGET_DIR", "target")
            .output()
            .unwrap();
        (!output.status.success()).then(|| String::from_utf8_lossy(&output.stderr).into_owned())
    })
}

#[test]
fn only_the_second_tier_can_compile_with_cargo() {
    with_language("rust", |_| {
        assert_eq!(cargo_errors("locate-project"), [None, None]);
        for error in cargo_errors("check") {
            let is_refused = error.as_ref().map(|error| error.contains("cannot compile with Cargo"));
            assert_eq!(is_refused, (!tier::runs_second_tier()).then_some(true), "{error:?}");
        }
    });
}

#[test]
fn a_listed_test_can_compile_with_cargo() {
    with_language("rust", |_| assert_eq!(cargo_errors("check"), [None, None]));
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
        assert!(is_exempt || text.contains("prepare_process!()"), "{}", target.display());
    }
}
