//! Swaps a cluster, and crashes its new version, at every instant of a short run.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::super::SwapEvent;
use super::cluster::Cluster;

const NODES: usize = 2;

/// The load ends before this time.
const LOAD_MS: u64 = 200;

/// All work has ended by this time.
const END_MS: u64 = 2500;

/// What happened to the swaps of a sweep.
#[derive(Debug, Default)]
struct Tally {
    /// The mistake in the start hook of the plugin, if any.
    mistake: &'static str,
    runs: usize,
    requested: usize,
    completed: usize,
    refused: usize,
    rolled_back: usize,
    still_degraded: usize,
    violations: Vec<String>,
}

/// Returns a cluster with its client requests scheduled, and the ID and the body of each request.
fn loaded(settings: &[(&str, &str)], has_outage: bool) -> (Cluster, Vec<(u64, Value)>) {
    let mut cluster = Cluster::new(NODES, settings);
    cluster.outage_ms = if has_outage { 70..130 } else { 0..0 };
    let transfer = |through| json!({"type": "transfer", "through": through});
    let [add, forward, read] = ["add", "forward", "read"].map(|kind| json!({"type": kind}));
    let bodies = [
        &add,
        &forward,
        &transfer("sleep"),
        &read,
        &add,
        &transfer("read"),
        &forward,
        &transfer("sync"),
        &add,
    ];
    let mut requests = Vec::new();
    for node in 0..NODES {
        for (step, body) in (0..).zip(bodies) {
            let at_ms = 5 + 19 * step + 3 * node as u64;
            requests.push((cluster.request_at(at_ms, node, body.clone()), body.clone()));
        }
    }
    (cluster, requests)
}

/// Returns the times of all events in a run whose first `swapped` nodes are swapped at 1 ms.
fn instants(has_outage: bool, swapped: usize) -> BTreeSet<u64> {
    let (mut cluster, _) = loaded(&[], has_outage);
    (0..swapped).for_each(|node| cluster.swap_at(1, node, 'B'));
    cluster.run_until(LOAD_MS);
    cluster.instants
}

/// Runs to the end, and checks that nothing acknowledged is lost, doubled or seen half done.
fn check(cluster: &mut Cluster, requests: &[(u64, Value)], may_fail: bool) -> Result<(), String> {
    cluster.run_until(END_MS);
    let reads: Vec<_> =
        (0..NODES).map(|node| cluster.request_at(END_MS, node, json!({"type": "read"}))).collect();
    cluster.run_until(END_MS + 100);
    if let Some(death) = cluster.deaths.first() {
        return Err(format!("a node ended: {death}"));
    }
    let reply = |request: &u64| cluster.replies.get(request).map_or(&Value::Null, |(_, body)| body);
    if let Some((_, read)) =
        cluster.replies.values().find(|(_, body)| body["sum"].as_i64().is_some_and(|sum| sum != 0))
    {
        return Err(format!("half of a transfer is visible: {read}"));
    }
    if let Some((_, body)) = requests.iter().find(|(request, _)| !may_fail && reply(request)["type"] != "ok")
    {
        return Err(format!("{body} failed"));
    }
    let total = |field: &str| {
        reads.iter().map(|read| reply(read)[field].as_u64()).sum::<Option<u64>>().ok_or("a final read failed")
    };
    for (field, kinds) in [("count", &["add", "forward"][..]), ("transfers", &["transfer"])] {
        let sent: Vec<_> =
            requests.iter().filter(|(_, body)| kinds.iter().any(|kind| body["type"] == *kind)).collect();
        let acknowledged = sent.iter().filter(|(request, _)| reply(request)["type"] == "ok").count();
        if !(acknowledged..=sent.len()).contains(&(total(field)? as usize)) {
            return Err(format!(
                "{field} is {}, with {acknowledged} of {} acknowledged",
                total(field)?,
                sent.len()
            ));
        }
    }
    let (deposited, count) = (cluster.deposits.values().sum::<u64>(), total("count")?);
    if deposited == count { Ok(()) } else { Err(format!("the bank has {deposited} of {count}")) }
}

impl Tally {
    /// Runs one test, which swaps the first `nodes` nodes to version B at `at_ms`. `crash` selects where that
    /// version crashes.
    fn run(&mut self, at_ms: u64, nodes: usize, crash: &str, has_outage: bool) {
        let (mut cluster, requests) = loaded(&[("crash", crash), ("start", self.mistake)], has_outage);
        (0..nodes).for_each(|node| cluster.swap_at(at_ms, node, 'B'));
        if let Err(violation) = check(&mut cluster, &requests, has_outage || !crash.is_empty()) {
            self.violations
                .push(format!("{nodes} at {at_ms} ms, crash {crash:?}, outage {has_outage}: {violation}"));
        }
        let count = |is_counted: fn(&SwapEvent) -> bool| {
            cluster.events.iter().filter(|event| is_counted(event)).count()
        };
        self.runs += 1;
        self.requested += nodes;
        self.completed += count(|event| matches!(event, SwapEvent::Swapped { warning: None, .. }));
        self.refused += count(|event| matches!(event, SwapEvent::Refused(_)));
        self.rolled_back += count(|event| matches!(event, SwapEvent::RolledBack { .. }));
        self.still_degraded += cluster.nodes.iter().filter(|node| node.degradation().is_some()).count();
    }
}

fn swap_at_every_instant(mistake: &'static str, has_outage: bool) -> Tally {
    let mut tally = Tally { mistake, ..Tally::default() };
    for at_ms in instants(has_outage, 0) {
        [1, NODES].into_iter().for_each(|nodes| tally.run(at_ms, nodes, "", has_outage));
    }
    println!("{tally:?}");
    tally
}

#[test]
fn a_swap_at_any_instant_changes_only_timing() {
    for has_outage in [false, true] {
        let tally = swap_at_every_instant("", has_outage);
        assert_eq!(tally.violations, [""; 0]);
        assert_eq!((tally.completed, tally.refused), (tally.requested, 0));
    }
}

#[test]
fn the_sweep_finds_a_deposit_that_the_start_hook_doubles() {
    let tally = swap_at_every_instant("deposits", false);
    assert!(tally.violations.iter().any(|violation| violation.contains("the bank has")), "{tally:?}");
}

#[test]
fn a_crash_at_any_instant_costs_no_state() {
    for has_outage in [false, true] {
        let mut tally = Tally::default();
        for crash_ms in instants(has_outage, NODES).split_off(&2) {
            tally.run(1, NODES, &crash_ms.to_string(), has_outage);
        }
        println!("{tally:?}");
        assert_eq!(tally.violations, [""; 0]);
        assert!(tally.rolled_back >= tally.runs && tally.still_degraded == 0, "{tally:?}");
    }
}
