//! The list of all problems that a finding can report: violations, and conditions that prevent a verdict. A finding
//! identifies its problem with an [`Anomaly`]. Programs should compare anomalies, because a finding's text is only for
//! people.
//!
//! The names come from Elle, Jepsen and Maelstrom where those tools have one. The names appear in `results.json`, so
//! they must not change.

use std::fmt;

use serde::{Serialize, Serializer};

macro_rules! anomalies {
    ($($(#[$doc:meta])* $variant:ident $name:literal $title:literal,)*) => {
        /// The kind of problem that a finding reports.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[repr(u8)]
        pub enum Anomaly {
            $($(#[$doc])* $variant,)*
        }

        impl Anomaly {
            /// Every anomaly.
            pub const ALL: &[Anomaly] = &[$(Anomaly::$variant),*];

            /// The machine-readable name, such as `G1a`.
            pub fn name(self) -> &'static str {
                match self { $(Anomaly::$variant => $name,)* }
            }

            /// The human-readable name, such as `Aborted read`.
            pub fn title(self) -> &'static str {
                match self { $(Anomaly::$variant => $title,)* }
            }
        }
    };
}

anomalies! {
    // Transaction anomalies, named as in Elle. Each class of dependency cycle has three variants: with data
    // dependencies only, with process edges, and with real-time edges.

    /// A cycle of write dependencies.
    G0 "G0" "Write cycle",
    /// G0 with at least one process edge.
    G0Process "G0-process" "Write cycle within a session",
    /// G0 with at least one real-time edge.
    G0Realtime "G0-realtime" "Write cycle in real time",
    /// A read of a value that a failed transaction wrote.
    G1a "G1a" "Aborted read",
    /// A read of an intermediate value, which the writing transaction later overwrote.
    G1b "G1b" "Intermediate read",
    /// A cycle of write and read dependencies.
    G1c "G1c" "Circular information flow",
    /// G1c with at least one process edge.
    G1cProcess "G1c-process" "Circular information flow within a session",
    /// G1c with at least one real-time edge.
    G1cRealtime "G1c-realtime" "Circular information flow in real time",
    /// A cycle with exactly one anti-dependency.
    GSingleItem "G-single-item" "Read skew",
    /// G-single-item with at least one process edge.
    GSingleItemProcess "G-single-item-process" "Stale read within a session",
    /// G-single-item with at least one real-time edge.
    GSingleItemRealtime "G-single-item-realtime" "Stale read",
    /// A cycle with several anti-dependencies, none adjacent to another.
    GNonadjacentItem "G-nonadjacent-item" "Long fork",
    /// G-nonadjacent-item with at least one process edge.
    GNonadjacentItemProcess "G-nonadjacent-item-process" "Long fork within a session",
    /// G-nonadjacent-item with at least one real-time edge.
    GNonadjacentItemRealtime "G-nonadjacent-item-realtime" "Long fork in real time",
    /// A cycle with adjacent anti-dependencies.
    G2Item "G2-item" "Write skew",
    /// G2-item with at least one process edge.
    G2ItemProcess "G2-item-process" "Write skew within a session",
    /// G2-item with at least one real-time edge.
    G2ItemRealtime "G2-item-realtime" "Write skew in real time",

    // The same classes of cycles, for histories with predicate reads (reads that select keys by a condition). If a
    // predicate read did not observe a later write, an anti-dependency leads from the read to that write.

    /// A cycle with exactly one anti-dependency, from either a predicate read or an item read.
    GSingle "G-single" "Read skew by a predicate",
    /// G-single with at least one process edge.
    GSingleProcess "G-single-process" "Stale read by a predicate within a session",
    /// G-single with at least one real-time edge.
    GSingleRealtime "G-single-realtime" "Stale read by a predicate",
    /// A cycle with several nonadjacent anti-dependencies, which may come from predicate reads.
    GNonadjacent "G-nonadjacent" "Long fork seen by a predicate",
    /// G-nonadjacent with at least one process edge.
    GNonadjacentProcess "G-nonadjacent-process" "Long fork seen by a predicate within a session",
    /// G-nonadjacent with at least one real-time edge.
    GNonadjacentRealtime "G-nonadjacent-realtime" "Long fork seen by a predicate in real time",
    /// A cycle with adjacent anti-dependencies, which may come from predicate reads.
    G2 "G2" "Phantom",
    /// G2 with at least one process edge.
    G2Process "G2-process" "Phantom within a session",
    /// G2 with at least one real-time edge.
    G2Realtime "G2-realtime" "Phantom in real time",

    // Transaction anomalies that are not cycles.

    /// A predicate read omitted a key, although every version of that key satisfies the predicate.
    PredicateReadMiss "predicate-read-miss" "Predicate missed a key",
    /// A read that contradicts an earlier read or write in the same transaction.
    Internal "internal" "Internal inconsistency",
    /// Two reads of the same key returned lists, and neither list is a prefix of the other.
    IncompatibleOrder "incompatible-order" "Incompatible order",
    /// A transaction read a value that the same transaction writes only later.
    FutureRead "future-read" "Future read",
    /// A committed write was applied on top of a failed transaction's write.
    DirtyUpdate "dirty-update" "Dirty update",
    /// Two transactions read the same version of a key, and both overwrote that version.
    LostUpdate "lost-update" "Lost update",
    /// A single read contains the same element twice.
    DuplicateElements "duplicate-elements" "Duplicate elements",
    /// A read of a value that no client tried to write. Elle has no such anomaly, and gives no verdict in this case.
    UnwrittenRead "unwritten-read" "Read of an unwritten value",
    /// The inferred order of a key's versions is cyclic.
    CyclicVersions "cyclic-versions" "Cyclic versions",

    // Cycles that are known to exist, although the search found no specific cycle. Each anomaly is named after the
    // consistency model that the cycle violates.

    /// The write dependencies contain a cycle, but the search found no specific cycle.
    Pl1CycleExists "PL-1-cycle-exists" "Dependency cycle",
    /// The write and read dependencies contain a cycle, but the search found no specific cycle.
    Pl2CycleExists "PL-2-cycle-exists" "Dependency cycle",
    /// A cycle without adjacent anti-dependencies exists, but the search found no specific cycle.
    PlSiCycleExists "PL-SI-cycle-exists" "Dependency cycle",
    /// The data dependencies contain a cycle, but the search found no specific cycle.
    Pl3CycleExists "PL-3-cycle-exists" "Dependency cycle",
    /// Like PL-1-cycle-exists, with process edges.
    StrongSessionPl1CycleExists "strong-session-PL-1-cycle-exists" "Dependency cycle",
    /// Like PL-2-cycle-exists, with process edges.
    StrongSessionPl2CycleExists "strong-session-PL-2-cycle-exists" "Dependency cycle",
    /// Like PL-SI-cycle-exists, with process edges.
    StrongSessionSiCycleExists "strong-session-snapshot-isolation-cycle-exists" "Dependency cycle",
    /// Like PL-3-cycle-exists, with process edges.
    StrongSessionSerializableCycleExists "strong-session-serializable-cycle-exists" "Dependency cycle",
    /// Like PL-1-cycle-exists, with real-time edges.
    StrongPl1CycleExists "strong-PL-1-cycle-exists" "Dependency cycle",
    /// Like PL-2-cycle-exists, with real-time edges.
    StrongPl2CycleExists "strong-PL-2-cycle-exists" "Dependency cycle",
    /// Like PL-SI-cycle-exists, with real-time edges.
    StrongSiCycleExists "strong-snapshot-isolation-cycle-exists" "Dependency cycle",
    /// Like PL-3-cycle-exists, with real-time edges.
    PlSsCycleExists "PL-SS-cycle-exists" "Dependency cycle",

    // Conditions that make the verdict on a transactional history unknown.

    /// No dependency at all could be inferred, so the history proves nothing.
    EmptyTransactionGraph "empty-transaction-graph" "No dependencies",
    /// The search for a class of cycles reached its step limit before it finished.
    CycleSearchTimeout "cycle-search-timeout" "Search limit reached",

    // Replicated log (Kafka) anomalies, named as in Jepsen. The prefix `int-` marks an anomaly within a single
    // operation.

    /// A transaction polled a message that the same transaction sent, before it committed.
    PrecommittedRead "precommitted-read" "Read before commit",
    /// A write was lost. In a log, no poll returned the message, although some poll returned a later one. In a queue or
    /// a register, an acknowledged write is missing at the end of the history.
    LostWrite "lost-write" "Lost write",
    /// The same message appears at several offsets.
    Duplicate "duplicate" "Duplicate message",
    /// Different messages appear at the same offset.
    InconsistentOffsets "inconsistent-offsets" "Inconsistent offset",
    /// A client skipped messages between two consecutive polls.
    PollSkip "poll-skip" "Skipped messages",
    /// A client's poll started at or before the last offset that its previous poll returned.
    NonmonotonicPoll "nonmonotonic-poll" "Nonmonotonic poll",
    /// A client's later message got a lower offset than its earlier message.
    NonmonotonicSend "nonmonotonic-send" "Messages out of order",
    /// A single poll skipped messages.
    IntPollSkip "int-poll-skip" "Skipped messages in one poll",
    /// Within a single poll, the offsets decreased or repeated.
    IntNonmonotonicPoll "int-nonmonotonic-poll" "Nonmonotonic offsets in one poll",
    /// Other clients' messages were stored between the messages of one transaction. This is allowed.
    IntSendSkip "int-send-skip" "Interleaved messages",
    /// The messages of one transaction were stored in a different order than they were sent.
    IntNonmonotonicSend "int-nonmonotonic-send" "Messages of one transaction out of order",
    /// Acknowledged messages that no poll had returned by the end of the history.
    Unseen "unseen" "Unseen messages",
    /// A committed offset moved backwards, or has a value that no client could have committed.
    ImpossibleCommit "impossible-commit" "Impossible committed offset",

    // Anomalies of sets, counters, unique IDs, echo requests and registers.

    /// An element that was known to exist is missing from the latest reads.
    LostElement "lost-element" "Lost element",
    /// An element was read before any client tried to add it.
    PrematureRead "premature-read" "Element read before it was added",
    /// A final read of a counter returned a value that is not a possible sum of the additions.
    ImpossibleSum "impossible-sum" "Impossible counter value",
    /// A client read a lower counter value than in its previous read, although nothing was subtracted.
    NonmonotonicRead "nonmonotonic-read" "Counter decreased",
    /// The same ID was generated twice.
    DuplicateId "duplicate-id" "Duplicate ID",
    /// The reply to an echo request does not contain the request's payload.
    WrongEcho "wrong-echo" "Wrong echo",
    /// An echo request got an error.
    RefusedEcho "refused-echo" "Echo failed",
    /// An echo request timed out.
    UnansweredEcho "unanswered-echo" "Echo timed out",
    /// No valid sequential order of the operations on an object, such as a register, explains their results.
    NotLinearizable "not-linearizable" "Not linearizable",
    /// A workload-specific rule was violated.
    BrokenRule "broken-rule" "Workload rule violated",
    /// A read of a set omits an element that was known to exist before the read began.
    StaleRead "stale-read" "Stale read of a set",
    /// A client's later write was visible and its earlier one was not.
    NonmonotonicWrite "nonmonotonic-write" "Client's writes out of order",

    // Bank anomalies, named as in Jepsen.

    /// The balances in a read of all accounts do not add up to the expected total.
    WrongTotal "wrong-total" "Wrong total balance",
    /// An account has a negative balance.
    NegativeBalance "negative-value" "Negative balance",
    /// A read shows an account that should not exist.
    UnknownAccount "unexpected-key" "Unknown account",
    /// A read shows an account without a balance.
    MissingBalance "nil-balance" "Account without a balance",

    // Availability problems.

    /// Fewer requests succeeded than the availability requirement demands.
    NotAvailable "not-available" "Availability too low",
    /// All operations of some kind failed or had unknown outcomes.
    NoSuccess "no-success" "No successful operation",
    /// A node replied to some operations with an error.
    ErrorReply "error-reply" "Error replies",
    /// Some operations timed out, and timeouts were the only errors.
    NetTimeout "net-timeout" "Timeouts",
    /// A client could not interpret a reply.
    UnhandledException "unhandled-exception" "Exception",

    // Conditions that make the verdict of other checkers unknown.

    /// The history contains no operations that could confirm or refute the property.
    NothingJudged "nothing-judged" "Nothing to check",
    /// The history begins in the middle of a run.
    CutHistory "cut-history" "Truncated history",
    /// The records' indices or timestamps contradict their order in the history.
    DisorderedHistory "disordered-history" "Uncertain operation order",
    /// Reaching a verdict would exceed the checker's resource limits.
    Undecided "undecided" "Search limit reached",
    /// An operation does not belong to this workload, or its value has the wrong shape.
    MalformedOperation "malformed-operation" "Malformed operation",
    /// The same value was written twice, so a read of that value cannot be attributed to one write.
    AmbiguousWrite "ambiguous-write" "Ambiguous write",
    /// A read returned a value whose write never completed.
    UnfinishedWrite "unfinished-write" "Unfinished write",
    /// The generated IDs cannot be ordered, for example because they mix numbers and strings.
    IncomparableIds "incomparable-ids" "Incomparable IDs",
    /// Polls listed a key, but never returned a message for that key.
    EmptyKey "empty-key" "Key without messages",
    /// A message has a negative offset.
    NegativeOffset "negative-offset" "Negative offset",

    /// The workload itself failed, so the run says nothing about the system under test.
    WorkloadFailed "workload-failed" "Workload failed",
    /// A program exceeded a limit of the simulator, or used a feature that the simulator lacks, so the run has no
    /// verdict.
    Unsupported "unsupported" "The simulator cannot run this program",

    // Node lifecycle problems: failed startups, crashes and failed plugin swaps.

    /// A node did not reply to its initialization requests.
    StartUnanswered "start-unanswered" "Startup failed: no reply",
    /// A node sent an invalid reply to its initialization requests.
    StartWrong "start-wrong" "Startup failed: invalid reply",
    /// A node replied to its initialization requests with an error.
    StartRefused "start-refused" "Startup failed: error reply",
    /// A node died before it was ready.
    StartDied "start-died" "Startup failed: node died",
    /// A node died without being killed by the test.
    NodeDied "node-died" "Crash",
    /// A node's plugin could not be swapped for the new version.
    SwapRefused "swap-refused" "Swap refused",

    // Problems with the internal state of nodes.

    /// An assertion in a plugin failed.
    BrokenAssertion "broken-assertion" "Assertion failed",
    /// Inspecting a plugin's state changed the plugin's behaviour.
    UnstableInspection "unstable-inspection" "Inspection changes the run",
    /// An invariant over the states of all nodes was violated.
    BrokenInvariant "broken-invariant" "Invariant violated",
    /// An invariant over the states of all nodes could not be evaluated.
    UndecidedInvariant "undecided-invariant" "Invariant cannot be evaluated",

    // Protocol violations by nodes. The run continues after these violations.

    /// A node printed a line that is not a valid message.
    NotAMessage "not-a-message" "Output that is not a message",
    /// A line of a node's output is not UTF-8.
    NotUtf8 "not-utf-8" "Output that is not UTF-8",
    /// A message names a sender that does not exist.
    UnknownSource "unknown-source" "Unknown sender",
    /// A node sent a message with another participant's name as the sender.
    FalseSource "false-source" "Forged sender",
    /// A message is addressed to a node or client that does not exist.
    UnknownDestination "unknown-destination" "Unknown destination",
    /// A message is addressed to a node that had not started yet.
    TooEarly "too-early" "Message to a node that has not started",
    /// A message is addressed to a client that had already closed.
    TooLate "too-late" "Message to a closed client",
    /// A reply arrived after the client had stopped waiting for it.
    Late "late" "Late reply",
    /// A message to a client is not a reply to any of that client's pending requests.
    AnswersNothing "answers-nothing" "Unexpected reply",
    /// A service received a request that it could not interpret.
    BadRequest "bad-request" "Bad request to a service",
    /// A request to a service needs a reply, but has no `msg_id`.
    NamelessRequest "nameless-request" "Request without msg_id",
    /// A node produced an excessive amount of output, or nodes exchanged messages in an endless loop.
    Flood "flood" "Too much output",
    /// A node did not read its input.
    Deaf "deaf" "Node does not read its input",
    /// A node did not become ready after a restart.
    NotRestarted "not-restarted" "Node did not restart",
    /// A node left all its requests unanswered until the end of the run.
    Mute "mute" "Unresponsive node",

    // Liveness violations, checked after all faults have ended.

    /// A node did not complete a request within the recovery time.
    NoProgress "no-progress" "No progress",
    /// Nodes still returned different values at the end of the recovery time.
    NotConverged "not-converged" "Replicas do not converge",
}

impl Anomaly {
    /// Whether detecting this anomaly relies on the real-time order of operations, or on the order of one client's
    /// operations.
    pub fn needs_real_time(self) -> bool {
        let name = self.name();
        let is_of_order = ["-process", "-realtime"].iter().any(|end| name.ends_with(end));
        let is_strong = name.starts_with("strong-") || self == Anomaly::PlSsCycleExists;
        let is_of_sessions = matches!(
            self,
            Anomaly::PollSkip
                | Anomaly::NonmonotonicPoll
                | Anomaly::NonmonotonicSend
                | Anomaly::NonmonotonicRead
                | Anomaly::NonmonotonicWrite
        );
        let is_of_time = matches!(self, Anomaly::NotLinearizable | Anomaly::StaleRead | Anomaly::LostElement);
        is_of_order || is_strong || is_of_sessions || is_of_time
    }

    /// Whether a write that is missing from the history could explain this anomaly.
    pub fn needs_all_writes(self) -> bool {
        use Anomaly::*;
        matches!(self, NotLinearizable | UnwrittenRead | ImpossibleSum | ImpossibleCommit | BrokenRule)
    }

    /// Whether this anomaly reports failed or timed-out operations rather than a wrong result. A search for the cause
    /// of a wrong result must not treat such an anomaly as a reproduction of that result.
    pub fn is_mere_unavailability(self) -> bool {
        use Anomaly::*;
        matches!(
            self,
            NotAvailable
                | NoSuccess
                | NothingJudged
                | EmptyTransactionGraph
                | ErrorReply
                | NetTimeout
                | RefusedEcho
                | UnansweredEcho
        )
    }
}

impl fmt::Display for Anomaly {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl Serialize for Anomaly {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_two_anomalies_share_a_name() {
        let mut names: Vec<_> = Anomaly::ALL.iter().map(|anomaly| anomaly.name()).collect();
        names.sort_unstable();
        assert!(names.windows(2).all(|pair| pair[0] != pair[1]), "{names:?}");
    }
}
