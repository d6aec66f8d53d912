//! The rehearsal of a real node, and the copies in which it checks a swap. The versions are those of the plugin
//! `ledger`, whose source explains the letters.

mod forks;
mod generated;

use std::fs;
use std::path::Path;
use std::time::Instant;

use glomers_test_support::process::{PATIENCE, Process, eventually};
use glomers_test_support::unstable::version_of;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::conversation::host;

const SWAPPED: &str = "swapped the plugin";
const REFUSED: &str = "hot swap failed";

/// So many records give a state of about 1 MB.
pub const LARGE: u64 = 35_000;

/// A node with a data directory, and its client.
struct Ledger {
    process: Process,
    directory: TempDir,
    last_id: u64,
}

impl Ledger {
    fn start(letter: char, records: u64, event_timeout: &str) -> Ledger {
        let directory = tempfile::tempdir().unwrap();
        install(directory.path(), letter);
        let mut ledger = Ledger { process: spawn(directory.path(), event_timeout), directory, last_id: 0 };
        ledger.init(records);
        ledger.ask(json!({"type": "add", "value": 0}));
        ledger
    }

    fn large() -> Ledger {
        Ledger::start('A', LARGE, "1h")
    }

    fn init(&mut self, records: u64) {
        self.ask(json!({"type": "init", "node_id": "n1", "node_ids": ["n1", "n2"]}));
        self.ask(json!({"type": "grow", "count": records}));
    }

    /// Kills the node, and at once starts another one on its disk.
    fn restart(&mut self, letter: char, records: u64) {
        self.process.signal(Signal::KILL);
        install(self.directory.path(), letter);
        self.process = spawn(self.directory.path(), "1h");
        self.init(records);
    }

    fn send(&mut self, mut body: Value) -> u64 {
        self.last_id += 1;
        body["msg_id"] = self.last_id.into();
        self.process.say(&json!({"src": "c1", "dest": "n1", "body": body}).to_string());
        self.last_id
    }

    #[track_caller]
    fn ask(&mut self, body: Value) -> Value {
        let id = self.send(body);
        loop {
            let reply = serde_json::from_str::<Value>(&self.process.hear()).unwrap()["body"].take();
            if reply["in_reply_to"] == id {
                assert_ne!(reply["type"], "error", "{reply}\n{}", self.process.logged());
                return reply;
            }
        }
    }

    fn read(&mut self) -> Value {
        self.ask(json!({"type": "read"}))
    }

    fn swap(&mut self, letter: char) {
        install(self.directory.path(), letter);
        self.process.signal(Signal::HUP);
    }

    /// The node's processes, including copies that have outlived their node.
    fn processes(&self) -> usize {
        let directory = self.directory.path().to_str().unwrap();
        let commands = fs::read_dir("/proc")
            .unwrap()
            .filter_map(|it| fs::read_to_string(it.ok()?.path().join("cmdline")).ok());
        commands.filter(|command| command.contains(directory)).count()
    }
}

fn install(directory: &Path, letter: char) {
    fs::write(directory.join("next.wasm"), version_of("ledger", letter)).unwrap();
    fs::rename(directory.join("next.wasm"), directory.join("ledger.wasm")).unwrap();
}

fn spawn(directory: &Path, event_timeout: &str) -> Process {
    let mut host = host();
    host.arg("--plugin").arg(directory.join("ledger.wasm")).arg("--data").arg(directory.join("data"));
    forks::prepare(&mut host, directory);
    Process::start(host.args(["--log-level=debug", "--request-timeout=0s", "--event-timeout", event_timeout]))
}

/// Waits until a node has a copy, and returns its ID. Returns `None` if the log has this text first.
pub fn await_copy(node: &Process, end: &str) -> Option<u32> {
    let began = Instant::now();
    while !node.logged().contains(end) {
        assert!(began.elapsed() < PATIENCE, "the node made no copy:\n{}", node.logged());
        if let Some(copy) = node.children().pop() {
            return Some(copy);
        }
        std::thread::yield_now();
    }
    None
}

/// Begins a swap of a large state, and gives the old version a request that the rehearsal has not seen. If the
/// swap comes first, it tries again with another node.
fn swap_with_late(request: &str, letter: char) -> Ledger {
    let attempt = |_| {
        let mut ledger = Ledger::large();
        ledger.swap(letter);
        await_copy(&ledger.process, SWAPPED)?;
        (ledger.ask(json!({"type": request, "value": 77}))["version"] == "A").then_some(ledger)
    };
    (0..20).find_map(attempt).expect("the old version serves during the rehearsal")
}

#[test]
fn a_large_state_swaps_with_its_latest_data() {
    let mut ledger = swap_with_late("add", 'B');
    ledger.process.expect_logged(SWAPPED);
    let state = ledger.read();
    assert_eq!(json!([state["version"], state["entries"]]), json!(["B", [0, 77]]));
    assert!(!ledger.process.logged().contains("n1 WARN"), "{}", ledger.process.logged());
    assert_eq!(ledger.processes(), 1);
}

