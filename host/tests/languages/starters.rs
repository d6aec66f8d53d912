//! `host new --challenge`: starters build, reply to every request, and fail their challenge.

use std::fs;
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};

use glomers_test_support::process::{PATIENCE, output_of};
use glomers_test_support::tools::with_language;
use glomers_toolchains::Language;
use serde_json::Value;

use super::support::{host, host_ok};

super::each_language!(
    #[ignore = "suite: rust-programs"]
    the_starter_replies_and_fails
);

/// The workload with the most requests, in a challenge that also has a key-value service.
fn the_starter_replies_and_fails(language: &'static Language) {
    let place = tempfile::tempdir().unwrap();
    let printed = host_ok(place.path(), &["new", "--challenge", "5b", "--lang", language.name]);
    let dir = place.path().join("challenge-5b");
    if printed.contains(" plugin for ") {
        host_ok(&dir, &["build", "."]);
        assert_replies_and_fails(&dir, "kafka", &["--plugin", "challenge-5b"]);
    } else {
        assert_replies_and_fails(&dir, "kafka", &["--program", "."]);
    }
}

/// The checker must reject the replies' contents, not their form or their absence.
fn assert_replies_and_fails(dir: &Path, workload: &str, subject: &[&str]) {
    let test =
        ["test", "-w", workload, "--node-count", "1", "--rate", "100", "--time-limit", "2", "--seed", "1"];
    let output = host(dir, &[&test, subject].concat());
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_eq!(output.status.code(), Some(1), "{text}");
    let results: Value = serde_json::from_str(&read(dir, "store/latest/results.json")).unwrap();
    assert!(results["stats"]["ok-count"].as_u64().unwrap() > 50, "{text}");
    assert_eq!(results["stats"]["fail-count"], 0, "{text}");
    assert!(!text.contains("malformed"), "{text}");
}

