//! A test asks the compiler, but leaves alone the components that the user relies on.

use std::fs;

use glomers_test_support::plugins::{component, plugin};
use glomers_test_support::process::output;

use super::Repository;
use super::commands::{TEST, WRONG};
use super::nodes::initialised;

impl Repository {
    fn component(&self) -> Vec<u8> {
        fs::read(self.path("echo/plugins/echo.wasm")).unwrap()
    }

    /// Tests the project with a setting that makes the compiler produce `result`.
    fn test_with_setting(&self, result: impl AsRef<std::ffi::OsStr>) -> (i32, String) {
        let run = output(self.host("echo", &format!("{TEST} --plugin .")).env("SETTING", result));
        (run.status.code().unwrap(), String::from_utf8([run.stderr, run.stdout].concat()).unwrap())
    }
}

#[test]
fn a_setting_changes_the_tested_code_but_not_the_component_of_a_watching_node() {
    let repository = Repository::built("echo");
    let before = repository.component();
    let node = initialised(&mut repository.host("echo", "--plugin echo --watch"));
    let (status, text) = repository.test_with_setting(plugin(WRONG));
    assert!(
        status == 1 && text.contains("which a node is watching") && repository.component() == before,
        "{text}"
    );
    let (status, text) = repository.run("echo", "shrink store/latest");
    assert!(status == 0 && !text.contains("different version"), "{text}");

    repository.save("broadcast");
    repository.test_with_setting("");
    let edited = repository.component();
    assert!(edited != before, "an edit must reach the node");
    node.finish();
    repository.test_with_setting(plugin(WRONG));
    assert!(repository.component() != edited);
}

#[test]
fn a_setting_that_breaks_the_build_fails_the_test() {
    let (status, text) = Repository::built("echo").test_with_setting("missing");
    assert!(status == 254 && text.contains("error: unknown"), "{text}");
}

#[test]
fn a_component_that_was_copied_in_stays_but_is_not_tested_in_place_of_the_sources() {
    let repository = Repository::built(WRONG);
    fs::copy(plugin("echo"), repository.path("echo/plugins/echo.wasm")).unwrap();
    for value in ["echo", "."] {
        let (status, text) = repository.run("echo", &format!("{TEST} --plugin {value}"));
        assert!(
            status == 1 && text.contains("was copied in") && repository.component() == component("echo"),
            "{text}"
        );
    }
    repository.save("broadcast");
    repository.backdate();
    assert_eq!(repository.run("echo", &format!("{TEST} --plugin echo")).0, 1);
}

#[test]
fn a_release_build_stays_until_an_edit() {
    let repository = Repository::new("echo");
    // The tests' plugins are drafts.
    let mut wasm = component("echo");
    let mut mark = Vec::new();
    glomers_runtime::guest::draft::mark(&mut mark);
    assert_eq!(wasm.split_off(wasm.len() - mark.len()), mark);
    fs::write(repository.path("plain.wasm"), &wasm).unwrap();
    repository.write("echo/src/lib.rs", "../plain.wasm\n");
    repository.run("echo", "build --release");
    for (source, is_kept) in [("../plain.wasm\n", true), ("../plain.wasm\n// An edit.\n", false)] {
        repository.write("echo/src/lib.rs", source);
        let (status, text) = repository.test_with_setting("");
        assert!(
            status == 0 && !text.contains("differs") && (repository.component() == wasm) == is_kept,
            "{text}"
        );
    }
}
