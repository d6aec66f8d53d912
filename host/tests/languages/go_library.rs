//! The Go SDK causes the same traffic as Maelstrom's Go library, or warns about the difference.
//!
//! The library is not part of this repository, so `go_library/traffic.txt` records what `go_library/main.go` sends as a program on
//! its commit cb7f072. To run that program too, set `MAELSTROM_GO` to the absolute path of Maelstrom's `demo/go`.

use std::fs;
use std::path::Path;

use glomers_protocol::is_client;
use glomers_test_support::tools::with_language;
use serde_json::Value;

use super::support::{build_source, host, host_ok, new_project};

const IDIOMS: &str = include_str!("go_library/main.go");

const LIBRARY_TRAFFIC: &str = include_str!("go_library/traffic.txt");

fn stored(project: &Path, name: &str) -> String {
    let bytes = glomers_report::store::file::read(&project.join("store/latest").join(name));
    String::from_utf8(bytes.unwrap()).unwrap()
}

/// Runs a test, and returns the sorted messages of nodes and services, without their IDs.
fn traffic(project: &Path, subject: &str) -> String {
    let test = format!("test -w echo --node-count 2 --rate 20 --time-limit 4 --seed 1 {subject}");
    host_ok(project, &test.split(' ').collect::<Vec<_>>());
    let describe = |line: &str| {
        let event: Value = serde_json::from_str(line).unwrap();
        let (src, dest) = (event["src"].as_str()?, event["dest"].as_str()?);
        let mut body = event["body"].as_object()?.clone();
        body.retain(|key, value| match key.as_str() {
            "msg_id" | "in_reply_to" => false,
            "create_if_not_exists" => *value == true,
            _ => true,
        });
        body.sort_keys();
        (!is_client(src) && !is_client(dest)).then(|| format!("{src} {dest} {}\n", Value::Object(body)))
    };
    let mut messages: Vec<_> = stored(project, "journal.jsonl").lines().filter_map(describe).collect();
    messages.sort();
    messages.concat()
}

#[test]
#[ignore = "suite: go"]
fn each_idiom_sends_the_same_as_a_program_and_as_a_plugin() {
    with_language("go", |language| {
        if let Ok(library) = std::env::var("MAELSTROM_GO") {
            let program = tempfile::tempdir().unwrap();
            let manifest =
                format!("module idioms\ngo 1.26\nrequire library v0.0.0\nreplace library => {library}\n");
            fs::write(program.path().join("go.mod"), manifest).unwrap();
            fs::write(program.path().join("main.go"), IDIOMS.replace("\"glomers\"", "\"library\"")).unwrap();
            let sent = traffic(program.path(), "--program .");
            assert!(sent == LIBRARY_TRAFFIC, "the program sent:\n{sent}");
        }
        let place = tempfile::tempdir().unwrap();
        build_source(place.path(), "idioms", language, IDIOMS);
        let project = place.path().join("idioms");
        let sent = traffic(&project, "--plugin idioms");
        assert!(sent == LIBRARY_TRAFFIC, "the plugin sent:\n{sent}");
        let logs = stored(&project, "node-logs/n0.log") + &stored(&project, "node-logs/n1.log");
        assert!(!logs.contains("WARN"), "{logs}");
    });
}

#[test]
#[ignore = "suite: go"]
fn a_difference_that_plugins_may_rely_on_is_kept_with_one_warning() {
    let source = r#"package main
import ("context"; "glomers")
type object = map[string]any
func main() {
    n, ctx := glomers.NewNode(), context.Background()
    n.Handle("init", func(glomers.Message) error { select {} })
    n.Handle("echo", func(msg glomers.Message) error {
        n.Send("n0", object{"type": "ping"})
        n.Send("n0", object{"type": "sync"})
        n.Send("n0", object{"type": "ignore", "in_reply_to": 7})
        _, err := n.SyncRPC(ctx, "n0", object{"type": "ignore"})
        if err == context.DeadlineExceeded { panic(err) }
        if ctx.Err() == context.DeadlineExceeded || glomers.ErrorCode(err) != glomers.Timeout { panic(err) }
        var body object
        msg.Decode(&body)
        return n.Reply(msg, object{"type": "echo_ok", "echo": body["echo"]})
    })
    n.Handle("ping", func(msg glomers.Message) error { return n.Reply(msg, object{"type": "dropped"}) })
    n.Handle("sync", func(msg glomers.Message) error { return n.Reply(msg, object{"type": "sync", "dropped": 1}) })
    n.Handle("ignore", func(glomers.Message) error { return nil })
    n.Run()
}"#;
    with_language("go", |_| {
        let place = tempfile::tempdir().unwrap();
        let project = new_project(place.path(), "mine", "go");
        fs::write(project.join("plugin.go"), source).unwrap();
        let built = String::from_utf8(host(&project, &["build"]).stderr).unwrap();
        assert!(built.contains("plugin.go:12: ") && built.matches("errors.Is").count() == 1, "{built}");

        let sent = traffic(&project, "--plugin mine");
        assert!(sent.contains("ping") && !sent.contains("dropped"), "{sent}");
        let log = stored(&project, "node-logs/n0.log");
        for warning in [
            "has not returned",
            "add a handler",
            "of the same type",
            "removes in_reply_to",
            "without a deadline",
        ] {
            assert_eq!(log.matches(warning).count(), 1, "{warning}: {log}");
        }
    });
}
