//! What a plugin shows of its state and asserts through the Rust SDK, as its host hears it.

use std::collections::BTreeSet;
use std::fs;

use glomers_runtime::guest::{Cache, Plugin, Sandbox};
use glomers_runtime::node::Timeouts;
use glomers_test_support::driver::Driver;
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

#[test]
fn assertions_are_declared_at_the_start_and_told_when_they_are_news() {
    let sandbox = Sandbox::new().expect("the engine starts");
    let wasm = fs::read(plugin("witness")).expect("it can be read");
    let plugin = Plugin::load(&sandbox, &Cache::for_user(), &wasm).expect("a plugin");
    let mut node: Driver = Driver::new(&plugin, Timeouts::default(), &[]);
    let mut say = |line: &str| {
        node.say(line);
        node.take_assertions()
    };

    let init = INIT.lines().next().and_then(|line| line.strip_prefix("> ")).expect("a message");
    let declared = [
        "always: the account is not overdrawn",
        "reachable: a thousand has been saved",
        "sometimes: a number is even",
        "unreachable: nobody adds nothing",
    ];
    assert_eq!(BTreeSet::from_iter(say(init)), declared.map(|name| format!("{name} declared")).into());

    assert_eq!(say(&add(1)), ["always: the account is not overdrawn holds"]);
    assert_eq!(say(&add(1)), ["sometimes: a number is even holds"]);
    assert!(say(&add(2)).is_empty());
    assert_eq!(say(&add(996)), ["reachable: a thousand has been saved holds"]);
    for balance in [-1, -2] {
        let delta = if balance == -1 { -1001 } else { -1 };
        let broken = format!(
            r#"always: the account is not overdrawn ({{"balance":{balance},"delta":{delta}}}) does not hold"#
        );
        assert_eq!(say(&add(delta)), [broken]);
    }
    assert_eq!(say(&add(0)).last().unwrap(), "unreachable: nobody adds nothing does not hold");
}
