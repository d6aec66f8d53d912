//! The interface between the event loop and the nodes. The same loop drives in-process plugins in virtual
//! time and child processes in real time.

use std::fmt;

use glomers_protocol::interface::{DroppedReply, Origin, TrapCause};

use super::disks::SimulatedDisk;
use super::inspection::assertions::Said;
use super::log::{Line, Log};
use super::machines::Machines;
use super::nemesis::{Skew, SwapMode, SwapOrder};
use super::network::Links;
use super::offence;

/// An event that a node produced.
#[derive(Debug)]
pub enum Output<'a> {
    /// The node sent a message.
    Message {
        /// The sender that the node put in the message.
        src: &'a str,
        /// The recipient.
        dest: &'a str,
        /// The body, a JSON object.
        body: &'a str,
    },
    /// The node is dead.
    Death(Death),
    /// The node violated the protocol, but keeps running.
    Offence {
        /// The kind of violation.
        kind: offence::Kind,
        /// A description for the user.
        text: String,
        /// The start of the offending output.
        quote: Option<String>,
    },
    /// The outcome of a plugin swap: a summary if it succeeded, or the reason why it failed.
    Swap(Result<String, String>),
    /// The node requested a disk sync with this call ID. [`Cluster::synced`] reports its completion.
    Sync(u64),
    /// The node's plugin declared or evaluated an assertion.
    Assertion(Said),
}

/// A problem with a swap that the node survived.
#[derive(Debug)]
pub enum SwapIncident {
    /// The swap has accepted these losses, because it was forced or has replaced a version that crashed.
    Forced(String),
    /// The new version crashed, and the previous one took over again.
    RolledBack(Death),
    /// The new version crashed, and keeps serving because there is no safe way back.
    Degraded(Death),
    /// The new version crashed, and the node was killed, or the run ended, before it could roll back.
    Stopped(Death),
    /// A degraded node has crashed so often that the run should end. The fields describe its first crash.
    KeepsCrashing(Death),
    /// A check has found that a swap would succeed. A failed check is a refused swap.
    PassedCheck,
    /// The swap has given initial values to parts of the state, which this text names.
    Reset(String),
}

/// What the user of a live run needs to know about a simulated plugin.
#[derive(Default)]
pub struct Condition {
    /// The hash of the version that the node runs, or restarts with.
    pub version: [u8; 32],
    /// Whether that version has crashed, and the node could not roll back.
    pub is_degraded: bool,
    /// What has kept the last requested version from running.
    #[cfg(feature = "wasm")]
    pub hindrance: glomers_runtime::node::shell::Hindrance,
}

/// How a node died.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Death {
    /// A one-line reason, with the node's own error message if there is one.
    pub reason: String,
    /// The stack frames in user code, innermost first (`at FUNCTION`), or a process's last lines of output.
    pub details: Vec<String>,
    /// The kind of failure, if the verdict treats it specially.
    pub cause: Option<TrapCause>,
}

/// A summary of a node's output since its last start.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Written {
    /// A summary of stdout, or `None` if the node's messages do not go through a pipe, as with a plugin.
    pub pipe: Option<Pipe>,
    /// The last lines of the node's stdout and stderr, or of its log. An unterminated line is marked.
    pub tail: Vec<String>,
}

impl Written {
    /// The lines of the tail that came from one stream, without the stream's label.
    pub(super) fn lines_from(&self, stream: Origin) -> impl DoubleEndedIterator<Item = &str> {
        self.tail.iter().filter_map(move |line| line.strip_prefix(stream.name())?.strip_prefix(": "))
    }
}

/// A summary of a node's stdout, for diagnosing framing errors.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pipe {
    /// The number of bytes written.
    pub bytes: u64,
    /// The last line, if it lacks a newline.
    pub partial: Option<Partial>,
    /// The first line that is not a valid message, and the reason.
    pub junk: Option<(String, String)>,
}

/// A line of output that has no newline yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Partial {
    /// The line's length in bytes.
    pub bytes: usize,
    /// The start of the line, as text.
    pub begin: String,
}

/// Prints the length, with a hint if the line ends in a literal backslash and `n`.
impl fmt::Display for Partial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes without a newline", self.bytes)?;
        let is_spelt = self.begin.trim_end().ends_with(r"\n");
        if is_spelt { write!(f, r" (the `\n` at the end is a backslash and an n)") } else { Ok(()) }
    }
}

