//! A node in virtual time, with a real guest: the puppet, which does what each message tells it to and tells the node
//! `observer` of every event. The clock stands still until a test lets time pass, so nothing here waits.

mod calls;
mod cluster;
mod expiry;
mod holding;
mod inspect;
mod recovery;
mod rollback;
mod swap;
mod sweep;

use std::collections::VecDeque;
use std::sync::OnceLock;

use glomers_protocol::Envelope;
use serde_json::json;

use super::disk::{Disk, Memory};
use super::{Environment, Node, Timeouts, log_prefix};
use crate::guest::{Cache, Level, Limits, Origin, Plugin, Sandbox, Trap};

const NANOS_PER_MILLI: u64 = 1_000_000;

/// Alarms that may go off in a row. A node that wants more never comes to rest.
const MAX_ALARMS: usize = 1000;

const INIT: &str =
    r#"{"src":"c0","dest":"n1","body":{"type":"init","node_id":"n1","node_ids":["n1","n2"],"msg_id":1}}"#;

const INIT_OK: &str = r#"{"src":"n1","dest":"c0","body":{"type":"init_ok","in_reply_to":1}}"#;

/// A guest made for glomers:node@0.1.0, which knows neither `expiry` nor `migrate`.
const OLD_GUEST: &str = include_str!("guest-0.1.0.wat");

/// A world that a test holds still.
#[derive(Default)]
struct World {
    random: u64,
    now_ns: u64,
    /// The time that passes with each reading of the clock, as if the guest were slow.
    ns_per_reading: u64,
    work_ns: u64,
    log: String,
    disk: Memory,
}

impl Environment for World {
    fn now_ns(&mut self) -> u64 {
        self.work_ns += self.ns_per_reading;
        self.now_ns + self.work_ns
    }

    fn wall_clock_ns(&mut self) -> u64 {
        self.now_ns
    }

    fn random(&mut self) -> u64 {
        self.random += 1;
        self.random
    }

    fn disk(&mut self, _node: &str) -> Result<&mut dyn Disk, String> {
        Ok(&mut self.disk)
    }

    fn log(&mut self, node: &str, level: Level, origin: Origin, text: &str) {
        self.log += &format!("{}{text}\n", log_prefix(node, level, origin));
    }
}

fn load(wasm: &[u8]) -> Plugin {
    // Never dropped, so guests stay interruptible for as long as there are tests.
    static SANDBOX: OnceLock<Sandbox> = OnceLock::new();
    let sandbox = SANDBOX.get_or_init(|| Sandbox::new().expect("the engine starts"));
    Plugin::load(sandbox, &Cache::for_user(), wasm).expect("a plugin")
}

fn puppet() -> &'static Plugin {
    static PUPPET: OnceLock<Plugin> = OnceLock::new();
    PUPPET.get_or_init(|| load(puppet_file()))
}

fn puppet_file() -> &'static Vec<u8> {
    static FILE: OnceLock<Vec<u8>> = OnceLock::new();
    FILE.get_or_init(|| glomers_test_support::plugins::component("puppet"))
}

fn old_guest() -> Plugin {
    load(&wat::parse_str(OLD_GUEST).expect("a component"))
}

/// A node and what it has sent.
struct Driven {
    node: Node<World>,
    sent: VecDeque<String>,
}

impl Driven {
    /// A node that waits for `init`.
    fn new(plugin: &Plugin, timeouts: Timeouts, settings: &[(&str, &str)]) -> Driven {
        let settings = settings.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        let world = World::default();
        let node = Node::new(plugin, world, Limits::default(), timeouts, settings.collect());
        Driven { node: node.expect("the node starts"), sent: VecDeque::new() }
    }

    /// Node n1 of n1 and n2, which has answered `init`.
    #[track_caller]
    fn initialised(plugin: &Plugin, timeouts: Timeouts, settings: &[(&str, &str)]) -> Driven {
        let mut node = Driven::new(plugin, timeouts, settings);
        node.say(INIT);
        node.expect(INIT_OK);
        node
    }

