//! Feeds a node's health indicators one outcome per second of virtual time.

use std::time::Duration;

use super::super::health::Indicators;
use super::*;

const READ: &str = r#""type":"read","key":1"#;
const WRITE: &str = r#""type":"write","key":1,"value":2"#;

struct Node {
    health: Indicators,
    now: Instant,
}

impl Node {
    /// A node on which reads and writes have worked.
    fn new() -> Node {
        let mut node = Node { health: Indicators::default(), now: Instant::now() };
        node.serve(&[(READ, None), (WRITE, None)]);
        node
    }

    fn open(&mut self, fields: &str) {
        self.health.request_types.open(self.now, "c1", &format!(r#"{{{fields},"msg_id":1}}"#));
    }

    fn close(&mut self, code: Option<u32>) {
        self.now += Duration::from_secs(1);
        let error = code.map(|code| ErrorReply { code: ErrorCode(code), text: String::new() });
        self.health.record_reply(self.now, ("c1", "1"), error);
    }

    /// Repeats the requests for long enough to make a failure lasting.
    fn serve(&mut self, requests: &[(&str, Option<u32>)]) {
        for (fields, code) in requests.repeat(7) {
            self.open(fields);
            self.close(code);
        }
    }

    fn swap(&mut self) {
        self.health.record_swap();
    }

    /// The numbers of types whose last request failed, and of lasting failures.
    fn findings(&self) -> (usize, usize) {
        let counters = self.health.request_types.counters(self.now, false);
        (counters.values().filter(|it| it.failed_in_a_row > 0).count(), self.health.failures(self.now).len())
    }
}

#[test]
fn reads_do_not_hide_writes_that_stop_working() {
    for (codes, findings) in
        [(&[0, 11, 13][..], (1, 1)), (&[10, 12, 14, 1000], (1, 0)), (&[20, 22, 30], (0, 0))]
    {
        for code in codes {
            let mut node = Node::new();
            node.swap();
            assert_eq!(node.findings(), (0, 0));
            node.serve(&[(r#""value" : -7, "key": 3, "type": "write""#, Some(*code)), (READ, None)]);
            assert_eq!(node.findings(), findings, "{code}");
            node.serve(&[(WRITE, None)]);
            assert_eq!(node.findings(), (0, 0), "{code}");
        }
    }
}

#[test]
fn bad_requests_count_for_nothing() {
    for bad in [r#""type":"wirte""#, r#""type":"write","key":1"#, r#""type":"read","key":null"#, r#""key":1"#]
    {
        for code in [0, 10, 12, 13] {
            let mut node = Node::new();
            node.swap();
            node.serve(&[(bad, Some(code))]);
            assert_eq!(node.findings(), (0, 0), "{bad}: {code}");
        }
    }
}

#[test]
fn a_node_on_which_nothing_has_worked_can_be_unhealthy() {
    let mut node = Node { health: Indicators::default(), ..Node::new() };
    node.serve(&[(READ, Some(13))]);
    assert_eq!(node.findings(), (0, 1));
}

#[test]
fn a_swap_forgets_the_failures_and_the_open_requests() {
    let mut node = Node::new();
    node.serve(&[(WRITE, Some(13))]);
    node.open(WRITE);
    assert_eq!(node.findings(), (1, 1));
    node.swap();
    node.close(None);
    assert_eq!(node.findings(), (1, 0));
}

#[test]
fn memory_is_bounded_and_a_type_in_use_is_kept() {
    let mut node = Node::new();
    node.swap();
    for number in 0..2 * MAX_TYPES {
        let (name, shape) = (format!(r#""type":"t{number}""#), format!(r#"{READ},"f{number}":1"#));
        node.serve(&[(&name, None), (&shape, None), (WRITE, Some(10))]);
    }
    assert_eq!(node.findings().0, 1);
    let tracked = &mut node.health.request_types;
    (0..=MAX_OPEN).for_each(|id| _ = tracked.open(Instant::now(), "c1", &format!(r#"{{"msg_id":{id}}}"#)));
    assert!(tracked.open.len() <= MAX_OPEN && tracked.types.len() == MAX_TYPES);
    assert_eq!(tracked.types["read"].shapes.len(), MAX_VARIANTS);
}
