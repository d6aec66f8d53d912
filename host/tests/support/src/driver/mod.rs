//! Drives one node, `n1`, in virtual time. The clock stands still until a test lets time pass, so nothing waits.
//!
//! The runtime's unit tests have their own build of `Node`, and include this module by its path. It therefore imports the
//! runtime from its parent, and uses nothing else of this crate.

mod world;

use std::collections::VecDeque;
use std::time::Duration;

use glomers_protocol::Envelope;
use serde_json::{Value, json};

pub use self::world::World;
use super::runtime;
use super::runtime::guest::{Limits, Plugin, Trap};
use super::runtime::node::{Node, Otherwise, SwapOptions, Timeouts};

/// The nanoseconds in a millisecond.
pub const NANOS_PER_MILLI: u64 = 1_000_000;

/// A node that has more events in one wait is taken to be in a loop.
const MAX_EVENTS: usize = 10_000;

/// A swap has completed or been refused after this time.
pub const SWAP_LIMIT_MS: u64 = 10_000;

/// The clients, peers and services of a node.
pub trait Network {
    /// The duration of a call or a disk sync.
    const ROUND_TRIP_MS: u64 = 0;

    /// Receives each message of the node. Returns the body of the reply, without `in_reply_to`; only a call gets it.
    fn serve(&mut self, message: &Message) -> Option<Value>;
}

/// A network that never replies.
#[derive(Default)]
pub struct Silent;

impl Network for Silent {
    fn serve(&mut self, _: &Message) -> Option<Value> {
        None
    }
}

/// A message that the node has sent.
#[derive(Debug, PartialEq)]
pub struct Message {
    /// When it was sent.
    pub at_ns: u64,
    /// Its destination.
    pub dest: String,
    /// Its body.
    pub body: Value,
    /// Its exact text.
    pub line: String,
}

/// An input that is on its way to the node.
pub enum Arrival {
    /// The source and the body of a reply.
    Reply(String, Value),
    /// The end of the sync with this number.
    Synced(u64),
}

/// A node with its network. If a test fails, the driver prints the node's log.
pub struct Driver<N = Silent> {
    /// The node. Give it events only through the driver, which collects its output.
    pub node: Node<World>,
    /// The receiver of its messages.
    pub network: N,
    /// The messages that the test has not removed, oldest first.
    pub sent: VecDeque<Message>,
    /// The pending inputs with their times in nanoseconds, earliest first.
    pub arrivals: VecDeque<(u64, Arrival)>,
    /// How often an alarm has woken the node.
    pub wakeups: usize,
    last_request: u64,
}

impl<N: Network + Default> Driver<N> {
    /// A node that waits for `init`.
    pub fn new(plugin: &Plugin, timeouts: Timeouts, settings: &[(&str, &str)]) -> Self {
        let settings = settings.iter().map(|&(key, value)| (key.to_owned(), value.to_owned())).collect();
        let node = Node::new(plugin, World::default(), Limits::default(), timeouts, settings);
        Self::from_node(node.expect("the node starts"))
    }

    /// A node that has received `init`, and does not wait for its peer `n2` to start.
    pub fn started(plugin: &Plugin, settings: &[(&str, &str)]) -> Self {
        let timeouts = Timeouts { cluster_wait: Duration::ZERO, ..Timeouts::default() };
        let mut driver = Self::new(plugin, timeouts, settings);
        driver.init(&["n1", "n2"]);
        driver
    }

    /// Takes a node that has other limits or swap rules than the default ones.
    pub fn from_node(mut node: Node<World>) -> Self {
        node.environment().syncs = (N::ROUND_TRIP_MS > 0).then(Vec::new);
        let (sent, arrivals) = (VecDeque::new(), VecDeque::new());
        Driver { node, network: N::default(), sent, arrivals, wakeups: 0, last_request: 0 }
    }

    /// The node's environment.
    pub fn world(&mut self) -> &mut World {
        self.node.environment()
    }

