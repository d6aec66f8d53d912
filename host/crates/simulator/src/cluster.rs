//! The nodes of a cluster, whatever they are made of: plugins in this process and in virtual time, or processes on
//! pipes and in real time. The run loop is the same for both.

use std::fmt;

use glomers_protocol::interface::{DroppedReply, Origin, TrapCause};

use super::disks::SimulatedDisk;
use super::inspection::assertions::Said;
use super::log::Log;
use super::machines::Machines;
use super::nemesis::Skew;
use super::network::Links;
use super::offence;

/// Something that came out of a node.
#[derive(Debug)]
pub enum Output<'a> {
    /// A message.
    Message {
        /// Whom the node says it is from.
        src: &'a str,
        /// To whom.
        dest: &'a str,
        /// Its body, an object.
        body: &'a str,
    },
    /// The node is dead.
    Death(Death),
    /// The node did something that it should not, and lives.
    Offence {
        /// What kind of thing.
        kind: offence::Kind,
        /// What, in words.
        text: String,
        /// The beginning of what it wrote.
        quote: Option<String>,
    },
    /// The node's plugin was swapped, with what is to be said about that, or was not, with the reason.
    Swap(Result<String, String>),
    /// The node wants what it has written to last; [`Cluster::synced`] tells it when that is so.
    Sync(u64),
    /// What the node's plugin says of an assertion.
    Assertion(Said),
}

/// A problem with a swap that the node survived. [`Output`] is released, and cannot gain a variant.
#[derive(Debug)]
#[non_exhaustive]
pub enum SwapIncident {
    /// The swap was done, but the host cannot confirm that all of the state arrived.
    Unverified(String),
    /// The new version crashed, and the previous one took over again.
    RolledBack(Death, Option<TrapCause>),
    /// The new version crashed, and keeps serving because there is no safe way back.
    Degraded(Death, Option<TrapCause>),
    /// The new version crashed, and the node was killed, or the run ended, before it could roll back.
    Stopped(Death, Option<TrapCause>),
    /// A degraded node has crashed so often that the run should end. The fields describe its first crash.
    KeepsCrashing(Death, Option<TrapCause>),
}

/// How a node died.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Death {
    /// The reason in one line: the node's own words, if it had any.
    pub reason: String,
    /// The author's own functions, innermost first (`at FUNCTION`), or the last lines a process wrote.
    pub details: Vec<String>,
}

/// What a node has written since it was started, as far as it is kept.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Written {
    /// What came through its standard output; none if it is a plugin, whose messages do not go through a pipe.
    pub pipe: Option<Pipe>,
    /// The last lines of its standard output and error, or of its log; one without a line break is marked.
    pub tail: Vec<String>,
}

impl Written {
    /// The lines of the tail that came from one stream, without the stream's label.
    pub(super) fn lines_from(&self, stream: Origin) -> impl DoubleEndedIterator<Item = &str> {
        self.tail.iter().filter_map(move |line| line.strip_prefix(stream.name())?.strip_prefix(": "))
    }
}

/// What came through a node's standard output.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pipe {
    /// How many bytes.
    pub bytes: u64,
    /// How it ends, if that is not with a line break.
    pub partial: Option<Partial>,
    /// The first line that is no message, and why it is none.
    pub junk: Option<(String, String)>,
}

/// The beginning of a line that has not been ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Partial {
    /// How many bytes there are.
    pub bytes: usize,
    /// The first of them, as text.
    pub begin: String,
}

/// How much there is, and what may have been meant to end it.
impl fmt::Display for Partial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes without a newline", self.bytes)?;
        let is_spelt = self.begin.trim_end().ends_with(r"\n");
        if is_spelt { write!(f, r" (the `\n` at the end is a backslash and an n)") } else { Ok(()) }
    }
}

/// Nodes, named by their index.
pub trait Cluster {
    /// Starts a node, which then waits for `init`. A node that was killed begins anew.
    fn start(&mut self, node: usize, now_ns: u64);

    /// Ends a node at once.
    fn kill(&mut self, node: usize);

    /// Stops a node from running, or lets it go on. The run loop holds back what is for it meanwhile.
    fn pause(&mut self, node: usize, paused: bool);

    /// Makes a node's clocks wrong, or right again. Nothing happens if they are so already.
    fn skew(&mut self, node: usize, skew: Option<Skew>, now_ns: u64);

