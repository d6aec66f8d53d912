//! What is particular to Python.

use std::fs;
use std::path::Path;
use std::process::Command;

use glomers_test_support::process::output_within;
use glomers_test_support::tools::with_language;
use glomers_test_support::{host_executable, root};

use super::support::{INIT, PATIENCE, call, guest, host, host_ok, nested, new_project};

#[test]
#[ignore = "suite: python"]
fn the_same_sources_give_the_same_component() {
    with_language("python", |_| {
        // The cache provides this. It may have evicted a build from earlier in the suite.
        let [one, other] = [(); 2].map(|()| {
            let place = tempfile::tempdir().unwrap();
            let built = glomers_toolchains::one(&root().join("plugins/lang/echo-python"), Some(place.path()));
            fs::read(built.expect("it compiles").wasm).unwrap()
        });
        assert!(one == other, "of {} and {} bytes", one.len(), other.len());
    });
}

#[test]
#[ignore = "suite: python"]
fn what_cannot_be_logged_is_no_defect() {
    with_language("python", |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "trial", "python");
        let plugin = r#"
import logging
import sys
from glomers import node

class Unprintable:
    def __str__(self):
        raise ValueError("no text")

@node.handler("echo")
async def echo(message):
    logging.info("%d items", "x")
    logging.info(Unprintable())
    logging.info("log: \ud800")
    print("print: \ud800")
    print("stderr: \ud800", file=sys.stderr)
    return {"type": "echo_ok", "echo": message.body["echo"]}
"#;
        fs::write(dir.join("plugin.py"), plugin).unwrap();
        host_ok(&dir, &["build"]);
        let echo = r#"> {"src":"c1","dest":"n1","body":{"type":"echo","msg_id":2,"echo":"hello"}}"#;
        fs::write(
            dir.join("talk.txt"),
            format!("{INIT}{echo}\n< {{\"src\":\"n1\",\"dest\":\"c1\",\"body\":\"*\"}}\n"),
        )
        .unwrap();
        let output = host(&dir, &["converse", "talk.txt", "--plugin", "trial"]);
        let log = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.success(), "{log}");
        for text in ["Arguments: ('x',)", "ValueError: no text"] {
            assert!(log.contains(text), "{text} is missing:\n{log}");
        }
        for text in ["log", "print", "stderr"] {
            assert!(log.contains(&format!("{text}: \\ud800")), "{text} is missing:\n{log}");
        }
    });
}

#[test]
#[ignore = "suite: python"]
fn what_python_reads_comes_back_exactly_and_what_it_cannot_read_is_refused() {
    with_language("python", |_| {
        let place = tempfile::tempdir().unwrap();
        let mut talk = String::from(
            r#"> {"src":"c1","dest":"n1","body":{"type":"init","msg_id":0,"node_id":"n1","node_ids":["n1"]}}
< {"src":"n1","dest":"c1","body":{"type":"init_ok","in_reply_to":0}}
"#,
        );
        let mut say = |field: &str, answer: &str| {
            talk += &format!(r#"> {{"src":"c1","dest":"n1","body":{{"type":"echo","msg_id":1{field}}}}}"#);
            talk +=
                &format!("\n< {{\"src\":\"n1\",\"dest\":\"c1\",\"body\":{{{answer},\"in_reply_to\":1}}}}\n");
        };
        let brackets_in_a_string = format!("\"\\\"{}\"", "[".repeat(1000));
        for value in ["9007199254740993", "\"é\"", &nested(100), &brackets_in_a_string] {
            say(&format!(",\"echo\":{value}"), &format!("\"type\":\"echo_ok\",\"echo\":{value}"));
        }
        let refused = r#""type":"error","code":12,"text":"#;
        say(
            &format!(",\"echo\":{}", nested(10_000)),
            &format!("{refused}\"the body cannot be read: nested too deeply\""),
        );
        say(&format!(",\"echo\":{}", "9".repeat(5000)), &format!("{refused}\"*\""));
        say("", &format!("{refused}\"missing field `echo`\""));
        // Half a surrogate pair is JSON, but serde_json does not read it: the whole answer counts as a text.
        talk += r#"> {"src":"c1","dest":"n1","body":{"type":"echo","msg_id":1,"echo":"\ud800"}}"#;
        talk += "\n< \"*\"\n";
        fs::write(place.path().join("talk.txt"), talk).unwrap();
        host_ok(
            place.path(),
            &["converse", "talk.txt", "--plugin", &guest("lang/echo-python").display().to_string()],
        );
    });
}

#[test]
#[ignore = "suite: python"]
fn fast_paths_behave_like_the_standard_library() {
    with_language("python", |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "trial", "python");
        fs::write(dir.join("plugin.py"), include_str!("python/fast_paths.py")).unwrap();
        host_ok(&dir, &["build"]);
        let mut talk = INIT.to_owned();
        // The second `context` must see nothing of the first.
        for (id, check) in (2..).zip(["json", "durations", "context", "context", "tasks"]) {
            talk += &format!(
                r#"> {{"src":"c1","dest":"n1","body":{{"type":"{check}","msg_id":{id}}}}}
< {{"src":"n1","dest":"c1","body":{{"type":"ok","in_reply_to":{id}}}}}
"#
            );
        }
        fs::write(dir.join("talk.txt"), talk).unwrap();
        host_ok(&dir, &["converse", "talk.txt", "--plugin", "trial"]);
    });
}

