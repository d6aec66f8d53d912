//! `host serve --replicated`, on real NATS servers.

mod faults;
mod links;
mod load;
mod losses;
mod operations;

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use glomers_nats::names::Names;
use glomers_nats::status::{self, Report};
use glomers_test_support::nats_client::Client;
use glomers_test_support::process::{Process, eventually, output};
use glomers_test_support::servers::{PASSWORD, Servers, USER};
use glomers_test_support::unstable::version_of;
use glomers_toolchains::Found;
use serde_json::{Value, json};

use super::cluster::Hosts;

const STREAM: &str = "DISK_glomers+n1";

/// The servers of the node `n1`, and the files of its machines, which have numbers.
struct Site {
    servers: Servers,
    client: Client,
}

fn version(letter: char) -> Vec<u8> {
    version_of("registers", letter)
}

/// A client that keeps trying to reconnect.
fn connect(urls: &[String]) -> Client {
    let options = async_nats::ConnectOptions::with_user_and_password(USER.into(), PASSWORD.into())
        .reconnect_delay_callback(|_| Duration::from_millis(100))
        .ping_interval(Duration::from_secs(1))
        .request_timeout(Some(Duration::from_secs(5)));
    let runtime = glomers_nats::runtime().unwrap();
    Client { nats: runtime.block_on(options.connect(urls)).unwrap(), runtime }
}

/// Runs a command, and returns whether it has succeeded, with all of its output.
fn run(command: &mut Command) -> (bool, String) {
    let ended = output(command);
    (ended.status.success(), String::from_utf8([ended.stdout, ended.stderr].concat()).unwrap())
}

#[track_caller]
fn assert_fails(command: &mut Command, reason: &str) {
    let (has_succeeded, text) = run(command);
    assert!(!has_succeeded && text.contains(reason), "{text}");
}

impl Site {
    fn new(servers: Servers) -> Site {
        Site { client: connect(&servers.urls()), servers }
    }

    fn with_one_server(program: Found) -> Site {
        Site::new(Servers::start(program, 1))
    }

    fn data(&self, machine: usize) -> PathBuf {
        self.servers.data().join(machine.to_string())
    }

    fn file(&self, machine: usize) -> PathBuf {
        self.servers.data().join(format!("{machine}.wasm"))
    }

    fn install(&self, machine: usize, plugin: &[u8]) {
        let new = self.servers.data().join("new");
        fs::create_dir_all(self.servers.data()).unwrap();
        fs::write(&new, plugin).unwrap();
        fs::rename(new, self.file(machine)).unwrap();
    }

    /// The command of an ordinary node. A machine without a file gets the version `A`.
    fn plain(&self, machine: usize) -> Command {
        if !self.file(machine).exists() {
            self.install(machine, &version('A'));
        }
        let mut command = self.servers.host(&["serve", "--node", "n1", "--nodes", "n1", "--plugin"]);
        command.arg(self.file(machine)).arg("--data").arg(self.data(machine));
        command
    }

    fn replicated(&self, machine: usize) -> Command {
        let mut command = self.plain(machine);
        command.arg("--replicated");
        command
    }

    /// Starts a process, and waits for this text in its log.
    fn start(&self, machine: usize, logged: &str) -> Process {
        let mut process = Process::start(&mut self.replicated(machine));
        process.expect_logged(logged);
        process
    }

    /// `host cluster export` or `import` with a machine's directory.
    fn transfer(&self, verb: &str, machine: usize) -> Command {
        self.servers.host(&["cluster", verb, "--node", "n1", "--data", self.data(machine).to_str().unwrap()])
    }

    fn reports(&self) -> Vec<Report> {
        self.client.runtime.block_on(status::reports(&self.client.nats, &Names::new("glomers"))).unwrap()
    }

    /// Repeats a request until the plugin replies.
    fn insist(&self, body: Value) -> Value {
        let mut reply = Value::Null;
        eventually("a reply", || {
            reply = self.client.call("n1", body.clone());
            !reply.is_null() && ![json!(0), json!(11)].contains(&reply["code"])
        });
        reply
    }

    /// The IDs of the sales, in ascending order and once for each execution.
    fn sales(&self) -> Vec<u64> {
        let mut sales: Vec<u64> =
            serde_json::from_value(self.insist(json!({"type": "audit"}))["sales"].take()).unwrap();
        sales.sort_unstable();
        sales
    }

    fn letter(&self) -> Value {
        self.insist(json!({"type": "version"}))["letter"].take()
    }

    /// A request to JetStream about the node's stream.
    fn stream(&self, verb: &str, body: Value) -> Value {
        self.client.request(&format!("$JS.API.STREAM.{verb}.{STREAM}"), &body)
    }

    /// Changes one setting of the stream.
    fn configure(&self, key: &str, value: Value) {
        let mut config = self.stream("INFO", json!({}))["config"].take();
        config[key] = value;
        assert_eq!(self.stream("UPDATE", config)["error"], Value::Null);
    }
}
