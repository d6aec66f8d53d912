//! What a guest shows of its state, and what it asserts.

use serde_json::json;

use super::{Driven, INIT, Timeouts, old_guest, puppet};

#[test]
fn a_state_is_shown_as_the_guest_writes_it() {
    let mut node = Driven::new(puppet(), Timeouts::default(), &[]);
    assert_eq!(node.node.inspect().unwrap(), None, "there is none before init");
    node.say(INIT);
    node.script(r#"{"do":"show","state":"{\"role\": \"leader\"}"}"#);
    assert_eq!(node.node.inspect().unwrap().as_deref(), Some(r#"{"role": "leader"}"#));
    node.script(r#"{"do":"show","state":"null"}"#);
    assert_eq!(node.node.inspect().unwrap(), None);
}

#[test]
fn a_guest_of_an_older_contract_shows_nothing() {
    let mut node = Driven::initialised(&old_guest(), Timeouts::default(), &[]);
    assert_eq!(node.node.inspect().unwrap(), None);
}

#[test]
fn a_guest_that_acts_while_it_shows_its_state_is_at_fault() {
    for (deed, fault) in [
        (json!({"do": "send", "dest": "n2", "body": "{}"}), "sent a message"),
        (json!({"do": "call", "dest": "n2", "body": "{}", "timeout_ms": 5}), "sent a message"),
        (json!({"do": "set_timer", "after_ms": 5}), "set a timer"),
        (json!({"do": "cancel_timer", "timer": 5}), "cancelled a timer"),
        (
            json!({"do": "assert", "kind": "always", "name": "a", "holds": true, "details": "null"}),
            "made an assertion",
        ),
    ] {
        let mut node = Driven::puppet();
        node.script(&json!({"do": "show", "state": "{}", "first": [deed]}).to_string());
        let trap = node.node.inspect().unwrap_err();
        let expected = format!("the plugin {fault} in `inspect.state`, which must not have side effects");
        assert_eq!(trap.cause, Some(crate::guest::TrapCause::Inspection));
        assert!(trap.reason.ends_with(&expected), "{}", trap.reason);
    }
}

#[test]
fn a_state_that_is_not_json_is_quoted() {
    let mut node = Driven::puppet();
    node.script(r#"{"do":"show","state":"{role}"}"#);
    let trap = node.node.inspect().unwrap_err();
    assert!(trap.reason.starts_with("`inspect.state` returned a state that is not JSON"), "{}", trap.reason);
    assert!(trap.reason.contains("{role}"), "{}", trap.reason);
}

/// Where no bench takes note of assertions.
#[test]
fn a_broken_assertion_is_an_error_in_the_log_and_the_node_lives() {
    let mut node = Driven::puppet();
    for (kind, name, holds) in
        [("always", "one leader", true), ("sometimes", "steps down", false), ("reachable", "snapshot", false)]
    {
        node.script(
            &json!({"do": "assert", "kind": kind, "name": name, "holds": holds, "details": "null"})
                .to_string(),
        );
    }
    node.script(r#"{"do":"declare","kind":"unreachable","name":"two leaders"}"#);
    assert_eq!(node.node.environment().log, "");
    node.script(
        r#"{"do":"assert","kind":"always","name":"one leader","holds":false,"details":"{\"term\":3}"}"#,
    );
    node.script(r#"{"do":"assert","kind":"unreachable","name":"two leaders","holds":true,"details":"null"}"#);
    assert_eq!(
        node.node.environment().log,
        "n1 ERROR plugin: assertion failed: always: one leader ({\"term\":3})\nn1 ERROR plugin: assertion failed: \
         unreachable: two leaders\n"
    );
}

#[test]
fn details_that_are_not_json_are_a_fault() {
    let deed = r#"{"do":"assert","kind":"always","name":"a","holds":true,"details":"{"}"#;
    let trap = Driven::puppet().try_say(&super::script("c1", None, deed)).unwrap_err();
    assert!(trap.reason.contains("a detail that is not JSON"), "{}", trap.reason);
}

#[test]
fn a_guest_that_dies_of_showing_its_state_is_told_so() {
    let mut node = Driven::puppet();
    let deed = json!({"do": "log", "level": "loud", "text": "a level that the puppet does not have"});
    node.script(&json!({"do": "show", "state": "{}", "first": [deed]}).to_string());
    let trap = node.node.inspect().unwrap_err();
    assert!(trap.reason.ends_with("no level loud (in `inspect.state`)"), "{}", trap.reason);
}
