//! A program's result does not depend on whether its code is optimized yet.

use std::fs;
use std::process::Command;

use glomers_test_support::host_executable;

/// Recurses DEPTH times, and then exits with status 7. Only unoptimized code keeps the unused LOCALS on the stack.
const PROGRAM: &str = r#"(module
    (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
    (memory (export "memory") 1)
    (func $descend (param i32) (local LOCALS)
        (if (local.get 0) (then (call $descend (i32.sub (local.get 0) (i32.const 1))))))
    (func (export "_start") (call $descend (i32.const DEPTH)) (call $exit (i32.const 7))))"#;

#[test]
fn optimized_code_decides_whether_the_stack_overflows() {
    for (depth, ending) in [("10000", "status 7"), ("-1", "stack")] {
        let directory = tempfile::tempdir().unwrap();
        let text = PROGRAM.replace("DEPTH", depth).replace("LOCALS", &"i64 ".repeat(1_000));
        fs::write(directory.path().join("node.wasm"), wat::parse_str(text).unwrap()).unwrap();
        for cache in ["cold", "warm"] {
            let output = Command::new(host_executable())
                .args("test -w echo --program node.wasm --seed 1 --no-report".split(' '))
                .env("GLOMERS_CACHE", directory.path().join("cache"))
                .current_dir(&directory)
                .output()
                .unwrap();
            let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
            assert!(text.contains(ending), "with a {cache} cache: {text}");
        }
    }
}
