//! Builds simpler variants of a candidate. The shrinker runs each one to see whether it still shows the
//! anomaly.

use glomers_simulator::disks::Kept;
use glomers_simulator::nemesis::{FaultAction, FaultEpisode, Skew, Targets};
use glomers_simulator::network::{Distribution, Latency, Links};
use glomers_simulator::schedule::{Entry, Fate, Message, MessageName, Operation};
use glomers_simulator::strategies::Variation;
use glomers_simulator::workload::Invocation;

use super::Candidate;

const NS_PER_MS: u64 = 1_000_000;

/// Only a pause above this length is shortened by itself. [`Candidate::in_steps`] shortens the others.
const LONG_PAUSE_NS: u64 = 8_000 * NS_PER_MS;

/// If a crash keeps more writes than this, they are removed in chunks instead of one at a time.
const MAX_WRITE_CHUNKS: usize = 16;

/// A cluster with more nodes than this is also tried on a single link, for at most [`MAX_LINKS`] links.
const SMALL_CLUSTER: usize = 5;
const MAX_LINKS: usize = 4;

impl Candidate {
    /// Ends the load at `end_ns`, and drops the operations and faults that begin then or later.
    pub(super) fn ending_at(&self, end_ns: u64) -> Candidate {
        let mut shorter = self.keeping(|entry| match entry {
            Entry::Operation(operation) => operation.at_ns < end_ns,
            Entry::Fault(fault) => fault.from_ns < end_ns,
            _ => true,
        });
        shorter.test.time_limit_ns = end_ns.max(1);
        shorter
    }

    /// Up to 16 variants that keep only the last operations, the shortest first.
    pub(super) fn with_later_operations(&self) -> Vec<Candidate> {
        let operations = self.size().operations;
        let with = |count: usize| {
            let mut before = operations - count;
            let mut later = self.clone();
            later.entries.retain(|entry| {
                let is_early = matches!(entry, Entry::Operation(_)) && before > 0;
                before -= usize::from(is_early);
                !is_early
            });
            later
        };
        (1..operations).step_by(operations.div_ceil(16).max(1)).map(with).collect()
    }

    /// Returns simpler candidates for a message at `place` that has several faults: one without its delay,
    /// and one without its duplicate.
    pub(super) fn with_simpler_fate(&self, place: usize) -> Vec<Candidate> {
        let Some(Entry::Message(Message { name, fate })) = self.entries.get(place) else { return Vec::new() };
        let with = |fate: Fate| {
            let mut simpler = self.clone();
            simpler.entries[place] = Entry::Message(Message { name: *name, fate });
            simpler
        };
        let fates = [Fate { latency_ms: None, ..fate.clone() }, Fate { again_ms: None, ..fate.clone() }];
        fates.into_iter().filter(|simpler| simpler != fate && *simpler != Fate::default()).map(with).collect()
    }

    /// The candidate with a network latency of zero.
    pub(super) fn without_latency(&self) -> Candidate {
        let mut faster = self.clone();
        faster.test.network.latency = Latency { mean_ms: 0, distribution: Distribution::Constant };
        faster
    }

    /// The candidate without scheduling jitter.
    pub(super) fn without_jitter(&self) -> Candidate {
        let mut faster = self.clone();
        faster.test.scheduling_jitter_ns = 0;
        faster
    }

    /// The candidate without its liveness check, or `None` if it has none.
    pub(super) fn without_liveness(&self) -> Option<Candidate> {
        let mut shorter = self.clone();
        shorter.test.liveness.scope.take().map(|_| shorter)
    }

