//! Each form of pin in a released `[challenges]` table selects the same solution.
//!
//! The replay command shows how a pin was read. Most of the solutions fail at once, which keeps these tests short.

use serde_json::Value;

use super::fixtures::Fixtures;

/// Grades a challenge, and returns its `N` rows.
fn grade<const N: usize>(fixtures: &Fixtures, challenge: &str, status: i32) -> [Value; N] {
    let mut command = fixtures.command(&format!("challenges {challenge} --json"));
    let output = command.current_dir(fixtures.path("server")).output().unwrap();
    assert_eq!(output.status.code(), Some(status), "{output:?}");
    serde_json::from_slice::<Vec<Value>>(&output.stdout).unwrap().try_into().unwrap()
}

#[track_caller]
fn assert_ran_with(row: &Value, arguments: &[&str]) {
    let replay = row["replay"].as_str().unwrap();
    for argument in arguments {
        assert!(replay.contains(argument), "`{replay}` lacks `{argument}`");
    }
}

#[test]
fn each_program_and_command_in_a_list_runs() {
    for fixtures in Fixtures::with("server/host.toml") {
        let [path, table, command] = grade(&fixtures, "1", 1);
        assert_ran_with(&path, &["--program", "programs/threads.wasm"]);
        assert_ran_with(&table, &["--program", "programs/threads.wasm", "--env LOG=off", "-- label"]);
        assert_ran_with(&command, &["--bin", "echo command"]);
        assert!(fixtures.read("server/steps").starts_with("build\ncommand\n"));
    }
}

#[test]
fn the_pin_of_a_part_overrides_that_of_its_challenge() {
    for fixtures in Fixtures::with("server/host.toml") {
        let [inherited] = grade(&fixtures, "3a", 0);
        assert_ran_with(&inherited, &["--plugin", "plugins/flood.wasm"]);
        let [overridden] = grade(&fixtures, "3b", 1);
        assert_ran_with(&overridden, &["--plugin", "plugins/flood.wasm", "--set fanout=2"]);
        let [empty] = grade(&fixtures, "3c", 1);
        assert_eq!(empty["verdict"], "not-started");
    }
}
