//! Rust programs: a plain loop, threads and tokio.

use super::{Session, snapshot, source};

const COUNTER: &str = "-w g-counter --node-count 1 --concurrency 8 --rate 100 --time-limit 3";

#[test]
#[ignore = "suite: rust-programs"]
fn a_plain_loop_runs_without_shared_memory_and_the_project_is_unchanged() {
    let (project, plain) = (source("rust"), source("rust/src/bin/plain.rs"));
    let before = snapshot(&project);
    Session::new().expect(
        0,
        "test -w unique-ids --rate 500 --time-limit 2 --check-determinism --seed 1 --program {}",
        &plain,
    );
    assert_eq!(snapshot(&project), before);
    assert!(!glomers_toolchains::program::build(&plain).unwrap().executable.has_shared_memory());
}

#[test]
#[ignore = "suite: rust-programs"]
fn threads_repeat_for_a_seed_even_in_a_busy_loop() {
    for mode in ["correct", "busy"] {
        let test = format!(
            "test {COUNTER} --scheduling-jitter 5 --seed 1 --check-determinism --program {{}} -- {mode}"
        );
        Session::new().expect(0, &test, &source("rust/src/bin/threads.rs"));
    }
}

#[test]
#[ignore = "suite: rust-programs"]
fn a_race_between_threads_is_found() {
    let hunt = format!("hunt {COUNTER} --first --runs 100 --for 10m --program {{}} -- lost-update");
    assert!(Session::new().expect(1, &hunt, &source("rust/src/bin/threads.rs")).contains("impossible-sum"));
}

#[test]
#[ignore = "suite: rust-programs"]
fn tokio_timers_run_in_virtual_time() {
    let test = "test -w echo --time-limit 5 --check-determinism --seed 1 --program {}";
    let text = Session::new().expect(0, test, &source("rust/src/bin/tasks.rs"));
    assert!(text.contains("echo 100"), "each reply takes a second: {text}");
}

#[test]
#[ignore = "suite: rust-programs"]
fn tokio_loses_no_wake_up_in_any_interleaving() {
    for jitter in [0, 5] {
        let test = format!(
            "test -w echo --concurrency 4n --rate 20 --time-limit 5 --scheduling-jitter {jitter} --seeds 40 --strict=answers"
        );
        Session::new().expect(
            0,
            &format!("{test} --no-shrink --program {{}}"),
            &source("rust/src/bin/tasks.rs"),
        );
    }
}

#[test]
#[ignore = "suite: rust-programs"]
fn differences_from_a_native_build_give_no_verdict() {
    for (file, flags, cause) in [
        ("threads", "-- panic", "rust/src/bin/threads.rs:"),
        ("threads", "--max-memory 9MiB", "(--max-memory)"),
        ("plain", "-- socket", "uses sockets"),
    ] {
        let program = source(&format!("rust/src/bin/{file}.rs"));
        let text =
            Session::new().expect(255, &format!("test {COUNTER} --seed 1 --program {{}} {flags}"), &program);
        assert!(text.contains(cause) && text.contains(&format!("--bin {file} && host test ")), "{text}");
    }
}

#[test]
#[ignore = "suite: rust-programs"]
fn an_edit_of_a_path_dependency_outside_the_workspace_is_built() {
    let session = Session::new();
    let manifest =
        |name: &str, rest: &str| format!("[package]\nname = \"{name}\"\nedition = \"2021\"\n{rest}");
    session
        .write("node/Cargo.toml", &manifest("node", "[dependencies]\nshared = { path = \"../shared\" }\n"));
    session.write("node/src/main.rs", "fn main() { std::process::exit(shared::STATUS) }");
    session.write("shared/Cargo.toml", &manifest("shared", ""));
    for status in [7, 8] {
        session.write("shared/src/lib.rs", &format!("pub const STATUS: i32 = {status};"));
        let text = session.expect(255, "test -w echo --program {}", "node".as_ref());
        assert!(text.contains(&format!("exited with status {status}")), "{text}");
    }
    assert_eq!(snapshot(&session.path().join("node")).len(), 2, "no lock file and no target directory");
}

#[test]
fn a_gap_of_wasi_gives_no_verdict_even_if_the_program_handles_it() {
    let (session, program) = (Session::new(), source("rust/gaps.rs"));
    let test = |mode: &str| {
        format!("test -w echo --node-count 1 --time-limit 1 --no-report --program {{}} -- {mode}")
    };
    for (mode, cause) in [
        ("connect", "uses sockets"),
        ("listen", "uses sockets"),
        ("command", "uses subprocesses"),
        ("executable", "uses std::env::current_exe"),
        ("lock", "uses file locks"),
        ("clone", "uses File::try_clone"),
        ("permissions", "uses file permissions"),
        ("catch", "panicked inside catch_unwind"),
        ("deep", "overflowed the stack of a thread"),
        ("overflow", "`usize` has only 32 bits"),
    ] {
        let text = session.expect(255, &test(mode), &program);
        assert!(text.contains(cause) && text.contains("without a verdict"), "{mode}: {text}");
    }
    assert!(session.expect(0, &test("none"), &program).contains("depends on the operating system"));
    session.expect(1, &test("panic"), &program);
}

#[test]
#[ignore = "suite: rust-programs"]
fn parking_lot_parks_wakes_and_times_out() {
    let session = Session::new();
    let test = "test -w echo --node-count 1 --time-limit 2 --scheduling-jitter 1 --seeds 10 --strict=answers --program {}";
    session.expect(0, test, &source("rust/parking"));
}
