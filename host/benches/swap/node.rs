//! Times swaps, restarts and rollbacks of a real node, as its client sees them.

use std::path::Path;
use std::process::{self, Command};
use std::time::{Duration, Instant};
use std::{fs, thread};

use glomers_test_support::host_executable;
use glomers_test_support::process::{PATIENCE, Process};
use rustix::process::Signal;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::plugins::Version;

const SWAPPED: &str = "swapped the plugin";
const REFUSED: &str = "hot swap failed";
const PLUGIN_FILE: &str = "running.wasm";

/// The time between a reply and the next request.
const INTERVAL: Duration = Duration::from_millis(2);

/// How long a measurement continues after the last sign of a swap's activity.
const QUIET_TIME: Duration = Duration::from_millis(100);

/// A node on standard input and output.
pub struct Node {
    process: Process,
    command: Command,
    directory: TempDir,
    /// The values that `ping` must return.
    edition: u64,
    records: u64,
}

impl Node {
    /// Starts a node whose disk stays empty.
    pub fn in_memory(version: &Version, records: u64) -> Node {
        Node::start(version, records, &[])
    }

    /// Starts a node that has its records on a real disk too.
    pub fn on_disk(version: &Version, records: u64) -> Node {
        let mut node = Node::start(version, records, &["--data", "data"]);
        node.ask(json!({"type": "store"}));
        node
    }

    fn start(version: &Version, records: u64, flags: &[&str]) -> Node {
        let directory = tempfile::tempdir().expect("a temporary directory");
        install(directory.path(), version);
        let mut command = Command::new(host_executable());
        command.current_dir(&directory).env_remove("GLOMERS_DATA").args(flags);
        command.args(["--request-timeout=0s", "--event-timeout=1m", "--max-memory=1GiB", "--plugin"]);
        command.arg(directory.path().join(PLUGIN_FILE));
        let process = Process::start(&mut command);
        let mut node = Node { process, command, directory, edition: version.edition, records };
        node.init();
        node.ask(json!({"type": "grow", "count": records}));
        node
    }

    /// Returns the longest gap in a swap that must succeed.
    pub fn swap(&mut self, version: &Version) -> Duration {
        let (gap, log) = self.attempt_swap(version);
        assert!(log.contains(SWAPPED) && !log.contains(" ERROR "), "the swap has failed:\n{log}");
        self.edition = version.edition;
        self.check_state();
        gap
    }

    /// Returns the longest gap in a swap that must be refused.
    pub fn refuse(&mut self, version: &Version) -> Duration {
        let (gap, log) = self.attempt_swap(version);
        assert!(!log.contains(SWAPPED), "the swap was not refused:\n{log}");
        self.check_state();
        gap
    }

    /// Kills and restarts the node. Returns it with the time until its first reply to a client.
    pub fn restart(mut self) -> (Node, Duration) {
        let began = Instant::now();
        drop(self.process);
        self.process = Process::start(&mut self.command);
        self.init();
        self.check_state();
        (self, began.elapsed())
    }

    /// Lets the plugin copy its state through JSON, and returns how long that took.
    pub fn work(&mut self) -> Duration {
        let began = Instant::now();
        self.ask(json!({"type": "copy"}));
        began.elapsed()
    }

    /// Crashes the running version. Returns the time until the previous version has replied in its place.
    pub fn roll_back(&mut self, previous: &Version) -> Duration {
        let began = Instant::now();
        self.ask(json!({"type": "crash"}));
        let time = began.elapsed();
        self.edition = previous.edition;
        self.check_state();
        time
    }

    /// Sends SIGHUP, and then requests until the swap has an outcome and the node's forked copies have ended.
    /// Returns the longest gap between replies, and the new part of the log.
    fn attempt_swap(&mut self, version: &Version) -> (Duration, String) {
        install(self.directory.path(), version);
        let log_start = self.process.logged().len();
        let log = |node: &Node| node.process.logged().split_off(log_start);
        let began = Instant::now();
        let (mut longest, mut last_reply, mut last_activity) = (Duration::ZERO, began, began);
        let mut outcome_time = None;
        self.process.signal(Signal::HUP);
        while last_reply < last_activity + QUIET_TIME {
            thread::sleep(INTERVAL);
            self.ask(json!({"type": "ping"}));
            let now = Instant::now();
            longest = longest.max(now - last_reply);
            last_reply = now;
            let is_active = match outcome_time {
                // Without a list of processes, allow a copy twice the time of the rehearsal and the pause.
                Some(time) => has_forked_copy().unwrap_or(now < began + 3 * time),
                None => {
                    let log = log(self);
                    outcome_time = (log.contains(SWAPPED) || log.contains(REFUSED)).then(|| now - began);
                    true
                }
            };
            if is_active {
                last_activity = now;
            }
            assert!(now - began < 5 * PATIENCE, "the swap or a forked copy has not ended:\n{}", log(self));
        }
        (longest, log(self))
    }

    fn init(&mut self) {
        self.ask(json!({"type": "init", "node_id": "n1", "node_ids": ["n1", "n2"]}));
    }

    fn check_state(&mut self) {
        let reply = self.ask(json!({"type": "ping"}));
        let is_right = reply["edition"] == self.edition && reply["count"] == self.records;
        assert!(is_right, "wrong version or record count: {reply}\n{}", self.process.logged());
    }

    /// Sends a request that must succeed, and returns the body of its reply.
    fn ask(&mut self, mut body: Value) -> Value {
        body["msg_id"] = 1.into();
        self.process.say(&json!({"src": "c1", "dest": "n1", "body": body}).to_string());
        loop {
            let mut message: Value = serde_json::from_str(&self.process.hear()).expect("a node prints JSON");
            if message["dest"] == "c1" {
                let is_ok = message["body"]["type"].as_str().is_some_and(|name| name.ends_with("_ok"));
                assert!(is_ok, "{message}\n{}", self.process.logged());
                return message["body"].take();
            }
        }
    }
}

fn install(directory: &Path, version: &Version) {
    fs::write(directory.join(PLUGIN_FILE), &version.wasm).expect("the file is writable");
}

/// Whether a node of this benchmark has a child process. Returns `None` if `/proc` does not list children.
fn has_forked_copy() -> Option<bool> {
    let nodes = children(&process::id().to_string())?;
    Some(nodes.split_whitespace().any(|node| children(node).is_some_and(|copies| !copies.is_empty())))
}

/// The IDs of the children of all threads of a process, each followed by a space.
fn children(process: &str) -> Option<String> {
    let threads = fs::read_dir(format!("/proc/{process}/task")).ok()?;
    let lists =
        threads.flatten().filter_map(|thread| fs::read_to_string(thread.path().join("children")).ok());
    lists.reduce(|all, list| all + &list)
}
