//! A mistake in Go is reported without the fallback builds, and an error of the platform still gets them.

use glomers_test_support::tools::with_language;

use super::project::Project;

const TEST: &str = "test -w echo --program .";

pub fn module(files: &[(&str, &str)]) -> Project {
    let project = Project::with(&[&[("go.mod", "module node\ngo 1.21\n")], files].concat());
    project.wrap("go", "");
    project
}

#[track_caller]
fn assert_fails(project: &Project, command: &str, error: &str, builds: usize) {
    let text = project.run(command);
    assert!(text.contains("does not compile") && text.contains(error), "{command}: {text}");
    assert_eq!(project.calls("build") + project.calls("-export"), builds, "{command}: {text}");
}

#[test]
#[ignore = "suite: go-programs"]
fn a_typo_in_any_package_takes_one_build() {
    with_language("go", |_| {
        let main = "package main\nimport (_ \"node/own\"; \"syscall\")\nfunc main() { println(\"init_ok\", \"echo_ok\", syscall.SIGTERM) }";
        for (code, error) in [
            ("var x = y", "undefined: y"),
            ("func f( {", "syntax error"),
            ("import \"errors\"", "imported and not used"),
            ("var x int = \"one\"", "cannot use"),
            ("import \"errors\"\nvar x = errors.Neww()", "undefined: errors.Neww"),
            ("import \"fmtt\"", "fmtt is not in std"),
            ("import \"fmt", "not terminated"),
        ] {
            for (file, package) in [("typo.go", "main"), ("own/typo.go", "own")] {
                let typo = format!("package {package}\n{code}\n");
                let project = module(&[("main.go", main), ("own/own.go", "package own"), (file, &typo)]);
                for command in [TEST, "challenges 1", "challenges --program ."] {
                    assert_fails(&project, command, error, 1);
                }
            }
        }
    });
}

#[test]
#[ignore = "suite: go-programs"]
fn fewer_files_are_tried_only_if_that_omits_the_typo() {
    with_language("go", |_| {
        let project = module(&[
            ("main.go", "package main\nimport _ \"node/own\"\nfunc main() { serve(x) }"),
            ("node.go", "package main\nfunc serve(int) { println(\"served\") }"),
            ("draft.go", "package main\nvar unused = y"),
            ("own/own.go", "package own\nvar _ = z"),
        ]);
        assert_fails(&project, "--program main.go", "undefined: z", 1);
        project.write("own/own.go", "package own");
        assert_fails(&project, "--program main.go", "undefined: x", 1);
        project.write("main.go", "package main\nfunc main() { serve(1) }");
        let text = project.run("--program main.go");
        assert!(text.contains("served") && text.contains("without draft.go"), "{text}");
    });
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
#[ignore = "suite: go-programs"]
fn code_for_some_platforms_gets_its_fallback_unless_it_has_a_typo() {
    with_language("go", |_| {
        let project = module(&[
            ("linux.go", "//go:build linux\n\npackage main\nconst word = \"native\""),
            ("tagged.go", "//go:build appengine\n\npackage main\nconst word = \"fallback\""),
        ]);
        let write = |body: &str| project.write("main.go", &format!("package main\nfunc main() {{ {body} }}"));
        write("println(word, y)");
        assert_fails(&project, TEST, "undefined: y", 2);
        assert!(!project.run(TEST).contains("undefined: word"));
        write("println(word)\nvar _ int = true");
        assert_fails(&project, TEST, "cannot use true", 2);
        write("println(word)");
        let text = project.run("--program .");
        assert!(text.contains("fallback"), "{text}");
    });
}

#[test]
#[ignore = "suite: go-programs"]
fn the_version_of_go_is_blamed_only_if_the_sources_stayed_the_same() {
    with_language("go", |_| {
        let project = module(&[("main.go", "package main\nfunc main() { println(\"served\") }")]);
        // Builds with the patch fail until a file is saved, which happens just before the build without it.
        let script = r#"case "$*" in build*-overlay*) [ -e fix.go ] || { echo failed >&2; exit 1; };; build*) SAVE;; esac"#;
        for (save, is_blamed) in [(":", true), ("echo package main >fix.go", false)] {
            project.wrap("go", &script.replace("SAVE", save));
            project.write("edit.go", &format!("package main // {save}"));
            let text = project.run("--program .");
            assert!(
                text.contains("served") != is_blamed && text.contains("patch does not apply") == is_blamed,
                "{text}"
            );
        }
    });
}

#[test]
#[ignore = "suite: go"]
fn a_typo_in_a_plugin_takes_one_build_even_after_an_interrupted_one() {
    with_language("go", |_| {
        let project = Project::with(&[("README", "")]);
        project.run("new parrot --lang go");
        project.write("parrot/typo.go", "package main\nvar x = y");
        project.write("parrot/build/host-scratch/parrot.core.wasm", "\0as");
        project.wrap("go", "");
        assert_fails(&project, "build parrot", "undefined: y", 1);
    });
}
