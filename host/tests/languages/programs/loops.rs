//! Message loops are stopped early and named, and wasteful programs that end get their verdict.

use super::{Session, source};

const SLOW: &str = "--rate 10 --time-limit 20";
const RACING: &str = "--latency 1 --latency-dist exponential";

/// The slowest guests handle this many messages in a few seconds.
const FEW_MESSAGES: u64 = 30_000;

/// Runs a design of `chatter.rs`. Returns the output, and the number of messages between nodes and services.
fn run(session: &Session, status: i32, design: &str, flags: &str) -> (String, u64) {
    let words = format!("test -w broadcast {} --seed 1 --no-report --program {{}} -- {design}", flags.trim());
    let text = session.expect(status, &words, &source("rust/src/bin/chatter.rs"));
    let results: serde_json::Value = serde_json::from_str(&session.latest("results.json")).unwrap();
    (text, results["net"]["servers"]["msg-count"].as_u64().unwrap())
}

#[test]
#[ignore = "suite: rust-programs"]
fn each_kind_of_loop_is_stopped_early_and_named() {
    for (design, network, expected) in [
        ("errors", "", "the cycle: `error` n"),
        ("errors", RACING, "said nothing new"),
        ("ping-pong", "--latency 100", "the cycle: `p"),
        ("flood", "", "the cycle: `rumor` n"),
        ("flood", "--latency 100", "copies on one link"),
        ("state-flood", "--latency 100", "copies on one link"),
        ("quoting", RACING, "the body grows in every lap"),
        ("multiplying", RACING, "at a rate that keeps doubling"),
        ("stale-cas", RACING, "→ lin-kv, `error` lin-kv → n"),
    ] {
        let (text, messages) = run(&Session::new(), 255, design, &format!("{SLOW} {network}"));
        assert!(text.contains("endless loop") && text.contains(expected), "{design} {network}: {text}");
        assert!(messages < FEW_MESSAGES, "{design} {network}: {messages} messages");
    }
}

#[test]
#[ignore = "suite: rust-programs"]
fn wasteful_traffic_gets_its_verdict() {
    let contended = "--node-count 3 --rate 400 --latency 5 --time-limit 1.2";
    for (design, flags) in [
        ("deduplicated", "--node-count 25 --rate 50 --time-limit 2"),
        ("ten-times", "--node-count 25 --rate 10 --time-limit 1.5"),
        ("ttl", "--rate 10 --time-limit 2"),
        ("ttl", "--rate 10 --time-limit 2 --latency 1 --latency-dist exponential"),
        ("countdown", "--rate 10 --time-limit 2"),
        ("full-state", "--rate 10 --time-limit 2 --latency 10"),
        ("rounds", "--rate 10 --time-limit 0.5"),
        ("resending", "--rate 20 --time-limit 15 --latency 100"),
        ("bounded-retries", "--rate 50 --time-limit 4 --latency 1"),
        ("contention", contended),
        ("spin-lock", contended),
        ("polling", "--rate 10 --time-limit 2 --latency 2"),
    ] {
        let (_, messages) = run(&Session::new(), 0, design, flags);
        assert!(messages > 15_000, "{design} sends too little to be suspected: {messages}");
    }
}

#[test]
#[ignore = "suite: rust-programs"]
fn a_challenge_stops_a_finite_flood_once_it_cannot_meet_its_target() {
    let words = "challenges 3d --program {} -- deduplicated";
    let text = Session::new().expect(1, words, &source("rust/src/bin/chatter.rs"));
    for expected in ["| missed ", "- rumor: ", "the run was stopped at"] {
        assert!(text.contains(expected), "{expected}: {text}");
    }
}

#[test]
#[ignore = "suite: rust-programs"]
fn a_schedule_replays_as_it_was_recorded() {
    let (session, flags) = (Session::new(), "--rate 10 --time-limit 10 --latency 50");
    let replay = |status| session.expect(status, "test --no-report --schedule schedule.json", session.path());

    run(&session, 255, "ping-pong", flags);
    let stopped = session.latest("journal.jsonl");
    session.write("schedule.json", &session.latest("schedule.json"));
    assert!(replay(255).contains("the cycle: "));
    assert!(session.latest("journal.jsonl") == stopped);

    // Earlier releases ran such a loop to its verdict, and wrote no flag.
    run(&session, 0, "ping-pong", &format!("{flags} --message-loops allow"));
    let (complete, schedule) = (session.latest("journal.jsonl"), session.latest("schedule.json"));
    assert!(schedule.contains(" --message-loops allow"));
    session.write("schedule.json", &schedule.replace(" --message-loops allow", ""));
    replay(0);
    assert!(session.latest("journal.jsonl") == complete);
}
