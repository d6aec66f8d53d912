//! The prompt of `host shell`, and its reaction to saved files.

use std::fs;

use glomers_test_support::terminal::{CTRL_C, CTRL_D};
use glomers_test_support::unstable::version;

use super::open;

#[test]
fn the_shell_survives_broken_builds_and_typos_and_keeps_a_half_typed_line() {
    let (dir, mut terminal) = open();
    let save = |wasm: &[u8]| {
        fs::write(dir.path().join("next"), wasm).unwrap();
        fs::rename(dir.path().join("next"), dir.path().join("mine.wasm")).unwrap();
    };
    save(b"broken");
    terminal.start("host shell -w unique-ids --plugin mine.wasm");
    terminal.wait_for("waiting for a fix");
    save(&version('A'));
    terminal.wait_for("no faults]");
    terminal.press("typo\ncall n1 generate\ncut n3\nca\tn1 gene");
    terminal.wait_for("| cut n3]").assert_shows(&["unknown command `typo`", "n1-1"]);
    save(b"broken");
    terminal.wait_for("the old version keeps running");
    save(&version('G'));
    terminal.wait_for("swapped n1, n2, n3");
    terminal.press("rate\n");
    terminal.wait_for("n1-2");
    terminal.press(&format!("wait 1h\n{CTRL_C}"));
    terminal.wait_for("cancelled");
    terminal.press(CTRL_D);
    terminal.finish().assert_status(0).assert_shows(&["on 3 nodes: valid", "files: store/unique-ids/"]);
}

#[test]
fn a_typed_node_that_calls_a_service_points_to_the_shell() {
    let (_dir, mut terminal) = open();
    terminal.start("host --plugin g-counter");
    terminal.wait_for("Ctrl-D stops it");
    terminal.press("{\"type\":\"add\",\"delta\":1}\n");
    terminal.wait_for("`host shell` runs it with both");
}
