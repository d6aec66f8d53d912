//! What a user sees of a build: its errors, its waits and its interruption, and the files that must not disturb it.

mod go_mistakes;
mod patches;
mod project;
mod rust;
mod settings;

use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::os::unix::process::CommandExt;
use std::path::Path;

use glomers_test_support::plugins::plugin;
use glomers_test_support::process::{Process, eventually};
use glomers_test_support::tools::with_language;
use glomers_toolchains::Language;
use rustix::process::{Pid, Signal, kill_process_group};

use self::project::Project;
use super::support::{host, host_ok, new_project};

/// Leaves the files of Emacs, Vim and macOS beside every file below a directory.
fn litter(directory: &Path) {
    let entries: Vec<_> = fs::read_dir(directory).unwrap().map(Result::unwrap).collect();
    for entry in entries {
        if entry.path().is_dir() {
            litter(&entry.path());
            continue;
        }
        let name = entry.file_name().into_string().unwrap();
        symlink("user@machine.1234", directory.join(format!(".#{name}"))).unwrap();
        for copy in [format!("#{name}#"), format!("{name}~"), format!(".{name}.swp"), format!("._{name}")] {
            fs::write(directory.join(copy), b"\0\x05\x16\xff").unwrap();
        }
    }
}

mod a_moved_project_with_editors_files_builds_and_reports_errors {
    use super::*;

    crate::each_language!(
        #[ignore = "suite: rust"]
        check
    );

    fn check(language: &'static Language) {
        let place = tempfile::tempdir().unwrap();
        let (old, new) =
            (new_project(place.path(), "before", language.name), place.path().join("[course] 1/after"));
        litter(&old);
        host_ok(&old, &["build"]);
        fs::create_dir(new.parent().unwrap()).unwrap();
        fs::rename(old, &new).unwrap();
        let warns = || {
            String::from_utf8(host(&new, &["build"]).stderr).unwrap().contains("before is now called after")
        };
        assert_eq!(warns(), language.name != "rust");
        fs::remove_file(new.join("plugins/before.wasm")).unwrap();
        assert!(!warns());
        let built = host_ok(&new, &["build"]);
        let (component, _) = built.split_once(" (").unwrap();
        host_ok(&new, &["test", "-w", "echo", "--time-limit", "1", "--plugin", component]);

        let source = match language.name {
            "rust" => "src/lib.rs",
            "go" => "plugin.go",
            _ => language.markers[0],
        };
        let text = fs::read_to_string(new.join(source)).unwrap();
        fs::write(new.join(source), text + &"one two three;\n".repeat(30)).unwrap();
        let errors = String::from_utf8(host(&new, &["build"]).stderr).unwrap();
        assert!(errors.lines().rev().take(20).any(|line| line.contains(source)), "{errors}");
    }
}

#[test]
fn dev_watches_scenarios_below_brackets_and_skips_editors_files() {
    let project = Project::with(&[("[course] 1/host.toml", r#"tests = ["--schedule 'scenarios/*'"]"#)]);
    let template = new_project(&project.path(""), "echo", "rust");
    fs::rename(template.join("scenarios"), project.path("[course] 1/scenarios")).unwrap();
    fs::copy(plugin("echo"), project.path("[course] 1/echo.wasm")).unwrap();
    litter(&project.path("[course] 1"));
    let mut dev = Process::start(project.host("dev").arg("[course] 1/echo.wasm"));
    let verdict = hear(&mut dev, " pass, ");
    assert!(verdict.contains("all pass"), "{verdict}");
    project.write("[course] 1/scenarios/new.json", "[");
    hear(&mut dev, "new.json");
}

/// The next line of standard output that contains `text`.
fn hear(process: &mut Process, text: &str) -> String {
    std::iter::repeat_with(|| process.hear()).find(|line| line.contains(text)).unwrap()
}

#[test]
fn a_wait_for_another_build_is_reported_and_ends_with_it() {
    let project = Project::with(&[("plugin.c", ""), ("build/host-scratch/lock", "")]);
    assert!(!project.run("build").contains("waiting"));
    let lock = File::open(project.path("build/host-scratch/lock")).unwrap();
    lock.lock().unwrap();
    let [mut build, mut dev] = ["build", "dev -w echo"].map(|words| Process::start(&mut project.host(words)));
    build.expect_logged("waiting for another process to build");
    hear(&mut dev, "waiting for another process to build");
    lock.unlock().unwrap();
    assert!(build.wait().stderr.contains("C plugins need zig"));
    hear(&mut dev, "C plugins need zig");
}

#[test]
fn one_signal_ends_dev_while_it_waits_for_a_lock() {
    let project = Project::with(&[("main.rs", "fn main() {}")]);
    let cache = glomers_runtime::guest::Cache::at(project.path("../cache"), u64::MAX);
    let directory =
        glomers_runtime::sandbox::cache::build_directory(&cache, &project.path("main.rs")).unwrap();
    fs::create_dir_all(&directory).unwrap();
    let lock = File::create(directory.join("lock")).unwrap();
    lock.lock().unwrap();
    let mut dev = Process::start(
        project.host("dev -w echo --program main.rs").env("GLOMERS_CACHE", project.path("../cache")),
    );
    dev.expect_logged("waiting for another process");
    dev.signal(Signal::INT);
    assert!(dev.wait().status.success());
}

#[test]
#[ignore = "suite: go-programs"]
fn no_build_follows_an_interrupted_one() {
    with_language("go", |_| {
        let project = go_mistakes::module(&[("main.go", "package main\nfunc main() {}")]);
        project.wrap("go", r#"[ "$1" = build ] && kill -KILL $$"#);
        for command in ["test -w echo --program .", "challenges 1 --program ."] {
            let text = project.run(command);
            assert!(text.contains("was interrupted") && project.calls("build") == 1, "{text}");
        }
        // Like Go, this catches the signal.
        project.wrap("go", r#"trap 'exit 1' INT; [ "$1" = build ] && echo $PPID >../id && mv ../id ../host && while :; do sleep 0.1; done"#);
        for command in ["dev -w echo --program .", "dev 1 --program ."] {
            let dev = Process::start(project.host(command).process_group(0));
            let file = project.path("../host");
            eventually("the build starts", || file.exists());
            let id = fs::read_to_string(&file).unwrap().trim().parse().unwrap();
            kill_process_group(Pid::from_raw(id).unwrap(), Signal::INT).unwrap();
            let ending = dev.wait();
            assert!(ending.status.success() && ending.stdout.is_empty(), "{:?}", ending.stdout);
            assert_eq!(project.calls("build"), 1);
            fs::remove_file(file).unwrap();
        }
    });
}
