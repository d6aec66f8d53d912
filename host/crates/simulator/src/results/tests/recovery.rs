//! Tests what the liveness probe takes for service, and when it stops waiting.

use super::*;
use crate::Strict;

fn with_liveness(mut test: Test) -> Test {
    (test.liveness.scope, test.liveness.recovery_time_ns) = (Some(Scope::All), 300 * SECOND_NS);
    test
}

/// Refuses every `add` with this code from 3 s until `END` seconds.
fn refuses<const CODE: u32, const END: u64>(node: &mut Node, message: &Message) {
    match message.kind() == "add" && (3..END).contains(&(node.now_ns / SECOND_NS)) {
        true => node.reply_with(message, json!({"code": CODE})),
        false => counter(node, message),
    }
}

#[test]
fn an_error_is_no_service() {
    let live = with_liveness(test_of("g-counter", 1, 4));
    let mut plain = live.clone();
    plain.liveness.scope = None;
    let verdicts = |handler| [&plain, &live].map(|test| Verdict::of(&ring::run(test, handler).1));
    for handler in [refuses::<11, 9999>, refuses::<22, 9999>, refuses::<1000, 9999>] {
        assert_eq!(verdicts(handler), [Verdict::Unproven, Verdict::Invalid]);
    }
    for handler in [refuses::<11, 200>, refuses::<1000, 200>] {
        assert_eq!(verdicts(handler), [Verdict::Valid; 2]);
    }
}

#[test]
fn an_addition_of_zero_does_not_show_that_a_node_has_recovered() {
    fn accepts_only_zero<const END: u64>(node: &mut Node, message: &Message) {
        if message.body["delta"] == 0 { counter(node, message) } else { refuses::<11, END>(node, message) }
    }
    for seed in 1..=20 {
        let mut test = test_of("g-counter", 1, 4);
        test.seed.0 = seed;
        let has_stopped = |handler| unresponsive_node(&ring::run(&test, handler).0).is_some();
        assert_eq!(
            [accepts_only_zero::<9999>, accepts_only_zero::<5>].map(has_stopped),
            [true, false],
            "{seed}"
        );
    }
}

#[test]
fn a_crash_during_the_probe_is_quoted() {
    let (_, results) = ring::run(&test_of("g-counter", 1, 4), |node, message| {
        if message.kind() == "add" && node.now_ns > 5 * SECOND_NS {
            node.death = Some(Death { reason: "an overflow".into(), ..death() });
        } else {
            refuses::<11, 9999>(node, message);
        }
    });
    assert!(results.reason().contains("an overflow"), "{}", results.reason());
}

#[test]
fn a_shell_excuses_an_operation_that_never_succeeds_only_in_a_small_or_short_load() {
    let verdict = |(rate, seconds)| {
        let mut test = Test { rate, ..test_of("g-counter", 1, seconds) };
        test.variation.is_shell = true;
        let never_adds: Handler = |node, message| match message.kind() {
            "add" => node.reply_with(message, json!({"code": 11})),
            _ => counter(node, message),
        };
        Verdict::of(&ring::run(&test, never_adds).1)
    };
    let expected = [Verdict::Invalid, Verdict::Unproven, Verdict::Unproven];
    assert_eq!([(20.0, 10), (1.0, 10), (200.0, 1)].map(verdict), expected);
}

#[test]
fn a_late_error_is_no_service() {
    let (run, _) = ring::run(&test_of("g-counter", 1, 4), |node, message| match message.kind() {
        "add" if node.now_ns > 3 * SECOND_NS => {
            node.open.push(message.clone());
            node.tick_in(6 * SECOND_NS);
        }
        "tick" => {
            std::mem::take(&mut node.open).iter().for_each(|it| node.reply_with(it, json!({"code": 0})))
        }
        _ => counter(node, message),
    });
    assert!(unresponsive_node(&run).is_some());
}

