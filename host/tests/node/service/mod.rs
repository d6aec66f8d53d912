//! `host serve` as a service: its crashes, its HTTP port, its calls to the outside, and its signals.

mod calls;
mod crashes;
mod limits;
mod listen;

use std::fs;
use std::net::TcpListener;
use std::process::Command;

use glomers_test_support::http::{get, post};
use glomers_test_support::process::{Process, output};
use glomers_test_support::servers::Servers;
use glomers_test_support::unstable::version_of;
use serde_json::Value;

use super::cluster::Hosts;

/// The node `n1` with the version `C` of the plugin `registers`.
struct Service {
    process: Process,
    listen: String,
    monitor: String,
}

fn free_address() -> String {
    TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string()
}

fn command(servers: &Servers, more: &[&str]) -> Command {
    let file = servers.data().join("plugin.wasm");
    fs::create_dir_all(servers.data()).unwrap();
    if !file.exists() {
        fs::write(&file, version_of("registers", 'C')).unwrap();
    }
    let mut command = servers.host(&["serve", "--node", "n1", "--nodes", "n1", "--plugin"]);
    command.arg(file).args(more).env("GLOMERS_DATA", servers.data());
    command
}

#[track_caller]
fn assert_refused(servers: &Servers, more: &[&str], reason: &str) {
    let ended = output(&mut command(servers, more));
    let text = String::from_utf8_lossy(&ended.stderr);
    assert!(!ended.status.success() && text.contains(reason) && !text.contains("hunter2"), "{text}");
}

impl Service {
    fn start(servers: &Servers, more: &[&str]) -> Service {
        Service::of(&mut command(servers, more), "serving")
    }

    fn of(command: &mut Command, logged: &str) -> Service {
        let monitor = free_address();
        let mut process = Process::start(command.args(["--listen", "127.0.0.1:0", "--http", &monitor]));
        process.expect_logged(logged);
        let log = process.logged();
        let listen = log.split("at http://").nth(1).unwrap().split('/').next().unwrap().to_owned();
        Service { process, listen, monitor }
    }

    fn post(&self, body: Value) -> (u16, Value) {
        let (status, reply) = post(&self.listen, "", &body.to_string());
        (status, serde_json::from_str(&reply).unwrap())
    }

    fn get(&self, path: &str) -> String {
        get(&format!("http://{}/{path}", self.monitor))
    }

    #[track_caller]
    fn assert_metrics(&self, lines: &[&str]) {
        let metrics = self.get("metrics");
        assert!(lines.iter().all(|line| metrics.lines().any(|it| it == *line)), "{metrics}");
    }
}
