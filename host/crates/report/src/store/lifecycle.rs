//! Infers the nodes' lifecycle for a run of a release that did not store it. Such a run has the outcomes of
//! its swaps in `results.json`, without the names of the plugins.

use std::collections::BTreeSet;

use glomers_simulator::inspection::turns::Cause;
use glomers_simulator::lifecycle::{Change, Kind};
use glomers_simulator::nemesis::{Description, Span, describe_named};
use serde_json::Value;

use crate::marks::is_version_change;
use crate::recording::About;

/// How those releases marked the crash of a new version that its node survived.
const IN_NEW_VERSION: &str = " (in the new version; the node ";

/// The changes that a run's faults and results prove, in order.
pub fn infer(about: &About, faults: &[Span], results: &str) -> Vec<Change> {
    let results: Value = serde_json::from_str(results).unwrap_or_default();
    let entries = |list: &str| results["nodes"][list].as_array().into_iter().flatten();
    let change = |entry: &Value, kind: Kind, text: &str| {
        let node = about.nodes.iter().position(|name| entry["node"] == **name)?;
        let time_ns = about.load_began_ns.saturating_add_signed(entry["time"].as_i64()?);
        Some(Change { text: text.to_owned(), ..Change::new(time_ns, node, kind) })
    };
    let swaps = entries("swaps").filter_map(|swap| {
        change(swap, if swap["done"] == true { Kind::Swap } else { Kind::Refusal }, swap["text"].as_str()?)
    });
    let crashes = entries("crashes").filter_map(|crash| {
        let reason = crash["reason"].as_str()?;
        match reason.rsplit_once(IN_NEW_VERSION) {
            Some((reason, sequel)) if sequel.starts_with("rolled back") => {
                change(crash, Kind::Rollback, reason)
            }
            Some((reason, _)) => change(crash, Kind::Degradation, reason),
            None => change(crash, Kind::Death, reason),
        }
    });
    let mut changes: Vec<Change> = swaps.chain(crashes).collect();
    for node in 0..about.nodes.len() {
        let mut own = outages(about, faults, node);
        for death in changes.iter().filter(|change| change.node == node && change.kind == Kind::Death) {
            // No fault kills or restarts a node that has died, until a shell gives it another build.
            let builds =
                faults.iter().filter(|it| it.family == "swap-to" && it.nodes.contains(&about.nodes[node]));
            let mut times_ns = builds.map(|build| about.load_began_ns.saturating_add(build.from_ns));
            let revival_ns = times_ns.find(|time_ns| *time_ns > death.time_ns);
            own.retain(|it| it.time_ns <= death.time_ns || revival_ns.is_some_and(|ns| it.time_ns > ns));
            let restart = revival_ns.map(|time_ns| Change::new(time_ns, node, Kind::Restart));
            own.extend(restart.map(|restart| Change { cause: Some(Cause::Start), ..restart }));
        }
        changes.splice(..0, own);
    }
    changes.sort_by_key(|change| change.time_ns);
    changes
}

/// A node's kills and restarts. It stays down until the last of several overlapping faults has ended.
fn outages(about: &About, faults: &[Span], node: usize) -> Vec<Change> {
    let stops = |fault: &&Span| {
        fault.nodes.contains(&about.nodes[node])
            && (is_version_change(fault) || describe_named(&fault.family).is_some_and(Description::is_crash))
    };
    let starts_and_ends =
        faults.iter().filter(stops).map(|fault| (fault.from_ns, fault.to_ns.unwrap_or(u64::MAX)));
    let mut merged: Vec<(u64, u64)> = Vec::new();
    for (from_ns, to_ns) in starts_and_ends.collect::<BTreeSet<_>>() {
        match merged.last_mut() {
            Some((_, until_ns)) if from_ns < *until_ns => *until_ns = to_ns.max(*until_ns),
            _ => merged.push((from_ns, to_ns)),
        }
    }
    let edges = merged.into_iter().flat_map(|(from_ns, to_ns)| {
        [(from_ns, Kind::Kill, Cause::End), (to_ns, Kind::Restart, Cause::Start)]
    });
    let change = |(time_ns, kind, cause): (u64, Kind, Cause)| Change {
        cause: Some(cause),
        ..Change::new(about.load_began_ns.saturating_add(time_ns), node, kind)
    };
    edges.filter(|(time_ns, ..)| *time_ns < u64::MAX).map(change).collect()
}
