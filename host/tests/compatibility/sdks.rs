//! A released project with a start hook builds on its own copy of the SDK and on today's, and the two builds swap for each other.

use std::fs;
use std::process::Command;

use glomers_test_support::tools::with_language;

use super::fixtures::Fixtures;
use super::outages::{assert_registered_once, assert_swaps_in_outage};

/// Builds a project as the plugin of the same name.
fn build(fixtures: &Fixtures, project: &str) {
    fixtures.run(&format!("build --draft {project}"), 0);
    let built = glomers_toolchains::component_of(&fixtures.path(project)).unwrap();
    fs::rename(built, fixtures.path(&format!("plugins/{project}.wasm"))).unwrap();
}

/// Calls `check` with the released project in the directory `released`.
fn with_project(language: &str, check: impl Fn(&Fixtures)) {
    with_language(language, |_| {
        let (fixtures, archive) = (Fixtures::of("e0fd5571"), format!("projects/{language}.tar"));
        let status = Command::new("tar").args(["-xmf", &archive]).current_dir(fixtures.path("")).status();
        assert!(status.unwrap().success(), "{archive}");
        check(&fixtures);
    });
}

fn assert_swaps(language: &str, source: &str) {
    with_project(language, |fixtures| {
        fixtures.run(&format!("new current --lang {language}"), 0);
        fs::copy(fixtures.path("released").join(source), fixtures.path("current").join(source)).unwrap();
        build(fixtures, "released");
        build(fixtures, "current");
        let (released, current) = ("plugins/released.wasm", "plugins/current.wasm");
        for (from, to) in [(released, released), (released, current), (current, released)] {
            assert_swaps_in_outage(fixtures, from, to, "");
            let log = fixtures.read("store/latest/node-logs/n0.log");
            assert!(!log.contains("and rebuild it"), "{log}");
        }
    });
}

#[test]
#[ignore = "suite: js"]
fn a_javascript_plugin_whose_init_polls_and_writes_swaps() {
    with_project("js", |fixtures| {
        fs::write(fixtures.path("released/plugin.js"), include_str!("sources/poller.js")).unwrap();
        build(fixtures, "released");
        assert_swaps_in_outage(fixtures, "plugins/released.wasm", "plugins/released.wasm", "");
        assert_registered_once(fixtures);
    });
}

#[test]
#[ignore = "suite: c"]
fn a_c_project_swaps() {
    assert_swaps("c", "plugin.c");
}

#[test]
#[ignore = "suite: cpp"]
fn a_cpp_project_swaps() {
    assert_swaps("cpp", "plugin.cpp");
}

#[test]
#[ignore = "suite: zig"]
fn a_zig_project_swaps() {
    assert_swaps("zig", "plugin.zig");
}

#[test]
#[ignore = "suite: go"]
fn a_go_project_swaps() {
    assert_swaps("go", "plugin.go");
}

#[test]
#[ignore = "suite: js"]
fn a_javascript_project_swaps() {
    assert_swaps("js", "plugin.js");
}

#[test]
#[ignore = "suite: python"]
fn a_python_project_swaps() {
    assert_swaps("python", "plugin.py");
}
