//! A unit test runs the plugin beside it, and hides no failure. `guest-sdk/tests/harness.rs` has the tests for Rust.

use std::path::PathBuf;

use glomers_test_support::driver::Driver;

use super::*;
use crate::support::load_text;

/// A project with the plugin from `probe/`, and its test in a subdirectory.
struct Probe {
    _place: tempfile::TempDir,
    dir: PathBuf,
    command: &'static str,
}

impl Probe {
    fn new(language: &str, [plugin, test]: [&str; 2], command: &'static str) -> Probe {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "trial", language);
        let sources = root().join("host/tests/languages/ordinary/unit_tests/probe");
        write(&dir, "tests/vectors.json", &json!(vectors::all()).to_string());
        fs::copy(sources.join(plugin), dir.join(plugin)).unwrap();
        fs::copy(sources.join(test), dir.join("tests").join(test)).unwrap();
        Probe { _place: place, dir, command }
    }

    /// The command of a test that only sends these requests.
    fn sending(&self, requests: &[Value]) -> String {
        format!("env REQUESTS={} {}", json!(requests), self.command)
    }

    fn assert_hides_no_failure(&self, loops: &[&str]) {
        assert_succeeds(&self.dir, self.command);
        assert_succeeds(&self.dir, &self.sending(&[json!({"type": "assert", "holds": true})]));
        assert_fails(
            &self.dir,
            &self.sending(&[json!({"type": "assert", "holds": false})]),
            "broken assertion: order",
        );
        assert_fails(&self.dir, &self.sending(&[json!({"type": "spawn", "task": "die"})]), ": dead");
        // A busy machine can only make this failure come earlier.
        for how in loops {
            let command = self.sending(&[json!({"type": "spin", "how": how})]);
            assert_fails(&self.dir, &format!("env GLOMERS_SPIN_LIMIT=1 {command}"), "endless loop");
        }
    }

    fn assert_warns_once(&self) {
        for (harmless, spoiling, warnings) in [(1, 0, 0), (0, 2, 1), (20, 1, 1)] {
            let requests =
                [vec![json!({"type": "increment"}); harmless], vec![json!({"type": "spoil"}); spoiling]];
            let printed = assert_succeeds(&self.dir, &self.sending(&requests.concat()));
            assert_eq!(printed.matches("warning: ").count(), warnings, "{printed}");
        }
    }

    fn edit(&self, file: &str, old: &str, new: &str) {
        let source = fs::read_to_string(self.dir.join(file)).unwrap();
        assert!(source.contains(old));
        write(&self.dir, file, &source.replace(old, new));
    }
}

#[test]
#[ignore = "suite: go"]
fn the_go_harness_hides_nothing() {
    with_language("go", |_| {
        let probe = Probe::new("go", ["plugin.go", "probe_test.go"], "go test -v ./tests");
        probe.assert_hides_no_failure(&["plain", "yielding"]);
        probe.assert_warns_once();
    });
}

#[test]
#[ignore = "suite: js"]
fn the_javascript_harness_hides_nothing() {
    tools::with_program("node", &["--version"], "install Node.js", || {
        let probe = Probe::new("js", ["plugin.js", "probe.test.js"], "node --test tests/probe.test.js");
        probe.assert_hides_no_failure(&["stubborn", "yielding"]);
        probe.assert_warns_once();

        let above = probe.dir.parent().unwrap();
        write(above, "plugin.js", "throw new Error('another plugin');");
        assert_succeeds(above, "node --test trial/tests/probe.test.js");

        let explicit = "{}; node.migrate({ version: 1, save: () => state, load() {} })";
        probe.edit("plugin.js", "node.state({ extras: [] })", explicit);
        probe.edit("plugin.js", "new WeakMap()", "state");
        probe.assert_warns_once();
    });
}

#[test]
#[ignore = "suite: python"]
fn the_python_harness_hides_nothing() {
    tools::with_python(|| {
        let probe =
            Probe::new("python", ["plugin.py", "test_probe.py"], "python3 -m unittest discover tests");
        probe.assert_hides_no_failure(&["plain", "yielding", "syncing", "stubborn"]);
        probe.assert_warns_once();
        probe.edit(
            "plugin.py",
            "node.state(State())",
            "State(); node.on_save(version=1)(lambda: state.extras)",
        );
        probe.assert_warns_once();
    });
}

#[test]
#[ignore = "suite: python"]
fn python_tests_of_two_plugins_run_in_one_process() {
    tools::with_python(|| {
        let place = tempfile::tempdir().unwrap();
        let repository = place.path();
        fs::create_dir(repository.join(".git")).unwrap();
        for (name, flags) in [("my-echo", ""), ("txn", " --challenge 6a --plugin")] {
            assert_succeeds(repository, &format!("host new {name} --lang python{flags}"));
            let dir = repository.join(name);
            write(
                &dir,
                "plugin.py",
                &(fs::read_to_string(dir.join("plugin.py")).unwrap() + "import sibling\n"),
            );
            write(&dir, "sibling.py", &format!("NAME = {name:?}"));
            write(
                &dir,
                "fixture.py",
                "from glomers.testing import start\ndef plugin(): return start().plugin",
            );
            let test = format!("import fixture, sibling\nassert fixture.plugin().sibling.NAME == {name:?}");
            write(&dir, &format!("tests/test_below_{name}.py"), &test);
        }
        // pytest also puts the directory of every test in the path.
        let unittest = "env PYTHONPATH=txn:my-echo:txn/tests:my-echo/tests python3 -m unittest";
        assert_succeeds(
            repository,
            &format!("{unittest} test_my_echo test_txn test_below_my-echo test_below_txn"),
        );
        for (file, failure) in
            [("sibling.py", "No module named 'sibling'"), ("plugin.py", "cannot find plugin.py")]
        {
            fs::remove_file(repository.join("my-echo").join(file)).unwrap();
            assert_fails(repository, &format!("{unittest} test_my_echo"), failure);
        }
    });
}

#[test]
#[ignore = "suite: python"]
fn python_replies_to_a_stored_request_after_a_swap() {
    with_language("python", |language| {
        let plugin = load_text(language, include_str!("probe/plugin.py"));
        let mut node: Driver = Driver::started(&plugin, &[]);
        let [first, second] = ["wait"; 2].map(|kind| node.request(json!({"type": kind})));
        node.try_swap(&plugin, false).unwrap();
        assert_eq!(node.ask("release")["type"], "ok");
        assert_eq!(node.reply_to(first)["type"], "wait_ok");
        assert_eq!(node.reply_to(second)["code"], 11);
    });
}
