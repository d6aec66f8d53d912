//! Reads a run's decisions from a schedule. A decision without an entry takes its default, such as delivery
//! after the mean latency.

use std::collections::VecDeque;
use std::iter;

use rustc_hash::FxHashMap;

use super::planner::{self, Fork, Observation, Planner, Steps};
use super::{Next, Passage};
use crate::disks::Kept;
use crate::nemesis::{CallFailure, FaultAction, FaultEpisode, Faults};
use crate::network::Links;
use crate::schedule::{Entry, Fate, Flaw, MessageName, Operation, Schedule};

/// A schedule, indexed for lookup during a run.
#[derive(Debug)]
pub(super) struct Script {
    /// The number of nodes. Worker `w` talks to node `w % nodes`.
    nodes: usize,
    starts: FxHashMap<usize, Decided<u64>>,
    links: Vec<Decided<(usize, usize, Flaw)>>,
    /// The operations that have not begun, in order of time.
    operations: VecDeque<Decided<Operation>>,
    /// The latest time at which the run loop has been told to ask for an operation.
    announced_ns: Option<u64>,
    /// The remaining starts and ends of faults, in order of time. In a tie, the fault that began earlier
    /// comes first.
    faults: VecDeque<(Moment, Decided<FaultAction>)>,
    /// The fault action that the run loop is waiting for, with its time.
    awaited_fault: Option<Decided<(u64, FaultAction)>>,
    messages: FxHashMap<MessageName, Decided<Fate>>,
    turns: FxHashMap<(usize, u32), Decided<u64>>,
    syncs: FxHashMap<(usize, u32), Decided<u64>>,
    crashes: FxHashMap<(usize, u32), Decided<Kept>>,
    /// For each entry of the schedule, whether the run has used it.
    is_used: Vec<bool>,
}

/// The sort key of a fault action: its own time, and then the start time of its fault. The second keeps ties
/// in the recorded order.
type Moment = (u64, u64);

/// A decision, and the index of its entry in the schedule.
#[derive(Debug)]
struct Decided<T> {
    entry: usize,
    answer: T,
}

impl Script {
    /// Indexes a schedule for a cluster of `nodes` nodes. `faults` names the plugins for swaps and upgrades.
    pub fn new(schedule: &Schedule, nodes: usize, faults: &Faults) -> Script {
        let mut script = Script {
            nodes,
            starts: FxHashMap::default(),
            links: Vec::new(),
            operations: VecDeque::new(),
            announced_ns: None,
            faults: VecDeque::new(),
            awaited_fault: None,
            messages: FxHashMap::default(),
            turns: FxHashMap::default(),
            syncs: FxHashMap::default(),
            crashes: FxHashMap::default(),
            is_used: vec![false; schedule.entries.len()],
        };
        for (entry, decision) in schedule.entries.iter().enumerate() {
            match decision.clone() {
                Entry::Start { node, after_ns } => {
                    script.starts.insert(node, Decided { entry, answer: after_ns });
                }
                Entry::Link { src, dest, flaw } => {
                    script.links.push(Decided { entry, answer: (src, dest, flaw) });
                }
                Entry::Operation(operation) => {
                    script.operations.push_back(Decided { entry, answer: operation });
                }
                Entry::Fault(fault) => {
                    let lacks_plugin = match fault.action {
                        FaultAction::Swap(_) | FaultAction::SwapBack(_) => faults.successor().is_none(),
                        FaultAction::Upgrade(_) | FaultAction::Rollback(_) => faults.upgrade().is_none(),
                        _ => false,
                    };
                    if lacks_plugin {
                        continue;
                    }
                    let end = fault.until_ns.zip(fault.action.end());
                    let all = [(fault.from_ns, fault.action)].into_iter().chain(end);
                    let moment = |at_ns| (at_ns, fault.from_ns);
                    script
                        .faults
                        .extend(all.map(|(at_ns, answer)| (moment(at_ns), Decided { entry, answer })));
                }
                Entry::Message(message) => {
                    script.messages.insert(message.name, Decided { entry, answer: message.fate });
                }
                Entry::Turn { node, nth, after_ns } => {
                    script.turns.insert((node, nth), Decided { entry, answer: after_ns });
                }
                Entry::Sync { node, nth, after_ms } => {
                    script.syncs.insert((node, nth), Decided { entry, answer: after_ms });
                }
                Entry::Crash { node, nth, kept } => {
                    script.crashes.insert((node, nth), Decided { entry, answer: kept });
                }
            }
        }
        // The sorts are stable, so simultaneous entries keep the order of the schedule.
        script.operations.make_contiguous().sort_by_key(|operation| operation.answer.at_ns);
        script.faults.make_contiguous().sort_by_key(|(moment, _)| *moment);
        script.end_singly(schedule);
        script
    }

