//! Tests that each cause of a missing reply gets its own diagnosis.

use super::*;
use crate::cluster::Pipe;

/// Diagnoses why n1 has not replied to c0's `init`, given the later messages as `(src, dest, body)`.
fn why(messages: &[(&str, &str, &str)], written: &Written) -> Cause {
    let mut journal = Journal::default();
    journal.send(0, "c0", "n1", r#"{"type":"init","msg_id":1}"#);
    journal.send(0, "c1", "n2", r#"{"type":"init","msg_id":1}"#);
    for (src, dest, body) in messages {
        journal.send(1, src, dest, body);
    }
    let nodes = ["n1", "n2"].map(str::to_owned);
    why_unanswered(&journal, Asked { node: "n1", client: "c0", nodes: &nodes }, written)
}

fn told(messages: &[(&str, &str, &str)]) -> String {
    why(messages, &Written { pipe: Some(Pipe::default()), ..Written::default() }).to_string()
}

#[test]
fn a_wrong_in_reply_to_is_reported_with_its_value() {
    for (in_reply_to, expected) in [
        (r#","InReplyTo":1"#, "it sent a message with `InReplyTo` instead of `in_reply_to`: "),
        ("", "it sent a message without `in_reply_to`: "),
        (r#","in_reply_to":null"#, "it sent a message whose `in_reply_to` is null; it must be 1: "),
        (
            r#","in_reply_to":"1""#,
            r#"it sent a message whose `in_reply_to` is "1", which is a string; it must be 1: "#,
        ),
        (r#","in_reply_to":17"#, "it sent a message whose `in_reply_to` is 17; it must be 1: "),
        (
            r#","in_reply_to":1.0"#,
            "it sent a message whose `in_reply_to` is 1.0, which is not an integer; it must be 1: ",
        ),
        (
            r#","in_reply_to":[1]"#,
            "it sent a message whose `in_reply_to` is [1], which is not a number; it must be 1: ",
        ),
    ] {
        let body = format!(r#"{{"type":"init_ok"{in_reply_to}}}"#);
        assert_eq!(told(&[("n1", "c0", &body)]), format!("{expected}{body}"));
    }
}

#[test]
fn a_misaddressed_reply_is_distinguished_from_a_message_to_a_peer() {
    let ok = r#"{"type":"init_ok","in_reply_to":1}"#;
    assert_eq!(
        told(&[("n1", "n2", r#"{"type":"hello"}"#), ("n1", "n1", ok)]),
        format!(r#"it sent its reply to "n1" instead of the requester "c0": {ok}"#)
    );
    assert_eq!(
        told(&[("n1", "n2", r#"{"type":"hello"}"#), ("n2", "c1", ok)]),
        r#"it sent a message to "n2" and none to the requester "c0": {"type":"hello"}"#
    );
    assert_eq!(
        told(&[("echo", "c", ok)]),
        format!(r#"it sent a message from "echo", which does not exist, instead of "n1": {ok}"#)
    );
}

#[test]
fn a_node_is_not_blamed_for_the_message_of_another() {
    let (foreign, own) = (("n2", "c0", r#"{"type":"init_ok"}"#), ("n1", "c0", r#"{"in_reply_to":7}"#));
    assert_eq!(told(&[foreign]), "it wrote nothing to standard output");
    let written = Written { pipe: Some(Pipe { bytes: 60, ..Pipe::default() }), ..Written::default() };
    assert!(matches!(why(&[foreign, own], &written), Cause::OtherInReplyTo(..)));
    assert!(matches!(why(&[foreign], &written), Cause::NoInReplyTo(_)), "it may have used the wrong name");
}

#[test]
fn a_reply_that_another_client_awaits_is_not_misaddressed() {
    let ok = r#"{"type":"init_ok","in_reply_to":1}"#;
    let (request, reply) = (("c2", "n1", r#"{"type":"init","msg_id":1}"#), ("n1", "c2", ok));
    assert_eq!(told(&[request, reply]), "it replied to other requests, but not to `init`");
    assert!(told(&[request, reply, reply]).starts_with(r#"it sent its reply to "c2" instead of"#));
}

#[test]
fn a_reply_to_the_call_of_a_peer_is_not_misaddressed() {
    let reply = ("n1", "n2", r#"{"type":"init_ok","in_reply_to":5}"#);
    let is_blamed = |call| told(&[("n2", "n1", call), reply]).contains("instead of the requester");
    let calls = [r#"{"type":"init","msg_id":5}"#, r#"{"type":"init","msg_id":6}"#];
    assert_eq!(calls.map(is_blamed), [false, true]);
}

#[test]
fn a_reply_with_unswapped_src_and_dest_is_reported() {
    for body in [r#"{"type":"init_ok","in_reply_to":1}"#, r#"{"type":"init","msg_id":1}"#] {
        assert_eq!(
            told(&[("c0", "n1", body)]),
            format!(r#"it sent a message from "c0" to "n1", in the same direction as the request: {body}"#)
        );
    }
}

#[test]
fn a_node_that_answers_everybody_else_is_not_blamed_for_these_answers() {
    let ok = r#"{"type":"echo_ok","in_reply_to":1}"#;
    assert_eq!(told(&[("n1", "c7", ok)]), "it replied to other requests, but not to `init`");
}

#[test]
fn unrelated_messages_of_other_nodes_are_ignored() {
    let ok = r#"{"type":"init_ok","in_reply_to":1}"#;
    assert_eq!(told(&[("n2", "c1", ok), ("n2", "n1", "{}")]), "it wrote nothing to standard output");
    assert_eq!(why(&[], &Written::default()), Cause::Nothing(false, "init".to_owned()));
    assert_eq!(why(&[("n1", "c0", "{}")], &Written::default()).message(), Some(2));
}

#[test]
fn a_missing_newline_takes_precedence_over_invalid_lines() {
    let junk = Some(("starting".to_owned(), "not JSON".to_owned()));
    let partial = Some(Partial { bytes: 300, begin: "x".repeat(300) });
    let pipe = Pipe { bytes: 310, partial, junk };
    let written = Written { pipe: Some(pipe.clone()), ..Written::default() };
    let spelt = Partial { bytes: 4, begin: r"{}\n".to_owned() };
    assert!(spelt.to_string().contains("is a backslash and an n"));
    let text = why(&[], &written).to_string();
    assert_eq!(text, format!("it wrote 300 bytes without a newline: {}…", "x".repeat(200)));
    let written = Written { pipe: Some(Pipe { partial: None, ..pipe }), ..Written::default() };
    assert_eq!(why(&[], &written).to_string(), "a line of its output is not a message: not JSON: starting");
}
