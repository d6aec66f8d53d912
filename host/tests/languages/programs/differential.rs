//! Each program in `tests/programs/differential/LANGUAGE` must print the same lines natively and under `--program`.

use std::fs;
use std::path::Path;
use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::process::output_within;
use glomers_test_support::tools::with_language;

use super::super::support::PATIENCE;
use super::source;

/// Runs a command in an empty directory, and returns its standard output. It must succeed.
fn stdout_of(command: &mut Command) -> String {
    let directory = tempfile::tempdir().unwrap();
    let output = output_within(command.current_dir(directory.path()), PATIENCE);
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "{command:?}\n{stdout}\n{}", String::from_utf8_lossy(&output.stderr));
    stdout
}

/// Compares the programs of a language. `native` runs one with the language's own tools, and returns its output.
fn compare(language: &str, native: impl Fn(&Path) -> String) {
    with_language(language, |_| {
        let directory = source("differential").join(if language == "js" { "javascript" } else { language });
        for entry in fs::read_dir(directory).unwrap() {
            let program = entry.unwrap().path();
            let expected = native(&program);
            let actual = stdout_of(Command::new(host_executable()).arg("--program").arg(&program));
            assert!(!expected.is_empty(), "{} prints nothing", program.display());
            for (at, (actual, expected)) in actual.lines().zip(expected.lines()).enumerate() {
                assert_eq!(actual, expected, "line {} of the output of {}", at + 1, program.display());
            }
            assert_eq!(actual.lines().count(), expected.lines().count(), "{}", program.display());
        }
    });
}

#[test]
#[ignore = "suite: go-programs"]
fn go() {
    compare("go", |program| stdout_of(Command::new("go").arg("run").arg(program)));
}

#[test]
fn rust() {
    compare("rust", |program| {
        let directory = tempfile::tempdir().unwrap();
        let executable = directory.path().join("program");
        let mut rustc = Command::new("rustc");
        rustc.args(["--edition=2021", "-o"]).arg(&executable).arg(program);
        assert!(rustc.status().unwrap().success());
        stdout_of(&mut Command::new(executable))
    });
}

#[test]
#[ignore = "suite: python-programs"]
fn python() {
    compare("python", |program| stdout_of(Command::new("python3").arg("-B").arg(program)));
}

#[test]
#[ignore = "suite: python-programs"]
fn python_hashes_have_the_native_range_with_any_salt() {
    with_language("python", |_| {
        let program = source("differential").join("python/word_size.py");
        let expected = stdout_of(Command::new("python3").arg("-B").arg(&program));
        for salt in 0..16 {
            let mut host = Command::new(host_executable());
            host.arg("--program").arg(&program).arg("--env").arg(format!("PYTHONHASHSEED={salt}"));
            assert_eq!(stdout_of(&mut host), expected, "salt {salt}");
        }
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn javascript() {
    compare("js", |program| stdout_of(Command::new("node").arg(program)));
}
