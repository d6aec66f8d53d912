//! Measures each SDK on a mix of broadcasts, calls and reads. It also compares the SDK's echo with a plain native node in the same
//! language, and measures how costs grow with size.
//!
//!     cargo bench --bench sdks [-- [--mix] LANGUAGE...]
//!
//! `--mix` measures only the mix. Each other figure is the median of ratios whose two sides run alternately.

mod mix;

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use glomers_test_support::process::Process;
use glomers_test_support::{host_executable, root, scratch};
use rustix::process::Signal;

const ROUNDS: usize = 5;

/// How many requests are in flight.
const BATCH: usize = 500;

fn main() {
    let chosen: Vec<String> = env::args().skip(1).filter(|argument| !argument.starts_with('-')).collect();
    let is_mix_only = env::args().any(|argument| argument == "--mix");
    let languages = glomers_toolchains::LANGUAGES.iter().map(|language| language.name);
    for language in languages.filter(|name| chosen.is_empty() || chosen.iter().any(|it| it == name)) {
        let flooding = build(if language == "rust" { "broadcast-flood" } else { "broadcast" }, language);
        let microseconds = 1e6 * mix::seconds_per_request(&mut host(&flooding));
        println!("{language}: the mix takes {microseconds:.1} µs per request");
        if is_mix_only {
            continue;
        }

        let mut echo = plugin("echo", language);
        let [small, large] = [10_000, 100_000].map(echo_of_integers);
        let message = median(|| seconds(&mut echo, &large, 1) / seconds(&mut echo, &small, 1));
        let [mut small, mut large] = [5_000, 50_000].map(|count| with_state(language, count));
        let state = median(|| swap_seconds(&mut large) / swap_seconds(&mut small));
        println!(
            "{language}: ten times the message costs {message:.1} times, and ten times the state {state:.1}"
        );

        let Some(mut native) = native(language) else { continue };
        for (name, fields, count) in [
            ("a short string", r#""type":"echo","echo":"hello""#.to_owned(), 20_000),
            ("200 integers", echo_of_integers(200), 2_000),
        ] {
            let ratio = median(|| seconds(&mut native, &fields, count) / seconds(&mut echo, &fields, count));
            println!("{language}: with {name}, the plugin has {ratio:.2} of the native throughput");
        }
    }
}

fn median(mut measure: impl FnMut() -> f64) -> f64 {
    let mut values = [(); ROUNDS].map(|()| measure());
    *values.select_nth_unstable_by(ROUNDS / 2, f64::total_cmp).1
}

fn echo_of_integers(count: usize) -> String {
    let integers: Vec<_> = (0..count).map(|value| value.to_string()).collect();
    format!(r#""type":"echo","echo":[{}]"#, integers.join(","))
}

fn line(fields: &str) -> String {
    format!("{{\"src\":\"c1\",\"dest\":\"n1\",\"body\":{{\"msg_id\":1,{fields}}}}}\n")
}

/// The time for `count` equal requests.
fn seconds(node: &mut Process, fields: &str, count: usize) -> f64 {
    let size = count.min(BATCH);
    let (batch, began) = (line(fields).repeat(size), Instant::now());
    for _ in 0..count / size {
        node.write(batch.as_bytes());
        (0..size).for_each(|_| assert!(node.hear().contains("_ok"), "{}", node.logged()));
    }
    began.elapsed().as_secs_f64()
}

fn start(command: &mut Command) -> Process {
    let mut node = Process::start(command);
    seconds(&mut node, r#""type":"init","node_id":"n1","node_ids":["n1"]"#, 1);
    node
}

fn plugin(name: &str, language: &str) -> Process {
    start(&mut host(&build(name, language)))
}

fn host(plugin: &Path) -> Command {
    let mut command = Command::new(host_executable());
    command.arg("--plugin").arg(plugin);
    command
}

fn build(name: &str, language: &str) -> PathBuf {
    let source = if language == "rust" { name.to_owned() } else { format!("lang/{name}-{language}") };
    let built = glomers_toolchains::one(&root().join("plugins").join(source), Some(&scratch().join("sdks")));
    built.expect("the plugin builds").wasm
}

fn native(language: &str) -> Option<Process> {
    let (program, arguments): (_, &[_]) = match language {
        "go" => ("go", &["run", "native.go"]),
        "js" => ("node", &["native.mjs"]),
        "python" => ("python3", &["native.py"]),
        _ => return None,
    };
    Some(start(Command::new(program).args(arguments).current_dir(root().join("host/benches/sdks"))))
}

/// A broadcast node that holds this many values.
fn with_state(language: &str, count: usize) -> Process {
    let mut node = plugin("broadcast", language);
    for value in 0..count {
        seconds(&mut node, &format!(r#""type":"broadcast","message":{value}"#), 1);
    }
    node
}

/// The longest round trip during a swap.
fn swap_seconds(node: &mut Process) -> f64 {
    let swaps = |node: &Process| node.logged().matches("swapped the plugin").count();
    let (before, mut longest) = (swaps(node), 0.0);
    node.signal(Signal::HUP);
    loop {
        let is_over = swaps(node) > before;
        assert!(!node.logged().contains("hot swap failed"), "{}", node.logged());
        longest = seconds(node, r#""type":"broadcast","message":0"#, 1).max(longest);
        if is_over {
            return longest;
        }
    }
}
