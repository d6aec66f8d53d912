//! Tests the histories that cannot be checked, the measurements that do not affect the verdict, and the limits on
//! reported cases.

use super::*;

#[test]
fn a_history_that_proves_nothing_is_invalid() {
    let result = judged(&[r#"0 invoke send [["send","0",1]]"#, r#"0 ok send [["send","0",[0,1]]]"#]);
    assert_eq!(
        (result.valid, result.error_types()),
        (Valid::False, vec!["empty-transaction-graph", "unseen"])
    );
    assert_eq!(serde_json::to_value(&result).unwrap()["empty-transaction-graph"]["errs"], true);
}

#[test]
fn what_maelstrom_cannot_judge_is_unknown_and_the_reason_told() {
    let poll = |polled| [r#"0 invoke poll [["poll"]]"#, polled];
    for (lines, reason) in [
        (vec![], "the history is empty"),
        (
            [&[r#"1 invoke send [["send","0",1]]"#][..], &poll(r#"0 ok poll [["poll",{"0":[[0,1]]}]]"#)]
                .concat(),
            "operation 2 (process 0, 0.002 s) polled message 1 of key \"0\", whose send never completed; \
             Maelstrom's checker cannot handle that",
        ),
        (
            poll(r#"0 ok poll [["poll",{"0":[]}]]"#).to_vec(),
            "polls listed key \"0\" but never returned a message for it; Maelstrom's checker cannot \
             handle that, so omit keys that have no messages",
        ),
        (
            [
                &[r#"1 invoke send [["send","0",1]]"#, r#"1 ok send [["send","0",[-3,1]]]"#][..],
                &poll(r#"0 ok poll [["poll",{"0":[[-3,1]]}]]"#),
            ]
            .concat(),
            "key \"0\" has a message at offset -3, but offsets start at 0",
        ),
        (
            poll(r#"0 ok poll [["poll",[1]]]"#).to_vec(),
            "operation 1: a poll must return a map of keys to messages, not [1]",
        ),
        (
            vec![r#"0 invoke send [["send","0",1]]"#, r#"0 ok send [["send","0",[1.5,1]]]"#],
            "operation 1: an offset must be an integer of at most 64 bits, not 1.5",
        ),
    ] {
        let result = judged(&lines);
        assert_eq!((result.valid, result.violations()), (Valid::Unknown, &[][..]), "{reason}");
        assert_eq!(result.unjudged().iter().map(|finding| &*finding.text).collect::<Vec<_>>(), [reason]);
    }
}

#[test]
fn errors_count_beside_what_cannot_be_judged() {
    let mut lines = sends(&[(0, 1), (1, 2)]);
    lines.push(r#"0 invoke poll [["poll"]]"#.to_owned());
    lines.push(r#"0 ok poll [["poll",{"0":[[1,2]],"7":[]}]]"#.to_owned());
    let result = judged(&lines.iter().map(String::as_str).collect::<Vec<_>>());
    assert_eq!((result.valid, result.error_types()), (Valid::False, vec!["lost-write", "unseen"]));
    assert_eq!((result.violations().len(), result.unjudged().len()), (2, 1));
    // A malformed poll may have returned the message that appears to be missing.
    lines.push(r#"0 invoke poll [["poll"]]"#.to_owned());
    lines.push(r#"0 ok poll [["poll",7]]"#.to_owned());
    let result = judged(&lines.iter().map(String::as_str).collect::<Vec<_>>());
    assert_eq!((result.valid, result.error_types()), (Valid::Unknown, vec![]));
}

#[test]
fn a_message_that_nobody_tried_to_send_is_invalid() {
    let result = sends_and_polls(&[(0, 1)], &["[[0,1],[1,7]]"]);
    assert_eq!((result.valid, result.error_types()), (Valid::False, vec!["unwritten-read"]));
    assert_eq!(
        explanations(&result),
        [
            "unwritten-read: operation 5 (process 0, 0.005 s) polled message 7 of key \"0\", which no client sent"
        ]
    );
}

#[test]
fn a_poll_may_list_nothing_as_null() {
    let result = sends_and_polls(&[(0, 1)], &["null", "[[0,1]]", "null"]);
    assert_eq!((result.valid, result.error_types()), (Valid::True, vec![]));
}

#[test]
fn a_poll_precedes_a_failed_operation_in_time() {
    let poll = [r#"0 invoke poll [["poll"]]"#, r#"0 ok poll [["poll",{}]]"#];
    let failed = [r#"0 invoke poll [["poll"]]"#, r#"0 fail poll [["poll"]]"#];
    assert_eq!(judged(&[poll, failed].concat()).valid, Valid::True);
    assert_eq!(judged(&[poll, [failed[0], r#"0 info poll [["poll"]]"#]].concat()).valid, Valid::True);
    assert_eq!(judged(&[&poll[..], &failed[..1]].concat()).error_types(), ["empty-transaction-graph"]);
    let early = judged(&[
        r#"0 invoke poll [["poll"]]"#,
        r#"0 ok poll [["poll",{"0":[[0,1]]}]]"#,
        r#"1 invoke send [["send","0",1]]"#,
        r#"1 fail send [["send","0",1]]"#,
    ]);
    assert!(early.error_types().contains(&"G1c-realtime"), "{:?}", early.error_types());
}

#[test]
fn the_worst_lag_is_from_the_loss_of_currency_to_the_poll() {
    let result = sends_and_polls(&THREE, &["[[0,1]]", "[[1,2],[2,3]]"]);
    let lag = result.worst_realtime_lag.expect("there are polls");
    // The poll that began at 8 ms reached only offset 0, but the log had grown beyond that offset at 5 ms.
    assert_eq!((lag.time_ns, lag.lag_ns), (8_000_000, 3_000_000));
}

#[test]
fn errors_of_operations_without_known_outcome_are_listed_once() {
    let op = |text: &str| Op::from_value(Value::from_json(text).unwrap(), 0).unwrap();
    let history = History::new(vec![
        op(r#"{"process":0,"type":"invoke","f":"poll","value":[["poll"]]}"#),
        op(r#"{"process":1,"type":"invoke","f":"poll","value":[["poll"]]}"#),
        op(r#"{"process":0,"type":"info","f":"poll","value":[["poll"]],"error":"net-timeout"}"#),
        op(r#"{"process":1,"type":"info","f":"poll","value":[["poll"]],"error":"net-timeout"}"#),
    ]);
    assert_eq!(check(&history.unwrap(), &Options::default()).info_txn_causes, [Value::from("net-timeout")]);
}

#[test]
fn of_many_errors_all_are_counted_and_the_worst_shown() {
    let mut lines = sends(&THREE);
    for round in 0..300 {
        let polled = if round % 2 == 0 { "[[2,3]]" } else { "[[0,1],[1,2],[2,3]]" };
        lines.push(r#"0 invoke poll [["poll"]]"#.to_owned());
        lines.push(format!(r#"0 ok poll [["poll",{{"0":{polled}}}]]"#));
    }
    let result = judged(&lines.iter().map(String::as_str).collect::<Vec<_>>());
    let json = serde_json::to_value(&result).unwrap();
    assert_eq!(json["nonmonotonic-poll"]["count"], 299);
    let shown = json["nonmonotonic-poll"]["errs"].as_array().unwrap();
    assert_eq!((shown.len(), shown[0]["delta"].as_i64()), (8, Some(-2)));
}