    /// The virtual time, rounded down.
    pub fn now_ms(&mut self) -> u64 {
        self.world().now_ns / NANOS_PER_MILLI
    }

    /// The whole log.
    pub fn log(&mut self) -> String {
        self.world().log.clone()
    }

    /// The warnings and errors since the last call.
    pub fn take_warnings(&mut self) -> String {
        std::mem::take(&mut self.world().warnings)
    }

    /// The [assertions](World::assertions) since the last call.
    pub fn take_assertions(&mut self) -> Vec<String> {
        std::mem::take(&mut self.world().assertions)
    }

    /// The bodies in [`sent`](Self::sent) that have this destination.
    pub fn sent_to(&self, dest: &str) -> Vec<Value> {
        self.sent.iter().filter(|message| message.dest == dest).map(|message| message.body.clone()).collect()
    }

    /// The reply to a [request](Self::request), which the node must have sent.
    #[track_caller]
    pub fn reply_to(&self, request: u64) -> Value {
        let reply = self.sent_to("c1").into_iter().rfind(|body| body["in_reply_to"] == request);
        reply.expect("the node has replied")
    }

    /// Delivers a line. Returns the trap if the node dies.
    pub fn try_say(&mut self, line: &str) -> Result<(), Trap> {
        let message = Envelope::parse(line.as_bytes()).expect("the line is a message");
        self.drive(|node, now_ns| node.receive(now_ns, &message))
    }

    /// Delivers a line.
    #[track_caller]
    pub fn say(&mut self, line: &str) {
        self.try_say(line).expect("the node survives");
    }

    /// Delivers a message.
    #[track_caller]
    pub fn receive(&mut self, src: &str, body: &Value) {
        self.say(&json!({"src": src, "dest": "n1", "body": body}).to_string());
    }

    /// Delivers a request of the client `c1`, and returns its ID.
    #[track_caller]
    pub fn request(&mut self, mut body: Value) -> u64 {
        self.last_request += 1;
        body["msg_id"] = self.last_request.into();
        self.receive("c1", &body);
        self.last_request
    }

    /// Delivers `init` as a [request](Self::request).
    #[track_caller]
    pub fn init(&mut self, node_ids: &[&str]) -> u64 {
        self.request(json!({"type": "init", "node_id": "n1", "node_ids": node_ids}))
    }

    /// Delivers a request that has only a type, and returns the reply, which must come at once.
    #[track_caller]
    pub fn ask(&mut self, kind: &str) -> Value {
        let request = self.request(json!({"type": kind}));
        self.reply_to(request)
    }

    /// Requests a swap, without letting time pass.
    #[track_caller]
    pub fn swap(&mut self, plugin: &Plugin, otherwise: Otherwise) {
        self.drive(|node, now_ns| node.swap(now_ns, plugin, otherwise)).expect("the node survives");
    }

    /// Makes one attempt to swap, and lets time pass until it has an outcome. An error is the reason for a refusal.
    #[track_caller]
    pub fn try_swap(&mut self, plugin: &Plugin, is_forced: bool) -> Result<(), String> {
        let options = SwapOptions::default().forced(is_forced).single_attempt(true);
        self.drive(|node, now_ns| node.swap_with(now_ns, plugin, Otherwise::Refuse, options))
            .expect("the node survives");
        self.wait_for(SWAP_LIMIT_MS, |driver| driver.node.take_swap())
            .expect("the swap has an outcome")
            .map(drop)
    }

    /// Asserts that a swap is refused with a reason that contains `part`.
    #[track_caller]
    pub fn expect_refusal(&mut self, plugin: &Plugin, part: &str) {
        let outcome = self.try_swap(plugin, false);
        assert!(outcome.as_ref().is_err_and(|reason| reason.contains(part)), "{part}: {outcome:?}");
    }

