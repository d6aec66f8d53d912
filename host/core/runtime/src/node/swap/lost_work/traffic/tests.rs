use serde_json::{Value, json};

use super::Traffic;

#[derive(Clone, Copy, PartialEq)]
enum Role {
    Running,
    Reloaded,
    Control,
}
use Role::{Control, Reloaded, Running};

/// Whether the comparison finds lost data if each copy sends `message` in each step. The message's `to` field
/// is its destination.
fn loses(message: impl Fn(Role, u32) -> Value) -> bool {
    let [running, reloaded, control] = [(Running, 12), (Reloaded, 32), (Control, 40)].map(|(role, steps)| {
        let mut traffic = Traffic::default();
        for step in 1..=steps {
            let mut body = message(role, step);
            let dest = body.as_object_mut().unwrap().shift_remove("to").unwrap_or_default();
            traffic.add(step, &dest.to_string(), &body.to_string());
        }
        traffic
    });
    running.first_missing(&reloaded, Some((&control, 32))).is_some()
}

/// A value that no other copy and no other step has.
fn random(role: Role, step: u32) -> u32 {
    1000 * role as u32 + step
}

#[test]
fn the_reloaded_copy_may_reorder_and_add_data_but_not_lack_or_mix_any() {
    for (running, reloaded, is_lost) in [
        (json!([2, 1]), json!([1, 2, 3]), false),
        (json!([]), json!([1]), false),
        (json!([4]), json!([1, 2, 3]), true),
        (json!({"7": {}}), json!({"7": {}, "8": {}}), false),
        (json!({"9": {}}), json!({"7": {}, "8": {}}), true),
        (json!({"pear": {}}), json!({"plum": {}}), true),
        (json!({"k1": 1}), json!({"k1": 2, "k2": 1}), true),
        (json!({"k1": [2, 1]}), json!({"k1": [1, 2, 3]}), false),
        (json!([["a", 1]]), json!([["a", 2], ["b", 1]]), true),
        (json!([{"k": "a", "v": 1}]), json!([{"k": "a", "v": 2}, {"k": "b", "v": 1}]), true),
        (json!([{"set": [2, 1]}]), json!([{"set": [1, 2]}]), false),
    ] {
        let data = |role| if role == Running { &running } else { &reloaded };
        assert_eq!(loses(|role, _| json!({"type": "news", "data": data(role)})), is_lost, "{running}");
    }
}

#[test]
fn clocks_unsaved_counters_random_peers_and_call_ids_are_ignored() {
    assert!(!loses(
        |role, step| json!({"type": "beat", "at": random(role, step), "msg_id": random(role, step)})
    ));
    assert!(!loses(
        |role, step| json!({"type": "beat", "seq": step + if role == Running { 500 } else { 0 }})
    ));
    assert!(!loses(|role, step| json!({"type": "beat", "to": random(role, step)})));
}

#[test]
fn noise_hides_no_batch_no_retry_and_no_receiver() {
    assert!(loses(
        |role, step| json!({"type": "news", "data": {"at": random(role, step), "n": role == Running}})
    ));
    assert!(loses(|role, step| json!({"type": "deposit", "id": random(role, 0), "msg_id": step})));
    assert!(loses(|role, step| json!({"type": "beat", "at": random(role, step), "to": role == Running})));
    assert!(loses(|role, step| json!({"type": "next_of_queue", "item": step + u32::from(role != Running)})));
}
