//! What is particular to JavaScript: promises of the SDK's own, an engine that was started before there was a node.

mod depth;
mod losses;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use glomers_test_support::process::Process;
use glomers_test_support::tools::with_language;
use glomers_test_support::{host_executable, scratch};

use super::support::{host, host_ok, nested, new_project};

const INIT: &str =
    r#"{"src":"c1","dest":"n1","body":{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1"]}}"#;

/// The directory of the plugin `trial`, which has been built. Kept from one run to the next, as what cargo compiles is.
fn trial() -> PathBuf {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/languages/javascript");
    let dir = scratch().join("javascript/trial");
    fs::create_dir_all(&dir).unwrap();
    for file in ["plugin.js", "conversation.txt"] {
        fs::copy(source.join(file), dir.join(file)).unwrap();
    }
    host_ok(&dir, &["build"]);
    dir
}

/// What becomes of a node that gets `init` and one request: all it says up to its answer, or its end, and its log.
fn node(dir: &Path, request: &str, words: &[&str]) -> (String, String) {
    let mut node = Process::start(
        Command::new(host_executable()).args(["--plugin", "trial"]).args(words).current_dir(dir),
    );
    node.say(INIT);
    node.say(request);
    // The input stays open until there is an answer: at its end the node would not wait for its timers.
    let mut said = String::new();
    while !said.ends_with("\"in_reply_to\":2}}") {
        let Some(line) = node.hear_or_end() else { break };
        said += &line;
    }
    (said, node.finish().stderr)
}

