//! Tests refused swaps, forced swaps and repeated crashes, with the `idioms` plugin.

use serde_json::json;

use super::super::{SwapEvent, SwapOptions};
use super::cluster::{Cluster, version};

const FORCED: SwapOptions =
    SwapOptions { is_forced: true, is_check: false, is_single_attempt: false, is_upgrade: false };

/// Returns a cluster of one node, which has handled one `add` and deposited it in the bank.
fn counting(settings: &[(&str, &str)]) -> Cluster {
    let mut cluster = Cluster::new(1, settings);
    assert_eq!(cluster.ask(json!({"type": "add"}))["type"], "ok");
    cluster.run_until(200);
    cluster
}

impl Cluster {
    #[track_caller]
    fn expect_swap(&mut self, letter: char) {
        let event = self.swap(letter, SwapOptions::default());
        assert!(matches!(event, SwapEvent::Swapped { warning: None, .. }), "{event:?}");
    }

    #[track_caller]
    fn expect_refusal(&mut self, letter: char, reason: &str) {
        let event = self.swap(letter, SwapOptions::default());
        assert!(matches!(&event, SwapEvent::Refused(text) if text.contains(reason)), "{event:?}");
    }

    #[track_caller]
    fn expect_forced(&mut self, letter: char) {
        let event = self.swap(letter, FORCED);
        assert!(matches!(event, SwapEvent::Swapped { .. }), "{event:?}");
        self.expect_version(letter, false);
    }

    #[track_caller]
    fn expect_version(&mut self, letter: char, is_degraded: bool) {
        let node = &self.nodes[0];
        let state = (node.running_version() == version(letter).version(), node.degradation().is_some());
        assert_eq!(state, (true, is_degraded), "{}", self.nodes[0].environment().log);
    }

    /// Reads the count and the number of transfers, and asserts that no transfer is half done.
    #[track_caller]
    fn read(&mut self) -> [u64; 2] {
        let reply = self.ask(json!({"type": "read"}));
        assert_eq!(reply["sum"], 0, "{reply}");
        ["count", "transfers"].map(|field| reply[field].as_u64().unwrap())
    }
}

#[test]
fn a_handler_that_crashes_after_waiting_is_finished_by_a_version_that_replays_alike() {
    for through in ["sleep", "read", "sync", "write_and_sync"] {
        let mut cluster = counting(&[("crash", "transfer")]);
        cluster.expect_swap('B');
        cluster.request_at(cluster.now_ms, 0, json!({"type": "add"}));
        assert_eq!(cluster.ask(json!({"type": "transfer", "through": through}))["type"], "ok", "{through}");
        cluster.expect_version('A', false);
        assert_eq!(cluster.read(), [2, 1], "{through}");
    }
}

#[test]
fn a_handler_that_has_written_is_abandoned_only_with_the_override() {
    let mut cluster = counting(&[("crash", "transfer"), ("start", "announces")]);
    cluster.expect_swap('B');
    assert_eq!(cluster.ask(json!({"type": "transfer", "through": "write_and_sync"}))["code"], 13);
    cluster.expect_version('B', true);
    assert_eq!(cluster.ask(json!({"type": "add"}))["type"], "ok");
    cluster.expect_refusal('C', "may show only half of it");
    cluster.expect_forced('C');
    assert!(cluster.ask(json!({"type": "read"})).is_null(), "force accepts the half update, and its lock");
    assert_eq!(cluster.deposits.values().sum::<u64>(), 2);
}

#[test]
fn a_node_that_cannot_roll_back_keeps_serving_and_takes_a_corrected_file() {
    let mut cluster = counting(&[("crash", "add")]);
    cluster.expect_swap('D');
    assert_eq!(cluster.read(), [1, 0]);
    for _ in 0..3 {
        assert_eq!(cluster.ask(json!({"type": "add"}))["code"], 13);
        assert_eq!(cluster.read(), [1, 0]);
    }
    cluster.expect_version('D', true);
    assert!(cluster.nodes[0].degradation().unwrap().contains("state would be lost: `reads` is dropped"));
    cluster.expect_swap('C');
    cluster.expect_version('C', false);
    cluster.ask(json!({"type": "add"}));
    assert_eq!(cluster.read(), [2, 0]);
    cluster.expect_refusal('D', "this file crashed");
}

