//! Random smaller variants of a run from which no single entry can be removed. Such a run is often a local
//! minimum: an entry only puts a node into its role, or only makes a message go out at the right time. With
//! other nodes in the roles, or with another operation in its place, it is not needed.

use glomers_simulator::nemesis::{FaultAction, FaultEpisode, Targets};
use glomers_simulator::network::Links;
use glomers_simulator::random::Stream;
use glomers_simulator::schedule::Entry;
use rand::RngExt;
use rand::seq::{IndexedRandom, IteratorRandom};

use super::Candidate;
use super::aim::Fingerprint;

const NS_PER_MS: u64 = 1_000_000;

/// When the start of a run is cut off, the longest time that the cluster gets to form before the remaining
/// entries.
const MAX_LEAD_NS: u64 = 1_500 * NS_PER_MS;

impl Candidate {
    /// Draws a random variant of the candidate with fewer entries. `fingerprints` identifies the message of
    /// each entry, and the result includes the variant's fingerprints. The caller must still retarget its
    /// message faults.
    pub(super) fn variant(
        &self,
        fingerprints: &[Option<Fingerprint>],
        can_start_timers: bool,
        rng: &mut Stream,
    ) -> Option<(Candidate, Vec<Option<Fingerprint>>)> {
        let (mut variant, mut fingerprints) = (self.clone(), fingerprints.to_vec());
        // If timers start with the load, no operation is needed merely to wake a node.
        variant.test.variation.starts_timers |= can_start_timers && rng.random();
        if rng.random_ratio(1, 4) {
            return variant.without_prelude(&fingerprints, rng);
        }
        for _ in 0..rng.random_range(1..=2) {
            let place = rng.random_range(0..variant.entries.len());
            fingerprints.remove(place);
            let removed = variant.entries.remove(place);
            variant.make_up_for(removed, rng);
        }
        Some((variant, fingerprints))
    }

    /// Makes a random change that may substitute for a removed schedule entry. No invocation is copied,
    /// because workloads rely on unique values.
    fn make_up_for(&mut self, removed: Entry, rng: &mut Stream) {
        let (nodes, workers) = (self.test.options.nodes.len(), self.test.options.concurrency);
        let Entry::Operation(removed) = removed else {
            let pair = [(); 2].map(|()| rng.random_range(0..nodes));
            return self.entries.iter_mut().for_each(|entry| exchange(entry, pair, nodes));
        };
        let operations = self.entries.iter_mut().filter_map(|entry| match entry {
            Entry::Operation(operation) => Some(operation),
            _ => None,
        });
        let Some(other) = operations.choose(rng) else { return };
        match rng.random_range(0..4) {
            0 => other.invocation = removed.invocation,
            1 => (other.at_ns, other.worker) = (removed.at_ns, removed.worker),
            2 => other.worker = rng.random_range(0..workers),
            _ => {}
        }
    }

    /// Removes the entries before a random time, because a fresh cluster often reaches the same state by
    /// itself.
    fn without_prelude(
        &self,
        fingerprints: &[Option<Fingerprint>],
        rng: &mut Stream,
    ) -> Option<(Candidate, Vec<Option<Fingerprint>>)> {
        let timed = self.entries.iter().zip(fingerprints).filter_map(|(entry, fingerprint)| {
            let time_ns = match entry {
                Entry::Operation(operation) => operation.at_ns,
                Entry::Fault(fault) => fault.from_ns,
                _ => u64::try_from(fingerprint.as_ref()?.time_ns).ok()?,
            };
            Some((time_ns, entry.clone(), fingerprint.clone()))
        });
        let mut timed: Vec<_> = timed.collect();
        timed.sort_by_key(|(time_ns, ..)| *time_ns);
        let cut_ns = timed.get(1..timed.len().checked_sub(3)?)?.choose(rng)?.0;
        let lead_ns = rng.random_range(0..=cut_ns.min(MAX_LEAD_NS) / NS_PER_MS) * NS_PER_MS;
        let shift_ns = if rng.random() { 0 } else { cut_ns - lead_ns };
        let nodes = self.test.options.nodes.len();
        let pair = [(); 2].map(|()| rng.random_range(0..nodes));

        // Keep the first operation if the nodes' timers start only with their first message.
        let first = timed.iter().position(|(_, entry, _)| matches!(entry, Entry::Operation(_)));
        let first = first.filter(|_| !self.test.variation.starts_timers);
        let kept = timed
            .into_iter()
            .enumerate()
            .filter(|(place, (time_ns, ..))| *time_ns >= cut_ns || Some(*place) == first);
        let moved = kept.map(|(_, (_, mut entry, mut fingerprint))| {
            shift(&mut entry, shift_ns);
            exchange(&mut entry, pair, nodes);
            fingerprint.iter_mut().for_each(|fingerprint| fingerprint.time_ns -= shift_ns as i64);
            (entry, fingerprint)
        });
        let (entries, fingerprints): (Vec<Entry>, _) = moved.unzip();
        let mut variant = Candidate { entries, test: self.test.clone() };
        variant.test.time_limit_ns = self.test.time_limit_ns.saturating_sub(shift_ns).max(1);
        (variant.entries.len() < self.entries.len()).then_some((variant, fingerprints))
    }
}

fn shift(entry: &mut Entry, earlier_ns: u64) {
    match entry {
        Entry::Operation(operation) => operation.at_ns = operation.at_ns.saturating_sub(earlier_ns),
        Entry::Fault(fault) => {
            fault.from_ns -= earlier_ns;
            fault.until_ns = fault.until_ns.map(|until_ns| until_ns - earlier_ns);
        }
        _ => {}
    }
}

/// Swaps the roles of two nodes in an entry. The cluster has `count` nodes.
fn exchange(entry: &mut Entry, [one, other]: [usize; 2], count: usize) {
    let partner = |node: usize| match node {
        _ if node == one => other,
        _ if node == other => one,
        _ => node,
    };
    match entry {
        Entry::Operation(operation) => {
            operation.worker = operation.worker / count * count + partner(operation.worker % count);
        }
        Entry::Message(message) => {
            message.name.src = partner(message.name.src as usize) as u32;
            message.name.dest = partner(message.name.dest as usize) as u32;
        }
        Entry::Fault(FaultEpisode { action: FaultAction::StartPartition(_, cut), .. }) => {
            *cut = Links::such_that(count, |src, dest| cut.contains(partner(src), partner(dest)));
        }
        Entry::Fault(FaultEpisode { action: FaultAction::StartSkew(skews), .. }) => {
            skews.iter_mut().for_each(|(node, _)| *node = partner(*node));
        }
        Entry::Fault(FaultEpisode { action: FaultAction::Swap(node), .. }) => *node = partner(*node),
        Entry::Fault(FaultEpisode { action, .. }) => {
            let Some(Targets { share, nodes }) = action.hit() else { return };
            let mut nodes: Vec<usize> = nodes.iter().copied().map(partner).collect();
            nodes.sort_unstable();
            *action = action.hitting(Targets { share: *share, nodes });
        }
        _ => {}
    }
}
