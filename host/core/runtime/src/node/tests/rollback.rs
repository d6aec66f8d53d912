//! Rolling back a version that crashes during its probation.

use super::super::{Otherwise, SwapEvent};
use super::{Driven, Plugin, load, puppet, puppet_file, script};

/// Returns a patched copy of the puppet. Unlike the original, it panics on the `fragile` command.
pub(super) fn new_version(number: u8) -> Plugin {
    let mut wasm = puppet_file().clone();
    let marker = b"puppet-is-fragile=0";
    let position = memchr::memmem::find(&wasm, marker).expect("the puppet has the marker");
    wasm[position + marker.len() - 1] += number;
    load(&wasm)
}

const CRASH: &str = r#"{"do":"fragile"}"#;

impl Driven {
    /// A puppet with the state `old`, swapped for a new version.
    fn on_probation() -> Driven {
        let mut node = Driven::puppet();
        node.keep(r#""state":"old""#);
        node.swap(&new_version(1), Otherwise::Refuse);
        node.expect_load("old");
        node
    }

    #[track_caller]
    fn expect_rolled_back(&mut self, state: &str) {
        self.expect_load(state);
        assert_eq!(self.node.running_version(), puppet().version());
        let last = std::iter::from_fn(|| self.node.take_swap_event()).last();
        assert!(matches!(last, Some(SwapEvent::RolledBack { .. })), "{last:?}");
    }
}

#[test]
fn the_old_version_gets_the_current_state_and_the_event_that_crashed() {
    let mut node = Driven::on_probation();
    node.script(r#"{"do":"keep","state":"new"},{"do":"send","dest":"n2","body":"{}"}"#);
    node.expect_sent("n2", "{}");
    node.tell("c1", Some(7), &format!(r#"{{"do":"reply","body":"{{\"type\":\"once\"}}"}},{CRASH}"#));
    node.expect_rolled_back("new");
    node.expect_sent("c1", r#"{"type":"once","in_reply_to":7}"#);
    node.expect_silence();
    assert!(node.log().contains("rolled back and the old plugin keeps running: panicked"), "{}", node.log());
}

#[test]
fn the_timers_calls_and_writes_of_the_event_that_crashed_are_taken_back() {
    let mut node = Driven::on_probation();
    node.script(r#"{"do":"set_timer","after_ms":30},{"do":"disk_write","key":"kept","value":"1"}"#);
    node.expect_told(r#"{"timer":1}"#);
    node.script(
        r#"{"do":"fragile","first":[{"do":"cancel_timer","timer":1},{"do":"set_timer","after_ms":10},
           {"do":"call","dest":"n2","body":"{}","timeout_ms":20},{"do":"disk_write","key":"kept","value":"2"},
           {"do":"disk_write","key":"kept","value":"3"},{"do":"disk_write","key":"new","value":"4"},{"do":"disk_sync"}]}"#,
    );
    node.expect_rolled_back("old");
    node.script(r#"{"do":"disk_read","key":"kept"},{"do":"disk_read","key":"new"}"#);
    node.expect_told(r#"{"read":"kept","found":"1"}"#);
    node.expect_told(r#"{"read":"new","found":null}"#);
    node.pass_in_silence_ms(30);
    node.expect_told(r#"{"fired":1}"#);
    node.expect_silence();
}

#[test]
fn a_file_that_was_rolled_back_is_refused_until_it_changes() {
    let mut node = Driven::on_probation();
    node.script(CRASH);
    node.expect_rolled_back("old");
    node.swap(&new_version(1), Otherwise::Refuse);
    node.expect_not_swapped("this file crashed and was rolled back; fix the plugin and build it again");
    node.swap(&new_version(2), Otherwise::Refuse);
    node.expect_load("old");
}

#[test]
fn two_bad_versions_in_a_row_are_both_rolled_back() {
    let mut node = Driven::on_probation();
    node.swap(&new_version(2), Otherwise::Refuse);
    node.expect_load("old");
    node.script(CRASH);
    node.expect_load("old");
    node.expect_rolled_back("old");
}

#[test]
fn without_a_safe_way_back_the_node_is_degraded_and_says_why() {
    for (kept, reason) in [
        (r#""version":2,"state":"new""#, "version 2 is not known"),
        (r#""refuse":"no room""#, "cannot save its state: no room"),
    ] {
        let mut node = Driven::on_probation();
        node.keep(kept);
        node.tell("c1", Some(7), CRASH);
        let text = node.node.degradation().expect("it is degraded");
        assert!(text.contains("fragile; the node cannot roll back: ") && text.ends_with(reason), "{text}");
        node.expect_sent(
            "c1",
            r#"{"type":"error","code":13,"text":"the plugin crashed on this request","in_reply_to":7}"#,
        );
        node.script(r#"{"do":"send","dest":"n2","body":"{}"}"#);
        node.expect_sent("n2", "{}");
    }
}

#[test]
fn a_probation_ends_after_a_minute_and_a_thousand_events() {
    for (events, time_ms, is_over) in [(1000, 60_000, true), (1000, 59_000, false), (10, 600_000, false)] {
        let mut node = Driven::on_probation();
        node.pass_ms(time_ms);
        (0..events).for_each(|_| node.script(""));
        assert_eq!(node.try_say(&script("c1", None, CRASH)).is_err(), is_over, "{events} in {time_ms} ms");
    }
}
