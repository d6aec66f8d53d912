//! Tests that a remedy follows from its cause. The `advice` tests of `host` show whole screens.

use super::remedy::remedy;
use super::*;

#[test]
fn the_advice_of_a_cause_becomes_its_remedy() {
    let cause = "the `gossip` had 70000 bytes; send smaller messages";
    assert_eq!(split_advice(cause), ("the `gossip` had 70000 bytes", Some("send smaller messages")));
    assert_eq!(remedy(Anomaly::LostElement, "", &[cause]).as_deref(), Some("send smaller messages"));
    let quotation = "n0 logged an exception: too big; use less";
    assert_eq!(split_advice(quotation), (quotation, None));
    assert_eq!(remedy(Anomaly::LostElement, "", &[quotation]), None);
}

#[test]
fn a_broken_rule_is_the_remedy_unless_a_cause_is_known() {
    for (kind, reason, words) in [
        (Anomaly::G1b, "", "all writes of a transaction"),
        (Anomaly::G0, "", "order its writes"),
        (Anomaly::G1a, "", "change nothing"),
        (Anomaly::InconsistentOffsets, "", "its own offset"),
        (Anomaly::LostWrite, "no poll returned it", "without gaps"),
        (Anomaly::PollSkip, "", "without gaps"),
        (Anomaly::NonmonotonicPoll, "", "order of their offsets"),
        (Anomaly::WrongEcho, "", "`echo` field"),
    ] {
        assert!(remedy(kind, reason, &[]).unwrap().contains(words), "{kind:?}");
        assert!(remedy(kind, reason, &["n0 never replied to the `txn`"]).unwrap().contains("every path"));
    }
    assert_eq!(remedy(Anomaly::LostWrite, "a queue lost it", &[]), None);
}

#[test]
fn a_dropped_message_outranks_an_emptied_collection_and_a_restart() {
    let dropped = format!("the `gossip`{DROPPED}by a partition");
    for (other, words) in [(EMPTIED, "convert"), ("n0 lost its memory in a restart", "on disk")] {
        assert!(remedy(Anomaly::LostElement, "", &[other]).unwrap().contains(words));
        assert!(remedy(Anomaly::LostElement, "", &[other, &dropped]).unwrap().contains("again until"));
    }
}

#[test]
fn a_compile_error_is_to_be_corrected_at_its_place() {
    for (messages, place) in [
        ("error[E0425]: cannot find value `x`\n --> src/lib.rs:3:5", "at src/lib.rs:3,"),
        ("# mine\n./plugin.go:12:3: undefined: x", "at ./plugin.go:12,"),
        ("nxt is not defined\n    at look (plugin.js:3)", "at plugin.js:3,"),
        ("a.c:1:1: warning: unused\na.c:9:1: error: no such type", "above,"),
        ("cannot reach 127.0.0.1:80", "above,"),
    ] {
        let help = help_with_build(&format!("mine does not compile:\n{messages}"));
        assert!(help.starts_with(&format!("  help: correct the error {place}")), "{help}");
    }
    assert_eq!(help_with_build("cannot read host.toml:3"), "");
}
