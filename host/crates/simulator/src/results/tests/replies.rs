//! Tests that a verdict rejects the wrong replies that Maelstrom's checkers ignore.

use serde_json::Value;

use super::*;

/// Asserts that a verdict rejects `wrong`, and that it accepts `correct`. Returns the
/// explanation.
#[track_caller]
fn assert_strict(workload: &str, kind: Anomaly, wrong: Handler, correct: Handler) -> String {
    let mut plain = Test { rate: 200.0, ..test_of(workload, 1, 5) };
    plain.options.concurrency = 2;
    (plain.options.flags.txn.key_count, plain.options.flags.txn.max_writes_per_key) = (2, 1_000);
    let results = ring::run(&plain, correct).1;
    assert_eq!(results.valid, Valid::True, "{}", results.reason());
    let results = ring::run(&plain, wrong).1;
    assert_eq!(results.gravest().map(|finding| finding.kind), Some(kind), "{}", results.reason());
    let explanation = results.explanation().concat();
    assert!(explanation.contains("Maelstrom's checker misses this"), "{explanation}");
    explanation
}

/// Serves a request, then replaces the reply with the error `code` if `is_chosen` selects the request.
fn fail_after(node: &mut Node, message: &Message, serve: Handler, (kind, code): (&str, u32)) {
    serve(node, message);
    if is_chosen(node, message, kind) {
        node.output.pop();
        node.reply_with(message, json!({"code": code}));
    }
}

/// Replies with the error `code` if `is_chosen` selects the request, and serves it otherwise.
fn refuse(node: &mut Node, message: &Message, serve: Handler, (kind, code): (&str, u32)) {
    if is_chosen(node, message, kind) {
        node.reply_with(message, json!({"code": code}))
    } else {
        serve(node, message)
    }
}

fn is_chosen(node: &Node, message: &Message, kind: &str) -> bool {
    message.kind() == kind && (SECOND_NS..3 * SECOND_NS).contains(&node.now_ns)
}

fn append(list: &mut Value, element: &Value) -> usize {
    let mut elements = list.as_array_mut().map(std::mem::take).unwrap_or_default();
    elements.push(element.clone());
    let index = elements.len() - 1;
    *list = elements.into();
    index
}

fn register(node: &mut Node, message: &Message) {
    let (body, value) = (&message.body, &mut node.state[message.body["key"].to_string()]);
    let reply = match message.kind() {
        "read" | "cas" if value.is_null() => json!({"code": 20}),
        "read" => json!({"value": value}),
        "cas" if *value != body["from"] => json!({"code": 22}),
        kind => {
            *value = body[if kind == "cas" { "to" } else { "value" }].clone();
            json!({})
        }
    };
    node.reply_with(message, reply);
}

fn set(node: &mut Node, message: &Message) {
    if message.kind() == "read" {
        return node.reply_with(message, json!({"value": node.state}));
    }
    append(&mut node.state, &message.body["element"]);
    node.reply_with(message, json!({}));
}

/// A log whose offsets are even, so that polls ask for offsets without a message.
fn log(node: &mut Node, message: &Message) {
    let (body, state) = (&message.body, &mut node.state);
    let offsets = body["offsets"].as_object().into_iter().flatten();
    let reply = match message.kind() {
        "send" => json!({"offset": 2 * append(&mut state[body["key"].as_str().unwrap()], &body["msg"])}),
        "poll" => {
            let poll = |(key, from): (&String, &Value)| {
                let records = (0_u64..).step_by(2).zip(state[key].as_array()?);
                Some((
                    key.clone(),
                    json!(Vec::from_iter(records.filter(|(offset, _)| Some(*offset) >= from.as_u64()))),
                ))
            };
            json!({"msgs": Value::Object(offsets.filter_map(poll).collect())})
        }
        "commit_offsets" => {
            offsets.for_each(|(key, offset)| state["committed"][key] = offset.clone());
            json!({})
        }
        _ => json!({"offsets": state.get("committed").unwrap_or(&json!({}))}),
    };
    node.reply_with(message, reply);
}

