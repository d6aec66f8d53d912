//! The pause of a hot swap: the longest time for which a node does not answer while its plugin is replaced.
//!
//!     cargo bench --bench swap [PLUGIN...]
//!
//! Each plugin in this directory holds 1 MB of records, and has a gossip loop. Its request `copy` encodes, decodes and
//! encodes them with the language's own JSON library, which is the least that a verified swap can cost. Swaps and
//! copies alternate. Each swap makes or undoes an edit, which replaces 1001 with 1002 and so makes `crash` fail.
//!
//! After the last swap, the node works for a little less time than starts its standby. That gives the longest rollback.
//!
//! `js` and `python` use `node.state`, and `js-explicit` uses `save` and `load`.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};
use std::{env, fs, iter};

use glomers_test_support::process::Process;
use glomers_test_support::{host_executable, root};
use rustix::process::Signal;

const SWAPS: usize = 5;
const COPY: &str = r#""type":"copy""#;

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
        let place = tempfile::tempdir().expect("a temporary directory");
        let editions = build(place.path(), language, file, &read(&format!("benches/swap/{name}.txt")));
        let plugin = place.path().join("running.wasm");
        let install = |swap: usize| fs::write(&plugin, &editions[swap % 2]).expect("the file is writable");
        install(0);
        let flags = ["--request-timeout=0s", "--event-timeout=1m", "--plugin"];
        let mut node = Process::start(Command::new(host_executable()).args(flags).arg(&plugin));
        ask(&mut node, r#""type":"init","node_id":"n1","node_ids":["n1","n2"]"#);
        ask(&mut node, r#""type":"grow","count":13500"#);
        let (mut copies, mut pauses): (Vec<_>, Vec<_>) = (1..=SWAPS)
            .map(|swap| {
                install(swap);
                (ask(&mut node, COPY), pause(&mut node, r#""type":"grow","count":0"#, swap))
            })
            .unzip();
        let mut work = Duration::ZERO;
        while work < 4 * pauses[SWAPS - 1] {
            work += ask(&mut node, COPY);
        }
        let rollback = ask(&mut node, r#""type":"crash""#);
        let [copy, pause] = [&mut copies, &mut pauses].map(|times| *times.select_nth_unstable(SWAPS / 2).1);
        let log = node.logged();
        let size = log
            .split("swapped the plugin with ")
            .nth(1)
            .and_then(|rest| rest.split(',').next())
            .unwrap_or_default();
        println!(
            "{name}, {size}: pause {pause:.2?}, copy {copy:.2?}, ratio {:.1}; rollback {rollback:.2?}, {:.1} pauses",
            pause.div_duration_f64(copy),
            rollback.div_duration_f64(pause)
        );
    }
}

fn read(path: &str) -> String {
    fs::read_to_string(root().join("host").join(path)).expect("the file is there")
}

/// Builds the components of a plugin before and after the edit.
fn build(place: &Path, language: &str, file: &str, source: &str) -> [Vec<u8>; 2] {
    let host = |arguments: &[&str]| {
        let output = Command::new(host_executable())
            .args(arguments)
            .current_dir(place)
            .output()
            .expect("the host runs");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    };
    host(&["new", "records", "--lang", language]);
    [source, &source.replace("1001", "1002")].map(|source| {
        fs::write(place.join("records").join(file), source).expect("the project is writable");
        host(&["build", "--release", "records"]);
        fs::read(place.join("records/plugins/records.wasm")).expect("the build has written it")
    })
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
    let reply = iter::repeat_with(|| node.hear()).find(|line| !line.contains("gossip")).unwrap_or_default();
    assert!(reply.contains("_ok"), "{reply}");
    began.elapsed()
}
