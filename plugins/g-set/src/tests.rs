//! Tests the set's guarantees on the SDK's in-memory cluster.

use std::time::Duration;

use anti_entropy::hub::testing::{five_nodes, keeps_its_promises, read};
use serde_json::{Value, json};

use super::GSet;

fn add(element: impl Into<Value>) -> Value {
    json!({"type": "add", "element": element.into()})
}

#[test]
fn an_acknowledged_element_outlives_a_bad_network_and_all_nodes_but_one() {
    keeps_its_promises::<GSet>(add);
}

#[test]
fn an_element_added_twice_is_in_the_set_once() {
    let mut cluster = five_nodes::<GSet>(1);
    for node in ["n2", "n2", "n4"] {
        assert_eq!(cluster.request(node, add(7)), Ok(json!({"type": "add_ok"})));
    }
    assert_eq!(read(&mut cluster, "n2"), json!({"type": "read_ok", "value": [7]}));
    cluster.advance(Duration::from_secs(1));
    assert_eq!(read(&mut cluster, "n1"), json!({"type": "read_ok", "value": [7]}));
}

#[test]
fn equal_values_are_one_element() {
    let mut cluster = five_nodes::<GSet>(1);
    for element in [json!({"a": 1, "b": 2}), json!({"b": 2, "a": 1})] {
        cluster.request("n1", add(element)).expect("add_ok");
    }
    assert_eq!(read(&mut cluster, "n1"), json!({"type": "read_ok", "value": [{"a": 1, "b": 2}]}));
}

#[test]
fn acknowledged_values_read_back_unchanged() {
    guest_sdk::round_trip::check::<GSet>(
        |_, value| format!(r#"{{"type":"add","element":{value}}}"#),
        |_, _| r#"{"type":"read"}"#.to_owned(),
    );
}
