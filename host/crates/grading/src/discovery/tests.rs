use std::fs;

use super::*;

const GO_MOD: &str = "module glomers\n\nrequire github.com/jepsen-io/maelstrom/demo/go v0.0.0\n";
const GO_MAIN: &str = "package main\n\nfunc main() {}\n";
const RUST_MAIN: &str = "#[tokio::main]\nasync fn main() {}\n";

/// What is found among these files, relative to their directory.
fn found(files: &[(&str, &str)]) -> Vec<String> {
    let directory = tempfile::tempdir().unwrap();
    let root = dunce::canonicalize(directory.path()).unwrap();
    for (path, text) in files {
        fs::create_dir_all(root.join(path).parent().unwrap()).unwrap();
        fs::write(root.join(path), text).unwrap();
    }
    let Discovery { candidates, unknown, .. } = Discovery::of(&root).unwrap();
    let names = candidates.iter().map(|candidate| candidate.solution.to_string());
    let names = names.chain(unknown.map(|project| project.language.to_owned()));
    names.map(|name| name.replace(&format!("{}/", root.display()), "")).collect()
}

#[test]
fn go_programs_are_found_in_one_module_and_in_many() {
    let files = [
        ("go.mod", GO_MOD),
        ("cmd/echo/main.go", GO_MAIN),
        ("cmd/echo/main_test.go", GO_MAIN),
        ("cmd/kafka.go", GO_MAIN),
        ("cmd/kafka_b.go", "\u{feff}package main\r\n\r\nfunc main() {}\r\n"),
        ("internal/store/store.go", "package store\n"),
        ("vendor/tool/main.go", GO_MAIN),
        ("with space é/go.mod", GO_MOD),
        ("with space é/node.go", GO_MAIN),
    ];
    assert_eq!(found(&files), ["cmd/echo", "cmd/kafka.go", "cmd/kafka_b.go", "with space é"]);
}

#[test]
fn cargo_targets_are_found_and_modules_are_not() {
    let files = [
        ("Cargo.toml", "[workspace]"),
        ("node/Cargo.toml", "[package]\n[[bin]]\npath = \"nodes/third.rs\""),
        ("node/build.rs", RUST_MAIN),
        ("node/nodes/third.rs", RUST_MAIN),
        ("node/src/bin/echo.rs", RUST_MAIN),
        ("node/src/bin/kafka/main.rs", RUST_MAIN),
        ("node/src/counter.rs", "pub fn main() {}"),
        ("node/src/lib.rs", "enum Body { InitOk }"),
        ("target/debug/build/x/main.rs", RUST_MAIN),
        ("txn/Cargo.toml", "[package]"),
        ("txn/src/main.rs", RUST_MAIN),
    ];
    assert_eq!(
        found(&files),
        ["node/nodes/third.rs", "node/src/bin/echo.rs", "node/src/bin/kafka/main.rs", "txn/src/main.rs"]
    );
}

#[test]
fn scripts_are_told_from_their_modules_and_from_tools() {
    let files = [
        ("3b.py", "from lib.node import Node\n'broadcast_ok'\nif __name__ == '__main__': pass"),
        ("3c.py", "from lib import node, retry"),
        ("lib/__init__.py", ""),
        ("lib/node.py", "#!/usr/bin/env python3\n'init_ok'"),
        ("lib/retry.py", ""),
        ("plot_broadcast.py", "# Plots Maelstrom's results."),
        ("run.py", "import subprocess\n'init_ok'"),
        ("tests/helper.py", "'init_ok'"),
        ("js/echo", "#!/usr/bin/env node\nrequire('./node')"),
        ("js/kafka.ts", "import {\n  Node,\n} from './node/index.js'"),
        ("js/kafka.js", "'init_ok'"),
        ("js/node/index.ts", "'in_reply_to'"),
        ("js/node_modules/x/index.js", "'init_ok'"),
    ];
    assert_eq!(found(&files), ["3b.py", "3c.py", "js/echo", "js/kafka.ts"]);
}

#[test]
fn a_copy_of_maelstrom_and_unrelated_projects_are_not_solutions() {
    let files = [
        ("maelstrom/lib/maelstrom.jar", ""),
        ("maelstrom/demo/python/echo.py", "'init_ok'"),
        ("website/go.mod", "module website"),
        ("website/main.go", GO_MAIN),
        ("notes.py", "print(1)"),
    ];
    assert_eq!(found(&files), [""; 0]);
    assert_eq!(
        found(&[("broadcast.py", "raise SystemExit")]),
        ["broadcast.py"],
        "a broken program has its name"
    );
}

#[test]
fn other_languages_are_named() {
    assert_eq!(found(&[("src/main/java/Node.java", "\"init_ok\""), ("tools/plot.py", "")]), ["Java"]);
    assert_eq!(
        found(&[("echo.rb", "#!/usr/bin/env ruby\n'echo_ok'"), ("node.rb", "'init_ok'")]),
        ["ruby echo.rb"]
    );
    assert_eq!(
        found(&[("echo.ts", "import './node.ts'"), ("node.ts", "Bun.stdin; 'init_ok'")]),
        ["bun run echo.ts"]
    );
}

#[test]
fn a_plugin_is_found_without_its_sdk_and_a_workload_is_not() {
    let files = [
        ("gossip/plugin.py", "import glomers"),
        ("gossip/glomers/node.py", "'init_ok'"),
        ("lock/workload.py", "import glomers"),
        ("mine/go.mod", "module mine\nrequire glomers v0.0.0"),
        ("mine/plugin.go", GO_MAIN),
    ];
    assert_eq!(found(&files), ["gossip", "mine"]);
}
