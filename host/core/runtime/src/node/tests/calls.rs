//! Tests of calls, timers, key-value operations and the timestamp oracle.

use super::{Driven, answer, answered};

#[test]
fn a_call_is_numbered_and_its_answer_comes_back_as_it_was_sent() {
    let mut node = Driven::puppet();
    node.script(r#"{"do":"call","dest":"n2","body":"{\"type\":\"ask\",\"msg_id\":77}","timeout_ms":60000}"#);
    node.expect_sent("n2", r#"{"type":"ask","msg_id":1}"#);
    node.expect_told(r#"{"call":1}"#);
    node.say(&answer(1, r#""type":"told","x":1.0"#));
    node.expect_told(&answered(1, r#"{"type":"told","x":1.0,"in_reply_to":1}"#));
}

#[test]
fn errors_arrive_with_their_code_and_text_custom_ones_too() {
    let mut node = Driven::puppet();
    let errors = [
        (r#""code":11,"text":"not now""#, r#""code":11,"text":"not now""#),
        (r#""code":1001,"text":"mine","more":1"#, r#""code":1001,"text":"mine""#),
        (r#""code":30"#, r#""code":30,"text":"""#),
        (r#""text":"no code""#, r#""code":13,"text":"no code""#),
    ];
    for (number, (sent, told)) in (1..).zip(errors) {
        node.script(r#"{"do":"call","dest":"n2","body":"{}","timeout_ms":60000}"#);
        node.expect_sent("n2", &format!(r#"{{"msg_id":{number}}}"#));
        node.expect_told(&format!(r#"{{"call":{number}}}"#));
        node.say(&answer(number, &format!(r#""type":"error",{sent}"#)));
        node.expect_told(&format!(r#"{{"failed":{number},{told}}}"#));
    }
}

#[test]
fn a_call_without_an_answer_times_out_and_a_late_answer_is_dropped() {
    let mut node = Driven::puppet();
    node.script(r#"{"do":"call","dest":"n2","body":"{}","timeout_ms":20}"#);
    node.expect_sent("n2", r#"{"msg_id":1}"#);
    node.expect_told(r#"{"call":1}"#);
    node.pass_in_silence_ms(20);
    node.expect_told(r#"{"failed":1,"code":0,"text":"no answer from n2 in time"}"#);
    node.say(&answer(1, r#""a":1"#));
    node.expect_silence();
    assert_eq!(node.log(), "n1 DEBUG host: dropped a late or unexpected reply from n2: in_reply_to 1\n");
}

#[test]
fn a_duplicate_reply_to_a_call_is_dropped() {
    let mut node = Driven::puppet();
    node.script(r#"{"do":"call","dest":"n2","body":"{}","timeout_ms":60000}"#);
    node.expect_sent("n2", r#"{"msg_id":1}"#);
    node.expect_told(r#"{"call":1}"#);
    node.say(&answer(1, r#""a":1"#));
    node.say(&answer(1, r#""a":2"#));
    node.expect_told(&answered(1, r#"{"a":1,"in_reply_to":1}"#));
    node.pass_ms(60_000);
    node.expect_silence();
}

#[test]
fn timers_fire_in_order_unless_cancelled() {
    let mut node = Driven::puppet();
    node.script(
        r#"{"do":"set_timer","after_ms":60},{"do":"set_timer","after_ms":20},{"do":"set_timer","after_ms":40},
           {"do":"cancel_timer","timer":3},{"do":"cancel_timer","timer":99}"#,
    );
    for timer in 1..=3 {
        node.expect_told(&format!(r#"{{"timer":{timer}}}"#));
    }
    node.pass_in_silence_ms(20);
    node.expect_told(r#"{"fired":2}"#);
    node.pass_in_silence_ms(40);
    node.expect_told(r#"{"fired":1}"#);
    node.pass_ms(60_000);
    node.expect_silence();
}

#[test]
fn key_value_operations_use_the_protocol_of_the_services() {
    let mut node = Driven::puppet();
    let operations = [
        (
            r#"{"do":"read","store":"seq-kv","key":"\"x\"","timeout_ms":60000}"#,
            ("seq-kv", r#"{"type":"read","key":"x","msg_id":1}"#),
            r#""type":"read_ok","value":{"b":1.0}"#,
            r#"{"answered":1,"body":"{\"b\":1.0}"}"#,
        ),
        (
            r#"{"do":"write","store":"lww-kv","key":"1","value":"[2, 3]","timeout_ms":60000}"#,
            ("lww-kv", r#"{"type":"write","key":1,"value":[2, 3],"msg_id":2}"#),
            r#""type":"write_ok""#,
            r#"{"answered":2,"body":"null"}"#,
        ),
        (
            r#"{"do":"cas","store":"lin-kv","key":"[]","from":"0","to":"1","create":false,"timeout_ms":60000}"#,
            ("lin-kv", r#"{"type":"cas","key":[],"from":0,"to":1,"msg_id":3}"#),
            r#""type":"error","code":22,"text":"current value 4 is not 0""#,
            r#"{"failed":3,"code":22,"text":"current value 4 is not 0"}"#,
        ),
        (
            r#"{"do":"cas","store":"lin-kv","key":"null","from":"0","to":"1","create":true,"timeout_ms":60000}"#,
            ("lin-kv", r#"{"type":"cas","key":null,"from":0,"to":1,"create_if_not_exists":true,"msg_id":4}"#),
            r#""type":"cas_ok""#,
            r#"{"answered":4,"body":"null"}"#,
        ),
        (
            r#"{"do":"timestamp","timeout_ms":60000}"#,
            ("lin-tso", r#"{"type":"ts","msg_id":5}"#),
            r#""type":"ts_ok","ts":41"#,
            r#"{"answered":5,"body":"41"}"#,
        ),
        (
            r#"{"do":"read","store":"lin-kv","key":"1","timeout_ms":60000}"#,
            ("lin-kv", r#"{"type":"read","key":1,"msg_id":6}"#),
            r#""type":"nonsense""#,
            r#"{"failed":6,"code":13,"text":"expected read_ok from the service, got {\"type\":\"nonsense\",\"in_reply_to\":6}"}"#,
        ),
    ];
    for (call, (command, (service, request), fields, told)) in (1..).zip(operations) {
        node.script(command);
        node.expect_sent(service, request);
        node.expect_told(&format!(r#"{{"call":{call}}}"#));
        node.say(&answer(call, fields));
        node.expect_told(told);
    }
}

#[test]
fn a_guest_can_reply_in_a_later_event_but_only_once() {
    let mut node = Driven::puppet();
    node.tell("c1", Some(5), "");
    // This request has the ID 2, because `init` was request 1.
    node.script(
        r#"{"do":"reply","request":2,"body":"{\"type\":\"late_ok\"}"},{"do":"reply","request":2,"body":"{\"type\":\"again\"}"}"#,
    );
    node.expect_sent("c1", r#"{"type":"late_ok","in_reply_to":5}"#);
    node.expect_silence();
    assert_eq!(
        node.log(),
        "n1 WARN host: dropped a second reply to the same request: {\"type\":\"again\"}\n"
    );
}

#[test]
fn a_failure_becomes_an_error_body() {
    let mut node = Driven::puppet();
    node.tell("c1", Some(5), r#"{"do":"fail","code":1000,"text":"say \"why\"\n"}"#);
    node.expect_sent("c1", r#"{"type":"error","code":1000,"text":"say \"why\"\n","in_reply_to":5}"#);
}
