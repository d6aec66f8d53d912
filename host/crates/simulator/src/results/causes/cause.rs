//! A cause of a failure as a value, and the remedy that follows from it.

use glomers_checker::checker::Anomaly;

use crate::results::Results;

/// Something that a run shows about the reason for its failure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cause {
    /// What was seen.
    pub kind: CauseKind,
    /// A sentence about it, and then the evidence. Empty if the reason for the failure says it all.
    pub lines: Vec<String>,
    /// Advice that needs the last line as its context.
    advice: Option<String>,
}

/// The kinds of [`Cause`]. An earlier one can be the reason for a later one, so it supplies the remedy.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CauseKind {
    /// A node has no handler for this type of message.
    Unhandled(String),
    /// A message exceeded the buffer of Go's scanner.
    LongLine,
    /// A node crashed, and its stack is known.
    Crash,
    /// No request of this type got a reply.
    NeverAnswered(String),
    /// Calls wait for each other.
    Cycle,
    /// A `write` was based on a stale read.
    Overwrite,
    /// IDs were rounded to a float.
    RoundedIds,
    /// A crash lost a write that had not been synced when the node replied.
    LostSync,
    /// A request was acknowledged after its `cas` had failed.
    FailedCas,
    /// A `write` lowered a count.
    LoweredCount,
    /// A node did not recover from a dropped call.
    DroppedCall,
    /// A handler replies only on some paths.
    SkippedReply,
    /// A reply could not be understood.
    MalformedReply,
    /// An exception ended a task or a handler.
    Uncaught,
    /// The network dropped every message that carried a value.
    Dropped,
    /// A language runtime warned of a mistake.
    RuntimeWarning,
    /// No read returned anything.
    EmptyReads {
        /// Whether the nodes also sent each other nothing.
        is_silent: bool,
    },
    /// A call to a service keeps failing.
    FailingCall {
        /// Whether its key does not exist.
        is_key_missing: bool,
    },
    /// A request never got a reply.
    NoReply,
    /// The nodes sent each other nothing.
    Silence,
    /// A restart erased a node's memory.
    Restart,
    /// A node repeated an ID or an offset after a restart.
    RepeatedAfterRestart,
    /// A node repeated an ID without a restart.
    RepeatedId,
    /// A number came back as a string.
    ChangedType,
    /// A node lacks a value that it acknowledged.
    NotStored,
    /// A value did not go beyond its first receivers.
    NotForwarded,
    /// A counter is too high.
    Surplus,
    /// A counter is too low.
    Deficit {
        /// Whether its service lacks additions too.
        is_in_store: bool,
    },
    /// The nodes end with different counts.
    Divergence {
        /// Whether the network lost messages.
        has_losses: bool,
    },
    /// A node relied on a stale read.
    StaleRead,
    /// Replies keep arriving after their calls' timeouts.
    LateReplies,
    /// The nodes logged an exception, or one error again and again.
    LoggedError,
    /// The nodes never returned each other's writes.
    Unreplicated,
    /// A fact without a remedy of its own.
    Observation,
}

const OWN_OFFSET: &str = "give each message of a key its own offset; with several nodes, let one assign them, or reserve each with `cas`";

impl Results {
    /// The remedy of the deepest cause. If no cause is known, it is the rule that the failure breaks.
    pub fn remedy(&self) -> Option<String> {
        let anomaly = self.gravest().or(self.unjudged.first()).map_or(Anomaly::NothingJudged, |it| it.kind);
        match self.causes.first().filter(|cause| cause.kind != CauseKind::Observation) {
            Some(cause) => cause.remedy(anomaly),
            None => broken_rule(anomaly, self).map(str::to_owned),
        }
    }
}

impl Cause {
    pub(crate) fn new(kind: CauseKind, text: String) -> Cause {
        Cause { kind, lines: vec![text], advice: None }
    }

    pub(crate) fn evident(kind: CauseKind) -> Cause {
        Cause { kind, lines: Vec::new(), advice: None }
    }

    pub(crate) fn observation(text: String) -> Cause {
        Cause::new(CauseKind::Observation, text)
    }

    pub(super) fn with_evidence(mut self, lines: impl IntoIterator<Item = String>) -> Cause {
        self.lines.extend(lines);
        self
    }

    pub(super) fn advising(self, advice: &str) -> Cause {
        Cause { advice: Some(advice.to_owned()), ..self }
    }

    /// The lines with their advice, as a finding stores them.
    pub fn details(&self) -> Vec<String> {
        let mut lines = self.lines.clone();
        if let Some((last, advice)) = lines.last_mut().zip(self.advice.as_ref()) {
            *last += &format!("; {advice}");
        }
        lines
    }

