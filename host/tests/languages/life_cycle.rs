//! The life cycle that all SDKs share: work that would not come back is named and refuses a swap, and starters keep their state.

use std::fs;
use std::path::Path;
use std::time::Duration;

use glomers_campaign::trial::load;
use glomers_protocol::Envelope;
use glomers_runtime::guest::{Limits, Plugin};
use glomers_runtime::node::{Node, Otherwise, SwapOptions, Timeouts};
use glomers_test_support::tools::with_language;
use glomers_toolchains::Language;
use serde_json::{Value, json};

use super::handover::Desk;
use super::support::{build_source, host_ok, idioms, new_project};

/// A node that is swapped for its own plugin.
struct Swappable {
    plugin: Plugin,
    node: Node<Desk>,
    now_ns: u64,
}

impl Swappable {
    fn start(file: &Path) -> Swappable {
        let plugin = load::plugin(file, &fs::read(file).unwrap(), 1).unwrap();
        let timeouts = Timeouts { cluster_wait: Duration::ZERO, ..Timeouts::default() };
        let node = Node::new(&plugin, Desk::default(), Limits::default(), timeouts, Vec::new()).unwrap();
        let mut started = Swappable { plugin, node, now_ns: 0 };
        started.ask(json!({"type": "init", "node_id": "n1", "node_ids": ["n1", "n2"]}));
        started
    }

    fn ask(&mut self, mut body: Value) -> Value {
        body["msg_id"] = 1.into();
        self.receive("c1", body);
        self.sent_to("c1").expect("it replies at once")
    }

    /// Lets time pass until the swap has an outcome.
    fn swap(&mut self, is_forced: bool) -> Result<(), String> {
        let options = SwapOptions::default().forced(is_forced).single_attempt(true);
        self.node.swap_with(self.now_ns, &self.plugin, Otherwise::Refuse, options).unwrap();
        loop {
            if let Some(outcome) = self.node.take_swap() {
                return outcome.map(drop);
            }
            self.fire_next_alarm();
        }
    }

    fn fire_next_alarm(&mut self) {
        self.now_ns = self.node.next_alarm_ns().expect("something is due").max(self.now_ns);
        self.node.environment().now_ns = self.now_ns;
        self.node.fire(self.now_ns).unwrap();
    }

    fn receive(&mut self, src: &str, body: Value) {
        let line = json!({"src": src, "dest": "n1", "body": body}).to_string();
        self.node.outbox().clear();
        self.node.receive(self.now_ns, &Envelope::parse(line.as_bytes()).unwrap()).unwrap();
    }

    fn sent_to(&mut self, receiver: &str) -> Option<Value> {
        let (_, body) = self.node.outbox().messages().filter(|(dest, _)| *dest == receiver).last()?;
        serde_json::from_str(body).ok()
    }

    #[track_caller]
    fn expect_refusal(&mut self, part: &str) {
        let outcome = self.swap(false);
        assert!(outcome.as_ref().is_err_and(|reason| reason.contains(part)), "{part}: {outcome:?}");
    }
}

mod lost_work {
    use super::*;

    crate::each_language!(
        #[ignore = "suite: rust"]
        one_lost_loop_among_several_is_named_and_needs_the_override
    );

    fn one_lost_loop_among_several_is_named_and_needs_the_override(language: &'static Language) {
        let mut node = Swappable::start(&idioms(language));
        assert_eq!(node.swap(false), Ok(()));
        node.ask(json!({"type": "heartbeat"}));
        let name = match language.name {
            "rust" => "the task `idioms::heartbeat`",
            "go" => "the function at plugin.go:49",
            "js" => "the interval at plugin.js:44",
            "python" => "the task heartbeat at plugin.py:28",
            "zig" => "the timer for `beat`",
            "c" => "the timer at plugin.c:49",
            _ => "the timer at plugin.cpp:28",
        };
        node.expect_refusal(&format!("would not come back: {name};"));
        assert!(node.now_ns < 1_000_000_000, "clients do not wait for a loop");
        assert_eq!([node.swap(true), node.swap(false)], [Ok(()), Ok(())]);
    }
}

mod batch_in_flight {
    use super::*;

    crate::each_language!(
        #[ignore = "suite: rust"]
        a_loop_that_sleeps_between_retries_keeps_its_batch
    );

