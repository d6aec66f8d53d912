//! The simulator's commands build a name or a directory, and use a component as it is.

use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugin;
use glomers_test_support::process::output;

use super::{Repository, source};

pub const TEST: &str = "test -w echo --time-limit 1 --rate 10 --seed 1 --no-report";
const OLD_BUILD: &str = "warning: plugins/echo.wasm is older than src/lib.rs";

/// A plugin that fails the workload `echo`.
pub const WRONG: &str = "unique-ids";

#[test]
fn a_name_or_a_directory_is_built_once_by_each_test() {
    for (directory, plugin) in [
        ("echo", "echo"),
        ("echo", "."),
        ("echo/src", ".."),
        ("", "echo"),
        ("", "echo/"),
        ("echo/src", "echo"),
    ] {
        let repository = Repository::new(WRONG);
        let test = || repository.run(directory, &format!("{TEST} --plugin {plugin}"));
        let (status, text) = test();
        assert!(
            status == 1 && text.contains("warning: odd --> src/lib.rs:2:1"),
            "{plugin} in {directory}: {text}"
        );
        repository.save("echo");
        for (status, text) in [test(), test()] {
            assert!(status == 0 && !text.contains("older"), "{plugin} in {directory}: {text}");
        }
        assert_eq!(repository.builds(), 3);
    }
}

#[test]
fn no_command_runs_the_previous_build_after_a_compile_error() {
    let repository = Repository::built("echo");
    repository.write("echo/transcript", "");
    repository.save("");
    for command in [
        &format!("{TEST} --plugin echo"),
        &format!("{TEST} --plugin . --seeds 2"),
        &format!("{TEST} --plugin . --real-time"),
        &format!("{TEST} --plugin broadcast --nemesis swap=."),
        &format!("{TEST} --bin {} -- --plugin echo", host_executable()),
        "hunt -w echo --runs 1 --plugin .",
        "challenges 1 --plugin echo",
        "challenges 1 --plugin .",
        "converse transcript --plugin .",
        "inspect .",
        "--plugin .",
    ] {
        let (status, text) = repository.run("echo", command);
        let has_error = ["echo does not compile", "src/lib.rs:1:1"].iter().all(|part| text.contains(part));
        assert!(status != 0 && has_error, "{command}: {text}");
    }
}

#[test]
fn a_malformed_manifest_hides_neither_an_edit_nor_the_project() {
    for repository in [Repository::built("echo"), Repository::new("echo")] {
        repository.write("echo/Cargo.toml", "[package");
        for plugin in ["echo", "."] {
            let (status, text) = repository.run("echo", &format!("{TEST} --plugin {plugin}"));
            assert!(status == 254 && text.contains("cannot parse"), "{plugin}: {text}");
        }
    }
}

#[test]
fn an_edit_counts_even_if_it_is_older_than_the_component() {
    let repository = Repository::built("echo");
    repository.save(WRONG);
    repository.backdate();
    assert_eq!(repository.run("echo", &format!("{TEST} --plugin echo")).0, 1);

    repository.save("echo");
    repository.write("saved-meanwhile", &source(WRONG));
    repository.run("echo", "build");
    assert_eq!(repository.run("echo", &format!("{TEST} --plugin echo")).0, 1);
}

#[test]
fn a_component_is_used_as_it_is_and_the_last_line_says_if_it_is_stale() {
    let repository = Repository::built("echo");
    let commands = [
        TEST,
        &format!("{TEST} --seeds 2"),
        &format!("{TEST} --json"),
        "hunt -w echo --runs 1",
        "challenges 1",
    ];
    let (status, text) = repository.run("echo", &format!("{TEST} --plugin plugins/echo.wasm"));
    assert!(status == 0 && !text.contains("older"), "{text}");
    repository.save(WRONG);
    for command in commands {
        let script = format!("\"$0\" {command} --plugin plugins/echo.wasm 2>&1");
        let run = output(repository.command("sh", "echo").args(["-c", &script, host_executable()]));
        let text = String::from_utf8(run.stdout).unwrap();
        assert!(
            run.status.success() && text.lines().last().unwrap().contains(OLD_BUILD),
            "{command}: {text}"
        );
    }
    assert_eq!(repository.builds(), 1);
}

