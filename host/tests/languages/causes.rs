//! A failure comes with its cause in every output, and with no cause that the run does not support. The programs are in `causes/`.

use std::fs;

use glomers_test_support::root;
use glomers_test_support::tools::with_language;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::support::{build_source, host};

/// Runs `host` on a program of `causes/` with one argument, and checks its exit status. Returns standard output.
#[track_caller]
fn run(place: &TempDir, words: &str, (program, mode): (&str, &str), status: i32) -> String {
    let program = root().join("host/tests/languages/causes").join(program);
    let rest = ["--no-report", "--junit", "junit.xml", "--program", program.to_str().unwrap(), "--", mode];
    let output = host(place.path(), &words.split_whitespace().chain(rest).collect::<Vec<_>>());
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    assert_eq!(output.status.code(), Some(status), "{text}{}", String::from_utf8_lossy(&output.stderr));
    text
}

/// The text of the first `<failure>` of the last run.
fn junit_text(place: &TempDir) -> String {
    let xml = fs::read_to_string(place.path().join("junit.xml")).unwrap();
    let element = xml.split_once("<failure ").and_then(|(_, rest)| rest.split_once("</failure>"));
    element.unwrap_or_else(|| panic!("{xml}")).0.split_once('>').unwrap().1.replace("&apos;", "'")
}

#[test]
#[ignore = "suite: python-programs"]
fn a_dead_task_is_quoted_once_in_every_output() {
    with_language("python", |_| {
        let (place, program) = (tempfile::tempdir().unwrap(), ("dead_task.py", "-"));
        let broadcast = "-w broadcast --node-count 2 --time-limit 1 --rate 20 --seed 1";
        for command in ["test", "test --seeds 1 --no-shrink", "hunt --first"] {
            let output = run(&place, &format!("{command} {broadcast}"), program, 1);
            let junit = junit_text(&place);
            for text in [&output, &junit] {
                assert_eq!(text.matches("KeyError: 'n").count(), 1, "{command}: {text}");
                assert!(
                    text.contains("logged an uncaught exception") && text.contains("at replicate ("),
                    "{text}"
                );
            }
            assert!(junit.to_lowercase().starts_with("lost"), "{junit}");
        }
        let words = "test -w txn-rw-register --consistency-models read-committed --node-count 2 --time-limit 2 --rate 100";
        let unproven = run(&place, &format!("{words} --seed 1"), program, 2);
        assert!(unproven.contains("not replicated") && unproven.contains("KeyError: 'n"), "{unproven}");
    });
}

/// n1 is cut off while it receives 111 and 11, and while its heartbeats count up to 11 and beyond.
fn partitioned(mode: &str, status: i32) -> (String, Value) {
    let place = tempfile::tempdir().unwrap();
    let scenario = json!({"test": "-w broadcast --nodes n1,n2 --time-limit 2", "seed": 1, "schedule": [
        {"at": 0, "until": 1.5, "fault": "partition", "cut": {"n2": ["n1"]}},
        {"at": 0.25, "node": "n1", "f": "broadcast", "value": 111},
        {"at": 0.45, "node": "n1", "f": "broadcast", "value": 11},
    ]});
    fs::write(place.path().join("scenario.json"), scenario.to_string()).unwrap();
    let output = run(&place, "test --schedule scenario.json", ("broadcast.js", mode), status);
    (
        output,
        serde_json::from_slice(&fs::read(place.path().join("store/latest/results.json")).unwrap()).unwrap(),
    )
}

