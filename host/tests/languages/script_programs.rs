//! Unmodified Python and JavaScript programs in the simulator. Both test programs take a mode as their first argument.

use std::fs;
use std::path::PathBuf;

use glomers_programs::{Executable, Options, Output, Process, Stop, Time};
use glomers_runtime::node::disk::{Contents, DiskLimits};
use glomers_test_support::root;
use glomers_test_support::tools::with_language;
use glomers_toolchains::program;
use serde_json::Value;

use super::support::{host, host_ok};

const REQUEST: &[u8] = b"{\"src\":\"c1\",\"dest\":\"n1\",\"body\":{\"type\":\"generate\",\"msg_id\":1}}\n";

/// When the request arrives: between the tenth and the eleventh tick of a 100 ms timer.
const REQUEST_NS: u64 = Time::UPTIME_NS + 1_050_000_000;

fn source(path: &str) -> PathBuf {
    root().join("host/tests/programs").join(path)
}

fn build(path: &str) -> Executable {
    program::build(&source(path)).unwrap_or_else(|error| panic!("{error:#}")).executable
}

#[derive(Debug, PartialEq)]
struct Run {
    stdout: String,
    stderr: String,
    stop: Option<Stop>,
}

/// Runs one process until it has received one request.
fn run(executable: &Executable, arguments: &[&str], seed: u64) -> Run {
    let arguments = ["program"].iter().chain(arguments).map(|word| (*word).to_owned()).collect();
    let environment = vec![("STATUS".to_owned(), "7".to_owned())];
    let options = Options { arguments, environment, ..Options::default() };
    let mut process = Process::new(executable, &options, seed, &Contents::new(DiskLimits::default()));
    let mut output = Output::default();
    let at = |time_ns| Time { monotonic_ns: time_ns, wall_ns: time_ns };
    process.run(at(Time::UPTIME_NS), &mut output);
    while let Some(alarm_ns) = process.next_alarm_ns().filter(|alarm_ns| *alarm_ns < REQUEST_NS) {
        process.run(at(alarm_ns), &mut output);
    }
    process.write_input(REQUEST);
    process.run(at(REQUEST_NS), &mut output);
    let text = |bytes| String::from_utf8(bytes).unwrap();
    Run {
        stdout: text(output.stdout),
        stderr: text(output.stderr),
        stop: process.exit().map(|exit| exit.stop.clone()),
    }
}

/// Timers fire in virtual time while the program waits for input, and the seed decides every random value.
fn check_serves(executable: &Executable, mode: &str) {
    let first = run(executable, &[mode], 1);
    let body = |run: &Run| {
        let reply: Value = serde_json::from_str(&run.stdout).unwrap_or_else(|_| panic!("{mode}: {run:?}"));
        reply["body"].clone()
    };
    assert_eq!((&body(&first)["id"][2], &first.stop), (&10.into(), &None), "{mode}: {first:?}");
    assert_eq!(run(executable, &[mode], 1), first, "{mode}");
    let ids =
        [first, run(executable, &[mode], 2)].map(|run| body(&run)["id"][1].as_str().unwrap().to_owned());
    assert!(ids[0].split(' ').zip(ids[1].split(' ')).all(|(one, other)| one != other), "{mode}: {ids:?}");
}

/// The program's own failures are exits, and what the simulator lacks is not, even if the program catches every error.
fn check_endings(executable: &Executable, traceback: &[&str], lacking: &[&str]) {
    assert_eq!(run(executable, &["exits"], 1).stop, Some(Stop::Status(7)));
    let crash = run(executable, &["exception"], 1);
    assert_eq!(crash.stop, Some(Stop::Status(1)), "{crash:?}");
    assert!(traceback.iter().all(|text| crash.stderr.contains(text)), "{crash:?}");
    for feature in lacking {
        let ended = run(executable, &["lacking", feature], 1);
        assert!(
            matches!(&ended.stop, Some(Stop::Unsupported(reason)) if reason.contains(feature)),
            "{ended:?}"
        );
    }
}