    /// The variants that each undo one choice of a strategy, such as a varied setting or slow timers.
    pub(super) fn with_less_variation(&self) -> Vec<Candidate> {
        let with = |change: &dyn Fn(&mut Variation)| {
            let mut simpler = self.clone();
            change(&mut simpler.test.variation);
            simpler
        };
        let settings = (0..self.test.variation.settings.len())
            .map(|place| with(&|less| _ = less.settings.remove(place)));
        let environment = (0..self.test.variation.environment.len())
            .map(|place| with(&|less| _ = less.environment.remove(place)));
        let others = [with(&|less| less.keeps_in_flight = false), with(&|less| less.slow_timers.clear())];
        settings.chain(environment).chain(others).filter(|simpler| !simpler.is(self)).collect()
    }

    /// Removes a node, its workers and its entries. Returns `None` if the workload rejects the smaller
    /// cluster.
    pub(super) fn without_node(&self, gone: usize) -> Option<Candidate> {
        let count = self.test.options.nodes.len();
        let left = count.checked_sub(1).filter(|left| *left > 0)?;
        let mut smaller = self.clone();
        smaller.test.options.nodes.remove(gone);
        // Worker `w` talks to node `w` mod `count`.
        smaller.test.options.concurrency = self.test.options.concurrency.div_ceil(count) * left;
        let place = |place: usize| (place != gone).then(|| place - usize::from(place > gone));
        let entries = self.entries.iter().filter_map(|entry| {
            Some(match entry.clone() {
                Entry::Start { node, after_ns } => Entry::Start { node: place(node)?, after_ns },
                Entry::Turn { node, nth, after_ns } => Entry::Turn { node: place(node)?, nth, after_ns },
                Entry::Sync { node, nth, after_ms } => Entry::Sync { node: place(node)?, nth, after_ms },
                Entry::Crash { node, nth, kept } => Entry::Crash { node: place(node)?, nth, kept },
                Entry::Link { src, dest, flaw } => Entry::Link { src: place(src)?, dest: place(dest)?, flaw },
                Entry::Message(Message { name: MessageName { src, dest, nth }, fate }) => {
                    let (src, dest) = (place(src as usize)? as u32, place(dest as usize)? as u32);
                    Entry::Message(Message { name: MessageName { src, dest, nth }, fate })
                }
                Entry::Operation(operation) => {
                    let node = place(operation.worker % count)?;
                    Entry::Operation(Operation {
                        worker: operation.worker / count * left + node,
                        ..operation
                    })
                }
                Entry::Fault(fault) => {
                    Entry::Fault(FaultEpisode { action: without_target(&fault.action, gone, left)?, ..fault })
                }
            })
        });
        smaller.entries = entries.collect();
        smaller.if_possible()
    }

    /// The variants of a large cluster in which its first two nodes stand for the ends of a disturbed link. Such a
    /// cluster often routes by position, so removing nodes one at a time would move the messages off that link.
    pub(super) fn on_one_link(&self) -> Vec<Candidate> {
        let count = self.test.options.nodes.len();
        let disturbed = self.entries.iter().flat_map(|entry| match entry {
            Entry::Message(Message { name, .. }) => vec![(name.src as usize, name.dest as usize)],
            Entry::Fault(FaultEpisode { action: FaultAction::StartPartition(_, cut), .. }) => {
                Vec::from_iter(cut.pairs().min().into_iter().chain(cut.pairs().max()))
            }
            _ => Vec::new(),
        });
        let links =
            disturbed.filter(|&(src, dest)| count > SMALL_CLUSTER && src != dest && src.max(dest) < count);
        links.take(MAX_LINKS).filter_map(|(src, dest)| self.between(src, dest)).collect()
    }

    /// Keeps two nodes, of which `src` gets the operations of all that are removed.
    fn between(&self, src: usize, dest: usize) -> Option<Candidate> {
        let (mut pair, nodes) = (self.clone(), &self.test.options.nodes);
        for entry in &mut pair.entries {
            if let Entry::Operation(Operation { worker, .. }) = entry
                && *worker % nodes.len() != dest
            {
                *worker = *worker - *worker % nodes.len() + src;
            }
        }
        for gone in (0..nodes.len()).rev().filter(|node| ![src, dest].contains(node)) {
            pair = pair.without_node(gone)?;
        }
        pair.test.options.nodes = nodes[..2].to_vec();
        Some(pair)
    }

