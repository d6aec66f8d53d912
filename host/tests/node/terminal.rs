//! A person at a terminal types only the bodies of requests.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Write};
use std::os::fd::{FromRawFd, OwnedFd};
use std::process::Stdio;
use std::ptr::null_mut;

use glomers_test_support::plugins::plugin;
use glomers_test_support::process::{PATIENCE, Process, eventually, output_of};

use super::conversation::host;

/// Returns the keyboard of a new terminal, and the input that a program gets from it.
fn terminal() -> (File, OwnedFd) {
    let (mut keyboard, mut input) = (0, 0);
    // SAFETY: `openpty` accepts null for the name, the settings and the size. After it succeeds, nothing else owns the descriptors.
    unsafe {
        assert_eq!(libc::openpty(&raw mut keyboard, &raw mut input, null_mut(), null_mut(), null_mut()), 0);
        (File::from_raw_fd(keyboard), OwnedFd::from_raw_fd(input))
    }
}

#[test]
fn a_typed_body_starts_the_node_and_its_count_continues_after_a_swap() {
    let directory = tempfile::tempdir().unwrap();
    let (file, log) = (directory.path().join("mine.wasm"), directory.path().join("log"));
    fs::copy(plugin("unstable"), &file).unwrap();
    let (mut keyboard, input) = terminal();
    let mut command = host();
    command.arg("--watch").arg("--plugin").arg(&file).stdin(input).stdout(Stdio::piped());
    let mut node = command.stderr(File::create(&log).unwrap()).spawn().unwrap();
    let mut replies = BufReader::new(node.stdout.take().unwrap()).lines().map(Result::unwrap);

    writeln!(keyboard, r#"{{"type":"generate"}}"#).unwrap();
    assert!(replies.next().unwrap().contains("init_ok"));
    assert!(replies.next().unwrap().contains(r#""id":"n1-1""#));
    fs::write(&file, [fs::read(&file).unwrap(), vec![0, 2, 1, b'v']].concat()).unwrap();
    eventually("the swap", || fs::read_to_string(&log).unwrap().contains("swapped the plugin with"));
    writeln!(keyboard, r#"{{"src":"c7","dest":"n1","body":{{"type":"generate","msg_id":9}}}}"#).unwrap();
    assert!(
        replies
            .next()
            .unwrap()
            .ends_with(r#""c7","body":{"type":"generate_ok","id":"n1-2","in_reply_to":9}}"#)
    );
    // Control-D ends the input.
    keyboard.write_all(b"\x04").unwrap();
    assert!(output_of(node, PATIENCE).status.success());
    assert!(fs::read_to_string(&log).unwrap().contains("type the body of a request"));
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
