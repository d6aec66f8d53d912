//! Tests of hot swaps on a running node.

use super::super::{Handover, Otherwise, Swapped};
use super::{Driven, OLD_GUEST, Timeouts, answer, answered, load, old_guest, puppet};

const NOT_SWAPPED: &str = "n1 ERROR host: hot swap failed, so the old plugin keeps running: ";

impl Driven {
    /// Sets the result that the puppet returns from `save`.
    #[track_caller]
    pub(super) fn keep(&mut self, kept: &str) {
        self.script(&format!(r#"{{"do":"keep",{kept}}}"#));
    }

    #[track_caller]
    pub(super) fn expect_load(&mut self, state: &str) {
        self.expect_told(&format!(r#"{{"load":"n1","nodes":["n1","n2"],"state":"{state}"}}"#));
    }

    #[track_caller]
    fn expect_swapped(&mut self, waited_ms: u64, held: usize, state: Handover) {
        let swapped = Swapped { waited_ns: waited_ms * super::NANOS_PER_MILLI, held, state };
        assert_eq!(self.node.take_swap(), Some(Ok(swapped)));
    }

    /// Asserts that the swap was refused and logged with this reason, and that the old guest still works.
    #[track_caller]
    pub(super) fn expect_not_swapped(&mut self, reason: &str) {
        assert_eq!(self.node.take_swap(), Some(Err(reason.to_owned())));
        assert!(self.log().ends_with(&format!("{NOT_SWAPPED}{reason}\n")), "{}", self.log());
        self.script(r#"{"do":"send","dest":"n2","body":"{\"alive\":1}"}"#);
        self.expect_sent("n2", r#"{"alive":1}"#);
    }
}

#[test]
fn the_successor_inherits_requests_calls_and_timers() {
    let mut node = Driven::puppet();
    node.tell(
        "c1",
        Some(7),
        r#"{"do":"call","dest":"n2","body":"{}","timeout_ms":60000},{"do":"set_timer","after_ms":4000},
           {"do":"keep","state":"s"}"#,
    );
    node.expect_sent("n2", r#"{"msg_id":1}"#);
    node.expect_told(r#"{"call":1}"#);
    node.expect_told(r#"{"timer":1}"#);
    node.pass_ms(950);
    node.swap(puppet(), Otherwise::Refuse);
    // The host waits until the call is a second old, and then finds that the successor takes it over.
    node.pass_in_silence_ms(50);
    node.expect_load("s");
    node.expect_swapped(50, 0, Handover::Migrated { version: 1, bytes: 1 });
    node.say(&answer(1, r#""type":"late""#));
    node.expect_told(&answered(1, r#"{"type":"late","in_reply_to":1}"#));
    node.pass_in_silence_ms(3000);
    node.expect_told(r#"{"fired":1}"#);
    node.script(r#"{"do":"reply","request":2,"body":"{\"type\":\"done\"}"}"#);
    node.expect_sent("c1", r#"{"type":"done","in_reply_to":7}"#);
}

#[test]
fn before_the_cluster_is_up_the_successor_waits_as_the_old_guest_did() {
    let at_start = r#"{"do":"send","dest":"n2","body":"{\"old\":1}"},{"do":"set_timer","after_ms":20}"#;
    let mut node = Driven::initialised(puppet(), Timeouts::default(), &[("do", at_start)]);
    node.swap(puppet(), Otherwise::Refuse);
    node.expect_silence();
    node.script("");
    // The old guest's held messages come first, followed by those of the new guest.
    node.expect_sent("n2", r#"{"old":1}"#);
    node.expect_told(r#"{"timer":1}"#);
    node.expect_load("");
    node.pass_in_silence_ms(20);
    node.expect_told(r#"{"fired":1}"#);
}

#[test]
fn only_requests_are_queued_while_a_guest_is_busy() {
    let mut node = Driven::puppet();
    node.keep(r#""busy":true"#);
    node.swap(puppet(), Otherwise::Refuse);
    node.tell("c1", Some(8), r#"{"do":"reply","request":null,"body":"{\"type\":\"served\"}"}"#);
    node.script(r#"{"do":"send","dest":"n2","body":"{\"next\":1}"}"#);
    node.expect_sent("n2", r#"{"next":1}"#);
    node.pass_ms(30);
    node.expect_silence();
    node.keep(r#""state":"ready now""#);
    node.expect_load("ready now");
    node.expect_sent("c1", r#"{"type":"served","in_reply_to":8}"#);
    node.expect_swapped(30, 1, Handover::Migrated { version: 1, bytes: 9 });
}

#[test]
fn a_guest_that_is_never_ready_is_not_swapped_and_serves_what_has_waited() {
    let mut node = Driven::puppet();
    node.keep(r#""busy":true"#);
    node.swap(puppet(), Otherwise::Refuse);
    node.pass_ms(1000);
    node.tell("c1", Some(8), r#"{"do":"reply","request":null,"body":"{\"type\":\"served\"}"}"#);
    node.pass_in_silence_ms(200);
    node.expect_sent("c1", r#"{"type":"served","in_reply_to":8}"#);
    node.pass_in_silence_ms(2800);
    node.expect_not_swapped(
        "the running plugin was still busy after 4 s; if that never ends, start that work in the start hook, which also runs \
         after a swap. The node swaps when that has ended",
    );
    node.keep(r#""state":"idle""#);
    node.pass_ms(100);
    node.expect_load("idle");
}

#[test]
fn a_successor_that_does_not_accept_the_state_leaves_the_old_guest_running() {
    let mut node = Driven::puppet();
    for (kept, reason) in [
        (r#""version":7"#, "the new plugin refused to take over: version 7 is not known"),
        (
            r#""state":"trap""#,
            "the new plugin crashed while taking over: panicked at host/tests/plugins/puppet/src/migration.rs:53:23: as told",
        ),
        (r#""refuse":"too large""#, "the running plugin cannot save its state: too large"),
    ] {
        node.keep(kept);
        node.swap(puppet(), Otherwise::Refuse);
        node.expect_not_swapped(reason);
    }
}

#[test]
fn a_state_that_cannot_be_handed_over_is_given_up_only_when_that_is_allowed() {
    let mut node = Driven::puppet();
    node.tell("c1", Some(9), "");
    node.swap(&old_guest(), Otherwise::Refuse);
    node.expect_not_swapped("the new plugin does not export `migrate`");
    node.swap(&old_guest(), Otherwise::StartCold);
    node.expect_sent(
        "c1",
        r#"{"type":"error","code":13,"text":"the plugin was swapped without its state","in_reply_to":9}"#,
    );
    node.expect_swapped(0, 0, Handover::Lost { requests: 1 });
    node.say(r#"{"src":"c1","dest":"n1","body":{"type":"any","msg_id":10}}"#);
    node.expect_sent("c1", r#"{"type":"old_ok","in_reply_to":10}"#);
}

/// A toolchain that supports only one WIT world always exports `migrate`, so its plugins can opt out only by
/// refusing to save or load.
#[test]
fn a_state_that_is_refused_for_good_is_given_up_where_that_is_allowed() {
    let mut node = Driven::puppet();
    for (kept, reason) in [
        (r#""refuse":"too large""#, "the running plugin cannot save its state: too large"),
        (r#""version":7"#, "the new plugin refused to take over: version 7 is not known"),
    ] {
        node.keep(kept);
        node.swap(puppet(), Otherwise::StartCold);
        assert!(node.log().contains(&format!("discarding the plugin's state: {reason}\n")), "{}", node.log());
        node.expect_swapped(0, 0, Handover::Lost { requests: 0 });
    }
}

#[test]
fn open_requests_and_calls_survive_a_successor_that_cannot_start() {
    let trap = "(func $trap unreachable) (start $trap) (data (;0;)";
    let broken = load(&wat::parse_str(OLD_GUEST.replacen("(data (;0;)", trap, 1)).expect("a component"));
    let mut node = Driven::puppet();
    node.tell("c1", Some(9), r#"{"do":"call","dest":"n2","body":"{}","timeout_ms":60000}"#);
    node.expect_sent("n2", r#"{"msg_id":1}"#);
    node.expect_told(r#"{"call":1}"#);
    node.swap(&broken, Otherwise::StartCold);
    let reason = node.node.take_swap().expect("it is over").expect_err("it failed");
    assert!(reason.starts_with("the new plugin cannot start: the plugin aborted"), "{reason}");
    node.say(&answer(1, r#""type":"told""#));
    node.expect_told(&answered(1, r#"{"type":"told","in_reply_to":1}"#));
    node.script(r#"{"do":"reply","request":2,"body":"{\"type\":\"done\"}"}"#);
    node.expect_sent("c1", r#"{"type":"done","in_reply_to":9}"#);
}

#[test]
fn a_slow_swap_logs_its_pause_and_fires_no_timer_early() {
    let mut node = Driven::puppet();
    node.keep(r#""state":"[{\"do\":\"compute\",\"ms\":2000},{\"do\":\"set_timer\",\"after_ms\":500}]""#);
    node.world().ns_per_reading = super::NANOS_PER_MILLI;
    node.swap(puppet(), Otherwise::Refuse);
    let log = node.log();
    for label in ["ready after ", "the node paused for "] {
        let time_ms = log.split_once(label).and_then(|(_, rest)| rest.split(' ').next()?.parse::<u64>().ok());
        assert!(time_ms >= Some(2000), "{log}");
    }
    assert!(node.node.next_alarm_ns() >= Some(2500 * super::NANOS_PER_MILLI));
}

#[test]
fn a_violated_invariant_is_named() {
    let mut node = Driven::puppet();
    node.node.core().gate.withhold_calls(crate::node::core::Withholding::AllCalls);
    assert_eq!(super::super::check_swap_invariants(&mut node.node), Err("only a hold withholds calls"));
}

#[test]
fn a_call_to_a_lossy_peer_is_awaited_beyond_the_first_hold() {
    let call = |timeout_ms| format!(r#"{{"do":"call","dest":"n2","body":"{{}}","timeout_ms":{timeout_ms}}}"#);
    let mut node = Driven::puppet();
    // Call 1 times out, which marks n2 as lossy.
    node.script(&call(20));
    node.pass_ms(20);
    // Calls 2 and 3 overlap, so one is open from the swap request until 100 ms after the first hold.
    node.script(&call(60_000));
    node.swap(puppet(), Otherwise::Refuse);
    node.pass_ms(600);
    node.script(&call(60_000));
    node.say(&answer(2, r#""type":"ok""#));
    node.pass_ms(700);
    node.say(&answer(3, r#""type":"ok""#));
    let swapped = node.node.take_swap().expect("the swap has an outcome").unwrap();
    assert_eq!(swapped.waited_ns / super::NANOS_PER_MILLI, 1300);
}
