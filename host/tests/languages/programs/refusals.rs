//! Programs that cannot be simulated, and programs given where a plugin belongs. Each message must lead to a command that works.

use std::path::Path;

use glomers_test_support::tools::with_language;

use super::{Session, source};

fn command(session: &Session, text: &str) -> std::path::PathBuf {
    let path = session.path().join("node.wasm");
    std::fs::write(&path, wat::parse_str(text).unwrap()).unwrap();
    path
}

#[test]
fn a_program_given_as_a_plugin_or_a_binary_points_to_the_right_flag() {
    let session = Session::new();
    let wasm = command(&session, r#"(module (func (export "_start")))"#);
    for (status, words, program) in [
        (254, "test -w echo --bin {}", &wasm),
        (254, "test -w echo --plugin {}", &wasm),
        (254, "test -w echo --plugin {}", &source("go")),
        (1, "build {}", &source("go")),
        (1, "build {}", &source("rust")),
    ] {
        let text = session.expect(status, words, program);
        assert!(text.contains("--program"), "{words}: {text}");
    }
}

#[test]
fn a_module_that_is_no_wasi_command_is_refused_with_the_reason() {
    let session = Session::new();
    for (text, reason) in [
        ("(component)", "pass it to --plugin"),
        ("(module)", "does not export `_start`"),
        (r#"(module (import "env" "alert" (func)) (func (export "_start")))"#, r#""alert" from "env""#),
    ] {
        let said = session.expect(254, "test -w echo --program {}", &command(&session, text));
        assert!(said.contains(reason), "{said}");
    }
}

#[test]
fn a_flood_of_output_ends_at_the_limit() {
    let session = Session::new();
    let flood = r#"(module
        (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
        (memory (export "memory") 17) (data (i32.const 0) "\10\00\00\00\00\00\10\00")
        (func (export "_start") (loop (drop (call $write (i32.const 2) (i32.const 0) (i32.const 1) (i32.const 8))) (br 0))))"#;
    let text = session.expect(
        255,
        "test -w echo --node-count 1 --no-report --program {}",
        &command(&session, flood),
    );
    assert!(text.contains("wrote more than 128 MiB of output"), "{text}");
}

#[test]
fn a_positional_read_of_standard_input_fails_as_on_a_pipe() {
    let session = Session::new();
    let exits_with_errno = r#"(module
        (import "wasi_snapshot_preview1" "fd_pread" (func $read (param i32 i32 i32 i64 i32) (result i32)))
        (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
        (memory (export "memory") 1)
        (func (export "_start") (call $exit (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i64.const 0) (i32.const 8)))))"#;
    let text = session.expect(255, "test -w echo --program {}", &command(&session, exits_with_errno));
    assert!(text.contains("exited with status 70"), "ESPIPE is 70: {text}");
}

#[test]
fn options_for_plugins_are_refused() {
    for (flags, advice) in [("--set a=b", "--env KEY=VALUE"), ("--invariant true", "need a plugin")] {
        let session = Session::new();
        let program = command(&session, r#"(module (memory (export "memory") 1) (func (export "_start")))"#);
        let text = session.expect(254, &format!("test -w echo {flags} --program {{}}"), &program);
        assert!(text.contains(advice), "{text}");
    }
}

#[test]
fn a_directory_with_several_programs_lists_them() {
    let text = Session::new().expect(254, "test --program {}", &source("rust"));
    assert_eq!(text.matches("\n  --program ").count(), 4, "{text}");
}

#[test]
fn a_jar_gets_the_native_command() {
    let session = Session::new();
    session.write("node.jar", "PK");
    let text = session.expect(254, "test -w echo --program {}", Path::new("node.jar"));
    assert!(
        text.contains("JVM")
            && text.contains(r#"--workload echo --run-here --bin "$(command -v java)" -- -jar /"#),
        "{text}"
    );
}

#[test]
fn an_error_that_only_webassembly_has_is_not_blamed_on_the_program() {
    let session = Session::new();
    session.write("unix.rs", "use std::os::unix::process::parent_id;\nfn main() { parent_id(); }");
    let text = session.expect(254, "test --program {}", Path::new("unix.rs"));
    assert!(
        text.contains("builds natively, but not for WebAssembly") && text.contains("--bin ./unix.bin"),
        "{text}"
    );
    session.write("wrong.rs", "fn main() { missing(); }");
    let text = session.expect(254, "test --program {}", Path::new("wrong.rs"));
    assert!(text.contains("does not compile") && !text.contains("--bin"), "{text}");
}

#[test]
#[ignore = "suite: go-programs"]
fn cgo_gets_the_native_command() {
    with_language("go", |_| {
        let session = Session::new();
        session.write("go.mod", "module example.org/c\n\ngo 1.21\n");
        session.write("main.go", "package main\n\nimport \"C\"\n\nfunc main() {}\n");
        let text = session.expect(254, "test -w echo --program {}", Path::new("."));
        assert!(text.contains("example.org/c uses cgo") && text.contains("--bin ./node.bin"), "{text}");
    });
}
