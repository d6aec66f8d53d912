//! `host new` in an existing Go program: what it adds, what it leaves alone, and that `host build` works afterwards.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use glomers_test_support::tools::with_language;
use glomers_toolchains::program::is_program;
use tempfile::TempDir;

use crate::support::{call, host, host_ok};

const LIBRARY: &str = "github.com/jepsen-io/maelstrom/demo/go";

const MODULE: (&str, &str) = ("go.mod", "module solutions\n\ngo 1.20\n");

const MAIN: &str = r#"package main

import maelstrom "github.com/jepsen-io/maelstrom/demo/go"

func main() {
	n := maelstrom.NewNode()
	n.Handle("init", setUp)
	n.Handle("echo", func(msg maelstrom.Message) error {
		go work()
		return n.Reply(msg, map[string]any{"type": "echo_ok"})
	})
	go work() // Migrate and OnStart are missing.
	n.Run()
}

func setUp(maelstrom.Message) error {
	go func() {
		go work()
	}()
	return nil
}

func work() {}
"#;

/// A program that has nothing to do with Maelstrom.
const TOOL: &str = "package main\n\nfunc main() {}\n";

pub fn repository(files: &[(&str, &str)]) -> TempDir {
    let root = tempfile::Builder::new().prefix("node").tempdir().unwrap();
    for (name, text) in files {
        let file = root.path().join(name);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, text).unwrap();
    }
    root
}

pub fn contents(path: &Path) -> BTreeMap<PathBuf, String> {
    match fs::read_dir(path) {
        Ok(entries) => entries.flat_map(|entry| contents(&entry.unwrap().path())).collect(),
        Err(_) => [(path.to_owned(), fs::read_to_string(path).unwrap())].into(),
    }
}

pub fn edit(file: &Path, from: &str, to: &str) {
    fs::write(file, fs::read_to_string(file).unwrap().replace(from, to)).unwrap();
}

/// Runs a command that must fail and change nothing. Returns its message.
pub fn refusal(root: &Path, words: &[&str]) -> String {
    let before = contents(root);
    let output = host(root, words);
    assert_eq!(output.status.code(), Some(1), "{words:?}");
    assert!(contents(root) == before, "{words:?} changed a file");
    String::from_utf8(output.stderr).unwrap()
}

/// Checks the place and a keyword of each remaining step.
fn assert_steps(output: &str, expected: &[(&str, &str)]) {
    let steps: Vec<_> = output.lines().filter_map(|line| line.strip_prefix("  ")).collect();
    assert_eq!(steps.len(), expected.len(), "{output}");
    for (step, (place, word)) in steps.iter().zip(expected) {
        assert!(step.replace('\\', "/").starts_with(place) && step.contains(word), "{output}");
    }
}

#[test]
fn only_the_sdk_and_its_directives_are_added() {
    let module = "// Mine.\r\nmodule solutions\r\n\r\ngo 1.21.5 // Pinned.\r\n\r\nrequire (\r\n\ta.b/glomers v1.21.5\r\n)";
    let root = repository(&[("go.mod", module), ("main.go", MAIN), (".gitignore", "a"), ("README.md", "b")]);
    let root = root.path();
    let mut expected = contents(root);
    let added = "\r\n\r\nrequire glomers v0.0.0\r\n\r\nreplace glomers => ./glomers\r\n";
    expected.insert(root.join("go.mod"), module.replace("go 1.21.5", "go 1.26") + added);
    assert!(host_ok(root, &["new", "."]).contains("go.mod: raised `go 1.21.5` to `go 1.26`"));
    edit(&root.join("glomers/node.go"), "package glomers", "package glomers // Patched.");
    expected.extend(contents(&root.join("glomers")));
    assert!(contents(root) == expected);
    assert!(host_ok(root, &["new", "."]).contains("nothing was changed"));
    assert!(contents(root) == expected);
}

#[test]
fn a_newer_go_directive_and_existing_entries_are_kept() {
    let module =
        "module a\ngo 1.100\nrequire (\n\tglomers v0.1.0\n)\nreplace (\n\t\"glomers\" => ./sdk/\n)\n";
    let root = repository(&[("go.mod", module), ("main.go", MAIN)]);
    host_ok(root.path(), &["new", "."]);
    assert_eq!(fs::read_to_string(root.path().join("go.mod")).unwrap(), module);
    assert!(root.path().join("sdk/node.go").is_file() && !root.path().join("glomers").exists());
}

#[test]
fn each_edit_is_listed_until_it_is_made() {
    let root = repository(&[MODULE, ("main.go", &MAIN.replace('\n', "\r\n"))]);
    let (root, main) = (root.path(), root.path().join("main.go"));
    assert!(refusal(root, &["build"]).contains("run `host new .`"));
    let steps =
        [("main.go:3:", "`maelstrom \"glomers\"`"), ("main.go:13:", "Migrate"), ("main.go:13:", "OnStart")];
    assert_steps(&host_ok(root, &["new", "."]), &steps);
    assert!(refusal(root, &["build"]).contains("make the edits"));
    edit(&main, LIBRARY, "glomers");
    assert_steps(&host_ok(root, &["new", "."]), &steps[1..]);
    edit(&main, "n.Handle(\"init\", setUp)", "n.Migrate(1, new(int))");
    edit(&main, "go work() //", "n.OnStart(func() { go work() }) //");
    assert_steps(&host_ok(root, &["new", "."]), &[]);
}

#[test]
fn a_program_without_the_library_or_a_module_gets_other_advice() {
    let main = "package main\nimport (\"os\"; \"a.b/c\")\nfunc main() { c.Serve(os.Stdin) }";
    let root = repository(&[("3C_Broadcast/main.go", main)]);
    let place = "3C_Broadcast/main.go:3:";
    let steps = [(place, "standard input"), (place, "Migrate"), ("after", "go mod tidy")];
    assert_steps(&host_ok(root.path(), &["new", "3C_Broadcast"]), &steps);
}

