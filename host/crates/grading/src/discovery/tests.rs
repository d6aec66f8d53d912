use std::fs;

use super::*;

const GO_MOD: &str = "module glomers\n\nrequire github.com/jepsen-io/maelstrom/demo/go v0.0.0\n";
const GO_MAIN: &str = "package main\n\nfunc main() {}\n";
const RUST_MAIN: &str = "#[tokio::main]\nasync fn main() {}\n";

/// Runs discovery on a directory with these files. Returns the output of `describe`, with relative paths.
fn search(files: &[(&str, &str)], describe: fn(Discovery) -> Vec<String>) -> Vec<String> {
    let directory = tempfile::tempdir().unwrap();
    // The random name of the directory could be read as that of a challenge, such as `5a`.
    let root = dunce::canonicalize(directory.path()).unwrap().join("project");
    fs::create_dir(&root).unwrap();
    for (path, text) in files {
        fs::create_dir_all(root.join(path).parent().unwrap()).unwrap();
        fs::write(root.join(path), text).unwrap();
    }
    let texts = describe(Discovery::of(&root).unwrap());
    texts.iter().map(|text| text.replace(&format!("{}/", root.display()), "")).collect()
}

/// The names of the candidates among `files`. A `?` marks those with `Standing::Fallback`.
fn found(files: &[(&str, &str)]) -> Vec<String> {
    search(files, |Discovery { candidates, unknown, .. }| {
        let mark = |candidate: &Candidate| if candidate.standing == Standing::Fallback { "?" } else { "" };
        let names = candidates.iter().map(|candidate| format!("{}{}", candidate.solution, mark(candidate)));
        names.chain(unknown.map(|project| project.language.to_owned())).collect()
    })
}

/// The paths that the search reports as skipped.
fn omitted(files: &[(&str, &str)]) -> Vec<String> {
    let texts = search(files, |found| found.omissions.iter().map(ToString::to_string).collect());
    texts.iter().map(|text| text.split_once(": ").unwrap().0.to_owned()).collect()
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
fn scripts_are_distinguished_from_modules_and_tools() {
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
fn editors_copies_are_neither_solutions_nor_omissions() {
    let files = ["echo", "echo~", "#echo#", "._echo.py", "kafka.py~"]
        .map(|name| (name, "#!/usr/bin/env python3\n'init_ok'"));
    assert_eq!((found(&files), omitted(&files)), (vec!["echo".to_owned()], Vec::new()));
}

#[cfg(unix)]
#[test]
fn a_source_that_cannot_be_read_is_named() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("echo.py"), "'init_ok'").unwrap();
    for name in ["kafka.py", "photo.png"] {
        std::os::unix::fs::symlink("moved", directory.path().join(name)).unwrap();
    }
    let Discovery { candidates, omissions, .. } = Discovery::of(directory.path()).unwrap();
    assert_eq!((candidates.len(), omissions.len()), (1, 1));
    assert!(omissions[0].to_string().contains("kafka.py: it cannot be read: "), "{}", omissions[0]);
}

#[test]
fn a_large_source_is_read_and_one_past_the_limit_is_named() {
    let padded = |start: &str, bytes: usize| format!("{start}\n{}\n'init_ok'", " ".repeat(bytes));
    let (script, module) = (padded("#!/usr/bin/env python3", 600_000), padded("", 600_000));
    let past_limit = padded("", 16 << 20);
    let files = [("echo", &*script), ("ids.py", &module), ("kafka.py", &past_limit), ("binary", &past_limit)];
    assert_eq!(found(&files), ["echo", "ids.py"]);
    assert_eq!(omitted(&files), ["kafka.py"]);
}

#[test]
fn stored_runs_are_skipped_and_the_solutions_beside_them_are_not() {
    let files = [
        ("broadcast/3b.py", "'init_ok'"),
        ("broadcast/latest", ""),
        ("kafka/latest/5a.py", "'init_ok'"),
        ("store/echo/20240101T101010.000Z/echo.py", "'init_ok'"),
        ("store/echo/20240101T101010.123-0500/echo.py", "'init_ok'"),
        ("store/echo/20240101/echo.py", "'init_ok'"),
        ("store/latest", ""),
    ];
    assert_eq!(found(&files), ["broadcast/3b.py", "kafka/latest/5a.py", "store/echo/20240101/echo.py"]);
}

