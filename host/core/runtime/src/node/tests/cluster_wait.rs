//! Tests that a node sends nothing to peers or services until the cluster is up (spec §19.1).

use std::time::Duration;

use super::{Driven, INIT, INIT_OK, Timeouts, puppet, script};

/// The puppet's commands for `init`: send to a peer and to a client, read from a service, set a timer, and
/// call a peer.
const AT_START: &str = r#"{"do":"send","dest":"n2","body":"{\"to\":\"n2\"}"},
    {"do":"send","dest":"c9","body":"{\"to\":\"c9\"}"},
    {"do":"read","store":"seq-kv","key":"1","timeout_ms":1000},
    {"do":"set_timer","after_ms":400},
    {"do":"call","dest":"n2","body":"{\"ask\":1}","timeout_ms":300}"#;

/// Returns a node that has replied to `init`, and has sent only its message to a client.
#[track_caller]
fn started() -> Driven {
    let mut node = Driven::initialised(puppet(), Timeouts::default(), &[("do", AT_START)]);
    node.expect_sent("c9", r#"{"to":"c9"}"#);
    node.expect_silence();
    node
}

fn waiting_ms(time_ms: u64) -> Timeouts {
    Timeouts { cluster_wait: Duration::from_millis(time_ms), ..Timeouts::default() }
}

/// Expects the messages of [`AT_START`] that follow its two `send` commands.
#[track_caller]
fn expect_rest(node: &mut Driven) {
    node.expect_sent("seq-kv", r#"{"type":"read","key":1,"msg_id":1}"#);
    node.expect_told(r#"{"call":1}"#);
    node.expect_told(r#"{"timer":1}"#);
    node.expect_sent("n2", r#"{"ask":1,"msg_id":2}"#);
    node.expect_told(r#"{"call":2}"#);
}

#[track_caller]
fn expect_held(node: &mut Driven) {
    node.expect_sent("n2", r#"{"to":"n2"}"#);
    expect_rest(node);
}

/// Expects the timer and the timeouts of [`AT_START`], timed from the release of the held messages.
#[track_caller]
fn expect_alarms(node: &mut Driven) {
    node.pass_in_silence_ms(300);
    node.expect_told(r#"{"failed":2,"code":0,"text":"no answer from n2 in time"}"#);
    node.pass_in_silence_ms(100);
    node.expect_told(r#"{"fired":1}"#);
    node.pass_in_silence_ms(600);
    node.expect_told(r#"{"failed":1,"code":0,"text":"no answer from seq-kv in time"}"#);
    node.pass_ms(60_000);
    node.expect_silence();
}

#[test]
fn messages_from_init_are_held_until_the_first_message_arrives() {
    for (src, msg_id) in [("c1", None), ("n2", None), ("n2", Some(7))] {
        let mut node = started();
        node.pass_ms(9999);
        node.expect_silence();
        node.tell(src, msg_id, "");
        expect_held(&mut node);
        expect_alarms(&mut node);
    }
}

#[test]
fn a_reply_also_shows_that_the_cluster_is_up() {
    let mut node = started();
    node.pass_ms(2000);
    node.say(r#"{"src":"seq-kv","dest":"n1","body":{"type":"read_ok","value":5,"in_reply_to":1}}"#);
    expect_held(&mut node);
    node.expect_told(r#"{"answered":1,"body":"5"}"#);
}

#[test]
fn after_a_time_the_cluster_is_taken_to_be_up() {
    for time_ms in [10_000, 1500] {
        let mut node = Driven::initialised(puppet(), waiting_ms(time_ms), &[("do", AT_START)]);
        node.expect_sent("c9", r#"{"to":"c9"}"#);
        node.pass_in_silence_ms(time_ms);
        expect_held(&mut node);
        expect_alarms(&mut node);
    }
}

#[test]
fn a_node_that_is_alone_or_does_not_wait_sends_right_after_init_ok() {
    let alone = INIT.replace(r#"["n1","n2"]"#, r#"["n1"]"#);
    for (timeouts, init) in [(waiting_ms(0), INIT), (Timeouts::default(), &alone)] {
        let mut node = Driven::new(puppet(), timeouts, &[("do", AT_START)]);
        node.say(init);
        node.expect(INIT_OK);
        node.expect_sent("n2", r#"{"to":"n2"}"#);
        node.expect_sent("c9", r#"{"to":"c9"}"#);
        expect_rest(&mut node);
        expect_alarms(&mut node);
    }
}

#[test]
fn a_message_before_init_shows_that_the_cluster_is_up() {
    let mut node = Driven::new(puppet(), Timeouts::default(), &[("do", AT_START)]);
    node.tell("n2", None, r#"{"do":"send","dest":"n2","body":"{\"early\":1}"}"#);
    node.expect_silence();
    node.say(INIT);
    node.expect(INIT_OK);
    node.expect_sent("n2", r#"{"to":"n2"}"#);
    node.expect_sent("c9", r#"{"to":"c9"}"#);
    expect_rest(&mut node);
    node.expect_sent("n2", r#"{"early":1}"#);
    expect_alarms(&mut node);
}

#[test]
fn a_second_init_is_refused_and_does_not_end_the_hold() {
    let mut node = started();
    node.pass_ms(1000);
    node.say(INIT);
    node.expect_sent(
        "c0",
        r#"{"type":"error","code":14,"text":"this node is already initialised as n1","in_reply_to":1}"#,
    );
    node.pass_in_silence_ms(9000);
    expect_held(&mut node);
    expect_alarms(&mut node);
}

#[test]
fn an_init_that_was_malformed_changes_nothing() {
    let mut node = Driven::new(puppet(), Timeouts::default(), &[("do", AT_START)]);
    node.say(r#"{"src":"c0","dest":"n1","body":{"type":"init","node_id":7,"msg_id":9}}"#);
    let refusal = node.sent.pop_front().expect("a refusal").line;
    assert!(refusal.contains(r#""code":12"#) && refusal.contains(r#""in_reply_to":9"#), "{refusal}");
    node.pass_ms(60_000);
    node.say(INIT);
    node.expect(INIT_OK);
    node.expect_sent("c9", r#"{"to":"c9"}"#);
    node.pass_in_silence_ms(10_000);
    expect_held(&mut node);
}

#[test]
fn a_guest_that_dies_in_init_sends_nothing_else_and_one_that_dies_later_has_sent_what_was_held() {
    let both = r#"{"do":"send","dest":"n2","body":"{}"},{"do":"misdeed","name":"panic"}"#;
    let mut node = Driven::new(puppet(), Timeouts::default(), &[("do", both)]);
    node.try_say(INIT).unwrap_err();
    let last = node.sent.pop_front().expect("its last words").line;
    assert!(last.contains(r#""code":13"#) && last.contains(r#""dest":"c0""#), "{last}");
    node.expect_silence();

    let mut node = started();
    node.try_say(&script("c1", Some(5), both)).unwrap_err();
    expect_held(&mut node);
    let last = node.sent.pop_front().expect("its last words").line;
    assert!(last.contains(r#""code":13"#) && last.contains(r#""dest":"c1""#), "{last}");
    node.expect_silence();
}
