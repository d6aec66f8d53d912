//! Builds for testing have debug assertions and overflow checks, and production builds have neither.

use std::fs;

use glomers_test_support::root;

use super::support::{INIT, host, host_ok};

/// A whole node without the SDK, which would take long to compile twice. It fails in a library when it is initialized.
const PLUGIN: &str = r#"
#[unsafe(export_name = "glomers:node/node@0.1.1#init")]
extern "C" fn init(_: i32, _: i32, _: i32, _: i32, _: i32, _: i32) -> *const u32 {
    static OK: [u32; 3] = [0; 3];
    library::run();
    OK.as_ptr()
}

#[unsafe(export_name = "glomers:node/node@0.1.1#on-message")]
extern "C" fn on_message(_: i32, _: i32, _: i32, _: i64, _: i32, _: i32) {}
"#;

#[test]
#[ignore = "suite: rust"]
fn a_patched_library_fails_its_checks_unless_it_is_built_for_release() {
    let place = tempfile::tempdir().unwrap();
    let (dir, library) = (place.path().join("checked"), place.path().join("library"));
    let contract = fs::read_to_string(root().join("wit/node.wit")).unwrap();
    let (version, items) = contract.split_once("package glomers:node@").unwrap().1.split_once(';').unwrap();
    let world =
        format!("package test:checked; world checked {{ include glomers:node/responder@{version}; }}");
    for (file, text) in [
        (
            dir.join("Cargo.toml"),
            "[package]\nname = 'checked'\nedition = '2024'\n[lib]\ncrate-type = ['cdylib']\npath = 'lib.rs'\n\
             [dependencies]\nlibrary = '1'\n[patch.crates-io]\nlibrary.path = '../library'\n[workspace]",
        ),
        (dir.join("lib.rs"), PLUGIN),
        (dir.join("node.wit"), &format!("{world} package glomers:node@{version} {{ {items} }}")),
        (
            dir.join("build.rs"),
            r#"fn main() { println!("cargo::rustc-link-arg=--component-type=node.wit") }"#,
        ),
        (dir.join(".cargo/config.toml"), "net.offline = true"),
        (dir.join("talk.txt"), INIT),
        (
            library.join("Cargo.toml"),
            "[package]\nname = 'library'\nversion = '1.0.0'\n[lib]\npath = 'lib.rs'",
        ),
    ] {
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, text).unwrap();
    }
    let converse = || host(&dir, &["converse", "talk.txt", "--plugin", "checked"]);
    for (bug, message) in [
        (r#"debug_assert!(false, "a broken invariant")"#, "a broken invariant"),
        ("std::hint::black_box(std::hint::black_box(0u64) - 1)", "attempt to subtract with overflow"),
    ] {
        fs::write(library.join("lib.rs"), format!("pub fn run() {{ {bug}; }}")).unwrap();
        assert!(host_ok(&dir, &["build"]).contains("with debug checks"));
        let checked = converse();
        assert!(String::from_utf8_lossy(&checked.stderr).contains(message), "{checked:?}");
        assert!(!host_ok(&dir, &["build", "--release"]).contains("checks"));
        let released = converse();
        assert!(released.status.success(), "{released:?}");
    }
}