    /// Gives all operations of a node to one worker, which makes them sequential.
    pub(super) fn with_one_worker_a_node(&self) -> Option<Candidate> {
        let (mut simpler, nodes) = (self.clone(), self.test.options.nodes.len());
        for entry in &mut simpler.entries {
            if let Entry::Operation(operation) = entry {
                operation.worker %= nodes;
            }
        }
        (simpler.entries != self.entries).then_some(simpler)
    }

    /// Lowers the concurrency to drop the last workers, if they have no operations.
    pub(super) fn without_idle_workers(&self) -> Option<Candidate> {
        let workers = self.entries.iter().filter_map(|entry| match entry {
            Entry::Operation(operation) => Some(operation.worker),
            _ => None,
        });
        let (nodes, last) = (self.test.options.nodes.len(), workers.max()?);
        // Some workloads require a particular number of workers per node.
        let enough = (last / nodes + 1..).map(|each| each * nodes);
        let mut smaller = self.clone();
        for concurrency in enough.take_while(|count| *count < self.test.options.concurrency) {
            smaller.test.options.concurrency = concurrency;
            if let Some(possible) = smaller.clone().if_possible() {
                return Some(possible);
            }
        }
        None
    }

    /// The variants in which the fault at `place` starts with the run. A partition is also tried one-way,
    /// because the anomaly may need a message that crossed before the cut.
    pub(super) fn with_longer_fault(&self, place: usize) -> Vec<Candidate> {
        let Some(Entry::Fault(fault)) = self.entries.get(place) else { return Vec::new() };
        let first_ns = self.moments().min().unwrap_or_default();
        // An instantaneous action, such as a swap, cannot be extended.
        if fault.from_ns == first_ns || fault.until_ns == Some(fault.from_ns) {
            return Vec::new();
        }
        let mut actions = vec![fault.action.clone()];
        if let FaultAction::StartPartition(_, cut) = &fault.action {
            let count = self.test.options.nodes.len();
            let half = |is_wanted: fn(usize, usize) -> bool| {
                let cut =
                    Links::such_that(count, |src, dest| is_wanted(src, dest) && cut.contains(src, dest));
                FaultAction::StartPartition(None, cut)
            };
            actions.extend([half(|src, dest| src < dest), half(|src, dest| src > dest)]);
        }
        let with = |action: FaultAction| {
            let mut simpler = self.clone();
            simpler.entries[place] =
                Entry::Fault(FaultEpisode { from_ns: first_ns, action, ..fault.clone() });
            simpler
        };
        actions.into_iter().map(with).collect()
    }

    /// The variants in which the fault at `place` spares one of its nodes or links.
    pub(super) fn with_smaller_fault(&self, place: usize) -> Vec<Candidate> {
        let Some(Entry::Fault(fault)) = self.entries.get(place) else { return Vec::new() };
        let with = |action: FaultAction| {
            let mut simpler = self.clone();
            simpler.entries[place] = Entry::Fault(FaultEpisode { action, ..fault.clone() });
            simpler
        };
        smaller_actions(&fault.action).into_iter().map(with).collect()
    }

    /// The variants in which the transaction at `place` lacks one of its steps.
    pub(super) fn with_shorter_transaction(&self, place: usize) -> Vec<Candidate> {
        let Some(Entry::Operation(operation)) = self.entries.get(place) else { return Vec::new() };
        let steps = operation.invocation.value.as_list().unwrap_or_default();
        if steps.len() < 2 || !steps.iter().all(|step| step.as_list().is_some()) {
            return Vec::new();
        }
        let without = |gone: usize| {
            let mut shorter = self.clone();
            let left = steps.iter().enumerate().filter(|(nth, _)| *nth != gone).map(|(_, step)| step.clone());
            let invocation = Invocation { value: left.collect(), ..operation.invocation.clone() };
            shorter.entries[place] = Entry::Operation(Operation { invocation, ..operation.clone() });
            shorter
        };
        (0..steps.len()).map(without).collect()
    }

