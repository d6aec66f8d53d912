//! What a kill at each write of a swap, a refusal or a rollback would leave on the disk.

use glomers_protocol::Envelope;
use serde_json::json;

use super::super::disk::{Change, Contents, Disk, DiskLimits};
use super::super::{Environment, Node, Otherwise, SwapOptions, declared_problem};
use super::rollback::new_version;
use super::{INIT, Limits, Timeouts, puppet, script};
use crate::guest::{Host, Level, Origin};

/// Renames the keys `a` and `b` to `x` and `y`, and syncs halfway.
const CONVERT: &str = r#"{"do":"disk_write","key":"a"},{"do":"disk_write","key":"x","value":"1"},{"do":"disk_sync"},
    {"do":"disk_write","key":"b"},{"do":"disk_write","key":"y","value":"2"}"#;

#[derive(Default)]
struct Storage {
    contents: Contents,
    stored: Contents,
    /// The stored keys at each instant at which a kill can happen, and `sync` for each sync.
    images: Vec<String>,
}

impl Disk for Storage {
    fn contents(&mut self) -> &mut Contents {
        &mut self.contents
    }

    fn write(&mut self, changes: Vec<Change>, is_whole: bool) {
        for batch in changes.chunks(if is_whole { usize::MAX } else { 1 }) {
            batch.iter().for_each(|change| self.stored.apply(change));
            self.images.push(self.stored.keys().map(String::from_utf8_lossy).collect());
        }
    }

    fn sync(&mut self, _: u64) -> bool {
        self.images.push("sync".to_owned());
        true
    }
}

impl Environment for Storage {
    fn now_ns(&mut self) -> u64 {
        0
    }

    fn wall_clock_ns(&mut self) -> u64 {
        0
    }

    fn random(&mut self) -> u64 {
        0
    }

    fn log(&mut self, _: &str, _: Level, _: Origin, text: &str) {
        println!("{text}");
    }

    fn disk(&mut self, _: &str) -> Result<&mut dyn Disk, String> {
        Ok(self)
    }
}

/// A puppet whose disk is full with the keys `a` and `b`.
fn start() -> Node<Storage> {
    let storage =
        Storage { contents: Contents::new(DiskLimits { bytes: 4, value_bytes: 2 }), ..Storage::default() };
    let mut node = Node::new(puppet(), storage, Limits::default(), Timeouts::default(), Vec::new()).unwrap();
    node.receive(0, &Envelope::parse(INIT.as_bytes()).unwrap()).unwrap();
    run(&mut node, r#"{"do":"disk_write","key":"a","value":"1"},{"do":"disk_write","key":"b","value":"2"}"#);
    assert_eq!(images(&mut node), ["a", "ab"]);
    node
}

fn run(node: &mut Node<Storage>, commands: &str) {
    node.receive(0, &Envelope::parse(script("c1", None, commands).as_bytes()).unwrap()).unwrap();
}

/// Makes the next instance run these commands when it starts. It then refuses any state version but 1.
fn on_start(node: &mut Node<Storage>, version: u32, commands: &str) {
    run(node, &json!({"do": "keep", "version": version, "state": format!("[{commands}]")}).to_string());
}

fn images(node: &mut Node<Storage>) -> Vec<String> {
    let Storage { contents, stored, images } = node.environment();
    assert!(contents.entries().eq(stored.entries()));
    std::mem::take(images)
}

#[test]
fn a_swap_commits_a_conversion_as_one_batch_and_then_syncs() {
    let mut node = start();
    on_start(&mut node, 1, CONVERT);
    node.swap(0, &new_version(1), Otherwise::Refuse).unwrap();
    assert_eq!(images(&mut node), ["xy", "sync"]);
}

#[test]
fn a_check_a_refusal_and_a_crash_write_nothing() {
    for row @ (is_check, version, end) in [(true, 1, ""), (false, 2, ""), (false, 1, r#",{"do":"fragile"}"#)]
    {
        let mut node = start();
        on_start(&mut node, version, &format!("{CONVERT}{end}"));
        node.swap_with(0, &new_version(1), Otherwise::Refuse, SwapOptions::default().check(is_check))
            .unwrap();
        assert_eq!(node.running_version(), puppet().version());
        assert_eq!(images(&mut node), [""; 0], "{row:?}");
    }
}

#[test]
fn a_rollback_writes_only_the_batch_of_a_version_that_takes_over() {
    for (version, expected) in [(1, &["xy", "sync"][..]), (2, &[])] {
        let mut node = start();
        node.swap(0, &new_version(1), Otherwise::Refuse).unwrap();
        on_start(&mut node, version, CONVERT);
        run(&mut node, r#"{"do":"fragile","first":[{"do":"disk_write","key":"b"},{"do":"disk_sync"}]}"#);
        assert_eq!(node.degradation().is_some(), version == 2);
        assert_eq!(images(&mut node), expected);
    }
}

#[test]
fn a_successor_meets_the_limits_of_the_disk() {
    for (value, error) in [("3", "full"), ("333", "too-large")] {
        let mut node = start();
        on_start(&mut node, 1, &json!({"do": "disk_write", "key": "c", "value": value}).to_string());
        node.swap(0, &new_version(1), Otherwise::Refuse).unwrap();
        assert!(
            node.outbox().messages().any(|(_, body)| body.contains("not written") && body.contains(error))
        );
        assert!(images(&mut node).is_empty());
    }
}

#[test]
fn a_scan_that_the_guest_could_not_hold_fails_before_it_is_copied() {
    let mut node = start();
    node.core().memory_limit = 35;
    assert_eq!(node.core().disk_scan(b"", None, 1).unwrap().unwrap().len(), 1);
    assert!(node.core().disk_scan(b"", None, 2).unwrap_err().to_string().contains("--max-memory"));
}

#[test]
fn a_declared_problem_lasts_until_it_is_withdrawn_or_its_instance_is_replaced() {
    let mut node = start();
    for problem in [Some("one"), None, Some("two")] {
        node.core().send("operator", &json!({"type": "declare", "problem": problem}).to_string()).unwrap();
        assert_eq!(declared_problem(&mut node), problem);
    }
    for (is_check, problem) in [(true, Some("two")), (false, None)] {
        node.swap_with(0, &new_version(1), Otherwise::Refuse, SwapOptions::default().check(is_check))
            .unwrap();
        assert_eq!(declared_problem(&mut node), problem);
    }
}
