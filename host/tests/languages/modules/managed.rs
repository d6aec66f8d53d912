//! Modules of managed languages: WasmGC, exceptions, and the proposals that the host refuses.

use std::fs;

use super::super::support::host;
use super::{assembled, example, printed, test, verdict};

/// The example, in which each random number passes through a function with this body. The number is `$value`.
fn through(body: &str, fields: &str) -> String {
    let function = format!("(func $through (param $value i64) (result i64) {body})");
    example("", &format!("{fields} {function}")).replace("(call $random)", "(call $through (call $random))")
}

/// Keeps the number on the heap while it allocates 5,000 cycles. If `leaks`, they stay reachable.
fn allocating(leaks: bool) -> String {
    let fields = "(type $cell (struct (field (mut (ref null $cell))) (field (ref null $cell)) (field i64)))
        (global $latest (mut (ref null $cell)) (ref.null $cell))";
    let previous = if leaks { "(global.get $latest)" } else { "(ref.null $cell)" };
    let body = format!(
        "(local $kept (ref null $cell)) (local $count i32)
        (local.set $kept (struct.new $cell (ref.null $cell) (ref.null $cell) (local.get $value)))
        (loop $next
          (global.set $latest (struct.new $cell (ref.null $cell) {previous} (i64.const 0)))
          (struct.set $cell 0 (global.get $latest) (global.get $latest))
          (br_if $next (i32.lt_u (local.tee $count (i32.add (local.get $count) (i32.const 1))) (i32.const 5000))))
        (struct.get $cell 2 (local.get $kept))"
    );
    through(&body, fields)
}

#[test]
fn cycles_are_collected_and_a_seed_replays() {
    let dir = assembled(&allocating(false));
    let [first, second] = [(); 2].map(|()| {
        assert_eq!(verdict(dir.path(), "--node-count 1 --max-memory 2MiB"), Some(0));
        fs::read_to_string(dir.path().join("store/latest/history.edn")).unwrap()
    });
    assert!(first.contains(":ok"), "{first}");
    assert_eq!(first, second);
}

#[test]
fn a_leak_on_the_heap_names_the_memory_limit() {
    let output = test(assembled(&allocating(true)).path(), "--node-count 1 --max-memory 2MiB");
    let text = printed(&output);
    assert!(!output.status.success(), "{text}");
    assert!(text.contains("memory limit of 2 MiB (--max-memory)"), "{text}");
    assert!(text.contains("garbage-collected heap"), "{text}");
}

#[test]
fn a_caught_exception_delivers_its_value() {
    let body = "(block $caught (result i64)
        (try_table (catch $number $caught) (throw $number (local.get $value)))
        (i64.const 0))";
    assert_eq!(verdict(assembled(&through(body, "(tag $number (param i64))")).path(), ""), Some(0));
}

#[test]
fn an_uncaught_exception_is_a_crash_with_its_message() {
    // Kotlin throws an object whose string holds an array of UTF-16 units.
    let fields = r#"(type $bytes (array i8)) (type $units (array i16))
        (type $string (struct (field i32) (field (ref $units))))
        (type $error (struct (field (ref $string))))
        (tag $text (param (ref $bytes))) (tag $object (param (ref $error))) (tag $number (param i32)) (tag $empty)
        (data $utf8 "no quorum") (data $utf16 "s\00t\00a\00l\00e\00")"#;
    let units = "(array.new_data $units $utf16 (i32.const 0) (i32.const 5))";
    for (thrown, message) in [
        ("$text (array.new_data $bytes $utf8 (i32.const 0) (i32.const 9))", ": no quorum"),
        (&format!("$object (struct.new $error (struct.new $string (i32.const 5) {units}))"), ": stale"),
        ("$number (i32.const 42)", ": 42"),
        ("$empty", " without a message"),
    ] {
        let output = test(assembled(&through(&format!("(throw {thrown})"), fields)).path(), "");
        let text = printed(&output);
        assert_eq!(output.status.code(), Some(1), "{text}");
        assert!(text.contains(&format!("uncaught exception{message}")), "{message}: {text}");
    }
}

#[test]
fn a_managed_module_can_overwrite_its_memory_and_still_use_wasi() {
    let import =
        r#"(import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))"#;
    let fields = r#"(type (struct))
        (data (i32.const 128) "\88\00\00\00\06\00\00\00hello\n")
        (func $greet (drop (call $write (i32.const 2) (i32.const 128) (i32.const 1) (i32.const 160))))
        (func (export "_initialize")
          (call $greet)
          (memory.fill (i32.const 1024) (i32.const 255) (i32.sub (i32.shl (memory.size) (i32.const 16)) (i32.const 1024)))
          (call $greet))"#;
    let output = host(assembled(&example(import, fields)).path(), &["--plugin", "node.wasm"]);
    assert!(output.status.success(), "{output:?}");
    assert_eq!(printed(&output).matches("hello").count(), 2, "{output:?}");
}

#[test]
fn an_unsupported_proposal_is_named() {
    let wide = "(func (param i64 i64) (result i64 i64) (i64.mul_wide_u (local.get 0) (local.get 1)))";
    for (fields, proposal) in [
        ("(func try catch_all end)", "legacy exception handling"),
        ("(memory 1 1 shared)", "threads"),
        ("(type $task (func)) (type (cont $task))", "stack switching"),
        ("(memory 1 (pagesize 1))", "custom page sizes"),
        (wide, "wide arithmetic"),
    ] {
        assert_refused(&example("", fields), proposal);
    }
    let memory64 = r#"(module (memory (export "memory") i64 1)
        (func (export "cabi_realloc") (param i64 i64 i64 i64) (result i64) unreachable)
        (func (export "node_init") (param i64 i64 i64 i64 i64 i64) (result i64) unreachable)
        (func (export "node_on_message") (param i64 i64 i32 i64 i64 i64)))"#;
    assert_refused(memory64, "memory64");
}

fn assert_refused(text: &str, proposal: &str) {
    let output = host(assembled(text).path(), &["--plugin", "node.wasm"]);
    let error = printed(&output);
    assert!(!output.status.success(), "{proposal}: {error}");
    assert!(error.contains(&format!("uses the {proposal} proposal")), "{proposal}: {error}");
    assert_eq!(error.matches(" proposal, ").count(), 1, "{error}");
}
