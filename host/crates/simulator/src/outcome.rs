//! The data that the event loop collects about a run besides its history and its messages.

use std::collections::{BTreeMap, BTreeSet};

use crate::inspection::visits::Visit;
use crate::journal::MessageId;
use crate::liveness::Repetition;
use crate::rejection::Rejections;
use crate::server_profile::ServerProfile;

/// The evidence from which a verdict and its causes are derived.
#[derive(Debug, Default)]
pub(crate) struct Observations {
    /// The swaps that succeeded with a warning.
    pub swap_warnings: Vec<SwapWarning>,
    /// The nodes whose state a swap has reset, each with a description of the fields.
    pub resets: Vec<(String, String)>,
    /// The values in the nodes' final states that a swap cannot keep.
    pub state_warnings: Vec<String>,
    /// For each node, the number of turns that it survived.
    pub live_turns: Vec<usize>,
    /// Whether a recorded turn has a placeholder instead of a state.
    pub has_omitted_states: bool,
    /// The degraded node whose repeated crashes ended the run early.
    pub crash_loop: Option<String>,
    /// The operations that the nodes lack or refuse by design, if they are servers.
    pub server: Option<ServerProfile>,
    /// Whether the nodes used the services of a real broker, whose calls the journal lacks.
    pub has_unseen_calls: bool,
    /// Whether the run ended while wrong final reads were still to be repeated.
    pub are_final_reads_unfinished: bool,
    /// Whether the final reads and all their repetitions timed out.
    pub have_final_reads_timed_out: bool,
    /// Where the liveness check repeated the final reads, if it did.
    pub repetition: Option<Repetition>,
    /// The replies that Maelstrom would have missed because of output that it rejects.
    pub rejections: Rejections,
    pub limitation: Option<Limitation>,
    pub local_refusal: Option<LocalRefusal>,
    /// Whether servers failed to start because of a wrong address or command line.
    pub is_misconfigured: bool,
    /// Advice for a node whose timers were so short that their duration probably lacks a unit.
    pub timer_advice: Option<String>,
    /// The final state of each live node. It is empty unless a request to a running node timed out.
    pub waiting: BTreeMap<String, Waiting>,
    pub stalls: Vec<Stall>,
    /// The `msg_id` of each call that timed out, by node. The host knows only those of plugins.
    pub timed_out: BTreeMap<String, BTreeSet<u64>>,
    /// Whether the liveness check ended early, because the history had a certain violation.
    pub is_recovery_skipped: bool,
    /// Whether the nodes start with another seed, although one crashed during this run's start.
    pub starts_in_other_run: bool,
    /// The number of messages that were delayed because they belonged to a long chain.
    pub delayed: u64,
    /// The number of service calls that the `service` fault made fail.
    pub failed_calls: usize,
    /// A description of the message cycle that was delayed, or that exhausted the run's events.
    pub cycle: Option<String>,
    /// The lines that show why servers did not start, or served nothing.
    pub server_evidence: Vec<String>,
    pub outside_requests: Vec<OutsideRequest>,
    /// The types of message that the run's only fault could hit, and the one that it did.
    pub single_message: Option<crate::single_message::Coverage>,
    /// How long a stage of the liveness check had waited when it gave up because unanswered calls kept
    /// multiplying.
    pub pile_up_ns: Option<u64>,
}

/// A request that is not an operation of the workload.
#[derive(Debug)]
pub(crate) struct OutsideRequest {
    pub client: usize,
    pub request: MessageId,
    pub reply: Option<MessageId>,
}

/// The data that searches and reports read.
#[derive(Default)]
pub struct Measurements {
    /// The coverage points that the run reached during its load, if it measured coverage.
    pub visits: Vec<Visit>,
    /// The node and the start time of each scheduling delay, if the run followed a schedule.
    pub turns: Vec<(usize, u64)>,
    /// The node and the start time of each disk sync, if the run followed a schedule.
    pub syncs: Vec<(usize, u64)>,
    /// The cluster's failover time, if the run measured it.
    pub failover_ns: u64,
}

#[derive(Debug)]
pub(crate) struct SwapWarning {
    pub node: String,
    pub time_ns: u64,
    pub text: String,
}

/// An operation that the simulator refused but that may work natively. A run that then fails has no verdict.
#[derive(Debug)]
pub(crate) struct Limitation {
    pub node: String,
    /// The explanation, as a clause that follows the node's name.
    pub reason: String,
}

/// A node tried to connect to a service on its own machine, where none listens.
#[derive(Debug)]
pub(crate) struct LocalRefusal {
    pub node: String,
    /// The explanation, as a clause that follows the node's name.
    pub reason: String,
    pub advice: String,
}

/// The state of a live node at the end of a run in which a request timed out.
#[derive(Debug)]
pub(crate) struct Waiting {
    /// Whether the node is known to have no timer, so that only a message could make it continue.
    pub is_idle: bool,
    /// How long the node may have waited for a processor before it handled a message.
    pub max_delay_ns: u64,
    /// The result of [`Cluster::blocked_tasks`](crate::cluster::Cluster::blocked_tasks).
    pub tasks: Vec<(String, Vec<String>)>,
}

/// A type of request that a node did not serve even when the liveness probe repeated it.
#[derive(Debug)]
pub(crate) struct Stall {
    pub node: String,
    pub kind: String,
    /// The name of the operation that sends the request.
    pub f: String,
    /// When the first unserved request was sent, on the run's clock.
    pub since_ns: u64,
    /// The node's last error. `None` if it did not reply.
    pub error: Option<String>,
    /// The reason, if the node crashed during the probe.
    pub crash: Option<String>,
    /// False if the node may only be slow.
    pub has_stopped: bool,
    /// Whether the stall makes a valid run unproven.
    pub is_doubt: bool,
    /// How long the probe lasted.
    pub waited_ns: u64,
}
