//! The event loop's state for each node: its lifecycle, its queued input, and its replies to clients.

use std::collections::VecDeque;

use super::Sync;
use crate::cluster::Cluster;
use crate::journal::MessageId;
use crate::nemesis::SwapOrder;

/// The nodes of a run, indexed by their position in the cluster.
pub(super) struct Nodes<'t> {
    pub names: &'t [String],
    /// `names` as a JSON array, for the `node_ids` of `init`.
    pub names_as_json: String,
    /// The event loop's state for each node.
    pub all: Vec<Node>,
    /// The backend that runs the nodes, as plugins or as processes.
    pub cluster: &'t mut dyn Cluster,
    /// Whether a client's request to a running node has timed out.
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

    /// How many requests a node has served after their timeouts. The host of a plugin drops such replies.
    pub fn late_successes(&mut self, node: usize) -> u64 {
        self.all[node].late_successes + self.cluster.late_replies(node)
    }

    /// A node's state as JSON: the result of `inspect`, or else the state that the node last declared.
    pub fn state(&mut self, node: usize, now_ns: u64) -> Option<String> {
        self.cluster.inspect(node, now_ns).or_else(|| self.all[node].declared_state.clone())
    }
}

/// A node's lifecycle state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Life {
    /// The node has not been started yet, so messages cannot be addressed to it.
    #[default]
    Absent,
    /// The node is running.
    Up,
    /// A fault has paused the node, which will resume.
    Paused {
        /// Whether a swap was requested during the pause.
        is_swap_due: bool,
    },
    /// A fault has killed the node, which will be restarted.
    Killed,
    /// The node has crashed by itself, and is not restarted.
    Dead,
}

/// The event loop's state for one node.
#[derive(Debug, Default)]
pub(super) struct Node {
    pub life: Life,
    /// Whether the node has replied to `init` and to the workload's setup request.
    pub is_ready: bool,
    /// When the node was last started or killed, on the run's clock.
    pub began_ns: u64,
    /// When this incarnation of the node last resumed from a pause.
    pub resumed_ns: Option<u64>,
    /// The messages that arrived during a pause or a scheduling delay.
    pub held: VecDeque<MessageId>,
    /// The syncs that completed during a pause or a scheduling delay.
    pub synced: Vec<Sync>,
    /// Set while a requested swap is pending. The flag says whether to swap even a node that already runs the
    /// successor.
    pub open_swap: Option<bool>,
    /// The `swap-to` that has no outcome yet.
    pub swap_order: Option<SwapOrder>,
    /// Whether a fault is slowing down the node's disk syncs.
    pub has_slow_disk: bool,
    /// The time of the node's earliest scheduled alarm.
    pub alarm_ns: Option<u64>,
    /// The time that the node requested for `alarm_ns`. The two differ if the node's timers are slowed down.
    pub wanted_alarm_ns: u64,
    /// When the node's current scheduling delay ends, if it has one (`--scheduling-jitter`).
    pub turn_ns: Option<u64>,
    pub answers: Answers,
    /// How many replies other than errors the node has sent to clients that had given up.
    pub late_successes: u64,
    /// Whether Maelstrom would have stopped reading the output of this incarnation.
    pub is_muted: bool,
    /// How often the workload's set-up has been repeated.
    pub repeated_setups: u32,
    /// How often a fault has silently damaged one of the node's files.
    pub damages: u64,
    /// The state in this incarnation's latest `declare` message.
    pub declared_state: Option<String>,
}

impl Node {
    /// Resets the node when it is started or killed. Only the time of its last reply, its disk's slowness and
    /// damage, and its pending swap are kept.
    pub fn enter(&mut self, life: Life, now_ns: u64) {
        let answers = Answers { last_ns: self.answers.last_ns, ..Answers::default() };
        let Node { has_slow_disk, open_swap, damages, .. } = *self;
        *self = Node {
            life,
            began_ns: now_ns,
            answers,
            has_slow_disk,
            open_swap,
            swap_order: self.swap_order.take(),
            damages,
            ..Node::default()
        };
    }

    /// Records a reply to a client that has given up.
    pub fn note_late_reply(&mut self, now_ns: u64, body: &str) {
        self.answers.answered(now_ns);
        self.late_successes += u64::from(glomers_protocol::kind(body).is_some_and(|kind| kind != "error"));
    }

    /// Whether the node has run without a pause or a restart since `time_ns`.
    pub fn has_run_since(&self, time_ns: u64) -> bool {
        self.is_up() && self.began_ns.max(self.resumed_ns.unwrap_or(0)) <= time_ns
    }

    /// Whether the node's process exists, even if it is paused.
    pub fn is_alive(&self) -> bool {
        matches!(self.life, Life::Up | Life::Paused { .. })
    }

    pub fn is_up(&self) -> bool {
        self.life == Life::Up
    }
}

/// Tracks whether a node still replies to its clients.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Answers {
    /// The time of the node's last reply, in any incarnation.
    pub last_ns: Option<u64>,
    /// How many requests to this incarnation have timed out since the last reply.
    pub unanswered: usize,
    /// The client of the first request that `unanswered` counts.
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
