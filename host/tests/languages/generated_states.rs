//! A swapped node behaves like one that never swapped, for generated object graphs and edits of declarations.
//! Most swaps run in Node.js or Python without a host, and a sample runs in a real node.

use std::fs;
use std::path::Path;

use glomers_test_support::driver::Driver;
use glomers_toolchains::Language;
use serde::Deserialize;
use serde_json::Value;

use super::support::{call, load_source, load_text, new_project, read_source};

const GRAPHS: usize = 10_000;
const EDITS: usize = 500;
const REAL_EDITS: usize = 5;

const SCRIPTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/languages/generated_states");

#[derive(Deserialize)]
struct Edit {
    label: String,
    sources: [String; 2],
    must_swap: bool,
    /// Whether the node may differ from one that never swapped, if it warns.
    #[serde(default)]
    may_warn: bool,
    /// Whether it must equal that node even if force overrules a refusal.
    #[serde(default)]
    checks_force: bool,
}

fn run(dir: &Path, script: &str, arguments: &[&str]) -> String {
    let node_flags = ["--experimental-vm-modules", "--harmony-json-parse-with-source"];
    let has_flag = |flag: &&str| call("node", dir, &[flag, "--eval", "0"]).status.success();
    let (program, flags) = if script.ends_with(".py") {
        ("python3", Vec::new())
    } else {
        ("node", node_flags.into_iter().filter(has_flag).collect())
    };
    let output = call(program, dir, &[&flags[..], &[&format!("{SCRIPTS}/{script}")], arguments].concat());
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// Runs the language's script in a new project that has this file.
fn run_natively(language: &Language, (file, text): (&str, &str), arguments: &[&str]) -> String {
    let place = tempfile::tempdir().unwrap();
    let project = new_project(place.path(), "native", language.name);
    fs::write(project.join(file), text).unwrap();
    run(&project, if language.name == "js" { "native.mjs" } else { "native.py" }, arguments)
}

fn node_after(plugin: &glomers_runtime::guest::Plugin, request: &str) -> Driver {
    let mut node = Driver::started(plugin, &[]);
    assert_eq!(node.ask(request)["type"], format!("{request}_ok"));
    node
}

fn check_graphs(language: &Language) {
    let file = if language.name == "js" { "plugin.js" } else { "plugin.py" };
    let source = read_source("generated_states/graphs", language);
    run_natively(language, (file, &source), &["graphs", &GRAPHS.to_string()]);

    let plugin = load_source("generated_states/graphs", language);
    let [mut swapped, mut unswapped] = [(); 2].map(|()| node_after(&plugin, "generate"));
    for _ in 0..3 {
        swapped.try_swap(&plugin, false).unwrap();
        assert_eq!(swapped.ask("mutate")["text"].as_str().unwrap(), unswapped.ask("mutate")["text"]);
    }
    assert_eq!(swapped.take_warnings(), "");
}

fn scalars(value: &Value) -> Vec<&Value> {
    match value {
        Value::Array(items) => items.iter().flat_map(scalars).collect(),
        Value::Object(fields) => fields.values().flat_map(scalars).collect(),
        scalar => vec![scalar],
    }
}

/// The host refuses at least the swaps after which the JSON lacks a value other than zero.
fn would_host_refuse(states: &Value) -> bool {
    let [before, after] = [0, 1].map(|side| scalars(&states[side]));
    let count = |values: &[&Value], value: &Value| values.iter().filter(|it| **it == value).count();
    before.iter().any(|it| **it != 0 && !it.is_null() && count(&before, it) > count(&after, it))
}

fn check_edits(language: &Language) {
    let text = run(Path::new(SCRIPTS), "edits.py", &[language.name, &EDITS.to_string()]);
    let edits: Vec<Edit> = serde_json::from_str(&text).unwrap();
    // Node.js gets slower with each copy of the SDK that a process has loaded.
    let run_part = |part: &[Value]| {
        run_natively(language, ("edits.json", &Value::from(part).to_string()), &["edits", "edits.json"])
    };
    let outcomes: String =
        serde_json::from_str::<Vec<Value>>(&text).unwrap().chunks(25).map(run_part).collect();
    assert_eq!(outcomes.lines().count(), edits.len());
    for (edit, line) in edits.iter().zip(outcomes.lines()) {
        let outcome: Value = serde_json::from_str(line).unwrap();
        assert!(!edit.checks_force || outcome["shown"] == outcome["expected"], "{}: {line}", edit.label);
        if let Some(refusal) = outcome["refusal"].as_str() {
            assert!(!edit.must_swap && refusal.starts_with("loss: state"), "{}: {refusal}", edit.label);
        } else if would_host_refuse(&outcome["states"]) {
            assert!(!edit.must_swap, "{}: {line}", edit.label);
        } else if !edit.may_warn || outcome["warnings"][0].is_null() {
            assert_eq!(outcome["shown"], outcome["expected"], "{}", edit.label);
        }
    }

    for edit in edits.iter().filter(|edit| !edit.may_warn).take(REAL_EDITS) {
        let [old, new] = edit.sources.each_ref().map(|source| load_text(language, source));
        let mut node = node_after(&old, "fill");
        let outcome = node.try_swap(&new, false);
        assert!(outcome.is_ok() || !edit.must_swap, "{}: {outcome:?}", edit.label);
        let mut unswapped = node_after(if outcome.is_ok() { &new } else { &old }, "fill");
        assert_eq!(
            node.ask("show")["text"].as_str().unwrap(),
            unswapped.ask("show")["text"],
            "{}",
            edit.label
        );
    }
}

mod graphs {
    use super::*;

    crate::each_language!(@suites check_graphs js "suite: js" python "suite: python");
}

mod edits {
    use super::*;

    /// The generator of the edits is a Python script.
    fn check(language: &Language) {
        glomers_test_support::tools::with_python(|| check_edits(language));
    }

    crate::each_language!(@suites check js "suite: js" python "suite: python");
}