    /// A stop action ends all faults of its kind. Where another such fault must last longer, this replaces
    /// the action with one that ends only its own fault.
    fn end_singly(&mut self, schedule: &Schedule) {
        let mut lasting: Vec<(usize, &FaultEpisode)> = Vec::new();
        for ((at_ns, _), Decided { entry, answer }) in &mut self.faults {
            let Entry::Fault(fault) = &schedule.entries[*entry] else { continue };
            if answer.faults_begun() >= 0 {
                lasting.extend(answer.end().map(|_| (*entry, fault)));
                continue;
            }
            lasting.retain(|(begun, _)| begun != entry);
            let lasts_longer = |other: &FaultEpisode| other.until_ns.is_none_or(|until_ns| until_ns > *at_ns);
            if lasting.iter().any(|(_, other)| answer.ends(&other.action) && lasts_longer(other)) {
                *answer = FaultAction::End(Box::new(fault.action.clone()));
            }
        }
    }

    /// The indexes of the entries that the run did not use.
    pub fn into_unused(self) -> Vec<usize> {
        (0..self.is_used.len()).filter(|entry| !self.is_used[*entry]).collect()
    }

    pub fn start_after_ns(&mut self, node: usize) -> u64 {
        take(&mut self.is_used, self.starts.get(&node)).copied().unwrap_or_default()
    }

    pub fn flawed_links(&mut self, nodes: usize) -> (Links, Links) {
        let (mut cut, mut slow) = (Links::none(nodes), Links::none(nodes));
        for Decided { entry, answer: (src, dest, flaw) } in &self.links {
            self.is_used[*entry] = true;
            let links = if *flaw == Flaw::Cut { &mut cut } else { &mut slow };
            links.insert(*src, *dest);
        }
        (cut, slow)
    }

    /// Takes the first operation that is due and whose worker is free. An operation with a busy worker does
    /// not block later ones.
    pub fn operation(&mut self, now_ns: u64, free: &[usize]) -> Next {
        let due = self.operations.partition_point(|operation| operation.answer.at_ns <= now_ns);
        let nodes = self.nodes;
        let who = |operation: &Operation, busy: Option<usize>| {
            let Operation { worker, is_for_any, .. } = *operation;
            let is_free = |worker: &usize| Some(*worker) != busy && free.binary_search(worker).is_ok();
            let others = free.iter().copied().filter(|other| is_for_any && other % nodes == worker % nodes);
            iter::once(worker).chain(others).find(is_free)
        };
        let mut able = self.operations.range(..due).enumerate();
        let first = able.find_map(|(place, operation)| Some((place, who(&operation.answer, None)?)));
        let begins = first.and_then(|(place, worker)| {
            let begun = self.operations.remove(place)?;
            self.is_used[begun.entry] = true;
            Some((worker, begun.answer.invocation))
        });
        let waiting = due - usize::from(begins.is_some());
        let busy = begins.as_ref().map(|(worker, _)| *worker);
        let is_next_free = |operation: &Decided<Operation>| who(&operation.answer, busy).is_some();
        let next_ns = match self.operations.range(..waiting).any(is_next_free) {
            true => Some(now_ns),
            false => {
                let next_ns = self.operations.get(waiting).map(|operation| operation.answer.at_ns);
                next_ns.filter(|next_ns| self.announced_ns.is_none_or(|known_ns| known_ns < *next_ns))
            }
        };
        self.announced_ns = self.announced_ns.max(next_ns);
        Next { begins, after_ns: next_ns.map(|next_ns| next_ns - now_ns), is_behind: waiting > 0 }
    }

    /// Whether all operations have begun.
    pub fn has_no_operation(&self) -> bool {
        self.operations.is_empty()
    }

