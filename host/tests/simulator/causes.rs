//! Warnings name the real cause, and one cause does not hide another.

use std::fs;
use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugins;
use glomers_test_support::runs::test;

use super::native::{INIT_OK, script};

#[test]
fn a_second_init_ok_is_called_that_whenever_it_comes() {
    let reply = r#"{"src":"n1","dest":"c0","body":{"type":"init_ok","in_reply_to":1}}"#;
    for replies in [
        format!("read line; printf '%s\\n' '{reply}' '{reply}';"),
        format!("{INIT_OK} sleep 0.3; echo '{reply}';"),
    ] {
        let run = script(&format!("{replies} cat >/dev/null"), &["--rate", "0"]);
        assert!(run.stdout().contains("it replied to `init` from c0 twice"), "{}", run.stdout());
    }
}

#[test]
fn each_bad_request_to_a_service_has_its_own_warning() {
    let requests = [r#""type":"write","key":1"#, r#""type":"delete","key":1"#, r#""type":"read""#];
    let send = |fields| format!(r#"echo '{{"src":"n1","dest":"lin-kv","body":{{{fields},"msg_id":1}}}}';"#);
    let run = script(&format!("{INIT_OK} {} cat >/dev/null", requests.map(send).concat()), &["--rate", "0"]);
    for cause in ["without `value`", "not `delete`", "without `key`"] {
        assert!(run.stdout().contains(cause), "{cause}: {}", run.stdout());
    }
}

#[test]
fn a_dropped_reply_explains_a_silent_plugin_even_without_a_log() {
    let run = test(
        "-w g-counter --plugin g-counter --node-count 1 --latency 20 --request-timeout 1ms --time-limit 10 --seed 1 \
         --log-level error --no-report",
    );
    assert!(run.stdout().contains("sent after --request-timeout"), "{}", run.stdout());
}

#[test]
fn a_node_that_never_replicates_does_not_pass_6b_or_6c() {
    // Without a fault to commit, the saboteur is a correct single node that ignores its peers.
    let mut command = Command::new(host_executable());
    command.args(["challenges", "6a", "6b", "6c", "--json", "--plugin"]).arg(plugins().join("saboteur.wasm"));
    let rows: serde_json::Value = serde_json::from_slice(&command.output().unwrap().stdout).unwrap();
    assert_eq!([0, 1, 2].map(|row| &rows[row]["verdict"]), ["pass", "unproven", "unproven"]);
    assert!(rows[1]["reason"].as_str().unwrap().contains("not replicated"), "{rows}");
}

#[test]
fn a_conversation_that_expects_nothing_fails_and_line_ends_do_not_matter() {
    let init =
        r#"> {"src":"c1","dest":"n1","body":{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1"]}}"#;
    let talk = |reply| format!("# start\r{init}\r< {{\"src\":\"n1\",\"dest\":\"{reply}\",\"body\":\"*\"}}\r");
    for (text, status) in
        [(String::new(), 1), ("# nothing\n".to_owned(), 1), (talk("c2"), 1), (talk("c1"), 0)]
    {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(file.path(), &text).unwrap();
        let mut command = Command::new(host_executable());
        command.arg("converse").arg(file.path()).arg("--plugin").arg(plugins().join("saboteur.wasm"));
        assert_eq!(command.output().unwrap().status.code(), Some(status), "{text}");
    }
}

#[test]
fn two_sends_that_got_one_offset_are_listed_with_their_nodes() {
    // Each node has a log of its own, which is correct only for a single node.
    let words = "-w kafka --plugin saboteur --concurrency 2n --time-limit 2 --rate 100 --seeds 1 --no-shrink --no-report";
    let output = test(&format!("{words} --node-count 2")).stdout();
    let lines: Vec<&str> = output.lines().take_while(|line| !line.starts_with("seeds ")).collect();
    let [reason, first, second, cause] = lines[..] else { panic!("{output}") };
    assert!(cause.contains("no node sent a message"), "{output}");
    assert!(
        ["Inconsistent offset", " via n0", " via n1"].iter().all(|part| reason.contains(part)),
        "{output}"
    );
    assert!(
        [first, second].iter().all(|row| row.contains("  send ") && row.contains("(got offset ")),
        "{output}"
    );
    assert_eq!(test(&format!("{words} --node-count 1")).status(), 0);
}

#[test]
fn an_exception_of_a_process_is_quoted_unless_the_run_passes() {
    let stack = r"Exception in thread \042main\042 java.lang.IllegalStateException: \033[2J\n\tat Node.run(Node.java:7)\n";
    let node = format!("printf '{stack}' >&2; {INIT_OK}");
    let refuse =
        r#"read line; echo '{"src":"n1","dest":"c1","body":{"type":"error","code":13,"in_reply_to":1}}';"#;
    let failed = script(&format!("{node} {refuse} cat >/dev/null"), &["--time-limit", "0.1"]).stdout();
    assert!(
        failed.contains("n1 logged an uncaught exception: java.lang.IllegalStateException: "),
        "{failed}"
    );
    assert!(failed.contains("at Node.run(Node.java:7)") && !failed.contains('\u{1b}'), "{failed}");
    let echo = format!(
        "printf '{stack}' >&2; exec '{}' --plugin '{}'",
        host_executable(),
        plugins().join("saboteur.wasm").display()
    );
    let passed = script(&echo, &[]).stdout();
    assert!(passed.contains("Everything looks good") && !passed.contains("logged"), "{passed}");
}
