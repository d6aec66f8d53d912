//! How a node begins and ends.

use std::io::{PipeWriter, Write};
use std::process::{Child, Stdio};

use glomers_test_support::plugins::plugin;
use glomers_test_support::process::{PATIENCE, output, output_of};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::process::Signal;

use super::conversation::{Conversation, Node, after_load, host};

const INIT: &str =
    r#"{"src":"c0","dest":"n1","body":{"type":"init","node_id":"n1","node_ids":["n1","n2"],"msg_id":1}}"#;

#[test]
fn what_arrives_before_init_waits_in_order() {
    let mut node = Node::with("echo", &[]);
    for number in 1..=3 {
        node.request(number, r#"{"type":"echo","echo":"early"}"#);
    }
    node.say(INIT);
    node.expect(r#"{"src":"n1","dest":"c0","body":{"type":"init_ok","in_reply_to":1}}"#);
    for number in 1..=3 {
        node.expect_reply(&format!(r#"{{"type":"echo_ok","echo":"early","in_reply_to":{number}}}"#));
    }
}

#[test]
fn the_guest_learns_its_name_its_cluster_and_its_settings() {
    let mut node = Node::with("puppet", &["--set", "tell=yes", "--set", "a=b=c", "--set", "a="]);
    node.say(INIT);
    node.expect(r#"{"src":"n1","dest":"c0","body":{"type":"init_ok","in_reply_to":1}}"#);
    node.script("");
    node.expect_told(r#"{"init":"n1","nodes":["n1","n2"],"settings":[["tell","yes"],["a","b=c"],["a",""]]}"#);
}

#[test]
fn a_second_init_is_refused_with_a_warning() {
    let mut node = Node::initialised("echo", &[]);
    node.say(INIT);
    node.expect(
        r#"{"src":"n1","dest":"c0","body":{"type":"error","code":14,"text":"this node is already initialised as n1","in_reply_to":1}}"#,
    );
    let ending = node.finish();
    assert!(ending.status.success());
    assert_eq!(
        after_load(&ending.stderr),
        "n1 WARN host: second init from c0: this node is already initialised as n1\n"
    );
}

#[test]
fn a_malformed_init_is_refused_and_a_good_one_still_works() {
    let mut node = Node::with("echo", &[]);
    node.say(r#"{"src":"c0","dest":"n1","body":{"type":"init","node_id":7,"node_ids":[],"msg_id":1}}"#);
    assert!(node.hear().starts_with(r#"{"src":"n1","dest":"c0","body":{"type":"error","code":12,"#));
    node.say(INIT);
    node.expect(r#"{"src":"n1","dest":"c0","body":{"type":"init_ok","in_reply_to":1}}"#);
}

#[test]
fn a_plugin_may_refuse_to_start() {
    let mut node = Node::with("puppet", &["--set", "refuse=the stars are wrong"]);
    node.say(INIT);
    node.expect(
        r#"{"src":"n1","dest":"c0","body":{"type":"error","code":13,"text":"the plugin refused to start: the stars are wrong","in_reply_to":1}}"#,
    );
    let ending = node.wait();
    assert_eq!(ending.status.code(), Some(1));
    assert!(ending.stderr.contains("the plugin refused to start: the stars are wrong"), "{}", ending.stderr);
}

#[test]
fn who_asked_before_a_plugin_refused_to_start_hears_of_it() {
    let mut node = Node::with("puppet", &["--set", "refuse=no"]);
    node.request(7, r#"{"script":[]}"#);
    node.say(INIT);
    for client in ["c0", "c1"] {
        let reply = node.hear();
        assert!(
            reply.contains(&format!(r#""dest":"{client}","body":{{"type":"error","code":13,"#)),
            "{reply}"
        );
    }
}

#[test]
fn topology_is_an_ordinary_message() {
    let mut node = Node::initialised("puppet", &[]);
    node.request(
        2,
        r#"{"type":"topology","script":[{"do":"reply","request":null,"body":"{\"type\":\"topology_ok\"}"}]}"#,
    );
    node.expect_reply(r#"{"type":"topology_ok","in_reply_to":2}"#);
}

#[test]
fn end_of_input_ends_the_node_after_its_last_answer() {
    let mut node = Node::initialised("echo", &[]);
    for number in 0..1000 {
        node.request(number, r#"{"type":"echo","echo":1}"#);
    }
    let ending = node.finish();
    assert!(ending.status.success());
    assert_eq!(ending.stdout.len(), 1000);
    assert_eq!(after_load(&ending.stderr), "");
}

#[test]
fn signals_end_the_node_in_good_order() {
    for signal in [Signal::TERM, Signal::INT] {
        let mut node = Node::initialised("echo", &[]);
        node.request(1, r#"{"type":"echo","echo":1}"#);
        node.expect_reply(r#"{"type":"echo_ok","echo":1,"in_reply_to":1}"#);
        node.signal(signal);
        let ending = node.wait();
        assert_eq!(ending.status.code(), Some(0));
        assert_eq!(after_load(&ending.stderr), "");
    }
}

/// A node with `echo` that writes to this pipe.
fn writing_to(writer: PipeWriter) -> Child {
    let mut node = host();
    node.arg("--plugin").arg(plugin("echo")).stdin(Stdio::piped()).stdout(writer).stderr(Stdio::piped());
    node.spawn().unwrap()
}

#[test]
fn a_closed_output_ends_the_node_quietly() {
    let (reader, writer) = std::io::pipe().unwrap();
    let mut node = writing_to(writer);
    drop(reader);
    // The input stays open: the node notices by itself that nobody listens.
    let _input = node.stdin.take();
    let output = output_of(node, PATIENCE);
    assert_eq!(output.status.code(), Some(0));
    assert_eq!(after_load(&String::from_utf8_lossy(&output.stderr)), "");
}

#[test]
fn a_reader_that_goes_away_later_ends_the_node_too() {
    let (reader, writer) = std::io::pipe().unwrap();
    let mut node = writing_to(writer);
    let mut input = node.stdin.take().unwrap();
    writeln!(input, "{INIT}").unwrap();
    let patience = Timespec { tv_sec: PATIENCE.as_secs() as i64, tv_nsec: 0 };
    let answered = poll(&mut [PollFd::new(&reader, PollFlags::IN)], Some(&patience));
    assert_eq!(answered, Ok(1), "waited {PATIENCE:?} for init_ok");
    drop(reader);
    // As above, but the node has been initialised and waits for a message.
    let output = output_of(node, PATIENCE);
    assert_eq!(output.status.code(), Some(0));
    assert_eq!(after_load(&String::from_utf8_lossy(&output.stderr)), "");
}

#[test]
fn input_without_an_init_is_told_of() {
    let mut node = Node::with("echo", &[]);
    node.request(1, r#"{"type":"echo","echo":1}"#);
    node.request(2, r#"{"type":"echo","echo":1}"#);
    let ending = node.finish();
    assert_eq!((ending.status.code(), ending.stdout.len()), (Some(0), 0));
    assert_eq!(after_load(&ending.stderr).lines().count(), 1, "{}", ending.stderr);
    assert!(
        ending.stderr.contains("without an init message, so 2 messages were not handled"),
        "{}",
        ending.stderr
    );
    // What it says to begin with begins.
    let mut node = Node::with("echo", &[]);
    node.say(ending.stderr.split_once("send this first: ").unwrap().1.trim());
    node.expect(r#"{"src":"n1","dest":"c0","body":{"type":"init_ok","in_reply_to":1}}"#);
}

/// In real time, and without a message that would wake the node.
#[test]
fn a_node_that_waits_for_input_hears_its_timers_all_the_same() {
    let mut node = Node::initialised("puppet", &["--request-timeout", "40ms"]);
    node.request(
        7,
        r#"{"script":[{"do":"set_timer","after_ms":1000},{"do":"call","dest":"n2","body":"{}","timeout_ms":20}]}"#,
    );
    node.expect_told(r#"{"timer":1}"#);
    node.expect(r#"{"src":"n1","dest":"n2","body":{"msg_id":1}}"#);
    node.expect_told(r#"{"call":1}"#);
    node.expect_told(r#"{"failed":1,"code":0,"text":"no answer from n2 in time"}"#);
    node.expect_told(r#"{"expired":2}"#);
    node.expect_told(r#"{"fired":1}"#);
}

#[test]
fn answers_do_not_wait_for_more_input() {
    let mut node = Node::initialised("echo", &[]);
    for number in 0..100 {
        node.request(number, r#"{"type":"echo","echo":1}"#);
        node.expect_reply(&format!(r#"{{"type":"echo_ok","echo":1,"in_reply_to":{number}}}"#));
    }
}

#[test]
fn a_plugin_that_cannot_be_found_is_reported_with_the_places_and_what_to_do() {
    let output = output(host().args(["--plugin", "nowhere"]).env("GLOMERS_PLUGINS", "/elsewhere"));
    assert_eq!(output.status.code(), Some(1));
    let stderr = String::from_utf8(output.stderr).unwrap();
    assert_eq!(stderr.lines().count(), 1, "{stderr}");
    assert!(stderr.starts_with("host: no plugin nowhere; "), "{stderr}");
    assert!(stderr.contains("/elsewhere ($GLOMERS_PLUGINS)"), "{stderr}");
    assert!(stderr.ends_with("to create it, run: host new nowhere\n"), "{stderr}");
}

#[test]
fn a_plugin_is_found_from_any_working_directory() {
    plugin("echo");
    let directory = tempfile::tempdir().unwrap();
    for name in ["echo", "plugins/echo.wasm"] {
        let output = output(host().args(["--plugin", name]).current_dir(&directory));
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }
    std::fs::copy(plugin("echo"), directory.path().join("mine.wasm")).unwrap();
    let output = output(host().args(["--plugin", "mine"]).env("GLOMERS_PLUGINS", directory.path()));
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
