//! The simulated build has the same sources and flags as the native one.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use glomers_protocol::watch;
use glomers_test_support::host_executable;
use glomers_test_support::process::output_within;
use glomers_test_support::tools::with_language;
use glomers_toolchains::program::inputs_of;
use glomers_toolchains::{Inputs, coverage, newer_source};

use super::super::support::{PATIENCE, host_ok, new_project};
use super::{Session, snapshot};

/// Every project is in a directory of this name, which dependency files have to escape.
const DIRECTORY: &str = "café #1";

const MANIFEST: &str = "[package]\nname = 'node'\nedition = '2021'\n";

/// Writes files into [`DIRECTORY`], and returns its path.
fn write(session: &Session, files: &[(&str, &str)]) -> PathBuf {
    for (name, text) in files {
        session.write(&format!("{DIRECTORY}/{name}"), text);
    }
    fs::canonicalize(session.path().join(DIRECTORY)).unwrap()
}

/// The standard output of a program under `host --program`.
fn output_of(program: &Path, variables: &[(&str, &str)]) -> String {
    let mut command = Command::new(host_executable());
    command.env_remove("RUSTFLAGS").env_remove("CARGO_ENCODED_RUSTFLAGS").envs(variables.iter().copied());
    let output = output_within(command.arg("--program").arg(program), PATIENCE);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

/// Checks that a change is noticed in each of the files `read`, and in none of the `unrelated` ones.
fn assert_noticed(root: &Path, read: &[&str], unrelated: &[&str], changed: impl Fn() -> Option<PathBuf>) {
    assert_eq!(changed(), None);
    for name in read.iter().chain(unrelated) {
        let before = fs::read(root.join(name)).unwrap();
        fs::write(root.join(name), [&before[..], b"\n"].concat()).unwrap();
        assert_eq!(changed(), read.contains(name).then(|| root.join(name)), "{name}");
        fs::write(root.join(name), before).unwrap();
    }
}

fn assert_inputs(root: &Path, inputs: Option<Inputs>, read: &[&str], unrelated: &[&str]) {
    let inputs = inputs.unwrap().read_since(watch::now());
    assert_noticed(root, read, unrelated, || inputs.edited().next());
}

#[test]
#[ignore = "suite: rust-programs"]
fn a_rust_program_gets_the_flags_that_cargo_would_choose_natively() {
    let session = Session::new();
    let main = r#"fn main() { println!("{} {} {} {}", cfg!(general), cfg!(mode = "a b"), cfg!(variable), env!("WORD")) }"#;
    let general =
        "build.rustflags = ['--cfg', 'general', '-C', 'target-cpu=native', '-Dwarnings']\nenv.WORD = 'set'";
    let files = [("node/Cargo.toml", MANIFEST), ("node/src/main.rs", main), (".cargo/config.toml", general)];
    let node = write(&session, &files).join("node");
    assert_eq!(output_of(&node, &[]), "true false false set");
    let native = r#"target.'cfg(unix)'.rustflags = ['--cfg=mode="a b"', '-Clink-arg=-fuse-ld=mold']"#;
    write(&session, &[("node/.cargo/config.toml", native)]);
    assert_eq!(output_of(&node, &[]), "false true false set");
    assert_eq!(output_of(&node, &[("RUSTFLAGS", "--cfg variable")]), "false false true set");
}

#[test]
#[ignore = "suite: rust"]
fn a_rust_plugin_gets_the_flags_of_the_project_and_records_its_inputs() {
    let session = Session::new();
    let library = r#"#[cfg(not(all(chosen, target_feature = "simd128")))] compile_error!("a flag is missing");
        pub const TABLE: &str = include_str!("../../table.txt");"#;
    let node = new_project(&write(&session, &[("table.txt", "")]), "node", "rust");
    let library = &(fs::read_to_string(node.join("src/lib.rs")).unwrap() + library);
    let root = write(
        &session,
        &[
            ("node/.cargo/config.toml", "build.rustflags = '--cfg chosen'"),
            ("node/src/lib.rs", library),
            ("node/src/unused.rs", ""),
        ],
    );
    host_ok(&node, &["build"]);
    let read = ["table.txt", "node/src/lib.rs", "node/Cargo.toml", "node/.cargo/config.toml"];
    assert_inputs(&root, Inputs::recorded(&root.join("node")), &read, &["node/src/unused.rs"]);
}

#[test]
#[ignore = "suite: rust-programs"]
fn a_rust_program_reads_files_outside_its_crate() {
    let session = Session::new();
    let main = r#"#[path = "../../common/words.rs"] mod words;
        mod linked;
        fn main() {
            let large = include_bytes!("../large.bin").len();
            println!("{} {} {} {} {large}", words::word(), linked::WORD, env!("SCHEMA"), include_str!("../node_modules/word"));
        }"#;
    let script = r#"fn main() {
        println!("cargo:rerun-if-changed=../.proto");
        println!("cargo:rustc-env=SCHEMA={}", std::fs::read_to_string("../.proto/schema").unwrap_or_default());
    }"#;
    let root = write(
        &session,
        &[
            ("node/Cargo.toml", MANIFEST),
            ("node/build.rs", script),
            ("node/src/main.rs", main),
            ("node/src/unused.rs", ""),
            ("node/large.bin", &"x".repeat(9_000_000)),
            ("node/node_modules/word", "ignored"),
            ("common/words.rs", "pub fn word() -> &'static str { \"path\" }"),
            ("common/unused.rs", ""),
            ("far/module/mod.rs", r#"pub const WORD: &str = include_str!("../word");"#),
            ("far/word", "link"),
            (".proto/schema", "one"),
        ],
    );
    let node = root.join("node");
    symlink("../../far/module", node.join("src/linked")).unwrap();
    assert_eq!(output_of(&node, &[]), "path link one ignored 9000000");
    write(&session, &[(".proto/schema", "two")]);
    assert_eq!(output_of(&node, &[]), "path link two ignored 9000000");
    let read = [
        "common/words.rs",
        "far/module/mod.rs",
        "far/word",
        ".proto/schema",
        "node/build.rs",
        "node/large.bin",
    ];
    assert_inputs(&root, inputs_of(&node), &read, &["node/src/unused.rs", "common/unused.rs"]);

    let before = snapshot(&root);
    let probes = coverage::program(&node).unwrap().probes;
    assert!(probes.files.iter().any(|file| file.path == root.join("common/words.rs")));
    assert!(snapshot(&root) == before, "probes must go into copies");
}

#[test]
#[ignore = "suite: go-programs"]
fn go_lists_embedded_files_and_local_modules() {
    with_language("go", |_| {
        let session = Session::new();
        let main = "package main\nimport (_ \"embed\"; _ \"a.b/lib\")\n//go:embed table.txt\nvar table string\nfunc main() {}";
        let root = write(
            &session,
            &[
                ("node/go.mod", "module node\ngo 1.21\nrequire a.b/lib v0.0.0\nreplace a.b/lib => ../lib"),
                ("node/main.go", main),
                ("node/main_test.go", "package main"),
                ("node/table.txt", ""),
                ("lib/go.mod", "module a.b/lib"),
                ("lib/lib.go", "package lib"),
                ("lib/unused/unused.go", "package unused"),
            ],
        );
        output_of(&root.join("node"), &[]);
        let inputs = inputs_of(&root.join("node"));
        let read = ["node/main.go", "node/table.txt", "node/go.mod", "lib/lib.go"];
        assert_inputs(&root, inputs.clone(), &read, &["node/main_test.go", "lib/unused/unused.go"]);
        let inputs = inputs.unwrap().refreshed();
        write(&session, &[("node/new_test.go", ""), ("node/new_z.go", "")]);
        assert_eq!(inputs.saved(), Some(root.join("node/new_z.go")));
    });
}

#[test]
#[ignore = "suite: python-programs"]
fn python_imports_are_followed() {
    with_language("python", |_| {
        let session = Session::new();
        let root = write(
            &session,
            &[
                ("main.py", "from build import (\n    log,\n)\nNAME = 'data.table'\n__import__(NAME)"),
                ("build/__init__.py", ""),
                ("build/log.py", "from . import deep"),
                ("build/deep.py", ""),
                ("build/unused.py", ""),
                ("data/table.py", ""),
                ("scratch.py", "import main"),
            ],
        );
        let read = ["main.py", "build/__init__.py", "build/log.py", "build/deep.py", "data/table.py"];
        output_of(&root, &[]);
        assert_inputs(&root, inputs_of(&root), &read, &["build/unused.py", "scratch.py"]);
    });
}

/// Builds a new plugin with one more line, which reads `store/table` and through it `../shared`. These files get the extensions given.
fn assert_plugin_becomes_stale(language: &str, line: &str, table: (&str, &str), shared: (&str, &str)) {
    with_language(language, |language| {
        let session = Session::new();
        let unused = format!("parrot/unused.{}", table.0);
        let (table_file, shared_file) =
            (format!("parrot/store/table.{}", table.0), format!("shared.{}", shared.0));
        let root = write(&session, &[(&shared_file, shared.1)]);
        let directory = new_project(&root, "parrot", language.name);
        let marker = format!("parrot/{}", language.markers[0]);
        let text = format!("{line}\n{}", fs::read_to_string(root.join(&marker)).unwrap());
        write(&session, &[(&marker, &text), (&table_file, table.1), (&unused, "")]);
        host_ok(&directory, &["build"]);
        let changed = || newer_source(&directory.join("plugins/parrot.wasm"));
        assert_noticed(&root, &[&marker, &table_file, &shared_file], &[&unused], changed);
        fs::remove_file(root.join(&shared_file)).unwrap();
        assert_eq!(changed(), Some(root.join(&shared_file)));
    });
}

#[test]
#[ignore = "suite: js"]
fn a_javascript_plugin_is_stale_only_if_a_bundled_file_changes() {
    assert_plugin_becomes_stale(
        "js",
        "import './store/table.js';",
        ("js", "import '../../shared.json';"),
        ("json", "1"),
    );
}

#[test]
#[ignore = "suite: c"]
fn a_c_plugin_is_stale_only_if_an_included_file_changes() {
    assert_plugin_becomes_stale(
        "c",
        "#include \"store/table.h\"",
        ("h", "#include \"../../shared.inc\""),
        ("inc", ""),
    );
}
