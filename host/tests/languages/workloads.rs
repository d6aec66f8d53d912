//! Workloads in the languages that have an SDK for them: a new project that runs as it is, and the queue in Python.

use std::fs;
use std::path::{Path, PathBuf};

use glomers_test_support::plugins::plugin;
use glomers_test_support::root;
use glomers_test_support::tools::with_language;

use super::support::{call, host, host_ok};

#[test]
#[ignore = "suite: rust"]
fn a_new_workload_in_rust_builds_and_runs_as_it_is() {
    let place = tempfile::tempdir().unwrap();
    let dir = new_workload(place.path(), "parrot-workload", "rust");
    let echo = plugin("echo");
    let echo = echo.to_str().expect("a path of letters");
    let verdict = host_ok(&dir, &["test", "-w", "parrot", "--plugin", echo, "--time-limit", "5"]);
    assert!(verdict.starts_with("parrot on 5 nodes: valid"), "{verdict}");
}

/// A new project, by `host new`. Returns its directory.
fn new_workload(place: &Path, name: &str, language: &str) -> PathBuf {
    host_ok(place, &["new", name, "--workload", "--lang", language]);
    let dir = place.join(name);
    assert!(!fs::read_to_string(dir.join("README.md")).unwrap().contains("{{"));
    dir
}

#[test]
fn a_language_without_an_sdk_for_workloads_is_told_what_there_is() {
    let place = tempfile::tempdir().unwrap();
    let refused = host(place.path(), &["new", "parrot", "--workload", "--lang", "zig"]);
    let told = String::from_utf8_lossy(&refused.stderr).into_owned();
    assert!(told.contains("no workload SDK for zig, only for rust and python"), "{told}");
}

/// What a new project in Python does, without the ten seconds that it takes to compile an interpreter.
const ECHO: &str = "import random, workload
echoes = workload.Echoes()
f, value = echoes.next(0, 0, random.Random(1))
assert echoes.begin(0, f, value).value == {'type': 'echo', 'echo': value}
assert echoes.reply(0, f, value, {'type': 'echo_ok', 'echo': value}).value == value";

#[test]
#[ignore = "suite: python"]
fn a_queue_in_python_accepts_what_is_right_and_catches_what_is_not() {
    with_language("python", |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_workload(place.path(), "queue-workload", "python");
        let echo = call("python3", &dir, &["-c", ECHO]);
        assert!(echo.status.success(), "{}", String::from_utf8_lossy(&echo.stderr));
        // The same project with the workload of the tree.
        fs::copy(root().join("plugins/lang/queue-workload/workload.py"), dir.join("workload.py")).unwrap();
        let plugins = place.path().join("plugins");
        glomers_toolchains::one(&dir, Some(&plugins)).expect("it compiles");
        for name in ["objects", "crooked"] {
            fs::copy(plugin(name), plugins.join(format!("{name}.wasm"))).unwrap();
        }
        let run = |words: &str| {
            let words =
                format!("test -w queue --time-limit 10 --rate 20 --seeds 4 --no-report --no-shrink {words}");
            let output = host(place.path(), &words.split(' ').collect::<Vec<_>>());
            (output.status.code(), String::from_utf8_lossy(&output.stdout).into_owned())
        };
        let (status, told) = run("--plugin objects --nemesis partition,kill,pause --nemesis-interval 2");
        assert_eq!(status, Some(0), "{told}");
        for (design, more, rule) in [
            ("read-then-remove", "--latency 10", " came out 2 times"),
            ("in-memory", "--nemesis kill --nemesis-interval 2", " acknowledged values were never dequeued"),
        ] {
            let (status, told) = run(&format!("--plugin crooked --set design={design} {more}"));
            assert!(status == Some(1) && told.contains(rule), "{design}: {told}");
        }
        // Who only promises at least once may deliver twice.
        let (_, told) = run(
            "--plugin crooked --set design=read-then-remove --latency 10 --option delivery=at-least-once",
        );
        assert!(!told.contains("came out 2 times"), "{told}");
        // Some final phases begin without a leader. Immediate retries would then never let virtual time advance.
        let hunt = "hunt -w queue --plugin objects --nemesis partition,kill --runs 30 --no-report --json";
        let output = host(place.path(), &hunt.split(' ').collect::<Vec<_>>());
        let summary: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
        assert!(summary["verdict"] == "valid" && summary["undecided"] == 0, "{summary}");
    });
}

const MISTAKEN: &str = r#"
from glomers import JUDGE, Workload, ok, request

class Mistaken(Workload):
    operations = {"echo": "write"}
    checks = {"rules": JUDGE}
    options = {"in": ("where the mistake is", "")}

    def start(self, context):
        self.place = context.options["in"]

    def next(self, worker, elapsed_ms, draws):
        return "echo" if self.place == "next" else ("echo", 1)

    def begin(self, worker, f, value):
        return {"type": "echo"} if self.place == "begin" else request(type="echo", echo=value)

    def reply(self, worker, f, value, reply):
        return ok({}["own"] if self.place == "reply" else reply["value" if self.place == "node" else "echo"])

    def judge(self, history):
        return None if self.place == "judge" else []
"#;

#[test]
#[ignore = "suite: python"]
fn a_mistake_of_a_workload_in_python_is_told_with_its_place_and_not_blamed_on_a_node() {
    with_language("python", |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_workload(place.path(), "trial-workload", "python");
        fs::write(dir.join("workload.py"), MISTAKEN).unwrap();
        let plugins = place.path().join("plugins");
        glomers_toolchains::one(&dir, Some(&plugins)).expect("it compiles");
        fs::copy(plugin("echo"), plugins.join("echo.wasm")).unwrap();
        for (mistake, expected) in [
            ("next", "Mistaken.next returned 'echo': an operation must be a name and a value"),
            ("begin", "Mistaken.begin returned {'type': 'echo'}: a step must be the result of `request`"),
            ("reply", "KeyError: 'own'"),
            ("judge", "Mistaken.judge returned None"),
            ("node", "'value' is missing in"),
        ] {
            let words =
                format!("test -w trial --plugin echo --time-limit 1 --no-report --option in={mistake}");
            let output = host(place.path(), &words.split(' ').collect::<Vec<_>>());
            let told = [output.stdout, output.stderr]
                .map(|said| String::from_utf8_lossy(&said).into_owned())
                .concat();
            assert!(told.contains(expected), "{mistake}: {told}");
            assert_eq!(told.contains("INVALID"), mistake == "node", "{mistake}: {told}");
        }
    });
}
