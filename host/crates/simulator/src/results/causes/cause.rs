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
    subject: Option<String>,
}

/// Defines each kind of cause with its remedy, so that none lacks a decision about it.
macro_rules! cause_kinds {
    ($($kind:ident $remedy:literal,)*) => {
        /// The kinds of [`Cause`], each with its remedy. An earlier one can be the reason for a later one.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum CauseKind { $(#[doc = concat!("Remedy: ", $remedy)] $kind,)* }

        const REMEDIES: &[&str] = &[$($remedy,)*];
    };
}

// A cause with an empty remedy has only its own advice, if any.
cause_kinds! {
    Unhandled "register a handler for that type of message",
    LongLine "",
    Crash "correct the code at the first line of that stack, or catch the error there",
    NeverAnswered "send a reply on every path of that handler",
    Cycle "release every lock before you call another node, and reply on every path of the handler",
    Overwrite "update the key with `cas` instead of `write`; if `cas` fails, read again and retry",
    RoundedIds "send the IDs as strings",
    LostSync "wait for the disk's sync before you reply",
    FailedCas "",
    LoweredCount "",
    DroppedCall "",
    SkippedReply "",
    MalformedReply "reply with the type and the fields that the request expects",
    Uncaught "correct the code at the first line of that stack, or catch the error there",
    Dropped "send each value again until its receiver acknowledges it",
    RuntimeWarning "correct the mistake that this warning names",
    ErrorInSilence "correct the logged error if it keeps the nodes from sending; otherwise make them share each update",
    EmptyReadsInSilence "store each value, send it to the other nodes, and return all stored values in `read`",
    EmptyReads "store each value, and return all stored values in `read`",
    MissingKey "treat error 20 as an empty value, and create the key with `create_if_not_exists`",
    FailingCall "",
    NoReply "reply on every path of that handler",
    UnsentValues "send each new value to the other nodes",
    Silence "share each update with the other nodes, by messages or through a service",
    Restart "if the test passes with `--nemesis none`, keep each update on disk or in a service, and load it at the start",
    IdAfterRestart "add a part to each ID that differs after a restart, or keep the counter on disk",
    OffsetAfterRestart "keep each key's log on disk or in a service",
    RepeatedId "give each ID a counter, and increment and read it in one step",
    ChangedType "return each value with the type that it came with",
    NotStored "store each value before you acknowledge it, and never remove or replace stored values",
    NotForwarded "forward each new value without a long delay, also if it came from another node",
    Surplus "apply each addition once, even if a call or a message is repeated",
    StoredDeficit "add each request's `delta` in one atomic step, such as a `cas` that you retry until it succeeds",
    Deficit "add each request's `delta` to a separate count for its node, and let `read` sum the counts of all nodes",
    DivergenceAfterLoss "send each node's count to the others again and again, and let `read` sum the counts of all nodes",
    Divergence "let `read` include the additions of every node",
    StaleRead "write a new value to seq-kv before a read that must be current, or use lin-kv",
    LateReplies "give those calls a timeout that is longer than their round trip",
    LoggedError "look at the code that logs this error",
    Unreplicated "send the writes of each transaction to the other nodes, and apply them there under the same keys",
    Observation "",
}

const OWN_OFFSET: &str = "give each message of a key its own offset; with several nodes, let one assign them, or reserve each with `cas`";

impl Results {
    /// The remedy of the deepest cause. If no cause is known, it is the rule that the failure breaks.
    pub fn remedy(&self) -> Option<String> {
        match self.causes.first().filter(|cause| cause.kind != CauseKind::Observation) {
            Some(cause) => cause.remedy(),
            None => broken_rule(self.gravest().or(self.unjudged.first())?.kind, self).map(str::to_owned),
        }
    }
}

impl Cause {
    pub(crate) fn new(kind: CauseKind, text: String) -> Cause {
        Cause::evident(kind).with_evidence([text])
    }

    pub(crate) fn evident(kind: CauseKind) -> Cause {
        Cause { kind, lines: Vec::new(), advice: None, subject: None }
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

    /// Names the type of message that the remedy is about.
    pub(crate) fn about(self, kind: &str) -> Cause {
        Cause { subject: Some(kind.to_owned()), ..self }
    }

    /// What to do about this cause. `None` if it does not tell.
    pub fn remedy(&self) -> Option<String> {
        match (self.kind, &self.subject, REMEDIES[self.kind as usize]) {
            (CauseKind::Unhandled, Some(kind), _) => Some(format!("register a handler for `{kind}`")),
            (CauseKind::NeverAnswered, Some(kind), _) => {
                Some(format!("send a reply on every path of the `{kind}` handler"))
            }
            (.., "") => self.advice.clone(),
            (.., remedy) => Some(remedy.to_owned()),
        }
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
