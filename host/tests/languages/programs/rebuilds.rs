//! Which files a build uses, when it is repeated, and how it recovers from a damaged cache.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::process::output_within;
use glomers_test_support::tools::with_language;

use super::super::support::PATIENCE;
use super::Session;

/// A project with its own cache.
struct Project {
    session: Session,
    variables: Vec<(&'static str, String)>,
}

impl Project {
    fn with(files: &[(&str, &str)]) -> Project {
        let session = Session::new();
        files.iter().for_each(|(name, text)| session.write(name, text));
        let cache = session.path().join("cache").display().to_string();
        // Go must not download a toolchain.
        let variables =
            vec![("GLOMERS_CACHE", cache), ("GOPROXY", "off".into()), ("GOTOOLCHAIN", "auto".into())];
        Project { session, variables }
    }

    /// Runs a program, and returns both output streams.
    fn run(&self, program: &str) -> String {
        let mut host = Command::new(host_executable());
        host.args(["--program", program])
            .envs(self.variables.iter().cloned())
            .current_dir(self.session.path());
        // A node also looks for its program in `PWD`.
        host.env("PWD", self.session.path());
        let output = output_within(&mut host, PATIENCE);
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    }

    #[track_caller]
    fn assert_prints(&self, program: &str, expected: &str) {
        let text = self.run(program);
        assert!(text.contains(expected), "{program}: {text}");
    }

    /// Checks the output, and that the compiler keeps its module when it is asked again.
    #[track_caller]
    fn assert_settles_on(&self, program: &str, expected: &str) {
        let modules = || {
            self.assert_prints(program, expected);
            let files = files_below(&self.session.path().join("cache/programs")).into_iter();
            let modules = files.filter(|file| file.extension().unwrap_or_default() == "wasm");
            Vec::from_iter(
                modules.map(|file| file.metadata().unwrap()).map(|it| (it.ino(), it.created().ok())),
            )
        };
        let first = modules();
        assert!(!first.is_empty() && first == modules(), "{program} is linked every time");
    }

    /// Cuts the files with these extensions in the build directories to half of their size.
    fn damage(&self, extensions: &[&str]) {
        for path in files_below(&self.session.path().join("cache/programs")) {
            if extensions.iter().any(|extension| path.extension().unwrap_or_default() == *extension) {
                let file = fs::File::options().write(true).open(path).unwrap();
                file.set_len(file.metadata().unwrap().len() / 2).unwrap();
            }
        }
    }
}

/// Links are not followed, because they lead out of the cache.
fn files_below(directory: &Path) -> Vec<PathBuf> {
    let paths =
        fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()).filter(|path| !path.is_symlink());
    paths.flat_map(|path| if path.is_dir() { files_below(&path) } else { vec![path] }).collect()
}

#[test]
#[ignore = "suite: go-programs"]
fn go_links_again_only_after_a_change_or_damage() {
    with_language("go", |_| {
        let main = "package main\nimport (_ \"embed\"; \"a.b/lib\")\n//go:embed word\nvar word string\n\
                    func main() { println(word, lib.Word) }";
        let project = Project::with(&[
            ("node/go.mod", "module node\ngo 1.21\nrequire a.b/lib v0.0.0\nreplace a.b/lib => ../lib"),
            ("node/main.go", main),
            ("node/extra.go", "//go:build extra\n\npackage main\nfunc init() { word = \"tag\" }"),
            ("node/word", "one"),
            ("lib/go.mod", "module a.b/lib"),
            ("lib/lib.go", "package lib\nvar Word = \"red\""),
        ]);
        project.assert_settles_on("node", "one red");
        project.session.write("node/word", "two");
        project.assert_settles_on("node", "two red");
        project.session.write("lib/new.go", "package lib\nfunc init() { Word = \"new\" }");
        project.assert_settles_on("node", "two new");
        project.damage(&["wasm", ""]);
        project.assert_prints("node", "two new");
        project.assert_prints("node@extra", "tag new");
    });
}

#[test]
#[ignore = "suite: rust-programs"]
fn programs_of_one_name_that_share_a_build_directory_get_their_own_code() {
    let manifest = "[package]\nname = 'node'\nedition = '2021'";
    let mut project = Project::with(&[
        ("a/Cargo.toml", manifest),
        ("a/src/main.rs", r#"fn main() { println!("first twin") }"#),
        ("b/Cargo.toml", manifest),
        ("b/src/main.rs", r#"fn main() { println!("second twin") }"#),
    ]);
    let shared = project.session.path().join("shared").display().to_string();
    project.variables.push(("CARGO_BUILD_BUILD_DIR", shared));
    for (program, text) in [("a", "first twin"), ("b", "second twin"), ("a", "first twin")] {
        project.assert_prints(program, text);
    }
}

#[test]
#[ignore = "suite: rust-programs"]
fn cargo_links_again_only_after_a_change_or_damage() {
    let manifest = "[package]\nname = 'node'\nedition = '2021'\n[dependencies]\nlib.path = '../lib'";
    let main = r#"fn main() { println!("{} {} {}", include_str!("word"), lib::WORD, env!("MOOD")) }"#;
    let mut project = Project::with(&[
        ("node/Cargo.toml", manifest),
        ("node/src/main.rs", main),
        ("node/src/word", "one"),
        ("lib/Cargo.toml", "[package]\nname = 'lib'\nedition = '2021'"),
        ("lib/src/lib.rs", r#"pub const WORD: &str = "red";"#),
    ]);
    project.variables.push(("MOOD", "calm".into()));
    project.assert_settles_on("node", "one red calm");
    project.session.write("lib/src/lib.rs", r#"pub const WORD: &str = "tan";"#);
    project.assert_settles_on("node", "one tan calm");
    project.variables.push(("MOOD", "wild".into()));
    project.assert_settles_on("node", "one tan wild");
    project.damage(&["rlib", "rmeta", "lock"]);
    project.session.write("node/src/word", "two");
    project.assert_prints("node", "two tan wild");
    project.damage(&["wasm", ""]);
    project.assert_prints("node", "two tan wild");
}

#[test]
#[ignore = "suite: go-programs"]
fn go_builds_the_files_and_with_the_toolchain_that_are_available() {
    with_language("go", |_| {
        let project = Project::with(&[
            ("go.mod", "module node\ngo 1.21\ntoolchain go1.99.1\n"),
            ("main_linux.go", "package main\ntype body int\nfunc main() { serve() }"),
            ("main_other.go", "//go:build !linux\n\npackage main\nfunc main() { println(\"stub\") }"),
            ("node.go", "package main\nfunc serve() { println(\"served\") }"),
            ("old.go", "//go:build ignore\n\npackage main\nfunc main() {}"),
        ]);
        let text = project.run(".");
        assert!(text.contains("served") && text.contains("go1.99.1"), "{text}");
        project.session.write("draft.go", "package main\ntype body string");
        let text = project.run("main_linux.go");
        assert!(text.contains("served") && text.contains("without draft.go"), "{text}");
        project.session.write("go.mod", "module node\ngo 1.99\n");
        project.assert_prints("main_linux.go", "needs a newer version of Go");
    });
}
