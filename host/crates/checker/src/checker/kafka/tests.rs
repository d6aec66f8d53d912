//! Tests each anomaly with a history that has it, and with a similar history that is valid.

mod limits;

use super::super::verdict::Explain;
use super::*;
use crate::history::Op;
use crate::history::written;

fn judged(lines: &[&str]) -> KafkaResult {
    check(&written(lines), &Options::default())
}

fn with_ww_deps(lines: &[&str]) -> KafkaResult {
    check(&written(lines), &Options { ww_deps: true })
}

/// The records of one successful send per `(offset, value)` pair. Process 1 sends them to key 0, one after the other.
fn sends(placed: &[(i64, i64)]) -> Vec<String> {
    let lines = placed.iter().flat_map(|(offset, value)| {
        [
            format!(r#"1 invoke send [["send","0",{value}]]"#),
            format!(r#"1 ok send [["send","0",[{offset},{value}]]]"#),
        ]
    });
    lines.collect()
}

/// Checks a history of `sends(placed)`, followed by process 0 polling key 0 once for each result in `polls`.
fn sends_and_polls(placed: &[(i64, i64)], polls: &[&str]) -> KafkaResult {
    let mut lines = vec![r#"0 invoke assign ["0"]"#.to_owned(), r#"0 ok assign ["0"]"#.to_owned()];
    lines.extend(sends(placed));
    for polled in polls {
        lines.push(r#"0 invoke poll [["poll"]]"#.to_owned());
        lines.push(format!(r#"0 ok poll [["poll",{{"0":{polled}}}]]"#));
    }
    judged(&lines.iter().map(String::as_str).collect::<Vec<_>>())
}

const THREE: [(i64, i64); 3] = [(0, 1), (1, 2), (2, 3)];

fn explanations(result: &KafkaResult) -> Vec<&str> {
    result.violations().iter().map(|finding| &*finding.text).collect()
}

#[test]
fn logs_read_step_by_step_are_valid() {
    let result = sends_and_polls(&THREE, &["[[0,1]]", "[[1,2],[2,3]]", "[]"]);
    assert_eq!((result.valid, result.error_types()), (Valid::True, vec![]));
}

#[test]
fn gaps_between_offsets_are_no_skips_and_cost_nothing() {
    let far = 1 << 60;
    let polled = format!("[[7,1],[{far},2]]");
    let result = sends_and_polls(&[(7, 1), (far, 2)], &[&polled]);
    assert_eq!((result.valid, result.error_types()), (Valid::True, vec![]));
}

#[test]
fn a_message_left_out_of_all_polls_is_lost() {
    let result = sends_and_polls(&[(0, 1), (1, 2)], &["[[1,2]]"]);
    assert_eq!((result.valid, result.error_types()), (Valid::False, vec!["lost-write", "unseen"]));
    assert_eq!(
        explanations(&result),
        [
            "lost-write: no poll returned message 1 of key \"0\", which operation 3 (process 1, 0.003 s) sent, \
             though operation 7 (process 0, 0.007 s) returned a later one",
            "unseen: no successful poll returned these messages: 1 of key \"0\"",
        ]
    );
}

#[test]
fn a_send_of_unknown_outcome_that_nobody_saw_is_not_lost() {
    let result = judged(&[
        r#"0 invoke send [["send","0",1]]"#,
        r#"0 info send [["send","0",[0,1]]]"#,
        r#"1 invoke send [["send","0",2]]"#,
        r#"1 ok send [["send","0",[1,2]]]"#,
        r#"2 invoke poll [["poll"]]"#,
        r#"2 ok poll [["poll",{"0":[[1,2]]}]]"#,
    ]);
    assert_eq!((result.valid, result.error_types()), (Valid::True, vec![]));
}

#[test]
fn a_transaction_of_unknown_outcome_is_lost_if_a_part_of_it_was_seen() {
    let result = judged(&[
        r#"0 invoke txn [["send","0",1],["send","1",1]]"#,
        r#"0 info txn [["send","0",[0,1]],["send","1",[0,1]]]"#,
        r#"1 invoke send [["send","0",2]]"#,
        r#"1 ok send [["send","0",[1,2]]]"#,
        r#"2 invoke poll [["poll"]]"#,
        r#"2 ok poll [["poll",{"0":[[1,2]],"1":[[0,1]]}]]"#,
        r#"2 invoke poll [["poll"]]"#,
        r#"2 ok poll [["poll",{}]]"#,
    ]);
    assert_eq!(result.error_types(), ["lost-write"]);
}

#[test]
fn the_end_of_a_log_may_be_read_late_but_not_never() {
    let result = sends_and_polls(&[(0, 1), (1, 2)], &["[[0,1]]"]);
    assert_eq!(result.error_types(), ["unseen"]);
    let unseen = result.unseen.expect("a message is unseen");
    assert_eq!((unseen.time_ns, unseen.messages.len()), (7_000_000, 1));
}

#[test]
fn a_poll_that_leaves_messages_out_is_a_skip() {
    let result = sends_and_polls(&THREE, &["[[0,1]]", "[[2,3]]"]);
    assert_eq!(result.error_types(), ["lost-write", "poll-skip", "unseen"]);
    let json = serde_json::to_value(&result).unwrap();
    assert_eq!(json["poll-skip"]["count"], 1);
    assert_eq!(json["poll-skip"]["errs"][0]["ops"], serde_json::json!([9, 11]));
    assert_eq!(json["poll-skip"]["errs"][0]["skipped"], serde_json::json!([2]));
    assert_eq!(json["poll-skip"]["errs"][0]["delta"], 2);
    let finding = result.violations().iter().find(|finding| finding.kind == Anomaly::PollSkip).unwrap();
    assert_eq!(json.pointer(finding.evidence.as_ref().unwrap()), Some(&json["poll-skip"]["errs"][0]));
}

#[test]
fn a_client_may_begin_anywhere_after_it_was_assigned_other_keys_in_between() {
    let polled = |returned: &'static str| [r#"0 invoke poll [["poll"]]"#, returned];
    let beginning = sends(&THREE);
    let mut lines: Vec<&str> = beginning.iter().map(String::as_str).collect();
    lines.extend(polled(r#"0 ok poll [["poll",{"0":[[0,1],[1,2],[2,3]]}]]"#));
    let again = polled(r#"0 ok poll [["poll",{"0":[[0,1]]}]]"#);
    let kept = [&lines[..], &[r#"0 invoke assign ["0","1"]"#, r#"0 ok assign ["0","1"]"#], &again].concat();
    let failed = [&lines[..], &[r#"0 invoke assign ["1"]"#, r#"0 fail assign ["1"]"#], &again].concat();
    let changed = [&lines[..], &[r#"0 invoke assign ["1"]"#, r#"0 ok assign ["1"]"#], &again].concat();
    assert_eq!(judged(&kept).error_types(), ["nonmonotonic-poll"]);
    assert_eq!(judged(&failed).error_types(), ["nonmonotonic-poll"]);
    assert_eq!(judged(&changed).error_types(), [""; 0]);
}

#[test]
fn another_client_may_read_a_log_again() {
    let mut lines = sends(&[(0, 1)]);
    for process in [0, 2] {
        lines.push(format!(r#"{process} invoke poll [["poll"]]"#));
        lines.push(format!(r#"{process} ok poll [["poll",{{"0":[[0,1]]}}]]"#));
    }
    assert_eq!(judged(&lines.iter().map(String::as_str).collect::<Vec<_>>()).valid, Valid::True);
}

#[test]
fn a_poll_that_goes_back_is_not_monotonic() {
    let result = sends_and_polls(&THREE, &["[[0,1],[1,2],[2,3]]", "[[1,2],[2,3]]"]);
    assert_eq!(result.error_types(), ["nonmonotonic-poll"]);
    assert_eq!(
        explanations(&result),
        ["nonmonotonic-poll: operation 11 (process 0, 0.011 s) polled key \"0\" starting at message 2, \
         though operation 9 (process 0, 0.009 s) had already reached 3"]
    );
}

#[test]
fn an_empty_poll_makes_a_client_forget_where_it_was() {
    let result = sends_and_polls(&THREE, &["[[0,1],[1,2],[2,3]]", "[]", "[[0,1]]"]);
    assert_eq!((result.valid, result.error_types()), (Valid::True, vec![]));
}

#[test]
fn a_poll_whose_commit_was_refused_is_not_where_a_client_left_off() {
    let mut lines = sends(&THREE);
    lines.extend([r#"0 invoke poll [["poll"]]"#, r#"0 ok poll [["poll",{"0":[[0,1]]}]]"#].map(str::to_owned));
    lines.extend(
        [r#"0 invoke poll [["poll"]]"#, r#"0 fail poll [["poll",{"0":[[1,2]]}]]"#].map(str::to_owned),
    );
    lines.extend(
        [r#"0 invoke poll [["poll"]]"#, r#"0 ok poll [["poll",{"0":[[1,2],[2,3]]}]]"#].map(str::to_owned),
    );
    let result = judged(&lines.iter().map(String::as_str).collect::<Vec<_>>());
    assert_eq!((result.valid, result.error_types()), (Valid::True, vec![]));
}

#[test]
fn one_poll_must_not_skip_repeat_or_go_back() {
    let skip = sends_and_polls(&THREE, &["[[0,1],[2,3]]", "[]", "[[1,2]]"]);
    let repeat = sends_and_polls(&THREE, &["[[0,1],[0,1],[1,2],[2,3]]"]);
    let back = sends_and_polls(&[(0, 1), (1, 2)], &["[[1,2],[0,1]]"]);
    assert_eq!(skip.error_types(), ["int-poll-skip"]);
    assert_eq!(repeat.error_types(), ["int-nonmonotonic-poll"]);
    assert_eq!(back.error_types(), ["int-nonmonotonic-poll"]);
    assert!(explanations(&skip)[0].ends_with("polled message 3 of key \"0\" right after 1, skipping 2"));
    assert!(explanations(&repeat)[0].ends_with("polled message 1 of key \"0\" twice in a row"));
    assert!(
        explanations(&back)[0]
            .ends_with("polled message 1 of key \"0\" after 2, which comes later in the log")
    );
}

#[test]
fn sends_of_one_client_must_lie_in_order() {
    let result = sends_and_polls(&[(5, 1), (3, 2)], &["[[3,2],[5,1]]"]);
    assert_eq!((result.valid, result.error_types()), (Valid::False, vec!["nonmonotonic-send"]));
    let of_two_clients = judged(&[
        r#"0 invoke send [["send","0",1]]"#,
        r#"1 invoke send [["send","0",2]]"#,
        r#"0 ok send [["send","0",[5,1]]]"#,
        r#"1 ok send [["send","0",[3,2]]]"#,
        r#"2 invoke poll [["poll"]]"#,
        r#"2 ok poll [["poll",{"0":[[3,2],[5,1]]}]]"#,
    ]);
    assert_eq!(of_two_clients.valid, Valid::True);
}

#[test]
fn sends_of_one_transaction_may_interleave_but_not_change_places() {
    let txn = |first, second| {
        let txn = format!(r#"0 ok txn [["send","0",[{first},1]],["send","0",[{second},2]]]"#);
        judged(&[
            r#"0 invoke txn [["send","0",1],["send","0",2]]"#,
            r#"1 invoke send [["send","0",3]]"#,
            &txn,
            r#"1 ok send [["send","0",[1,3]]]"#,
            r#"2 invoke poll [["poll"]]"#,
            match first < second {
                true => r#"2 ok poll [["poll",{"0":[[0,1],[1,3],[2,2]]}]]"#,
                false => r#"2 ok poll [["poll",{"0":[[0,2],[1,3],[2,1]]}]]"#,
            },
        ])
    };
    assert_eq!((txn(0, 2).valid, txn(0, 2).error_types()), (Valid::True, vec!["int-send-skip"]));
    assert_eq!((txn(2, 0).valid, txn(2, 0).error_types()), (Valid::False, vec!["int-nonmonotonic-send"]));
}

#[test]
fn one_message_must_not_be_at_two_offsets() {
    let result = sends_and_polls(&[(0, 1)], &["[[3,1]]"]);
    assert_eq!((result.valid, result.error_types()), (Valid::False, vec!["duplicate"]));
    let [told] = &explanations(&result)[..] else { panic!("one finding") };
    assert!(
        told.starts_with("duplicate: message 1 of key \"0\" is at 2 offsets: 0, 3; operation "),
        "{told}"
    );
    assert!(told.contains(" sent it and got offset 0, ") && told.ends_with(" polled it at 3"), "{told}");
}

#[test]
fn equal_messages_of_different_keys_are_different_messages() {
    let result = judged(&[
        r#"0 invoke txn [["send","0",1],["send","1",1]]"#,
        r#"0 ok txn [["send","0",[0,1]],["send","1",[5,1]]]"#,
        r#"2 invoke poll [["poll"]]"#,
        r#"2 ok poll [["poll",{"0":[[0,1]],"1":[[5,1]]}]]"#,
    ]);
    assert_eq!((result.valid, result.error_types()), (Valid::True, vec![]));
}

#[test]
fn a_lost_message_names_the_send_that_took_its_offset() {
    let result = sends_and_polls(&[(0, 1), (0, 2)], &["[[0,2]]"]);
    let first = &result.violations()[0];
    assert_eq!(first.kind, Anomaly::LostWrite);
    assert!(
        first.details[0].starts_with("offset 0 of key \"0\" holds 2 different messages: 1, 2"),
        "{first:?}"
    );
    assert!(sends_and_polls(&[(0, 1), (1, 2)], &["[[1,2]]"]).violations()[0].details.is_empty());
}

#[test]
fn one_offset_must_not_hold_two_messages() {
    let result = sends_and_polls(&[(0, 1), (0, 2)], &["[[0,1]]"]);
    assert_eq!(result.error_types(), ["inconsistent-offsets", "lost-write", "unseen"]);
    let text = explanations(&result).into_iter().find(|text| text.starts_with("inconsistent")).unwrap();
    assert!(text.contains("offset 0 of key \"0\" holds 2 different messages: 1, 2; operation 3 "), "{text}");
    assert!(text.contains(" sent 1, operation 5 ") && text.ends_with(" sent 2"), "{text}");
}

#[test]
fn a_failed_send_must_not_be_polled() {
    let lines = |polled| {
        judged(&[
            r#"0 invoke send [["send","0",1]]"#,
            r#"0 fail send [["send","0",1]]"#,
            r#"1 invoke send [["send","0",2]]"#,
            r#"1 ok send [["send","0",[1,2]]]"#,
            r#"2 invoke poll [["poll"]]"#,
            polled,
        ])
    };
    let seen = lines(r#"2 ok poll [["poll",{"0":[[0,1],[1,2]]}]]"#);
    assert_eq!((seen.valid, seen.error_types()), (Valid::False, vec!["G1a"]));
    assert_eq!(lines(r#"2 ok poll [["poll",{"0":[[1,2]]}]]"#).valid, Valid::True);
}

#[test]
fn a_transaction_must_not_poll_its_own_sends() {
    let lines = |polled| {
        judged(&[
            r#"0 invoke send [["send","0",1]]"#,
            r#"0 ok send [["send","0",[0,1]]]"#,
            r#"1 invoke txn [["send","0",2],["poll"]]"#,
            polled,
            r#"2 invoke poll [["poll"]]"#,
            r#"2 ok poll [["poll",{"0":[[0,1],[1,2]]}]]"#,
        ])
    };
    let own = lines(r#"1 ok txn [["send","0",[1,2]],["poll",{"0":[[0,1],[1,2]]}]]"#);
    let other = lines(r#"1 ok txn [["send","0",[1,2]],["poll",{"0":[[0,1]]}]]"#);
    assert_eq!((own.valid, own.error_types()), (Valid::False, vec!["precommitted-read"]));
    assert_eq!(other.valid, Valid::True);
}

#[test]
fn a_poll_must_not_return_what_is_sent_after_it() {
    let before = judged(&[
        r#"0 invoke poll [["poll"]]"#,
        r#"0 ok poll [["poll",{"0":[[0,1]]}]]"#,
        r#"1 invoke send [["send","0",1]]"#,
        r#"1 ok send [["send","0",[0,1]]]"#,
    ]);
    assert_eq!(
        (before.valid, before.error_types()),
        (Valid::False, vec!["G1c-realtime", "strong-PL-2-cycle-exists"])
    );
    assert!(explanations(&before)[0].contains(
        "operation 3 (process 1, 0.003 s) sent message 1 of key \"0\", which operation 1 (process 0, 0.001 s) polled"
    ));
    assert!(explanations(&before)[0].contains(
        "operation 1 (process 0, 0.001 s) completed before operation 3 (process 1, 0.003 s) began"
    ));
    let during = judged(&[
        r#"1 invoke send [["send","0",1]]"#,
        r#"0 invoke poll [["poll"]]"#,
        r#"0 ok poll [["poll",{"0":[[0,1]]}]]"#,
        r#"1 ok send [["send","0",[0,1]]]"#,
    ]);
    assert_eq!(during.valid, Valid::True);
}

#[test]
fn transactions_that_poll_each_others_sends_are_a_cycle() {
    let result = judged(&[
        r#"0 invoke txn [["send","0",1],["poll"]]"#,
        r#"1 invoke txn [["send","1",1],["poll"]]"#,
        r#"0 ok txn [["send","0",[0,1]],["poll",{"1":[[0,1]]}]]"#,
        r#"1 ok txn [["send","1",[0,1]],["poll",{"0":[[0,1]]}]]"#,
    ]);
    assert_eq!((result.valid, result.error_types()), (Valid::False, vec!["G1c", "PL-2-cycle-exists"]));
}

#[test]
fn interleaved_transactions_are_a_cycle_of_writes_which_is_allowed() {
    let lines = [
        r#"0 invoke txn [["send","0",1],["send","0",3]]"#,
        r#"1 invoke send [["send","0",2]]"#,
        r#"0 ok txn [["send","0",[0,1]],["send","0",[2,3]]]"#,
        r#"1 ok send [["send","0",[1,2]]]"#,
        r#"2 invoke poll [["poll"]]"#,
        r#"2 ok poll [["poll",{"0":[[0,1],[1,2],[2,3]]}]]"#,
    ];
    let result = with_ww_deps(&lines);
    assert_eq!((result.valid, result.bad_error_types()), (Valid::True, vec![]));
    assert_eq!(result.error_types(), ["G0", "PL-1-cycle-exists", "int-send-skip"]);
    assert_eq!(judged(&lines).error_types(), ["int-send-skip"]);
}