fn request(kind: &str, more: &str) -> String {
    format!(r#"{{"src":"c1","dest":"n1","body":{{"type":"{kind}","msg_id":2{more}}}}}"#)
}

fn case(name: &str, more: &str) -> String {
    request("case", &format!(r#","name":"{name}"{more}"#))
}

/// The number of the plugin's line that begins like this.
fn line_of(begin: &str) -> usize {
    let mut lines = include_str!("javascript/plugin.js").lines();
    lines.position(|line| line.starts_with(begin)).expect("the plugin has that line") + 1
}

#[test]
#[ignore = "suite: js"]
fn promises_timers_errors_and_numbers_are_as_the_sdk_says() {
    with_language("js", |_| {
        let dir = trial();
        let again = host_ok(&dir, &["build"]);
        assert!(again.trim_end().ends_with(", unchanged)"), "{again}");
        host_ok(&dir, &["converse", "conversation.txt", "--plugin", "trial"]);

        // An engine seeded when it was built would make the same ids on every node.
        let words =
            ["test", "-w", "unique-ids", "--plugin", "trial", "--time-limit", "2", "--check-determinism"];
        host_ok(&dir, &words);

        let (ok, refused) = (r#""type":"later""#, r#""code":12"#);
        for (depth, answer) in [(500, ok), (100_000, refused)] {
            let deep = format!(r#","deep":{}"#, nested(depth));
            let (said, _) = node(&dir, &case("later", &deep), &[]);
            assert!(said.contains(answer), "{depth}: {said}");
        }
        // Enough brackets to look closely, and strings whose every letter must not cost memory.
        let brackets = "[],".repeat(600);
        for (letter, times, depth, answer) in [
            ("x", 4_000_000, 1, ok),
            ("]", 4_000_000, 1, ok),
            (r#"\""#, 250_000, 1, ok),
            (r"\\", 1, 600, refused),
        ] {
            let string = letter.repeat(times);
            let large = format!(r#","large":[{brackets}"{string}",{}]"#, nested(depth));
            let (said, log) = node(&dir, &case("later", &large), &[]);
            assert!(said.contains(answer), "{letter}: {said}\n{log}");
        }

        for (name, reason) in [
            ("throw", "uncaught TypeError: cannot read property 'field' of null"),
            ("throwLater", "uncaught TypeError: cannot read property 'field' of null"),
            ("forget", "uncaught error 0: no answer from lin-kv in time"),
        ] {
            let (said, log) = node(&dir, &case(name, ""), &[]);
            assert!(said.contains(r#""code":13"#) && log.contains(reason), "{name}: {said}\n{log}");
        }
        for (name, reason) in [
            (
                "code",
                "the code of an RpcError, its first argument, must be an integer from 0 to 4294967295, not \"not yet\"",
            ),
            ("negative", "not -1"),
            ("dest", "the destination of a message must be a string, not undefined"),
            ("body", "the body of a message must be an object"),
            ("timeout", "timeoutMs must be a number of milliseconds, not \"100\""),
            ("nan", "timeoutMs must be a number of milliseconds, not NaN"),
            ("bytes", "what disk.writeBytes writes must be a Uint8Array, not \"text\""),
            ("key", "a disk key must be a string, not undefined"),
            ("options", "the options of a call must be an object, not 100"),
            ("cas", "the options of cas must be an object, not 100"),
            ("range", "the options of a scan must be an object, not \"b\""),
            ("sleep", "the time to sleep must be a number of milliseconds, not undefined"),
            ("assertion", "the name of an assertion must be a string, not true"),
            ("handler", "the handler of other must be a function, not undefined"),
            ("callback", "the callback of a timer must be a function, not \"text\""),
        ] {
            let (_, log) = node(&dir, &request("mistake", &format!(r#","name":"{name}""#)), &[]);
            assert!(log.contains("uncaught TypeError: ") && log.contains(reason), "{name}: {log}");
            let line = line_of(&format!("  {name}: "));
            assert!(log.contains(&format!("at {name} (plugin.js:{line})")), "{name}: {log}");
            // In the author's words only.
            assert!(!log.contains("stderr") && !log.contains("panicked"), "{name}: {log}");
        }

        for (kind, reason) in
            [("number", "must be an object, not 5"), ("cycle", "circular"), ("bigint", "bigint")]
        {
            let (_, log) = node(&dir, &request(kind, ""), &[]);
            let told = format!("the handler of {kind} returned a value that cannot be sent: ");
            assert!(log.contains(&told) && log.to_lowercase().contains(reason), "{kind}: {log}");
            let line = line_of(&format!("node.on('{kind}'"));
            assert!(log.contains(&format!("plugin.js:{line}")), "{kind}: {log}");
        }

        let (said, _) = node(&dir, "", &["--set", "refuse=1"]);
        assert!(said.contains("refused to start: not with this setting"), "{said}");
    });
}

#[test]
#[ignore = "suite: js"]
fn mistakes_are_named_by_their_line() {
    with_language("js", |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "trial", "js");
        for (text, reason) in [
            ("import 'glomers';\nthis is no JavaScript", "plugin.js:2:"),
            ("import 'glomers';\nawait 1;", "plugin.js:2:"),
            ("throw { why: 'not an error' };", r#"uncaught {"why":"not an error"}"#),
            ("console.log('hello');", "cannot call the host (log); move the call into node.on('init', ...)"),
            (
                "import 'glomers';\nfunction look() {\n  return nxt;\n}\n\nlook();",
                "nxt is not defined\n    at look (plugin.js:3)\n    at <anonymous> (plugin.js:6)\n",
            ),
        ] {
            fs::write(dir.join("plugin.js"), text).unwrap();
            let output = host(&dir, &["build"]);
            let said = String::from_utf8_lossy(&output.stderr).into_owned();
            assert!(!output.status.success() && said.contains(reason), "{said}");
            assert!(said.lines().last().unwrap().starts_with("host: trial does not compile"), "{said}");
        }
    });
}

/// A snapshot evaluates the bundle as a script, and falls back to a full build for syntax that only a module has.
#[test]
#[ignore = "suite: js"]
fn the_top_level_behaves_as_a_module() {
    with_language("js", |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "trial", "js");
        let facts =
            "const facts = [(function () { return this; })() === undefined, 'facts' in globalThis, 'é😀'];";
        for more in [
            "",
            "facts.meta = import.meta;",
            "import { now } from 'glomers:node/host@0.1.1'; facts.now = now;",
        ] {
            let handler = "node.on('facts', () => ({ type: 'facts_ok', facts }));";
            // A build that an earlier run has cached would leave no file in the scratch directory.
            let unique = format!("facts.directory = {dir:?};");
            let text = format!("import {{ node }} from 'glomers';\n{facts}\n{unique}\n{more}\n{handler}");
            fs::write(dir.join("plugin.js"), text).unwrap();
            host_ok(&dir, &["build"]);
            let (said, log) = node(&dir, &request("facts", ""), &[]);
            assert!(said.contains(r#""facts":[true,false,"é😀"]"#), "{more}: {said}\n{log}");
            let is_full_build = dir.join("build/host-scratch/trial.wasm").exists();
            assert_eq!(is_full_build, !more.is_empty(), "{more}");
        }
    });
}

#[test]
#[ignore = "suite: js"]
fn a_plugin_may_be_written_in_typescript() {
    with_language("js", |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "typed", "js");
        let text = fs::read_to_string(dir.join("plugin.js")).unwrap();
        fs::remove_file(dir.join("plugin.js")).unwrap();
        fs::write(dir.join("plugin.ts"), text.replace("heard: 0", "heard: 0 as number")).unwrap();
        assert!(host_ok(&dir, &["build"]).starts_with("plugins/typed.wasm ("));
        host_ok(&dir, &["converse", "conversation.txt", "--plugin", "typed"]);

        // What a compiler made of it, or what was there before.
        fs::write(dir.join("plugin.js"), text).unwrap();
        let said = String::from_utf8(host(&dir, &["build"]).stderr).unwrap();
        assert!(said.contains("has plugin.js and plugin.ts, and only one can be the plugin"), "{said}");
    });
}

/// As packages do that parse HTML in browsers by the page itself.
#[test]
#[ignore = "suite: js"]
fn a_package_need_not_find_a_page() {
    with_language("js", |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "reader", "js");
        let package = dir.join("node_modules/entities");
        fs::create_dir_all(&package).unwrap();
        for (file, text) in [
            (
                "package.json",
                r#"{"exports":{"worker":"./any.js","browser":"./page.js","default":"./any.js"}}"#,
            ),
            ("page.js", "export const element = document.createElement('i');"),
            ("any.js", "export const element = null;"),
        ] {
            fs::write(package.join(file), text).unwrap();
        }
        let text = fs::read_to_string(dir.join("plugin.js")).unwrap();
        fs::write(dir.join("plugin.js"), format!("import {{ element }} from 'entities';\n{text}element;\n"))
            .unwrap();
        host_ok(&dir, &["build"]);
    });
}
