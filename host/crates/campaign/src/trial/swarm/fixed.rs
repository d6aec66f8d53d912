//! The options that a swarm varies, and whether the user has fixed them.

use std::sync::LazyLock;

use glomers_simulator::Test;
use glomers_simulator::network::Distribution;
use glomers_simulator::random::Probability;

use super::{Parts, Swarm};
use crate::trial::spec::{Concurrency, TestOptions, TestSpec};

/// The smallest cluster size that swarm testing chooses. It shrinks a cluster by keeping the first nodes, so
/// this many nodes are always present.
const FEWEST_NODES: usize = 3;

/// An option, or a group of related options, that swarm testing varies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Dimension {
    Nodes,
    Concurrency,
    Rate,
    TimeLimit,
    Latency,
    LatencyDistribution,
    SyncLatency,
    Loss,
    Duplication,
    SchedulingJitter,
    NemesisInterval,
    Values,
    KeyCount,
    RequestTimeout,
    RecoveryTime,
}

/// A function that modifies every option that belongs to one dimension.
type Change = fn(&mut TestOptions);

/// The flag names of each dimension. The names are not written as strings: the code modifies each option
/// field and looks up which flag changed. Renaming a field therefore causes a compile error here.
static FLAGS: LazyLock<Vec<(Dimension, Vec<String>)>> = LazyLock::new(|| {
    let changes: [(Dimension, Change); 15] = [
        (Dimension::Nodes, |spec| {
            (spec.node_count, spec.nodes_file) = (Some(1), Some("file".into()));
            (spec.nodes, spec.node) = (vec![String::new()], vec![String::new()]);
        }),
        (Dimension::Concurrency, |spec| spec.concurrency = Concurrency::Workers(1)),
        (Dimension::Rate, |spec| spec.rate += 1.0),
        (Dimension::TimeLimit, |spec| spec.time_limit += 1.0),
        (Dimension::Latency, |spec| spec.latency += 1),
        (Dimension::LatencyDistribution, |spec| spec.latency_dist = Distribution::Exponential),
        (Dimension::SyncLatency, |spec| spec.sync_latency += 1),
        (Dimension::Loss, |spec| spec.loss = Probability::percent(1)),
        (Dimension::Duplication, |spec| spec.duplicate = Probability::percent(1)),
        (Dimension::SchedulingJitter, |spec| spec.scheduling_jitter += 1),
        (Dimension::NemesisInterval, |spec| spec.nemesis_interval += 1.0),
        (Dimension::Values, |spec| spec.workload_flags.lin_kv.values += 1),
        (Dimension::KeyCount, |spec| spec.workload_flags.txn.key_count += 1),
        (Dimension::RequestTimeout, |spec| spec.request_timeout *= 2),
        (Dimension::RecoveryTime, |spec| spec.recovery_time *= 2),
    ];
    let default = TestSpec::default();
    changes
        .into_iter()
        .map(|(dimension, change)| (dimension, default.changed_by(|spec, _| change(spec))))
        .collect()
});

impl Swarm {
    /// Creates a swarm that does not vary any option that `spec` sets. If a flag or an invariant names a node
    /// that a smaller cluster would lack, the cluster size is fixed too.
    pub(in crate::trial) fn of(parts: Parts, spec: &TestSpec, test: &Test) -> Swarm {
        let flags = spec.to_map();
        let mut fixed: Vec<String> = flags.keys().cloned().collect();
        // Also search the test's invariants for node names, because invariants from a file do not appear in
        // the flags.
        let invariants = test.inspection.invariants.iter().map(|invariant| invariant.condition.to_string());
        let mut values = flags.values().map(ToString::to_string).chain(invariants);
        let is_optional = |word: &str| test.options.nodes.iter().skip(FEWEST_NODES).any(|node| node == word);
        if values.any(|value| value.split(|letter: char| !letter.is_alphanumeric()).any(is_optional)) {
            fixed.extend(flags_of(Dimension::Nodes).cloned());
        }
        Swarm { parts, fixed }
    }

    /// Whether the user has set none of a dimension's flags.
    pub(super) fn is_free(&self, dimension: Dimension) -> bool {
        !flags_of(dimension).any(|flag| self.fixed.contains(flag))
    }
}

fn flags_of(dimension: Dimension) -> impl Iterator<Item = &'static String> {
    FLAGS.iter().filter(move |(other, _)| *other == dimension).flat_map(|(_, flags)| flags)
}
