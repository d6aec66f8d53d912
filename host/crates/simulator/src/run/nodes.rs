//! What the run loop knows of a node: whether it lives, what waits for it, and whether it answers.

use std::collections::VecDeque;

use super::Sync;
use crate::cluster::Cluster;
use crate::journal::MessageId;

/// The nodes of a run, by their places in the cluster's list.
pub(super) struct Nodes<'t> {
    pub names: &'t [String],
    /// The same as a list, which every node is told.
    pub names_as_json: String,
    /// What the loop knows of each.
    pub all: Vec<Node>,
    /// What they are made of.
    pub cluster: &'t mut dyn Cluster,
    /// Whether a client has given up on a node that was running.
    pub has_timeouts: bool,
}

impl<'t> Nodes<'t> {
    pub fn new(names: &'t [String], cluster: &'t mut dyn Cluster) -> Nodes<'t> {
        let names_as_json = serde_json::to_string(names).expect("strings can be written");
        Nodes {
            names,
            names_as_json,
            all: names.iter().map(|_| Node::default()).collect(),
            cluster,
            has_timeouts: false,
        }
    }

    pub fn len(&self) -> usize {
        self.names.len()
    }

    /// A node's state as JSON: what `inspect` returns, or else what the node has last declared.
    pub fn state(&mut self, node: usize, now_ns: u64) -> Option<String> {
        self.cluster.inspect(node, now_ns).or_else(|| self.all[node].declared_state.clone())
    }
}

/// Where a node is in its life.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Life {
    /// It has not been started yet: nobody on the network has its name.
    #[default]
    Absent,
    /// It runs.
    Up,
    /// A fault has stopped it from running; it will go on.
    Paused {
        /// A swap was asked for meanwhile.
        is_swap_due: bool,
    },
    /// A fault has killed it; it will be started again.
    Killed,
    /// It has died by itself.
    Dead,
}

/// A node as the run loop sees it.
#[derive(Debug, Default)]
pub(super) struct Node {
    pub life: Life,
    /// It has answered `init`, and the workload's set-up.
    pub is_ready: bool,
    /// When this life of it began, on the run's clock.
    pub began_ns: u64,
    /// When a fault that had stopped it ended last, in this life.
    pub resumed_ns: Option<u64>,
    /// What came while it did not run, or waits for its turn to run.
    pub held: VecDeque<MessageId>,
    /// Syncs that were done while it did not run, or that wait for its turn to run.
    pub synced: Vec<Sync>,
    /// A swap that was asked for and has neither been done nor refused; whether a successor is swapped too.
    pub open_swap: Option<bool>,
    /// Its disk takes long to sync.
    pub has_slow_disk: bool,
    /// The earliest alarm that is planned.
    pub alarm_ns: Option<u64>,
    /// When the node wanted that alarm. It differs if the node's timers are slow.
    pub wanted_alarm_ns: u64,
    /// When the system lets it run again, if it waits for that (`--scheduling-jitter`).
    pub turn_ns: Option<u64>,
    pub answers: Answers,
    /// Whether Maelstrom would have stopped reading its output, in this life.
    pub is_muted: bool,
    /// How often the workload's set-up has been repeated.
    pub repeated_setups: u32,
    /// How often a fault has silently damaged one of its files.
    pub damages: u64,
    /// The state that it has last declared in this life.
    pub declared_state: Option<String>,
}

impl Node {
    /// A life that begins now, or the time between two lives. How it has answered before is remembered, its disk stays as slow as
    /// it is, and its swap is still to come.
    pub fn enter(&mut self, life: Life, now_ns: u64) {
        let answers = Answers { last_ns: self.answers.last_ns, ..Answers::default() };
        let Node { has_slow_disk, open_swap, damages, .. } = *self;
        *self =
            Node { life, began_ns: now_ns, answers, has_slow_disk, open_swap, damages, ..Node::default() };
    }

    /// Whether it has run without a break since then.
    pub fn has_run_since(&self, time_ns: u64) -> bool {
        self.is_up() && self.began_ns.max(self.resumed_ns.unwrap_or(0)) <= time_ns
    }

    /// Whether its process exists, even if it is paused.
    pub fn is_alive(&self) -> bool {
        matches!(self.life, Life::Up | Life::Paused { .. })
    }

    pub fn is_up(&self) -> bool {
        self.life == Life::Up
    }
}

/// How a node answers its clients.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Answers {
    /// When its last answer came, in whichever life.
    pub last_ns: Option<u64>,
    /// Requests since then, in this life, that clients have given up.
    pub unanswered: usize,
    /// The client that gave up the first of them.
    pub asked_by: Option<usize>,
}

impl Answers {
    pub fn answered(&mut self, now_ns: u64) {
        *self = Answers { last_ns: Some(now_ns), ..Answers::default() };
    }

    pub fn missed(&mut self, client: usize) {
        self.unanswered += 1;
        self.asked_by.get_or_insert(client);
    }
}
