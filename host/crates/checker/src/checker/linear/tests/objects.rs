//! Tests histories of a single object, whose operations have no keys.

use super::*;

fn on(object: &Object, lines: &[&str]) -> LinearResult {
    check_one(&written(lines), object, &Budget::default())
}

fn on_mutex(lines: &[&str]) -> LinearResult {
    on(&Object::Mutex, lines)
}

#[test]
fn a_mutex_is_held_once_at_a_time() {
    let lines = [
        "0 invoke acquire null",
        "0 ok acquire null",
        "1 invoke acquire null",
        "0 invoke release null",
        "1 ok acquire null",
        "0 ok release null",
        "2 invoke acquire null",
        "2 ok acquire null",
    ];
    assert_eq!(on_mutex(&lines[..6]).valid, Valid::True);
    let result = on_mutex(&lines);
    assert_eq!((result.valid, failing_op(&result)), (Valid::False, Some(7)));
    assert_eq!(result.violations()[0].kind, Anomaly::NotLinearizable);
    assert_eq!(
        result.violations()[0].text,
        "acquire → ok (operation 7 at 0.007 s), but the mutex could only be held"
    );
}

#[test]
fn a_mutex_that_nobody_holds_cannot_be_released() {
    let result = on_mutex(&["0 invoke release null", "0 ok release null"]);
    assert_eq!((result.valid, result.violations()[0].kind), (Valid::False, Anomaly::NotLinearizable));
    assert_eq!(on_mutex(&["0 invoke release null", "0 fail release null"]).valid, Valid::True);
}

#[test]
fn a_crashed_release_frees_a_mutex_at_most_once() {
    let held = ["0 invoke acquire null", "0 ok acquire null", "0 invoke release null", "0 info release null"];
    let again = [&held[..], &["1 invoke acquire null", "1 ok acquire null"]].concat();
    let twice = [&again[..], &["2 invoke acquire null", "2 ok acquire null"]].concat();
    assert_eq!([on_mutex(&again).valid, on_mutex(&twice).valid], [Valid::True, Valid::False]);
}

#[test]
fn each_object_has_its_own_operations() {
    let write = ["0 invoke write 1", "0 ok write 1"];
    let result = on_mutex(&write);
    assert_eq!(
        (result.valid, result.error.as_deref()),
        (Valid::Unknown, Some("operation 0: a mutex has no operation write"))
    );
    assert_eq!(result.unjudged()[0].text, "operation 0: a mutex has no operation write");
    assert_eq!(on(&Object::default(), &write).valid, Valid::True);
    assert_eq!(on(&Object::default(), &["0 invoke acquire null", "0 ok acquire null"]).valid, Valid::Unknown);
}

#[test]
fn a_register_may_hold_something_at_first() {
    let read = ["0 invoke read null", "0 ok read 7"];
    assert_eq!(on(&Object::Register(Value::Int(7)), &read).valid, Valid::True);
    assert_eq!(on(&Object::default(), &read).valid, Valid::False);
    let cas = ["0 invoke cas [7,8]", "0 ok cas [7,8]"];
    let stale = on(&Object::Register(Value::Int(7)), &[cas, read].concat());
    assert_eq!(failing_op(&stale), Some(3));
    assert!(
        stale.violations()[0].text.contains("the register could only be 8"),
        "{}",
        stale.violations()[0].text
    );
}

#[test]
fn a_pair_is_a_value_and_no_key() {
    let lines = ["0 invoke write [1,2]", "0 ok write [1,2]", "0 invoke read null", "0 ok read [1,2]"];
    assert_eq!(on(&Object::default(), &lines).valid, Valid::True);
    let other = [&lines[..3], &["0 ok read [1,3]"]].concat();
    assert_eq!(on(&Object::default(), &other).valid, Valid::False);
}
