//! `host challenges` repeats no run that has passed, and reuses no pass after anything has changed.

use std::fs;
use std::path::Path;
use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::process::output;
use glomers_test_support::tools::with_language;
use serde_json::Value;

use super::support::{call, host};

/// Echoes correctly unless its source, a dependency, an embedded file, an argument or a variable adds something.
const ECHO: &str = r#"
const suffix = '' + require('./lib/suffix') + require('./suffix.json') + (process.argv[2] ?? '') + (process.env.SUFFIX ?? '');
require('readline').createInterface({ input: process.stdin }).on('line', line => {
  const { src, dest, body } = JSON.parse(line);
  const reply = { type: `${body.type}_ok`, in_reply_to: body.msg_id, ...(body.echo && { echo: body.echo + suffix }) };
  console.log(JSON.stringify({ src: dest, dest: src, body: reply }));
});
"#;

const GO_ECHO: &str = r#"package main

import (
	_ "embed"
	"encoding/json"
	"os"
)

//go:embed suffix.txt
var suffix string

func main() {
	for in := json.NewDecoder(os.Stdin); ; {
		var m struct {
			Src, Dest string
			Body      map[string]any
		}
		if in.Decode(&m) != nil {
			return
		}
		reply := map[string]any{"type": m.Body["type"].(string) + "_ok", "in_reply_to": m.Body["msg_id"]}
		if text, ok := m.Body["echo"].(string); ok {
			reply["echo"] = text + suffix
		}
		json.NewEncoder(os.Stdout).Encode(map[string]any{"src": m.Dest, "dest": m.Src, "body": reply})
	}
}
"#;

/// A broadcast node that needs a peer: alone, it throws an exception.
const NEEDS_A_PEER: &str = r#"
const values = new Set(); let peers = [];
require('readline').createInterface({ input: process.stdin }).on('line', line => {
  const { src, dest, body } = JSON.parse(line);
  const send = (to, body) => console.log(JSON.stringify({ src: dest, dest: to, body }));
  const reply = more => send(src, { type: `${body.type}_ok`, in_reply_to: body.msg_id, ...more });
  if (body.type === 'init') peers = body.node_ids.filter(id => id !== dest);
  if (body.type === 'gossip') return values.add(body.message);
  if (body.type === 'broadcast') {
    values.add(body.message);
    for (const peer of [peers[0].trim(), ...peers.slice(1)]) send(peer, { type: 'gossip', message: body.message });
  }
  reply(body.type === 'read' && { messages: [...values] });
});
"#;