fn cannot_commit(node: &mut Node, message: &Message) {
    refuse(node, message, log, ("commit_offsets", 13));
}

#[test]
fn the_error_of_a_compare_and_set_is_an_observation() {
    let unavailable: Handler = |node, message| refuse(node, message, register, ("cas", 11));
    let mismatch: Handler = |node, message| refuse(node, message, register, ("cas", 22));
    let missing_key: Handler = |node, message| refuse(node, message, register, ("cas", 20));
    assert_strict("lin-kv", Anomaly::NotLinearizable, mismatch, register);
    assert_strict("lin-kv", Anomaly::NotLinearizable, missing_key, unavailable);
}

#[test]
fn a_definite_error_promises_that_nothing_happened() {
    let wrong: Handler = |node, message| fail_after(node, message, counter, ("add", 11));
    let explanation = assert_strict("g-counter", Anomaly::ImpossibleSum, wrong, |node, message| {
        fail_after(node, message, counter, ("add", 13))
    });
    assert!(explanation.contains("definite error"), "{explanation}");
    assert_strict("pn-counter", Anomaly::ImpossibleSum, wrong, |node, message| {
        refuse(node, message, counter, ("add", 11))
    });
    assert_strict(
        "g-set",
        Anomaly::G1a,
        |node, message| fail_after(node, message, set, ("add", 14)),
        |node, message| fail_after(node, message, set, ("add", 0)),
    );
    assert_strict(
        "kafka",
        Anomaly::ImpossibleCommit,
        |node, message| fail_after(node, message, log, ("commit_offsets", 11)),
        |node, message| fail_after(node, message, log, ("commit_offsets", 13)),
    );
}

#[test]
fn an_early_read_of_a_counter_may_be_stale_but_not_too_high() {
    fn reads<const VALUE: u64>(node: &mut Node, message: &Message) {
        counter(node, message);
        if is_chosen(node, message, "read") {
            node.output[0].1["value"] = VALUE.into();
        }
    }
    assert_strict("g-counter", Anomaly::ImpossibleSum, reads::<400>, reads::<0>);
    assert_strict("g-counter", Anomaly::ImpossibleSum, reads::<{ u64::MAX }>, reads::<0>);
    let also_refuses: Handler = |node, message| refuse(node, message, reads::<400>, ("add", 11));
    let explanation = assert_strict("g-counter", Anomaly::ImpossibleSum, also_refuses, counter);
    assert!(!explanation.contains("definite error"), "{explanation}");
}

#[test]
fn a_poll_starts_at_the_requested_offset() {
    let skips_the_first: Handler = |node, message| {
        let mut message = message.clone();
        if is_chosen(node, &message, "poll") {
            let offsets = message.body["offsets"].as_object_mut().unwrap().values_mut();
            offsets.filter(|offset| **offset == 0).for_each(|offset| *offset = 1.into());
        }
        log(node, &message);
    };
    assert_strict("kafka", Anomaly::PollSkip, skips_the_first, log);
    // A poll whose commit fails has no messages in the history.
    let starts_at_zero: Handler = |node, message| {
        let mut message = message.clone();
        if is_chosen(node, &message, "poll") && node.now_ns < 2 * SECOND_NS {
            message.body["offsets"]
                .as_object_mut()
                .unwrap()
                .values_mut()
                .for_each(|offset| *offset = 0.into());
        }
        cannot_commit(node, &message);
    };
    assert_strict("kafka", Anomaly::NonmonotonicPoll, starts_at_zero, cannot_commit);
}

#[test]
fn a_poll_counts_although_its_commit_fails() {
    let invents: Handler = |node, message| {
        cannot_commit(node, message);
        if is_chosen(node, message, "poll") {
            let logs = node.output[0].1["msgs"].as_object_mut().unwrap().values_mut();
            logs.filter_map(|log| log.get_mut(0)).for_each(|record| record[1] = 9_999.into());
        }
    };
    assert_strict("kafka", Anomaly::Duplicate, invents, cannot_commit);
}
