//! A node that was paused or busy does not reply to clients that have timed out meanwhile, and replies to all others.

use std::thread::sleep;
use std::time::Duration;

use glomers_test_support::plugins::plugin;
use rustix::process::Signal;

use super::conversation::{Conversation, Node, host};

const REPLY: &str = r#"{"script":[{"do":"reply","body":"{}"}]}"#;

/// Sends `count` requests at the start of a pause.
fn pause(node: &mut Node, milliseconds: u64, count: u64, body: &str) {
    node.signal(Signal::STOP);
    sleep(Duration::from_millis(200));
    (0..count).for_each(|number| node.request(100 + number, body));
    sleep(Duration::from_millis(milliseconds));
    node.signal(Signal::CONT);
}

/// Asserts that a peer's request gets the next reply.
#[track_caller]
fn expect_only_peer_reply(node: &mut Node) {
    node.say(r#"{"src":"n2","dest":"n1","body":{"msg_id":7,"script":[{"do":"reply","body":"{}"}]}}"#);
    node.expect(r#"{"src":"n1","dest":"n2","body":{"in_reply_to":7}}"#);
}

/// Adds up the warnings about dropped replies. The node logs one for each write, and a slow batch has several writes.
fn dropped_replies(log: &str) -> u64 {
    let warnings = log.lines().filter(|line| line.contains(" that a pause, "));
    warnings
        .map(|line| line.split_once("dropped ").unwrap().1.split(' ').next().unwrap().parse::<u64>().unwrap())
        .sum()
}

#[test]
fn requests_that_waited_through_a_long_pause_get_no_reply_and_later_ones_do() {
    const SLOW_REPLY: &str = r#"{"script":[{"do":"compute","ms":10},{"do":"reply","body":"{}"}]}"#;
    // Without a timer the node blocks in `read`, and with one in `poll`.
    for (has_timer, body) in [(false, REPLY), (true, REPLY), (false, SLOW_REPLY)] {
        let mut node = Node::initialised("puppet", &["--request-timeout", "1s"]);
        if has_timer {
            node.script(r#"{"do":"set_timer","after_ms":1000000}"#);
            node.hear();
        }
        expect_only_peer_reply(&mut node);
        pause(&mut node, 1000, 3, body);
        expect_only_peer_reply(&mut node);
        node.request(100, REPLY);
        node.expect_reply(r#"{"in_reply_to":100}"#);
        let log = node.finish().stderr;
        assert_eq!(dropped_replies(&log), 3, "{log}");
    }
}

#[test]
fn a_pause_counts_towards_the_timeout_of_a_request_that_is_answered_later() {
    let mut node = Node::initialised("puppet", &["--request-timeout", "2s"]);
    pause(&mut node, 1000, 1, r#"{"script":[{"do":"quote"}]}"#);
    assert!(node.hear().contains(r#""request":2"#));
    sleep(Duration::from_secs(1));
    node.script(r#"{"do":"reply","request":2,"body":"{}"}"#);
    let ending = node.finish();
    assert!(ending.stdout.iter().all(|line| !line.contains("in_reply_to")), "{:?}", ending.stdout);
    assert!(ending.stderr.contains("--request-timeout"), "{}", ending.stderr);
}

#[test]
fn a_short_pause_and_a_long_idle_period_lose_no_reply() {
    for (timeout, idle_ms) in [("2s", 2100), ("0s", 0)] {
        let mut node = Node::initialised("puppet", &["--request-timeout", timeout]);
        expect_only_peer_reply(&mut node);
        sleep(Duration::from_millis(idle_ms));
        pause(&mut node, 50, 1, REPLY);
        node.expect_reply(r#"{"in_reply_to":100}"#);
    }
}

/// A request of a peer, which has no timeout, that keeps the node busy for longer than a client waits.
const SLOW_PEER_REQUEST: &str = r#"{"src":"n2","dest":"n1","body":{"msg_id":6,"script":[{"do":"compute","ms":1200},{"do":"reply","body":"{}"}]}}"#;
const QUICK_REQUEST: &str =
    r#"{"src":"c1","dest":"n1","body":{"msg_id":100,"script":[{"do":"reply","body":"{}"}]}}"#;

#[test]
fn a_slow_handler_loses_its_own_reply() {
    let mut node = Node::initialised("puppet", &["--request-timeout", "1s"]);
    node.request(100, r#"{"script":[{"do":"reply","body":"{}"},{"do":"compute","ms":1200}]}"#);
    expect_only_peer_reply(&mut node);
    node.expect_logged("dropped 1 reply that a pause, a slow handler or a swap delayed");
}

#[test]
fn a_request_ages_behind_a_slow_handler_and_a_later_one_does_not() {
    let mut node = Node::initialised("puppet", &["--request-timeout", "1s"]);
    node.say(&format!("{SLOW_PEER_REQUEST}\n{QUICK_REQUEST}"));
    node.expect(r#"{"src":"n1","dest":"n2","body":{"in_reply_to":6}}"#);
    expect_only_peer_reply(&mut node);
    node.expect_logged("dropped 1 reply");
    node.say(QUICK_REQUEST);
    node.expect_reply(r#"{"in_reply_to":100}"#);
}

#[test]
fn a_script_that_has_closed_the_input_gets_every_reply() {
    let mut node = Node::initialised("puppet", &["--request-timeout", "1s"]);
    node.say(&format!("{SLOW_PEER_REQUEST}\n{QUICK_REQUEST}"));
    let ending = node.finish();
    assert_eq!(ending.stdout.len(), 2, "{}", ending.stderr);
}

#[test]
#[ignore = "suite: processes"]
fn without_the_flag_only_maelstroms_requests_age_in_the_pipe() {
    for (directory, is_maelstrom) in [("/".into(), false), (std::env::temp_dir(), true)] {
        let mut node = Node::start(host().current_dir(directory).arg("--plugin").arg(plugin("puppet")));
        node.request(1, r#"{"type":"init","node_id":"n1","node_ids":["n1","n2"]}"#);
        while !node.hear().contains("init_ok") {}
        pause(&mut node, 5000, 1, REPLY);
        if !is_maelstrom {
            node.expect_reply(r#"{"in_reply_to":100}"#);
        }
        expect_only_peer_reply(&mut node);
    }
}

#[test]
fn a_request_that_is_open_at_the_end_of_the_input_gets_a_warning() {
    for (request, is_open) in [(REPLY, false), (r#"{"script":[]}"#, true)] {
        let mut node = Node::initialised("puppet", &[]);
        node.request(100, request);
        let log = node.finish().stderr;
        assert_eq!(log.contains("the input ended while a request was open"), is_open, "{log}");
    }
}
