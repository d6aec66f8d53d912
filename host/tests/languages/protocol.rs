//! Output that Maelstrom rejects fails a challenge, and similar output that it tolerates does not. The expectations follow Maelstrom's
//! `process.clj`, `net.clj` and `client.clj`.

use std::fs;
use std::path::Path;
use std::process::Command;

use glomers_test_support::process::Process;
use glomers_test_support::tools::with_language;
use glomers_test_support::{host_executable, root};
use serde_json::Value;

use super::support::host;

/// What a node prints in place of one reply, and a part of the explanation. `causes/output.js` describes the placeholders.
const REJECTED: &[(&str, &str)] = &[
    ("handling a request\nLINE", "not JSON: expected a value at byte 0: handling a request"),
    ("got LINE", "not JSON: expected a value at byte 0: got {"),
    ("LINE\n", "the line is empty"),
    ("LINE\r\r", "the line is empty"),
    ("[LINE]", "not a JSON object: [{"),
    ("{\n  \"src\": \"n0\", \"dest\": \"DEST\", \"body\": {FIELDS, \"in_reply_to\": ID}\n}", "not JSON"),
    ("LINE\n{'src':'n0','dest':'n0','body':{}}", "{'src':'n0'"),
    ("LINE\n{\"src\":\"n0\",\"dest\":\"n0\",\"body\":{\"a\":NaN}}", "NaN"),
    ("LINE\n{\"level\":\"info\"}", "`src` is missing: {\"level\""),
    ("LINE\n{\"src\":\"n0\",\"body\":{}}", "`dest` is missing"),
    ("LINE\n{\"src\":null,\"dest\":\"n0\",\"body\":{}}", "`src` must be a string"),
    ("LINE\n{\"src\":\"n0\",\"dest\":[\"n0\"],\"body\":{}}", "`dest` must be a string"),
    ("LINE\n{\"src\":\"n0\",\"dest\":\"n0\",\"body\":\"hello\"}", "`body` must be an object"),
    (r#"{"src":"n0","dest":"DEST","time":1,"body":{FIELDS,"in_reply_to":ID}}"#, "unexpected key `time`"),
    (r#"{"id":null,"src":"n0","dest":"DEST","body":{FIELDS,"in_reply_to":ID}}"#, "`id` must be an integer"),
    (
        r#"{"src":"","dest":"DEST","body":{FIELDS,"in_reply_to":ID}}"#,
        "with the sender , which does not exist",
    ),
    (
        "LINE\n{\"src\":\"n0\",\"dest\":\"seq_kv\",\"body\":{\"key\":7}}",
        "to seq_kv, which does not exist: {\"key\":7}",
    ),
    ("LINE\n{\"src\":\"n0\",\"dest\":\"c0\",\"body\":{}}", "to c0, a client that had closed"),
    ("LATELINE", "after that client had closed"),
    (r#"{"src":"n0","dest":"DEST","body":{"type":"ok","in_reply_to":ID}}"#, r#"the reply: {"type":"ok","#),
    (r#"{"src":"n0","dest":"DEST","body":{FIELDS,"in_reply_to":ID,"n":1}}"#, "unexpected field `n`"),
    (
        r#"{"src":"n0","dest":"DEST","body":{FIELDS,"in_reply_to":ID,"msg_id":null}}"#,
        "`msg_id` must be an integer",
    ),
    (r#"{"src":"n0","dest":"DEST","body":{FIELDS}}"#, "`in_reply_to` is missing"),
    (r#"{"src":"n0","dest":"DEST","body":{FIELDS,"in_reply_to":"ID"}}"#, "`in_reply_to` is \""),
    (r#"{"src":"n0","dest":"DEST","body":{FIELDS,"in_reply_to":1}}"#, "request 1 was already answered"),
];

const TOLERATED: &[&str] = &[
    " LINE \r",
    "LINE\nLINE",
    "LINE, and a remark",
    "LINE\r{\"src\":\"n0\",\"dest\":\"n0\",\"body\":{\"text\":\"a\ttab\"}}",
    "LINE\n{\"src\":\"n0\",\"dest\":\"n0\"}\n{\"src\":\"n0\",\"dest\":\"n0\",\"body\":null}",
    "LINE\n{\"src\":\"n0\",\"dest\":\"DEST\",\"body\":{\"type\":\"gossip\"}}",
    "LINE\n{\"src\":\"n0\",\"dest\":\"lin-kv\",\"body\":{\"type\":\"delete\"}}",
    r#"{"id":7,"src":"lin-kv","dest":"DEST","body":{FIELDS,"in_reply_to":ID,"msg_id":3}}"#,
    r#"{"src":"n0","dest":"DEST","body":{"type":"error","code":1234,"in_reply_to":ID,"more":1}}"#,
    r#"{"src":"n0","dest":"DEST","body":{"type":"error","in_reply_to":ID}}"#,
];

/// Runs `host` on `output.js` with these arguments. Returns the exit status and standard output.
fn run(place: &Path, words: &str, template: &str, when: &str) -> (i32, String) {
    let program = root().join("host/tests/languages/causes/output.js");
    let rest = ["--program", program.to_str().unwrap(), "--", template, when];
    let output = host(place, &words.split(' ').chain(rest).collect::<Vec<_>>());
    (output.status.code().unwrap(), String::from_utf8_lossy(&output.stdout).into_owned())
}

fn without_line_breaks(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Asserts that the only row is invalid for this cause, and returns its replay command.
#[track_caller]
fn assert_invalid(output: &str, cause: &str) -> Vec<String> {
    let row = &serde_json::from_str::<Value>(output).expect(output)[0];
    let evidence = row["evidence"].as_array().into_iter().flatten();
    let lines: Vec<_> = [&row["reason"]].into_iter().chain(evidence).filter_map(Value::as_str).collect();
    assert!(
        row["verdict"] == "invalid" && without_line_breaks(&lines.join(" ")).contains(cause),
        "{cause}: {output}"
    );
    shlex::split(row["replay"].as_str().unwrap()).unwrap()
}

#[track_caller]
fn assert_replays(place: &Path, command: &[String], cause: &str) {
    let words = ["test", "--no-report"].into_iter().chain(command[2..].iter().map(String::as_str));
    let output = host(place, &words.collect::<Vec<_>>());
    let text = without_line_breaks(&String::from_utf8_lossy(&output.stdout));
    assert!(output.status.code() == Some(1) && text.contains(cause), "{command:?}: {output:?}");
}

#[test]
#[ignore = "suite: js-programs"]
fn one_rejected_line_fails_a_challenge_and_its_replay() {
    with_language("js", |_| {
        let place = tempfile::tempdir().unwrap();
        for (index, (template, cause)) in REJECTED.iter().enumerate() {
            let (status, output) = run(place.path(), "challenges 3a --json", template, "20");
            let replay = assert_invalid(&output, cause);
            assert_eq!(status, 1, "{output}");
            if index % 6 == 0 {
                assert_replays(place.path(), &replay, cause);
            }
        }
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn tolerated_output_passes_a_challenge() {
    with_language("js", |_| {
        for template in TOLERATED {
            let (status, output) = run(tempfile::tempdir().unwrap().path(), "challenges 3a", template, "20");
            assert_eq!(status, 0, "{template}: {output}");
        }
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn the_second_message_on_a_line_is_lost_and_the_row_says_so() {
    with_language("js", |_| {
        let place = tempfile::tempdir().unwrap();
        let template = r#"{"src":"n0","dest":"n0","body":{}}LINE"#;
        assert_invalid(
            &run(place.path(), "challenges 3a --json", template, "all").1,
            "two messages on one line",
        );
        let (status, output) = run(place.path(), "challenges 3a", "LINELINE", "all");
        assert!(status == 0 && without_line_breaks(&output).contains("two messages on one line"), "{output}");
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn a_test_fails_by_default_only_if_maelstrom_s_would() {
    with_language("js", |_| {
        let place = tempfile::tempdir().unwrap();
        let malformed = r#"{"src":"n0","dest":"DEST","body":{"type":"ok","in_reply_to":ID}}"#;
        for (flags, template, when, expected, text) in [
            ("", "debug\nLINE", "init", 1, "Output that is not a message"),
            ("", "debug\nLINE", "all", 1, "Output that is not a message"),
            ("", "debug\nLINE", "20", 2, "but Maelstrom would have stopped reading the output of n0"),
            (" --availability total", "debug\nLINE", "20", 1, "Output that is not a message"),
            (" --protocol-violations warn", "debug\nLINE", "all", 0, "Everything looks good"),
            ("", malformed, "20", 1, "Malformed RPC response"),
        ] {
            let words = format!(
                "test -w broadcast --node-count 1 --time-limit 5 --rate 20 --seed 1 --no-report{flags}"
            );
            let (status, output) = run(place.path(), &words, template, when);
            assert!(status == expected && output.contains(text), "{flags} {when}: {output}");
        }
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn a_schedule_keeps_the_verdict_that_it_was_stored_with() {
    with_language("js", |_| {
        let place = tempfile::tempdir().unwrap();
        let test =
            |words: &str| run(place.path(), &format!("test --no-report {words}"), "debug\nLINE", "all").0;
        assert_eq!(test("-w broadcast --node-count 1 --time-limit 2 --seed 1"), 1);
        let schedule =
            glomers_report::store::file::read(&place.path().join("store/latest/schedule.json")).unwrap();
        let schedule = String::from_utf8(schedule).unwrap();
        for (text, status) in [(schedule.replace(" --protocol-violations auto", ""), 0), (schedule, 1)] {
            fs::write(place.path().join("schedule.json"), text).unwrap();
            assert_eq!(test("--schedule schedule.json"), status);
        }
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn host_dev_fails_one_rejected_line() {
    with_language("js", |_| {
        let place = tempfile::tempdir().unwrap();
        let source = fs::read_to_string(root().join("host/tests/languages/causes/output.js")).unwrap();
        fs::write(
            place.path().join("node.js"),
            source.replace("process.argv.slice(2)", r"['oops\nLINE', '2']"),
        )
        .unwrap();
        let mut command = Command::new(host_executable());
        command.args("dev --program node.js -w broadcast -- --node-count 1 --time-limit 3".split(' '));
        let (mut dev, mut output) = (Process::start(command.current_dir(&place)), String::new());
        while !output.contains(" pass, after ") {
            output += &dev.hear();
        }
        assert!(output.contains("FAIL") && output.contains(": oops"), "{output}");
    });
}

#[cfg(unix)]
#[test]
fn a_native_node_fails_a_challenge_for_a_debug_line() {
    let script = r#"while read line; do
        id=${line##*\"msg_id\":}; src=${line#*\"src\":\"}; text=${line#*\"echo\":\"}
        case $line in *'"init"'*) body='"type":"init_ok"';; *) body='"type":"echo_ok","echo":"'${text%%\"*}'"';; esac
        echo '{"src":"n0","dest":"'${src%%\"*}'","body":{'$body',"in_reply_to":'${id%%[!0-9]*}'}}'
        case $body in *echo_ok*) echo replied;; esac
    done"#;
    let place = tempfile::tempdir().unwrap();
    let output = host(place.path(), &["challenges", "1", "--json", "--bin", "/bin/sh", "--", "-c", script]);
    let replay = assert_invalid(&String::from_utf8_lossy(&output.stdout), "at byte 0: replied");
    // A real-time run cannot be repeated, so grading must store the run itself.
    let stored = std::fs::read_to_string(place.path().join("store/latest/results.json")).unwrap();
    assert!(stored.contains("at byte 0: replied"), "{stored}");
    let checked = host(place.path(), &["check", "store/latest"]);
    assert_eq!(checked.status.code(), Some(1), "{checked:?}");
    assert_replays(place.path(), &replay, "at byte 0: replied");
}
