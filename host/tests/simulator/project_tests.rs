//! Commands apply every flag of their entry in `host.toml`, or refuse the entry.

use std::fs;
use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugin;
use glomers_test_support::process::{Process, output};
use serde_json::Value;
use tempfile::TempDir;

struct Project(TempDir);

impl Project {
    /// A project whose only test runs the plugin `echo.wasm` with these flags.
    fn with(flags: &str) -> Project {
        let place = tempfile::tempdir().unwrap();
        fs::create_dir(place.path().join("below")).unwrap();
        fs::copy(plugin("echo"), place.path().join("echo.wasm")).unwrap();
        let entry = format!("-w echo --plugin echo.wasm --time-limit 1 --no-report {flags}");
        fs::write(place.path().join("host.toml"), format!("tests = [{entry:?}]")).unwrap();
        Project(place)
    }

    fn command(&self, directory: &str, words: &str) -> Command {
        let mut command = Command::new(host_executable());
        command.args(words.split(' ')).current_dir(self.0.path().join(directory));
        command
    }

    #[track_caller]
    fn run_in(&self, directory: &str, words: &str, status: i32) -> String {
        let run = output(&mut self.command(directory, words));
        let text = String::from_utf8([run.stdout, run.stderr].concat()).unwrap();
        assert_eq!(run.status.code(), Some(status), "{words}: {text}");
        text
    }

    #[track_caller]
    fn run(&self, words: &str, status: i32) -> String {
        self.run_in(".", words, status)
    }

    fn latest(&self, store: &str) -> Value {
        let file = self.0.path().join(store).join("latest/test.json");
        serde_json::from_str(&fs::read_to_string(file).unwrap()).unwrap()
    }
}

#[test]
fn a_test_takes_the_seed_and_the_outputs_of_its_entry() {
    let project = Project::with("--seed 7 --store runs --junit junit.xml");
    project.run_in("below", "test", 0);
    assert_eq!(project.latest("runs")["seed"], 7);
    assert!(project.0.path().join("junit.xml").is_file());
    project.run("test --seed 8 --store other", 0);
    assert_eq!(project.latest("other")["seed"], 8);
}

#[test]
fn an_unrelated_flag_keeps_the_seeds_and_the_targets() {
    let project = Project::with("--seed 4 --seeds 3");
    assert!(project.run("test --junit junit.xml", 0).contains("seeds 4 to 6"));
    assert!(project.run("test --json", 254).contains("pass --seed N"));
    project.run("test --json --seed 5", 0);
    let chatty = Project::with("-w broadcast --plugin broadcast --rate 50 --target msgs-per-op=0.001");
    chatty.run("test --target slowest-ms=1000", 1);
}

#[test]
fn repeated_faults_combine_and_the_command_line_replaces_them() {
    let project = Project::with("--seed 1 --nemesis loss --nemesis=duplicate");
    for (words, faults) in
        [("test", "loss,duplicate"), ("test --nemesis slow --nemesis partition", "partition,slow")]
    {
        project.run(words, 0);
        assert_eq!(project.latest("store")["options"]["nemesis"], faults);
    }
}

#[test]
fn a_hunt_and_a_shell_take_the_entry_too() {
    let project =
        Project::with("--seed 7 --seeds 3 --latency 33 --nodes a,b --nemesis loss --junit junit.xml");
    assert!(project.run("hunt --runs 2 --for 1h", 0).contains("hunting with loss"));
    assert!(project.0.path().join("junit.xml").is_file());
    fs::write(project.0.path().join("commands"), "call a echo echo=1\n").unwrap();
    let commands = fs::File::open(project.0.path().join("commands")).unwrap();
    let shell = project.command(".", "shell --no-report").stdin(commands).output().unwrap();
    assert!(shell.status.success(), "{shell:?}");
    let about = project.latest("store");
    assert_eq!((&about["seed"], &about["options"]["latency"]), (&7.into(), &33.into()));
}

#[test]
fn an_entry_that_cannot_be_applied_is_refused() {
    assert!(Project::with("3c").run("test", 254).contains("cannot name a challenge"));
    assert!(Project::with("--nodes 5").run("test", 254).contains("--node-count 5"));
    let project = Project::with("");
    fs::copy(plugin("g-set"), project.0.path().join("other.wasm")).unwrap();
    let mut dev = Process::start(&mut project.command(".", "dev other.wasm"));
    let is_result = |line: &String| line.contains("a test names") || line.contains("pass");
    assert!(std::iter::repeat_with(|| dev.hear()).find(is_result).unwrap().contains("echo.wasm"));
}
