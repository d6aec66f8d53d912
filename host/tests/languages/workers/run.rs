//! Simulates two nodes of one design, and compares the effects of each with the jobs that it accepted.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use glomers_test_support::runs::test_with;
use rand::{Rng, RngExt};
use serde_json::{Value, json};

use super::design::{Design, EFFECTS, PARALLEL, Situation};

const NODES: [&str; 2] = ["n0", "n1"];

/// Times in seconds. Every other swap is on both nodes.
const SWAPS: [f64; 4] = [1.0, 3.5, 6.0, 8.5];
const LOAD: f64 = 10.0;
const END: f64 = 20.0;

/// Each lost call delays a worker by a second, so its backlog needs more time.
const END_AFTER_LOSS: f64 = 120.0;

/// The number of messages on each link that can be lost. The load and its swaps have fewer.
const LOSSY_MESSAGES: u32 = 1000;

/// What happened on one node.
#[derive(Debug)]
pub struct Outcome {
    /// How much more often than its jobs require the node had each effect. A negative count is a loss.
    pub errors: BTreeMap<String, i64>,
    pub retries: usize,
    pub has_swapped_under_load: bool,
    /// The longest time from a scheduled request to the node's next swap, or `None` if one was never met.
    pub longest_swap_ms: Option<u64>,
    pub longest_request_ms: u64,
    pub log: String,
}

/// A burst of jobs precedes each swap, so that workers are usually busy then, and sometimes idle.
pub fn schedule(design: &Design, situation: Situation, random: &mut impl Rng) -> Vec<Value> {
    let delay_ms = if let Situation::SlowReplies { delay_ms } = situation { delay_ms } else { 0 };
    let step_ms = |step: &&str| 60 + if *step == "call" { delay_ms } else { 0 };
    let job_ms = 20 + design.steps.iter().map(step_ms).sum::<u64>();
    let end = if situation == Situation::PartitionsAndLoss { END_AFTER_LOSS } else { END };
    let mut entries = Vec::new();
    for node in NODES {
        let steady = (0..2000 / job_ms + 1).map(|_| 0.0..LOAD);
        let bursts = SWAPS.iter().flat_map(|at| (0..1000 / job_ms).map(move |_| at - 0.3..*at));
        let jobs = steady.chain(bursts).map(|times| (random.random_range(times), "job"));
        let requests = jobs.chain([(end - 0.5, "report")]);
        entries
            .extend(requests.map(|(at, value)| json!({"at": at, "node": node, "f": "echo", "value": value})));
    }
    for (index, at) in SWAPS.iter().enumerate() {
        for node in &NODES[..=index % 2] {
            entries.push(json!({"at": at + random.random_range(0.0..0.1), "fault": "swap", "nodes": [node]}));
        }
    }
    let has_partitions = matches!(situation, Situation::Partitions | Situation::PartitionsAndLoss);
    for first in [0.5, 5.0].into_iter().filter(|_| has_partitions) {
        let at = first + random.random_range(0.0..2.0);
        let until = at + random.random_range(0.2..2.0);
        entries.push(json!({"at": at, "until": until, "fault": "partition", "isolated": ["n1"]}));
    }
    entries.sort_by(|one, other| one["at"].as_f64().unwrap().total_cmp(&other["at"].as_f64().unwrap()));
    for link in ["n0 -> n1", "n1 -> n0"].into_iter().filter(|_| situation == Situation::PartitionsAndLoss) {
        let lost = (1..=LOSSY_MESSAGES).filter(|_| random.random_bool(0.2));
        entries.extend(lost.map(|nth| json!({"message": link, "nth": nth, "lost": true})));
    }
    entries
}