#[test]
fn without_the_toolchain_only_a_build_that_is_known_to_be_current_runs() {
    let repository = Repository::new("echo");
    let commands = [TEST, "challenges 1", "inspect", "--watch"]
        .map(|it| if it == "inspect" { it.to_owned() } else { format!("{it} --plugin") });
    let passes = |command: &str, plugin: &str, cache: Option<&str>| {
        let mut host = repository.host("echo", &format!("{command} {plugin}"));
        host.envs(cache.map(|name| ("GLOMERS_CACHE", repository.path(name))));
        output(host.env("PATH", "/nonexistent").env_remove("CARGO")).status.success()
    };
    let assert_all = |expected: bool| {
        for (command, plugin) in commands.iter().flat_map(|it| [(it, "."), (it, "echo")]) {
            assert_eq!(passes(command, plugin, None), expected, "{command} {plugin}");
        }
    };
    assert_all(false);
    repository.run("echo", "build");
    assert_all(true);
    assert!(!passes(&commands[0], ".", Some("empty-cache")), "no record says which sources were built");
    repository.save(WRONG);
    repository.backdate();
    assert_all(false);
    assert!(passes(&commands[0], "plugins/echo.wasm", None));
}

#[test]
fn a_stored_run_keeps_its_component_but_a_test_replays_it_on_the_current_code() {
    let repository = Repository::new(WRONG);
    let (status, text) = repository.run("echo", &format!("{TEST} --plugin . --store runs"));
    assert_eq!(status, 1, "{text}");
    let failed = std::fs::canonicalize(repository.path("echo/runs/latest")).unwrap();
    repository.save("echo");
    let replay = &format!("test --no-report --schedule {}/schedule.json", failed.display());
    for command in ["shrink runs/latest", "why runs/latest"] {
        let (_, text) = repository.run("echo", command);
        assert!(
            !text.contains("different version") && text.contains("the build that the run recorded"),
            "{command}: {text}"
        );
    }
    assert_eq!(repository.builds(), 1);
    let (status, text) = repository.run("echo", replay);
    assert!(status == 0 && repository.builds() == 2 && text.contains("no longer fails"), "{text}");
    assert_eq!(repository.run("echo", &format!("{replay} --plugin .")).0, 0);
    let (status, text) = repository.run("echo", &format!("shrink {}", failed.display()));
    assert!(status == 0 && !text.contains("different version"), "{text}");
}

#[test]
fn a_scenario_tests_the_current_sources() {
    let repository = Repository::built("echo");
    let scenario = r#"{"test": "-w echo --plugin echo", "expect": "valid", "schedule": [{"at": 0, "worker": 0, "f": "echo", "value": "a"}]}"#;
    repository.write("echo/scenario.json", scenario);
    let replay = || repository.run("echo", "test --no-report --schedule scenario.json");
    assert_eq!(replay().0, 0, "{}", replay().1);
    repository.save(WRONG);
    assert_ne!(replay().0, 0);
}

#[test]
fn a_directory_that_is_not_a_plugins_is_refused() {
    let repository = Repository::new("echo");
    let (status, text) = repository.run("echo", &format!("{TEST} --plugin ./src"));
    assert!(status == 254 && text.contains("src is not a plugin directory"), "{text}");
}

#[test]
fn the_test_of_a_pinned_command_runs_its_build_first() {
    let repository = Repository::new("echo");
    let node = |name: &str| format!("exec '{}' --plugin '{}'", host_executable(), plugin(name).display());
    repository
        .write("native/host.toml", "[challenges]\n1 = { command = 'sh built', build = 'cp source built' }");
    let test = || repository.run("native", "test --time-limit 1 --rate 20");
    for (source, is_valid) in [(node("echo"), true), ("exit 1".to_owned(), false)] {
        repository.write("native/source", &source);
        let (status, text) = test();
        assert_eq!(status == 0, is_valid, "{text}");
        assert!(text.contains("host.toml runs `cp source built`, and then `sh built`"), "{text}");
    }
    std::fs::remove_file(repository.path("native/source")).unwrap();
    let (status, text) = test();
    assert!(status != 0 && text.contains("the build command `cp source built` failed"), "{text}");
}