    /// Swaps a node's plugin for its successor, now or as soon as it can be; [`Output::Swap`] tells of it. A node that is killed
    /// starts with what it ran last. `again` swaps a successor for another instance of it.
    fn swap(&mut self, node: usize, again: bool, now_ns: u64);

    /// Swaps a node that runs the successor for its first plugin.
    fn swap_back(&mut self, _node: usize, _now_ns: u64) {}

    /// Hands a message to a node. `id` is the message's number in the journal.
    fn deliver(&mut self, node: usize, now_ns: u64, message: Delivery<'_>);

    /// Announces that two messages are waiting for a node. It may leave the next one unread until the one after has arrived.
    fn expect_more(&mut self, _node: usize) {}

    /// Lets a node do what it wanted to be woken for.
    fn fire(&mut self, node: usize, now_ns: u64);

    /// When a node wants to be woken.
    fn next_alarm_ns(&mut self, node: usize) -> Option<u64>;

    /// False if [`Cluster::drain`] would hand over nothing. The event loop asks this twice for each event.
    fn may_have_output(&self) -> bool {
        true
    }

    /// Hands over what has come out of nodes, in order, with the node's index.
    fn drain(&mut self, take: &mut dyn FnMut(usize, Output<'_>));

    /// Takes the incidents of swaps since the last [`Cluster::drain`], with their nodes.
    fn take_swap_incidents(&mut self) -> Vec<(usize, SwapIncident)> {
        Vec::new()
    }

    /// Waits until a time, or until something comes out of a node before; returns what time it is then.
    fn wait(&mut self, until_ns: u64) -> u64;

    /// What a node had written before this call lasts.
    fn synced(&mut self, _node: usize, _now_ns: u64, _call: u64) {}

    /// Starts the timers of a plugin that still waits for its first message.
    fn start_timers(&mut self, _node: usize, _now_ns: u64) {}

    /// Selects the plugin for a node's next start: the upgrade, or the one that it began with.
    fn choose_version(&mut self, _node: usize, _is_upgraded: bool) {}

    /// A node's disk, if the bench has it.
    fn disk(&mut self, _node: usize) -> Option<&mut SimulatedDisk> {
        None
    }

    /// What a node shows of its state, as JSON; none if it is down, or shows nothing.
    fn inspect(&mut self, _node: usize, _now_ns: u64) -> Option<String> {
        None
    }

    /// The servers through which the nodes talk, if they do not use the simulated network.
    fn broker(&mut self) -> Option<&mut dyn Broker> {
        None
    }

    /// The network stacks, files and client programs of the nodes, if they are simulated programs.
    #[doc(hidden)]
    fn machines(&mut self) -> Option<&mut dyn Machines> {
        None
    }

    /// The cause of the trap that ended a node since its last start, if it is a simulated plugin.
    fn trap_cause(&self, _node: usize) -> Option<TrapCause> {
        None
    }

    /// The latest reply that a node dropped since its last start, if it is a simulated plugin.
    fn dropped_reply(&mut self, _node: usize) -> Option<DroppedReply> {
        None
    }

    /// How long a node has asked to sleep, if its next alarm is `delay_ns` away. It is `None` if that is unknown, or
    /// if the alarm may end a delay that the simulator imposed.
    fn requested_sleep_ns(&mut self, _node: usize, delay_ns: u64) -> Option<u64> {
        Some(delay_ns)
    }

    /// The places at which a node's tasks wait for each other, if they can be seen. Each has a clause, such as
    /// "2 goroutines wait for a lock", and its stack frames, innermost first.
    fn blocked_tasks(&mut self, _node: usize) -> Vec<(String, Vec<String>)> {
        Vec::new()
    }

    /// What a node has written.
    fn written(&mut self, node: usize) -> Written;

    /// Closes a node's input, and gives it a moment to write what it holds back. A plugin holds nothing back.
    fn end_input(&mut self, _node: usize) {}

    /// Ends all nodes and returns what each has logged.
    fn stop(&mut self) -> Vec<Log>;
}

/// Real servers that carry the messages of a cluster, such as NATS. Each server is named by the nodes that connect to it.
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
    /// Its number in the journal.
    pub id: u32,
    /// The sender.
    pub src: &'a str,
    /// The receiver.
    pub dest: &'a str,
    /// The body.
    pub body: &'a str,
}
