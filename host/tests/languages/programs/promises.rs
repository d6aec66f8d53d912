//! A server is checked for what it promises: it may lack `cas`, its reads may be stale, and its followers may refuse requests.

use glomers_test_support::tools::with_language;

use super::{Session, source};

const DURABLE: &str = "test --consistency-models durable-writes";

/// Runs a command on the store of `tests/programs/primary`, and checks its exit status and a part of its output.
fn expect(session: &Session, status: i32, words: &str, expected: &str) -> String {
    let text =
        session.expect(status, &format!("{words} --seed 1 --program {{}}"), &source("primary/host.toml"));
    assert!(text.contains(expected), "{words}: {text}");
    text
}

#[test]
#[ignore = "suite: go-servers"]
fn only_cas_may_be_left_out() {
    with_language("go", |_| {
        let session = Session::new();
        let text = expect(&session, 0, "test --env LACKS=cas --check-determinism", "`cas` was left out");
        assert!(text.contains("Everything looks good"), "{text}");
        session.expect(0, "check store/latest", session.path());
        expect(&session, 1, "test --env LACKS=cas --env CACHE=1s", "Not linearizable");
        expect(&session, 1, "test --env LACKS=write", "needs `write`");
        expect(&session, 1, "test --env LACKS=read", "needs `read`");
        for f in ["read", "write"] {
            let reason = format!("the run without faults failed: the lin-kv workload needs `{f}`");
            expect(&session, 2, &format!("hunt --runs 2 --env LACKS={f}"), &reason);
        }
        for design in ["LACKS=cas", "FOLLOWERS=refuse"] {
            expect(&session, 0, &format!("hunt --runs 4 --env {design}"), "no violations found");
        }
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn stale_reads_pass_at_the_suggested_level_and_lost_writes_do_not() {
    with_language("go", |_| {
        let session = Session::new();
        expect(&session, 1, "test --env CACHE=1s", "--consistency-models durable-writes");
        // These caches outlast the wait before the first final reads.
        expect(&session, 0, &format!("{DURABLE} --env CACHE=2m"), "Everything looks good");
        session.expect(0, "check store/latest", session.path());
        // A Raft leader that appends no entry after its election also needs another write before it applies the last ones.
        expect(&session, 0, &format!("{DURABLE} --env LAGS=1 --env LACKS=cas"), "Everything looks good");
        session.expect(0, "check store/latest", session.path());
        expect(&session, 1, &format!("{DURABLE} --env CACHE=2m --recovery-time 10s"), "final reads of key");
        let text = expect(&session, 1, &format!("{DURABLE} --env CACHE=1s --env FORGETS=1"), "Lost write: ");
        assert!(!text.contains("Not linearizable"), "{text}");
        assert!(
            session
                .expect(1, "test --schedule store/latest/schedule.json", session.path())
                .contains("Lost write")
        );
        expect(
            &session,
            2,
            &format!("{DURABLE} --env FOLLOWERS=refuse --env STOPS=n0 --env LACKS=cas"),
            "no final read",
        );
        expect(&session, 254, "test --consistency-models durable", "expected linearizable or durable-writes");
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn liveness_is_required_as_the_cluster_shows_it_without_faults() {
    with_language("go", |_| {
        for (status, design, expected) in [
            (2, "FOLLOWERS=refuse", "requests to n1, n2 are not served even without faults"),
            (
                super::NO_VIOLATION,
                "FOLLOWERS=refuse-writes --consistency-models durable-writes",
                "writes to n1, n2 are not served",
            ),
            (1, "FOLLOWERS=refuse --env STOPS=n0", "n0, n1, n2 still cannot complete a request"),
            (1, "FOLLOWERS=refuse-writes --env STOPS=n2", "No progress: n2 still"),
            (1, "STOPS=n1 --env LACKS=cas", "No progress: n1 still"),
        ] {
            expect(
                &Session::new(),
                status,
                &format!("test --liveness --recovery-time 20s --env {design}"),
                expected,
            );
        }
    });
}