#[test]
fn a_crash_on_the_reply_to_background_work_never_repeats_that_work() {
    for (start, letter, is_degraded) in [("announces", 'B', true), ("", 'A', false)] {
        let mut cluster = counting(&[("crash", "flushed"), ("start", start)]);
        cluster.expect_swap('B');
        cluster.ask(json!({"type": "add"}));
        cluster.run_until(10_000);
        assert_eq!((cluster.read(), cluster.deposits.values().sum::<u64>()), ([2, 0], 2));
        cluster.expect_version(letter, is_degraded);
    }
}

#[test]
fn a_field_can_be_dropped_while_it_has_its_default_and_later_only_with_the_override() {
    let mut cluster = counting(&[]);
    cluster.expect_swap('C');
    cluster.expect_swap('A');
    cluster.expect_swap('C');
    cluster.read();
    // Force accepts a loss of state only after a refusal has reported it, so the first attempt fails.
    assert!(
        matches!(cluster.swap('A', FORCED), SwapEvent::Refused(reason) if reason.contains("`reads` is dropped"))
    );
    cluster.expect_forced('A');
    assert_eq!(cluster.read(), [1, 0]);
}

#[test]
fn a_value_that_each_start_erases_refuses_the_swap() {
    let mut cluster = counting(&[("start", "clears-count")]);
    cluster.expect_refusal('B', "erases state, in both versions: `count` changes from 1 to 0");
    assert_eq!(cluster.read(), [1, 0]);
}

#[test]
fn a_write_of_each_start_is_skipped_and_a_changed_one_refuses_the_swap() {
    let mut cluster = counting(&[("start", "resets-key")]);
    cluster.expect_swap('B');
    cluster.expect_refusal('C', "repeats a write of its `init`");
    assert_eq!(cluster.outputs, ["write"]);
}

#[test]
fn a_loop_that_no_version_starts_again_refuses_the_swap() {
    let mut cluster = counting(&[("start", "no-flush")]);
    cluster.expect_swap('B');
    cluster.ask(json!({"type": "heartbeat"}));
    let times_ms = [1, 600, 2000, 3900].map(|after_ms| cluster.now_ms + after_ms);
    let reads = times_ms.map(|at_ms| cluster.request_at(at_ms, 0, json!({"type": "read"})));
    cluster.expect_refusal('A', "would not come back: the task from host/tests/plugins/idioms");
    assert_eq!(reads.map(|read| cluster.replies[&read].0), times_ms, "clients do not wait for a loop");
    let heartbeats = cluster.outputs.len();
    cluster.run_until(cluster.now_ms + 1000);
    assert_eq!(cluster.outputs.len(), heartbeats + 10);
    cluster.expect_forced('A');
}

