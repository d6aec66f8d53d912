//! Components from other toolchains: the async ABI of WASI 0.3, further WASI interfaces, and the explanations of their crashes.

use std::fs;
use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::process::Process;

/// A component that replies to every request. `imports` define core functions, and `functions` lists their names and types. It runs
/// `handler` before each reply, and `allocator` in each `realloc`.
fn component(imports: &str, functions: &[(&str, &str)], handler: &str, allocator: &str) -> String {
    let list = |item: &dyn Fn(&str, &str) -> String| {
        functions.iter().map(|(name, ty)| item(name, ty)).collect::<String>()
    };
    include_str!("wasi/component.wat")
        .replace(";;IMPORTS", imports)
        .replace(
            ";;CORE-IMPORTS",
            &list(&|name, ty| format!(r#"(import "env" "{name}" (func ${name} {ty}))"#)),
        )
        .replace(";;ARGUMENTS", &list(&|name, _| format!(r#"(export "{name}" (func ${name}))"#)))
        .replace(";;HANDLER", handler)
        .replace(";;ALLOCATOR", allocator)
}

/// Sends two requests. Returns the number of successful replies, and the log.
fn serve(text: &str) -> (usize, String) {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("node.wasm");
    fs::write(&file, wat::parse_str(text).unwrap()).unwrap();
    let bodies = [r#""init","node_id":"n1","node_ids":["n1"]"#, r#""topology""#, r#""topology""#];
    let input =
        bodies.map(|body| format!(r#"{{"src":"c1","dest":"n1","body":{{"msg_id":1,"type":{body}}}}}"#));
    fs::write(dir.path().join("input"), input.join("\n") + "\n").unwrap();
    let mut shell = Command::new("sh");
    shell.args(["-c", r#"exec "$0" --plugin node.wasm <input"#, host_executable()]).current_dir(dir.path());
    let mut node = Process::start(&mut shell);
    let replies =
        std::iter::from_fn(|| node.hear_or_end()).filter(|line| line.contains("topology_ok")).count();
    (replies, node.finish().stderr)
}

fn assert_serves(text: &str) -> String {
    let (replies, log) = serve(text);
    assert_eq!(replies, 2, "{log}");
    log
}

fn assert_fails(text: &str, reason: &str) -> String {
    let (replies, log) = serve(text);
    assert!(replies == 0 && log.contains(reason), "{log}");
    log
}

#[test]
fn each_export_and_each_allocation_has_its_own_task_context() {
    let imports = r#"
        (core func $get (canon context.get i32 0))
        (core func $set (canon context.set i32 0))
        (import "wasi:random/random@0.3.0" (instance $random (export "get-random-bytes" (func (param "max-len" u64) (result (list u8))))))
        (core module $Allocator
          (import "env" "get" (func $get (result i32))) (import "env" "set" (func $set (param i32)))
          (func (export "realloc") (param i32 i32 i32 i32) (result i32)
            (if (call $get) (then unreachable)) (call $set (i32.const 9)) (i32.const 512)))
        (core instance $allocator (instantiate $Allocator (with "env" (instance (export "get" (func $get)) (export "set" (func $set))))))
        (core func $bytes (canon lower (func $random "get-random-bytes") (memory $mem) (realloc (core func $allocator "realloc"))))"#;
    let functions = [("get", "(result i32)"), ("set", "(param i32)"), ("bytes", "(param i64 i32)")];
    let handler = |expected: u32| {
        format!(
            "(if (call $get) (then unreachable)) (call $set (i32.const 7)) (call $bytes (i64.const 4) (i32.const 256))
             (if (i32.ne (call $get) (i32.const {expected})) (then unreachable))"
        )
    };
    assert_serves(&component(imports, &functions, &handler(7), "(call $set (i32.const 8))"));
    assert_fails(&component(imports, &functions, &handler(9), ""), "aborted");
}

#[test]
fn streams_may_be_imported_and_their_use_is_explained() {
    let imports = r#"
        (import "wasi:cli/stdout@0.3.0" (instance $out (export "write-via-stream" (func (param "data" (stream u8)) (result (future))))))
        (core func $print (canon lower (func $out "write-via-stream")))
        (type $bytes (stream u8))
        (core func $new (canon stream.new $bytes))"#;
    let functions = [("new", "(result i64)"), ("print", "(param i32) (result i32)")];
    assert_serves(&component(imports, &functions, "", ""));
    for handler in ["(drop (call $new))", "(drop (call $print (i32.const 0)))"] {
        assert_fails(&component(imports, &functions, handler, ""), "build for wasm32-wasip2");
    }
}

#[test]
fn an_async_export_is_refused() {
    let export = r#"
        (core module $Task (func (export "run") (result i32) (i32.const 0)) (func (export "resume") (param i32 i32 i32) (result i32) (i32.const 0)))
        (core instance $task (instantiate $Task))
        (func (export "run") async (canon lift (core func $task "run") async (callback (core func $task "resume"))))"#;
    assert_fails(&component(export, &[], "", ""), "generate synchronous bindings");
}

#[test]
fn the_clocks_of_wasi_0_3_work_and_a_wait_warns() {
    let imports = r#"
        (import "wasi:clocks/system-clock@0.3.0" (instance $system
          (type $record (record (field "seconds" s64) (field "nanoseconds" u32)))
          (export "instant" (type $instant (eq $record)))
          (export "now" (func (result $instant)))))
        (import "wasi:clocks/monotonic-clock@0.3.0" (instance $clock
          (export "now" (func (result u64))) (export "wait-until" (func async (param "when" u64)))))
        (core func $date (canon lower (func $system "now") (memory $mem)))
        (core func $now (canon lower (func $clock "now")))
        (core func $until (canon lower (func $clock "wait-until")))"#;
    let functions = [("date", "(param i32)"), ("now", "(result i64)"), ("until", "(param i64)")];
    let log = |wait_ns: u64| {
        let handler = format!(
            "(call $date (i32.const 256)) (if (i64.lt_s (i64.load (i32.const 256)) (i64.const 1000000000)) (then unreachable))
             (call $until (i64.add (call $now) (i64.const {wait_ns})))"
        );
        assert_serves(&component(imports, &functions, &handler, ""))
    };
    assert_eq!(log(1_000_000_000).matches("blocking sleep of 1s").count(), 1);
    assert!(!log(0).contains("WARN"));
}

#[test]
fn wasi_logging_reaches_the_log_with_or_without_a_version() {
    for version in ["", "@0.1.0-draft"] {
        let imports = format!(
            r#"(import "wasi:logging/logging{version}" (instance $logging
                 (type $levels (enum "trace" "debug" "info" "warn" "error" "critical"))
                 (export "level" (type $level (eq $levels)))
                 (export "log" (func (param "level" $level) (param "context" string) (param "message" string)))))
               (core func $log (canon lower (func $logging "log") (memory $mem)))"#
        );
        let handler = "(call $log (i32.const 3) (i32.const 18) (i32.const 4) (i32.const 25) (i32.const 8))";
        let log = assert_serves(&component(&imports, &[("log", "(param i32 i32 i32 i32 i32)")], handler, ""));
        assert!(log.contains("WARN") && log.contains("type: topology"), "{log}");
    }
}

#[test]
fn an_exit_with_a_code_is_an_exit() {
    let imports = r#"
        (import "wasi:cli/exit@0.2.12" (instance $cli (export "exit-with-code" (func (param "status-code" u8)))))
        (core func $exit (canon lower (func $cli "exit-with-code")))"#;
    for (code, reason) in [(0, "called exit(0)"), (3, "exit with a nonzero status")] {
        assert_fails(
            &component(imports, &[("exit", "(param i32)")], &format!("(call $exit (i32.const {code}))"), ""),
            reason,
        );
    }
}

#[test]
fn an_abort_is_explained_for_its_toolchain() {
    let log = assert_fails(&component("", &[], "unreachable", ""), "aborted without a message");
    assert!(!log.contains("C++") && !log.contains("stub"), "{log}");

    let stubbed =
        r#"(core module (import "wasi_snapshot_preview1" "random_get" (func (param i32 i32) (result i32))))"#;
    assert!(assert_serves(&component(stubbed, &[], "", "")).contains("--stub-wasi"));
    assert_fails(
        &component(stubbed, &[], "unreachable", ""),
        "without a message; this plugin's WASI imports were replaced",
    );

    let call = "(call $reply (i64.const 1) (i32.const 16) (i32.const 22))";
    assert_fails(&component("", &[], "", call), "pass the core module");
}
