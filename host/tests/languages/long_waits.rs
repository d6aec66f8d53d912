//! Swaps and rollbacks of nodes whose background work never rests, in virtual time.

use glomers_runtime::guest::Plugin;
use glomers_runtime::node::{Otherwise, SwapEvent, check_swap_invariants};
use glomers_test_support::driver::{Driver, Message, Network};
use glomers_test_support::tools::with_language;
use serde_json::{Value, json};

use super::support::{load_text, read_source};

#[derive(Default)]
struct SlowPeer;

impl Network for SlowPeer {
    const ROUND_TRIP_MS: u64 = 250;

    fn serve(&mut self, message: &Message) -> Option<Value> {
        (message.dest == "n2").then(|| json!({"type": "ok"}))
    }
}

type Node = Driver<SlowPeer>;

/// Calls `check` with a correct version, and one that crashes.
fn with_versions(check: impl Fn(&Plugin, &Plugin)) {
    with_language("js", |language| {
        let source = read_source("long_waits", language);
        // The faulty version has other line numbers.
        let faulty = source.replace("IS_FAULTY = false;", "IS_FAULTY = true;\n");
        check(&load_text(language, &source), &load_text(language, &faulty));
    });
}

fn start(plugin: &Plugin, design: &str, has_heartbeat: bool) -> Node {
    let mut node = Node::started(plugin, &[("design", design), ("heartbeat", &has_heartbeat.to_string())]);
    node.pass_ms(7100);
    node
}

/// The sorted numbers of the jobs that have sent this step.
fn jobs(node: &Node, step: &str) -> Vec<u64> {
    let steps = node.sent_to("n2").into_iter().filter(|body| body["type"] == step);
    let mut jobs: Vec<_> = steps.map(|body| body["job"].as_u64().unwrap()).collect();
    jobs.sort_unstable();
    jobs
}

#[track_caller]
fn wait_for(node: &mut Node, limit_ms: u64, is_wanted: fn(&SwapEvent) -> bool) {
    let event = node.wait_for(limit_ms, |node| {
        check_swap_invariants(&mut node.node).unwrap();
        std::iter::from_fn(|| node.node.take_swap_event()).find(is_wanted)
    });
    event.expect("the node changes its version in time");
}

#[track_caller]
fn assert_swaps_between_jobs(node: &mut Node, plugin: &Plugin, limit_ms: u64) {
    node.swap(plugin, Otherwise::Refuse);
    wait_for(node, limit_ms, |event| matches!(event, SwapEvent::Swapped { .. }));
    assert_eq!(jobs(node, "first"), jobs(node, "second"));
}

#[test]
#[ignore = "suite: js"]
fn a_rollback_ends_a_long_poll_and_repeats_no_acknowledged_step_of_a_backlog() {
    with_versions(|correct, faulty| {
        for (design, delay_ms) in
            ["follower", "backlog"].into_iter().flat_map(|it| (0..10).map(move |at| (it, 500 + 50 * at)))
        {
            let mut node = start(correct, design, false);
            node.expect_refusal(faulty, "is still waiting for a reply from n2");
            node.try_swap(faulty, true).unwrap();
            node.pass_ms(delay_ms);
            node.sent.clear();
            let request = node.request(json!({"type": "crash"}));
            wait_for(&mut node, 4000, |event| matches!(event, SwapEvent::RolledBack { .. }));
            assert_eq!(node.reply_to(request)["type"], "ok");
            let rollback_ns = node.world().now_ns;
            node.pass_ms(2000);
            let step = |message: &Message| (message.body["type"].clone(), message.body["job"].clone());
            let is_acknowledged = |it: &&Message| it.dest == "n2" && it.at_ns + 250_000_000 <= rollback_ns;
            for message in node.sent.iter().filter(is_acknowledged) {
                assert_eq!(node.sent.iter().filter(|it| step(it) == step(message)).count(), 1, "{message:?}");
            }
        }
    });
}

#[test]
#[ignore = "suite: js"]
fn a_swap_that_gives_up_a_call_names_its_line_and_the_remedy() {
    with_versions(|plugin, _| {
        let mut node = start(plugin, "unprotected", false);
        node.try_swap(plugin, false).unwrap();
        let warning = node.take_warnings();
        for part in ["call to dead in the call at plugin.js:9", "may be repeated", "`uninterrupted`"] {
            assert!(warning.contains(part), "{warning}");
        }
    });
}

#[test]
#[ignore = "suite: js"]
fn overlapping_jobs_that_outlast_the_deadline_do_not_starve_a_swap() {
    with_versions(|plugin, _| {
        for has_heartbeat in [false, true] {
            assert_swaps_between_jobs(&mut start(plugin, "long", has_heartbeat), plugin, 30_000);
        }
    });
}

#[test]
#[ignore = "suite: js"]
fn work_that_a_swap_awaits_gets_the_jobs_that_it_needs() {
    with_versions(|plugin, _| {
        for has_heartbeat in [false, true] {
            let mut node = start(plugin, "committer", has_heartbeat);
            let requests = [(); 3].map(|()| node.request(json!({"type": "commit"})));
            assert_swaps_between_jobs(&mut node, plugin, 6000);
            assert_eq!(requests.map(|request| node.reply_to(request)["type"].clone()), ["ok"; 3]);

            let mut node = start(plugin, "committer", has_heartbeat);
            node.ask("later");
            assert_swaps_between_jobs(&mut node, plugin, 6000);
            assert_eq!(jobs(&node, "second").last(), Some(&1000));

            let mut node = start(plugin, "hasty", has_heartbeat);
            assert_swaps_between_jobs(&mut node, plugin, 30_000);
            node.pass_ms(5000);
            assert_eq!(jobs(&node, "second"), Vec::from_iter(0..20));
        }
    });
}

#[test]
#[ignore = "suite: js"]
fn a_rollback_waits_for_a_job_and_the_old_version_finishes_one_that_crashed() {
    with_versions(|correct, faulty| {
        for design in ["committer", "crashing"] {
            let mut node = start(correct, design, false);
            assert_swaps_between_jobs(&mut node, faulty, 500);
            node.pass_ms(100);
            node.request(json!({"type": "crash"}));
            wait_for(&mut node, 500, |event| matches!(event, SwapEvent::RolledBack { .. }));
            assert_swaps_between_jobs(&mut node, correct, 500);
        }
    });
}
