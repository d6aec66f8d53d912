//! Tests a node in virtual time. Most tests use the `puppet` plugin, which runs the commands in each message
//! and reports every event to the node `observer`. The clock advances only when a test moves it, so no test
//! sleeps.

mod calls;
mod cluster;
mod cluster_wait;
mod disk;
#[path = "../../../../../tests/support/src/driver/mod.rs"]
#[allow(dead_code, reason = "the integration tests use the rest")]
mod driver;
mod expiry;
mod inspect;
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
    // The sandbox is static, because dropping it would stop the thread that enforces event timeouts.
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
    /// Returns node n1 of the cluster n1, n2, after it has replied to `init`.
    #[track_caller]
    fn initialised(plugin: &Plugin, timeouts: Timeouts, settings: &[(&str, &str)]) -> Driven {
        let mut node = Driven::new(plugin, timeouts, settings);
        node.say(INIT);
        node.expect(INIT_OK);
        node
    }

    /// Returns an initialised node that runs the puppet, with the default timeouts.
    #[track_caller]
    fn puppet() -> Driven {
        Driven::initialised(puppet(), Timeouts::default(), &[])
    }

    /// Sends commands to the puppet. With a `msg_id`, the message is a request.
    #[track_caller]
    fn tell(&mut self, src: &str, msg_id: Option<u64>, commands: &str) {
        self.say(&script(src, msg_id, commands));
    }

    /// Sends commands to the puppet from client c1, in a message that expects no reply.
    #[track_caller]
    fn script(&mut self, commands: &str) {
        self.tell("c1", None, commands);
    }

    /// Asserts that the node's next message is exactly this line.
    #[track_caller]
    fn expect(&mut self, line: &str) {
        assert_eq!(self.sent.pop_front().map(|message| message.line).as_deref(), Some(line));
    }

    /// Asserts that the node's next message has this destination and body.
    #[track_caller]
    fn expect_sent(&mut self, dest: &str, body: &str) {
        self.expect(&format!(r#"{{"src":"n1","dest":"{dest}","body":{body}}}"#));
    }

    /// Asserts that the node's next message reports this event to `observer`.
    #[track_caller]
    fn expect_told(&mut self, event: &str) {
        self.expect_sent("observer", event);
    }

    /// Asserts that the node has sent no further messages.
    #[track_caller]
    fn expect_silence(&self) {
        assert_eq!(self.sent, []);
    }

    /// Advances the clock, and asserts that the node sends nothing before the last millisecond.
    #[track_caller]
    fn pass_in_silence_ms(&mut self, time_ms: u64) {
        self.pass_ms(time_ms - 1);
        self.expect_silence();
        self.pass_ms(1);
    }
}

/// Builds a message with commands for the puppet.
fn script(src: &str, msg_id: Option<u64>, commands: &str) -> String {
    let msg_id = msg_id.map(|number| format!(r#","msg_id":{number}"#)).unwrap_or_default();
    format!(r#"{{"src":"{src}","dest":"n1","body":{{"script":[{commands}]{msg_id}}}}}"#)
}

/// Builds a reply from n2 to one of the node's calls. `fields` is the body without `in_reply_to`.
fn answer(call: u64, fields: &str) -> String {
    format!(r#"{{"src":"n2","dest":"n1","body":{{{fields},"in_reply_to":{call}}}}}"#)
}

/// Builds the event with which the puppet reports a reply.
fn answered(call: u64, body: &str) -> String {
    json!({ "answered": call, "body": body }).to_string()
}
