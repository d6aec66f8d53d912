//! Tests the verdicts on small model nodes, each in a correct and a buggy version.

mod recovery;
mod replies;
pub(crate) mod ring;
mod waits;
mod writes;

use serde_json::json;

use self::ring::{Handler, Message, Node, SECOND_NS};
use super::*;
use crate::cluster::{Death, SwapIncident};
use crate::liveness::Scope;
use crate::strategies::Delay;

fn test_of(workload: &str, nodes: usize, seconds: u64) -> Test {
    Test { time_limit_ns: seconds * SECOND_NS, rate: 20.0, ..crate::run::tests::test(workload, nodes) }
}

/// A correct counter for one node.
fn counter(node: &mut Node, message: &Message) {
    let sum = node.state.as_i64().unwrap_or(0) + message.body["delta"].as_i64().unwrap_or(0);
    node.state = sum.into();
    node.reply_with(message, if message.kind() == "read" { json!({"value": sum}) } else { json!({}) });
}

/// Keeps a timer running, so that the node is never idle. Returns whether the message is a request.
fn is_request(node: &mut Node, message: &Message) -> bool {
    node.tick_in(SECOND_NS);
    message.kind() != "tick"
}

#[test]
fn a_node_that_stops_answering_is_unproven() {
    let stops_adding: Handler = |node, message| {
        if is_request(node, message) && (node.now_ns < 2 * SECOND_NS || message.kind() == "read") {
            counter(node, message);
        }
    };
    let stops_after_the_load: Handler = |node, message| {
        if is_request(node, message) && node.now_ns < 8 * SECOND_NS {
            counter(node, message);
        }
    };
    for (handler, seconds, expected) in [
        (stops_adding, 9, "n0 stopped answering `add` requests at "),
        (stops_adding, 4, "n0 stopped answering `add` requests at "),
        (stops_after_the_load, 4, "n0 stopped answering `read` requests at "),
    ] {
        let test = test_of("g-counter", 1, seconds);
        let (run, results) = ring::run(&test, handler);
        assert_eq!(Verdict::of(&results), Verdict::Unproven);
        let text = unresponsive_node(&run).unwrap();
        assert!(text.starts_with(expected), "{text}");
    }
}

#[test]
fn a_node_that_is_slow_or_recovers_has_not_stopped() {
    let is_slow: Handler = |node, message| {
        if message.kind() != "tick" {
            node.open.insert(0, message.clone());
        } else if let Some(oldest) = node.open.pop() {
            counter(node, &oldest);
        }
        node.tick_in(8 * SECOND_NS);
    };
    let ignores_one: Handler = |node, message| {
        if !node.lock(message) {
            counter(node, message);
        }
    };
    for (handler, seconds) in [(is_slow, 1), (is_slow, 12), (is_slow, 60), (ignores_one, 12)] {
        let test = test_of("g-counter", 1, seconds);
        let (run, results) = ring::run(&test, handler);
        assert!(results.stats.total.info_count > 0);
        assert_eq!(unresponsive_node(&run), None, "{seconds} s");
    }
}

fn stops_after_two_seconds(node: &mut Node, message: &Message) {
    if node.now_ns < 2 * SECOND_NS {
        counter(node, message);
    }
}

#[test]
fn a_node_has_stopped_only_if_it_ignores_further_requests() {
    let recovers_late: Handler = |node, message| {
        if !(2 * SECOND_NS..200 * SECOND_NS).contains(&node.now_ns) {
            counter(node, message);
        }
    };
    for seconds in [4, 30] {
        let mut test = test_of("g-counter", 3, seconds);
        (test.faults, test.nemesis_interval_ns) = ("partition".parse().unwrap(), SECOND_NS);
        (test.options.concurrency, test.liveness.recovery_time_ns) = (6, 300 * SECOND_NS);
        let run = ring::run(&test, stops_after_two_seconds).0;
        assert!(!run.faults.is_empty() && unresponsive_node(&run).is_some(), "{seconds} s");
        assert_eq!(unresponsive_node(&ring::run(&test, recovers_late).0), None, "{seconds} s");
    }
}