    /// What to do about this cause of `anomaly`. `None` if the cause does not tell.
    pub fn remedy(&self, anomaly: Anomaly) -> Option<String> {
        use CauseKind::*;
        let remedy = match &self.kind {
            Unhandled(kind) => return Some(format!("register a handler for `{kind}`")),
            NeverAnswered(kind) => {
                return Some(format!("send a reply on every path of the `{kind}` handler"));
            }
            LongLine | FailedCas | LoweredCount | DroppedCall | SkippedReply => return self.advice.clone(),
            Crash | Uncaught => "correct the code at the first line of that stack, or catch the error there",
            Cycle => {
                "release every lock before you call another node, and reply on every path of the handler"
            }
            Overwrite => "update the key with `cas` instead of `write`; if `cas` fails, read again and retry",
            RoundedIds => "send the IDs as strings",
            LostSync => "wait for the disk's sync before you reply",
            MalformedReply => "reply with the type and the fields that the request expects",
            Dropped => "send each value again until its receiver acknowledges it",
            RuntimeWarning => "correct the mistake that this warning names",
            EmptyReads { is_silent: true } => {
                "store each value, send it to the other nodes, and return all stored values in `read`"
            }
            EmptyReads { is_silent: false } => "store each value, and return all stored values in `read`",
            FailingCall { is_key_missing: true } => {
                "treat error 20 as an empty value, and create the key with `create_if_not_exists`"
            }
            NoReply => "reply on every path of that handler",
            Silence if anomaly == Anomaly::LostElement => "send each new value to the other nodes",
            Silence => "share each update with the other nodes, by messages or through a service",
            Restart => {
                "if the test passes with `--nemesis none`, keep each update on disk or in a service, and load it at the start"
            }
            RepeatedAfterRestart if anomaly == Anomaly::DuplicateId => {
                "add a part to each ID that differs after a restart, or keep the counter on disk"
            }
            RepeatedAfterRestart => "keep each key's log on disk or in a service",
            RepeatedId => "give each ID a counter, and increment and read it in one step",
            ChangedType => "return each value with the type that it came with",
            NotStored => {
                "store each value before you acknowledge it, and never remove or replace stored values"
            }
            NotForwarded => "forward each new value without a long delay, also if it came from another node",
            Surplus => "apply each addition once, even if a call or a message is repeated",
            Deficit { is_in_store: true } => {
                "add each request's `delta` in one atomic step, such as a `cas` that you retry until it succeeds"
            }
            Deficit { is_in_store: false } => {
                "add each request's `delta` to a separate count for its node, and let `read` sum the counts of all nodes"
            }
            Divergence { has_losses: true } => {
                "send each node's count to the others again and again, and let `read` sum the counts of all nodes"
            }
            Divergence { has_losses: false } => "let `read` include the additions of every node",
            StaleRead => "write a new value to seq-kv before a read that must be current, or use lin-kv",
            LateReplies => "give those calls a timeout that is longer than their round trip",
            LoggedError => "look at the code that logs this error",
            Unreplicated => {
                "send the writes of each transaction to the other nodes, and apply them there under the same keys"
            }
            FailingCall { is_key_missing: false } | Observation => return None,
        };
        Some(remedy.to_owned())
    }
}

/// The rule that an anomaly of these results breaks, for the kinds that have only one.
fn broken_rule(anomaly: Anomaly, results: &Results) -> Option<&'static str> {
    let has_shared_offset = results.violations.iter().any(|it| it.kind == Anomaly::InconsistentOffsets);
    // Queues and registers can lose a write too.
    let is_log = results.stats.by_f.contains_key("poll");
    Some(match anomaly {
        Anomaly::DuplicateId => "make each ID from the node's name and a counter, as in `n1-42`",
        Anomaly::G1b => "apply all writes of a transaction in one step, on every node",
        Anomaly::G0 | Anomaly::G1c => {
            "apply each transaction in one step, and order its writes in the same way on every node"
        }
        Anomaly::G1a | Anomaly::DirtyUpdate => {
            "let a request that fails with a definite error change nothing"
        }
        Anomaly::InconsistentOffsets | Anomaly::LostWrite if has_shared_offset => OWN_OFFSET,
        Anomaly::LostWrite | Anomaly::Unseen | Anomaly::PollSkip | Anomaly::IntPollSkip if is_log => {
            "keep every acknowledged message, and let `poll` return them from the requested offset without gaps"
        }
        Anomaly::NonmonotonicPoll | Anomaly::IntNonmonotonicPoll => {
            "let `poll` return messages in the order of their offsets, and none before the requested offset"
        }
        Anomaly::WrongEcho => "copy the request's `echo` field into the reply",
        _ => return None,
    })
}