#[test]
fn a_swap_that_was_refused_during_an_outage_completes_after_it() {
    let mut cluster = counting(&[]);
    cluster.outage_ms = 200..6000;
    cluster.ask(json!({"type": "add"}));
    let held = cluster.request_at(cluster.now_ms + 1, 0, json!({"type": "add"}));
    cluster.expect_refusal('B', r#"`idioms::flush`, which has yet to send {"type":"deposit","amount":1"#);
    assert!(cluster.replies[&held].0 < 1500, "a client waits only until the bank counts as unreachable");
    assert_eq!(cluster.replies[&held].1["type"], "ok");
    cluster.run_until(7000);
    cluster.expect_version('B', false);
    assert_eq!(cluster.deposits.values().sum::<u64>(), 3);
}

#[test]
fn a_check_and_a_single_attempt_leave_the_old_version_running() {
    let mut cluster = counting(&[]);
    let check = SwapOptions { is_check: true, is_single_attempt: true, ..SwapOptions::default() };
    assert!(matches!(cluster.swap('B', check), SwapEvent::Checked { outcome: Ok(_) }));
    cluster.outage_ms = 0..6000;
    cluster.ask(json!({"type": "add"}));
    assert!(matches!(cluster.swap('B', SwapOptions { is_check: false, ..check }), SwapEvent::Refused(_)));
    cluster.run_until(7000);
    cluster.expect_version('A', false);
    assert_eq!((cluster.read(), cluster.deposits.values().sum::<u64>()), ([2, 0], 2));
}

#[test]
fn an_override_accepts_only_the_loss_that_was_named_and_one_refusal_names_all() {
    for first in [FORCED, SwapOptions::default()] {
        let mut cluster = counting(&[("start", "clears-count")]);
        cluster.outage_ms = 0..u64::MAX;
        cluster.ask(json!({"type": "add"}));
        let SwapEvent::Refused(reason) = cluster.swap('B', first) else { panic!("it swapped") };
        assert!(
            reason.contains("erases state") && (first.is_forced || reason.contains("to bank")),
            "{reason}"
        );
        cluster.expect_forced('B');
    }
}

#[test]
fn a_rollback_after_much_work_replays_only_the_last_events() {
    let mut cluster = counting(&[("crash", "add")]);
    cluster.expect_swap('B');
    cluster.nodes[0].environment().ns_per_reading = 2_000_000;
    for at_ms in 0..500 {
        cluster.request_at(cluster.now_ms + at_ms, 0, json!({"type": "read"}));
    }
    cluster.run_until(cluster.now_ms + 510);
    assert!(cluster.nodes[0].events_to_replay() < 20, "{}", cluster.nodes[0].events_to_replay());
    assert_eq!(cluster.ask(json!({"type": "add"}))["type"], "ok");
    cluster.expect_version('A', false);
    assert_eq!((cluster.read(), cluster.deposits.values().sum::<u64>()), ([2, 0], 2));
}

#[test]
fn a_degraded_node_survives_more_events_than_a_recording_holds() {
    let mut cluster = counting(&[("crash", "add")]);
    cluster.expect_swap('D');
    cluster.read();
    let large = json!({"type": "read", "padding": "x".repeat(4 << 20)});
    for _ in 0..20 {
        assert_eq!(cluster.ask(json!({"type": "add"}))["code"], 13);
        assert_eq!(cluster.ask(large.clone())["count"], 1);
    }
    cluster.expect_version('D', true);
    cluster.expect_swap('C');
    assert_eq!(cluster.read(), [1, 0]);
}

#[test]
fn a_plugin_that_is_busy_after_load_is_compared_when_it_is_idle() {
    let mut cluster = counting(&[("start", "busy")]);
    cluster.expect_swap('B');
    assert!(!cluster.nodes[0].environment().log.contains("not compared"));
    counting(&[("start", "busy-and-clears-count")]).expect_refusal('B', "`count` changes from 1 to 0");
}

#[test]
fn a_rollback_that_would_repeat_a_one_way_message_is_refused() {
    for start in ["notifies", "sleeps-and-notifies"] {
        let mut cluster = Cluster::new(1, &[("start", start), ("crash", "notified")]);
        cluster.run_until(200);
        cluster.outputs.clear();
        assert!(matches!(cluster.swap('B', SwapOptions::default()), SwapEvent::Swapped { .. }));
        cluster.run_until(3000);
        let context = format!("{start}: {:?}", cluster.events);
        assert_eq!(cluster.nodes[0].running_version(), version('B').version(), "{context}");
        assert!(cluster.nodes[0].degradation().is_some(), "{context}");
        assert_eq!(cluster.outputs, ["notice"], "{context}");
        assert_eq!(cluster.ask(json!({"type": "read"}))["type"], "ok", "{context}");
    }
}
