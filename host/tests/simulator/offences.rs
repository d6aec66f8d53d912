//! What Maelstrom stops listening to a node for, and replies that answer nothing: each is told, with the node and the
//! message, and `--strict` makes the former invalid. `languages/protocol.rs` tests the default verdict and the grade.

use glomers_test_support::runs::{Finished, test, test_with};
use glomers_test_support::tools;

use super::native::{INIT_OK, script};

/// How every warning of what Maelstrom would do ends.
const MUTED: &str = "Maelstrom would stop reading this node's output";

fn kinds(run: &Finished) -> Vec<(String, bool)> {
    let results = run.results();
    let offences = results["nodes"]["offences"].as_array().expect("offences").clone();
    let kind = |offence: &serde_json::Value| {
        let fatal = offence["fatal-under-maelstrom"].as_bool().expect("a boolean");
        (offence["kind"].as_str().expect("a kind").to_owned(), fatal)
    };
    offences.iter().map(kind).collect()
}

/// The run is valid with a warning, and invalid for the same reason under `--strict`.
#[track_caller]
fn warned_and_strictly_invalid(words: &str, kind: &str, told: &str) {
    let run = test(words);
    let stdout = run.stdout();
    assert_eq!(run.status(), 0, "{stdout}{}", run.stderr());
    let warning = stdout.lines().find(|line| line.contains(told) && line.contains(MUTED));
    assert!(warning.is_some_and(|line| line.contains("warning: ")), "{told}: {stdout}");
    assert!(kinds(&run).contains(&(kind.to_owned(), true)), "{:?}", kinds(&run));
    let strict = test(&format!("{words} --strict"));
    assert_eq!(strict.status(), 1, "{}", strict.stdout());
    let stdout = strict.stdout();
    assert!(stdout.lines().any(|line| line.contains(told) && !line.contains("warning")), "{stdout}");
}

/// Standard output, with each wrapped finding on one line.
fn unwrapped(run: &Finished) -> String {
    let line = |line: &str| match line.strip_prefix("    ").filter(|rest| !rest.starts_with(' ')) {
        Some(continuation) => format!(" {continuation}"),
        None => format!("\n{line}"),
    };
    run.stdout().lines().map(line).collect()
}

#[test]
fn a_message_to_a_node_that_is_not_there_yet_is_told() {
    let words = "-w echo --plugin saboteur --set fault=early --node-count 25 --time-limit 2 --seed 1 --cluster-wait 0s";
    warned_and_strictly_invalid(words, "too-early", " had started; ");
    let side_by_side = test(&format!("{words} --start-spread 0"));
    assert!(!side_by_side.stdout().contains("warning: "), "{}", side_by_side.stdout());
}

#[test]
fn an_answer_to_a_client_that_is_gone_is_told() {
    let words = "-w broadcast --plugin saboteur --set fault=late --node-count 1 --concurrency 4 --rate 20 \
        --time-limit 20 --seed 1 --request-timeout 0s";
    warned_and_strictly_invalid(words, "too-late", " 1.000 s after that client had closed; ");
}

#[test]
fn an_answer_that_comes_late_to_a_client_that_is_there_is_told_and_not_held_against_the_node() {
    let words = "-w unique-ids --plugin saboteur --set fault=late --node-count 1 --concurrency 4 --rate 20 \
        --time-limit 20 --seed 1 --request-timeout 0s --strict";
    let run = test(words);
    assert_eq!(run.status(), 0, "{}", run.stdout());
    // At the end of the run the last answers have not come yet.
    assert!(kinds(&run).iter().all(|(kind, _)| kind == "late" || kind == "mute"), "{:?}", kinds(&run));
    assert!(run.stdout().contains(" had timed out ("), "{}", run.stdout());
}