fn read(dir: &Path, file: &str) -> String {
    fs::read_to_string(dir.join(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
}

fn write(dir: &Path, file: &str, text: &str) {
    fs::create_dir_all(dir.join(file).parent().unwrap()).unwrap();
    fs::write(dir.join(file), text).unwrap();
}

/// In JavaScript, another workload costs no compilation. The challenges with a high rate get a shorter test.
#[test]
#[ignore = "suite: js-programs"]
fn the_starters_of_the_other_workloads_fail_with_a_reason() {
    with_language("js", |_| {
        let place = tempfile::tempdir().unwrap();
        for (id, command, reason) in [
            ("1", "challenges 1", "Wrong echo"),
            ("2", "test -w unique-ids --time-limit 2", "Duplicate ID"),
            ("3a", "challenges 3a", "Lost element"),
            ("4", "challenges 4", "Impossible counter value"),
            (
                "6a",
                "test -w txn-rw-register --rate 100 --time-limit 2 --consistency-models read-uncommitted",
                "every read was empty",
            ),
        ] {
            host_ok(place.path(), &["new", id, "--challenge", id, "--lang", "js"]);
            let words: Vec<_> = command.split(' ').chain(["--program", "."]).collect();
            let output = host(&place.path().join(id), &words);
            let text = String::from_utf8_lossy(&output.stdout);
            assert!(text.contains(reason) && !text.contains("Everything looks good"), "{id}: {text}");
        }
    });
}

/// Fills in the starter of challenge 4, by replacing parts of it, and tests the result on one node. One client needs no retries.
/// Each solution uses `read`, `write` and `cas`, and must recognize error 20.
fn assert_solves_counter(language: &str, file: &str, edits: &[(&str, &str)]) {
    with_language(language, |_| {
        let place = tempfile::tempdir().unwrap();
        host_ok(place.path(), &["new", "--challenge", "4", "--lang", language]);
        let dir = place.path().join("challenge-4");
        let source = edits.iter().fold(read(&dir, file), |source, (old, new)| source.replace(old, new));
        write(&dir, file, &source);
        let test = "test -w g-counter --node-count 1 --rate 20 --time-limit 2 --seed 1 --program .";
        let verdict = host_ok(&dir, &test.split(' ').collect::<Vec<_>>());
        assert!(
            verdict.contains(" ok, 0 failed, 0 of unknown") && verdict.contains("looks good"),
            "{verdict}"
        );
    });
}

const ADD_TODO: &str = "TODO: Add the delta to the counter that all nodes share.";

#[test]
#[ignore = "suite: go-programs"]
fn a_go_starter_can_call_the_key_value_service() {
    let add = r#"
	if _, err := s.kv.ReadInt(ctx, "sum"); ErrorCode(err) == KeyDoesNotExist {
		s.kv.Write(ctx, "sum", 0)
	}
	s.kv.CompareAndSwap(ctx, "sum", s.sum(), s.sum()+body.Delta, false)"#;
    let sum = r#"var ctx = context.Background()
func (s *server) sum() int { sum, _ := s.kv.ReadInt(ctx, "sum"); return sum }
func main"#;
    let edits =
        [(ADD_TODO, add), ("func main", sum), ("\"log\"", "\"context\"; \"log\""), (": 0}", ": s.sum()}")];
    assert_solves_counter("go", "main.go", &edits);
}

#[test]
#[ignore = "suite: rust-programs"]
fn a_rust_starter_can_call_the_key_value_service() {
    let add = r#"
        if self.kv.read::<i64>("sum").is_err_and(|error| error.code == node::KEY_DOES_NOT_EXIST) {
            self.kv.write("sum", &0)?;
        }
        let sum: i64 = self.kv.read("sum")?;
        self.kv.cas("sum", &sum, &(sum + delta), false)?;"#;
    assert_solves_counter(
        "rust",
        "src/main.rs",
        &[(ADD_TODO, add), ("= 0;", r#"= self.kv.read("sum").unwrap_or(0);"#)],
    );
}

#[test]
#[ignore = "suite: python-programs"]
fn a_python_starter_can_call_the_key_value_service() {
    let add = r#"
    if await seq_kv.read("sum", default=None) is None:
        await seq_kv.write("sum", 0)
    total = await seq_kv.read("sum")
    await seq_kv.cas("sum", total, total + delta)"#;
    assert_solves_counter(
        "python",
        "main.py",
        &[(ADD_TODO, add), (": 0}", r#": await seq_kv.read("sum", default=0)}"#)],
    );
}

#[test]
#[ignore = "suite: js-programs"]
fn a_javascript_starter_can_call_the_key_value_service() {
    let add = "
  await seqKv.read('sum').catch(({ code }) => code === ErrorCode.KEY_DOES_NOT_EXIST && seqKv.write('sum', 0));
  const sum = await seqKv.read('sum');
  await seqKv.cas('sum', sum, sum + delta);";
    assert_solves_counter(
        "js",
        "main.mjs",
        &[(ADD_TODO, add), (": 0 }", ": await seqKv.read('sum').catch(() => 0) }")],
    );
}

#[test]
#[ignore = "suite: js"]
fn a_plugin_is_pinned_as_one_and_has_no_echo_tests() {
    with_language("js", |_| {
        let place = tempfile::tempdir().unwrap();
        host_ok(place.path(), &["new", "mine", "--challenge", "4", "--lang", "js", "--plugin"]);
        let dir = place.path().join("mine");
        assert!(read(&dir, "host.toml").ends_with("[challenges]\n4 = { plugin = \".\" }\n"));
        assert!(!dir.join("conversation.txt").exists() && !dir.join("scenarios").exists());
        host_ok(&dir, &["build", "."]);
        assert_replies_and_fails(&dir, "g-counter", &["--plugin", "mine"]);
    });
}

#[test]
#[ignore = "suite: js-programs python-programs"]
fn a_script_runs_natively_as_maelstrom_starts_it() {
    let input = r#"{"src":"c1","dest":"n1","body":{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1"]}}
{"src":"c1","dest":"n1","body":{"type":"read","msg_id":2}}
"#;
    for (language, script) in [("python", "main.py"), ("js", "main.mjs")] {
        with_language(language, |_| {
            let place = tempfile::tempdir().unwrap();
            host_ok(place.path(), &["new", "--challenge", "4", "--lang", language]);
            let mut command = Command::new(place.path().join("challenge-4").join(script));
            let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
            child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
            let stdout = String::from_utf8(output_of(child, PATIENCE).stdout).unwrap();
            let reply: Value = serde_json::from_str(stdout.lines().last().unwrap()).unwrap();
            assert_eq!(reply["body"], serde_json::json!({"type": "read_ok", "value": 0, "in_reply_to": 2}));
        });
    }
}

#[test]
fn a_go_starter_is_a_module_and_nothing_is_overwritten() {
    let place = tempfile::tempdir().unwrap();
    let printed = host_ok(place.path(), &["new", "--challenge", "3c", "--lang", "go"]);
    for expected in
        ["a Go program", "  cd challenge-3c\n", "  host dev 3c ", "  host challenges --explain 3c "]
    {
        assert!(printed.contains(expected), "{printed}");
    }
    let dir = place.path().join("challenge-3c");
    assert!(read(&dir, "host.toml").ends_with("[challenges]\n3c = \".\"\n"));
    assert!(dir.join("go.mod").is_file() && !dir.join("kv.go").exists());

    write(&dir, "main.go", "mine");
    let again = host(place.path(), &["new", "--challenge", "3c"]);
    assert_eq!(
        String::from_utf8_lossy(&again.stderr),
        "host: challenge-3c already exists; nothing was changed\n"
    );
    assert_eq!(read(&dir, "main.go"), "mine");
}

#[test]
fn the_language_is_that_of_the_surrounding_project() {
    for (files, language) in [
        (&["Cargo.toml", "tools/plot.py"][..], "Rust"),
        (&["echo.py"], "Python"),
        (&[".git/HEAD", ".ci/a.py", ".ci/b.py", "echo/index.js"], "JavaScript"),
        (&["challenge-1/host.toml", "challenge-1/plugin.zig"], "Zig"),
        (&["unrelated/main.py"], "Rust"),
    ] {
        let place = tempfile::tempdir().unwrap();
        files.iter().for_each(|file| write(place.path(), file, ""));
        let printed = host_ok(place.path(), &["new", "--challenge", "2"]);
        assert!(printed.contains(&format!("created a {language} ")), "{files:?}: {printed}");
    }
}

#[test]
fn a_go_starter_joins_the_surrounding_module_or_workspace() {
    let place = tempfile::tempdir().unwrap();
    write(place.path(), "go.work", "go 1.22\n");
    write(place.path(), "mine/go.mod", "module mine\n");
    let inside = host_ok(place.path(), &["new", "mine/cmd/3c", "--challenge", "3c"]);
    assert!(!place.path().join("mine/cmd/3c/go.mod").exists() && !inside.contains("go work"), "{inside}");
    let beside = host_ok(place.path(), &["new", "3c", "--challenge", "3c"]);
    assert!(beside.contains("  cd 3c\n  go work use .\n"), "{beside}");
    assert!(read(place.path(), "3c/go.mod").starts_with("module example/challenge-3c\n"));
}

#[test]
fn a_rust_starter_is_its_own_workspace_unless_the_surrounding_one_lists_it() {
    let place = tempfile::tempdir().unwrap();
    write(place.path(), "Cargo.toml", "[workspace]\nmembers = [\"crates/*\"]\n");
    for (path, is_member) in [("crates/echo", true), ("echo", false)] {
        host_ok(place.path(), &["new", path, "--challenge", "1"]);
        assert_eq!(read(&place.path().join(path), "Cargo.toml").contains("[workspace]"), !is_member);
    }
}

#[test]
fn bad_arguments_are_explained_and_create_nothing() {
    let place = tempfile::tempdir().unwrap();
    for (words, expected) in [
        ("--challenge 3", "3a, 3b, 3c"),
        ("--challenge 3c --workload", "cannot be used with"),
        ("mine --plugin", "--challenge"),
        ("--lang go", "<NAME>"),
        (". --challenge 3c", "pass a name such as challenge-3c"),
        ("3C --challenge 3c --plugin", "use lower-case letters"),
    ] {
        let output = host(place.path(), &["new"].into_iter().chain(words.split(' ')).collect::<Vec<_>>());
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && error.contains(expected), "{words}: {error}");
    }
    assert_eq!(fs::read_dir(place.path()).unwrap().count(), 0);
}