pub fn simulate(versions: &[PathBuf; 2], design: &Design, flags: &str, schedule: &[Value]) -> [Outcome; 2] {
    let [first, second] = versions.each_ref().map(|file| file.display());
    let end = schedule.iter().filter_map(|entry| entry["at"].as_f64()).fold(0.0, f64::max) + 0.5;
    let test = format!(
        "-w echo --plugin {first} --nemesis partition,swap={second} --node-count 2 --concurrency 60 --latency 30 \
         --sync-latency 20 --time-limit {end} --start-timers {} {flags}",
        design.flags()
    );
    let file = tempfile::Builder::new().suffix(".json").tempfile().unwrap();
    fs::write(&file, json!({"test": test, "schedule": schedule}).to_string()).unwrap();
    let run = test_with(&["--schedule", file.path().to_str().unwrap(), "--no-report", "--log-stderr"]);
    let journal = run.file("journal.jsonl");
    let sent = journal.lines().filter(|line| line.contains(r#""body""#) && !line.contains(r#""ping"#));
    let sent: Vec<Value> = sent.map(|line| serde_json::from_str(line).unwrap()).collect();
    let (log, results) = (run.stderr(), run.results());
    assert!(!log.contains("violated its invariant"), "{test}\n{log}");
    NODES.map(|node| {
        let swaps = results["nodes"]["swaps"].as_array().into_iter().flatten();
        let swaps = swaps.filter(|it| it["node"] == node && it["done"] == true);
        let swapped: Vec<_> = swaps.map(|swap| swap["time"].as_f64().unwrap() / 1e9).collect();
        let requests = schedule.iter().filter(|it| it["fault"] == "swap" && it["nodes"][0] == node);
        let mut waits = requests.map(|request| {
            // The schedule rounds its times.
            let requested = request["at"].as_f64()? - 0.001;
            Some(((swapped.iter().find(|at| **at >= requested)? - requested) * 1000.0) as u64)
        });
        let bodies: Vec<_> = sent.iter().filter(|it| it["src"] == node).map(|it| &it["body"]).collect();
        Outcome {
            errors: errors(design, &bodies),
            retries: bodies.iter().filter(|body| body["retried"].is_string()).count(),
            has_swapped_under_load: swapped.iter().any(|at| *at < LOAD),
            longest_swap_ms: waits.try_fold(0, |longest, wait: Option<u64>| Some(wait?.max(longest))),
            longest_request_ms: longest_request_ms(&sent, node),
            log: log.split_inclusive('\n').filter(|line| line.contains(&format!(" s {node} "))).collect(),
        }
    })
}

fn longest_request_ms(sent: &[Value], node: &str) -> u64 {
    let time_ms = |message: &Value| message["time"].as_u64().unwrap() / 1_000_000;
    let replies: Vec<_> =
        sent.iter().filter(|it| it["src"] == node && it["body"]["type"] == "echo_ok").collect();
    let duration_ms = |request: &Value| {
        let (client, id) = (&request["src"], &request["body"]["msg_id"]);
        let reply = replies.iter().find(|it| it["dest"] == *client && it["body"]["in_reply_to"] == *id);
        reply.map_or(u64::MAX, |reply| time_ms(reply) - time_ms(request))
    };
    let requests = sent.iter().filter(|it| it["dest"] == node && it["body"]["type"] == "echo");
    requests.map(duration_ms).max().unwrap_or(u64::MAX)
}

/// Counts the attempts of a node, so a message that the network drops is not an error. Nor is an announced retry.
fn errors(design: &Design, sent: &[&Value]) -> BTreeMap<String, i64> {
    let mut counts = BTreeMap::new();
    let mut add = |label: &str, count: i64| *counts.entry(label.to_owned()).or_default() += count;
    for job in 1..=sent.iter().filter(|body| body["echo"] == "job").count() {
        for (index, step) in design.steps.iter().enumerate() {
            let effects = if *step == PARALLEL { 2 } else { i64::from(EFFECTS.contains(step)) };
            add(&format!("{}:{index}", if design.body == "unique" { job } else { 0 }), -effects);
        }
    }
    for body in sent {
        let label = &body[if body["type"] == "cas" { "key" } else { "label" }];
        let effects = body["written"].as_array().into_iter().flatten().chain([label]);
        effects.filter_map(Value::as_str).for_each(|label| add(label, 1));
        body["retried"].as_str().into_iter().for_each(|label| add(label, -1));
    }
    counts.retain(|_, count| *count != 0);
    counts
}
