//! The example host on the core alone, with a real plugin that is swapped under load.

#[path = "../../core/stdio/examples/node.rs"]
#[expect(dead_code, reason = "only the example calls its `main`")]
mod example;

use std::io::{self, BufRead, BufReader, Lines, PipeReader, PipeWriter, Write};
use std::path::Path;
use std::time::Instant;
use std::{fs, thread};

use glomers_test_support::process::PATIENCE;
use glomers_test_support::unstable::{version, version_of};
use serde_json::{Value, json};

/// The other ends of the example's input and output.
struct Network {
    input: PipeWriter,
    output: Lines<BufReader<PipeReader>>,
}

impl Network {
    fn send(&mut self, src: &str, body: &Value) {
        writeln!(self.input, "{}", json!({"src": src, "dest": "n1", "body": body})).unwrap();
    }

    /// The next body for `dest` that has this key.
    fn receive(&mut self, dest: &str, key: &str) -> Value {
        let mut messages =
            self.output.by_ref().map(|line| serde_json::from_str::<Value>(&line.unwrap()).unwrap());
        messages.find(|it| it["dest"] == dest && it["body"].get(key).is_some()).unwrap()["body"].take()
    }

    fn ask(&mut self, mut body: Value) -> Value {
        body["msg_id"] = 1.into();
        self.send("c1", &body);
        self.receive("c1", "in_reply_to")
    }
}

/// Runs `test` against a node of this plugin, and passes it the plugin's file.
fn with_node(wasm: &[u8], test: impl FnOnce(&mut Network, &Path)) {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("plugin.wasm");
    fs::write(&file, wasm).unwrap();
    let ((stdin, input), (output, stdout), path) = (io::pipe().unwrap(), io::pipe().unwrap(), file.clone());
    let node = thread::spawn(|| example::serve(path, stdin, stdout));
    let mut network = Network { input, output: BufReader::new(output).lines() };
    network.ask(json!({"type": "init", "node_id": "n1", "node_ids": ["n1", "n2"]}));
    test(&mut network, &file);
    drop(network.input);
    node.join().unwrap().unwrap();
}

#[test]
fn the_example_swaps_under_load_and_keeps_every_value() {
    with_node(&version_of("ledger", 'A'), |network, file| {
        let (mut count, began) = (0, Instant::now());
        for letter in ['B', 'A', 'B'] {
            fs::write(file.with_extension("new"), version_of("ledger", letter)).unwrap();
            fs::rename(file.with_extension("new"), file).unwrap();
            while {
                count += 1;
                network.ask(json!({"type": "add", "value": count}))["version"] != letter.to_string()
            } {
                assert!(began.elapsed() < PATIENCE, "the example did not swap");
            }
        }
        assert_eq!(network.ask(json!({"type": "read"}))["entries"], json!(Vec::from_iter(1..=count)));
    });
}

#[test]
fn the_example_completes_calls_and_fires_timers() {
    with_node(&version('A'), |network, _| {
        network.ask(json!({"type": "broadcast", "message": 7}));
        network.send("c1", &json!({"type": "relay", "to": "n2", "msg_id": 2}));
        let call = network.receive("n2", "msg_id");
        network.send("n2", &json!({"type": "relay_ok", "in_reply_to": call["msg_id"]}));
        assert_eq!(network.receive("c1", "in_reply_to")["type"], "relay_ok");
        assert_eq!(network.receive("n2", "values"), json!({"type": "gossip", "values": [7]}));
    });
}