    /// The variants in which the crash at `place` keeps fewer unsynced writes, or tears none.
    pub(super) fn with_less_kept(&self, place: usize) -> Vec<Candidate> {
        let Some(Entry::Crash { node, nth, kept }) = self.entries.get(place) else { return Vec::new() };
        let with = |kept: Kept| {
            let mut simpler = self.clone();
            simpler.entries[place] = Entry::Crash { node: *node, nth: *nth, kept };
            simpler
        };
        let length = kept.writes.len().div_ceil(MAX_WRITE_CHUNKS).max(1);
        let without = |gone: usize| {
            let (before, after) = (kept.writes[..gone].iter(), kept.writes[gone..].iter().skip(length));
            Kept { writes: before.chain(after).copied().collect(), ..kept.clone() }
        };
        // Try a torn write both as complete and as lost.
        let all = kept.writes.len();
        let whole = [all, all.saturating_sub(1)]
            .map(|count| Kept { writes: kept.writes[..count].to_vec(), torn_after: None });
        let fewer = (0..kept.writes.len()).step_by(length).filter(|_| kept.writes.len() > 1).map(without);
        whole.into_iter().filter(|_| kept.torn_after.is_some()).chain(fewer).map(with).collect()
    }

    /// Shifts all operations and faults so that the first occurs at time zero.
    pub(super) fn starting_at_once(&self) -> Option<Candidate> {
        let first_ns = self.moments().min().filter(|first_ns| *first_ns > 0)?;
        Some(self.at_other_times(|time_ns| time_ns - first_ns))
    }

    /// The variants in which the longest pause between two operations or faults is shorter, if it is long. Such
    /// a pause is usually an outage.
    pub(super) fn with_shorter_pause(&self) -> Vec<Candidate> {
        let mut moments: Vec<u64> = self.moments().collect();
        moments.sort_unstable();
        let pauses = moments.windows(2).map(|pair| (pair[1] - pair[0], pair[1]));
        let Some((length_ns, end_ns)) = pauses.max().filter(|(length_ns, _)| *length_ns > LONG_PAUSE_NS)
        else {
            return Vec::new();
        };
        let without = |cut_ns: u64| {
            let mut shorter = self.at_other_times(|ns| if ns >= end_ns { ns - cut_ns } else { ns });
            let rest_ns = self.test.time_limit_ns.saturating_sub(cut_ns);
            shorter.test.time_limit_ns = shorter.test.time_limit_ns.max(rest_ns);
            shorter
        };
        [2, 8].map(|share| without((length_ns / share).next_multiple_of(100 * NS_PER_MS))).into()
    }

    /// Spaces the operations and the starts and ends of faults `step_ms` apart, in their original order.
    pub(super) fn in_steps(&self, step_ms: u64) -> Candidate {
        let mut moments: Vec<u64> = self.moments().collect();
        moments.sort_unstable();
        moments.dedup();
        self.at_other_times(|time_ns| {
            let nth = moments.partition_point(|moment| *moment < time_ns);
            nth as u64 * step_ms * NS_PER_MS
        })
    }

    /// Rounds the times of operations and faults to multiples of `unit_ms`.
    pub(super) fn rounded_to(&self, unit_ms: u64) -> Candidate {
        let unit_ns = unit_ms * NS_PER_MS;
        self.at_other_times(|time_ns| (time_ns + unit_ns / 2) / unit_ns * unit_ns)
    }

    fn moments(&self) -> impl Iterator<Item = u64> {
        self.entries
            .iter()
            .flat_map(|entry| match entry {
                Entry::Operation(operation) => [Some(operation.at_ns), None],
                Entry::Fault(fault) => [Some(fault.from_ns), fault.until_ns],
                _ => [None, None],
            })
            .flatten()
    }

