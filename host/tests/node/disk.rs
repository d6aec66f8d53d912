//! What a node writes to its disk, and what is left of it when the process is gone.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use glomers_test_support::plugins::plugin;
use rustix::process::Signal;
use serde_json::json;

use super::conversation::{Conversation, Node, with_ulimit};

/// Kills of the process at random moments, between which it may lose nothing that it had synced.
const KILLS: u64 = 1000;

fn file(data: &Path) -> PathBuf {
    data.join("n1/disk.redb")
}

fn node(data: &Path, more: &[&str]) -> Node {
    let data = data.to_str().expect("a path in UTF-8");
    Node::initialised("puppet", &[&["--data", data], more].concat())
}

/// Ends a node without a word, and returns what it had said.
fn killed(node: Node) -> Vec<String> {
    node.signal(Signal::KILL);
    node.wait().stdout
}

fn write(key: &str, value: &str) -> String {
    format!(r#"{{"do":"disk_write","key":"{key}","value":"{value}"}}"#)
}

fn read(key: &str) -> String {
    format!(r#"{{"do":"disk_read","key":"{key}"}}"#)
}

const SYNC: &str = r#"{"do":"disk_sync"}"#;

#[test]
fn what_was_synced_is_there_after_the_end_of_the_process() {
    let data = tempfile::tempdir().unwrap();
    let mut first = node(data.path(), &[]);
    let deeds = [write("b", "2"), write("a", "1"), write("gone", "x"), SYNC.to_owned()].join(",");
    first.script(&deeds);
    first.expect_told(r#"{"call":1}"#);
    first.expect_told(r#"{"answered":1,"body":"null"}"#);
    first.script(&format!(r#"{{"do":"disk_write","key":"gone","value":null}},{SYNC}"#));
    first.expect_told(r#"{"call":2}"#);
    first.expect_told(r#"{"answered":2,"body":"null"}"#);
    killed(first);

    let mut second = node(data.path(), &[]);
    second.script(&format!(r#"{{"do":"disk_scan","start":"","end":null,"limit":9}},{}"#, read("b")));
    second.expect_told(r#"{"keys":["a","b"]}"#);
    second.expect_told(r#"{"read":"b","found":"2"}"#);
}

/// A node that has synced one write.
fn node_after_sync(data: &Path) -> Node {
    let mut node = node(data, &[]);
    node.script(&format!("{},{SYNC}", write("a", "1")));
    node.expect_told(r#"{"call":1}"#);
    node.expect_told(r#"{"answered":1,"body":"null"}"#);
    node
}

#[test]
fn only_its_owner_can_read_a_new_or_an_older_file() {
    let data = tempfile::tempdir().unwrap();
    for _ in 0..2 {
        killed(node_after_sync(data.path()));
        assert_eq!(fs::metadata(file(data.path())).unwrap().permissions().mode() & 0o777, 0o600);
        fs::set_permissions(file(data.path()), PermissionsExt::from_mode(0o664)).unwrap();
    }
}

#[test]
fn no_sync_completes_after_the_file_is_removed_or_replaced() {
    let damages: [fn(&Path, &Path) -> std::io::Result<()>; 3] = [
        |file, _| fs::remove_file(file),
        |file, older| fs::rename(older, file),
        |file, older| fs::copy(older, file).map(drop),
    ];
    for damage in damages {
        let data = tempfile::tempdir().unwrap();
        let (mut node, older) = (node_after_sync(data.path()), data.path().join("older"));
        fs::copy(file(data.path()), &older).unwrap();
        node.script(&format!("{},{SYNC}", write("b", "2")));
        node.expect_told(r#"{"call":2}"#);
        node.expect_told(r#"{"answered":2,"body":"null"}"#);
        damage(&file(data.path()), &older).unwrap();
        node.script(SYNC);
        let ending = node.wait();
        assert!(ending.stderr.contains("disk.redb was removed or replaced"), "{}", ending.stderr);
        assert!(!ending.status.success() && !ending.stdout.concat().contains("answered"));
    }
}

#[test]
fn a_start_on_a_disk_of_an_unread_format_is_refused_and_is_no_crash() {
    let data = tempfile::tempdir().unwrap();
    let mut first = node(data.path(), &[]);
    let declaration = json!({"type": "declare", "disk": {"writes": 2}}).to_string();
    let declare = json!({"do": "send", "dest": "operator", "body": declaration});
    first.script(&format!("{declare},{},{SYNC}", write("a", "1")));
    first.expect_told(r#"{"call":1}"#);
    first.expect_told(r#"{"answered":1,"body":"null"}"#);
    killed(first);

    let mut second = Node::with("puppet", &["--data", data.path().to_str().unwrap()]);
    second.request(1, r#"{"type":"init","node_id":"n1","node_ids":["n1","n2","n3"]}"#);
    let ending = second.finish();
    assert_eq!(ending.status.code(), Some(1));
    let refusal = "n1 ERROR host: the start was refused: the plugin does not read format 2";
    assert!(ending.stderr.contains(refusal) && !ending.stderr.contains("crashed"), "{}", ending.stderr);
}

#[test]
#[ignore = "suite: long-runs"]
fn nothing_synced_is_lost_however_often_the_process_is_killed() {
    let data = tempfile::tempdir().unwrap();
    let mut synced: u64 = 0;
    let mut written: u64 = 0;
    for round in 0..KILLS {
        let mut node = node(data.path(), &[]);
        node.script(&read("count"));
        let found = node.hear();
        let count =
            found.split(r#""found":""#).nth(1).and_then(|rest| rest.split('"').next()?.parse::<u64>().ok());
        let count = count.unwrap_or(0);
        assert!(
            (synced..=written).contains(&count),
            "round {round}: {count} of {synced} to {written}: {found}"
        );
        (synced, written) = (count, count);
        let lines: String = (1..=20)
            .map(|more| {
                let deeds = format!("{},{SYNC}", write("count", &(count + more).to_string()));
                format!("{{\"src\":\"c1\",\"dest\":\"n1\",\"body\":{{\"script\":[{deeds}]}}}}\n")
            })
            .collect();
        node.write(lines.as_bytes());
        written += 20;
        // Every fourth round waits for five syncs, so that a busy machine has enough of them too.
        while round % 4 == 0 && synced < count + 5 {
            synced += u64::from(node.hear().contains("answered"));
        }
        // Some rounds are over before the first sync, and some after the last.
        std::thread::sleep(Duration::from_micros(round * 7919 % 4000));
        let heard = killed(node);
        let answered = heard.iter().filter(|line| line.contains("answered")).count() as u64;
        synced += answered;
    }
    assert!(synced > KILLS, "{synced} syncs in all: the kills came too early to prove anything");
}

#[test]
fn a_second_process_on_the_same_disk_is_refused() {
    let data = tempfile::tempdir().unwrap();
    let mut first = node(data.path(), &[]);
    first.script(&read("a"));
    first.expect_told(r#"{"read":"a","found":null}"#);
    let mut second = node(data.path(), &[]);
    second.script(&read("a"));
    let ending = second.finish();
    assert!(!ending.status.success());
    assert!(ending.stderr.contains("another process is running this node"), "{}", ending.stderr);
    assert!(!ending.stderr.contains("plugin crashed"), "{}", ending.stderr);
    assert_eq!(ending.stderr.contains("; stop process "), cfg!(target_os = "linux"), "{}", ending.stderr);
}

#[test]
fn a_damaged_disk_is_named_and_left_as_it_is() {
    let data = tempfile::tempdir().unwrap();
    let mut first = node(data.path(), &[]);
    first.script(&format!("{},{SYNC}", write("a", &"1".repeat(5000))));
    first.expect_told(r#"{"call":1}"#);
    first.expect_told(r#"{"answered":1,"body":"null"}"#);
    killed(first);
    let whole = fs::read(file(data.path())).unwrap();
    // Wherever the value stands: the file may have older copies of it.
    let in_value = |place: usize| whole.get(place.wrapping_sub(50)..place + 50) == Some(&[b'1'; 100]);
    let changed: Vec<u8> =
        (0..whole.len()).map(|place| if in_value(place) { b'2' } else { whole[place] }).collect();
    assert!(changed != whole);
    let cut = [100, 8192, whole.len() / 2].map(|end| whole[..end].to_vec());
    for damaged in cut.into_iter().chain([Vec::new(), changed, vec![b'x'; 10_000]]) {
        fs::write(file(data.path()), &damaged).unwrap();
        let mut node = node(data.path(), &[]);
        node.script(&read("a"));
        let ending = node.finish();
        assert!(!ending.status.success(), "{} bytes", damaged.len());
        let named = format!("cannot open {}: it is damaged", file(data.path()).display());
        assert!(ending.stderr.contains(&named), "{}", ending.stderr);
        assert!(ending.stderr.contains("restore all of them from one backup"), "{}", ending.stderr);
        assert!(fs::read(file(data.path())).unwrap() == damaged, "{} bytes", damaged.len());
    }
}

#[test]
fn a_disk_holds_as_much_as_it_may_and_no_more() {
    let data = tempfile::tempdir().unwrap();
    for place in [vec!["--data", data.path().to_str().unwrap()], vec![]] {
        let mut node =
            Node::initialised("puppet", &[&["--max-disk", "10B", "--max-value", "6B"], &place[..]].concat());
        node.script(&[write("a", "12345"), write("b", "12345"), write("c", "1234567"), read("b")].join(","));
        node.expect_told(r#"{"not written":"b","error":"full"}"#);
        node.expect_told(r#"{"not written":"c","error":"too-large"}"#);
        node.expect_told(r#"{"read":"b","found":null}"#);
        let log = node.finish().stderr;
        assert!(log.contains("10 bytes (--max-disk)") && log.contains("6 bytes (--max-value)"), "{log}");
    }
}

#[test]
fn without_a_directory_the_disk_is_in_memory_and_one_line_says_so() {
    let mut node = Node::initialised("puppet", &[]);
    node.script(&[write("a", "1"), SYNC.to_owned(), read("a")].join(","));
    node.expect_told(r#"{"call":1}"#);
    node.expect_told(r#"{"read":"a","found":"1"}"#);
    node.expect_told(r#"{"answered":1,"body":"null"}"#);
    node.script(&write("a", "2"));
    let ending = node.finish();
    assert_eq!(ending.stderr.matches("pass --data DIR to keep it").count(), 1, "{}", ending.stderr);
}

#[test]
fn a_full_disk_ends_the_node_with_or_without_a_sync() {
    let large = write("a", &"x".repeat(20 << 20));
    for deeds in [format!("{large},{SYNC}"), large] {
        let data = tempfile::tempdir().unwrap();
        let mut node = Node::start(
            with_ulimit("-f 16384").arg("--plugin").arg(plugin("puppet")).arg("--data").arg(data.path()),
        );
        node.say(
            r#"{"src":"c0","dest":"n1","body":{"type":"init","node_id":"n1","node_ids":["n1"],"msg_id":1}}"#,
        );
        node.script(&deeds);
        let ending = node.wait();
        assert_eq!(ending.status.code(), Some(1));
        let message = format!("disk failure: cannot write {}", file(data.path()).display());
        assert!(
            ending.stderr.contains(&message) && !ending.stderr.contains("plugin crashed"),
            "{}",
            ending.stderr
        );
        assert!(!ending.stdout.concat().contains("answered"));
    }
}
