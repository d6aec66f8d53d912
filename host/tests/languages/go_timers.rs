//! When a Go plugin wakes for its runtime's own timers, in virtual time. Its peers never reply, and `lin-kv` does at once.

use std::fs;
use std::time::Duration;

use glomers_campaign::trial::load;
use glomers_protocol::Envelope;
use glomers_runtime::guest::{Limits, Plugin};
use glomers_runtime::node::{Node, Otherwise, SwapOptions, Timeouts};
use glomers_test_support::tools::with_language;
use glomers_test_support::{once, scratch};
use glomers_toolchains::Language;
use serde_json::{Value, json};

use super::handover::Desk;
use super::support::{build_source, new_project};

const MS: u64 = 1_000_000;
const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;

/// The edition `polling` treats every version of Go as unknown. The edition `exact` has bugs that `nap` and `flush` reach.
fn build(language: &Language, edition: &str) -> Plugin {
    let name = format!("go-timers-{edition}");
    let file = once::per_run(&name, || {
        let (place, kept) = (tempfile::tempdir().unwrap(), scratch().join(format!("{name}.wasm")));
        let sdk = new_project(place.path(), "timers", "go").join("glomers");
        for file in ["known", "signals", "unknown"].into_iter().filter(|_| edition == "polling") {
            let file = sdk.join(format!("runtime_{file}.go"));
            let text = fs::read_to_string(&file).unwrap();
            fs::write(file, text.replace("glomers_linkname", "never_set")).unwrap();
        }
        let source = include_str!("go_timers/plugin.go").replace("exact", edition);
        fs::copy(build_source(place.path(), "timers", language, &source), &kept).unwrap();
        kept.display().to_string()
    });
    load::plugin(file.as_ref(), &fs::read(&file).unwrap(), 1).unwrap()
}

/// The node `n1`.
struct Sleeper {
    node: Node<Desk>,
    now_ms: u64,
    /// The speed of the plugin's clock, relative to that of the host's timers.
    clock_percent: u64,
    clock_offset_ms: u64,
    wakeups: usize,
    reports_ms: Vec<u64>,
    replies: Vec<Value>,
}

impl Sleeper {
    fn new(plugin: &Plugin, cluster_wait: Duration, setting: Option<&str>) -> Sleeper {
        let timeouts = Timeouts { cluster_wait, ..Timeouts::default() };
        let settings = setting.map(|key| (key.to_owned(), "true".to_owned())).into_iter().collect();
        let node = Node::new(plugin, Desk::default(), Limits::default(), timeouts, settings).unwrap();
        let (reports_ms, replies) = (Vec::new(), Vec::new());
        let mut sleeper = Sleeper {
            node,
            now_ms: 0,
            clock_percent: 100,
            clock_offset_ms: HOUR_MS,
            wakeups: 0,
            reports_ms,
            replies,
        };
        sleeper.set_time(0);
        let init = json!({"type": "init", "msg_id": 1, "node_id": "n1", "node_ids": ["n1", "n2", "n3"]});
        sleeper.receive("c1", &init);
        sleeper
    }

    fn running(plugin: &Plugin, name: &str) -> Sleeper {
        let mut sleeper = Sleeper::new(plugin, Duration::ZERO, None);
        sleeper.receive("c1", &json!({"type": "run", "msg_id": 2, "use": name}));
        sleeper
    }

    /// A node that has swapped the edition `exact` in, and has then received a request.
    fn on_probation(language: &Language, request: &str) -> Sleeper {
        let mut sleeper = Sleeper::running(&build(language, "polling"), "after-func");
        sleeper.run_until(1000);
        let (exact, options) = (build(language, "exact"), SwapOptions::default());
        sleeper.node.swap_with(sleeper.now_ms * MS, &exact, Otherwise::Refuse, options).unwrap();
        sleeper.run_until(2000);
        sleeper.node.take_swap().unwrap().unwrap();
        sleeper.receive("c1", &json!({"type": request, "msg_id": 3}));
        sleeper
    }

    fn receive(&mut self, src: &str, body: &Value) {
        let body = body.to_string();
        self.node.receive(self.now_ms * MS, &Envelope::new(src, "n1", &body).unwrap()).unwrap();
        self.collect();
    }

    fn collect(&mut self) {
        let parse = |(dest, body): (&str, &str)| (dest.to_owned(), serde_json::from_str(body).unwrap());
        let sent: Vec<(String, Value)> = self.node.outbox().messages().map(parse).collect();
        self.node.outbox().clear();
        for (dest, body) in sent {
            match &*dest {
                "c1" => self.replies.push(body),
                "n2" => self.reports_ms.push(self.now_ms),
                "lin-kv" => self.receive(&dest, &json!({"type": "write_ok", "in_reply_to": body["msg_id"]})),
                _ => {}
            }
        }
    }

