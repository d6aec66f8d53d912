//! Programs that the system cannot run: what is wrong is said once, before anything is started, with the remedy.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use glomers_test_support::runs::{Finished, test_with};

/// Tests a file with these contents as a program of three nodes.
fn program(contents: &[u8], mode: u32) -> Finished {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("node");
    fs::write(&file, contents).unwrap();
    fs::set_permissions(&file, fs::Permissions::from_mode(mode)).unwrap();
    run(&file)
}

fn run(file: &Path) -> Finished {
    test_with(&["-w", "echo", "--node-count", "3", "--time-limit", "1", "--bin", file.to_str().unwrap()])
}

#[track_caller]
fn refused(run: &Finished, words: &[&str]) {
    let stderr = run.stderr();
    assert_eq!(run.status(), 254, "{stderr}");
    assert_eq!(stderr.lines().count(), 1, "{stderr}");
    assert!(stderr.starts_with("host: cannot run /"), "{stderr}");
    for word in words {
        assert!(stderr.contains(word), "{word}: {stderr}");
    }
}

#[test]
fn a_missing_interpreter_keeps_a_test_from_starting() {
    for (script, words) in [
        ("#!/bin/nope\n", "check that its interpreter exists"),
        ("#!/usr/bin/env nope-at-all\n", "nope-at-all"),
    ] {
        let run = program(script.as_bytes(), 0o755);
        assert!(run.status() == 255 && run.stderr().contains(words), "{}", run.stderr());
    }
}

#[test]
fn what_was_meant_is_said_where_there_is_no_such_file() {
    let folder = tempfile::tempdir().unwrap();
    let link = folder.path().join("link");
    std::os::unix::fs::symlink("/no/such/node", &link).unwrap();
    for (bin, told) in [
        ("sh", "--bin does not search PATH; try: --bin /"),
        ("sh ./node.sh -v", "arguments come after `--`; try: --bin /"),
        ("/bin/sh -v", "try: --bin /"),
        ("~/node.py", "the shell does not expand `~` in quotes"),
        (link.to_str().unwrap(), "it is a link to /no/such/node, which does not exist"),
        ("no such node", "No such file"),
    ] {
        let run = test_with(&["-w", "echo", "--bin", bin]);
        assert_eq!((run.status(), run.stderr().lines().count()), (254, 1), "{}", run.stderr());
        assert!(run.stderr().starts_with(&format!("host: cannot find {bin}: ")), "{}", run.stderr());
        assert!(run.stderr().contains(told), "{}", run.stderr());
    }
}

#[test]
fn what_is_typed_for_a_program_and_does_not_reach_it_is_told_with_the_remedy() {
    for (words, told) in [
        ("--bin=/bin/sh -u ./node.sh", "after `--`: -- -u"),
        ("--bin /bin/sh –-nemesis partition", "contains an en dash (–) instead of a hyphen; type --nemesis"),
        ("--bin /bin/sh --set a=b", "--set is for plugins; pass arguments to a --bin program after `--`"),
        ("--bin /bin/sh --max-memory 1GiB", "--max-memory is for plugins"),
        ("--bin /bin/sh --cluster-wait 1s", "--cluster-wait is for plugins"),
    ] {
        let words: Vec<_> = ["-w", "echo"].into_iter().chain(words.split(' ')).collect();
        let run = test_with(&words);
        assert_eq!(run.status(), 254, "{words:?}: {}", run.stderr());
        assert!(run.stderr().contains(told), "{words:?}: {}", run.stderr());
    }
}

#[test]
fn a_missing_run_bit_is_told_with_chmod() {
    refused(&program(b"#!/bin/sh\n", 0o644), &["it is not executable; run: chmod +x /"]);
}

#[test]
fn text_that_was_saved_on_windows_is_told_with_the_remedy() {
    let editor = if cfg!(target_os = "linux") { "sed -i" } else { "perl -pi -e" };
    refused(&program(b"#!/bin/sh\r\necho\r\n", 0o755), &["(CRLF)", r"`/bin/sh\r`", editor]);
    refused(&program(b"#!/usr/bin/env sh\r\necho\r\n", 0o755), &["(CRLF)", r"`sh\r`"]);
    refused(&program(b"\xef\xbb\xbf#!/bin/sh\n", 0o755), &["byte-order mark hides its #!"]);
}

#[test]
fn a_carriage_return_after_an_interpreters_argument_is_named_if_the_node_fails() {
    let run = program(b"#!/bin/sh -e\r\necho\r\n", 0o755);
    let output = run.stdout() + &run.stderr();
    assert_eq!(run.status(), 255, "{output}");
    assert!(output.contains("has a Windows line ending (CRLF)"), "{output}");
}

#[test]
fn what_is_no_program_is_called_what_it_is() {
    refused(&run(&std::env::temp_dir()), &["it is a directory; pass the executable in it"]);
    refused(&run(Path::new("/dev/null")), &["it is not a regular file"]);
    refused(&program(b"", 0o755), &["the file is empty"]);
    refused(&program(b"\0asm\x0d\0\x01\0", 0o755), &["it is WebAssembly", "--program", "--plugin"]);
}

#[cfg(target_os = "linux")]
#[test]
fn an_executable_for_another_machine_is_named() {
    let mut header = fs::read("/proc/self/exe").unwrap()[..64].to_vec();
    header[18..20].fill(0xff);
    let run = program(&header, 0o755);
    assert!(
        run.status() == 255 && run.stderr().contains("not an executable for this system"),
        "{}",
        run.stderr()
    );
    assert!(!self::run(Path::new("/bin/false")).stderr().contains("not an executable"));
}

#[test]
fn a_script_without_a_first_line_runs_and_that_is_said_when_it_dies() {
    let run = program(b"import sys\n", 0o755);
    assert_eq!(run.status(), 255, "{}", run.stderr());
    assert!(run.stderr().contains("does not start with #!, so it was run by /bin/sh"), "{}", run.stderr());
    assert_eq!(run.stderr().matches("host: ").count(), 1, "{}", run.stderr());
}
