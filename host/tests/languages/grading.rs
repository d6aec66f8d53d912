//! The grading corpus: `host challenges` with its default flags must pass every correct program of
//! `tests/programs/grading`, and fail every wrong one for the right reason.

use glomers_checker::checker::Anomaly::{self, *};
use glomers_test_support::root;
use glomers_test_support::tools::with_language;
use serde_json::Value;

use self::Grade::*;
use super::support::host;

enum Grade {
    Pass,
    /// The history is invalid, and the reason names this anomaly.
    Invalid(Anomaly),
    /// Like `Invalid`, where the bug causes both anomalies and the run decides which comes first.
    Either(Anomaly, Anomaly),
    /// The history is valid, but the metric with this name misses its target.
    Missed(&'static str),
    /// Any other failure: the verdict, and a part of the reason.
    Fails(&'static str, &'static str),
}

impl Grade {
    fn matches(&self, row: &Value) -> bool {
        let fails = |verdict: &str, cause: &str| {
            row["verdict"] == verdict && row["reason"].as_str().is_some_and(|reason| reason.contains(cause))
        };
        match *self {
            Pass => row["verdict"] == "pass",
            Invalid(anomaly) => fails("invalid", anomaly.title()),
            Either(one, other) => Invalid(one).matches(row) || Invalid(other).matches(row),
            Missed(name) => {
                let figure = row["figures"].as_array().unwrap().iter().find(|figure| figure["name"] == name);
                let number =
                    |key| figure.and_then(|figure| figure[key].as_f64()).expect("a metric with a target");
                row["verdict"] == "missed" && number("value") >= number("below")
            }
            Fails(verdict, cause) => fails(verdict, cause),
        }
    }
}

/// Grades the program of `language` in each of `challenges`. Both lists are separated by spaces.
fn assert_grade(challenges: &str, language: &str, arguments: &str, expected: Grade) {
    with_language(language, |_| {
        let directory = if language == "js" { "javascript" } else { language };
        let program = root().join("host/tests/programs/grading").join(directory);
        let mut words = vec!["challenges", "--json", "--program", program.to_str().unwrap()];
        words.extend(challenges.split(' ').chain(["--"]).chain(arguments.split_whitespace()));
        let output = host(tempfile::tempdir().unwrap().path(), &words);
        let (stdout, stderr) =
            (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        let context = format!("host {}\n{stdout}\n{stderr}", words.join(" "));

        assert_eq!(output.status.code(), Some(if matches!(expected, Pass) { 0 } else { 1 }), "{context}");
        let rows: Vec<Value> = serde_json::from_str(&stdout).expect(&context);
        assert!(rows.iter().map(|row| &row["challenge"]).eq(challenges.split(' ')), "{context}");
        assert!(rows.iter().all(|row| expected.matches(row)), "wrong verdict or reason: {context}");
    });
}

/// One test for each line: `name: "CHALLENGES" language "ARGUMENTS" => grade;`. It is in the suite of its language's programs.
macro_rules! corpus {
    ($($name:ident: $challenges:literal $language:ident $arguments:literal => $grade:expr;)*) => {
        $(corpus!(@$language fn $name() {
            assert_grade($challenges, stringify!($language), $arguments, $grade);
        });)*
    };
    (@rust $test:item) => { #[test] #[ignore = "suite: rust-programs"] $test };
    (@go $test:item) => { #[test] #[ignore = "suite: go-programs"] $test };
    (@js $test:item) => { #[test] #[ignore = "suite: js-programs"] $test };
    (@python $test:item) => { #[test] #[ignore = "suite: python-programs"] $test };
}

// These five are in the first tier.

#[test]
fn echo_passes() {
    assert_grade("1", "rust", "echo", Pass);
}

#[test]
fn a_quoted_echo_fails() {
    assert_grade("1", "rust", "echo quoted", Invalid(WrongEcho));
}

#[test]
fn flooding_without_retries_fails() {
    assert_grade("3c", "rust", "flood", Invalid(LostElement));
}

#[test]
fn a_counter_with_cas_passes() {
    assert_grade("4", "rust", "counter-cas", Pass);
}

#[test]
fn transactions_without_replication_fail() {
    assert_grade("6b", "rust", "txn-local", Fails("unproven", "not replicated"));
}

corpus! {
    a_python_loop_passes: "1 3a 3b" python "" => Pass;
    unflushed_output_fails: "1" python "no-flush" => Fails("unknown", "did not reply to init");

    ids_from_the_node_and_a_counter_pass: "2" rust "ids node counter" => Pass;
    long_random_ids_pass: "2" rust "ids random-bits=64" => Pass;
    ids_from_a_counter_alone_fail: "2" rust "ids counter" => Invalid(DuplicateId);
    ids_from_a_clock_alone_fail: "2" rust "ids clock-ns=1000000" => Invalid(DuplicateId);
    ids_from_a_coordinator_fail: "2" rust "ids counter coordinator" => Fails("invalid", "requests succeeded");

    flooding_passes_without_partitions: "3a 3b" rust "flood" => Pass;
    a_read_that_drains_the_set_fails: "3a" rust "flood draining-read" => Invalid(LostElement);
    no_forwarding_fails: "3b" rust "flood no-forwarding" => Invalid(LostElement);
    one_hop_of_forwarding_fails: "3b" rust "flood one-hop" => Invalid(LostElement);
    forwarding_to_one_neighbour_fails: "3b" rust "flood first-neighbour" => Invalid(LostElement);
    skipping_one_node_fails: "3b" rust "flood overlay=mesh skip-first-node" => Fails("invalid", "missing from those of n0");
    forwarding_without_deduplication_fails: "3b" rust "flood no-deduplication" => Fails("unknown", "endless loop");
    forwarding_under_a_lock_fails: "3b" rust "synchronous hold-lock" => Fails("invalid", "timed out");

    retries_at_a_fixed_period_pass: "3c" rust "retry" => Pass;
    retries_with_unlimited_backoff_pass: "3c" rust "retry backoff period-ms=100 max-period-ms=1000000" => Pass;
    periodic_full_state_passes: "3c" rust "anti-entropy" => Pass;
    synchronous_forwarding_passes: "3b 3c" rust "synchronous" => Pass;
    retrying_goroutines_pass: "3b 3c" go "broadcast" => Pass;
    pulling_from_neighbours_passes: "3b 3c" js "" => Pass;
    three_quick_attempts_fail: "3c" rust "retry attempts=3 period-ms=100" => Invalid(LostElement);
    fifteen_slow_attempts_fail: "3c" rust "retry attempts=15 period-ms=1000" => Invalid(LostElement);
    a_retry_deadline_fails: "3c" go "broadcast deadline" => Invalid(LostElement);
    retries_without_a_timeout_fail: "3c" go "broadcast no-timeout" => Invalid(LostElement);
    clearing_a_batch_on_send_fails: "3c" rust "batch clear-on-send" => Invalid(LostElement);
    advancing_a_cursor_on_send_fails: "3c" js "cursor-on-send" => Invalid(LostElement);
    gossip_only_after_a_change_fails: "3c" rust "anti-entropy only-if-changed" => Invalid(LostElement);
    slow_gossip_only_after_a_change_fails: "3c" rust "anti-entropy only-if-changed period-ms=1000" => Invalid(LostElement);

    batches_in_a_star_pass: "3d 3e" rust "batch overlay=star period-ms=100" => Pass;
    direct_sends_with_repair_pass: "3d 3e" rust "anti-entropy overlay=mesh eager fanout=2 period-ms=2000" => Pass;
    a_star_without_retries_fails: "3d 3e" rust "flood overlay=star" => Invalid(LostElement);
    flooding_the_grid_is_too_chatty: "3d" rust "retry" => Missed("msgs-per-op");
    batches_for_3e_are_too_slow_for_3d: "3d" rust "batch overlay=star period-ms=400" => Missed("stable-median-ms");
    rare_batches_are_too_slow: "3e" rust "batch overlay=star period-ms=1500" => Missed("stable-max-ms");
    an_ack_for_each_value_is_too_chatty: "3e" rust "retry overlay=star" => Missed("msgs-per-op");
    clearing_a_batch_on_any_ack_fails: "3e" rust "batch overlay=star clear-on-ack" => Invalid(LostElement);

    a_counter_with_a_key_per_node_passes: "4" rust "counter-shards" => Pass;
    a_crdt_counter_passes: "4" rust "counter-crdt" => Pass;
    retried_deltas_pass: "4" rust "counter-deltas" => Pass;
    asking_peers_on_each_read_passes: "4" go "counter" => Pass;
    a_stale_read_of_one_key_fails: "4" rust "counter-cas stale-read" => Invalid(ImpossibleSum);
    a_stale_read_of_a_key_per_node_fails: "4" rust "counter-shards stale-read" => Invalid(ImpossibleSum);
    a_counter_without_cas_fails: "4" rust "counter-cas no-cas" => Invalid(ImpossibleSum);
    a_counter_that_ignores_a_failed_cas_fails: "4" rust "counter-cas ignore-failed-cas" => Invalid(ImpossibleSum);
    a_counter_without_replication_fails: "4" rust "counter-crdt no-replication" => Invalid(ImpossibleSum);
    gossip_only_after_an_add_fails: "4" rust "counter-crdt only-on-add" => Invalid(ImpossibleSum);
    deltas_without_retries_fail: "4" rust "counter-deltas no-retry" => Invalid(ImpossibleSum);
    deltas_without_deduplication_fail: "4" rust "counter-deltas no-deduplication" => Invalid(ImpossibleSum);
    asking_peers_under_a_lock_fails: "4" go "counter hold-lock" => Invalid(ImpossibleSum);

    sparse_offsets_and_short_polls_pass: "5a" rust "kafka-memory first-offset=1000 stride=10 limit=3" => Pass;
    logs_in_lin_kv_pass: "5a 5b" rust "kafka-lists" => Pass;
    a_lin_kv_key_for_each_message_passes: "5b" rust "kafka-entries" => Pass;
    an_owner_for_each_key_passes: "5c" rust "kafka-owners" => Pass;
    a_single_leader_passes: "5c" rust "kafka-owners single-leader" => Pass;
    polling_after_the_offset_fails: "5a" rust "kafka-memory poll-after" => Invalid(LostWrite);
    polling_from_the_start_fails: "5a" rust "kafka-memory poll-all" => Invalid(NonmonotonicPoll);
    polling_only_the_newest_messages_fails: "5a" rust "kafka-memory poll-newest limit=3" => Invalid(LostWrite);
    offsets_per_node_fail: "5b" rust "kafka-memory" => Invalid(InconsistentOffsets);
    appending_without_cas_fails: "5b" rust "kafka-lists no-cas" => Either(LostWrite, InconsistentOffsets);
    ignoring_a_failed_append_fails: "5c" rust "kafka-lists ignore-failed-cas" => Either(LostWrite, InconsistentOffsets);
    forwarding_to_the_owner_under_a_lock_fails: "5c" rust "kafka-owners hold-lock" => Invalid(Unseen);

    replicating_each_transaction_passes: "6a 6b 6c" rust "txn-queue" => Pass;
    merging_the_whole_store_passes: "6b 6c" rust "txn-merge" => Pass;
    threads_with_one_lock_pass: "6a" rust "txn-synchronous" => Pass;
    intermediate_writes_pass_read_uncommitted: "6b" rust "txn-queue each-write" => Pass;
    an_error_for_a_missing_key_fails: "6a" rust "txn-local missing-key-error" => Fails("invalid", "requests succeeded");
    synchronous_replication_fails: "6b" rust "txn-synchronous" => Fails("invalid", "requests succeeded");
    an_error_after_a_replication_timeout_fails: "6c" rust "txn-synchronous give-up" => Fails("invalid", "requests succeeded");
    replicating_under_a_lock_fails: "6c" rust "txn-synchronous hold-lock" => Fails("invalid", "timed out");
    replicating_intermediate_writes_fails: "6c" rust "txn-queue each-write" => Invalid(G1b);

    // These have bugs that Maelstrom never detects, so they pass fly.io's tests too.
    committed_offsets_per_node_pass: "5b" rust "kafka-owners local-commits" => Pass;
    polls_of_local_logs_pass: "5b" rust "kafka-owners local-polls" => Pass;
    replication_without_retries_passes: "6b" rust "txn-queue no-retry" => Pass;
}

/// This race needs one write to be slower than several round trips. A challenge meets it only by luck, as Maelstrom does.
#[test]
#[ignore = "suite: rust-programs"]
fn short_pauses_expose_a_poll_past_an_unwritten_offset() {
    with_language("rust", |_| {
        let program = root().join("host/tests/programs/grading/rust");
        let mut words = vec!["test", "--program", program.to_str().unwrap()];
        words.extend(
            "-w kafka --node-count 2 --concurrency 2n --rate 1000 --time-limit 4 --key-count 2 --latency 1 --latency-dist exponential \
 --nemesis pause --nemesis-interval 0.1 --seed 1 --seeds 8 -- kafka-entries skip-gaps".split(' '),
        );
        let output = host(tempfile::tempdir().unwrap().path(), &words);
        let stdout = String::from_utf8_lossy(&output.stdout);
        assert_eq!(output.status.code(), Some(1), "{stdout}");
        assert!(stdout.contains("poll-skip") || stdout.contains("lost-write"), "{stdout}");
    });
}