/// A set of nodes that the event loop drives. Nodes are identified by index.
pub trait Cluster {
    /// Starts or restarts a node, which then waits for `init`.
    fn start(&mut self, node: usize, now_ns: u64);

    /// Kills a node immediately.
    fn kill(&mut self, node: usize);

    /// Pauses or resumes a node. The event loop buffers a paused node's events.
    fn pause(&mut self, node: usize, paused: bool);

    /// Sets a node's clock skew, or removes it for `None`. Setting the current skew again has no effect.
    fn skew(&mut self, node: usize, skew: Option<Skew>, now_ns: u64);

    /// Makes the client requests of a running plugin expire after `timeout`, if that is sooner than usual.
    /// `None` restores the usual timeout.
    fn shorten_requests(&mut self, _node: usize, _timeout: Option<std::time::Duration>) {}

    /// Swaps a node's plugin for its successor as soon as possible, and reports the outcome as
    /// [`Output::Swap`]. A killed node restarts with the version that it ran last. With `again`, a node that
    /// already runs the successor gets a new instance of it.
    fn swap(&mut self, node: usize, again: bool, now_ns: u64);

    /// Swaps a node back to its first plugin, if it runs the successor.
    fn swap_back(&mut self, _node: usize, _now_ns: u64) {}

    /// Like [`Cluster::swap`], to the build with this number. A node that is down next starts with it.
    fn swap_to(&mut self, _node: usize, _build: usize, _is_forced: bool, _now_ns: u64) {}

    /// Like [`Cluster::swap_to`], in any mode.
    fn order_swap(&mut self, node: usize, order: &SwapOrder, now_ns: u64) {
        if order.mode != SwapMode::Check {
            self.swap_to(node, order.build, order.mode != SwapMode::Plain, now_ns);
        }
    }

    /// The version and the health of a simulated plugin.
    fn condition(&self, _node: usize) -> Condition {
        Condition::default()
    }

    /// Starts a copy of a build beside a running node, and returns the warnings about its state, or why it cannot
    /// save it. `None` if it does not start.
    fn try_fresh(&mut self, _node: usize, _build: usize) -> Option<Result<Vec<String>, String>> {
        None
    }

    /// Names the handlers of a simulated plugin that have not ended. It does not change the run.
    fn open_handlers(&mut self, _node: usize, _now_ns: u64) -> Option<String> {
        None
    }

    /// The lines that a simulated plugin has logged so far.
    fn log(&mut self, _node: usize) -> &[Line] {
        &[]
    }