    /// Lets time pass.
    #[track_caller]
    pub fn pass_ms(&mut self, time_ms: u64) {
        self.wait_for(time_ms, |_| None::<()>);
    }

    /// Lets time pass until [`now_ms`](Self::now_ms) is `end_ms`.
    #[track_caller]
    pub fn run_until(&mut self, end_ms: u64) {
        let time_ms = end_ms - self.now_ms();
        self.pass_ms(time_ms);
    }

    /// Runs events until `find` returns a value, or until `limit_ms` have passed. An arrival precedes an alarm of the same time.
    #[track_caller]
    pub fn wait_for<T>(&mut self, limit_ms: u64, mut find: impl FnMut(&mut Self) -> Option<T>) -> Option<T> {
        let end_ns = self.world().now_ns + limit_ms * NANOS_PER_MILLI;
        for _ in 0..MAX_EVENTS {
            if let Some(found) = find(self) {
                return Some(found);
            }
            let arrival_ns = self.arrivals.front().map_or(u64::MAX, |(at_ns, _)| *at_ns);
            let next_ns = self.node.next_alarm_ns().unwrap_or(u64::MAX).min(arrival_ns);
            self.world().now_ns = next_ns.clamp(self.world().now_ns, end_ns);
            if next_ns > end_ns {
                return None;
            }
            let is_alarm = next_ns < arrival_ns;
            self.wakeups += usize::from(is_alarm);
            let outcome = if is_alarm { self.drive(Node::fire) } else { self.deliver_arrivals() };
            outcome.expect("the node survives");
        }
        panic!("the node is still busy at {} ms, after {MAX_EVENTS} events", self.now_ms());
    }

    /// Runs an event at the current time, and delivers the replies that take no time.
    pub fn drive(
        &mut self,
        event: impl FnOnce(&mut Node<World>, u64) -> Result<(), Trap>,
    ) -> Result<(), Trap> {
        let now_ns = self.world().now_ns;
        let outcome = event(&mut self.node, now_ns);
        self.collect_output(now_ns);
        outcome.and_then(|()| self.deliver_arrivals())
    }

    /// Delivers the next arrival if it is due. That event delivers any further ones.
    fn deliver_arrivals(&mut self) -> Result<(), Trap> {
        let now_ns = self.world().now_ns;
        match self.arrivals.pop_front_if(|(at_ns, _)| *at_ns <= now_ns) {
            Some((_, Arrival::Reply(src, body))) => {
                self.try_say(&json!({"src": src, "dest": "n1", "body": body}).to_string())
            }
            Some((_, Arrival::Synced(call))) => self.drive(|node, now_ns| node.synced(now_ns, call)),
            None => Ok(()),
        }
    }

    fn collect_output(&mut self, at_ns: u64) {
        let due_ns = at_ns + N::ROUND_TRIP_MS * NANOS_PER_MILLI;
        if let Some(syncs) = &mut self.node.environment().syncs {
            self.arrivals.extend(syncs.drain(..).map(|call| (due_ns, Arrival::Synced(call))));
        }
        let outbox = self.node.outbox();
        for line in str::from_utf8(outbox.bytes()).expect("messages are text").lines() {
            let mut parsed: Value = serde_json::from_str(line).expect(line);
            let dest = parsed["dest"].as_str().expect(line).to_owned();
            let message = Message { at_ns, dest, body: parsed["body"].take(), line: line.to_owned() };
            if let (Some(mut reply), Some(call)) = (self.network.serve(&message), message.body.get("msg_id"))
            {
                reply["in_reply_to"] = call.clone();
                self.arrivals.push_back((due_ns, Arrival::Reply(message.dest.clone(), reply)));
            }
            self.sent.push_back(message);
        }
        outbox.clear();
    }
}

impl<N> Drop for Driver<N> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let World { now_ns, log, .. } = self.node.environment();
            println!("the node's log at {} ms:\n{log}", *now_ns / NANOS_PER_MILLI);
        }
    }
}
