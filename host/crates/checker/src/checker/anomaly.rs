//! Everything that can be wrong with a run, and everything that can keep it from being judged, in one list. A finding
//! says here what it is about, and in words only for people: programs compare anomalies, never texts.
//!
//! The names are Elle's, Jepsen's and Maelstrom's where these have one. They are written to `results.json`, so a name
//! that is in use stays.

use std::fmt;

use serde::{Serialize, Serializer};

macro_rules! anomalies {
    ($($(#[$doc:meta])* $variant:ident $name:literal $title:literal,)*) => {
        /// What a finding is about. Two findings of one anomaly are instances of the same problem.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[repr(u8)]
        pub enum Anomaly {
            $($(#[$doc])* $variant,)*
        }

        impl Anomaly {
            /// Every anomaly.
            pub const ALL: &[Anomaly] = &[$(Anomaly::$variant),*];

            /// The name for programs.
            pub fn name(self) -> &'static str {
                match self { $(Anomaly::$variant => $name,)* }
            }

            /// The name for people, who may not know Adya's thesis by heart.
            pub fn title(self) -> &'static str {
                match self { $(Anomaly::$variant => $title,)* }
            }
        }
    };
}

anomalies! {
    // Transactions, by Elle's names. Cycles of dependencies, each class alone, with process and with real-time edges.

    /// A cycle of write dependencies.
    G0 "G0" "Write cycle",
    /// G0 with at least one process edge.
    G0Process "G0-process" "Write cycle within a session",
    /// G0 with at least one real-time edge.
    G0Realtime "G0-realtime" "Write cycle in real time",
    /// A read of something a failed transaction wrote.
    G1a "G1a" "Aborted read",
    /// A read of something its transaction overwrote later.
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

    // The same where an anti-dependency comes from a read by a predicate: what it missed was written later.

    /// A cycle with exactly one anti-dependency, of a predicate or of an item.
    GSingle "G-single" "Read skew by a predicate",
    /// G-single with at least one process edge.
    GSingleProcess "G-single-process" "Stale read by a predicate within a session",
    /// G-single with at least one real-time edge.
    GSingleRealtime "G-single-realtime" "Stale read by a predicate",
    /// A cycle with several anti-dependencies, none adjacent to another.
    GNonadjacent "G-nonadjacent" "Long fork seen by a predicate",
    /// G-nonadjacent with at least one process edge.
    GNonadjacentProcess "G-nonadjacent-process" "Long fork seen by a predicate within a session",
    /// G-nonadjacent with at least one real-time edge.
    GNonadjacentRealtime "G-nonadjacent-realtime" "Long fork seen by a predicate in real time",
    /// A cycle with adjacent anti-dependencies.
    G2 "G2" "Phantom",
    /// G2 with at least one process edge.
    G2Process "G2-process" "Phantom within a session",
    /// G2 with at least one real-time edge.
    G2Realtime "G2-realtime" "Phantom in real time",

    // What transactions show without a cycle.

    /// A read by a predicate that misses a key, though the predicate is true of all that the key ever was.
    PredicateReadMiss "predicate-read-miss" "Predicate missed a key",
    /// A read that contradicts what its own transaction read or wrote before.
    Internal "internal" "Internal inconsistency",
    /// Two reads of one key of which neither is a prefix of the other.
    IncompatibleOrder "incompatible-order" "Incompatible order",
    /// A read of something its own transaction writes later.
    FutureRead "future-read" "Future read",
    /// A committed write on top of a failed one.
    DirtyUpdate "dirty-update" "Dirty update",
    /// Two transactions that read the same version of a key and both replaced it.
    LostUpdate "lost-update" "Lost update",
    /// One read that shows an element twice.
    DuplicateElements "duplicate-elements" "Duplicate elements",
    /// A read of something that nobody tried to write. Not Elle's, which gives no verdict then.
    UnwrittenRead "unwritten-read" "Read of an unwritten value",
    /// The inferred order of a key's versions is cyclic.
    CyclicVersions "cyclic-versions" "Cyclic versions",

    // A cycle that no search has named. The name says which consistency model it violates.

    /// Write dependencies are cyclic, and no cycle was named.
    Pl1CycleExists "PL-1-cycle-exists" "Dependency cycle",
    /// Write and read dependencies are cyclic, and no cycle was named.
    Pl2CycleExists "PL-2-cycle-exists" "Dependency cycle",
    /// There is a cycle without adjacent anti-dependencies, and none was named.
    PlSiCycleExists "PL-SI-cycle-exists" "Dependency cycle",
    /// Data dependencies are cyclic, and no cycle was named.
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

    // What leaves a verdict on transactions open.

    /// No dependency at all could be inferred, so the history proves nothing.
    EmptyTransactionGraph "empty-transaction-graph" "No dependencies",
    /// The search for a class of cycles ran out of steps before it was complete.
    CycleSearchTimeout "cycle-search-timeout" "Search limit reached",

    // Replicated logs (kafka), by Jepsen's names. `int-` is what one operation shows by itself.

    /// A transaction polled what it sent itself.
    PrecommittedRead "precommitted-read" "Read before commit",
    /// A message that was in the log and that no poll returned, though one returned a later message. In a queue or a
    /// register, an acknowledged write that is gone in the end.
    LostWrite "lost-write" "Lost write",
    /// One message at several offsets.
    Duplicate "duplicate" "Duplicate message",
    /// One offset that holds several messages.
    InconsistentOffsets "inconsistent-offsets" "Inconsistent offset",
    /// A client's polls left out messages.
    PollSkip "poll-skip" "Skipped messages",
    /// A client's polls went back, or stayed where they were.
    NonmonotonicPoll "nonmonotonic-poll" "Nonmonotonic poll",
    /// A client's later message came to lie before its earlier one.
    NonmonotonicSend "nonmonotonic-send" "Messages out of order",
    /// One poll left out messages.
    IntPollSkip "int-poll-skip" "Skipped messages in one poll",
    /// One poll went back, or returned a message twice.
    IntNonmonotonicPoll "int-nonmonotonic-poll" "Nonmonotonic offsets in one poll",
    /// Others' messages came to lie between those of one transaction. Allowed.
    IntSendSkip "int-send-skip" "Interleaved messages",
    /// The messages of one transaction came to lie in another order.
    IntNonmonotonicSend "int-nonmonotonic-send" "Messages of one transaction out of order",
    /// Acknowledged messages that no poll had returned by the end.
    Unseen "unseen" "Unseen messages",
    /// A committed offset that nobody can have committed, or that ran back.
    ImpossibleCommit "impossible-commit" "Impossible committed offset",

    // Sets, counters, ids, echoes, registers.

    /// An element that was known to exist is missing from the latest reads.
    LostElement "lost-element" "Lost element",
    /// An element was read before anybody tried to add it.
    PrematureRead "premature-read" "Element read before it was added",
    /// The final read of a counter is not a sum that the additions allow.
    ImpossibleSum "impossible-sum" "Impossible counter value",
    /// A client's later read of a counter is lower, though nothing was subtracted.
    NonmonotonicRead "nonmonotonic-read" "Counter decreased",
    /// An id was handed out twice.
    DuplicateId "duplicate-id" "Duplicate ID",
    /// The reply to an echo request holds something else.
    WrongEcho "wrong-echo" "Wrong echo",
    /// An echo request got an error.
    RefusedEcho "refused-echo" "Echo failed",
    /// An echo request got no answer in time.
    UnansweredEcho "unanswered-echo" "Echo timed out",
    /// The operations on an object, such as a register, have no order that explains what they returned.
    NotLinearizable "not-linearizable" "Not linearizable",
    /// A rule of a workload's own was broken.
    BrokenRule "broken-rule" "Workload rule violated",
    /// A read of a set that began after an element was known to exist, and misses it.
    StaleRead "stale-read" "Stale read of a set",
    /// A client's later write was visible and its earlier one was not.
    NonmonotonicWrite "nonmonotonic-write" "Client's writes out of order",

    // Banks, by Jepsen's names.

    /// A read of all accounts that does not add up to what there is.
    WrongTotal "wrong-total" "Wrong total balance",
    /// An account below zero.
    NegativeBalance "negative-value" "Negative balance",
    /// An account that should not exist.
    UnknownAccount "unexpected-key" "Unknown account",
    /// An account without a balance.
    MissingBalance "nil-balance" "Account without a balance",

    // How much succeeded.

    /// Fewer requests succeeded than was demanded.
    NotAvailable "not-available" "Availability too low",
    /// No operation of some kind ever succeeded.
    NoSuccess "no-success" "No successful operation",
    /// Operations ended with an error that a node answered.
    ErrorReply "error-reply" "Error replies",
    /// Operations got no answer in time, and there was no other error.
    NetTimeout "net-timeout" "Timeouts",
    /// A client could make nothing of a reply.
    UnhandledException "unhandled-exception" "Exception",

    // What leaves other verdicts open.

    /// The history has nothing by which the question could be decided.
    NothingJudged "nothing-judged" "Nothing to check",
    /// The history begins in the middle of a run.
    CutHistory "cut-history" "Truncated history",
    /// Indices or times of a history contradict its order.
    DisorderedHistory "disordered-history" "Uncertain operation order",
    /// To decide it would take more than the checker may spend.
    Undecided "undecided" "Search limit reached",
    /// An operation is not one of this workload, or its value is not of the form that it must have.
    MalformedOperation "malformed-operation" "Malformed operation",
    /// The same value was written twice, so a read of it does not say which write it shows.
    AmbiguousWrite "ambiguous-write" "Ambiguous write",
    /// Something was read whose write never ended.
    UnfinishedWrite "unfinished-write" "Unfinished write",
    /// Ids that have no common order, such as a number and a string.
    IncomparableIds "incomparable-ids" "Incomparable IDs",
    /// Polls listed a key and never returned a message of it.
    EmptyKey "empty-key" "Key without messages",
    /// A message at an offset below 0.
    NegativeOffset "negative-offset" "Negative offset",

    /// The workload itself has failed, so that nothing can be said of the system.
    WorkloadFailed "workload-failed" "Workload failed",
    /// A program exceeded a limit of the simulator or used a feature that it lacks, so the run has no verdict.
    Unsupported "unsupported" "The simulator cannot run this program",

    // Nodes: a run that could not begin, deaths, swaps of plugins.

    /// A node did not answer its first requests.
    StartUnanswered "start-unanswered" "Startup failed: no reply",
    /// A node answered its first requests with something else than it must.
    StartWrong "start-wrong" "Startup failed: invalid reply",
    /// A node answered its first requests with an error.
    StartRefused "start-refused" "Startup failed: error reply",
    /// A node died before it was ready.
    StartDied "start-died" "Startup failed: node died",
    /// A node died by itself.
    NodeDied "node-died" "Crash",
    /// A node's plugin could not be swapped for its successor.
    SwapRefused "swap-refused" "Swap refused",

    // Inside nodes.

    /// A plugin broke an assertion of its own.
    BrokenAssertion "broken-assertion" "Assertion failed",
    /// A plugin does something else when it shows its state.
    UnstableInspection "unstable-inspection" "Inspection changes the run",
    /// A condition over the states of all nodes did not hold.
    BrokenInvariant "broken-invariant" "Invariant violated",
    /// A condition over the states of all nodes has no answer.
    UndecidedInvariant "undecided-invariant" "Invariant cannot be evaluated",

    // Nodes: what they did that they should not, though the run went on.

    /// A line of a node's output is not a message.
    NotAMessage "not-a-message" "Output that is not a message",
    /// A line of a node's output is not UTF-8.
    NotUtf8 "not-utf-8" "Output that is not UTF-8",
    /// A message in the name of somebody who does not exist.
    UnknownSource "unknown-source" "Unknown sender",
    /// A message in the name of somebody else.
    FalseSource "false-source" "Forged sender",
    /// A message to somebody who does not exist.
    UnknownDestination "unknown-destination" "Unknown destination",
    /// A message to a node that was not there yet.
    TooEarly "too-early" "Message to a node that has not started",
    /// A message to a client that was gone.
    TooLate "too-late" "Message to a closed client",
    /// An answer to a request that its client had given up.
    Late "late" "Late reply",
    /// A message to a client that answers nothing the client waits for.
    AnswersNothing "answers-nothing" "Unexpected reply",
    /// A request that a service could make nothing of.
    BadRequest "bad-request" "Bad request to a service",
    /// A request to a service without a `msg_id`, though an answer is wanted.
    NamelessRequest "nameless-request" "Request without msg_id",
    /// More output than anyone can want to read.
    Flood "flood" "Too much output",
    /// A node did not read its input.
    Deaf "deaf" "Node does not read its input",
    /// A node did not get ready again after a restart.
    NotRestarted "not-restarted" "Node did not restart",
    /// A node left every request unanswered to the end.
    Mute "mute" "Unresponsive node",

    // Liveness, after all faults have ended.

    /// A node did not complete a request within the recovery time.
    NoProgress "no-progress" "No progress",
    /// Nodes still returned different values at the end of the recovery time.
    NotConverged "not-converged" "Replicas do not converge",
}

impl Anomaly {
    /// Whether it follows from when operations began and ended, or in which order a client did them.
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

    /// Whether a write that the history does not have may explain it.
    pub fn needs_all_writes(self) -> bool {
        use Anomaly::*;
        matches!(self, NotLinearizable | UnwrittenRead | ImpossibleSum | ImpossibleCommit | BrokenRule)
    }

    /// Whether it only says that something was not done, or not in time: nobody was told anything wrong. A search for
    /// the cause of a wrong answer must not take one of these for it.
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