/// What would end the build is only told here, so that one build is enough.
const MISTAKEN: &str = r#"
import asyncio
import datetime
import logging
import time
from glomers import disk, node

logging.info("there is no log yet")
told = []

async def fail_at_once():
    raise ValueError("at once")

async def fail_later():
    await asyncio.sleep(0.01)
    raise ValueError("later")

for mistake in [
    lambda: node.handler(fail_later),
    lambda: node.on_start(fail_later),
    lambda: node.on_inspect(fail_later),
    lambda: node.on_save(version=1)(fail_later),
    lambda: disk.read("value"),
]:
    try:
        mistake()
    except Exception as error:
        told.append(str(error))

@node.on_start
def start():
    logging.info("\n".join(told))

@node.handler("spawn")
async def spawn(message):
    first = node.spawn(fail_at_once())
    node.spawn(fail_later())
    await asyncio.sleep(1)

@node.handler("sleep")
async def sleep(message):
    time.sleep(1)

@node.handler("date")
async def date(message):
    return {"type": "date_ok", "date": datetime.date(2000, 1, 1)}

@node.handler("group")
async def group(message):
    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(fail_at_once())
"#;

#[test]
#[ignore = "suite: python"]
fn mistakes_are_told_with_what_to_do_or_where_they_are() {
    with_language("python", |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "trial", "python");
        fs::write(dir.join("plugin.py"), MISTAKEN).unwrap();
        host_ok(&dir, &["build"]);
        let mut talk = format!("{INIT}{}\n", r#"> {"src":"c1","dest":"n1","body":{"type":"spawn"}}"#);
        for (number, (request, answer)) in [
            ("sleep", "RuntimeError: time.sleep cannot wait in a node: write `await asyncio.sleep(1)` (plugin.py:42 in sleep)"),
            (
                "date",
                "TypeError: Object of type date is not JSON serializable, when serializing dict item 'date', in the reply to 'date'",
            ),
            ("group", "ValueError: at once (plugin.py:12 in fail_at_once)"),
        ]
        .into_iter()
        .enumerate()
        {
            let id = number + 2;
            talk += &format!(
                r#"> {{"src":"c1","dest":"n1","body":{{"type":"{request}","msg_id":{id}}}}}
< {{"src":"n1","dest":"c1","body":{{"type":"error","in_reply_to":{id},"code":13,"text":"{answer}"}}}}
"#
            );
        }
        fs::write(dir.join("talk.txt"), talk + "+ 20ms\n").unwrap();
        let output = host(&dir, &["converse", "talk.txt", "--plugin", "trial"]);
        let log = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.success(), "{}{log}", String::from_utf8_lossy(&output.stdout));
        for text in [
            "node.handler takes a message type",
            "the function of on_start is a coroutine function: write `def`",
            "the function of on_inspect is",
            "the function of on_save is",
            "no node runs while modules are imported",
            "a task failed as it started",
            "ValueError: later",
        ] {
            assert!(log.contains(text), "{text} is missing:\n{log}");
        }
    });
}

