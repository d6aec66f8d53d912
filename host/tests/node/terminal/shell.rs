//! The prompt of `host shell`, and its reaction to saved files.

use std::fs;

use glomers_test_support::process::eventually;
use glomers_test_support::terminal::{CTRL_C, CTRL_D, CTRL_Z, unwrapped};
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
fn an_unchanged_build_is_swapped_in_only_after_a_partial_swap() {
    let (dir, mut terminal) = open();
    let save = |name, letter| {
        fs::write(dir.path().join("next"), version(letter)).unwrap();
        fs::rename(dir.path().join("next"), dir.path().join(name)).unwrap();
    };
    fs::create_dir(dir.path().join("user")).unwrap();
    save("mine.wasm", 'A');
    save("user/other.wasm", 'G');
    terminal.export("HOME", dir.path().join("user"));
    terminal.start("host shell --plugin mine.wasm");
    terminal.wait_for("no faults]");
    terminal.press("save ~/run.json\nswap ~/other.wasm n2\n");
    terminal.wait_for("swapped n2");
    assert!(dir.path().join("user/run.json").exists());
    save("mine.wasm", 'A');
    terminal.wait_for("swapped n1, n2, n3");
    save("mine.wasm", 'A');
    terminal.wait_for("has not changed the plugin");
    terminal.press(CTRL_D);
    terminal.finish();
}

#[test]
fn a_save_repeats_a_swap_that_a_node_has_refused() {
    let (dir, mut terminal) = open();
    let save = |letter| {
        fs::write(dir.path().join("next"), version(letter)).unwrap();
        fs::rename(dir.path().join("next"), dir.path().join("mine.wasm")).unwrap();
    };
    save('G');
    terminal.start("host shell --plugin mine.wasm --nodes n1");
    terminal.wait_for("no faults]");
    terminal.press("call n1 broadcast message=1\n");
    terminal.wait_for("broadcast_ok");
    for count in 1..=2 {
        save('A');
        terminal.wait_until("a refusal", |text| text.matches("n1 refused").count() == count);
    }
    terminal.press(CTRL_D);
    terminal.finish();
}

#[test]
fn a_typed_line_that_wraps_erases_nothing_above_it() {
    let (_dir, mut terminal) = open();
    terminal.start("host shell --plugin echo");
    terminal.wait_for("no faults]");
    terminal.press("heal\n");
    terminal.wait_for("no fault is active");
    terminal.press(&format!("# {}\ncut n1\n", "x".repeat(200)));
    terminal.wait_for("| cut n1]").assert_shows(&["> heal", "no fault is active"]);
    terminal.press(CTRL_D);
    terminal.finish();
}

#[test]
fn a_list_of_completions_replaces_the_status_line() {
    let (_dir, mut terminal) = open();
    terminal.start("host shell --plugin echo");
    terminal.wait_for("no faults]");
    terminal.press("st\t");
    let screen = terminal.wait_until("a second prompt", |text| text.matches("> stat").count() == 2);
    let list = screen.all.lines().find(|line| line.starts_with("state")).unwrap();
    assert_eq!(unwrapped(list), "state status");
    terminal.press("us\n");
    terminal.wait_until("the status", |text| text.contains("> status"));
    terminal.press(CTRL_D);
    terminal.finish();
}

#[test]
fn the_cluster_runs_during_a_search_of_the_history() {
    let (dir, mut terminal) = open();
    terminal.start("host shell -w echo --plugin echo --rate 50");
    terminal.wait_for("no faults]");
    // The editor prints nothing until the search ends, so only the file shows that the commands have run.
    terminal.press("trace\nwait 1s\ntrace off\nsave run.json\n\x12");
    eventually("the scenario", || dir.path().join("run.json").exists());
    terminal.press("\x07");
    terminal.wait_for("replay: host test --schedule run.json");
    terminal.press(CTRL_D);
    terminal.finish().assert_status(0);
}

#[test]
fn a_pasted_body_is_one_request_and_the_next_shell_remembers_it() {
    let (_dir, mut terminal) = open();
    terminal.start("host shell --plugin echo");
    terminal.wait_for("no faults]");
    terminal.press("call n1 {\n  \"type\": \"echo\", \"echo\": 1\n}\n");
    terminal.wait_for(r#""echo":1"#);
    terminal.press("\x1b[200~cut n3\rcall n2 {\r\t\"type\": \"echo\", \"echo\": 2\r}\x1b[201~\n");
    terminal.wait_for(r#""echo":2"#);
    terminal.press(CTRL_D);
    terminal.finish();
    terminal.start("host shell --plugin echo");
    terminal.wait_for("no faults]");
    terminal.press("\x1b[A\n");
    terminal.wait_for(r#""echo":2"#);
    terminal.press(CTRL_D);
    terminal.finish();
}

#[test]
fn the_editor_works_after_a_suspension() {
    let (_dir, mut terminal) = open();
    terminal.start("host shell --plugin echo");
    terminal.wait_for("no faults]");
    terminal.press(CTRL_Z);
    terminal.finish();
    terminal.start("fg");
    terminal.wait_for("no faults]");
    terminal.press("rest\t");
    terminal.wait_for("> restore");
    terminal.press("\nquit\n");
    terminal.finish();
}

#[test]
fn a_typed_node_that_calls_a_service_points_to_the_shell() {
    let (_dir, mut terminal) = open();
    terminal.start("host --plugin g-counter");
    terminal.wait_for("Ctrl-D stops it");
    terminal.press("{\"type\":\"add\",\"delta\":1}\n");
    terminal.wait_for("`host shell` runs it with both");
}