    fn run_until(&mut self, end_ms: u64) {
        while let Some(alarm_ns) = self.node.next_alarm_ns().filter(|alarm_ns| *alarm_ns <= end_ms * MS) {
            self.set_time(alarm_ns.div_ceil(MS).max(self.now_ms));
            self.wakeups += 1;
            assert!(self.wakeups < 10_000, "the node keeps waking, at {} ms", self.now_ms);
            self.node.fire(self.now_ms * MS).unwrap();
            self.collect();
        }
        self.set_time(end_ms);
    }

    fn set_time(&mut self, now_ms: u64) {
        self.now_ms = now_ms;
        self.node.environment().now_ns = now_ms * (MS / 100) * self.clock_percent + self.clock_offset_ms * MS;
    }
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
            let mut node = Sleeper::running(&plugin, name);
            node.run_until(200 * DAY_MS);
            let found = (&node.reports_ms[..], node.wakeups, node.node.next_alarm_ns());
            assert_eq!(found, (reports_ms, wakeups, None), "{name}");
        }

        let mut node = Sleeper::running(&plugin, "ever-earlier");
        node.run_until(DAY_MS);
        assert_eq!(node.reports_ms, Vec::from_iter((0..20).rev().map(|index| 2000 - 49 * index)));
        assert_eq!(node.wakeups, 40);

        let mut node = Sleeper::running(&plugin, "node-forever");
        node.run_until(49 * DAY_MS);
        assert_eq!(node.wakeups, 0);
    });
}

#[test]
#[ignore = "suite: go"]
fn garbage_collections_end_and_leave_no_timer() {
    with_language("go", |language| {
        let mut node = Sleeper::running(&build(language, "exact"), "collect");
        node.run_until(40);
        assert_eq!((node.reports_ms.len(), node.node.next_alarm_ns()), (1, None));
    });
}

#[test]
#[ignore = "suite: go"]
fn a_host_timer_that_is_early_is_set_again_for_the_rest() {
    with_language("go", |language| {
        let mut node = Sleeper::running(&build(language, "exact"), "ticker");
        node.clock_percent = 90;
        node.run_until(DAY_MS);
        assert_eq!(node.reports_ms, [370, 740, 1110]);
        assert!(node.wakeups <= 20, "{}", node.wakeups);
    });
}

#[test]
#[ignore = "suite: go"]
fn timers_follow_a_clock_that_jumps_back_and_then_forwards() {
    with_language("go", |language| {
        let mut node = Sleeper::running(&build(language, "exact"), "ticker");
        node.run_until(400);
        node.clock_offset_ms -= 240_000;
        node.run_until(800);
        node.clock_offset_ms += 240_000;
        node.run_until(DAY_MS);
        assert_eq!(node.reports_ms, [333, 806, 999]);
    });
}

#[test]
#[ignore = "suite: go"]
fn the_wait_for_the_cluster_does_not_lengthen_a_sleep() {
    with_language("go", |language| {
        let plugin = build(language, "exact");
        let mut node = Sleeper::new(&plugin, Duration::from_secs(1), Some("sleeps-at-start"));
        node.run_until(DAY_MS);
        assert_eq!(node.reports_ms, [1500]);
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
            let mut node = Sleeper::running(&plugin, name);
            node.run_until(2000);
            assert_eq!((&node.reports_ms[..], node.wakeups), (reports_ms, 200), "{name}");
        }
    });
}

#[test]
#[ignore = "suite: go"]
fn the_old_version_handles_a_request_that_crashed_after_a_sleep() {
    with_language("go", |language| {
        let mut node = Sleeper::on_probation(language, "nap");
        node.run_until(10_000);
        assert_eq!(node.replies.last(), Some(&json!({"type": "ok", "in_reply_to": 3})));
        assert!(node.node.degradation().is_none());
    });
}

/// The loop's wake-up is set in the event of a handler that has not replied. A rollback would let the write be repeated.
#[test]
#[ignore = "suite: go"]
fn a_loop_that_crashes_after_a_write_is_not_mistaken_for_a_handler() {
    with_language("go", |language| {
        let mut node = Sleeper::on_probation(language, "flush");
        node.run_until(10_000);
        assert_eq!(node.replies.last(), Some(&json!({"type": "ok", "in_reply_to": 3})));
        assert!(node.node.degradation().is_some());
    });
}
