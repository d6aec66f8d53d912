//! Tracks which slowdowns a hunt has combined with which outages: at the same time, and on different nodes.

use std::collections::{BTreeMap, BTreeSet};

use glomers_simulator::Test;
use glomers_simulator::nemesis::{Fault, Span};

const SLOWDOWNS: [Fault; 2] = [Fault::SlowDisk, Fault::Slow];
const OUTAGES: [Fault; 4] = [Fault::Partition, Fault::Kill, Fault::KillProcess, Fault::Pause];

/// A pair of fault names: one that slows a node down, and one that takes another node out.
pub type Combination = [&'static str; 2];

fn all() -> impl Iterator<Item = [Fault; 2]> {
    SLOWDOWNS.into_iter().flat_map(|slowdown| OUTAGES.map(|outage| [slowdown, outage]))
}

/// The pairs of a slowdown and an outage that `test` can inject. A single node allows none.
pub(super) fn possible(test: &Test) -> BTreeSet<Combination> {
    let faults = test.all_faults();
    let is_possible =
        |pair: &[Fault; 2]| test.options.nodes.len() > 1 && pair.iter().all(|fault| faults.has(*fault));
    all().filter(is_possible).map(|pair| pair.map(Fault::as_str)).collect()
}

/// The pairs of a slowdown and an outage that overlapped on different nodes in a run.
pub(super) fn reached(spans: &[Span]) -> Vec<Combination> {
    let named = |name: &'static str| spans.iter().filter(move |span| span.family == name);
    let is_reached = |&[slowdown, outage]: &Combination| {
        named(slowdown).any(|slow| named(outage).any(|down| overlap(slow, down)))
    };
    all().map(|pair| pair.map(Fault::as_str)).filter(is_reached).collect()
}

/// Whether two faults overlap on different nodes. The handover between two rounds does not count, but an
/// instant restart within a slowdown does.
fn overlap(slow: &Span, down: &Span) -> bool {
    const MARGIN_NS: u64 = 1_000_000;
    let end_ns = |span: &Span| span.to_ns.unwrap_or(u64::MAX);
    slow.from_ns + MARGIN_NS < end_ns(down)
        && down.from_ns + MARGIN_NS < end_ns(slow)
        && victims(down).iter().any(|victim| slow.nodes.iter().any(|node| node != victim))
}

/// The nodes that an outage takes out. A partition's span names both sides; its victims are the nodes that
/// lose the most links.
fn victims(outage: &Span) -> Vec<String> {
    let Ok((_, cut)) = serde_json::from_str::<(String, BTreeMap<String, Vec<String>>)>(&outage.effect) else {
        return outage.nodes.clone();
    };
    let mut lost_links = BTreeMap::<&String, usize>::new();
    for node in cut.iter().flat_map(|(dest, sources)| sources.iter().flat_map(move |src| [src, dest])) {
        *lost_links.entry(node).or_default() += 1;
    }
    let most = lost_links.values().copied().max();
    lost_links.into_iter().filter(|(_, links)| Some(*links) == most).map(|(node, _)| node.clone()).collect()
}

#[cfg(test)]
mod tests {
    use glomers_simulator::nemesis::{FaultAction, FaultEpisode};
    use glomers_simulator::network::Links;

    use super::*;

    fn span(family: &str, node: &str, from_us: u64, to_us: Option<u64>) -> Span {
        let (effect, losses) = Default::default();
        let (from_ns, to_ns) = (from_us * 1_000, to_us.map(|us| us * 1_000));
        Span { family: family.to_owned(), from_ns, to_ns, nodes: vec![node.to_owned()], effect, losses }
    }

    #[test]
    fn a_partition_of_the_slow_node_itself_is_no_combination() {
        for (isolated, is_one_way) in [(0, false), (0, true), (1, false), (1, true)] {
            let cut = Links::such_that(3, |src, dest| {
                src != dest && (src == isolated || dest == isolated && !is_one_way)
            });
            let partition =
                FaultEpisode { from_ns: 0, until_ns: None, action: FaultAction::StartPartition(None, cut) };
            let spans = [span("slow", "n0", 0, None), partition.span(&["n0", "n1", "n2"].map(String::from))];
            assert_eq!(reached(&spans).is_empty(), isolated == 0, "{spans:?}");
        }
    }

    #[test]
    fn faults_combine_only_at_the_same_time_on_different_nodes() {
        for (node, from_us, to_us, is_reached) in [
            ("n1", 0, None, true),
            ("n1", 15_000, Some(15_005), true),
            ("n0", 0, None, false),
            ("n1", 19_995, None, false),
            ("n1", 0, Some(10_005), false),
        ] {
            let spans = [span("slow-disk", "n0", 10_000, Some(20_000)), span("kill", node, from_us, to_us)];
            assert_eq!(
                reached(&spans),
                Vec::from_iter(is_reached.then_some(["slow-disk", "kill"])),
                "{spans:?}"
            );
        }
    }
}