    /// Takes the next fault action, with its time. Only now does the previous action count as used, because
    /// the load might have ended before it.
    pub fn next_fault(&mut self) -> Option<(u64, FaultAction)> {
        if let Some(Decided { entry, .. }) = self.awaited_fault.take() {
            self.is_used[entry] = true;
        }
        let ((at_ns, _), Decided { entry, answer }) = self.faults.pop_front()?;
        self.awaited_fault = Some(Decided { entry, answer: (at_ns, answer.clone()) });
        Some((at_ns, answer))
    }

    /// The last result of [`next_fault`](Self::next_fault), which has not happened yet.
    pub fn awaited_fault(&self) -> Option<(u64, FaultAction)> {
        self.awaited_fault.as_ref().map(|decided| decided.answer.clone())
    }

    /// The starts and ends of faults that have not been taken yet, in order of time.
    pub fn into_faults(self) -> impl Iterator<Item = (u64, FaultAction)> {
        self.faults.into_iter().map(|((at_ns, _), decided)| (at_ns, decided.answer))
    }

    pub fn passage(&mut self, name: Option<MessageName>, default_ms: u64) -> Passage {
        match self.fate(name) {
            Some(Fate { is_lost: true, .. }) => Passage::Lost,
            Some(Fate { latency_ms, again_ms, .. }) => {
                Passage::Arrives { after_ms: latency_ms.unwrap_or(default_ms), again_after_ms: *again_ms }
            }
            None => Passage::Arrives { after_ms: default_ms, again_after_ms: None },
        }
    }

    pub fn call_failure(&mut self, name: MessageName) -> Option<CallFailure> {
        self.fate(Some(name))?.failure
    }

    pub fn versions_back(&mut self, name: Option<MessageName>) -> u64 {
        self.fate(name).map(|fate| fate.versions_back).unwrap_or_default()
    }

    /// The replica that a service picks for a reply. `choice` numbers the reply's choices, from 0.
    pub fn replica(&mut self, name: Option<MessageName>, choice: usize) -> usize {
        self.fate(name).and_then(|fate| fate.replicas.get(choice).copied()).unwrap_or_default()
    }

    pub fn turn_after_ns(&mut self, node: usize, nth: u32) -> u64 {
        take(&mut self.is_used, self.turns.get(&(node, nth))).copied().unwrap_or_default()
    }

    pub fn sync_after_ms(&mut self, node: usize, nth: u32) -> Option<u64> {
        take(&mut self.is_used, self.syncs.get(&(node, nth))).copied()
    }

    /// The writes that survive a node's `nth` crash. An entry counts as unused if it names a write beyond the
    /// `unsynced` ones.
    pub fn kept(&mut self, node: usize, nth: u32, unsynced: u32) -> Kept {
        let Some(Decided { entry, answer }) = self.crashes.get(&(node, nth)) else { return Kept::default() };
        self.is_used[*entry] = answer.writes.iter().all(|place| *place < unsynced);
        answer.clone()
    }

    fn fate(&mut self, name: Option<MessageName>) -> Option<&Fate> {
        take(&mut self.is_used, self.messages.get(&name?))
    }
}

impl Planner for Script {
    fn observe(&mut self, _: u64, observation: Observation, steps: &mut Steps) {
        planner::advance(observation, steps, || self.next_fault());
    }

    /// Does nothing, because a schedule ends at a fork and the seed's planners continue.
    fn fork(&mut self, _: &Fork) {}
}

/// Returns an entry's decision, and marks the entry as used.
fn take<'a, T>(is_used: &mut [bool], decided: Option<&'a Decided<T>>) -> Option<&'a T> {
    let Decided { entry, answer } = decided?;
    is_used[*entry] = true;
    Some(answer)
}

#[cfg(test)]
mod tests {
    use glomers_checker::history::Value;

    use super::*;
    use crate::nemesis::{LOSS, Targets};
    use crate::workload::Invocation;

    fn script(entries: Vec<Entry>) -> Script {
        Script::new(&Schedule { entries }, 3, &Faults::default())
    }

    fn operation(at_ns: u64, worker: usize) -> Entry {
        let invocation = Invocation::new("read", Value::Null);
        Entry::Operation(Operation { at_ns, worker, is_for_any: false, invocation })
    }

