//! The harnesses for unit tests follow the same transcript as the real host, and the type checkers accept a new project.

mod probe;
mod vectors;

use glomers_test_support::root;
use serde_json::json;

use super::*;

fn assert_agrees_with_host(language: &str, files: [&str; 2], command: &str) {
    with_language(language, |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "trial", language);
        for file in files.into_iter().chain(["conversation.txt"]) {
            fs::copy(root().join("host/tests/languages/ordinary/unit_tests").join(file), dir.join(file))
                .unwrap();
        }
        write(&dir, "services.json", &exchanges_with_lin_kv().to_string());
        assert_succeeds(&dir, "host converse conversation.txt --plugin .");
        assert_succeeds(&dir, command);
        let transcript = fs::read_to_string(dir.join("conversation.txt")).unwrap();
        write(&dir, "conversation.txt", &transcript.replace("+ 999ms", "+ 998ms"));
        for command in ["host converse conversation.txt --plugin .", command] {
            assert_fails(&dir, command, "relay_ok");
        }
    });
}

/// Pairs of a request and its reply, up to the first number that a test in JavaScript or Go would alter.
fn exchanges_with_lin_kv() -> Value {
    let vectors = vectors::all().into_iter().take_while(|(_, request, _)| !request.contains("1.0"));
    vectors
        .filter(|(service, ..)| *service == "lin-kv")
        .map(|(_, request, reply)| json!([request.parse::<Value>().unwrap(), reply]))
        .collect()
}

#[test]
#[ignore = "suite: js"]
fn the_javascript_harness_agrees_with_the_host() {
    tools::with_program("node", &["--version"], "install Node.js", || {
        assert_agrees_with_host("js", ["plugin.js", "plugin.test.js"], "node --test");
    });
}

#[test]
#[ignore = "suite: python"]
fn the_python_harness_agrees_with_the_host() {
    assert_agrees_with_host("python", ["plugin.py", "test_trial.py"], "python3 -m unittest");
}

#[test]
#[ignore = "suite: go"]
fn the_go_harness_agrees_with_the_host() {
    assert_agrees_with_host("go", ["plugin.go", "plugin_test.go"], "go test");
}

/// The template and a starter pass each command. The checkers then reject a wrong call of the SDK.
fn assert_checked(language: &str, file: &str, test: &str, checkers: &[&str]) {
    let place = tempfile::tempdir().unwrap();
    fs::create_dir(place.path().join(".git")).unwrap();
    for (name, flags) in [("template", ""), ("starter", " --challenge 6a --plugin")] {
        assert_succeeds(place.path(), &format!("host new {name} --lang {language}{flags}"));
        let dir = place.path().join(name);
        checkers.iter().chain([&test]).for_each(|command| drop(assert_succeeds(&dir, command)));
        write(&dir, file, &(fs::read_to_string(dir.join(file)).unwrap() + "node.send(7, {})\n"));
        checkers.iter().for_each(|command| assert_fails(&dir, command, file));
    }
}

#[test]
#[ignore = "suite: js"]
fn new_projects_pass_tsc_strict() {
    with_language("js", |_| {
        tools::with_program("tsc", &["--version"], "run `npm install --global typescript@5`", || {
            assert_checked("js", "plugin.js", "node --test", &["tsc --strict --project jsconfig.json"]);
            assert_checked("ts", "plugin.ts", "node --test", &["tsc --strict"]);
        });
    });
}

#[test]
#[ignore = "suite: python"]
fn new_projects_pass_mypy_strict_and_pyright() {
    tools::with_python(|| {
        tools::with_program("mypy", &["--version"], "run `pip install mypy`", || {
            tools::with_program("node", &["--version"], "install Node.js", || {
                tools::with_program("pyright", &["--version"], "run `npm install --global pyright`", || {
                    assert_checked(
                        "python",
                        "plugin.py",
                        "python3 -m unittest",
                        &["mypy --strict .", "pyright"],
                    );
                });
            });
        });
    });
}