    /// The same with the puppet and the usual timeouts.
    #[track_caller]
    fn puppet() -> Driven {
        Driven::initialised(puppet(), Timeouts::default(), &[])
    }

    fn drive(&mut self, act: impl FnOnce(&mut Node<World>, u64) -> Result<(), Trap>) -> Result<(), Trap> {
        let now_ns = self.node.environment().now_ns;
        let done = act(&mut self.node, now_ns);
        let lines = String::from_utf8_lossy(self.node.outbox().bytes()).into_owned();
        self.node.outbox().clear();
        self.sent.extend(lines.lines().map(str::to_owned));
        done
    }

    /// Hands the node a message. The guest may die of it.
    fn try_say(&mut self, line: &str) -> Result<(), Trap> {
        let message = Envelope::parse(line.as_bytes()).expect("a message");
        self.drive(|node, now_ns| node.receive(now_ns, &message))
    }

    #[track_caller]
    fn say(&mut self, line: &str) {
        self.try_say(line).expect("the guest lives");
    }

    /// Tells the puppet what to do. With a number the message is a request.
    #[track_caller]
    fn tell(&mut self, src: &str, msg_id: Option<u64>, deeds: &str) {
        self.say(&script(src, msg_id, deeds));
    }

    /// Tells the puppet what to do, in a message of client c1 that wants no answer.
    #[track_caller]
    fn script(&mut self, deeds: &str) {
        self.tell("c1", None, deeds);
    }

    /// Lets time pass, from one alarm to the next.
    #[track_caller]
    fn pass_ms(&mut self, time_ms: u64) {
        let end_ns = self.node.environment().now_ns + time_ms * NANOS_PER_MILLI;
        for _ in 0..MAX_ALARMS {
            let Some(due_ns) = self.node.next_alarm_ns().filter(|&due_ns| due_ns <= end_ns) else {
                self.node.environment().now_ns = end_ns;
                return;
            };
            self.node.environment().now_ns = due_ns;
            self.drive(|node, now_ns| node.fire(now_ns)).expect("the guest lives");
        }
        panic!("the node still has an alarm to fire after {MAX_ALARMS} of them in {time_ms} ms");
    }

    /// The next message of the node must be this.
    #[track_caller]
    fn expect(&mut self, line: &str) {
        assert_eq!(self.sent.pop_front().as_deref(), Some(line), "\nlog:\n{}", self.log());
    }

    /// The next message of the node must be this.
    #[track_caller]
    fn expect_sent(&mut self, dest: &str, body: &str) {
        self.expect(&format!(r#"{{"src":"n1","dest":"{dest}","body":{body}}}"#));
    }

    /// The next message of the node must be this event, as the puppet tells it.
    #[track_caller]
    fn expect_told(&mut self, event: &str) {
        self.expect_sent("observer", event);
    }

    /// The node must have sent nothing else.
    #[track_caller]
    fn expect_silence(&self) {
        assert_eq!(self.sent, [""; 0]);
    }

    /// Lets time pass; the node sends something at its end and not before.
    #[track_caller]
    fn pass_in_silence_ms(&mut self, time_ms: u64) {
        self.pass_ms(time_ms - 1);
        self.expect_silence();
        self.pass_ms(1);
    }

    /// All that was logged since the start.
    fn log(&mut self) -> String {
        self.node.environment().log.clone()
    }
}

/// A message for the puppet.
fn script(src: &str, msg_id: Option<u64>, deeds: &str) -> String {
    let msg_id = msg_id.map(|number| format!(r#","msg_id":{number}"#)).unwrap_or_default();
    format!(r#"{{"src":"{src}","dest":"n1","body":{{"script":[{deeds}]{msg_id}}}}}"#)
}

/// An answer to one of the node's calls; `fields` are those of its body besides `in_reply_to`.
fn answer(call: u64, fields: &str) -> String {
    format!(r#"{{"src":"n2","dest":"n1","body":{{{fields},"in_reply_to":{call}}}}}"#)
}

/// How the puppet tells of an answer.
fn answered(call: u64, body: &str) -> String {
    json!({ "answered": call, "body": body }).to_string()
}
