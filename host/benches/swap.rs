//! The pause of a hot swap: the longest time for which a node does not answer while its plugin is replaced.
//!
//!     cargo bench --bench swap
//!
//! The plugin is `tests/plugins/unstable`, whose state is filled with strings of 1 MB.

use std::process::Command;
use std::time::{Duration, Instant};

use glomers_test_support::process::Process;
use glomers_test_support::{host_executable, root, scratch, unstable};
use rustix::process::Signal;

const SWAPS: usize = 5;

fn main() {
    let file = tempfile::Builder::new().suffix(".wasm").tempfile().expect("a temporary file");
    let built = glomers_toolchains::one(
        &root().join("host/tests/plugins/unstable"),
        Some(&scratch().join("benches")),
    );
    let wasm = std::fs::read(built.expect("the plugin compiles").wasm).expect("the plugin can be read");
    std::fs::write(&file, unstable::with_version(wasm, 'A')).expect("the plugin can be written");
    for megabytes in [1, 100] {
        let mut node = Process::start(Command::new(host_executable()).arg("--plugin").arg(file.path()));
        ask(&mut node, r#""type":"init","node_id":"n1","node_ids":["n1"]"#);
        ask(&mut node, &format!(r#""type":"grow","megabytes":{megabytes}"#));
        let mut pauses: Vec<Duration> = (1..=SWAPS).map(|swap| pause(&mut node, swap)).collect();
        pauses.sort();
        println!("{megabytes} MB: median pause of {SWAPS} swaps {:.1?}", pauses[SWAPS / 2]);
    }
}

/// Sends requests one after the other until the node has logged this many swaps. Returns the longest round trip.
fn pause(node: &mut Process, swaps: usize) -> Duration {
    node.signal(Signal::HUP);
    let mut longest = Duration::ZERO;
    loop {
        let log = node.logged();
        assert!(!log.contains("hot swap failed"), "{log}");
        longest = longest.max(ask(node, r#""type":"generate""#));
        if log.matches("swapped the plugin").count() == swaps {
            return longest;
        }
    }
}

fn ask(node: &mut Process, fields: &str) -> Duration {
    let began = Instant::now();
    node.say(&format!(r#"{{"src":"c1","dest":"n1","body":{{{fields},"msg_id":1}}}}"#));
    let reply = node.hear();
    assert!(reply.contains("_ok"), "{reply}");
    began.elapsed()
}
