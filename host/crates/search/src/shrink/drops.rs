//! Replaces a partition or a crash with the loss of the messages that it dropped. Often only one of them
//! matters.

use std::collections::HashMap;

use glomers_simulator::Run;
use glomers_simulator::journal::{Happening, MessageId};
use glomers_simulator::nemesis::{FaultAction, FaultEpisode};
use glomers_simulator::network::DropReason;
use glomers_simulator::schedule::{Entry, Fate, Message, MessageName};

use super::Candidate;

/// A fault that drops more messages than this is not replaced.
const MAX_DROPS: usize = 48;

impl Candidate {
    /// Replaces the fault at `place` with the loss of each message that it dropped in `run`, this candidate's
    /// run.
    pub(super) fn with_drops_for(&self, place: usize, run: &Run) -> Option<Candidate> {
        let Entry::Fault(fault) = self.entries.get(place)? else { return None };
        let dropped = self.dropped_by(fault, run);
        if dropped.is_empty() || dropped.len() > MAX_DROPS {
            return None;
        }
        let mut replaced = self.without(place..place + 1);
        replaced
            .entries
            .retain(|entry| !matches!(entry, Entry::Message(other) if dropped.contains(&other.name)));
        let lost = |name| Entry::Message(Message { name, fate: Fate { is_lost: true, ..Fate::default() } });
        replaced.entries.extend(dropped.into_iter().map(lost));
        Some(replaced)
    }

    fn dropped_by(&self, fault: &FaultEpisode, run: &Run) -> Vec<MessageName> {
        let (journal, nodes) = (&run.journal, &self.test.options.nodes);
        let node = |name: &str| nodes.iter().position(|node| node == name);
        let lasts = |time_ns: u64| {
            let since_load_ns = time_ns.saturating_sub(run.load_began_ns);
            (fault.from_ns..=fault.until_ns.unwrap_or(u64::MAX)).contains(&since_load_ns)
        };
        let is_cause = |name: &MessageName, reason: &str| match &fault.action {
            FaultAction::StartPartition(_, cut) => {
                reason == DropReason::Partition.as_str()
                    && cut.contains(name.src as usize, name.dest as usize)
            }
            FaultAction::Kill(targets) => {
                reason == DropReason::Down.as_str() && targets.nodes.contains(&(name.dest as usize))
            }
            _ => false,
        };
        let mut counts: HashMap<(usize, usize), u32> = HashMap::new();
        let (mut names, mut dropped) = (HashMap::<MessageId, MessageName>::new(), Vec::new());
        for moment in journal.moments() {
            let Some((src, dest)) = node(journal.src(moment.message)).zip(node(journal.dest(moment.message)))
            else {
                continue;
            };
            match moment.happening {
                Happening::Sent => {
                    let nth = *counts.entry((src, dest)).and_modify(|nth| *nth += 1).or_insert(1);
                    names.insert(moment.message, MessageName { src: src as u32, dest: dest as u32, nth });
                }
                Happening::Lost(reason) if lasts(moment.time_ns) => {
                    let name = names.remove(&moment.message);
                    dropped.extend(name.filter(|name| is_cause(name, &journal.reasons()[reason as usize])));
                }
                _ => {}
            }
        }
        dropped
    }
}
