//! Nodes to talk to through pipes.

use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::plugins::plugin;
use glomers_test_support::process::Process;

/// A node in a process of its own.
pub type Node = Process;

/// The host binary, with its working directory far away from the project, as Maelstrom has it. It is not the
/// temporary directory, where a slow start would end the node.
pub fn host() -> Command {
    let mut host = Command::new(host_executable());
    host.current_dir("/");
    host
}

/// The host binary, started after a shell's `ulimit` with these arguments.
pub fn with_ulimit(limit: &str) -> Command {
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!(r#"ulimit {limit} && exec "$@""#), "sh", host_executable()]);
    shell
}

/// A node's log after the lines that name the plugin and say that it is a draft.
pub fn after_load(log: &str) -> &str {
    let starts = ["- INFO host: loaded the plugin ", "- WARN host: this plugin is a draft"];
    starts.iter().fold(log, |log, start| {
        log.strip_prefix(start).and_then(|rest| rest.split_once('\n')).map_or(log, |(_, rest)| rest)
    })
}

/// Maelstrom's messages to and from a [`Node`].
pub trait Conversation {
    /// Starts a node with a plugin and more arguments.
    fn with(name: &str, arguments: &[&str]) -> Node;

    /// Starts a node with a plugin and sends it `init` as node n1 of n1, n2, n3.
    fn initialised(name: &str, arguments: &[&str]) -> Node;

    /// Sends a request of client c1 to n1; `body` has no `msg_id`.
    fn request(&mut self, msg_id: u64, body: &str);

    /// Sends the puppet what to do, as a message without `msg_id`.
    fn script(&mut self, deeds: &str);

    /// The next line of output must be this body for c1, from n1.
    fn expect_reply(&mut self, body: &str);

    /// The next line of output must be this event, as the puppet tells it.
    fn expect_told(&mut self, event: &str);
}

impl Conversation for Node {
    fn with(name: &str, arguments: &[&str]) -> Node {
        Node::start(host().arg("--plugin").arg(plugin(name)).args(arguments))
    }

    fn initialised(name: &str, arguments: &[&str]) -> Node {
        let mut node = Node::with(name, arguments);
        node.say(r#"{"id":0,"src":"c0","dest":"n1","body":{"type":"init","node_id":"n1","node_ids":["n1","n2","n3"],"msg_id":1}}"#);
        node.expect(r#"{"src":"n1","dest":"c0","body":{"type":"init_ok","in_reply_to":1}}"#);
        node
    }

    fn request(&mut self, msg_id: u64, body: &str) {
        let fields = body.strip_prefix('{').expect("an object");
        self.say(&format!(r#"{{"src":"c1","dest":"n1","body":{{"msg_id":{msg_id},{fields}}}"#));
    }

    fn script(&mut self, deeds: &str) {
        self.say(&format!(r#"{{"src":"c1","dest":"n1","body":{{"script":[{deeds}]}}}}"#));
    }

    #[track_caller]
    fn expect_reply(&mut self, body: &str) {
        self.expect(&format!(r#"{{"src":"n1","dest":"c1","body":{body}}}"#));
    }

    #[track_caller]
    fn expect_told(&mut self, event: &str) {
        self.expect(&format!(r#"{{"src":"n1","dest":"observer","body":{event}}}"#));
    }
}