/// Builds a plugin with this top level. Returns what the build printed, and whether it succeeded.
fn build(dir: &Path, top_level: &str) -> (String, bool) {
    fs::write(dir.join("plugin.py"), top_level).unwrap();
    let output = host(dir, &["build"]);
    (String::from_utf8(output.stderr).unwrap(), output.status.success())
}

fn write(dir: &Path, path: &str, text: &str) {
    fs::create_dir_all(dir.join(path).parent().unwrap()).unwrap();
    fs::write(dir.join(path), text).unwrap();
}

#[test]
#[ignore = "suite: python"]
fn errors_of_the_top_level_are_reported_without_a_full_build() {
    with_language("python", |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "trial", "python");
        write(&dir, "log/entries.py", "\ndef append(:\n");
        for (top_level, start, end) in [
            ("def f(:\n", "  File \"plugin.py\", line 1\n    def f(:\n", "SyntaxError: invalid syntax"),
            ("import log.entries", "Traceback", "File \"log/entries.py\", line 2"),
            ("print('loading')\n1 / 0", "loading\nTraceback", "ZeroDivisionError"),
            ("import missing", "Traceback", "list it in requirements.txt"),
        ] {
            let (printed, is_built) = build(&dir, top_level);
            assert!(!is_built && printed.starts_with(start) && printed.contains(end), "{printed}");
        }
    });
}

/// Writes `vendor/listed-VERSION-py3-none-any.whl`, so that pip needs no network.
const MAKE_WHEEL: &str = r#"
import sys, zipfile
version = sys.argv[1]
with zipfile.ZipFile(f"vendor/listed-{version}-py3-none-any.whl", "w") as wheel:
    wheel.writestr("listed/__init__.py", f"VERSION = {version}")
    wheel.writestr(f"listed-{version}.dist-info/METADATA", f"Metadata-Version: 2.1\nName: listed\nVersion: {version}\n")
    wheel.writestr(f"listed-{version}.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
    wheel.writestr(f"listed-{version}.dist-info/RECORD", "")
"#;

const MAKE_WHEELS: &str = r#"
import zipfile
for name, fields in [
    ("modern", "Requires-Python: ==3.14.*\nRequires-Dist: marked; python_version == '3.14'"),
    ("marked", "Requires-Dist: backport; python_version < '3.14'"),
]:
    with zipfile.ZipFile(f"{name}-1-py3-none-any.whl", "w") as wheel:
        wheel.writestr(f"{name}.py", "")
        wheel.writestr(f"{name}-1.dist-info/METADATA", f"Metadata-Version: 2.1\nName: {name}\nVersion: 1\n{fields}\n")
        wheel.writestr(f"{name}-1.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        wheel.writestr(f"{name}-1.dist-info/RECORD", "")
"#;

#[test]
#[ignore = "suite: python"]
fn requirements_and_their_markers_are_resolved_for_the_python_of_the_plugin() {
    with_language("python", |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "trial", "python");
        assert!(call("python3", place.path(), &["-c", MAKE_WHEELS]).status.success());
        write(&dir, "requirements.txt", "--no-index\n--find-links ..\nmodern\n");
        let plugin = "import marked, modern, sys\nassert sys.version_info[:2] == (3, 14)";
        assert_eq!(
            build(&dir, plugin),
            ("host: installed from requirements.txt: marked 1, modern 1\n".into(), true)
        );
    });
}