const FILES: [(&str, &str); 4] = [
    ("echo.js", ECHO),
    ("lib/suffix.js", "module.exports = '';"),
    ("suffix.json", r#""""#),
    (".git/HEAD", ""),
];

fn write(place: &Path, files: &[(&str, &str)]) {
    for (name, text) in files {
        fs::create_dir_all(place.join(name).parent().unwrap()).unwrap();
        fs::write(place.join(name), text).unwrap();
    }
}

fn rows(place: &Path, words: &str) -> Vec<Value> {
    let words: Vec<_> = ["challenges", "--json"].into_iter().chain(words.split_whitespace()).collect();
    let output = host(place, &words);
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{words:?}: {output:?}"))
}

/// The verdict of each row, or `cached`.
fn verdicts(rows: &[Value]) -> String {
    let word = |row: &Value| {
        if row["cached"] == true { "cached".into() } else { row["verdict"].as_str().unwrap().to_owned() }
    };
    rows.iter().map(word).collect::<Vec<_>>().join(" ")
}

#[test]
#[ignore = "suite: js-programs"]
fn a_pass_is_reused_until_something_changes() {
    with_language("js", |_| {
        let place = tempfile::tempdir().unwrap();
        let grade = |words: &str| verdicts(&rows(place.path(), &format!("1 --program echo.js {words}")));
        write(place.path(), &FILES);
        let [mut first, mut second] =
            [(); 2].map(|()| rows(place.path(), "1 --program echo.js --env LOG=a'b"));
        assert_eq!([verdicts(&first), verdicts(&second)], ["pass", "cached"]);
        for row in [&mut first[0], &mut second[0]] {
            (row["cached"], row["wall-seconds"]) = (Value::Null, Value::Null);
        }
        assert_eq!(first, second);

        assert_eq!(
            [grade(""), grade(""), grade("--no-cache"), grade("--seeds 2")],
            ["pass", "cached", "pass", "pass"]
        );
        assert_eq!([grade("-- x"), grade("-- x"), grade("--env SUFFIX=x")], ["invalid"; 3]);
        let edited = ECHO.replace("'' +", "'x' +");
        for edit in
            [("echo.js", &*edited), ("lib/suffix.js", "module.exports = 'x';"), ("suffix.json", r#""x""#)]
        {
            write(place.path(), &[edit]);
            assert_eq!(grade(""), "invalid", "{}", edit.0);
            write(place.path(), &FILES);
        }

        // Only the program that has changed runs again.
        write(place.path(), &[("echo-2.js", ECHO)]);
        assert_eq!(verdicts(&rows(place.path(), "1 --program echo.js --program echo-2.js")), "cached pass");
        let output =
            host(place.path(), &["challenges", "1", "--program", "echo.js", "--junit", "report.xml"]);
        let (table, notes) =
            (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        assert!(
            output.status.success() && table.contains("| cached |") && notes.contains("--no-cache"),
            "{output:?}"
        );
        assert!(
            fs::read_to_string(place.path().join("report.xml"))
                .unwrap()
                .contains(r#"tests="1" failures="0""#)
        );
    });
}

#[test]
fn another_host_and_a_damaged_record_give_no_cached_pass() {
    let place = tempfile::tempdir().unwrap();
    let plugin = super::support::guest("echo");
    let shell = |script: &str| {
        let mut shell = Command::new("sh");
        shell.args(["-ec", script, host_executable()]).arg(&plugin).current_dir(&place);
        output(shell.env("GLOMERS_CACHE", place.path().join("cache")))
    };
    let grade_after = |script: &str| {
        let output = shell(&format!("{script}; ./host challenges 1 --json --plugin ./echo.wasm"));
        verdicts(
            &serde_json::from_slice::<Vec<Value>>(&output.stdout).unwrap_or_else(|_| panic!("{output:?}")),
        )
    };
    assert_eq!([grade_after(r#"cp "$0" host; cp "$1" echo.wasm"#), grade_after("true")], ["pass", "cached"]);
    assert_eq!(grade_after("for record in cache/record-*/*; do echo >>$record; done"), "pass");
    // An empty custom section changes the plugin, but not its behaviour.
    assert_eq!(grade_after(r"printf '\000\002\001x' >>echo.wasm"), "pass");
    // macOS refuses an executable that no longer matches its signature.
    if cfg!(target_os = "linux") {
        assert_eq!([grade_after("echo >>host"), grade_after("true")], ["pass", "cached"]);
    }
}

#[test]
#[ignore = "suite: go-programs"]
fn a_file_that_go_embeds_is_part_of_the_program() {
    with_language("go", |_| {
        let place = tempfile::tempdir().unwrap();
        write(
            place.path(),
            &[("go.mod", "module echo\n\ngo 1.21\n"), ("main.go", GO_ECHO), ("suffix.txt", "")],
        );
        let grade = || verdicts(&rows(place.path(), "1 --program ."));
        assert_eq!([grade(), grade()], ["pass", "cached"]);
        write(place.path(), &[("suffix.txt", "x")]);
        assert_eq!(grade(), "invalid");
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn the_first_cause_precedes_the_table_and_a_node_that_needs_a_peer_gets_one() {
    with_language("js", |_| {
        let place = tempfile::tempdir().unwrap();
        write(place.path(), &[("broadcast.js", NEEDS_A_PEER), (".git/HEAD", "")]);
        let output = call("sh", place.path(), &["-c", r#""$0" challenges 2>&1"#, host_executable()]);
        let text = String::from_utf8_lossy(&output.stdout);
        let position = |part: &str| text.find(part).unwrap_or_else(|| panic!("no {part:?} in:\n{text}"));
        assert!(position("TypeError") < position("3b (broadcast.js): pass"), "{text}");
        assert_eq!(output.status.code(), Some(1), "{text}");
    });
}