#[test]
fn a_read_may_fail_until_the_first_write() {
    let test = Test { rate: 0.0, ..test_of("g-counter", 1, 1) };
    let awaits_write: Handler = |node, message| match message.kind() == "read" && node.state.is_null() {
        true => node.reply_with(message, json!({"code": 20})),
        false => counter(node, message),
    };
    assert_eq!(unresponsive_node(&ring::run(&test, awaits_write).0), None);
    let run = ring::run(&test, |node, message| node.reply_with(message, json!({"code": 20}))).0;
    assert!(unresponsive_node(&run).is_some());
}

#[test]
fn each_request_of_a_log_is_probed() {
    fn log<const END: u64>(node: &mut Node, message: &Message) {
        let body = match message.kind() {
            "send" => {
                node.open.push(message.clone());
                json!({"offset": node.open.len() - 1})
            }
            "poll" => {
                let offsets = message.body["offsets"].as_object().unwrap().iter();
                let logs = offsets.map(|(key, offset)| {
                    let later = node.open.iter().enumerate().skip(offset.as_u64().unwrap() as usize);
                    let own = later.filter(|(_, it)| it.body["key"] == **key);
                    (key.clone(), own.map(|(offset, it)| json!([offset, it.body["msg"]])).collect())
                });
                json!({"msgs": serde_json::Map::from_iter(logs)})
            }
            "commit_offsets" => json!({}),
            _ if node.now_ns / SECOND_NS < END => json!({"code": 11}),
            _ => json!({"offsets": {}}),
        };
        node.reply_with(message, body);
    }
    let test = Test { rate: 300.0, ..test_of("kafka", 1, 1) };
    assert!(
        unresponsive_node(&ring::run(&test, log::<9999>).0).unwrap().contains("`list_committed_offsets`")
    );
    assert_eq!(unresponsive_node(&ring::run(&test, log::<5>).0), None);
    let recovers = |handler| ring::run(&with_liveness(test.clone()), handler).1.liveness.unwrap().valid;
    assert_eq!([log::<9999>, log::<100>].map(recovers), [Valid::False, Valid::True]);
}

/// A broadcast node that shares nothing, so that the nodes never converge.
fn hoards(node: &mut Node, message: &Message) {
    node.open.extend((message.kind() == "broadcast").then(|| message.clone()));
    let values: Vec<_> = node.open.iter().map(|known| known.body["message"].clone()).collect();
    node.reply_with(message, if message.kind() == "read" { json!({"messages": values}) } else { json!({}) });
}

/// Gossips a message that grows by `STEP` bytes each time.
fn gossips<const STEP: u64>(node: &mut Node, message: &Message) {
    node.tick_in(SECOND_NS / 4);
    match message.kind() {
        "tick" => {
            let text = "x".repeat((2000 + STEP * node.last_id) as usize);
            node.call(&node.next.clone(), json!({"type": "gossip", "text": text}));
        }
        "gossip" => {}
        _ => hoards(node, message),
    }
}

#[test]
fn a_wait_ends_early_only_for_a_certain_violation_or_growing_messages() {
    let test = Test { strict: Some(Strict::Answers), ..with_liveness(test_of("broadcast", 2, 1)) };
    let invents: Handler = |node, message| match message.kind() == "read" && node.name == "n0" {
        true => node.reply_with(message, json!({"messages": [-1]})),
        false => hoards(node, message),
    };
    let waits = |test: &Test| {
        [hoards, gossips::<0>, gossips::<50>, invents].map(|handler| {
            let (run, results) = ring::run(test, handler);
            assert_eq!(results.valid, Valid::False);
            run.ended_ns > 100 * SECOND_NS
        })
    };
    assert_eq!(waits(&test), [true, true, false, false]);
    assert!(ring::run(&test, invents).1.problem("lost-element").is_none(), "the values may only be late");
}

#[test]
fn a_warning_names_the_argument_that_all_failures_share() {
    let warning =
        |handler| ring::run(&test_of("g-counter", 1, 60), handler).1.errors.findings[0].text.clone();
    let ignores_zero: Handler = |node, message| {
        if message.body["delta"] != 0 {
            counter(node, message);
        }
    };
    assert!(warning(ignores_zero).ends_with("had the argument 0"));
    assert!(!warning(refuses::<11, 20>).contains("argument"));
}
