//! When a Go plugin wakes for its runtime's own timers, in virtual time. Its peers never reply, and `lin-kv` does at once.

use std::fs;
use std::time::Duration;

use glomers_campaign::trial::load;
use glomers_runtime::guest::Plugin;
use glomers_runtime::node::{Otherwise, Timeouts};
use glomers_test_support::driver::{Driver, Message, NANOS_PER_MILLI, Network};
use glomers_test_support::tools::with_language;
use glomers_test_support::{once, scratch};
use glomers_toolchains::Language;
use serde_json::{Value, json};

use super::support::{build_source, new_project};

const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;

/// The edition `polling` treats every version of Go as unknown. The edition `exact` has bugs that `nap` and `flush` reach.
fn build(language: &Language, edition: &str) -> Plugin {
    let name = format!("go-timers-{edition}");
    let file = once::per_run(&name, || {
        let (place, kept) = (tempfile::tempdir().unwrap(), scratch().join(format!("{name}.wasm")));
        let sdk = new_project(place.path(), "timers", "go").join("glomers");
        for file in ["known", "memory", "signals", "unknown"].into_iter().filter(|_| edition == "polling") {
            let file = sdk.join(format!("runtime_{file}.go"));
            let text = fs::read_to_string(&file).unwrap();
            fs::write(file, text.replace("glomers_linkname", "never_set")).unwrap();
        }
        let source = include_str!("go_timers/plugin.go").replace("exact", edition);
        fs::copy(build_source(place.path(), "timers", language, &source), &kept).unwrap();
        kept.display().to_string()
    });
    load::plugin(file.as_ref(), &fs::read(&file).unwrap()).unwrap()
}

#[derive(Default)]
struct Listener {
    /// The times of the messages to `n2`.
    reports_ms: Vec<u64>,
}

impl Network for Listener {
    fn serve(&mut self, message: &Message) -> Option<Value> {
        if message.dest == "n2" {
            self.reports_ms.push(message.at_ns.div_ceil(NANOS_PER_MILLI));
        }
        (message.dest == "lin-kv").then(|| json!({"type": "write_ok"}))
    }
}

fn start(plugin: &Plugin, cluster_wait: Duration, settings: &[(&str, &str)]) -> Driver<Listener> {
    let mut node = Driver::new(plugin, Timeouts { cluster_wait, ..Timeouts::default() }, settings);
    node.world().clock_offset_ns = HOUR_MS * NANOS_PER_MILLI;
    node.init(&["n1", "n2", "n3"]);
    node
}

fn running(plugin: &Plugin, name: &str) -> Driver<Listener> {
    let mut node = start(plugin, Duration::ZERO, &[]);
    node.request(json!({"type": "run", "use": name}));
    node
}

/// A node that has swapped the edition `exact` in, and has then received request 3.
fn on_probation(language: &Language, request: &str) -> Driver<Listener> {
    let mut node = running(&build(language, "polling"), "after-func");
    node.run_until(1000);
    node.swap(&build(language, "exact"), Otherwise::Refuse);
    node.run_until(2000);
    node.node.take_swap().unwrap().unwrap();
    node.request(json!({"type": request}));
    node
}

#[test]
#[ignore = "suite: go"]
fn a_node_wakes_when_a_timer_is_due_and_then_has_no_timer() {
    with_language("go", |language| {
        let plugin = build(language, "exact");
        // The wake-ups include those for `Node.Sleep` and `Node.AfterFunc`, and one for a deadline that has moved.
        let cases: [(&str, &[u64], usize); 15] = [
            ("sleep", &[3, 5, 6, 6 + HOUR_MS], 4),
            ("ticker", &[333, 666, 999], 3),
            ("select", &[25], 1),
            ("read-late", &[205], 2),
            ("after-func", &[77], 1),
            ("earlier", &[105], 2),
            ("later", &[1005], 3),
            ("stop", &[], 1),
            ("many", &[45], 2),
            ("deadline", &[123], 1),
            ("call-deadline", &[123], 1),
            ("deadline-after-call", &[0, 123], 1),
            ("wait", &[], 0),
            ("forever", &[], 0),
            ("months", &[100 * DAY_MS], 3),
        ];
        for (name, reports_ms, wakeups) in cases {
            let mut node = running(&plugin, name);
            node.run_until(200 * DAY_MS);
            let found = (&node.network.reports_ms[..], node.wakeups, node.node.next_alarm_ns());
            assert_eq!(found, (reports_ms, wakeups, None), "{name}");
        }

        let mut node = running(&plugin, "ever-earlier");
        node.run_until(DAY_MS);
        assert_eq!(node.network.reports_ms, Vec::from_iter((0..20).rev().map(|index| 2000 - 49 * index)));
        assert_eq!(node.wakeups, 40);

        let mut node = running(&plugin, "node-forever");
        node.run_until(49 * DAY_MS);
        assert_eq!(node.wakeups, 0);
    });
}

