//! Awkward values in every language: each comes back unchanged or is refused with error 12.

mod fast_paths;

use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::process::Process;
use glomers_toolchains::Language;
use rand::{RngExt, SeedableRng};
use serde_json::Value;

use super::support::{guest, nested};

super::each_language!(acknowledged_values_are_unchanged);

/// Values that some language cannot represent.
const OPTIONAL: &str = r#"18446744073709551617 -9223372036854775809 1e400 "a\u0000b" {"a\u0000":1} "\ud800""#;
/// Values that every language preserves.
const REQUIRED: &str =
    r#"null true 1.0 1.5 -0.0 9007199254740993 18446744073709551615 "5" "é😀\\u0000" {"":{"__proto__":1}}"#;

fn acknowledged_values_are_unchanged(language: &'static Language) {
    let plugin = |name: &str| {
        let name =
            if language.name == "rust" { name.to_owned() } else { format!("lang/{name}-{}", language.name) };
        start(Command::new(host_executable()).arg("--plugin").arg(guest(&name)))
    };
    let mut echo = plugin("echo");
    assert_round_trips(|value| field(&ask(&mut echo, &format!(r#""type":"echo","echo":{value}"#))?, "echo"));
    // The JavaScript SDK skips a leading `type` when it looks for numbers that a double would alter.
    for value in ["1.0", "-0.0", "9007199254740993", "[1,9007199254740993]"] {
        echo.say(&format!(
            r#"{{"src":"c1","dest":"n1","body":{{"type":"echo","echo":{value},"msg_id":1}}}}"#
        ));
        let body = field(&echo.hear(), "body").unwrap();
        assert_eq!(field(&body, "echo").as_deref(), Some(value));
    }

    let mut broadcast = plugin("broadcast");
    for value in OPTIONAL.split(' ').chain(REQUIRED.split(' ')) {
        if ask(&mut broadcast, &format!(r#""type":"broadcast","message":{value}"#)).is_some() {
            let reply = ask(&mut broadcast, r#""type":"read""#).unwrap();
            assert!(reply.contains(value), "{value}: {reply}");
        }
    }
}

/// Starts a cluster of one node.
pub fn start(host: &mut Command) -> Process {
    let mut node = Process::start(host);
    ask(&mut node, r#""type":"init","node_id":"n1","node_ids":["n1"]"#);
    node
}

/// The body of the reply, or `None` for error 12.
pub fn ask(node: &mut Process, fields: &str) -> Option<String> {
    node.say(&format!(r#"{{"src":"c1","dest":"n1","body":{{"msg_id":1,{fields}}}}}"#));
    let body = field(&node.hear(), "body").unwrap();
    let Some(code) = field(&body, "code") else { return Some(body) };
    assert_eq!(code, "12", "{fields:.80}: {body}");
    None
}

/// The text of an object's member.
pub fn field(object: &str, name: &str) -> Option<String> {
    let members: std::collections::BTreeMap<&str, &serde_json::value::RawValue> =
        serde_json::from_str(object).unwrap();
    members.get(name).map(ToString::to_string)
}

/// Checks a function that passes a value through a node, and returns `None` if the node refuses it.
pub fn assert_round_trips(mut round_trip: impl FnMut(&str) -> Option<String>) {
    let deep = [127, 128, 129, 150, 600].map(nested);
    for value in OPTIONAL.split(' ').chain(deep.iter().map(String::as_str)) {
        if let Some(result) = round_trip(value) {
            assert_eq!(result, value);
        }
    }
    let mut random = rand_chacha::ChaCha8Rng::seed_from_u64(1);
    let floats = (0..200).map(|_| f64::from_bits(random.random_range(0..f64::INFINITY.to_bits())));
    let generated =
        [floats.collect::<Value>().to_string(), nested(125), format!(r#""{}""#, "x".repeat(100_000))];
    let respelled = |text: &str| serde_json::from_str::<Value>(text).unwrap().to_string();
    for value in REQUIRED.split(' ').chain(generated.iter().map(String::as_str)) {
        assert_eq!(round_trip(value).as_deref().map(respelled), Some(respelled(value)));
    }
}
