//! Tests edge-case values. `host test` checks linearizability.

use std::time::Duration;

use guest_sdk::ErrorCode;
use guest_sdk::round_trip::awkward_values;
use raft::testing::cluster;
use serde_json::json;

use super::Plugin;

#[test]
fn queued_values_survive_a_restart_and_a_swap_unchanged() {
    let mut cluster = cluster::<Plugin>(3, 5, 7);
    let mut values = awkward_values(7);
    values.retain(|value| {
        cluster.request_raw("n2", &format!(r#"{{"type":"enqueue","value":{value}}}"#)).is_ok()
    });
    assert_eq!(values.len(), awkward_values(7).len() - 1, "only the deepest value is refused");
    cluster.restart("n3");
    cluster.advance(Duration::from_secs(2));
    cluster.swap("n3").expect("the state migrates");
    for value in values {
        let reply = cluster.request_raw("n3", r#"{"type":"dequeue"}"#);
        assert_eq!(reply, Ok(format!(r#"{{"type":"dequeue_ok","value":{value}}}"#)));
    }
}

#[test]
fn a_null_owner_and_an_overflowing_balance_are_refused() {
    let mut cluster = cluster::<Plugin>(1, 0, 7);
    let mut code = |body| cluster.request("n1", body).err().map(|error| error.code);
    assert_eq!(code(json!({"type": "acquire", "owner": null})), Some(ErrorCode::MalformedRequest));
    assert_eq!(code(json!({"type": "open", "accounts": {"a": 1, "b": i64::MAX}})), None);
    let transfer = json!({"type": "transfer", "from": "a", "to": "b", "amount": 1});
    assert_eq!(code(transfer), Some(ErrorCode::PreconditionFailed));
}
