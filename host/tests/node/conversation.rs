//! Nodes to talk to through pipes.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

use super::environment::once;
use super::process::Process;

/// A node in a process of its own.
pub type Node = Process;

/// The host binary, with its working directory far away from the project, as Maelstrom has it.
pub fn host() -> Command {
    let mut host = Command::new(env!("CARGO_BIN_EXE_host"));
    host.current_dir(std::env::temp_dir());
    host
}

/// The host binary, started after a shell's `ulimit` with these arguments.
pub fn with_ulimit(limit: &str) -> Command {
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!(r#"ulimit {limit} && exec "$@""#), "sh", env!("CARGO_BIN_EXE_host")]);
    shell
}

/// A node's log after its first line, which names the plugin.
pub fn after_load(log: &str) -> &str {
    log.strip_prefix("- INFO host: loaded the plugin ")
        .and_then(|rest| rest.split_once('\n'))
        .map_or(log, |(_, rest)| rest)
}

/// A component built from a crate of the workspace, `plugins/<name>` or `host/tests/plugins/<name>`.
pub fn plugin(name: &str) -> PathBuf {
    static BUILT: OnceLock<PathBuf> = OnceLock::new();
    let place = BUILT.get_or_init(|| {
        once::per_run("plugins", || {
            let host = Path::new(env!("CARGO_MANIFEST_DIR"));
            glomers_toolchains::workspace(host).expect("the plugins compile");
            let place = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("plugins");
            for name in ["mortal", "puppet", "saboteur", "witness"] {
                glomers_toolchains::one(&host.join("tests/plugins").join(name), Some(&place))
                    .expect("it compiles");
            }
            place.display().to_string()
        })
        .into()
    });
    let of_tests = place.join(format!("{name}.wasm"));
    let of_users = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../plugins/{name}.wasm"));
    if of_tests.exists() { of_tests } else { of_users }
}

impl Node {
    /// Starts a node with a plugin and more arguments.
    pub fn with(name: &str, arguments: &[&str]) -> Node {
        Node::start(host().arg("--plugin").arg(plugin(name)).args(arguments))
    }

    /// Starts a node with a plugin and sends it `init` as node n1 of n1, n2, n3.
    pub fn initialised(name: &str, arguments: &[&str]) -> Node {
        let mut node = Node::with(name, arguments);
        node.say(r#"{"id":0,"src":"c0","dest":"n1","body":{"type":"init","node_id":"n1","node_ids":["n1","n2","n3"],"msg_id":1}}"#);
        node.expect(r#"{"src":"n1","dest":"c0","body":{"type":"init_ok","in_reply_to":1}}"#);
        node
    }

    /// Sends a request of client c1 to n1; `body` has no `msg_id`.
    pub fn request(&mut self, msg_id: u64, body: &str) {
        let fields = body.strip_prefix('{').expect("an object");
        self.say(&format!(r#"{{"src":"c1","dest":"n1","body":{{"msg_id":{msg_id},{fields}}}"#));
    }

    /// Sends the puppet what to do, as a message without `msg_id`.
    pub fn script(&mut self, deeds: &str) {
        self.say(&format!(r#"{{"src":"c1","dest":"n1","body":{{"script":[{deeds}]}}}}"#));
    }

    /// The next line of output must be this body for c1, from n1.
    #[track_caller]
    pub fn expect_reply(&mut self, body: &str) {
        self.expect(&format!(r#"{{"src":"n1","dest":"c1","body":{body}}}"#));
    }

    /// The next line of output must be this event, as the puppet tells it.
    #[track_caller]
    pub fn expect_told(&mut self, event: &str) {
        self.expect(&format!(r#"{{"src":"n1","dest":"observer","body":{event}}}"#));
    }
}