#[test]
#[ignore = "suite: python"]
fn a_first_test_compiles_the_interpreter_once_and_does_not_optimize_it() {
    with_language("python", |_| {
        let place = tempfile::tempdir().unwrap();
        let (dir, cache) = (new_project(place.path(), "trial", "python"), place.path().join("cache"));
        let mut test = Command::new(host_executable());
        test.args("test -w echo --plugin . --time-limit 1".split(' ')).current_dir(&dir);
        assert!(output_within(test.env("GLOMERS_CACHE", &cache), PATIENCE).status.success());
        let names: Vec<_> = fs::read_dir(&cache).unwrap().flatten().map(|entry| entry.file_name()).collect();
        // Machine code has a plain hash as its key: one template, and its copies for the loader and the plugin.
        assert_eq!(names.iter().filter(|name| name.len() == 64).count(), 3, "{names:?}");
        assert!(!cache.join("glomers-functions").exists(), "only the optimizing compiler caches functions");
    });
}

#[test]
#[ignore = "suite: python"]
fn packages_come_from_requirements_and_the_virtual_environment() {
    with_language("python", |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "trial", "python");
        write(&dir, "requirements.txt", "--no-index\n--find-links vendor\n-r vendor/pins.txt\n");
        write(&dir, "vendor/pins.txt", "listed==1\n");
        let (printed, is_built) = build(&dir, "import listed");
        assert!(!is_built && printed.contains("cannot install `listed==1`"), "{printed}");

        let packages = dir.join(".venv/lib/python3.12/site-packages");
        write(&packages, "editable.pth", place.path().join("library").to_str().unwrap());
        write(place.path(), "library/shared.py", "");
        let plugin = r#"
import installed, listed, shared
from glomers import node
node.on_inspect(lambda: [listed.VERSION, installed.VERSION])
"#;
        // The plugin itself does not change, so each build has to notice a change of a package.
        for (listed, installed) in [("1", "1"), ("2", "1"), ("2", "30")] {
            assert!(call("python3", &dir, &["-c", MAKE_WHEEL, listed]).status.success());
            write(&dir, "vendor/pins.txt", &format!("listed=={listed}\n"));
            write(&packages, "installed.py", &format!("VERSION = {installed}"));
            let (printed, is_built) = build(&dir, plugin);
            assert!(is_built, "{printed}");
            write(place.path(), "talk.txt", &format!("{INIT}= [{listed},{installed}]\n"));
            host_ok(&dir, &["converse", "../talk.txt", "--plugin", "trial"]);
        }
    });
}

#[test]
#[ignore = "suite: python"]
fn a_top_level_that_reads_a_file_gets_a_full_build_with_the_packages() {
    with_language("python", |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "trial", "python");
        write(&dir, ".venv/lib/python3.12/site-packages/installed/__init__.py", "VERSION = 7");
        write(&dir, "table.txt", "rows");
        let plugin = r#"
import installed, pathlib
from glomers import node
try:
    TABLE = pathlib.Path(__file__).with_name("table.txt").read_text()
except OSError:
    TABLE = None
node.on_inspect(lambda: [TABLE, installed.VERSION])
"#;
        let (printed, is_built) = build(&dir, plugin);
        assert!(is_built, "{printed}");
        write(place.path(), "talk.txt", &format!("{INIT}= [\"rows\",7]\n"));
        host_ok(&dir, &["converse", "../talk.txt", "--plugin", "trial"]);
    });
}

#[test]
#[ignore = "suite: python"]
fn each_node_has_its_own_random_numbers() {
    with_language("python", |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "trial", "python");
        let plugin = r#"
import random
from glomers import node

@node.handler("generate")
async def generate(message):
    return {"type": "generate_ok", "id": random.getrandbits(50)}
"#;
        assert_eq!(build(&dir, plugin), (String::new(), true));
        let test =
            "test -w unique-ids --plugin trial --node-count 3 --time-limit 5 --check-determinism --no-report";
        host_ok(&dir, &test.split(' ').collect::<Vec<_>>());
    });
}
