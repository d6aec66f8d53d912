//! Detects stale reads that the dependency graph misses. Writes that do not first read their key have no known order,
//! unless keys are assumed to be linearizable. Elle therefore accepts a read of an overwritten value even under strict
//! serializability, although that model implies linearizable keys.

use rustc_hash::{FxHashMap, FxHashSet};

use super::super::transaction::{Key, Transactions, Version};
use super::versions::{Externals, Succession, in_real_time};
use crate::checker::Anomaly;
use crate::checker::cycles::evidence::named;
use crate::checker::cycles::graph::Graph;
use crate::checker::verdict::Finding;

/// Returns a warning if the real-time order of some key's versions contains a cycle. The keys in `ambiguous` are
/// skipped, because the same value was written to them twice.
pub(super) fn warning(
    transactions: &Transactions,
    externals: &Externals,
    ambiguous: &FxHashSet<Key>,
) -> Option<Finding> {
    let count = transactions.version_count();
    let mut successions = in_real_time(transactions, externals);
    // Ignore the initial state, because the cycle search already finds stale reads of the initial state.
    successions.retain(|step| {
        step.before != step.after
            && (step.before.max(step.after) as usize) < count
            && !ambiguous.contains(&transactions.key_of_version(step.after))
    });
    let pairs: Vec<(Version, Version)> = successions.iter().map(|step| (step.before, step.after)).collect();
    let cycles = Graph::of_pairs(count, &pairs).components();
    let step = closing(&successions, cycles.iter().min_by_key(|versions| versions.iter().min())?)?;
    let (history, value) = (transactions.history, |version| transactions.value(version).told());
    let text = format!(
        "{} has {} in key {}, but {} had already completed with the newer value {}; the consistency \
         model forbids this stale read",
        named(history, step.later_op),
        value(step.after),
        transactions.key_value(transactions.key_of_version(step.after)).told(),
        named(history, step.earlier_op),
        value(step.before),
    );
    let finding = Finding::at(Anomaly::GSingleItemRealtime, &history.ops()[step.later_op], text)
        .involving([(step.earlier_op, "newer value"), (step.later_op, "stale value")]);
    Some(Finding { others: cycles.len() - 1, ..finding }.strictly())
}

/// The first entry of `successions` that completes a cycle among these versions.
fn closing<'s>(successions: &'s [Succession], versions: &[Version]) -> Option<&'s Succession> {
    let node_of: FxHashMap<Version, u32> = versions.iter().copied().zip(0..).collect();
    let pair = |step: &Succession| Some((*node_of.get(&step.before)?, *node_of.get(&step.after)?));
    let (steps, pairs): (Vec<&Succession>, Vec<(u32, u32)>) =
        successions.iter().filter_map(|step| Some((step, pair(step)?))).unzip();
    let is_acyclic = |last: &usize| Graph::of_pairs(versions.len(), &pairs[..=*last]).components().is_empty();
    steps.get((0..steps.len()).collect::<Vec<_>>().partition_point(is_acyclic)).copied()
}
