//! `host dev`: from a saved source to a verdict, and back.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, Output};

use glomers_test_support::process::Process;
use glomers_test_support::terminal::{CTRL_C, Terminal};
use glomers_test_support::tools::with_language;
use glomers_test_support::{cargo_directory, host_executable};
use rustix::process::Signal;

use super::modules::{assembled, example};
use super::support::{call, host_ok, new_project};

/// A plugin that somebody is working on.
struct Work {
    source: PathBuf,
    text: String,
    dev: Process,
}

impl Work {
    /// Saves the source with a change, and returns what is said from here to there.
    fn save(&mut self, old: &str, new: &str, to: &str) -> String {
        assert!(self.text.contains(old), "{}", self.text);
        fs::write(&self.source, self.text.replace(old, new)).unwrap();
        self.hear(to)
    }

    /// All lines up to the one that contains this.
    fn hear(&mut self, end: &str) -> String {
        let mut heard = String::new();
        loop {
            let line = self.dev.hear();
            heard += &line;
            heard.push('\n');
            if line.contains(end) {
                return heard;
            }
        }
    }
}

#[test]
#[ignore = "suite: rust"]
fn each_save_is_compiled_tested_and_explained() {
    with_language("rust", |_| edit_a_rust_plugin());
}

fn edit_a_rust_plugin() {
    let place = tempfile::tempdir().unwrap();
    let dir = new_project(place.path(), "parrot", "rust");
    // Compiles what does not change, which may take longer than any verdict.
    host_ok(&dir, &["build", "--draft", "."]);
    let mut dev = Command::new(host_executable());
    dev.args(["dev", "--serve"]).current_dir(&dir);
    dev.env("CARGO_TARGET_DIR", cargo_directory::of_test());
    let source = dir.join("src/lib.rs");
    let text = fs::read_to_string(&source).unwrap();
    let mut work = Work { source, text, dev: Process::start(&mut dev) };

    let first = work.hear("latest report: ");
    assert!(first.contains("parrot: all pass, after "), "{first}");
    assert!(first.contains("-w echo --time-limit 10") && first.contains("replies within 0 ms"), "{first}");
    assert!(first.contains("scenarios/two-echoes.json"), "{first}");
    let report = || fs::read_to_string(dir.join("store/dev.html")).unwrap();
    let first_report = report();
    assert!(first_report.contains("</html>"));

    let broken = work.save("Ok(", "Ook(", " --> ");
    assert!(broken.contains("parrot does not compile:\n\nerror[E0425]: cannot find function"), "{broken}");

    let wrong = work.save("EchoOk { echo }", "EchoOk { echo: 1.into() }", "latest report: ");
    assert!(wrong.contains("parrot: 0 of 2 pass"), "{wrong}");
    assert!(wrong.contains("FAIL") && wrong.contains("  timeline:"), "a story: {wrong}");
    let (_, next) = wrong.split_once("  next: host debug ").expect("a command");
    let again: Output = call(host_executable(), &dir, &["test", "--schedule", next.lines().next().unwrap()]);
    assert!(String::from_utf8_lossy(&again.stdout).contains("as expected"), "{again:?}");
    assert!(report() != first_report);

    let mended = work.save("EchoOk { echo }", "EchoOk { echo }", "latest report: ");
    assert!(mended.contains("parrot: all pass"), "{mended}");

    let hanging =
        work.save("Ok(Response::EchoOk { echo })", "loop { std::hint::black_box(&echo); }", " pass, after ");
    assert!(
        hanging.contains("parrot: 0 of 1 pass")
            && hanging.contains("one event took longer")
            && hanging.contains("  replay: "),
        "{hanging}"
    );
    work.save("Ok(", "Ok(", "latest report: ");
    // A test that the list names is saved like a source.
    fs::write(dir.join("scenarios/two-echoes.json"), "[").unwrap();
    work.hear("scenarios/two-echoes.json");
    fs::write(dir.join("host.toml"), "tests = [1]").unwrap();
    work.hear("host.toml, line 1: invalid type: integer `1`");

    work.dev.signal(Signal::INT);
    let ending = work.dev.wait();
    assert!(ending.status.success(), "{}", ending.stderr);

    // A compile error is readable on a terminal, even if the user forces Cargo's colours.
    fs::write(&work.source, work.text.replace("Ok(", "Ook(")).unwrap();
    let mut terminal = Terminal::open(&dir);
    terminal.export("CARGO_TARGET_DIR", cargo_directory::of_test());
    let error = ["error[E0425]: cannot find function", "src/lib.rs:"];
    for colours in ["", "CARGO_TERM_COLOR=always"] {
        terminal.start(&format!("{colours} host dev"));
        terminal.wait_for("src/lib.rs:");
        terminal.press(CTRL_C);
        terminal.finish().assert_status(0).assert_shows(&error);
        terminal.run(&format!("{colours} host build")).assert_status(1).assert_shows(&error);
    }
    assert_eq!(ending.stderr, "", "there is nothing to complain of");
}