    fn at_other_times(&self, other: impl Fn(u64) -> u64) -> Candidate {
        let mut moved = self.clone();
        for entry in &mut moved.entries {
            match entry {
                Entry::Operation(operation) => operation.at_ns = other(operation.at_ns),
                Entry::Fault(fault) => {
                    fault.from_ns = other(fault.from_ns);
                    fault.until_ns = fault.until_ns.map(&other);
                }
                _ => {}
            }
        }
        // End the load shortly after the last operation or fault.
        let last_ns = moved.moments().max().unwrap_or_default();
        moved.test.time_limit_ns = last_ns + 100 * NS_PER_MS;
        moved
    }

    fn if_possible(self) -> Option<Candidate> {
        self.test.workload.begin(&self.test.options).is_ok().then_some(self)
    }
}

/// Adapts a fault to a cluster without the node `gone`. Returns `None` if it affects no other node.
fn without_target(action: &FaultAction, gone: usize, left: usize) -> Option<FaultAction> {
    let place = |place: usize| (place != gone).then(|| place - usize::from(place > gone));
    let targets = |targets: &Targets| {
        let nodes: Vec<_> = targets.nodes.iter().filter_map(|node| place(*node)).collect();
        (!nodes.is_empty()).then_some(Targets { share: None, nodes })
    };
    if let Some(hit) = action.hit() {
        return Some(action.hitting(targets(hit)?));
    }
    Some(match action {
        FaultAction::StartPartition(_, cut) => {
            let was = |place: usize| place + usize::from(place >= gone);
            let cut = Links::such_that(left, |src, dest| cut.contains(was(src), was(dest)));
            cut.destinations().next()?;
            FaultAction::StartPartition(None, cut)
        }
        FaultAction::StartSkew(skews) => {
            let left: Vec<_> = skews.iter().filter_map(|(node, skew)| Some((place(*node)?, *skew))).collect();
            (!left.is_empty()).then_some(FaultAction::StartSkew(left))?
        }
        FaultAction::Swap(node) => FaultAction::Swap(place(*node)?),
        other => other.clone(),
    })
}

/// The variants of a fault that each spare one node, reconnect one pair of nodes, or skew clocks less.
fn smaller_actions(action: &FaultAction) -> Vec<FaultAction> {
    if let Some(targets) = action.hit() {
        let all = (0..targets.nodes.len()).filter(|_| targets.nodes.len() > 1);
        let without = |spared| {
            let mut nodes = targets.nodes.clone();
            nodes.remove(spared);
            action.hitting(Targets { share: None, nodes })
        };
        return all.map(without).collect();
    }
    match action {
        FaultAction::StartPartition(_, cut) => {
            let links: Vec<_> = cut.pairs().collect();
            let without = |(src, dest): (usize, usize)| {
                let mut fewer = cut.clone();
                fewer.remove(src, dest);
                fewer.remove(dest, src);
                FaultAction::StartPartition(None, fewer)
            };
            let pairs = links.iter().filter(|(src, dest)| src < dest || !links.contains(&(*dest, *src)));
            pairs.filter(|_| links.len() > 2).map(|link| without(*link)).collect()
        }
        FaultAction::StartSkew(skews) => {
            let without = |spared: usize| [&skews[..spared], &skews[spared + 1..]].concat();
            let with =
                |change: fn(Skew) -> Skew| skews.iter().map(|&(node, skew)| (node, change(skew))).collect();
            let weaker: [Vec<_>; 2] = [
                with(|skew| Skew { gain_ppm: 0, ..skew }),
                with(|skew| Skew { offset_ms: skew.offset_ms / 2, ..skew }),
            ];
            let all = (0..skews.len()).filter(|_| skews.len() > 1).map(without).chain(weaker);
            all.filter(|smaller| smaller != skews).map(FaultAction::StartSkew).collect()
        }
        _ => Vec::new(),
    }
}
