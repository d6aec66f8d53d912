//! The process model: what a crash leaves of files, how input falls into reads, and which model a schedule replays under.

use glomers_test_support::tools::with_language;

use super::{Session, source};

/// Runs `host` on a design of `system.rs`, checks the exit status, and returns the output.
fn expect(session: &Session, status: i32, words: &str, design: &str) -> String {
    let words = format!("{words} -w unique-ids --node-count 1 --seed 1 --program {{}} -- {design}");
    session.expect(status, &words, &source("rust/system.rs"))
}

#[test]
#[ignore = "suite: rust-programs long-runs"]
fn a_default_hunt_finds_each_durability_bug() {
    with_language("rust", |_| {
        for design in ["no-sync", "no-directory-sync", "no-parent-sync", "wrong-file", "rewrite-in-place"] {
            let session = Session::new();
            let text = expect(&session, 1, "hunt --runs 2000 --first", design);
            let replayed = session.expect(0, "test --schedule store/latest/schedule.json", session.path());
            assert!(replayed.contains("duplicate-id"), "{design}: {replayed}");
            assert!(text.to_lowercase().contains("duplicate id"), "{design}: {text}");
        }
    });
}

#[test]
fn a_default_hunt_passes_durable_programs_and_does_not_kill_one_that_only_logs() {
    with_language("rust", |_| {
        for (design, is_killed) in [("rename", true), ("append", true), ("log-only", false)] {
            let text = expect(&Session::new(), 0, "hunt --runs 100", design);
            assert_eq!(
                text.lines().any(|line| line.starts_with("hunting with") && line.contains("kill")),
                is_killed,
                "{design}: {text}"
            );
        }
    });
}

#[test]
fn lines_share_a_read_on_an_idle_machine_and_after_a_pause() {
    with_language("rust", |_| {
        let session = Session::new();
        for load in
            ["--rate 2000 --time-limit 2", "--rate 20 --time-limit 5 --nemesis pause --nemesis-interval 0.5"]
        {
            let words = format!("test --concurrency 10 {load}");
            assert!(expect(&session, 1, &words, "one-line-per-read").contains("two lines shared a read"));
            expect(&session, 0, &words, "buffered");
        }
    });
}

#[test]
fn a_long_line_spans_reads_and_a_schedule_replays_under_its_own_model() {
    with_language("rust", |_| {
        let session = Session::new();
        let replay = |status, flags: &str| {
            session.write("run.json", &session.latest("schedule.json").replace(flags, ""));
            session.expect(status, "test --schedule run.json", session.path())
        };
        assert!(
            expect(&session, 1, "test --time-limit 5", "complete-lines").contains("a line spanned two reads")
        );
        replay(1, "");
        replay(0, "--process-model 4");
    });
}
