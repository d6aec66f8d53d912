//! Reads the logs, messages, states and metrics of a live run.

use glomers_checker::history::{Kind, Process};
use rustc_hash::FxHashMap;

use super::Live;
use crate::inspection::Breach;
use crate::inspection::turns::Cause;
use crate::journal::{Journal, MessageId, Moment};
use crate::log::Line;
use crate::run::Life;
use crate::{Crash, Run, Swap};

/// The events between two calls of [`Live::news`].
pub struct News {
    /// The log lines of each node in turn, with times since the load began. Those of the start-up have 0.
    pub logs: Vec<Line>,
    /// The events of messages, if they were requested, with times since the load began.
    pub moments: Vec<Moment>,
    /// The outcomes of swaps.
    pub swaps: Vec<Swap>,
    /// The crashes after which a node stays down.
    pub deaths: Vec<Crash>,
    /// The violations of invariants.
    pub breaches: Vec<Breach>,
    /// The work that the cluster did.
    pub activity: Activity,
}

/// The work of a cluster in some period.
#[derive(Default, PartialEq, Eq)]
pub struct Activity {
    /// The number of operations that ended, with any outcome.
    pub operations: usize,
    /// The latency of each operation that succeeded.
    pub latencies_ns: Vec<u64>,
    /// The number of messages between nodes and services.
    pub messages: usize,
}

/// How much of each of the run's lists the caller has seen.
#[derive(Default)]
pub(super) struct Cursor {
    logs: Vec<usize>,
    moments: usize,
    last_message: MessageId,
    server_messages: usize,
    swaps: usize,
    crashes: usize,
    breaches: usize,
    records: usize,
    /// When each process began its open operation.
    invoked_ns: FxHashMap<u64, u64>,
}

fn unseen<T: Clone>(list: &[T], seen: &mut usize) -> Vec<T> {
    list.get(std::mem::replace(seen, list.len())..).unwrap_or_default().to_vec()
}

impl Live<'_> {
    /// The events since the last call.
    pub fn news(&mut self, with_moments: bool) -> News {
        let (moments, activity) = (self.new_moments(with_moments), self.new_activity());
        let Live { run, cursor, .. } = self;
        let mut logs = Vec::new();
        cursor.logs.resize(run.nodes.all.len(), 0);
        for (node, seen) in cursor.logs.iter_mut().enumerate() {
            logs.extend(unseen(run.nodes.cluster.log(node), seen));
        }
        logs.iter_mut()
            .for_each(|line| line.time_ns = (line.time_ns - run.world.load_began_ns as i64).max(0));
        let swaps = unseen(&run.incidents.swaps, &mut cursor.swaps);
        let breaches = unseen(&run.inside.breaches, &mut cursor.breaches);
        let mut deaths = unseen(&run.incidents.crashes, &mut cursor.crashes);
        deaths.retain(|it| self.run.world.network.node(&it.node).is_some_and(|node| self.has_crashed(node)));
        News { logs, moments, swaps, deaths, breaches, activity }
    }

    fn new_moments(&mut self, are_wanted: bool) -> Vec<Moment> {
        let (world, cursor, mut moments) = (&self.run.world, &mut self.cursor, Vec::new());
        let count = world.journal.happened() - cursor.moments;
        if are_wanted && count > 0 {
            let pages = world.journal.pages_since(cursor.last_message);
            pages.for_each(|page| moments.extend_from_slice(&page.moments));
            moments.drain(..moments.len().saturating_sub(count));
            moments.iter_mut().for_each(|it| it.time_ns = it.time_ns.saturating_sub(world.load_began_ns));
        }
        cursor.moments += count;
        cursor.last_message = world.journal.messages().end.saturating_sub(1);
        moments
    }

    fn new_activity(&mut self) -> Activity {
        let (records, cursor) = (&self.run.operations.records, &mut self.cursor);
        let messages = self.run.world.journal.server_messages() - cursor.server_messages;
        let mut activity = Activity { messages, ..Activity::default() };
        for op in (cursor.records..records.len()).filter_map(|index| records.outline(index)) {
            let Process::Client(process) = op.process else { continue };
            if let Some(invoked_ns) = cursor.invoked_ns.remove(&process) {
                activity.operations += 1;
                activity.latencies_ns.extend((op.kind == Kind::Ok).then(|| op.time_ns - invoked_ns));
            } else {
                cursor.invoked_ns.insert(process, op.time_ns);
            }
        }
        (cursor.records, cursor.server_messages) = (records.len(), cursor.server_messages + messages);
        activity
    }

    /// The messages so far.
    pub fn journal(&self) -> &Journal {
        &self.run.world.journal
    }

    /// The labels of the active faults.
    pub fn faults(&self) -> Vec<String> {
        self.faults.iter().map(|fault| fault.label.clone()).collect()
    }

    /// A node's state as JSON, unless the node is down or exposes none.
    pub fn state(&mut self, node: usize) -> Option<String> {
        let state = self.run.nodes.state(node, self.run.world.now_ns);
        self.run.collect_outputs(Cause::Timer);
        state
    }

    /// Whether a node is neither down nor paused.
    pub fn is_running(&self, node: usize) -> bool {
        self.run.nodes.all[node].is_up()
    }

    /// Whether a node is down because of its own crash.
    pub fn has_crashed(&self, node: usize) -> bool {
        self.run.nodes.all[node].life == Life::Dead
    }

    /// Whether a running node has yet to complete or refuse a swap.
    pub fn is_swapping(&self) -> bool {
        self.run.nodes.all.iter().any(|node| node.is_up() && node.swap_order.is_some())
    }

    /// Whether `replay` begins with the messages of this run, and has its crashes.
    pub fn is_repeated_by(&self, replay: &Run) -> bool {
        let mut replayed = replay.journal.lines();
        // The point at which a message loop is stopped depends on the number of queued events.
        replay.aborted.is_some()
            || replay.crashes.len() >= self.run.incidents.crashes.len()
                && self.journal().lines().all(|line| replayed.next() == Some(line))
    }
}