    fn a_loop_that_sleeps_between_retries_keeps_its_batch(language: &'static Language) {
        let mut node = Swappable::start(&idioms(language));
        node.receive("c1", json!({"type": "add", "delta": 7, "msg_id": 2}));
        let call = node.sent_to("lin-tso").unwrap()["msg_id"].take();
        node.receive("lin-tso", json!({"type": "ts_ok", "ts": 1, "in_reply_to": call}));
        while node.now_ns < 230_000_000 {
            node.fire_next_alarm();
        }
        node.expect_refusal("n2");
        node.node.outbox().clear();
        let deposit = loop {
            node.fire_next_alarm();
            if let Some(deposit) = node.sent_to("n2").filter(|body| body["amount"] == 7) {
                break deposit;
            }
            assert!(node.now_ns < 10_000_000_000, "the batch is lost");
        };
        node.receive("n2", json!({"type": "add_ok", "in_reply_to": deposit["msg_id"]}));
        assert_eq!(node.swap(false), Ok(()));
    }
}

mod starters {
    use super::*;

    crate::each_language!(
        #[ignore = "suite: rust"]
        each_starter_can_be_swapped_with_its_state
    );

    fn each_starter_can_be_swapped_with_its_state(language: &'static Language) {
        let place = tempfile::tempdir().unwrap();
        let project = new_project(place.path(), "mine", language.name);
        host_ok(&project, &["build"]);
        let mut node = Swappable::start(&project.join("plugins/mine.wasm"));
        for count in 1..=2 {
            assert_eq!(node.ask(json!({"type": "count"}))["count"], count);
            assert_eq!(node.swap(false), Ok(()));
        }

        host_ok(place.path(), &["new", "solution", "--challenge", "3a", "--plugin", "--lang", language.name]);
        host_ok(&place.path().join("solution"), &["build"]);
        let mut node = Swappable::start(&place.path().join("solution/plugins/solution.wasm"));
        assert_eq!(node.swap(false), Ok(()));
        assert_eq!(node.ask(json!({"type": "read"}))["type"], "read_ok");
    }
}

fn start_source(language: &str, text: &str, check: impl FnOnce(Swappable)) {
    with_language(language, |language| {
        let place = tempfile::tempdir().unwrap();
        check(Swappable::start(&build_source(place.path(), "mine", language, text)));
    });
}

#[test]
#[ignore = "suite: go"]
fn a_goroutine_that_init_starts_is_named() {
    let source = r#"package main
import ("time"; "glomers")
func main() {
    n := glomers.NewNode()
    n.Migrate(1, new(int))
    n.Handle("init", func(glomers.Message) error {
        go func() { for { n.Sleep(time.Second) } }()
        return nil
    })
    n.OnStart(func() { go func() { for { n.Sleep(time.Second) } }() })
    n.Run()
}"#;
    start_source("go", source, |mut node| {
        node.expect_refusal("would not come back: the goroutine from plugin.go:7;")
    });
}

/// A released source has no start hook, and relies on `init` for its settings and its interval.
#[test]
#[ignore = "suite: js"]
fn javascript_repeats_init_only_without_a_start_hook() {
    let source = "import { node } from 'glomers';
        let inits = 0;
        node.on('init', () => { inits++; setInterval(() => {}, 100); });
        node.on('read', () => ({ type: 'read_ok', inits }));
        node.migrate({ version: 1, save: () => 0, load() {} });";
    start_source("js", source, |mut node| {
        assert_eq!((node.swap(false), &node.ask(json!({"type": "read"}))["inits"]), (Ok(()), &json!(1)));
    });
    start_source("js", &format!("{source} node.onStart(() => {{}});"), |mut node| {
        node.expect_refusal("would not come back: the interval at plugin.js:3");
        assert_eq!((node.swap(true), &node.ask(json!({"type": "read"}))["inits"]), (Ok(()), &json!(0)));
    });
}

#[test]
#[ignore = "suite: js"]
fn a_field_that_load_forgets_is_refused_unless_it_is_declared() {
    let source = |field: &str| {
        format!(
            "import {{ node }} from 'glomers';
            let balance = 100;
            node.on('spend', () => ({{ type: 'spend_ok', balance: balance -= 30 }}));
            node.migrate({{ version: 1, save: () => ({{ '{field}': balance, at: performance.now() }}), load() {{}} }});"
        )
    };
    start_source("js", &source("balance"), |mut node| {
        node.ask(json!({"type": "spend"}));
        node.expect_refusal("`balance` changes from 70 to 100");
    });
    start_source("js", &source("~balance"), |mut node| {
        node.ask(json!({"type": "spend"}));
        assert_eq!(node.swap(false), Ok(()));
    });
}