/// Returns the exit status and all output of `host test`.
fn test(language: &str, flags: &str, arguments: &[&str]) -> (Option<i32>, String) {
    let (place, source) = (tempfile::tempdir().unwrap(), source(language));
    let words = "test -w unique-ids --node-count 2 --rate 10 --seed 1".split(' ').chain(flags.split(' '));
    let words: Vec<_> = words.chain(["--program", source.to_str().unwrap(), "--"]).collect();
    let output = host(place.path(), &[&words, arguments].concat());
    (output.status.code(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

fn check_verdicts(language: &str, lacking: &str, interpreter: &str) {
    let kills = "--time-limit 60 --nemesis kill --nemesis-interval 1";
    let (status, said) = test(language, &format!("{kills} --check-determinism"), &["synced"]);
    assert_eq!(status, Some(0), "{said}");
    let (status, said) = test(language, kills, &["unsynced"]);
    assert_eq!(status, Some(1), "{said}");
    let (status, said) = test(language, "--time-limit 1", &["lacking", lacking]);
    assert!(!matches!(status, Some(0 | 1)), "{said}");
    assert!(said.contains(&format!("--bin \"$(command -v {interpreter})\"")), "{said}");
}

#[test]
#[ignore = "suite: python-programs"]
fn python_programs_run_unmodified() {
    with_language("python", |_| {
        let executable = build("python");
        for mode in ["plain", "selecting", "spinning", "executor", "pipe", "reader_thread"] {
            check_serves(&executable, mode);
        }
        let traceback = ["main.py\", line", "raise KeyError(\"no such key\")", "KeyError: 'no such key'"];
        check_endings(
            &executable,
            &traceback,
            &["threads", "executor threads", "sockets", "subprocesses", "numpy"],
        );
        check_verdicts("python", "threads", "python3");
    });
}

#[test]
#[ignore = "suite: python-programs"]
fn python_imports_from_the_project_and_its_virtual_environment() {
    with_language("python", |_| {
        let place = tempfile::tempdir().unwrap();
        let main = "import os, sys, graphlib, installed\nsys.path.append(os.path.dirname(__file__) + '/../shared-code')\n\
            from package.inner import NAME\ntry:\n    import absent\nexcept ImportError:\n    print(NAME, installed.NAME)\n";
        for (path, text) in [
            ("pyproject.toml", ""),
            ("3a/node.py", main),
            ("tool/__init__.py", ""),
            ("tool/__main__.py", "from .name import NAME\nprint(NAME)"),
            ("tool/name.py", "import tempfile\nNAME = tempfile.TemporaryFile().write(b'four')"),
            ("shared-code/package/inner.py", "from .other import NAME"),
            ("shared-code/package/other.py", "NAME = 'own'"),
            (".venv/lib/python3.12/site-packages/installed/__init__.py", "NAME = 'installed'"),
        ] {
            fs::create_dir_all(place.path().join(path).parent().unwrap()).unwrap();
            fs::write(place.path().join(path), text).unwrap();
        }
        for (path, printed) in [("3a", "own installed\n"), ("tool", "4\n")] {
            let ended = run(&program::build(&place.path().join(path)).unwrap().executable, &[], 1);
            assert_eq!((&*ended.stdout, &ended.stop), (printed, &Some(Stop::Status(0))), "{ended:?}");
        }
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn javascript_programs_run_unmodified() {
    with_language("js", |_| {
        let executable = build("javascript");
        for mode in ["events", "chunks", "iterating"] {
            check_serves(&executable, mode);
        }
        check_serves(&build("javascript/module.mjs"), "module");
        let order = run(&executable, &["order"], 1);
        assert_eq!(order.stdout, "tick\npromise\nrejection\nimmediate\ntimer Map(1) { 1 => [ 'w6k=' ] }\n");
        assert_eq!(order.stop, Some(Stop::Status(0)));
        let text = fs::read_to_string(source("javascript/main.js")).unwrap();
        let line = 1 + text.lines().position(|line| line.contains("no such key")).unwrap();
        let lacking = ["net.createServer", "child_process.execSync", "fs.watch", "URL", "recursion"];
        check_endings(&executable, &["RangeError: no such key", &format!("main.js:{line}")], &lacking);
        check_verdicts("javascript", "URL", "node");
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn the_latency_that_challenges_add_does_not_fail_a_correct_but_slow_log() {
    with_language("js", |_| {
        let place = tempfile::tempdir().unwrap();
        let program = source("javascript/slow-log.js");
        let stdout = host_ok(place.path(), &["challenges", "5b", "--program", program.to_str().unwrap()]);
        assert!(stdout.contains("with 1 ms of latency, polls time out"), "{stdout}");
    });
}
