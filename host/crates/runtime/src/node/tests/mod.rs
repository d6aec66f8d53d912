//! A node in virtual time, with a real guest: the puppet, which does what each message tells it to and tells the node
//! `observer` of every event. The clock stands still until a test lets time pass, so nothing here waits.

mod calls;
mod cluster;
#[path = "../../../../../tests/support/src/driver/mod.rs"]
#[allow(dead_code, reason = "the integration tests use the rest")]
mod driver;
mod expiry;
mod holding;
mod inspect;
mod models;
mod recovery;
mod rollback;
mod swap;
mod sweep;

use std::sync::OnceLock;

use serde_json::json;

use self::driver::{Driver, NANOS_PER_MILLI, World};
use super::Timeouts;
use crate as runtime;
use crate::guest::{Cache, Limits, Plugin, Sandbox};

const INIT: &str =
    r#"{"src":"c0","dest":"n1","body":{"type":"init","node_id":"n1","node_ids":["n1","n2"],"msg_id":1}}"#;

const INIT_OK: &str = r#"{"src":"n1","dest":"c0","body":{"type":"init_ok","in_reply_to":1}}"#;

/// A guest made for glomers:node@0.1.0, which knows neither `expiry` nor `migrate`.
const OLD_GUEST: &str = include_str!("guest-0.1.0.wat");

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

/// The driver, with methods that script the puppet and check its messages.
type Driven = Driver;

impl Driven {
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

    /// The next message of the node must be this.
    #[track_caller]
    fn expect(&mut self, line: &str) {
        assert_eq!(self.sent.pop_front().map(|message| message.line).as_deref(), Some(line));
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
        assert_eq!(self.sent, []);
    }

    /// Lets time pass; the node sends something at its end and not before.
    #[track_caller]
    fn pass_in_silence_ms(&mut self, time_ms: u64) {
        self.pass_ms(time_ms - 1);
        self.expect_silence();
        self.pass_ms(1);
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
