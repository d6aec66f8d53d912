//! The timers of a guest without an SDK in a swap.

use super::{assembled, example, test, with_plain_names};

const IMPORT: &str = r#"(import "glomers:node/host@0.1.1" "set-timer" (func $set (param i32) (result i64)))"#;

/// Whether a test of swaps warns about timers. `load` and `on_timer` are the bodies of those exports.
fn warns(load: &str, on_timer: &str) -> bool {
    let fields = format!(
        r#"(global $own (mut i64) (i64.const 0))
        (data (i32.const 512) "\00\00\00\00\01\00\00\00\01\00\00\00\14\02\00\00\02\00\00\00{{}}")
        (func $arm (global.set $own (call $set (i32.const 50))))
        (func (export "events_on_reply") (param i64 i32 i32 i32 i32))
        (func (export "events_on_timer") (param $timer i64) {on_timer})
        (func (export "migrate_save") (result i32) (i32.const 512))
        (func (export "migrate_load") (param i32 i32 i32 i32 i32 i32 i32 i32 i32) (result i32) {load} (i32.const 600))"#
    );
    let dir = assembled(&with_plain_names(&example(IMPORT, &fields)));
    let output = test(dir.path(), "--nemesis swap=node.wasm --nemesis-interval 0.2");
    assert!(output.status.success(), "{output:?}");
    String::from_utf8_lossy(&output.stdout).contains("each swap may add a loop")
}

#[test]
fn renewing_the_timers_of_the_predecessor_gets_a_warning() {
    assert!(warns("(call $arm)", "(call $arm)"));
    assert!(!warns("(call $arm)", "(if (i64.eq (local.get $timer) (global.get $own)) (then (call $arm)))"));
}
