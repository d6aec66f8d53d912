//! Progress, colours, redirection, printed commands, and what a command leaves behind.

use std::fs;

use glomers_test_support::host_executable;
use glomers_test_support::terminal::{CTRL_C, CTRL_Z};

use super::{BAD, GOOD, open};

#[test]
fn a_trace_has_whole_lines_in_a_pipe_and_on_the_screen() {
    let (dir, mut terminal) = open();
    terminal.run(&format!("host test {GOOD} -q"));
    terminal.run("host report store/latest --trace > whole 2>&1 < /dev/null");
    let whole = fs::read_to_string(dir.path().join("whole")).unwrap();
    assert!(whole.lines().any(|line| line.len() > 80), "{whole}");
    for pipe in ["", "| grep ."] {
        assert_eq!(
            terminal.run(&format!("host report store/latest --trace {pipe}")).all.trim(),
            whole.trim()
        );
    }
}

#[test]
fn json_is_not_wrapped() {
    let (_dir, mut terminal) = open();
    for command in
        [&*format!("test {BAD}"), "check store/latest", "challenges 1 --plugin echo", "inspect echo"]
    {
        let screen = terminal.run(&format!("host {command} --json"));
        assert!(serde_json::from_str::<serde_json::Value>(&screen.all).is_ok(), "{command}");
    }
}

#[test]
fn progress_and_colours_appear_only_where_they_are_wanted() {
    let (_dir, mut terminal) = open();
    for (before, after, expected) in [
        ("", "", (true, true)),
        ("NO_COLOR=1", "", (true, false)),
        ("", "| tee log", (false, false)),
        ("", "2> log", (false, true)),
    ] {
        let raw = terminal.run(&format!("{before} host challenges 1 --plugin echo {after}")).raw;
        assert_eq!((raw.contains("finding the solutions"), raw.contains("\x1b[32m")), expected, "{raw:?}");
    }
}

/// `Terminal::finish` fails if progress remains.
#[test]
fn a_signal_erases_the_progress_and_leaves_no_files() {
    let (dir, mut terminal) = open();
    let temporary = tempfile::tempdir_in(&dir).unwrap();
    terminal.export("TMPDIR", temporary.path());
    for (command, progress, status) in [
        ("test --time-limit 1000000 --rate 100", "under load", 130),
        ("test --time-limit 3600 --real-time --log-stderr", "under load", 130),
        ("test --seeds 100000000", "to go", 130),
        ("hunt --for 1h", "0 findings", 0),
    ] {
        terminal.start(&format!("host {command} -w echo --plugin echo --node-count 1"));
        for _ in 0..2 {
            terminal.wait_for(progress);
            terminal.press(CTRL_Z);
            terminal.finish();
            terminal.start("fg");
        }
        terminal.wait_for(progress);
        terminal.press(CTRL_C);
        terminal.finish().assert_status(status);
    }
    terminal.run("host runs").assert_shows(&["0 runs"]);
    assert_eq!(fs::read_dir(&temporary).unwrap().count(), 0);
}

#[test]
fn a_printed_command_works_when_it_is_pasted() {
    let (dir, mut terminal) = open();
    std::os::unix::fs::symlink(host_executable(), dir.path().join("host")).unwrap();
    for executable in ["host", "./host"] {
        let failure =
            terminal.run(&format!("{executable} test {BAD} --seed 1 --store 'my long list of runs'"));
        terminal.run(failure.after("replay: ")).assert_status(1).assert_shows(&["Lost element"]);
        let shrunk = terminal.run(failure.after("next: "));
        terminal.run(shrunk.after("replay: ")).assert_status(0).assert_shows(&["as expected"]);
        assert!(dir.path().join(shrunk.after("report: ")).is_file());
        terminal.export("PATH", std::env::var_os("PATH").unwrap());
    }
    // The report offers this command.
    let about = fs::read_to_string(dir.path().join("store/latest/test.json")).unwrap();
    let about: serde_json::Value = serde_json::from_str(&about).unwrap();
    terminal.run(&format!("./{}", about["replay"].as_str().unwrap())).assert_status(0);
}

#[test]
fn an_answer_is_repeated_only_if_it_has_scrolled_off() {
    let (_dir, mut terminal) = open();
    for (rows, count) in [(14, 2), (60, 1)] {
        terminal.report_height(rows);
        let screen = terminal.run(&format!("host test {BAD} --seed 1"));
        assert_eq!(screen.all.matches("on 1 node: INVALID").count(), count);
        assert_eq!(screen.all.matches("next: ").count(), 1);
    }
}

#[test]
fn the_latest_run_is_found_after_the_project_is_renamed() {
    let (_dir, mut terminal) = open();
    terminal.run(&format!("host test {GOOD} --store old/store && mv old new")).assert_status(0);
    terminal.run("host check new/store/latest && host check new/store/echo/latest").assert_status(0);
}

#[test]
fn a_run_that_was_stored_in_part_is_not_listed() {
    let (dir, mut terminal) = open();
    let test = format!("host test {GOOD} --rate 2000 -q --no-report");
    terminal.run(&test).assert_status(0);
    // A signal ends the command when it writes its first large file.
    terminal.run(&format!("(ulimit -c 0; ulimit -f 32; {test})"));
    let results = glob::glob(&format!(
        "{}/store/echo/2*/results.json",
        glob::Pattern::escape(dir.path().to_str().unwrap())
    ));
    assert_eq!(results.unwrap().count(), 2);
    terminal.run("host runs").assert_shows(&["1 run;"]);
}