#[test]
#[ignore = "suite: js-programs"]
fn each_lost_value_names_the_message_that_carried_it() {
    with_language("js", |_| {
        let (output, results) = partitioned("once", 1);
        for (place, (value, time)) in [(111, "0.250"), (11, "0.450")].into_iter().enumerate() {
            let cause = format!(
                "the `batch` that carried {value} from n1 to n2 was dropped by a partition at {time} s; no other message \
                 brought {value} to n2"
            );
            assert_eq!(results["violations"][place]["details"], json!([cause]));
            assert!(output.contains(if place == 0 { &cause } else { "… and 1 more" }), "{output}");
        }
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn harmless_drops_and_log_lines_are_not_blamed() {
    with_language("js", |_| {
        for (mode, status) in [("retries", 0), ("forgets", 1), ("silent", 1)] {
            let (output, _) = partitioned(mode, status);
            assert!(
                ["dropped", "delivered", "logged"].iter().all(|word| !output.contains(word)),
                "{mode}: {output}"
            );
        }
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn an_unhandled_rejection_is_quoted() {
    with_language("js", |_| {
        let (output, _) = partitioned("rejects", 1);
        assert!(output.contains("n1 logged an uncaught exception at 0.250 s: TypeError: "), "{output}");
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn a_shrunk_timeline_has_the_dropped_message() {
    with_language("js", |_| {
        let words = "test -w broadcast --node-count 3 --time-limit 0.6 --rate 30 --nemesis partition --nemesis-interval 0.2 --seed 1 --shrink";
        let output = run(&tempfile::tempdir().unwrap(), words, ("broadcast.js", "once"), 1);
        let timeline = output.split_once("timeline:").unwrap().1;
        assert!(timeline.contains("`batch` from n") && !timeline.contains("heartbeat"), "{output}");
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn a_stale_read_is_blamed_only_if_it_fits_the_wrong_sum() {
    with_language("js", |_| {
        let place = tempfile::tempdir().unwrap();
        let words = "test -w g-counter --node-count 3 --time-limit 1 --rate 50 --seed 1";
        let (stale, overwritten) =
            ("read a stale value from seq-kv", "overwrote an update after a stale read");
        for (mode, cause) in [("reads", stale), ("caches", stale), ("overwrites", overwritten)] {
            let output = run(&place, words, ("counter.js", mode), 1);
            assert!(output.contains(cause) && junit_text(&place).contains(cause), "{mode}: {output}");
            assert_eq!(output.contains(overwritten), mode == "overwrites", "{mode}: {output}");
        }
        for (mode, status) in [("barrier", 0), ("doubles", 1)] {
            let output = run(&place, words, ("counter.js", mode), status);
            assert!(!output.contains("stale"), "{mode}: {output}");
        }
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn a_delivered_and_ignored_message_is_named() {
    with_language("js", |_| {
        let place = tempfile::tempdir().unwrap();
        let words = "test -w broadcast --node-count 2 --time-limit 1 --rate 20 --seed 1";
        for (mode, evidence) in
            [("ignores", ""), ("complains", "it logged: no handler"), ("refuses", "it replied {")]
        {
            let output = run(&place, words, ("broadcast.js", mode), 1);
            assert!(
                output.contains("the `rumour` that carried ") && output.contains(" was delivered at "),
                "{output}"
            );
            assert!(output.contains(evidence), "{output}");
            assert_eq!(output.contains("did not handle the `rumour` from n"), mode != "ignores", "{output}");
        }
    });
}

/// Grades the program at `path` on 3a, from the directory above its project. `files` are in that project.
fn graded(path: &str, files: &[(&str, &str)]) -> String {
    let place = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let file = place.path().join("my project").join(name);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, text).unwrap();
    }
    let output = host(place.path(), &["challenges", "3a", "--program", &format!("my project/{path}")]);
    String::from_utf8_lossy(&output.stdout).split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
#[ignore = "suite: python-programs"]
fn a_python_traceback_names_the_program_s_own_file() {
    with_language("python", |_| {
        let source = "import json, sys\nsys.stdin.readline()\njson.dumps({1})\n";
        let output = graded("python/main.py", &[("pyproject.toml", ""), ("python/main.py", source)]);
        assert!(
            output.contains("(my project/python/main.py:3)") && !output.contains("encoder.py"),
            "{output}"
        );
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn a_typescript_stack_names_a_path_from_the_working_directory() {
    with_language("js", |_| {
        let source = "const count: number = 1;\nthrow new Error('no ' + count);\n";
        let output = graded("src/main.ts", &[("package.json", "{}"), ("src/main.ts", source)]);
        assert!(output.contains("my project/src/main.ts:2"), "{output}");
    });
}

#[test]
#[ignore = "suite: rust-programs"]
fn a_rust_panic_names_a_path_from_the_working_directory() {
    with_language("rust", |_| {
        let files = [
            ("Cargo.toml", "[workspace]\nmembers = [\"node\"]\nresolver = \"2\""),
            ("node/Cargo.toml", "[package]\nname = \"node\"\nedition = \"2021\""),
            ("node/src/main.rs", "fn main() {\n    panic!();\n}"),
        ];
        let output = graded("node", &files);
        assert!(output.contains("panicked at my project/node/src/main.rs:2:"), "{output}");
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn a_failed_row_shows_the_warning_that_explains_it() {
    with_language("js", |_| {
        let source = "require('readline').createInterface({ input: process.stdin }).on('line', line => {
            const { src, dest, body } = JSON.parse(line), txn = body.txn?.filter(([f]) => f === 'r');
            console.log(JSON.stringify({ src: dest, dest: src, body: { type: body.type + '_ok', in_reply_to: body.msg_id, txn } }));
        });";
        let place = tempfile::tempdir().unwrap();
        fs::write(place.path().join("node.js"), source).unwrap();
        let output = host(place.path(), &["challenges", "6a", "--program", "node.js"]);
        let text = String::from_utf8_lossy(&output.stdout);
        assert!(!output.status.success() && text.contains("replies do not match their requests"), "{text}");
    });
}

#[test]
#[ignore = "suite: go-programs"]
fn a_hang_in_go_names_the_lines_at_which_goroutines_wait() {
    with_language("go", |_| {
        let place = tempfile::tempdir().unwrap();
        let words = "test -w broadcast --node-count 3 --time-limit 12 --rate 10 --seed 1";
        for (mode, ending, comments) in [
            ("holds-lock", "a deadlock", ["the call", "the outer lock"]),
            ("locks-twice", "got no further than", ["the inner lock", "the nested call"]),
        ] {
            let output = run(&place, words, ("locks.go", mode), 1);
            assert!(output.contains(ending) && junit_text(&place).contains(ending), "{output}");
            assert!(!output.contains("check that the node handles"), "{output}");
            for comment in comments {
                let index = include_str!("causes/locks.go").lines().position(|line| line.ends_with(comment));
                assert!(
                    output.contains(&format!("causes/locks.go:{})", index.unwrap() + 1)),
                    "{comment}: {output}"
                );
            }
        }
        run(&place, words, ("locks.go", "never-starts"), 255);
        let output = fs::read_to_string(place.path().join("store/latest/results.json")).unwrap();
        assert!(output.contains("waits to receive from a channel at main.handle ("), "{output}");
        let partitioned = format!("{words} --nemesis partition --nemesis-interval 1 --availability total");
        let output = run(&place, &partitioned, ("locks.go", "correct"), 1);
        assert!(output.contains("timed out") && !output.contains("never replied"), "{output}");
    });
}

#[test]
#[ignore = "suite: go-programs"]
fn neither_delays_at_locks_nor_close_timers_are_timers_without_a_unit() {
    with_language("go", |_| {
        let place = tempfile::tempdir().unwrap();
        for (mode, flags) in [("silent", ""), ("silent", "--scheduling-jitter 1"), ("sleeps", "")] {
            let words =
                format!("test -w broadcast --node-count 3 --time-limit 10 --rate 100 --seed 1 {flags}");
            let output = run(&place, &words, ("locks.go", mode), 1);
            assert!(!output.contains("without a unit"), "{mode} {flags}: {output}");
        }
    });
}

#[test]
#[ignore = "suite: go-servers"]
fn an_absent_local_service_does_not_hide_why_a_server_failed_to_start() {
    with_language("go", |_| {
        let source = r#"package main
import ("fmt"; "net")
func main() {
	net.Dial("tcp", "localhost:2003")
	listener, _ := net.Listen("tcp", ":7000")
	for data := map[string]string{}; ; {
		client, _ := listener.Accept()
		var key, value string
		fmt.Fscanln(client, &key, &value)
		if value != "" { data[key], value = value, "OK" } else if value = data[key]; value == "" { value = "ERR none" }
		fmt.Fprintln(client, value)
		client.Close()
	}
}"#;
        let place = tempfile::tempdir().unwrap();
        fs::write(place.path().join("main.go"), source).unwrap();
        fs::write(place.path().join("go.mod"), "module kv\n\ngo 1.22\n").unwrap();
        for (port, cause) in [(7000, "`missing` does not match"), (7001, "check the client's port")] {
            let table = format!(
                "[server]\npackage = '.'\nflags = '-w lin-kv --node-count 1'\n[server.client]\nprotocol = 'line'\n\
                 port = {port}\nwrite = '{{key}} {{value}}'\nread = '{{key}}'\nmissing = 'NOT FOUND'\n"
            );
            fs::write(place.path().join("host.toml"), table).unwrap();
            host(place.path(), &["test", "--seed", "1", "--time-limit", "1", "--no-report"]);
            let results = fs::read(place.path().join("store/latest/results.json")).unwrap();
            let aborted = &serde_json::from_slice::<Value>(&results).unwrap()["aborted"];
            assert!(aborted["reason"].as_str().unwrap().contains(cause), "{aborted}");
            assert!(aborted["details"].to_string().contains("port 2003"), "{aborted}");
        }
    });
}

#[test]
#[ignore = "suite: python"]
fn a_grade_quotes_the_warning_about_a_call_that_was_never_awaited() {
    const PLUGIN: &str = r#"from glomers import node
values = set()
@node.handler("topology")
async def topology(request): return {"type": "topology_ok"}
@node.handler("read")
async def read(request): return {"type": "read_ok", "messages": list(values)}
@node.handler("broadcast")
async def broadcast(request):
    if request.body["message"] not in values:
        values.add(request.body["message"])
        for peer in node.peers:
            await node.call(peer, {"type": "broadcast", "message": request.body["message"]})
    return {"type": "broadcast_ok"}
"#;
    with_language("python", |language| {
        let place = tempfile::tempdir().unwrap();
        for (source, status) in [(PLUGIN.to_owned(), 0), (PLUGIN.replace("await ", ""), 1)] {
            let plugin = build_source(place.path(), "mine", language, &source);
            let output = host(place.path(), &["challenges", "3b", "--plugin", plugin.to_str().unwrap()]);
            let grade = String::from_utf8_lossy(&output.stdout);
            assert_eq!(output.status.code(), Some(status), "{grade}");
            assert_eq!(grade.contains("never awaited"), status == 1, "{grade}");
        }
    });
}
