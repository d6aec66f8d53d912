//! A plugin project is an ordinary project of its language: ordinary code runs in it, and so do the language's own tools.

mod dependencies;
mod libraries;
mod repositories;
mod unit_tests;

use std::fs;
use std::path::Path;
use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::process::Process;
use glomers_test_support::tools::{self, with_language};
use serde_json::Value;

use super::support::{build_source, call, host, host_ok, new_project};

/// Runs a command. Returns whether it succeeded, and both of its streams.
fn run(dir: &Path, line: &str) -> (bool, String) {
    let words: Vec<_> = line.split(' ').collect();
    let output = call(if words[0] == "host" { host_executable() } else { words[0] }, dir, &words[1..]);
    (output.status.success(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

fn assert_succeeds(dir: &Path, line: &str) -> String {
    let (is_success, printed) = run(dir, line);
    assert!(is_success, "{line}: {printed}");
    printed
}

fn assert_fails(dir: &Path, line: &str, expected: &str) {
    let (is_success, printed) = run(dir, line);
    assert!(!is_success && printed.contains(expected), "{line} should report {expected:?}: {printed}");
}

fn write(dir: &Path, path: &str, text: &str) {
    fs::create_dir_all(dir.join(path).parent().unwrap()).unwrap();
    fs::write(dir.join(path), text).unwrap();
}

/// Starts a node, and returns the body of its reply to each type of request.
fn ask(plugin: &Path, types: &[&str]) -> Vec<Value> {
    // On a busy machine, a reply can take longer than the default timeout.
    let mut node = Process::start(
        Command::new(host_executable()).args(["--request-timeout=0s", "--plugin"]).arg(plugin),
    );
    let fields = r#""msg_id":1,"node_id":"n1","node_ids":["n1"]"#;
    let mut reply = |kind: &&str| {
        node.say(&format!(r#"{{"src":"c1","dest":"n1","body":{{"type":"{kind}",{fields}}}}}"#));
        let body = serde_json::from_str::<Value>(&node.hear()).unwrap()["body"].take();
        assert_eq!(body["type"], format!("{kind}_ok"), "{body}\n{}", node.logged());
        body
    };
    reply(&"init");
    types.iter().map(reply).collect()
}

/// The example test passes. Each mistake is a statement that goes before `anchor`, and a part of the failure that it causes.
fn check_unit_test(language: &str, command: &str, (file, anchor): (&str, &str), mistakes: &[(&str, &str)]) {
    with_language(language, |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "trial", language);
        assert_succeeds(&dir, command);
        let source = fs::read_to_string(dir.join(file)).unwrap();
        for (statement, expected) in mistakes {
            write(&dir, file, &source.replacen(anchor, &format!("{statement}; {anchor}"), 1));
            assert_fails(&dir, command, expected);
        }
    });
}

#[test]
#[ignore = "suite: js"]
fn npm_test_runs_without_the_host() {
    tools::with_program("node", &["--version"], "install Node.js", || {
        tools::with_program("npm", &["--version"], "install Node.js", || {
            let mistakes = [
                ("body.echo = 1", "echo: 1"),
                ("node.send('n2', {})", "dest: 'n2'"),
                ("return", "no reply to"),
                ("body.no.field", "plugin.js:"),
                ("(async () => body.no.field)()", "the plugin crashed"),
            ];
            check_unit_test("js", "npm test", ("plugin.js", "state.heard++"), &mistakes);
        });
    });
}

#[test]
#[ignore = "suite: python"]
fn unittest_runs_without_the_host() {
    let mistakes = [
        ("message.body['echo'] = 1", "'echo': 1"),
        ("await node.call('n2', {})", "no answer from n2"),
        ("return None", "no reply to"),
        ("__import__('time').sleep(1)", "asyncio.sleep"),
        ("__import__('glomers').always(False, 'order')", "broken assertion: order"),
    ];
    check_unit_test("python", "python3 -m unittest", ("plugin.py", "value = message"), &mistakes);
}

#[test]
#[ignore = "suite: go"]
fn go_test_runs_without_the_host() {
    check_unit_test(
        "go",
        "go test .",
        ("plugin.go", "heardAgain.Check"),
        &[
            ("body.Echo = nil", r#""echo":null"#),
            ("if true { return nil }", "no reply to"),
            (r#"glomers.Always(false, "order")"#, "broken assertion: order"),
        ],
    );
}

#[test]
#[ignore = "suite: js"]
fn javascript_globals_behave_as_in_node() {
    with_language("js", |language| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "trial", "js");
        write(&dir, "globals.js", include_str!("ordinary/globals.js"));
        let import = "import { observe } from './globals.js';";
        write(&dir, "native.js", &format!("{import} console.log(JSON.stringify(await observe()));"));
        let native: Vec<String> = serde_json::from_str(&assert_succeeds(&dir, "node native.js")).unwrap();
        let handler = "node.on('observe', async () => ({ type: 'observe_ok', seen: await observe() }));";
        let plugin = build_source(
            place.path(),
            "trial",
            language,
            &format!("{import} import {{ node }} from 'glomers'; {handler}"),
        );
        let seen: Vec<String> = serde_json::from_value(ask(&plugin, &["observe"])[0]["seen"].take()).unwrap();
        let differences: Vec<_> = seen.iter().zip(&native).filter(|(ours, theirs)| ours != theirs).collect();
        assert!(
            differences.is_empty(),
            "{} differ: {:#?}",
            differences.len(),
            &differences[..differences.len().min(40)]
        );
        assert_eq!(seen.len(), native.len());
    });
}

#[test]
#[ignore = "suite: js"]
fn the_type_check_accepts_exactly_the_globals_that_exist() {
    with_language("js", |_| {
        tools::with_program("tsc", &["--version"], "run `npm install --global typescript@5`", || {
            let place = tempfile::tempdir().unwrap();
            let dir = new_project(place.path(), "trial", "js");
            let check = "tsc --project jsconfig.json";
            let present = "const timer = setTimeout(() => console.log(structuredClone(new URL('x:y').href), Buffer.from('a')), 1);
            clearTimeout(timer.unref());
            new AbortController().signal.addEventListener('abort', () => crypto.randomUUID());";
            write(&dir, "present.js", present);
            assert_succeeds(&dir, check);
            let missing = [
                "fetch('')",
                "new Intl.NumberFormat().format(1)",
                "process.exit()",
                "crypto.subtle",
                "new Blob()",
            ];
            write(&dir, "missing.js", &missing.join(";\n"));
            (1..=missing.len()).for_each(|line| assert_fails(&dir, check, &format!("missing.js({line},")));
        });
    });
}

#[test]
#[ignore = "suite: python"]
fn python_imports_modules_inside_handlers() {
    with_language("python", |language| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "trial", "python");
        write(&dir, "rules/late.py", "VALUE = 1");
        write(
            &dir,
            ".venv/lib/python3.12/site-packages/lazy/__init__.py",
            "def get():\n    from .inner import VALUE\n    return VALUE",
        );
        write(&dir, ".venv/lib/python3.12/site-packages/lazy/inner.py", "VALUE = 2");
        let source = r#"
import datetime, lazy
from glomers import node

@node.handler("use")
async def use(message):
    import statistics
    from rules import late
    day = datetime.datetime.strptime("2020-02-03", "%Y-%m-%d").day
    return {"type": "use_ok", "values": [late.VALUE, lazy.get(), day, statistics.median([4]), "é".encode("cp1252")[0]]}
"#;
        // Opening a file needs a full build.
        for top_level in ["", "open(__file__).close()"] {
            let plugin = build_source(place.path(), "trial", language, &format!("{source}{top_level}"));
            assert_eq!(ask(&plugin, &["use"])[0]["values"], serde_json::json!([1, 2, 3, 4, 233]));
        }
    });
}

#[test]
#[ignore = "suite: python"]
fn a_native_extension_is_named_only_if_it_is_the_cause() {
    with_language("python", |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "trial", "python");
        let package = dir.join(".venv/lib/python3.12/site-packages/fast");
        write(&package, "_core.cpython-312-x86_64-linux-gnu.so", "");
        write(&dir, "plugin.py", "import fast");
        for import in ["from . import _core", "from ._core import add"] {
            write(&package, "__init__.py", import);
            assert_fails(
                &dir,
                "host build",
                "fast/_core.cpython-312-x86_64-linux-gnu.so, a native extension",
            );
        }
        write(&package, "__init__.py", "import other");
        let (is_built, printed) = run(&dir, "host build");
        assert!(!is_built && !printed.contains("native extension"), "{printed}");
    });
}

