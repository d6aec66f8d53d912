//! A person at a terminal types only the bodies of requests.

use std::fs;

use glomers_test_support::plugins::plugin;
use glomers_test_support::process::Process;
use glomers_test_support::terminal::{CTRL_D, Terminal};

use super::open;
use crate::conversation::host;

/// A WASI program that copies its input to its output.
const CAT: &str = r#"(module
  (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 1)
  (data (i32.const 0) "\40\00\00\00\00\10\00\00\40\00\00\00")
  (func (export "_start")
    (loop $copy
      (drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 12)))
      (drop (call $write (i32.const 1) (i32.const 8) (i32.const 1) (i32.const 16)))
      (br_if $copy (i32.load (i32.const 12))))))"#;

/// Types what is not a request, and expects a hint for each line.
fn make_slips(terminal: &mut Terminal) {
    terminal.wait_for("type the body of a request");
    for (line, hint) in [
        ("quit", "or Ctrl-D to stop"),
        (r#"{"Type":"generate"}"#, r#"needs the key "type""#),
        ("{type:generate}", "this is not JSON"),
        (r#"{"dest":"n1","body":{}}"#, "`src` is missing"),
    ] {
        terminal.press(&format!("{line}\n"));
        terminal.wait_for(hint);
    }
}

#[test]
fn a_typed_body_starts_the_node_and_its_count_continues_after_a_swap() {
    let (dir, mut terminal) = open();
    let file = dir.path().join("mine.wasm");
    fs::copy(plugin("unstable"), &file).unwrap();
    terminal.start("host --watch --plugin mine.wasm");
    make_slips(&mut terminal);

    terminal.press("{\"type\":\"generate\"}\n");
    terminal.wait_for(r#""id":"n1-1""#).assert_shows(&["init_ok"]);
    fs::write(&file, [fs::read(&file).unwrap(), vec![0, 2, 1, b'v']].concat()).unwrap();
    terminal.wait_for("swapped the plugin with");
    terminal.press(concat!(r#"{"src":"c7","dest":"n1","body":{"type":"generate","msg_id":9}}"#, "\n"));
    terminal.wait_for(r#""c7","body":{"type":"generate_ok","id":"n1-2","in_reply_to":9}}"#);
    terminal.press(CTRL_D);
    terminal.finish().assert_status(0);
}

#[test]
fn a_program_gets_one_init_and_then_the_typed_requests() {
    let (dir, mut terminal) = open();
    fs::write(dir.path().join("cat.wasm"), wat::parse_str(CAT).unwrap()).unwrap();
    terminal.start("host --program cat.wasm");
    make_slips(&mut terminal);
    terminal.press("{\"type\":\"read\"}\n{\"type\":\"read\"}\n");
    terminal.wait_for(r#"{"src":"c1","dest":"n1","body":{"type":"read","msg_id":2}}"#);
    terminal.press(CTRL_D);
    assert_eq!(terminal.finish().assert_status(0).all.matches(r#""node_id":"n1""#).count(), 1);
    assert_eq!(terminal.run("echo quit | host --program cat.wasm").all.trim(), "quit");
}

#[test]
fn a_node_on_a_pipe_needs_whole_messages() {
    let mut node = Process::start(host().arg("--plugin").arg(plugin("unstable")));
    node.say(r#"{"type":"generate"}"#);
    let ending = node.finish();
    assert_eq!(ending.stdout, [""; 0]);
    assert!(
        ending.stderr.contains("`src` is missing") && !ending.stderr.contains("type the body"),
        "{}",
        ending.stderr
    );
}
