//! The pause of a hot swap: the longest time for which a node does not answer while its plugin is replaced.
//!
//!     cargo bench --bench swap [LANGUAGE...]
//!
//! Each plugin in this directory holds 10 MB of records. Its request `copy` encodes, decodes and encodes them with the language's
//! own JSON library, which is the least that a verified swap can cost. Swaps and copies alternate.
//!
//! The word `state` selects another comparison: the manual's examples of `node.state` against those with `save` and `load`.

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
    let is_chosen = |name: &str| chosen.is_empty() || chosen.iter().any(|word| word == name);
    if is_chosen("state") {
        compare_forms("js", "plugin.js");
        compare_forms("python", "plugin.py");
    }
    for (language, file) in PLUGINS.into_iter().filter(|(language, _)| is_chosen(language)) {
        let (mut node, _project) = start(language, file, &read(&format!("benches/swap/{language}.txt")));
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
            "{language}, {size}: pause {pause:.2?}, copy {copy:.2?}, ratio {:.1}",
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

/// Swaps the two forms in turn. Each has a set of a million numbers with nine digits.
fn compare_forms(language: &str, file: &str) {
    let example = read(&format!("examples/swap/{}", file.replace("plugin", "set")));
    let mut nodes = [&example, &read(&format!("benches/swap/{language}-explicit.txt"))]
        .map(|source| start(language, file, source));
    let request = r#""type":"add","element":0"#;
    for (node, _) in &mut nodes {
        for first in (100_000_000..101_000_000).step_by(10_000) {
            let values = Vec::from_iter(first..first + 10_000);
            node.say(&format!(
                r#"{{"src":"n2","dest":"n1","body":{{"type":"gossip","values":{values:?}}}}}"#
            ));
            ask(node, request);
        }
    }
    let mut pauses: Vec<_> =
        (1..=SWAPS).map(|swap| nodes.each_mut().map(|(node, _)| pause(node, request, swap))).collect();
    let [declared, explicit] =
        [0, 1].map(|form| pauses.select_nth_unstable_by_key(SWAPS / 2, |pair| pair[form]).1[form]);
    println!(
        "{language}: node.state {declared:.2?}, save and load {explicit:.2?}, ratio {:.2}",
        declared.div_duration_f64(explicit)
    );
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