/// A node that answers `init` and then each echo with this line, in which NUMBER is the request's `msg_id`, CLIENT who
/// asked, TEXT what is to be said again.
fn answering(line: &str, more: &[&str]) -> Finished {
    let read = r#"read line; number=${line##*\"msg_id\":}; number=${number%%\}*}; client=${line#*\"src\":\"}; client=${client%%\"*}; text=${line#*\"echo\":\"}; text=${text%%\"*};"#;
    let line = line
        .replace("NUMBER", r#"'"$number"'"#)
        .replace("CLIENT", r#"'"$client"'"#)
        .replace("TEXT", r#"'"$text"'"#);
    let answer = format!("{read} printf '%s\\n' '{line}';");
    let init = r#"read line; echo '{"src":"n1","dest":"c0","body":{"type":"init_ok","in_reply_to":1}}';"#;
    script(&format!("{init} while true; do {answer} done"), more)
}

/// Leaves the verdict to the checkers.
const WARN: &[&str] = &["--protocol-violations", "warn"];

const GOOD: &str =
    r#"{"src":"n1","dest":"CLIENT","body":{"type":"echo_ok","in_reply_to":NUMBER,"echo":"TEXT"}}"#;

#[test]
fn an_honest_script_is_valid_and_warned_of_nothing() {
    let run = answering(GOOD, &["--strict"]);
    assert_eq!((run.status(), kinds(&run)), (0, Vec::new()), "{}", run.stdout());
}

#[test]
fn the_wrong_source_is_told() {
    let stranger = GOOD.replace("n1", "n7");
    let run = answering(&stranger, WARN);
    assert_eq!(run.status(), 0, "{}", run.stdout());
    assert!(run.stdout().contains("with the sender n7, which does not exist; Maelstrom would stop reading"));
    assert_eq!(answering(&stranger, &[]).status(), 1);
    // Maelstrom only looks whether there is somebody of that name.
    let service = GOOD.replace("n1", "lin-kv");
    assert!(answering(&service, &[]).stdout().contains("with the sender lin-kv; Maelstrom would accept it"));
    assert_eq!(answering(&service, &["--strict"]).status(), 1);
}

#[test]
#[ignore = "suite: processes"]
fn a_request_may_be_passed_on_as_it_came_and_not_otherwise() {
    tools::with_python(|| {
        // n1 has n2 answer for it; python writes JSON with other spaces than it has read.
        let node = |change: &str| {
            format!(
                r#"
import json, sys
me = None
for line in sys.stdin:
    m = json.loads(line); b = m["body"]
    def say(src, dest, body): print(json.dumps({{"src": src, "dest": dest, "body": body}}), flush=True)
    if b["type"] == "init":
        me = b["node_id"]; say(me, m["src"], {{"type": "init_ok", "in_reply_to": b["msg_id"]}})
    elif me == "n1":
        {change}; say(m["src"], "n2", b)
    else:
        say(me, m["src"], {{"type": "echo_ok", "echo": b["echo"], "in_reply_to": b["msg_id"]}})
"#
            )
        };
        for (change, status) in [("pass", 0), ("b['echo'] += '!'", 1)] {
            let words =
                ["-w", "echo", "--bin", "/usr/bin/env", "--nodes", "n1,n2", "--time-limit", "1", "--strict"];
            let run =
                test_with(&[&words[..], &["--rate", "20", "--", "python3", "-c", &node(change)]].concat());
            assert_eq!(run.status(), status, "{change}: {}{}", run.stdout(), run.stderr());
            let is_blamed = run.stdout().contains("with the sender c");
            assert_eq!(is_blamed, status == 1, "{}", run.stdout());
        }
    });
}

#[test]
fn a_message_to_nobody_and_a_line_that_is_none_are_invalid_if_strict() {
    for (line, kind, told) in [
        (
            format!("{}\n{GOOD}", GOOD.replace("CLIENT", "n9")),
            "unknown-destination",
            "to n9, which does not exist",
        ),
        (
            format!("{}\n{GOOD}", GOOD.replace("CLIENT", "c99")),
            "unknown-destination",
            "to c99, which does not exist",
        ),
        (format!("ready\n{GOOD}"), "not-a-message", "a line of its output is not a message: not JSON"),
        (GOOD.replace("{\"src\"", "{\"time\":1,\"src\""), "not-a-message", "`time` next to src"),
        (
            GOOD.replace("{\"src\"", "{\"id\":null,\"src\""),
            "not-a-message",
            "`id` must be an integer, got null",
        ),
        (format!("\n{GOOD}"), "not-a-message", "the line is empty"),
    ] {
        let run = answering(&line, WARN);
        assert_eq!((run.status(), kinds(&run)), (0, vec![(kind.to_owned(), true)]), "{}", run.stdout());
        assert!(unwrapped(&run).contains(told) && unwrapped(&run).contains(MUTED), "{}", run.stdout());
        assert_eq!(answering(&line, &[WARN, &["--strict"]].concat()).status(), 1, "{line}");
    }
}

#[test]
fn a_reply_that_answers_nothing_is_told_with_the_reason_and_the_message() {
    for (line, reason) in [
        (GOOD.replace("NUMBER", "\"NUMBER\""), "`in_reply_to` is \"1\", but it must be 1"),
        (GOOD.replace("NUMBER", "NUMBER.0"), "`in_reply_to` is 1.0, but it must be 1"),
        (GOOD.replace("NUMBER", "1NUMBER"), "`in_reply_to` is 11, but it must be 1"),
        (GOOD.replace("\"in_reply_to\":NUMBER,", ""), "`in_reply_to` is missing; it must be 1"),
    ] {
        let run = answering(&line, &[]);
        assert_eq!(run.status(), 1, "{reason}: {}", run.stdout());
        let told = format!("its message to c2 matches no pending request: {reason}");
        let warning = run.stdout().lines().find(|line| line.contains(&told)).map(str::to_owned);
        let warning = warning.unwrap_or_else(|| panic!("{told}: {}", run.stdout()));
        assert!(warning.contains(r#"{"type":"echo_ok""#) && !warning.contains(MUTED), "{warning}");
        assert!(kinds(&run).contains(&("answers-nothing".to_owned(), false)));
    }
}

#[test]
fn more_than_a_message_in_a_line_is_told_and_makes_no_node_mute() {
    for (behind, told) in [
        (GOOD, "two messages on one line; end each with a newline"),
        (",", "unexpected `,` after the message"),
    ] {
        let run = answering(&format!("{GOOD}{behind}"), &[]);
        assert!(run.stdout().contains(told) && !run.stdout().contains(MUTED), "{}", run.stdout());
        assert!(kinds(&run).contains(&("not-a-message".to_owned(), false)));
    }
}

#[test]
fn a_second_answer_is_told() {
    let run = answering(&format!("{GOOD}\n{GOOD}"), &[]);
    assert_eq!(
        (run.status(), kinds(&run)),
        (0, vec![("answers-nothing".to_owned(), false)]),
        "{}",
        run.stdout()
    );
    assert!(
        run.stdout().contains("matches no pending request: request 1 was already answered"),
        "{}",
        run.stdout()
    );
}

#[test]
fn half_a_surrogate_pair_is_a_string_like_any_other() {
    let run = answering(&GOOD.replace("TEXT", "\\ud800"), &[]);
    assert_eq!((run.status(), kinds(&run)), (1, Vec::new()), "{}", run.stdout());
    assert!(!run.stdout().contains("sent no reply"), "{}", run.stdout());
}

#[test]
fn nodes_that_were_killed_are_not_called_mute() {
    let words = "-w unique-ids --plugin unique-ids --node-count 3 --rate 100 --time-limit 20 --nemesis kill \
        --nemesis-interval 2 --no-report";
    for seed in 1..=5 {
        let run = test(&format!("{words} --seed {seed}"));
        assert!(run.results()["nodes"]["offences"].as_array().unwrap().is_empty(), "{}", run.stdout());
    }
}

#[test]
fn nodes_that_were_stopped_are_blamed_for_nothing_they_could_not_know() {
    for (workload, plugin) in [("unique-ids", "unique-ids"), ("broadcast", "broadcast"), ("g-set", "g-set")] {
        let words = format!(
            "-w {workload} --plugin {plugin} --node-count 3 --rate 50 --time-limit 40 --nemesis pause \
             --nemesis-interval 7 --strict --no-report"
        );
        for seed in 1..=5 {
            let run = test(&format!("{words} --seed {seed}"));
            assert_eq!((run.status(), kinds(&run)), (0, Vec::new()), "{seed}: {}", run.stdout());
        }
    }
}

#[test]
fn a_read_of_what_nobody_wrote_is_invalid() {
    let words = "-w txn-rw-register --plugin saboteur --set fault=invent --node-count 1 --concurrency 2n --rate 50 \
        --time-limit 5 --seed 1";
    let run = test(words);
    let told = |stdout: &str| stdout.lines().find(|line| line.contains("1000000")).map(str::to_owned);
    assert_eq!(run.status(), 1, "{}", run.stdout());
    assert!(told(&unwrapped(&run)).is_some_and(|line| !line.contains("warning: ")), "{}", run.stdout());
}

#[test]
fn why_a_node_is_mute_is_told_as_far_as_it_shows() {
    let astray =
        r#"read line; echo '{"src":"n1","dest":"n1","body":{"type":"echo_ok","echo":"","in_reply_to":1}}';"#;
    for (does, told) in [
        (astray, r#"; its "echo_ok" to c"#),
        ("read line; echo KeyError: 3 >&2;", "; its last line on standard error: KeyError: 3"),
        ("read line;", "; check that the node handles `echo` and flushes standard output after each message"),
        ("while read line; do :; done; echo held;", "only after its input was closed; flush standard output"),
    ] {
        let run = script(&format!("{INIT_OK} {does} cat >/dev/null"), &[]);
        assert!(run.stdout().contains(told), "{}", run.stdout());
    }
}

#[test]
fn a_service_is_told_of_with_what_it_could_make_of_a_request() {
    let ask = |body: &str| format!(r#"read line; echo '{{"src":"n1","dest":"seq-kv","body":{body}}}';"#);
    for (body, told) in [
        (
            r#"{"type":"write","key":1,"msg_id":1}"#,
            "it sent seq-kv a request without `value`, which counts as null",
        ),
        (r#"{"type":"read","key":1}"#, "it sent seq-kv a request without `msg_id`"),
    ] {
        let run = script(&format!("{INIT_OK} {} cat >/dev/null", ask(body)), &[]);
        assert!(run.stdout().contains(told), "{}", run.stdout());
    }
}
