//! Core modules as plugins: the manual's examples, every naming scheme, and the errors for a module that does not fit.

mod drafts;
mod managed;
mod starting;
mod timers;

use std::fs;
use std::path::Path;
use std::process::Output;

use glomers_test_support::tools;
use glomers_test_support::{host_executable, root};
use wit_bindgen_core::wit_parser::Resolve;

use super::support::{call, host, host_ok};

const INIT: &str = "glomers:node/node@0.1.1#init";
const ON_MESSAGE: &str = "glomers:node/node@0.1.1#on-message";
const IDS_WAT: &str = include_str!("../../examples/without-sdk/ids.wat");

/// The fenced blocks of one language in the manual's page.
fn blocks(language: &str) -> Vec<String> {
    let page = fs::read_to_string(root().join("host/docs/without-sdk.md")).unwrap();
    let start = format!("```{language}\n");
    page.split(&start).skip(1).map(|rest| rest.split("```").next().unwrap().to_owned()).collect()
}

fn run_commands(dir: &Path, commands: &str) {
    for line in commands.lines() {
        let words: Vec<_> = line.split(' ').collect();
        let program = if words[0] == "host" { host_executable() } else { words[0] };
        let output = call(program, dir, &words[1..]);
        assert!(output.status.success(), "{line}: {output:?}");
    }
}

/// The example in the text format, with further imports and other fields.
pub(super) fn example(imports: &str, fields: &str) -> String {
    let body = IDS_WAT.trim().strip_prefix("(module").unwrap().strip_suffix(')').unwrap();
    format!("(module {imports} {body} {fields})")
}

fn with_plain_names(text: &str) -> String {
    text.replace(INIT, "node_init").replace(ON_MESSAGE, "node_on_message")
}

/// A directory with the module as `node.wasm`.
pub(super) fn assembled(text: &str) -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("node.wasm"), wat::parse_str(text).unwrap()).unwrap();
    dir
}

fn test(dir: &Path, flags: &str) -> Output {
    let line = format!("test -w unique-ids --plugin node.wasm --time-limit 2 --rate 20 --seed 1 {flags}");
    host(dir, &line.split_whitespace().collect::<Vec<_>>())
}

fn verdict(dir: &Path, flags: &str) -> Option<i32> {
    let output = test(dir, flags);
    eprintln!("{}", printed(&output));
    output.status.code()
}

/// Both streams as one line, because a verdict wraps its text.
fn printed(output: &Output) -> String {
    let streams = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes)).join(" ");
    streams.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn the_example_in_the_text_format_passes() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("ids.wat"), IDS_WAT).unwrap();
    run_commands(dir.path(), &blocks("sh")[0]);
    assert!(fs::read(dir.path().join("plugins/ids.wasm")).unwrap().starts_with(b"\0asm\x0d\0\x01\0"));
}

#[test]
#[ignore = "suite: modules"]
fn the_example_in_assemblyscript_passes() {
    tools::with_program("asc", &["--version"], "run: npm install --global assemblyscript", || {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("echo.ts"), &blocks("ts")[0]).unwrap();
        run_commands(dir.path(), &blocks("sh")[1]);
    });
}