#[cfg(unix)]
#[test]
fn a_link_to_a_directory_is_named_unless_that_directory_is_searched() {
    let directory = tempfile::tempdir().unwrap();
    for path in ["outside", "project/broadcast/3b", "project/.drafts/5a"] {
        fs::create_dir_all(directory.path().join(path)).unwrap();
        fs::write(directory.path().join(path).join("main.py"), "'init_ok'").unwrap();
    }
    let root = directory.path().join("project");
    for (link, target) in [
        ("3c", "../outside"),
        ("5a", ".drafts/5a"),
        ("broadcast/latest", "3b"),
        ("broadcast/top", ".."),
        ("node_modules", "../outside"),
        ("latest", "echo/20240101T101010.000Z"),
    ] {
        std::os::unix::fs::symlink(target, root.join(link)).unwrap();
    }
    let Discovery { candidates, omissions, .. } = Discovery::of(&root).unwrap();
    assert_eq!((candidates.len(), omissions.len()), (1, 2));
    assert!(candidates[0].solution.to_string().ends_with("broadcast/3b/main.py"));
    for (omission, name) in omissions.iter().zip(["3c", "5a"]) {
        assert!(omission.to_string().contains(&format!("project/{name}: it is a link")), "{omission}");
    }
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

#[test]
fn solutions_inside_maelstrom_are_found_and_its_demos_are_not() {
    let launcher = "#!/bin/sh\nexec java -jar \"$here/lib/maelstrom.jar\"";
    for (marker, text) in
        [("lib/maelstrom.jar", ""), ("src/maelstrom/core.clj", "init_ok"), ("maelstrom", launcher)]
    {
        for top in ["", "tools/v0.2/"] {
            let paths = [marker, "demo/js/gossip.js", "mine/echo.js"].map(|path| format!("{top}{path}"));
            let files = [(&*paths[0], text), (&*paths[1], "'init_ok'"), (&*paths[2], "'init_ok'")];
            assert_eq!(found(&files), [&*paths[2]], "{marker}");
            assert_eq!(omitted(&files), [format!("{top}demo")], "{marker}");
        }
    }
    assert_eq!(found(&[("demo/echo.js", "'init_ok'")]), ["demo/echo.js"]);
    let library = "module github.com/jepsen-io/maelstrom/demo/go\n";
    let files = [
        ("lib/go.mod", library),
        ("lib/cmd/maelstrom-echo/main.go", GO_MAIN),
        ("lib/cmd/kafka/main.go", GO_MAIN),
    ];
    assert_eq!(found(&files), ["lib/cmd/kafka"]);
}

#[test]
fn only_a_program_that_may_be_a_solution_is_reported() {
    assert_eq!(omitted(&[("hello.py", "print(1)")]), ["hello.py"]);
    for path in ["tests/echo.py", "dist/echo.js", ".mine/echo.js"] {
        assert_eq!(found(&[(path, "'init_ok'")]), [""; 0]);
    }
    let files = [
        ("README.md", "init_ok"),
        ("go.mod", GO_MOD),
        ("install.sh", "#!/bin/sh"),
        (".git/hooks/check.py", ""),
        (".vscode/task.js", ""),
        ("node_modules/glomers/index.js", "'init_ok'"),
        ("env/pyvenv.cfg", ""),
        ("env/lib/glomers.py", "'init_ok'"),
        ("store/latest", ""),
    ];
    assert_eq!(omitted(&files), [""; 0]);
    assert_eq!(omitted(&[("echo.py", "'init_ok'"), ("kafka.py", "# To do."), ("plot.py", "")]), ["kafka.py"]);
}

#[test]
fn go_build_constraints_select_the_programs() {
    let node = "package main\nfunc main() { println(\"echo_ok\") }\n";
    let ignored = format!("//go:build ignore\n\n{node}");
    let files = [
        ("echo/main.go", node),
        ("echo/main_windows.go", node),
        ("echo/_old.go", node),
        ("echo/old.go", &ignored),
        ("echo/notes.go", "package main\n/*\nfunc main() {}\n*/"),
        ("kafka/draft.go", &ignored),
    ];
    assert_eq!(found(&files), ["echo"]);
    assert_eq!(omitted(&files), ["echo/old.go", "kafka/draft.go"]);
    assert_eq!(found(&[("a.go", &ignored), ("b.go", &ignored)]), ["a.go", "b.go"]);

    let twice = "package main\ntype body int\n";
    assert_eq!(
        found(&[("echo/main.go", node), ("echo/a.go", twice), ("echo/b.go", twice)]),
        ["echo/main.go"]
    );
    let tagged = ["echo", "ch3b", "debug_kafka"].map(|tag| format!("//go:build {tag}\n\npackage main\n"));
    let files = [("n/main.go", node), ("n/a.go", &tagged[0]), ("n/b.go", &tagged[1]), ("n/c.go", &tagged[2])];
    assert_eq!(found(&files), ["n?", "n@ch3b", "n@echo"]);
}

#[test]
fn cargo_features_that_name_a_challenge_are_programs() {
    let main =
        r#"#[cfg(any(feature = "echo", feature = "kafka", feature = "log"))] fn main() { "init_ok"; }"#;
    let found_with = |defaults: &str| {
        let features =
            "echo = []\nkafka = []\nlog = []\ncounter = []\nuuid = ['dep:uuid']\nall = ['echo', 'kafka']";
        found(&[
            ("Cargo.toml", &format!("[features]\ndefault = [{defaults}]\n{features}")),
            ("src/main.rs", main),
        ])
    };
    assert_eq!(found_with("'echo', 'log'"), ["src/main.rs", "src/main.rs@log,kafka"]);
    assert_eq!(found_with(""), ["src/main.rs?", "src/main.rs@echo", "src/main.rs@kafka"]);
    assert_eq!(found_with("'all'"), ["src/main.rs"]);
}

#[test]
fn an_imported_script_may_be_a_program() {
    let wire = "import type { Body } from './echo'\nimport type { Id } from './types'\n'init_ok'";
    let files = [
        ("echo.ts", "import { serve } from './wire'\nserve('echo_ok')"),
        ("ids.ts", "import { serve } from './wire'\nserve('generate_ok')"),
        ("types.ts", "export type Id = { type: 'send_ok' }"),
        ("wire.ts", wire),
    ];
    assert_eq!(found(&files), ["echo.ts", "ids.ts"]);
    let files =
        [("echo.py", "import node\nnode.run('echo_ok')"), ("node.py", "import echo\nreply = 'init_ok'")];
    assert_eq!(found(&files), ["echo.py"]);
    assert_eq!(found(&[files[0], files[1], ("ids.py", "import node")]), ["echo.py?", "ids.py"]);
}
