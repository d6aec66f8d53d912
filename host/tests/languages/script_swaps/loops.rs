//! Where a swap ends a loop, and what its log says about that.

use glomers_test_support::driver::{Driver, Message, Network};
use glomers_test_support::tools::with_language;
use serde_json::{Value, json};

use super::assert_contains;
use super::rig::Versions;

/// Every reply has a new value, and `n4` is down.
#[derive(Default)]
struct Peers {
    replies: u64,
}

impl Network for Peers {
    const ROUND_TRIP_MS: u64 = 20;

    fn serve(&mut self, Message { dest, body, .. }: &Message) -> Option<Value> {
        self.replies += 1;
        let kind = format!("{}_ok", body["type"].as_str().unwrap());
        (dest != "n4").then(|| json!({"type": kind, "value": self.replies}))
    }
}

fn with_versions(check: impl FnOnce(&Versions)) {
    with_language("js", |language| check(&Versions::build(language, "-loops")));
}

/// A node that has just queued 100 equal items.
fn start(versions: &Versions, design: &str) -> Driver<Peers> {
    println!("{design}");
    let mut node = Driver::started(&versions.old, &[("design", design)]);
    node.pass_ms(100);
    node.ask("add");
    node.pass_ms(10);
    node
}

fn swapped(versions: &Versions, design: &str) -> Driver<Peers> {
    let mut node = start(versions, design);
    assert_eq!(node.try_swap(&versions.new, false), Ok(()));
    assert_eq!(node.take_warnings(), "");
    node
}

#[test]
#[ignore = "suite: js"]
fn a_loop_without_a_sleep_is_ended_only_if_it_polls() {
    with_versions(|versions| {
        for design in ["poller", "merging-poller", "polls-all-peers"] {
            assert!(swapped(versions, design).now_ms() < 1000);
        }
        for design in ["equal-items", "equal-calls"] {
            let mut node = swapped(versions, design);
            node.pass_ms(3000);
            assert_eq!(node.sent_to("n2").len(), 100);
        }
        start(versions, "alternating").expect_refusal(&versions.new, "add a short sleep");
    });
}

#[test]
#[ignore = "suite: js"]
fn the_log_names_what_a_swap_gave_up_or_could_not_check() {
    with_versions(|versions| {
        let mut node = start(versions, "calls-dead-peer");
        assert_eq!(node.try_swap(&versions.new, false), Ok(()));
        assert_contains(&node.take_warnings(), "gave up an overdue call to n4");
        for (design, caveat) in [
            ("sum-behind-read", "could not check the work that follows a reply from seq-kv"),
            ("large-gossip", "could not check later work"),
        ] {
            assert_contains(&swapped(versions, design).log(), caveat);
        }
        assert!(!swapped(versions, "poller").log().contains("gave up"));
        for design in ["small-gossip", "none"] {
            assert!(swapped(versions, design).log().ends_with("ready after 0 ms\n"));
        }
    });
}

#[test]
#[ignore = "suite: js"]
fn a_start_hook_may_drain_a_queue_but_not_reset_it() {
    with_versions(|versions| {
        assert_eq!(swapped(versions, "puts-back").sent_to("n2")[0]["values"], json!(vec![1; 100]));
        assert_eq!(swapped(versions, "consumes-acks").ask("read")["pending"], json!({"b": 2}));
        for design in ["resets-after-gossip", "edit-resets-queue"] {
            start(versions, design).expect_refusal(&versions.new, "`queue`");
        }
    });
}

#[test]
#[ignore = "suite: js"]
fn a_write_to_another_service_is_not_taken_for_the_earlier_one() {
    with_versions(|versions| {
        assert_eq!(swapped(versions, "keeps-write").sent_to("seq-kv").len(), 1);
        start(versions, "moves-write").expect_refusal(&versions.new, "Write the key only if it is missing");
    });
}

#[test]
#[ignore = "suite: js"]
fn a_crash_of_both_versions_fails_its_request_and_keeps_the_edit() {
    with_versions(|versions| {
        for kind in ["fail", "fail_later"] {
            let mut node = swapped(versions, "none");
            let request = node.request(json!({"type": kind}));
            node.pass_ms(100);
            assert_eq!(node.reply_to(request)["code"], 13);
            assert_contains(node.node.degradation().unwrap(), "the previous version crashes there too");
            let state = node.ask("read");
            assert_eq!(json!([state["release"], state["acks"]]), json!([2, ["a"]]));
        }
    });
}
