//! A node that may be anything, in a world that a test moves; and what must be true of all that it says.

use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::time::Duration;

use glomers_protocol::{Envelope, MsgId};
use glomers_runtime::guest::{Cache, Limits, Plugin, Rejected, Sandbox, Trap};
use glomers_runtime::node::disk::{Contents, DiskLimits};
use glomers_runtime::node::{Node, Timeouts};
use glomers_test_support::driver::World;

const MAX_MEMORY: usize = 32 << 20;

const DISK: DiskLimits = DiskLimits { bytes: 1 << 20, value_bytes: 1 << 16 };

/// Alarms in a row. A node that wants more never comes to rest.
const MAX_ALARMS: usize = 10_000;

pub const CLIENT: &str = "c1";

/// Loads a component, which is not kept.
pub fn load(wasm: &[u8]) -> Result<Plugin, Rejected> {
    // Never dropped, so guests stay interruptible for as long as there are tests.
    static SANDBOX: OnceLock<Sandbox> = OnceLock::new();
    let sandbox = SANDBOX.get_or_init(|| Sandbox::new().expect("the engine starts"));
    Plugin::load(sandbox, &Cache::at("/dev/null/nowhere", 0), wasm)
}

/// Node n1 of n1 and n2, which lives until a guest's trap.
pub struct Subject {
    node: Node<World>,
    is_dead: bool,
    /// Who waits for an answer, by name and number, and since when.
    waiting: BTreeMap<(String, u64), u64>,
    requests: u64,
    /// All that it has sent.
    pub said: Vec<u8>,
}

impl Subject {
    /// `None` if the guest does not even start.
    pub fn new(plugin: &Plugin, event_timeout: Duration) -> Option<Subject> {
        let limits = Limits { memory_bytes: MAX_MEMORY, event_timeout };
        let world = World { disk: Contents::new(DISK), ..World::default() };
        let node = Node::new(plugin, world, limits, Timeouts::default(), Vec::new()).ok()?;
        let (waiting, said) = (BTreeMap::new(), Vec::new());
        let mut subject = Subject { node, is_dead: false, waiting, requests: 0, said };
        subject.tell(CLIENT, true, r#""type":"init","node_id":"n1","node_ids":["n1","n2"]"#);
        Some(subject)
    }

    /// Sends it a message, a request or not, with these fields.
    pub fn tell(&mut self, src: &str, is_request: bool, fields: &str) {
        let mut body = format!("{{{fields}}}");
        if is_request {
            self.requests += 1;
            let now_ns = self.node.environment().now_ns;
            self.waiting.insert((src.to_owned(), self.requests), now_ns);
            body.insert_str(1, &format!(r#""msg_id":{},"#, self.requests));
        }
        let message = Envelope::new(src, "n1", &body).expect("a body is an object");
        self.act(|node, now_ns| node.receive(now_ns, &message));
    }

    /// Lets time pass, from one alarm to the next.
    pub fn pass(&mut self, time: Duration) {
        let end_ns = self.node.environment().now_ns + time.as_nanos() as u64;
        for _ in 0..MAX_ALARMS {
            let due_ns = self.node.next_alarm_ns().filter(|due_ns| *due_ns <= end_ns && !self.is_dead);
            let Some(due_ns) = due_ns else {
                self.node.environment().now_ns = end_ns;
                return;
            };
            let now_ns = self.node.environment().now_ns.max(due_ns);
            self.node.environment().now_ns = now_ns;
            self.act(|node, now_ns| node.fire(now_ns));
        }
        panic!("the node still has alarms after {MAX_ALARMS} of them");
    }

    /// Does something with the node, if it lives, and holds what it says to the protocol.
    pub fn act(&mut self, act: impl FnOnce(&mut Node<World>, u64) -> Result<(), Trap>) {
        if self.is_dead {
            return;
        }
        let now_ns = self.node.environment().now_ns;
        let ended = act(&mut self.node, now_ns);
        let sent = self.node.outbox().bytes().to_vec();
        self.node.outbox().clear();
        for line in sent.split_inclusive(|byte| *byte == b'\n') {
            self.hear(std::str::from_utf8(line).expect("a message is text"));
        }
        self.said.extend(sent);
        if let Err(trap) = ended {
            assert!(!trap.reason.is_empty());
            self.is_dead = true;
            let patience_ns = Timeouts::default().request_timeout.as_nanos() as u64;
            let forgotten = self
                .waiting
                .extract_if(.., |(who, _), since_ns| who == CLIENT && now_ns - *since_ns >= patience_ns);
            forgotten.for_each(drop);
            assert!(self.waiting.is_empty(), "{:?} never hear that the node is dead: {trap}", self.waiting);
        }
    }

    fn hear(&mut self, line: &str) {
        let (message, stray) = Envelope::parse_output(line).expect("a node sends messages");
        assert_eq!((&*message.src, stray), ("n1", None), "{line}");
        if let Some(request) = message.fields.in_reply_to {
            let request = (message.dest.into_owned(), request);
            assert!(self.waiting.remove(&request).is_some(), "nobody waits for {line}");
        } else if let Some(number) = message.fields.msg_id {
            assert!(matches!(number, MsgId::Int(1..)), "{line}");
        }
    }
}
