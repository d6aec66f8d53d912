//! Runs under `ulimit -v` and `ulimit -d`: they give the same bytes as without, or no verdict and the name of the limit.

use std::fs;
use std::path::Path;
use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugins;

/// Grows by PAGES pages at its first message, and traps if that fails or its earlier data is gone.
const PLUGIN: &str = r#"(module
    (import "glomers:node/host@0.1.1" "reply" (func $reply (param i64 i32 i32)))
    (import "glomers:node/host@0.1.1" "random" (func $random (result i64)))
    (memory (export "memory") INITIAL)
    (data (i32.const 16) "{\"type\":\"generate_ok\",\"id\":\"........\"}")
    (global $has_grown (mut i32) (i32.const 0))
    (func (export "cabi_realloc") (param i32 i32 i32 i32) (result i32) (i32.const 1024))
    (func (export "node_init") (param i32 i32 i32 i32 i32 i32) (result i32) (i32.const 0))
    (func (export "node_on_message") (param i32 i32 i32 i64 i32 i32)
        (if (i32.eqz (global.get $has_grown))
            (then (if (i32.lt_s (memory.grow (i32.const PAGES)) (i32.const 0)) (then unreachable))))
        (global.set $has_grown (i32.const 1))
        (i32.store8 (i32.sub (i32.shl (memory.size) (i32.const 16)) (i32.const BELOW_END)) (i32.const 1))
        (i64.store (i32.const 44)
            (i64.add (i64.and (call $random) (i64.const 0x0f0f0f0f0f0f0f0f)) (i64.const 0x6161616161616161)))
        (call $reply (local.get 3) (i32.const 16) (i32.const 38))))"#;

/// Grows by 900 MiB, and aborts if that fails. Otherwise it exits.
const PROGRAM: &str = r#"(module MEMORY
    (func (export "_start") (if (i32.lt_s (memory.grow (i32.const 14400)) (i32.const 0)) (then unreachable))))"#;

const LIMIT: &str = "-v 900000";
const NAMED: &str = "the address-space limit of 878 MiB (ulimit -v)";

struct Directory(tempfile::TempDir);

impl Directory {
    fn new() -> Directory {
        plugins();
        Directory(tempfile::tempdir().unwrap())
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.0.path().join(name), wat::parse_str(text).unwrap()).unwrap();
    }

    /// Writes a plugin that starts with and grows by so many MiB, and writes so many bytes below the end of its memory.
    fn plugin(&self, name: &str, initial_mib: u32, more_mib: u32, below_end: u32) {
        let text = PLUGIN.replace("INITIAL", &(initial_mib * 16).to_string());
        self.write(
            name,
            &text.replace("PAGES", &(more_mib * 16).to_string()).replace("BELOW_END", &below_end.to_string()),
        );
    }

    /// The exit status and all output of `host test` under a limit.
    fn test(&self, limit: &str, flags: &str) -> (i32, String) {
        let script =
            format!("ulimit {limit} && exec \"$0\" test --time-limit 1 --rate 50 --seed 1 {flags} 2>&1");
        let mut shell = Command::new("bash");
        shell.args(["-c", &script, host_executable()]).current_dir(&self.0);
        shell.env("GLOMERS_PLUGINS", Path::new(env!("CARGO_MANIFEST_DIR")).join("../plugins"));
        let output = shell.env("RAYON_NUM_THREADS", "4").output().unwrap();
        (output.status.code().unwrap_or(-1), String::from_utf8_lossy(&output.stdout).into_owned())
    }

    fn history(&self) -> Vec<u8> {
        fs::read(self.0.path().join("store/latest/history.edn")).unwrap()
    }
}

#[test]
fn a_limit_does_not_change_a_run() {
    let directory = Directory::new();
    directory.plugin("grows.wasm", 1, 20, 1);
    directory.plugin("overruns.wasm", 1, 1, 0);
    for (flags, expected) in [
        ("-w unique-ids --plugin grows.wasm", 0),
        ("-w unique-ids --plugin overruns.wasm", 1),
        ("-w g-set-workload --plugin g-set --node-count 25", 0),
    ] {
        let [plain, limited] = ["-c 0", LIMIT].map(|limit| {
            let (status, output) = directory.test(limit, flags);
            assert_eq!(status, expected, "{limit} {flags}: {output}");
            directory.history()
        });
        assert!(plain == limited, "{flags}");
    }
}

#[test]
fn a_plugin_that_gets_no_memory_has_no_verdict() {
    let directory = Directory::new();
    directory.plugin("small.wasm", 1, 0, 1);
    directory.plugin("large.wasm", 900, 0, 1);
    directory.plugin("grows.wasm", 1, 900, 1);
    for (limit, flags, named) in [
        (LIMIT, "--plugin large.wasm", NAMED),
        (LIMIT, "--plugin grows.wasm", NAMED),
        (LIMIT, "--plugin grows.wasm --real-time --node-count 1", NAMED),
        (LIMIT, "--plugin small.wasm --nemesis swap=large.wasm --nemesis-interval 0.1 --swap-fresh", NAMED),
        ("-d 900000", "--plugin grows.wasm", "the data limit of 878 MiB (ulimit -d)"),
    ] {
        let (status, output) = directory.test(limit, &format!("-w unique-ids --max-memory 1GiB {flags}"));
        assert!(
            status == 255 && output.contains("without a verdict") && output.contains(named),
            "{flags}: {output}"
        );
    }
    // The plugin's own limit is still its crash.
    assert_eq!(directory.test(LIMIT, "-w unique-ids --plugin grows.wasm").0, 1);
}

#[test]
fn a_program_that_gets_no_memory_has_no_verdict() {
    let directory = Directory::new();
    let shared = r#"(import "env" "memory" (memory 1 65536 shared))
        (import "wasi" "thread-spawn" (func (param i32) (result i32))) (export "memory" (memory 0))"#;
    for memory in [r#"(memory (export "memory") 1)"#, shared] {
        directory.write("program.wasm", &PROGRAM.replace("MEMORY", memory));
        let run = |limit| directory.test(limit, "-w echo --program program.wasm --node-count 1").1;
        let (plain, limited) = (run("-c 0"), run(LIMIT));
        assert!(plain.contains("exited with status 0"), "{plain}");
        assert!(limited.contains("without a verdict") && limited.contains(NAMED), "{limited}");
    }
}

#[test]
fn runs_that_do_not_fit_side_by_side_take_turns() {
    let directory = Directory::new();
    directory.plugin("large.wasm", 200, 0, 1);
    let (status, output) =
        directory.test(LIMIT, "-w unique-ids --plugin large.wasm --node-count 2 --seeds 200");
    assert_eq!(status, 0, "{output}");
}

#[test]
fn a_module_with_as_many_data_segments_as_a_go_server_compiles_under_a_limit() {
    let directory = Directory::new();
    let segments: String =
        (0..90_000).map(|at| format!(r#"(data (i32.const {}) "x")"#, 4096 + 10 * at)).collect();
    let plugin = PLUGIN
        .replace("INITIAL)", &format!("16) {segments}"))
        .replace("PAGES", "0")
        .replace("BELOW_END", "1");
    directory.write("segments.wasm", &plugin);
    let (status, output) = directory.test(LIMIT, "-w unique-ids --plugin segments.wasm");
    assert_eq!(status, 0, "{output}");
}