#[test]
fn a_rehearsal_refuses_a_loss_and_force_then_accepts_it() {
    let mut ledger = Ledger::large();
    ledger.swap('D');
    ledger.process.expect_logged("the new plugin would lose state: `entries");
    assert_eq!(ledger.read()["entries"], json!([0]));
    ledger.process.signal(Signal::USR2);
    ledger.process.expect_logged("it was forced");
    assert_eq!(ledger.read()["version"], "D");
}

#[test]
fn a_late_local_batch_delays_the_swap_until_it_is_sent() {
    let mut ledger = swap_with_late("batch", 'B');
    ledger.process.expect_logged(r#"has yet to send {"type":"values","values":[77]} to n2"#);
    assert_eq!(ledger.ask(json!({"type": "flush"}))["version"], "A");
    ledger.process.expect_logged(SWAPPED);
}

#[test]
fn a_removed_field_that_gains_data_late_refuses_the_swap() {
    let mut ledger = swap_with_late("order", 'P');
    ledger.process.expect_logged("the new plugin would lose state: `pending` is dropped");
    let state = ledger.read();
    assert_eq!(json!([state["version"], state["pending"]]), json!(["A", [77]]));
}

#[test]
fn a_late_local_counter_delays_the_swap_until_it_is_in_the_state() {
    let mut ledger = swap_with_late("count", 'B');
    ledger.process.expect_logged("has yet to change `total`");
    assert_eq!(ledger.ask(json!({"type": "flush"}))["version"], "A");
    ledger.process.expect_logged(SWAPPED);
    assert_eq!(ledger.read()["total"], 77);
}

#[test]
fn a_late_kind_of_record_refuses_only_a_version_that_drops_it_or_cannot_read_it() {
    for (letter, outcome, version) in [
        ('N', "would lose state: `notes", "A"),
        ('U', "cannot start from this node's disk", "A"),
        ('B', SWAPPED, "B"),
    ] {
        let mut ledger = swap_with_late("note", letter);
        ledger.process.expect_logged(outcome);
        assert_eq!(ledger.read()["version"], version);
    }
}

#[test]
fn a_node_serves_during_an_endless_rehearsal_and_a_newer_file_replaces_it() {
    let mut ledger = Ledger::large();
    ledger.swap('L');
    await_copy(&ledger.process, REFUSED).unwrap();
    assert_eq!(ledger.ask(json!({"type": "add", "value": 1}))["version"], "A");
    ledger.swap('B');
    ledger.process.expect_logged(SWAPPED);
    assert_eq!(ledger.read()["entries"], json!([0, 1]));
    eventually("the first rehearsal to end", || ledger.processes() == 1);
}

#[test]
fn the_event_timeout_ends_an_endless_load_in_a_rehearsal() {
    let mut ledger = Ledger::start('A', 0, "500ms");
    ledger.swap('L');
    ledger.process.expect_logged("crashed while taking over: one event took longer than 500ms");
    assert_eq!(ledger.read()["version"], "A");
}

#[test]
fn no_copy_outlives_its_node_or_keeps_its_disk() {
    // The first pair never leaves the rehearsal's load, and the second never leaves its save.
    for (old, new) in [('A', 'L'), ('S', 'A')] {
        let mut ledger = Ledger::start(old, 0, "1h");
        ledger.swap(new);
        eventually("the copies", || ledger.processes() > 1 + usize::from(old == 'S'));
        ledger.restart(old, 0);
        assert_eq!(ledger.read()["entries"], json!([0]));
        eventually("the copies to end", || ledger.processes() == 1);

        ledger.swap(new);
        await_copy(&ledger.process, REFUSED).unwrap();
        ledger.process.signal(Signal::TERM);
        eventually("the node and its copies to end", || ledger.processes() == 0);
        assert!(ledger.process.wait().status.success());
    }
}

#[test]
fn a_node_whose_rehearsal_is_killed_checks_the_swap_itself() {
    let mut ledger = Ledger::start('A', 0, "2s");
    ledger.swap('L');
    let copy = await_copy(&ledger.process, REFUSED).unwrap();
    kill_process(Pid::from_raw(copy as i32).unwrap(), Signal::KILL).unwrap();
    ledger.process.expect_logged("because its rehearsal failed");
    ledger.process.expect_logged("crashed while taking over: one event took longer than 2s");
    assert_eq!(ledger.read()["version"], "A");
}

#[test]
fn a_crash_after_a_rehearsed_swap_rolls_back_with_or_without_a_standby() {
    for has_standby in [false, true] {
        let mut ledger = Ledger::large();
        ledger.swap('C');
        ledger.process.expect_logged(SWAPPED);
        ledger.ask(json!({"type": "order", "value": 1}));
        let began = Instant::now();
        while has_standby && !ledger.process.logged().contains("started a standby") {
            assert!(began.elapsed() < PATIENCE, "{}", ledger.process.logged());
            (0..2000).for_each(|_| _ = ledger.send(json!({"type": "flush"})));
            ledger.read();
        }
        ledger.ask(json!({"type": "order", "value": 2}));
        assert_eq!(ledger.ask(json!({"type": "crash"}))["version"], "A");
        assert_eq!(ledger.read()["pending"], json!([1, 2]));
    }
}