#[test]
#[ignore = "suite: go"]
fn garbage_collections_end_and_leave_no_timer() {
    with_language("go", |language| {
        let mut node = running(&build(language, "exact"), "collect");
        node.run_until(40);
        assert_eq!((node.network.reports_ms.len(), node.node.next_alarm_ns()), (1, None));
    });
}

#[test]
#[ignore = "suite: go"]
fn a_host_timer_that_is_early_is_set_again_for_the_rest() {
    with_language("go", |language| {
        let mut node = running(&build(language, "exact"), "ticker");
        node.world().clock_lag_percent = 10;
        node.run_until(DAY_MS);
        assert_eq!(node.network.reports_ms, [370, 740, 1110]);
        assert!(node.wakeups <= 20, "{}", node.wakeups);
    });
}

#[test]
#[ignore = "suite: go"]
fn timers_follow_a_clock_that_jumps_back_and_then_forwards() {
    with_language("go", |language| {
        let mut node = running(&build(language, "exact"), "ticker");
        node.run_until(400);
        node.world().clock_offset_ns -= 240_000 * NANOS_PER_MILLI;
        node.run_until(800);
        node.world().clock_offset_ns += 240_000 * NANOS_PER_MILLI;
        node.run_until(DAY_MS);
        assert_eq!(node.network.reports_ms, [333, 806, 999]);
    });
}

#[test]
#[ignore = "suite: go"]
fn the_wait_for_the_cluster_does_not_lengthen_a_sleep() {
    with_language("go", |language| {
        let plugin = build(language, "exact");
        let mut node = start(&plugin, Duration::from_secs(1), &[("sleeps-at-start", "true")]);
        node.run_until(DAY_MS);
        assert_eq!(node.network.reports_ms, [1500]);
    });
}

#[test]
#[ignore = "suite: go"]
fn with_an_unknown_runtime_the_node_polls() {
    with_language("go", |language| {
        let plugin = build(language, "polling");
        let cases: [(&str, &[u64]); 3] =
            [("ticker", &[340, 670, 1000]), ("after-func", &[80]), ("earlier", &[110])];
        for (name, reports_ms) in cases {
            let mut node = running(&plugin, name);
            node.run_until(2000);
            assert_eq!((&node.network.reports_ms[..], node.wakeups), (reports_ms, 200), "{name}");
        }
    });
}

#[test]
#[ignore = "suite: go"]
fn a_crash_after_a_sleep_fails_its_request_and_is_rolled_back() {
    with_language("go", |language| {
        let mut node = on_probation(language, "nap");
        node.run_until(10_000);
        // The editions set other timers, so the old one cannot replay the events.
        assert_eq!(node.sent_to("c1").last().unwrap()["code"], 13);
        assert!(node.node.degradation().is_none());
    });
}

/// The loop's wake-up is set in the event of a handler that has not replied. A rollback would let the write be repeated.
#[test]
#[ignore = "suite: go"]
fn a_loop_that_crashes_after_a_write_is_not_mistaken_for_a_handler() {
    with_language("go", |language| {
        let mut node = on_probation(language, "flush");
        node.run_until(10_000);
        assert_eq!(node.sent_to("c1").last(), Some(&json!({"type": "ok", "in_reply_to": 3})));
        assert!(node.node.degradation().is_some());
    });
}