    /// Delivers a message to a node.
    fn deliver(&mut self, node: usize, now_ns: u64, message: Delivery<'_>);

    /// Announces that at least two messages are ready for a node, so it may defer reading the first until the
    /// second is delivered.
    fn expect_more(&mut self, _node: usize) {}

    /// Runs a node's timers that are due.
    fn fire(&mut self, node: usize, now_ns: u64);

    /// The time at which a node's next timer is due.
    fn next_alarm_ns(&mut self, node: usize) -> Option<u64>;

    /// Returns false if [`Cluster::drain`] would produce no output. It must be cheap, because the event loop
    /// calls it twice for each event.
    fn may_have_output(&self) -> bool {
        true
    }

    /// Passes each pending output to `take`, in order, with its node's index.
    fn drain(&mut self, take: &mut dyn FnMut(usize, Output<'_>));

    /// Takes the incidents of swaps since the last [`Cluster::drain`], with their nodes.
    fn take_swap_incidents(&mut self) -> Vec<(usize, SwapIncident)> {
        Vec::new()
    }

    /// The name of the plugin that a node runs, if the cluster knows it.
    fn running_plugin(&self, _node: usize) -> Option<String> {
        None
    }

    /// The name of the plugin that a node was last asked to swap to, if the cluster knows it.
    fn requested_plugin(&self, _node: usize) -> Option<String> {
        None
    }

    /// Waits until `until_ns` or until a node produces output, and returns the current time.
    fn wait(&mut self, until_ns: u64) -> u64;

    /// Notifies a node that a sync has completed, so the writes that it covers are durable.
    fn synced(&mut self, _node: usize, _now_ns: u64, _call: u64) {}

    /// Starts the timers of a plugin that still waits for its first message.
    fn start_timers(&mut self, _node: usize, _now_ns: u64) {}

    /// Selects the plugin for a node's next start: the upgrade, or the one that it began with.
    fn choose_version(&mut self, _node: usize, _is_upgraded: bool) {}

    /// A node's disk, if it is simulated.
    fn disk(&mut self, _node: usize) -> Option<&mut SimulatedDisk> {
        None
    }

    /// A node's state as JSON, or `None` if the node is down or exposes no state.
    fn inspect(&mut self, _node: usize, _now_ns: u64) -> Option<String> {
        None
    }

    /// Describes the values in a node's state that a swap cannot keep. The node must not run afterwards.
    fn state_warnings(&mut self, _node: usize) -> Vec<String> {
        Vec::new()
    }

    /// The servers through which the nodes talk, if they do not use the simulated network.
    fn broker(&mut self) -> Option<&mut dyn Broker> {
        None
    }

    /// The network stacks, files and client programs of the nodes, if they are simulated programs.
    fn machines(&mut self) -> Option<&mut dyn Machines> {
        None
    }

    /// The latest reply that a node dropped since its last start, if it is a simulated plugin.
    fn dropped_reply(&mut self, _node: usize) -> Option<DroppedReply> {
        None
    }

    /// The number of a plugin's replies that the host has dropped for being late.
    fn late_replies(&mut self, _node: usize) -> u64 {
        0
    }

    /// The `msg_id` of each call of a plugin that timed out in the latest [`Cluster::fire`].
    fn timed_out_calls(&mut self, _node: usize) -> &[u64] {
        &[]
    }

    /// How long a node has asked to sleep, if its next alarm is `delay_ns` away. It is `None` if that is
    /// unknown, or if the alarm may end a delay that the simulator imposed.
    fn requested_sleep_ns(&mut self, _node: usize, delay_ns: u64) -> Option<u64> {
        Some(delay_ns)
    }

    /// The code locations at which a node's tasks are blocked on each other, if known. Each has a
    /// description, such as "2 goroutines wait for a lock", and its stack frames, innermost first.
    fn blocked_tasks(&mut self, _node: usize) -> Vec<(String, Vec<String>)> {
        Vec::new()
    }

    /// Summarizes a node's output since its last start.
    fn written(&mut self, node: usize) -> Written;

    /// Closes a node's stdin, and waits briefly for it to flush buffered output. Plugins have no such buffer.
    fn end_input(&mut self, _node: usize) {}

    /// Stops all nodes and returns their logs.
    fn stop(&mut self) -> Vec<Log>;
}

/// Real servers that carry the messages of a cluster, such as NATS. Each server is named by the nodes that
/// connect to it.
pub trait Broker {
    /// Whether the event loop only observes the messages between nodes, and does not deliver them.
    fn carries_messages(&self) -> bool {
        true
    }

    /// Cuts these links between servers, or restores all links.
    fn cut(&mut self, links: Option<&Links>);

    /// Kills the servers of these nodes.
    fn kill_servers(&mut self, nodes: &[usize]);

    /// Starts all servers that were killed, except those of these nodes.
    fn restart_servers(&mut self, but: &[usize]);

    /// Pauses the servers of these nodes.
    fn pause_servers(&mut self, nodes: &[usize]);

    /// Resumes all servers, except those of these nodes.
    fn resume_servers(&mut self, but: &[usize]);

    /// Waits until the servers work again, after all faults have ended.
    fn settle(&mut self);
}

impl dyn Cluster + '_ {
    /// The broker, if it carries the messages between nodes.
    pub(super) fn carrier(&mut self) -> Option<&mut dyn Broker> {
        self.broker().filter(|broker| broker.carries_messages())
    }

    /// Applies `act` to the broker, if there is one.
    pub(super) fn on_broker(&mut self, act: impl FnOnce(&mut dyn Broker)) {
        if let Some(broker) = self.broker() {
            act(broker);
        }
    }
}

/// A message to be handed to a node.
#[derive(Clone, Copy, Debug)]
pub struct Delivery<'a> {
    /// The message's ID in the journal.
    pub id: u32,
    /// The sender.
    pub src: &'a str,
    /// The receiver.
    pub dest: &'a str,
    /// The body.
    pub body: &'a str,
}
