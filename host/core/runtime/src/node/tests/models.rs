//! Runs the same scenario under swap models 4 and 5, to test the rules in which they differ.

use serde_json::json;

use super::super::{CopyMethod, Otherwise, SwapEvent, SwapModel, SwapOptions, new_node};
use super::cluster::{Cluster, version};
use super::{Driven, INIT, Limits, Timeouts, World, answer, puppet};

/// Tests `Rules::awaits_lossy_calls`.
#[test]
fn only_model_5_awaits_a_call_to_a_lossy_peer_beyond_the_first_hold() {
    let call = |timeout_ms| format!(r#"{{"do":"call","dest":"n2","body":"{{}}","timeout_ms":{timeout_ms}}}"#);
    for (model, expected_ms) in [(SwapModel::Forecasting, 1200), (SwapModel::Quiescing, 1300)] {
        let rules = (model, CopyMethod::Replay);
        let node =
            new_node(puppet(), World::default(), Limits::default(), Timeouts::default(), Vec::new(), rules);
        let mut node = Driven::from_node(node.unwrap());
        node.say(INIT);
        // Call 1 times out, which marks n2 as lossy.
        node.script(&call(20));
        node.pass_ms(20);
        // Calls 2 and 3 overlap, so one is open from the swap request until 100 ms after the first hold.
        node.script(&call(60_000));
        node.swap(puppet(), Otherwise::Refuse);
        node.pass_ms(600);
        node.script(&call(60_000));
        node.say(&answer(2, r#""type":"ok""#));
        node.pass_ms(700);
        node.say(&answer(3, r#""type":"ok""#));
        let swapped = node.node.take_swap().expect("the swap has an outcome").unwrap();
        assert_eq!(swapped.waited_ns / super::NANOS_PER_MILLI, expected_ms, "{model:?}");
    }
}

/// Tests `Rules::counts_all_effects`.
#[test]
fn only_model_5_refuses_a_rollback_that_would_repeat_a_one_way_message() {
    for start in ["notifies", "sleeps-and-notifies"] {
        for (model, letter, repeats) in [(SwapModel::Forecasting, 'A', 1), (SwapModel::Quiescing, 'B', 0)] {
            let mut cluster = Cluster::new(1, model, &[("start", start), ("crash", "notified")]);
            cluster.run_until(200);
            cluster.outputs.clear();
            assert!(matches!(cluster.swap('B', SwapOptions::default()), SwapEvent::Swapped { .. }));
            cluster.run_until(3000);
            let context = format!("{start}, {model:?}: {:?}", cluster.events);
            assert_eq!(cluster.nodes[0].running_version(), version(letter).version(), "{context}");
            assert_eq!(cluster.nodes[0].degradation().is_some(), letter == 'B', "{context}");
            assert_eq!(cluster.outputs, vec!["notice"; 1 + repeats], "{context}");
            assert_eq!(cluster.ask(json!({"type": "read"}))["type"], "ok", "{context}");
        }
    }
}