#[test]
fn a_node_that_is_silent_for_a_whole_short_load_has_not_stopped() {
    let mut test = test_of("g-counter", 3, 1);
    test.options.concurrency = 18;
    let (run, results) = ring::run(&test, |node, message| {
        if node.now_ns > 2 * SECOND_NS {
            counter(node, message);
        }
    });
    assert_eq!((results.stats.by_f["add"].ok_count, unresponsive_node(&run)), (0, None));
}

#[test]
fn a_node_that_answers_only_known_values_has_stopped() {
    let (run, _) = ring::run(&test_of("broadcast", 1, 4), |node, message| {
        let values: Vec<_> = node.open.iter().map(|known| known.body["message"].clone()).collect();
        match message.kind() {
            "read" => node.reply_with(message, json!({"messages": values})),
            "broadcast" if !values.contains(&message.body["message"]) => node.open.push(message.clone()),
            _ => node.reply_with(message, json!({})),
        }
    });
    assert!(unresponsive_node(&run).unwrap().contains("`broadcast`"));
}

#[test]
fn further_requests_leave_no_trace_in_the_run() {
    let mut test = test_of("g-counter", 3, 4);
    test.network.latency.mean_ms = 10;
    let (run, _) = ring::run(&test, |node, message| match message.kind() {
        "ask" => {}
        _ if is_request(node, message) => stops_after_two_seconds(node, message),
        _ => node.ask_next(),
    });
    assert!(unresponsive_node(&run).is_some());
    let events: Vec<serde_json::Value> =
        run.journal.lines().map(|line| serde_json::from_str(&line).unwrap()).collect();
    let is_request =
        |event: &&serde_json::Value| event["body"]["type"] == "add" || event["body"]["type"] == "read";
    assert_eq!(events.iter().filter(is_request).count(), run.history.completed().count());
    assert!(events.iter().all(|event| event["time"].as_u64().unwrap() <= run.ended_ns));
}

fn death() -> Death {
    Death { reason: "it panicked".to_owned(), details: Vec::new(), cause: None }
}

/// Whether the node has already received the final read of a test of 4 s. Only follow-up requests come later.
fn is_follow_up(node: &mut Node, message: &Message) -> bool {
    node.now_ns > 14 * SECOND_NS && !node.lock(message)
}

#[test]
fn a_crash_during_the_follow_up_is_no_reply_and_is_not_recorded() {
    let (run, results) = ring::run(&test_of("g-counter", 1, 4), |node, message| {
        node.death = is_follow_up(node, message).then(death);
        stops_after_two_seconds(node, message);
    });
    assert!(run.crashes.is_empty() && unresponsive_node(&run).is_some());
    assert_eq!(Verdict::of(&results), Verdict::Unproven);
}

#[test]
fn a_rollback_during_the_follow_up_still_reports_its_crash() {
    let (run, results) = ring::run(&test_of("g-counter", 1, 4), |node, message| {
        if is_follow_up(node, message) {
            node.swap_incident = Some(SwapIncident::RolledBack(death()));
            return counter(node, message);
        }
        stops_after_two_seconds(node, message);
    });
    assert!(!run.crashes.is_empty() && unresponsive_node(&run).is_none());
    assert_eq!(Verdict::of(&results), Verdict::Invalid);
}

#[test]
fn a_node_whose_late_reply_was_dropped_has_not_stopped() {
    let (run, _) = ring::run(&test_of("g-counter", 1, 4), |node, message| {
        node.late_replies += 1;
        stops_after_two_seconds(node, message);
    });
    assert_eq!(unresponsive_node(&run), None);
    let (run, _) = ring::run(&test_of("g-counter", 1, 4), |node, message| {
        node.late_replies = 1;
        stops_after_two_seconds(node, message);
    });
    assert!(unresponsive_node(&run).is_some(), "an earlier late reply excuses nothing");
}

