//! A grade follows the challenge, and a learner's failure comes with its cause.

use std::fs;
use std::process::Command;

use glomers_test_support::process::Process;
use glomers_test_support::tools::with_language;
use glomers_test_support::{host_executable, root};
use tempfile::TempDir;

use super::support::host;

/// A directory with a JavaScript solution that uses the library of the grading corpus.
fn solution(source: &str) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    fs::copy(root().join("host/tests/programs/grading/designs/node.js"), dir.path().join("node.js")).unwrap();
    let imports = "const { node, send, call, on, onInit, store } = require('./node.js');";
    fs::write(dir.path().join("main.js"), format!("{imports}\n{source}")).unwrap();
    dir
}

/// Both streams as one line, because a verdict wraps its text.
#[track_caller]
fn expect(dir: &TempDir, words: &str, status: i32) -> String {
    let output = host(dir.path(), &words.split(' ').collect::<Vec<_>>());
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_eq!(output.status.code(), Some(status), "{text}");
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[track_caller]
fn grade(challenge: &str, source: &str, status: i32) -> String {
    expect(&solution(source), &format!("challenges {challenge} --program main.js"), status)
}

/// Broadcast in which `FORWARD` passes a value on.
const BROADCAST: &str = "const values = new Set(), acknowledged = new Set(); let neighbours;
    on('topology', ({ topology }) => { neighbours = topology[node.id]; });
    on('read', () => ({ messages: [...values] }));
    on('broadcast', ({ message }, src) => { const isNew = !values.has(message); values.add(message); FORWARD });";

#[test]
#[ignore = "suite: js-programs"]
fn a_transaction_that_misses_its_own_write_fails() {
    with_language("js", |_| {
        let source = "const registers = new Map();
            on('txn', ({ txn }) => {
              const target = TARGET;
              for (const step of txn) step[0] === 'r' ? (step[2] = registers.get(step[1]) ?? null) : target.set(step[1], step[2]);
              target.forEach((value, key) => registers.set(key, value));
              return { txn };
            });";
        assert!(grade("6a", &source.replace("TARGET", "new Map()"), 1).contains("own"));
        assert!(!grade("6a", &source.replace("TARGET", "registers"), 0).contains("passes, but"));
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn a_short_run_allows_a_slow_start() {
    with_language("js", |_| {
        let source = "const kv = store('lin-kv'); let isReady = false;
            onInit(() => void setTimeout(() => { isReady = true; }, 1000));
            const whenReady = (handler) => (body, src) => isReady ? handler(body) : { type: 'error', code: 11 };
            on('read', whenReady(async () => ({ value: await kv.read('sum', 0) })));
            on('add', whenReady(async ({ delta }) => {
              for (let sum = await kv.read('sum', 0); !(await kv.cas('sum', sum, sum + delta)); ) sum = await kv.read('sum', 0);
            }));";
        grade("4", source, 0);
        grade("4", &source.replace("isReady = true", "isReady = false"), 1);
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn a_flood_misses_the_target_if_it_ends_and_has_no_verdict_otherwise() {
    with_language("js", |_| {
        let forward =
            "for (const peer of neighbours.filter((peer) => !acknowledged.has(peer + '/' + message))) {
            call(peer, { type: 'broadcast', message }).then(() => acknowledged.add(peer + '/' + message)); }";
        let finite = grade("3d", &BROADCAST.replace("FORWARD", forward), 1);
        assert!(finite.contains("| missed") && !finite.contains("endless"), "{finite}");
        assert!(finite.contains("help: send several") && finite.contains("run was not stored"), "{finite}");
        let forward = "for (const peer of neighbours) send(peer, { type: 'broadcast', message });";
        assert!(grade("3d", &BROADCAST.replace("FORWARD", forward), 1).contains("endless loop"));
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn ids_from_a_clock_pass_only_if_no_real_client_is_fast_enough_to_repeat_one() {
    with_language("js", |_| {
        let source = |nanoseconds: u32| {
            format!(
                "on('generate', () => ({{ id: node.id + '-' + process.hrtime.bigint() / {nanoseconds}n }}));"
            )
        };
        assert!(grade("2", &source(5_000), 0).contains("seem to come from a clock"));
        assert!(!grade("2", &source(1_000_000), 1).contains("rounded"));
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn rounded_ids_and_a_silent_cluster_are_named() {
    with_language("js", |_| {
        let ids = "let count = 0; on('generate', () => ({ id: 2 ** 62 + 2 ** 50 * node.ids.indexOf(node.id) + count++ }));";
        assert!(grade("2", ids, 1).contains("look rounded"));
        let exact = "on('generate', () => ({ id: JSON.rawJSON(String((1n << 62n) + (5n << 22n))) }));";
        assert!(!grade("2", exact, 1).contains("look rounded"));
        let silence = "no node sent a message";
        assert!(grade("3b", &BROADCAST.replace("FORWARD", ""), 1).contains(silence));
        let one_hop = "if (src[0] === 'c') send(neighbours[0], { type: 'broadcast', message });";
        assert!(!grade("3b", &BROADCAST.replace("FORWARD", one_hop), 1).contains(silence));
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn host_dev_shows_a_failure_once_with_its_cause() {
    with_language("js", |_| {
        for forward in
            ["send(peer, { type: 'broadcast', message })", "call(peer, { type: 'broadcast', message })"]
        {
            let dir = solution(
                &BROADCAST
                    .replace("FORWARD", &format!("if (isNew) for (const peer of neighbours) {forward};")),
            );
            let words = ["dev", "3c", "--program", "main.js"];
            let mut dev = Process::start(Command::new(host_executable()).args(words).current_dir(dir.path()));
            let lines: Vec<_> = std::iter::repeat_with(|| dev.hear())
                .take_while(|line| !line.contains("waiting for"))
                .collect();
            let text = lines.join("\n");
            assert!(text.matches("Lost element").count() == 1 && text.contains("that carried"), "{text}");
            assert!(
                fs::read_to_string(dir.path().join("store/latest/results.json"))
                    .unwrap()
                    .contains("that carried")
            );
        }
    });
}

#[test]
#[ignore = "suite: go-programs"]
fn a_timer_without_a_unit_is_named() {
    with_language("go", |_| {
        let source = r#"package main
import ("encoding/json"; "os"; "time")
func main() {
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	go func() { for { time.Sleep(PERIOD) } }()
	for {
		var m struct { Src, Dest string; Body map[string]any }
		if input.Decode(&m) != nil { return }
		time.Sleep(PAUSE)
		output.Encode(map[string]any{"src": m.Dest, "dest": m.Src, "body": map[string]any{"type": m.Body["type"].(string) + "_ok", "in_reply_to": m.Body["msg_id"], "id": 1}})
	}
}"#;
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("go.mod"), "module node\n\ngo 1.21\n").unwrap();
        for (period, pause, status, is_named) in [
            ("200", "0", 1, true),
            ("time.Second", "200", 1, true),
            ("time.Second", "time.Millisecond", 1, false),
        ] {
            fs::write(dir.path().join("main.go"), source.replace("PERIOD", period).replace("PAUSE", pause))
                .unwrap();
            let text =
                expect(&dir, "test -w unique-ids --program . --time-limit 2 --rate 100 --seed 1", status);
            assert_eq!(text.contains("without a unit"), is_named, "{text}");
        }
    });
}
