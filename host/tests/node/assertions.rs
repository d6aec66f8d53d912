//! What a plugin shows of its state and asserts through the Rust SDK, as its host hears it.

use std::collections::BTreeSet;
use std::fs;

use glomers_protocol::Envelope;
use glomers_runtime::guest::{Assertion, Cache, Level, Limits, Origin, Plugin, Sandbox};
use glomers_runtime::node::{Environment, Node, Timeouts};
use glomers_test_support::plugins::plugin;

use super::plugins::{INIT, hold};

fn add(delta: i64) -> String {
    format!(r#"{{"src":"c1","dest":"n1","body":{{"type":"add","msg_id":2,"delta":{delta}}}}}"#)
}

const ADD_OK: &str = r#"< {"src":"n1","dest":"c1","body":{"type":"add_ok","in_reply_to":2}}"#;

#[test]
fn a_conversation_sees_the_state_and_the_assertions() {
    let (save, overdraw) = (add(4), add(-5));
    let talk = format!(
        "{INIT}> {save}\n{ADD_OK}\n= {{\"balance\":4}}\n! sometimes: a number is even\n\
         > {overdraw}\n! always: the account is not overdrawn ({{\"balance\":-1,\"delta\":-5}})\n{ADD_OK}\n"
    );
    hold("witness", "10s", &talk).unwrap();
}

#[test]
fn to_look_at_a_state_must_change_nothing() {
    let talk = format!(
        "{INIT}> {}\n{}\n= {{}}\n",
        r#"{"src":"c1","dest":"n1","body":{"type":"meddle","msg_id":2}}"#,
        r#"< {"src":"n1","dest":"c1","body":{"type":"meddle_ok","in_reply_to":2}}"#,
    );
    let departure = hold("witness", "10s", &talk).unwrap_err();
    let reason = "the plugin sent a message in `inspect.state`, which must not have side effects";
    assert!(departure.contains(reason), "{departure}");
}

/// Writes down what it hears of assertions.
#[derive(Default)]
pub(super) struct Ear {
    declared: BTreeSet<String>,
    reached: Vec<String>,
}

impl Environment for Ear {
    fn now_ns(&mut self) -> u64 {
        0
    }

    fn wall_clock_ns(&mut self) -> u64 {
        0
    }

    fn random(&mut self) -> u64 {
        4
    }

    fn log(&mut self, _: &str, _: Level, _: Origin, _: &str) {}

    fn assert(&mut self, _: &str, assertion: &Assertion<'_>) {
        if assertion.is_reached {
            self.reached.push(format!("{assertion} {}", assertion.holds));
        } else {
            self.declared.insert(assertion.to_string());
        }
    }
}

#[test]
fn assertions_are_declared_at_the_start_and_told_when_they_are_news() {
    let sandbox = Sandbox::new().expect("the engine starts");
    let wasm = fs::read(plugin("witness")).expect("it can be read");
    let plugin = Plugin::load(&sandbox, &Cache::for_user(), &wasm).expect("a plugin");
    let node = Node::new(&plugin, Ear::default(), Limits::default(), Timeouts::default(), Vec::new());
    let mut node = node.expect("the node starts");
    let mut say = |line: &str| {
        node.receive(0, &Envelope::parse(line.as_bytes()).expect("a message")).expect("the node lives");
        std::mem::take(node.environment())
    };

    let init = INIT.lines().next().and_then(|line| line.strip_prefix("> ")).expect("a message");
    let declared = [
        "always: the account is not overdrawn",
        "reachable: a thousand has been saved",
        "sometimes: a number is even",
        "unreachable: nobody adds nothing",
    ];
    assert_eq!(say(init).declared, declared.map(str::to_owned).into());

    assert_eq!(say(&add(1)).reached, ["always: the account is not overdrawn true"]);
    assert_eq!(say(&add(1)).reached, ["sometimes: a number is even true"]);
    assert!(say(&add(2)).reached.is_empty());
    assert_eq!(say(&add(996)).reached, ["reachable: a thousand has been saved true"]);
    for balance in [-1, -2] {
        let delta = if balance == -1 { -1001 } else { -1 };
        let broken = format!(
            r#"always: the account is not overdrawn ({{"balance":{balance},"delta":{delta}}}) false"#
        );
        assert_eq!(say(&add(delta)).reached, [broken]);
    }
    assert_eq!(say(&add(0)).reached.last().unwrap(), "unreachable: nobody adds nothing false");
}