#[test]
fn a_file_that_the_compiler_read_is_watched_wherever_it_is() {
    let place = tempfile::tempdir().unwrap();
    let (dir, data) = (place.path().join("node"), place.path().join("é #1"));
    for directory in [&dir, &data] {
        fs::create_dir(directory).unwrap();
    }
    let main = r#"fn main() { panic!(include_str!("../é #1/words.txt")) }"#;
    fs::write(dir.join("main.rs"), main).unwrap();
    let mut dev = Command::new(host_executable());
    dev.args(["dev", "--program", "main.rs", "-w", "echo"]).current_dir(&dir);
    let mut work =
        Work { source: data.join("words.txt"), text: "WORD".to_owned(), dev: Process::start(&mut dev) };
    work.hear("does not compile");
    work.save("WORD", "first-version", "first-version");
    work.save("WORD", "second-version", "second-version");
}

#[test]
fn a_project_is_watched_again_after_its_path_was_replaced() {
    let place = tempfile::tempdir().unwrap();
    let at = |path: &str| place.path().join(path);
    // The program exits at once, and the status tells its versions apart.
    let write = |directory: &str, status: u8| {
        let text = format!(
            r#"(module (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
                (memory (export "memory") 1) (func (export "_start") (call $exit (i32.const {status}))))"#
        );
        fs::create_dir_all(at(directory)).unwrap();
        fs::write(at(directory).join("node.wasm"), wat::parse_str(text).unwrap()).unwrap();
        format!("exited with status {status}")
    };
    let first = write("outer/project/v1", 11);
    let link = |target: &str| std::os::unix::fs::symlink(target, at("outer/project/current")).unwrap();
    link("v1");
    let mut dev = Command::new(host_executable());
    dev.args(["dev", "--program", "current/node.wasm", "-w", "echo"]).current_dir(at("outer/project"));
    let mut work = Work { source: PathBuf::new(), text: String::new(), dev: Process::start(&mut dev) };
    work.hear(&first);

    let relinked = write("outer/project/v2", 12);
    fs::remove_file(at("outer/project/current")).unwrap();
    link("v2");
    work.hear(&relinked);
    work.hear(&write("outer/project/v2", 13));

    fs::rename(at("outer"), at("old")).unwrap();
    work.hear(&write("outer/project/current", 14));
    fs::rename(at("outer"), at("older")).unwrap();
    fs::remove_dir_all(at("older")).unwrap();
    work.hear("cannot");
    work.hear(&write("outer/project/current", 15));
    work.hear(&write("outer/project/current", 16));
}

#[test]
fn a_module_is_tested_whenever_it_is_written() {
    let correct = example("", "");
    let dir = assembled(&correct);
    let mut dev = Command::new(host_executable());
    dev.args(["dev", "node.wasm", "-w", "unique-ids"]).current_dir(dir.path());
    let file = dir.path().join("node.wasm");
    let mut work = Work { source: file.clone(), text: String::new(), dev: Process::start(&mut dev) };
    work.hear("node: all pass");
    let wrong = correct.replace("(call $random)", "(i64.const 0)");
    for (text, verdict) in
        [(&*wrong, "node: 0 of 1 pass"), ("(module)", "does not implement"), (&correct, "node: all pass")]
    {
        fs::write(&file, wat::parse_str(text).unwrap()).unwrap();
        work.hear(verdict);
    }
}

#[test]
fn without_a_list_it_says_how_to_make_one() {
    let place = tempfile::tempdir().unwrap();
    let output = call(host_executable(), place.path(), &["dev"]);
    assert_eq!(output.status.code(), Some(1));
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(said.contains("is not a plugin directory") && said.lines().count() == 1, "{said}");
}
