//! What a hostile plugin cannot do, and how a node dies.

use glomers_test_support::process::Ending;

use super::conversation::{Conversation, Node, after_load};

/// Lets the puppet try something that it survives, and returns what it found.
fn attempt(misdeed: &str) -> (String, Ending) {
    let mut node = Node::initialised("puppet", &[]);
    node.script(&format!(r#"{{"do":"misdeed","name":"{misdeed}"}}"#));
    let told = node.hear();
    let told: serde_json::Value = serde_json::from_str(&told).unwrap();
    (told["body"]["result"].as_str().unwrap().to_owned(), node.finish())
}

/// Lets the puppet try something that kills it, and returns the reason its client was given.
fn fatal(misdeed: &str, arguments: &[&str]) -> (String, Ending) {
    let mut node = Node::initialised("puppet", arguments);
    node.request(9, &format!(r#"{{"script":[{{"do":"misdeed","name":"{misdeed}"}}]}}"#));
    let reply: serde_json::Value = serde_json::from_str(&node.hear()).unwrap();
    assert_eq!((&reply["dest"], &reply["body"]["type"]), (&"c1".into(), &"error".into()), "{reply}");
    assert_eq!((&reply["body"]["code"], &reply["body"]["in_reply_to"]), (&13.into(), &9.into()), "{reply}");
    let ending = node.wait();
    assert_eq!(ending.status.code(), Some(1), "{}", ending.stderr);
    assert_eq!(ending.stdout, [""; 0], "a dead node says no more");
    (reply["body"]["text"].as_str().unwrap().to_owned(), ending)
}

#[test]
fn there_is_no_file_system() {
    for misdeed in ["read a file", "write a file", "list a directory"] {
        let (result, ending) = attempt(misdeed);
        assert!(result.starts_with("refused: "), "{misdeed}: {result}");
        assert!(ending.status.success());
    }
    assert!(!std::path::Path::new("/tmp/glomers-misdeed").exists());
}

#[test]
fn there_is_no_network() {
    let (reason, _) = fatal("open a connection", &[]);
    assert!(reason.starts_with("the sandbox does not provide wasi:sockets/"), "{reason}");
}

#[test]
fn there_is_no_environment_and_one_argument() {
    assert_eq!(attempt("read the environment").0, "[]");
    assert_eq!(attempt("read the arguments").0, r#"["plugin"]"#);
}

#[test]
fn there_are_no_threads() {
    assert!(attempt("start a thread").0.starts_with("refused: "));
}

#[test]
fn the_node_s_input_is_not_the_guest_s() {
    assert_eq!(attempt("read standard input").0, "allowed", "it is empty");
}

#[test]
fn a_guest_cannot_sleep() {
    let (result, ending) = attempt("sleep");
    assert_eq!(result, "slept", "time does not pass for it");
    assert!(ending.stderr.contains("ignored the plugin's blocking sleep of 3600s"), "{}", ending.stderr);
}

#[test]
fn what_a_guest_prints_goes_to_the_log_and_not_among_the_messages() {
    let (result, ending) = attempt("print");
    assert_eq!(result, "printed");
    assert_eq!(ending.stdout, [""; 0]);
    let expected = [
        r#"n1 INFO stdout: {"src":"n1","dest":"c1","body":{}}"#,
        "n1 WARN stderr: to standard error",
        "n1 INFO stdout: no end of line",
    ];
    assert_eq!(after_load(&ending.stderr).lines().collect::<Vec<_>>(), expected);
}

#[test]
fn a_guest_s_log_has_node_level_and_origin_and_can_be_filtered() {
    let lines = r#"{"do":"log","level":"debug","text":"one"},{"do":"log","level":"info","text":"two\nlines"},{"do":"log","level":"error","text":"three"},{"do":"quote"}"#;
    for (level, expected) in [
        (
            "debug",
            "n1 DEBUG plugin: one\nn1 INFO plugin: two\nn1 INFO plugin: lines\nn1 ERROR plugin: three\n",
        ),
        ("warn", "n1 ERROR plugin: three\n"),
    ] {
        let mut node = Node::initialised("puppet", &["--log-level", level]);
        node.script(lines);
        node.hear();
        assert_eq!(after_load(&node.finish().stderr), expected);
    }
}

#[test]
fn printing_without_end_fills_neither_memory_nor_disk() {
    let (reason, ending) = fatal("print without end", &["--event-timeout", "2s"]);
    assert!(reason.starts_with("one event took longer than 2s"), "{reason}");
    assert!(ending.stderr.len() < 8 << 20, "{} bytes", ending.stderr.len());
    assert!(
        ending
            .stderr
            .contains("n1 WARN host: the plugin logged too much in one event, more than the limit of 1 MiB")
    );
}

#[test]
fn memory_is_bounded() {
    let (reason, _) = fatal("allocate without end", &["--max-memory", "32MiB"]);
    assert_eq!(reason, "the plugin needs more than its memory limit of 32 MiB (--max-memory)");
}

#[test]
fn time_is_bounded() {
    let (reason, _) = fatal("loop for ever", &["--event-timeout", "100ms"]);
    assert!(reason.starts_with("one event took longer than 100ms; look for an infinite loop"), "{reason}");
    assert!(reason.ends_with("raise --event-timeout"), "{reason}");
}

#[test]
fn recursion_is_bounded() {
    let (reason, _) = fatal("recurse without end", &[]);
    assert!(reason.starts_with("stack overflow: "), "{reason}");
}

#[test]
fn output_and_calls_of_one_event_are_bounded() {
    let patience = ["--event-timeout", "60s"];
    let (reason, _) = fatal("send without end", &patience);
    assert_eq!(reason, "the plugin sent more than 64 MiB in one event");
    let (reason, _) = fatal("call without end", &patience);
    assert!(reason.starts_with("the plugin "), "{reason}");
}

/// What a guest has the host hold for it, beside its own memory: tables of calls and timers, and what one event sends.
#[cfg(target_os = "linux")]
#[test]
fn a_node_takes_no_more_than_four_times_the_memory_of_its_guest() {
    let limits = ["--max-memory", "64MiB", "--event-timeout", "60s", "--log-level", "error"];
    for misdeed in [
        "hoard",
        "answer a million times",
        "set a million timers",
        "call a million times",
        "print what is no text",
    ] {
        let mut node = Node::initialised("puppet", &limits);
        node.script(&format!(r#"{{"do":"misdeed","name":"{misdeed}"}}"#));
        while !node.hear().contains(r#""misdeed""#) {}
        let peak = node.peak_memory() >> 20;
        assert!(peak <= 4 * 64, "{misdeed}: {peak} MiB");
    }
}

#[test]
fn what_the_host_says_of_a_guest_is_bounded_too() {
    // Of answers the first is told, the second, the fourth and so on.
    for (misdeed, least) in [("answer a million times", 1 << 10), ("print what is no text", 1 << 20)] {
        let mut node = Node::initialised("puppet", &["--event-timeout", "60s"]);
        node.script(&format!(r#"{{"do":"misdeed","name":"{misdeed}"}}"#));
        node.hear();
        let logged = node.finish().stderr.len();
        assert!((least..4 << 20).contains(&logged), "{misdeed}: {logged} bytes");
    }
    let (_, ending) = fatal("assert without end", &["--event-timeout", "2s"]);
    assert!(ending.stderr.len() < 4 << 20, "{} bytes", ending.stderr.len());
}

#[test]
fn imports_need_no_more_stack_than_there_is() {
    let (reason, _) = fatal("recurse into the host", &["--event-timeout", "60s"]);
    assert!(reason.starts_with("stack overflow: "), "{reason}");
}

#[test]
fn a_successor_that_hangs_is_not_taken() {
    let mut node = Node::initialised("puppet", &["--event-timeout", "100ms"]);
    node.script(r#"{"do":"keep","state":"hang"},{"do":"quote"}"#);
    node.hear();
    node.signal(rustix::process::Signal::HUP);
    node.expect_logged("hot swap failed, so the old plugin keeps running");
    node.script(r#"{"do":"quote"}"#);
    assert!(node.hear().contains("quote"), "the old plugin answers");
}

#[test]
fn leaving_the_process_is_a_fault_like_any_other() {
    let (reason, _) = fatal("exit", &[]);
    assert!(reason.starts_with("the plugin called exit with a nonzero status; "), "{reason}");
}

#[test]
fn a_panic_is_reported_in_its_own_words_with_the_author_s_functions() {
    let (reason, ending) = fatal("panic", &[]);
    assert!(reason.starts_with("panicked at ") && reason.ends_with(": on purpose"), "{reason}");
    let report =
        format!("n1 ERROR host: the plugin crashed on input line 2, from c1:\nn1 ERROR host: {reason}\n");
    let (_, frames) = ending.stderr.split_once(&report).unwrap_or_else(|| panic!("{}", ending.stderr));
    assert!(frames.lines().all(|line| line.starts_with("n1 ERROR host:     at ")), "{frames}");
    assert!(frames.contains("at <puppet::Puppet as "), "{frames}");
    assert!(!frames.contains("std::") && !frames.contains("rust_panic"), "{frames}");
}

#[test]
fn a_dying_node_tells_everyone_who_waits_and_takes_back_its_last_event() {
    let mut node = Node::initialised("puppet", &[]);
    node.request(1, r#"{"script":[]}"#);
    node.request(
        2,
        r#"{"script":[{"do":"send","dest":"n2","body":"{}"},{"do":"reply","request":null,"body":"{}"},
                      {"do":"misdeed","name":"panic"}]}"#
            .replace('\n', " ")
            .as_str(),
    );
    for number in [1, 2] {
        let reply: serde_json::Value = serde_json::from_str(&node.hear()).unwrap();
        let body = &reply["body"];
        assert_eq!(
            (&body["type"], &body["code"], &body["in_reply_to"]),
            (&"error".into(), &13.into(), &number.into())
        );
        let text = body["text"].as_str().unwrap();
        assert!(text.starts_with("panicked at ") && text.ends_with(": on purpose"), "{text}");
    }
    assert_eq!(node.wait().stdout, [""; 0]);
}

#[test]
fn a_body_that_is_no_object_is_the_guest_s_own_fault() {
    for (body, what) in [("[1]", "not an object at byte 0"), ("{\\\"a\\\":", "unexpected end at byte 5")] {
        let mut node = Node::initialised("puppet", &[]);
        node.request(1, &format!(r#"{{"script":[{{"do":"send","dest":"n2","body":"{body}"}}]}}"#));
        assert!(
            node.hear().contains(&format!("the plugin passed a body that is not a JSON object ({what})"))
        );
        assert_eq!(node.wait().status.code(), Some(1));
    }
}
