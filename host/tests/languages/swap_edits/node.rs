//! A real node on standard input and output, which swaps on SIGHUP.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

use glomers_test_support::host_executable;
use glomers_test_support::process::{Process, eventually};
use rustix::process::Signal;
use serde_json::{Value, json};
use tempfile::TempDir;

const SWAPPED: &str = "swapped the plugin";
const REFUSED: &str = "hot swap failed";

pub struct Node {
    process: Process,
    directory: TempDir,
    last_id: u64,
}

impl Node {
    pub fn start(plugin: &Path) -> Node {
        let directory = tempfile::tempdir().unwrap();
        install(directory.path(), plugin);
        let mut host =
            Command::new(env::var_os("GLOMERS_TEST_NODE").unwrap_or_else(|| host_executable().into()));
        host.arg("--plugin").arg(directory.path().join("plugin.wasm")).env("TMPDIR", directory.path());
        let process = Process::start(host.args(["--request-timeout=0s", "--event-timeout=1h"]));
        let mut node = Node { process, directory, last_id: 0 };
        let reply = node.ask(json!({"type": "init", "node_id": "n1", "node_ids": ["n1"]}));
        assert_eq!(reply["type"], "init_ok", "{}", node.log());
        node
    }

    pub fn ask(&mut self, mut body: Value) -> Value {
        self.last_id += 1;
        body["msg_id"] = self.last_id.into();
        self.process.say(&json!({"src": "c1", "dest": "n1", "body": body}).to_string());
        serde_json::from_str::<Value>(&self.process.hear()).unwrap()["body"].take()
    }

    /// The error is the log line of the refusal.
    pub fn swap(&mut self, plugin: &Path) -> Result<(), String> {
        let earlier_bytes = self.log().len();
        install(self.directory.path(), plugin);
        self.process.signal(Signal::HUP);
        let mut outcome = None;
        eventually("the outcome of the swap", || {
            let is_outcome =
                |line: &&str| line.ends_with('\n') && (line.contains(SWAPPED) || line.contains(REFUSED));
            outcome = self.log()[earlier_bytes..].split_inclusive('\n').find(is_outcome).map(str::to_owned);
            outcome.is_some()
        });
        outcome.filter(|line| line.contains(REFUSED)).map_or(Ok(()), |line| Err(line.trim_end().to_owned()))
    }

    pub fn log(&self) -> String {
        self.process.logged()
    }
}

fn install(directory: &Path, plugin: &Path) {
    fs::copy(plugin, directory.join("next.wasm")).unwrap();
    fs::rename(directory.join("next.wasm"), directory.join("plugin.wasm")).unwrap();
}
