//! The pause of a hot swap: the longest time for which a node does not answer while its plugin is replaced.
//!
//!     cargo bench --bench swap [LANGUAGE...]
//!
//! Each plugin in this directory holds 10 MB of records. Its request `copy` encodes, decodes and encodes them with the language's
//! own JSON library, which is the least that a verified swap can cost. Swaps and copies alternate.

use std::process::Command;
use std::time::{Duration, Instant};
use std::{env, fs};

use glomers_test_support::process::Process;
use glomers_test_support::{host_executable, root};
use rustix::process::Signal;

const SWAPS: usize = 5;

const PLUGINS: [(&str, &str); 3] = [("rust", "src/lib.rs"), ("go", "plugin.go"), ("js", "plugin.js")];

fn main() {
    let chosen: Vec<String> = env::args().skip(1).filter(|argument| !argument.starts_with('-')).collect();
    for (language, file) in
        PLUGINS.into_iter().filter(|(it, _)| chosen.is_empty() || chosen.iter().any(|name| name == it))
    {
        let place = tempfile::tempdir().expect("a temporary directory");
        let project = place.path().join("records");
        let host = |directory, arguments: &[&str]| {
            let output = Command::new(host_executable())
                .args(arguments)
                .current_dir(directory)
                .output()
                .expect("the host runs");
            assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        };
        host(place.path(), &["new", "records", "--lang", language]);
        fs::copy(root().join(format!("host/benches/swap/{language}.txt")), project.join(file))
            .expect("the source is there");
        host(&project, &["build", "--release"]);

        let mut node = Process::start(
            Command::new(host_executable())
                .args(["--request-timeout=0s", "--plugin"])
                .arg(project.join("plugins/records.wasm")),
        );
        ask(&mut node, r#""type":"init","node_id":"n1","node_ids":["n1"]"#);
        ask(&mut node, r#""type":"grow","count":135000"#);
        let (mut copies, mut pauses): (Vec<_>, Vec<_>) =
            (1..=SWAPS).map(|swap| (ask(&mut node, r#""type":"copy""#), pause(&mut node, swap))).unzip();
        let [copy, pause] = [&mut copies, &mut pauses].map(|times| *times.select_nth_unstable(SWAPS / 2).1);
        let log = node.logged();
        let size = log
            .split("swapped the plugin with ")
            .nth(1)
            .and_then(|rest| rest.split(',').next())
            .unwrap_or_default();
        println!(
            "{language}, {size}: pause {pause:.2?}, copy {copy:.2?}, ratio {:.1}",
            pause.div_duration_f64(copy)
        );
    }
}

/// Sends requests one after the other until the node has logged this many swaps. Returns the longest round trip.
fn pause(node: &mut Process, swaps: usize) -> Duration {
    node.signal(Signal::HUP);
    let mut longest = Duration::ZERO;
    loop {
        let log = node.logged();
        assert!(!log.contains("hot swap failed"), "{log}");
        longest = longest.max(ask(node, r#""type":"grow","count":0"#));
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