#[test]
fn the_other_programs_of_a_module_stay_programs() {
    let main = "package main\nimport \"solutions/internal/node\"\nfunc main() { node.Start() }";
    let node = format!("package node\nimport \"{LIBRARY}\"\nfunc Start() {{ maelstrom.NewNode().Run() }}");
    let root = repository(&[
        MODULE,
        ("cmd/a/main.go", main),
        ("cmd/b/main.go", MAIN),
        ("internal/node/node.go", &node),
    ]);
    let root = root.path();
    assert!(refusal(root, &["new", "."]).contains("has 2 programs"));
    let steps = [
        ("internal/node/node.go:2:", "`maelstrom \"glomers\"` (this affects"),
        ("internal/node/node.go:3:", "Migrate"),
    ];
    assert_steps(&host_ok(root, &["new", "cmd/a"]), &steps);
    let (a, b) = (root.join("cmd/a"), root.join("cmd/b"));
    assert!(is_program(&a) && !glomers_toolchains::is_plugin(&a));
    edit(&root.join("internal/node/node.go"), LIBRARY, "glomers");
    assert!(!is_program(&a) && glomers_toolchains::is_plugin(&a));
    assert!(is_program(&b) && !glomers_toolchains::is_plugin(&b));
}

#[test]
fn a_refusal_names_the_obstacle_and_changes_nothing() {
    for (files, reason) in [
        (&[("go.mod", "module glomers\n")][..], "rename it"),
        (&[("go.mod", "")], "no `module` line"),
        (&[("go.mod", "module a\nreplace glomers => ./b\n"), ("b/b.go", "")], "or no copy"),
        (&[("glomers", ""), ("glomers-sdk/notes", "")], "rename one"),
        (&[("other.go", MAIN)], "each of main.go, other.go"),
    ] {
        let root = repository(&[files, &[("main.go", MAIN)]].concat());
        let message = refusal(root.path(), &["new", "."]);
        assert!(message.contains(reason), "{message}");
    }
}

#[test]
fn other_existing_directories_are_still_refused() {
    let root = repository(&[("node/main.go", MAIN), ("tool/main.go", TOOL), ("library/a.go", "package a")]);
    host_ok(root.path(), &["new", "fresh", "--lang", "go"]);
    for words in [
        &["node", "--lang", "c"][..],
        &["node", "--workload"],
        &["node", "--challenge", "1"],
        &["tool"],
        &["library"],
        &["fresh", "--lang", "go"],
    ] {
        let message = refusal(root.path(), &[&["new"], words].concat());
        assert!(message.contains("already exists; nothing was changed"), "{message}");
    }
}

/// Adopts the program in `package` from `dir`, changes its import, and checks that Go accepts it.
fn port(root: &Path, dir: &str, package: &str) {
    host_ok(&root.join(dir), &["new", "."]);
    edit(&root.join(package).join("main.go"), LIBRARY, "glomers");
    assert_resolves(&root.join(package));
}

fn assert_resolves(package: &Path) {
    let output = call("go", package, &["list", "-deps", "."]);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
#[ignore = "suite: go"]
fn go_accepts_each_layout() {
    with_language("go", |_| {
        for files in [
            &[][..],
            &[("go.mod", "module a")],
            &[("go.mod", "module a\r\n\r\ngo 1.22.1\r\n\r\ntoolchain go1.23.4\r\n")],
            &[MODULE, ("glomers/mine.go", "package mine")],
            &[MODULE, ("glomers", "an executable")],
        ] {
            port(repository(&[files, &[("main.go", MAIN)]].concat()).path(), ".", ".");
        }
        let root = repository(&[
            ("go.work", "go 1.20\nuse (\n\t\"./a a\"\n\t./b\n)\nuse ./c\n"),
            ("a a/go.mod", "module a\ngo 1.20\n"),
            ("a a/main.go", MAIN),
            ("b/go.mod", "module b\ngo 1.20\n"),
            ("b/cmd/main.go", MAIN),
            ("c/go.mod", "module c\ngo 1.20\n"),
            ("c/main.go", TOOL),
        ]);
        port(root.path(), "a a", "a a");
        port(root.path(), "b/cmd", "b/cmd");
        assert_resolves(&root.path().join("c"));
    });
}

#[test]
#[ignore = "suite: go"]
fn a_command_in_a_vendored_module_builds_and_serves() {
    with_language("go", |_| {
        let request = r#"> {"src":"c1","dest":"n1","body":{"type":"echo","msg_id":2}}
< {"src":"n1","dest":"c1","body":{"type":"echo_ok","in_reply_to":2}}
"#;
        let root = repository(&[
            ("go.mod", "module solutions\ngo 1.20\nrequire z.invalid/c v1.0.0\n"),
            ("vendor/modules.txt", "# z.invalid/c v1.0.0\n## explicit; go 1.20\nz.invalid/c\n"),
            ("vendor/z.invalid/c/c.go", "package c"),
            ("cmd/3C_node/main.go", MAIN),
            ("cmd/3C_node/other.go", "package main\nimport _ \"z.invalid/c\""),
            ("cmd/3C_node/conversation.txt", &[crate::support::INIT, request].concat()),
        ]);
        let (root, package) = (root.path(), root.path().join("cmd/3C_node"));
        port(root, ".", "cmd/3C_node");
        host_ok(&package, &["build"]);
        host_ok(&package, &["converse", "conversation.txt", "--plugin", "3C_node"]);
        assert!(host_ok(root, &["build"]).contains("3C_node.wasm"));
    });
}
