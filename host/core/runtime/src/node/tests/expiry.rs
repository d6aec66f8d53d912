//! Tests that a client's request expires when the client has stopped waiting for it (spec §19.2).

use std::time::Duration;

use super::{Driven, Timeouts, old_guest, puppet, script};

/// A puppet command that replies to the first request after `init`.
const REPLY: &str = r#"{"do":"reply","request":2,"body":"{\"type\":\"late\"}"}"#;

const LATE: &str = r#"{"type":"late","in_reply_to":5}"#;

fn with_request_timeout(time_ms: u64) -> Driven {
    let timeouts = Timeouts { request_timeout: Duration::from_millis(time_ms), ..Timeouts::default() };
    Driven::initialised(puppet(), timeouts, &[])
}

#[test]
fn a_client_request_expires_and_a_late_reply_is_dropped_with_a_warning() {
    for (mut node, time_ms) in [(Driven::puppet(), 4900), (with_request_timeout(300), 300)] {
        node.tell("c1", Some(5), "");
        node.pass_in_silence_ms(time_ms);
        node.expect_told(r#"{"expired":2}"#);
        node.pass_ms(60_000);
        node.script(REPLY);
        node.expect_silence();
        let warning = "n1 WARN host: dropped a reply sent after --request-timeout: {\"type\":\"late\"}\n";
        assert!(node.log().ends_with(warning), "{}", node.log());
    }
}

#[test]
fn only_a_few_of_many_late_replies_are_logged() {
    let mut node = Driven::puppet();
    for number in 2..102 {
        node.tell("c1", Some(number), "");
    }
    node.pass_ms(4900);
    for request in 2..102 {
        node.script(&REPLY.replace('2', &request.to_string()));
    }
    let told = node.log().matches("a reply sent after --request-timeout").count();
    assert_eq!(told, 7, "1, 2, 4, 8, 16, 32, 64: {}", node.log());
}

#[test]
fn a_request_with_a_timely_reply_does_not_expire() {
    let mut node = Driven::puppet();
    node.tell("c1", Some(5), "");
    node.pass_ms(4899);
    node.script(REPLY);
    node.expect_sent("c1", LATE);
    node.pass_ms(60_000);
    node.expect_silence();
}

#[test]
fn a_request_never_expires_if_it_is_from_a_peer_or_the_timeout_is_zero() {
    for (mut node, src) in [(Driven::puppet(), "n2"), (with_request_timeout(0), "c1")] {
        node.tell(src, Some(5), "");
        node.pass_ms(3_600_000);
        node.script(REPLY);
        node.expect_sent(src, LATE);
        node.expect_silence();
    }
}

#[test]
fn requests_expire_in_order_at_their_own_deadlines() {
    let mut node = Driven::puppet();
    for (src, number) in [("n2", 1), ("c1", 2), ("c1", 3)] {
        node.tell(src, Some(number), "");
    }
    node.pass_ms(100);
    for (src, number) in [("c1", 4), ("n2", 5)] {
        node.tell(src, Some(number), "");
    }
    node.pass_in_silence_ms(4800);
    node.expect_told(r#"{"expired":3}"#);
    node.expect_told(r#"{"expired":4}"#);
    node.pass_in_silence_ms(100);
    node.expect_told(r#"{"expired":5}"#);
    node.pass_ms(60_000);
    node.expect_silence();
}

#[test]
fn a_crash_fails_only_the_requests_that_have_not_expired() {
    let mut node = Driven::puppet();
    node.tell("c1", Some(5), "");
    node.pass_ms(4900);
    node.expect_told(r#"{"expired":2}"#);
    let trap = node.try_say(&script("c1", Some(6), r#"{"do":"misdeed","name":"panic"}"#)).unwrap_err();
    assert!(trap.reason.ends_with(": on purpose"), "{trap}");
    let text = serde_json::to_string(&trap.reason).unwrap();
    node.expect_sent("c1", &format!(r#"{{"type":"error","code":13,"text":{text},"in_reply_to":6}}"#));
    node.expect_silence();
}

#[test]
fn a_guest_built_for_0_1_0_runs_without_expiry_events() {
    let mut node = Driven::initialised(&old_guest(), Timeouts::default(), &[]);
    node.say(r#"{"src":"c1","dest":"n1","body":{"type":"any","msg_id":5}}"#);
    node.expect_sent("c1", r#"{"type":"old_ok","in_reply_to":5}"#);
    node.say(r#"{"src":"c1","dest":"n1","body":{"type":"no answer","msg_id":5}}"#);
    node.pass_ms(60_000);
    node.expect_silence();
}