#[test]
#[ignore = "suite: go"]
fn a_go_build_follows_the_workspace_if_it_can() {
    with_language("go", |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "trial", "go");
        write(place.path(), "shared/go.mod", "module example.com/shared\n\ngo 1.26\n");
        write(place.path(), "shared/quorum.go", "package shared\n\nconst Quorum = 2\n");
        write(place.path(), "go.work", "go 1.26\n\nuse ./shared\n");
        let unlisted = host(&dir, &["build"]);
        assert!(
            unlisted.status.success() && String::from_utf8_lossy(&unlisted.stderr).contains("ignores"),
            "{unlisted:?}"
        );

        write(place.path(), "go.work", "go 1.26\n\nuse ./shared\nuse ./trial\n");
        write(
            &dir,
            "extra.go",
            "package main\n\nimport \"example.com/shared\"\n\nvar quorum int = shared.Quorum\n",
        );
        host_ok(&dir, &["build"]);
        write(place.path(), "shared/quorum.go", "package shared\n\nconst Quorum = \"two\"\n");
        assert_fails(&dir, "host build", "shared.Quorum");
    });
}

#[test]
#[ignore = "suite: go"]
fn go_collects_garbage_inside_the_allocator_of_a_core_module() {
    with_language("go", |_| {
        let dir = tempfile::tempdir().unwrap();
        write(dir.path(), "go.mod", "module node\n\ngo 1.26\n");
        write(dir.path(), "main.go", include_str!("ordinary/collector.txt"));
        assert_succeeds(dir.path(), "env GOOS=wasip1 GOARCH=wasm go build -buildmode=c-shared -o node.wasm");
        assert_eq!(ask(&dir.path().join("node.wasm"), &["topology"; 20]).len(), 20);
    });
}