#[test]
fn a_run_in_which_no_node_could_serve_has_no_verdict() {
    let verdicts = |fault: &str, handler: Handler| -> BTreeSet<Verdict> {
        let verdict = |seed| {
            let mut test = Test { faults: fault.parse().unwrap(), ..test_of("echo", 3, 4) };
            test.seed.0 = seed;
            let results = ring::run(&test, handler).1;
            let names_fault = results.reason().contains(&format!("the fault `{fault}`"));
            assert_eq!(results.valid == Valid::Unknown, names_fault, "{}", results.reason());
            Verdict::of(&results)
        };
        (1..=30).map(verdict).collect()
    };
    assert_eq!(verdicts("kill", Node::reply), [Verdict::Valid, Verdict::Unknown].into());
    assert!(!verdicts("pause", Node::reply).contains(&Verdict::Invalid));
    assert_eq!(verdicts("kill", |_, _| {}), [Verdict::Unknown, Verdict::Invalid].into());
    for fault in ["partition", "loss", "skew"] {
        assert_eq!(verdicts(fault, |_, _| {}), [Verdict::Invalid].into(), "{fault}");
    }
}

#[test]
fn a_latency_that_a_search_chose_ends_before_liveness_is_checked() {
    let needs_quick_reply: Handler = |node, message| match message.kind() {
        "ask" => node.reply_with(message, json!({"sent": message.body["sent"]})),
        "ask_ok" => {
            let request = node.open.remove(0);
            match node.now_ns - message.body["sent"].as_u64().unwrap() < SECOND_NS / 10 {
                true => node.reply(&request),
                false => node.reply_with(&request, json!({"code": 11})),
            }
        }
        _ => {
            node.open.push(message.clone());
            node.call(&node.next.clone(), json!({"type": "ask", "sent": node.now_ns}));
        }
    };
    for (latency_ms, jitter_ms, transient, recovers) in [
        (100, 0, &[][..], false),
        (100, 0, &[Delay::SchedulingJitter, Delay::SyncLatency], false),
        (100, 0, &[Delay::Latency], true),
        (45, 2_000, &[Delay::Latency], false),
        (100, 200, &[Delay::Latency, Delay::SchedulingJitter], true),
    ] {
        let mut test = test_of("echo", 2, 1);
        (test.network.latency.mean_ms, test.scheduling_jitter_ns) = (latency_ms, jitter_ms * 1_000_000);
        (test.variation.transient_delays, test.liveness.scope) = (transient.to_vec(), Some(Scope::All));
        let valid = ring::run(&test, needs_quick_reply).1.liveness.unwrap().valid;
        assert_eq!(valid, recovers.into(), "{latency_ms} {jitter_ms} {transient:?}");
    }
}

#[test]
fn final_polls_that_only_time_out_prove_no_loss() {
    fn forgets(node: &mut Node, message: &Message) {
        node.last_id += 1;
        let body = match message.kind() {
            "send" => json!({"offset": node.last_id}),
            "poll" => json!({"msgs": {}}),
            _ => json!({"offsets": {}}),
        };
        node.reply_with(message, body);
    }
    let ignores_final_polls: Handler = |node, message| {
        if node.now_ns < 2 * SECOND_NS
            || message.body["offsets"].as_object().is_none_or(|keys| keys.is_empty())
        {
            forgets(node, message);
        }
    };
    let mut test = test_of("kafka", 1, 1);
    let results = ring::run(&test, ignores_final_polls).1;
    assert_eq!(results.valid, Valid::False, "this is Maelstrom's verdict");
    assert!(results.explanation().concat().contains("every final `poll` timed out"));
    test.liveness.scope = Some(Scope::All);
    assert_eq!(ring::run(&test, ignores_final_polls).1.valid, Valid::Unknown);
    assert_eq!(ring::run(&test, forgets).1.gravest().unwrap().kind, Anomaly::Unseen);
}

#[test]
fn a_hang_does_not_explain_a_wrong_result() {
    let (_, results) = ring::run(&test_of("g-counter", 3, 12), |node, message| {
        if node.name != "n0" {
            node.reply_with(message, if message.kind() == "read" { json!({"value": -1}) } else { json!({}) });
        }
    });
    assert_eq!(results.gravest().unwrap().kind, Anomaly::ImpossibleSum);
    assert!(!results.explanation().concat().contains("never replied"));
    assert!(results.warnings.iter().any(|warning| warning.text.starts_with("n0 never replied")));
}