    #[test]
    fn faults_that_end_at_the_same_time_end_in_the_order_in_which_they_began() {
        let fault = |from_ns, action| Entry::Fault(FaultEpisode { from_ns, until_ns: Some(9), action });
        let pause = || FaultAction::Pause(Targets { share: None, nodes: vec![0] });
        let entries = vec![fault(8, pause()), fault(2, FaultAction::StartLoss(LOSS))];
        let mut script = script(entries);
        let happened: Vec<_> = std::iter::from_fn(|| script.next_fault()).collect();
        let ends = [(9, FaultAction::StopLoss), (9, FaultAction::Resume)];
        assert_eq!(happened, [[(2, FaultAction::StartLoss(LOSS)), (8, pause())], ends].concat());
    }

    #[test]
    fn a_fault_ends_alone_if_others_of_its_kind_are_to_last() {
        let hit = |node| Targets { share: None, nodes: vec![node] };
        let fault = |from_ns, until_ns, action: &FaultAction| {
            Entry::Fault(FaultEpisode { from_ns, until_ns, action: action.clone() })
        };
        let [kill, wipe, pause] =
            [FaultAction::Kill(hit(0)), FaultAction::Wipe(hit(1)), FaultAction::Pause(hit(2))];
        let ends = |entries| {
            let mut script = script(entries);
            let happened = std::iter::from_fn(move || script.next_fault());
            happened.filter(|(_, action)| action.faults_begun() < 0).collect::<Vec<_>>()
        };
        let alone = |fault: &FaultAction| FaultAction::End(Box::new(fault.clone()));
        let nested = vec![fault(2, Some(6), &kill), fault(3, Some(4), &wipe), fault(1, Some(5), &pause)];
        assert_eq!(ends(nested), [(4, alone(&wipe)), (5, FaultAction::Resume), (6, FaultAction::Restart)]);
        assert_eq!(ends(vec![fault(2, None, &kill), fault(3, Some(4), &wipe)]), [(4, alone(&wipe))]);
        let in_turn = vec![fault(2, Some(3), &kill), fault(3, Some(4), &wipe)];
        assert_eq!(ends(in_turn), [(3, FaultAction::Restart), (4, FaultAction::Restart)]);
    }

    #[test]
    fn an_operation_waits_for_its_worker_and_nobody_waits_for_it() {
        let entries = vec![operation(5, 0), operation(5, 1), operation(7, 1), operation(9, 2)];
        let mut script = script(entries);
        let mut ask = |now_ns, free: &[usize]| {
            let Next { begins, after_ns, is_behind } = script.operation(now_ns, free);
            (begins.map(|(worker, _)| worker), after_ns, is_behind)
        };
        assert_eq!(ask(0, &[0, 1, 2]), (None, Some(5), false));
        assert_eq!(ask(5, &[1, 2]), (Some(1), Some(2), true), "worker 0 is busy");
        assert_eq!(ask(7, &[0, 2]), (Some(0), Some(2), true), "worker 1 is");
        assert_eq!(ask(8, &[2]), (None, None, true), "that the next is due at 9 is known");
        assert_eq!(ask(9, &[1, 2]), (Some(1), Some(0), true));
        assert_eq!(ask(9, &[2]), (Some(2), None, false));
    }

    #[test]
    fn what_is_asked_of_a_node_is_done_by_whoever_is_free_there() {
        let of_node = |at_ns| match operation(at_ns, 0) {
            Entry::Operation(operation) => Entry::Operation(Operation { is_for_any: true, ..operation }),
            _ => unreachable!("it is one"),
        };
        let mut script = script(vec![of_node(5), of_node(5), of_node(5)]);
        let mut ask = |free: &[usize]| {
            let Next { begins, after_ns, .. } = script.operation(5, free);
            (begins.map(|(worker, _)| worker), after_ns)
        };
        assert_eq!(ask(&[0, 1, 2, 3, 4, 5]), (Some(0), Some(0)));
        assert_eq!(ask(&[1, 2, 3, 4, 5]), (Some(3), None), "both are busy now");
        assert_eq!(ask(&[1, 2, 4, 5]), (None, None));
    }
}