#[test]
fn every_naming_scheme_loads() {
    let canonical = example("", "");
    let standard = canonical
        .replace("glomers:node/node@0.1.1#", "cm32p2|glomers:node/node@0.1|")
        .replace("glomers:node/host@0.1.1", "cm32p2|glomers:node/host@0.1")
        .replace("\"memory\"", "\"cm32p2_memory\"")
        .replace("cabi_realloc", "cm32p2_realloc");
    let mixed = canonical.replace(INIT, "node_init").replace("host@0.1.1", "host@0.1.0");
    let unrelated = example("", r#"(func (export "state")) (func (export "node_count"))"#);
    for text in
        [with_plain_names(&canonical), canonical.replace("@0.1.1", "@0.1.0"), standard, mixed, unrelated]
    {
        assert_eq!(verdict(assembled(&text).path(), ""), Some(0), "{text}");
    }
}

#[test]
fn a_wrong_module_is_invalid_and_its_stored_run_replays() {
    let dir = assembled(&example("", "").replace("(call $random)", "(i64.const 0)"));
    assert_eq!(verdict(dir.path(), ""), Some(1));
    let history = || fs::read(dir.path().join("store/latest/history.edn")).unwrap();
    let (first, folder) = (history(), dir.path().join("store/latest").canonicalize().unwrap());
    let replay = host(dir.path(), &["test", "--schedule", "store/latest/schedule.json"]);
    assert_eq!(replay.status.code(), Some(1), "{replay:?}");
    assert_ne!(dir.path().join("store/latest").canonicalize().unwrap(), folder);
    assert_eq!(history(), first);
}

#[test]
fn optional_interfaces_and_their_cleanup_have_plain_names() {
    let migrate = r#"
        (data (i32.const 128) "\00\00\00\00\01")
        (func (export "migrate_save") (result i32) (i32.const 128))
        (func (export "migrate_load") (param i32 i32 i32 i32 i32 i32 i32 i32 i32) (result i32) (i32.const 0))"#;
    let dir = assembled(&with_plain_names(&example("", migrate)));
    let swap = "--nemesis swap=node.wasm --nemesis-interval 0.2";
    assert_eq!(verdict(dir.path(), swap), Some(0));
    assert!(host_ok(dir.path(), &["inspect", "node.wasm"]).contains("glomers:node/migrate@0.1.1"));
    let trapping = format!(r#"{migrate} (func (export "cabi_post_migrate_save") (param i32) unreachable)"#);
    let output = test(assembled(&with_plain_names(&example("", &trapping))).path(), swap);
    assert_eq!(output.status.code(), Some(2), "{output:?}");
    assert!(printed(&output).contains("`save` crashed"), "{output:?}");
}

#[test]
fn a_module_can_use_wasi_preview_1() {
    let import =
        r#"(import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))"#;
    let greeting = r#"
        (data (i32.const 128) "\88\00\00\00\06\00\00\00hello\n")
        (func (export "_initialize") (drop (call $write (i32.const 2) (i32.const 128) (i32.const 1) (i32.const 160))))"#;
    // The adapter keeps its memory.
    let dir = assembled(&example(import, greeting).replace("(global.set $free (i32.const 1024))", ""));
    assert_eq!(verdict(dir.path(), ""), Some(0));
    let started = host(dir.path(), &["--plugin", "node.wasm"]);
    assert!(String::from_utf8_lossy(&started.stderr).contains("hello"), "{started:?}");
}

#[test]
fn an_embedded_world_keeps_its_encoding_and_gains_what_it_lacks() {
    let mut resolve = Resolve::default();
    let (package, _) = resolve.push_path(root().join("wit")).unwrap();
    let inspect = r#"(func (export "inspect_state") (result i32) unreachable)"#;
    let embed = |world: &str, encoding| {
        let (dir, mut module) = (assembled("(module)"), wat::parse_str(example("", inspect)).unwrap());
        let world = resolve.select_world(&[package], Some(world)).unwrap();
        wit_component::embed_component_metadata(&mut module, &resolve, world, encoding).unwrap();
        fs::write(dir.path().join("node.wasm"), module).unwrap();
        dir
    };
    let dir = embed("responder", wit_component::StringEncoding::UTF8);
    assert_eq!(verdict(dir.path(), ""), Some(0));
    assert!(host_ok(dir.path(), &["inspect", "node.wasm"]).contains("glomers:node/inspect@0.1.1"));
    // Read as UTF-16, its reply is not JSON.
    assert_eq!(verdict(embed("responder", wit_component::StringEncoding::UTF16).path(), ""), Some(1));
    let output = host(embed("plugin", wit_component::StringEncoding::UTF8).path(), &["build", "node.wasm"]);
    assert!(String::from_utf8_lossy(&output.stderr).contains("#on-timer is missing, but"), "{output:?}");
}

#[test]
fn every_wit_path_holds_one_package() {
    for (path, world) in [("wit", "plugin"), ("wit/node.wit", "plugin"), ("wit/workload.wit", "workload")] {
        let mut resolve = Resolve::default();
        let (package, _) = resolve.push_path(root().join(path)).unwrap();
        resolve.select_world(&[package], Some(world)).unwrap();
    }
}

#[test]
fn a_mismatch_is_named_with_what_is_expected() {
    let exports = "#on-message or node_on_message (func (param i32 i32 i32 i64 i32 i32))";
    let imports = r#""glomers:node/host@0.1.1" "set-timer" (func (param i32) (result i64))"#;
    let good = example("", "");
    let export = |name: &str| example("", &format!(r#"(func (export "{name}") (param i64))"#));
    let import = |names: &str| example(&format!("(import {names} (func))"), "");
    for (text, problem, expected) in [
        ("(module)".to_owned(), "the export cabi_realloc is missing", exports),
        (good.replace(ON_MESSAGE, "onMessage"), r#""onMessage" is misnamed"#, exports),
        (good.replace(INIT, "glomers:node/node#init"), r#""glomers:node/node#init" is misnamed"#, exports),
        (
            good.replace("i64) (param i32 i32)", "i64)"),
            "is (func (param i32 i32 i32 i64)), but must be",
            exports,
        ),
        (export("events_on_timer"), "#on-reply is missing", exports),
        (export("onExpired"), "call it glomers:node/expiry@0.1.1#on-expired", exports),
        (with_plain_names(&export("expiry_on_expird")), "is not part of the interface", exports),
        (export("glomers:\\1b"), r#""glomers:\u{1b}" is not part"#, exports),
        (import(r#""env" "abort""#), "the `--use` option of asc", imports),
        (import(r#""glomers:node/host@0.1.1" "set_timer""#), r#""set_timer" is not provided"#, imports),
        (import(r#""glomers:node/host@0.1.1" "now""#), "is (func), but must be (func (result i64))", imports),
        (import(r#""wasi_snapshot_preview1" "proc_exit""#), "must be (func (param i32))", imports),
        (good.replace("@0.1.1", "@0.2.0"), "built for glomers:node@0.2.0", "glomers:node@0.1.1"),
        (r#"(module (func (export "_start")))"#.to_owned(), "a WASI command", "--program"),
    ] {
        let dir = assembled(&text);
        for words in [["--plugin", "node.wasm"], ["build", "node.wasm"]] {
            let output = host(dir.path(), &words);
            let error = String::from_utf8_lossy(&output.stderr);
            assert!(
                !output.status.success() && error.contains(problem) && error.contains(expected),
                "{problem}: {error}"
            );
        }
        assert!(!dir.path().join("plugins").exists());
    }
}

#[test]
fn a_build_never_replaces_its_input() {
    let (dir, module) = (tempfile::tempdir().unwrap(), wat::parse_str(example("", "")).unwrap());
    let file = dir.path().join("plugins/node.wasm");
    fs::create_dir(dir.path().join("plugins")).unwrap();
    fs::write(&file, &module).unwrap();
    host_ok(dir.path(), &["build", "plugins/node.wasm"]);
    assert_eq!(fs::read(file).unwrap(), module);
}
