//! How a node starts: which file it loads, which compiler it uses, and which start-up code it runs.

use std::fs;
use std::path::Path;
use std::process::Command;

use glomers_test_support::process::{Process, output};
use glomers_test_support::{host_executable, scratch};

use super::super::support::host;
use super::super::values::{ask, start};
use super::{assembled, example, printed, verdict};

const PROC_EXIT: &str = r#"(import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))"#;

/// The example, whose IDs are unique only if the start-up code in `fields` leaves 1 in `$ready`.
fn needing_start_up(fields: &str) -> String {
    example(PROC_EXIT, &format!("(global $ready (mut i64) (i64.const 0)) {fields}")).replace(
        "(call $random)",
        "(select (call $random) (i64.const 0) (i64.eq (global.get $ready) (i64.const 1)))",
    )
}

#[test]
fn start_up_code_runs_once_and_in_order() {
    let add = |n: i64| format!("(global.set $ready (i64.add (global.get $ready) (i64.const {n})))");
    let (once, negate) = (add(1), "(global.set $ready (i64.sub (i64.const 0) (global.get $ready)))");
    for (fields, status) in [
        (format!(r#"(func (export "_start") {once})"#), 0),
        (format!(r#"(func (export "_start") {once} (call $exit (i32.const 0)) unreachable)"#), 0),
        (format!(r#"(func (export "_initialize") {once}) (func (export "_start") unreachable)"#), 0),
        (format!(r#"(start $first) (func $first {}) (func (export "_start") {negate})"#, add(-1)), 0),
        (format!(r#"(func (export "main") {once})"#), 1),
    ] {
        assert_eq!(verdict(assembled(&needing_start_up(&fields)).path(), ""), Some(status), "{fields}");
    }
}

#[test]
fn a_failure_of_start_up_code_names_it() {
    for body in ["unreachable", "(call $exit (i32.const 3))"] {
        let dir = assembled(&needing_start_up(&format!(r#"(func (export "_start") {body})"#)));
        let output = host(dir.path(), &["--plugin", "node.wasm"]);
        assert!(!output.status.success() && printed(&output).contains("`_start`"), "{body}: {output:?}");
    }
}

/// A command that sees only the plugins and the cache in `dir`.
fn isolated(executable: &Path, dir: &Path) -> Command {
    let mut command = Command::new(executable);
    command.current_dir(dir).env("PWD", dir).env("GLOMERS_CACHE", dir.join("cache"));
    command.env_remove("GLOMERS_PLUGINS");
    command
}

pub(super) fn host_in(dir: &Path) -> Command {
    isolated(host_executable().as_ref(), dir)
}

/// A directory with the module as `node.wasm`, padded to the size of an interpreter.
fn padded(text: &str) -> tempfile::TempDir {
    let dir = assembled(text);
    let file = dir.path().join("node.wasm");
    // A custom section of 8 MiB with an empty name.
    let header = vec![0, 0x80, 0x80, 0x80, 0x04];
    fs::write(&file, [fs::read(&file).unwrap(), header, vec![0; 8 << 20]].concat()).unwrap();
    dir
}

/// Starts a node, checks that it serves a request, and returns its log.
pub(super) fn serve(dir: &Path) -> String {
    let mut node = start(host_in(dir).args(["--plugin", "node.wasm"]));
    let reply = ask(&mut node, r#""type":"generate""#).unwrap();
    assert!(reply.contains("generate_ok"), "{reply}");
    node.finish().stderr
}

#[test]
fn a_large_plugin_serves_at_once_and_says_how_to_compile_it() {
    const ADVICE: &str = "to compile it once, run: host inspect ";
    let small = serve(assembled(&example("", "")).path());
    assert!(!small.contains(ADVICE), "{small}");

    let dir = padded(&example("", ""));
    let first = serve(dir.path());
    let file = first.split_once(ADVICE).expect(&first).1.lines().next().unwrap();
    assert!(output(host_in(dir.path()).args(["inspect", file])).status.success(), "{first}");
    let compiled = serve(dir.path());
    assert!(!compiled.contains(ADVICE), "{compiled}");

    // The baseline compiler lacks WasmGC.
    let managed = "(type $empty (struct)) (func (export \"_initialize\") (drop (struct.new $empty)))";
    assert!(serve(padded(&example("", managed)).path()).contains(ADVICE));
}

#[test]
fn a_loop_in_a_large_uncompiled_plugin_is_stopped() {
    let dir = padded(&example("", r#"(func (export "_initialize") (loop $forever (br $forever)))"#));
    let mut command = host_in(dir.path());
    let ending = Process::start(command.args(["--plugin", "node.wasm", "--event-timeout", "50ms"])).finish();
    assert!(!ending.status.success() && ending.stderr.contains("took longer"), "{}", ending.stderr);
}

#[test]
fn a_missing_file_never_silently_runs_a_plugin_of_the_host() {
    // A checkout: the executable, with a plugin beside it.
    let checkout = tempfile::tempdir_in(scratch()).unwrap();
    let executable = checkout.path().join("host");
    fs::hard_link(host_executable(), &executable).unwrap();
    fs::create_dir(checkout.path().join("plugins")).unwrap();
    fs::write(checkout.path().join("plugins/broadcast.wasm"), wat::parse_str(example("", "")).unwrap())
        .unwrap();
    let project = tempfile::tempdir().unwrap();
    let run = |plugin: &str| {
        let output = output(isolated(&executable, project.path()).args(["--plugin", plugin]));
        (output.status.success(), printed(&output))
    };

    let (has_run, log) = run("plugins/broadcast.wasm");
    assert!(has_run && log.contains("there is no plugins/broadcast.wasm here, so using"), "{log}");

    fs::create_dir(project.path().join("plugins")).unwrap();
    let (has_run, error) = run("plugins/broadcast.wasm");
    assert!(!has_run && error.contains("pass only its name: --plugin broadcast"), "{error}");
    let (has_run, error) = run("plugins/absent.wasm");
    assert!(!has_run && error.contains("no plugin plugins/absent.wasm; tried"), "{error}");
    let (has_run, log) = run("broadcast");
    assert!(has_run && !log.contains("there is no"), "{log}");
}
