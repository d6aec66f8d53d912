//! The life cycle that all SDKs share: work that would not come back is named and refuses a swap, and starters keep their state.

use std::fs;
use std::path::Path;

use glomers_campaign::trial::load;
use glomers_runtime::guest::Plugin;
use glomers_test_support::driver::Driver;
use glomers_test_support::tools::with_language;
use glomers_toolchains::Language;
use serde_json::json;

use super::support::{build_source, host_ok, idioms, new_project};

/// Returns a node that has replied to `init`, and its plugin.
fn start(file: &Path) -> (Driver, Plugin) {
    let plugin = load::plugin(file, &fs::read(file).unwrap()).unwrap();
    let node = Driver::started(&plugin, &[]);
    assert_eq!(node.sent_to("c1")[0]["type"], "init_ok");
    (node, plugin)
}

mod lost_work {
    use super::*;

    crate::each_language!(
        #[ignore = "suite: rust"]
        one_lost_loop_among_several_is_named_and_needs_the_override
    );

    fn one_lost_loop_among_several_is_named_and_needs_the_override(language: &'static Language) {
        let (mut node, plugin) = start(&idioms(language));
        assert_eq!(node.try_swap(&plugin, false), Ok(()));
        node.ask("heartbeat");
        let name = match language.name {
            "rust" => "the task `idioms::heartbeat`",
            "go" => "the function at plugin.go:49",
            "js" => "the interval at plugin.js:44",
            "python" => "the task heartbeat at plugin.py:28",
            "zig" => "the timer for `beat`",
            "c" => "the timer at plugin.c:48",
            _ => "the timer at plugin.cpp:27",
        };
        node.expect_refusal(&plugin, &format!("would not come back: {name};"));
        assert!(node.now_ms() < 1000, "clients do not wait for a loop");
        assert_eq!([node.try_swap(&plugin, true), node.try_swap(&plugin, false)], [Ok(()), Ok(())]);
    }
}

mod batch_in_flight {
    use super::*;

    crate::each_language!(
        #[ignore = "suite: rust"]
        a_loop_that_sleeps_between_retries_keeps_its_batch
    );

    fn a_loop_that_sleeps_between_retries_keeps_its_batch(language: &'static Language) {
        let (mut node, plugin) = start(&idioms(language));
        node.receive("c1", &json!({"type": "add", "delta": 7, "msg_id": 2}));
        let call = node.sent_to("lin-tso").pop().unwrap()["msg_id"].take();
        node.receive("lin-tso", &json!({"type": "ts_ok", "ts": 1, "in_reply_to": call}));
        node.wait_for(1000, |node| (node.now_ms() >= 230).then_some(())).expect("the loop wakes");
        node.expect_refusal(&plugin, "n2");
        node.sent.clear();
        let limit_ms = 10_000 - node.now_ms();
        let deposit =
            node.wait_for(limit_ms, |node| node.sent_to("n2").pop().filter(|body| body["amount"] == 7));
        let deposit = deposit.expect("the batch is sent again");
        node.receive("n2", &json!({"type": "add_ok", "in_reply_to": deposit["msg_id"]}));
        assert_eq!(node.try_swap(&plugin, false), Ok(()));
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
        let (mut node, plugin) = start(&project.join("plugins/mine.wasm"));
        for count in 1..=2 {
            assert_eq!(node.ask("count")["count"], count);
            assert_eq!(node.try_swap(&plugin, false), Ok(()));
        }

        host_ok(place.path(), &["new", "solution", "--challenge", "3a", "--plugin", "--lang", language.name]);
        host_ok(&place.path().join("solution"), &["build"]);
        let (mut node, plugin) = start(&place.path().join("solution/plugins/solution.wasm"));
        assert_eq!(node.try_swap(&plugin, false), Ok(()));
        assert_eq!(node.ask("read")["type"], "read_ok");
    }
}

fn start_source(language: &str, text: &str, check: impl FnOnce(Driver, Plugin)) {
    with_language(language, |language| {
        let place = tempfile::tempdir().unwrap();
        let (node, plugin) = start(&build_source(place.path(), "mine", language, text));
        check(node, plugin);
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
    start_source("go", source, |mut node, plugin| {
        node.expect_refusal(&plugin, "would not come back: the goroutine from plugin.go:7;")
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
    start_source("js", source, |mut node, plugin| {
        assert_eq!((node.try_swap(&plugin, false), &node.ask("read")["inits"]), (Ok(()), &json!(1)));
    });
    start_source("js", &format!("{source} node.onStart(() => {{}});"), |mut node, plugin| {
        node.expect_refusal(&plugin, "would not come back: the interval at plugin.js:3");
        assert_eq!((node.try_swap(&plugin, true), &node.ask("read")["inits"]), (Ok(()), &json!(0)));
    });
}

#[test]
#[ignore = "suite: js"]
fn a_field_that_load_forgets_is_refused_unless_it_is_declared() {
    let source = |field: &str| {
        format!(
            "import {{ node }} from 'glomers';
            let balance = 100; // glomers:cache
            node.on('spend', () => ({{ type: 'spend_ok', balance: balance -= 30 }}));
            node.migrate({{ version: 1, save: () => ({{ '{field}': balance, at: performance.now() }}), load() {{}} }});"
        )
    };
    start_source("js", &source("balance"), |mut node, plugin| {
        node.ask("spend");
        node.expect_refusal(&plugin, "`balance` changes from 70 to 100");
    });
    start_source("js", &source("~balance"), |mut node, plugin| {
        node.ask("spend");
        assert_eq!(node.try_swap(&plugin, false), Ok(()));
    });
}
