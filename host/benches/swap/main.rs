//! The pause of a hot swap: the longest time for which a node does not answer while its plugin is replaced.
//!
//!     cargo bench --bench swap [PLUGIN...]
//!
//! Each plugin in this directory holds 10 MB of records. Its request `copy` encodes, decodes and encodes them with the language's
//! own JSON library, which is the least that a verified swap can cost. Swaps and copies alternate.
//!
//! `js` and `python` use `node.state`, and `js-explicit` uses `save` and `load`.

use std::process::Command;
use std::time::{Duration, Instant};
use std::{env, fs};

use glomers_test_support::process::Process;
use glomers_test_support::{host_executable, root};
use rustix::process::Signal;

const SWAPS: usize = 5;

const PLUGINS: [(&str, &str); 5] = [
    ("rust", "src/lib.rs"),
    ("go", "plugin.go"),
    ("js", "plugin.js"),
    ("js-explicit", "plugin.js"),
    ("python", "plugin.py"),
];

fn main() {
    let chosen: Vec<String> = env::args().skip(1).filter(|argument| !argument.starts_with('-')).collect();
    let is_chosen = |name: &str| chosen.is_empty() || chosen.iter().any(|word| word == name);
    for (name, file) in PLUGINS.into_iter().filter(|(name, _)| is_chosen(name)) {
        let language = name.trim_end_matches("-explicit");
        let (mut node, _project) = start(language, file, &read(&format!("benches/swap/{name}.txt")));
        ask(&mut node, r#""type":"grow","count":135000"#);
        let (mut copies, mut pauses): (Vec<_>, Vec<_>) = (1..=SWAPS)
            .map(|swap| {
                (ask(&mut node, r#""type":"copy""#), pause(&mut node, r#""type":"grow","count":0"#, swap))
            })
            .unzip();
        let [copy, pause] = [&mut copies, &mut pauses].map(|times| *times.select_nth_unstable(SWAPS / 2).1);
        let log = node.logged();
        let size = log
            .split("swapped the plugin with ")
            .nth(1)
            .and_then(|rest| rest.split(',').next())
            .unwrap_or_default();
        println!(
            "{name}, {size}: pause {pause:.2?}, copy {copy:.2?}, ratio {:.1}",
            pause.div_duration_f64(copy)
        );
    }
}

fn read(path: &str) -> String {
    fs::read_to_string(root().join("host").join(path)).expect("the file is there")
}

/// Builds a plugin, and starts its node. The directory must outlive the node.
fn start(language: &str, file: &str, source: &str) -> (Process, tempfile::TempDir) {
    let place = tempfile::tempdir().expect("a temporary directory");
    let host = |arguments: &[&str]| {
        let output = Command::new(host_executable())
            .args(arguments)
            .current_dir(&place)
            .output()
            .expect("the host runs");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    };
    host(&["new", "records", "--lang", language]);
    fs::write(place.path().join("records").join(file), source).expect("the project is writable");
    host(&["build", "--release", "records"]);
    let plugin = place.path().join("records/plugins/records.wasm");
    let flags = ["--request-timeout=0s", "--event-timeout=1m", "--plugin"];
    let mut node = Process::start(Command::new(host_executable()).args(flags).arg(plugin));
    ask(&mut node, r#""type":"init","node_id":"n1","node_ids":["n1"]"#);
    (node, place)
}

/// Sends requests one after the other until the node has logged this many swaps. Returns the longest round trip.
fn pause(node: &mut Process, request: &str, swaps: usize) -> Duration {
    node.signal(Signal::HUP);
    let mut longest = Duration::ZERO;
    loop {
        let log = node.logged();
        assert!(!log.contains("hot swap failed"), "{log}");
        longest = longest.max(ask(node, request));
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
