//! Cargo's output reaches the user in time and as plain text, and no work is done twice.

use std::fs;

use glomers_test_support::process::Process;

use super::hear;
use super::project::Project;
use crate::support::new_project;

/// A plugin with a type error, and with an empty stand-in for the SDK.
fn broken_plugin() -> Project {
    let manifest = "[package]\nname = 'node'\nedition = '2024'\n[lib]\ncrate-type = ['cdylib']\n\
                    [dependencies]\nguest-sdk.path = 'guest-sdk'\n[workspace]";
    Project::with(&[
        ("Cargo.toml", manifest),
        ("src/lib.rs", "pub const X: u32 = true;"),
        ("guest-sdk/Cargo.toml", "[package]\nname = 'guest-sdk'\nedition = '2024'"),
        ("guest-sdk/src/lib.rs", ""),
        ("guest-sdk/checksums.txt", ""),
    ])
}

#[test]
fn a_wait_and_an_error_are_shown_while_cargo_runs_and_without_colours() {
    let projects = [broken_plugin(), broken_plugin()];
    let script = r#"if [ "$1" = build ]; then
        printf '\033[1m    Blocking\033[0m waiting for file lock on build directory\n' >&2
        while [ -e ../blocked ]; do sleep 0.1; done
        printf '   Compiling node\n\033[91merror\033[0m: wrong\n' >&2
        while [ -e ../running ]; do sleep 0.1; done
        exit 101
    fi"#;
    let [mut build, mut dev] =
        [(&projects[0], "build"), (&projects[1], "dev -w echo")].map(|(project, words)| {
            project.wrap("cargo", script);
            ["../blocked", "../running"].iter().for_each(|name| project.write(name, ""));
            Process::start(&mut project.host(words))
        });
    let remove = |name| projects.iter().for_each(|project| fs::remove_file(project.path(name)).unwrap());
    build.expect_logged("Blocking waiting for file lock");
    hear(&mut dev, "Blocking waiting for file lock");
    remove("../blocked");
    build.expect_logged("error: wrong");
    remove("../running");
    assert_eq!(hear(&mut dev, "wrong"), "error: wrong");
    assert!(!build.wait().stderr.contains("Compiling"));
}

#[test]
fn a_programs_error_is_shown_before_a_native_build() {
    let project = Project::with(&[("main.rs", "fn main() { 1u8.missing() }"), ("../hold", "")]);
    project.wrap("rustc", r#"case "$*" in *--emit=metadata) while [ -e ../hold ]; do sleep 0.1; done; esac"#);
    let mut test = Process::start(&mut project.host("test --program main.rs"));
    test.expect_logged("no method named `missing`");
    fs::remove_file(project.path("../hold")).unwrap();
    assert!(test.wait().stderr.contains("does not compile"));
    assert_eq!(project.calls("--emit=metadata"), 1);
}

#[test]
#[ignore = "suite: rust"]
fn build_and_dev_share_their_dependencies() {
    let project = broken_plugin();
    project.wrap("rustc", "");
    let start = |words| Process::start(project.host(words).env("RUSTC", project.path("../bin/rustc")));
    assert!(start("build").wait().stderr.contains("error[E0308]: mismatched types"));
    assert_eq!(project.calls("guest_sdk"), 1);
    hear(&mut start("dev -w echo"), "error[E0308]: mismatched types");
    assert_eq!(project.calls("guest_sdk"), 0);
    start("build").wait();
    assert_eq!(project.calls("guest_sdk"), 0);
}

#[test]
#[ignore = "suite: rust"]
fn projects_of_one_name_that_share_a_directory_of_cargo_get_their_own_plugins() {
    twins_get_their_own_plugins(["CARGO_TARGET_DIR", "CARGO_BUILD_BUILD_DIR"]);
    twins_get_their_own_plugins(["CARGO_BUILD_BUILD_DIR", "CARGO_TARGET_DIR"]);
}

/// The two variables name a directory that the projects share, and one that each has for itself.
fn twins_get_their_own_plugins([shared, own]: [&str; 2]) {
    // Both exist before the first build, so that Cargo finds no file newer than its output.
    let projects = ["the first twin", "the second twin"].map(|text| {
        let place = tempfile::tempdir().unwrap();
        let source = new_project(place.path(), "twin", "rust").join("src/lib.rs");
        let template = fs::read_to_string(&source).unwrap();
        fs::write(
            source,
            template + &format!("#[unsafe(link_section = \"{text}\")] static MARK: [u8; 1] = [0];"),
        )
        .unwrap();
        (place, text)
    });
    for (place, text) in &projects {
        let mut build = std::process::Command::new(glomers_test_support::host_executable());
        build.arg("build").current_dir(place.path().join("twin"));
        build.env(shared, glomers_test_support::cargo_directory::of_test());
        build.envs((own == "CARGO_TARGET_DIR").then(|| (own, place.path().join("target"))));
        assert!(build.status().unwrap().success());
        let wasm = fs::read(place.path().join("twin/plugins/twin.wasm")).unwrap();
        assert!(memchr::memmem::find(&wasm, text.as_bytes()).is_some(), "{text}");
    }
}
