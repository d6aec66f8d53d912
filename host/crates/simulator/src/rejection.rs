//! Output that Maelstrom does not accept (spec §3.3, §3.4). The simulator continues after such output, and
//! records here what Maelstrom would have missed. `results/protocol` derives the verdict from that record.

use glomers_checker::checker::Anomaly;
use glomers_checker::checker::verdict::Finding;

use crate::Run;
use crate::journal::MessageId;

/// When output that Maelstrom rejects makes a run invalid.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum, serde::Serialize, serde::Deserialize,
)]
#[serde(rename_all = "kebab-case")]
pub enum ProtocolViolations {
    /// Fail if Maelstrom's test would certainly fail.
    #[default]
    Auto,
    /// Fail in any case.
    Fail,
    /// Only warn.
    Warn,
}

/// The consequences that rejected output would have had under Maelstrom.
#[derive(Debug, Default)]
pub(crate) struct Rejections {
    /// The messages to clients that Maelstrom would not have read, in order.
    pub unread: Vec<MessageId>,
    /// Whether an unread message was the reply to `init` or to the setup request, before the load.
    pub has_unread_setup: bool,
    /// The invocation indices of the operations whose reply is in `unread`.
    pub unread_operations: Vec<usize>,
    /// The protocol violations in which an unmatched reply let a request time out, each identified by its
    /// first message.
    pub unmatched: Vec<MessageId>,
}

/// Whether Maelstrom would have stopped reading a node, whatever the timing.
pub fn has_muted_node(run: &Run) -> bool {
    run.offences.iter().any(|offence| offence.kind.always_mutes())
}

/// Whether a violation is about a node's output, and not about the history.
pub fn is_protocol_violation(violation: &Finding) -> bool {
    use Anomaly::{
        AnswersNothing, NotAMessage, TooLate, UnhandledException, UnknownDestination, UnknownSource,
    };
    matches!(
        violation.kind,
        NotAMessage | UnknownSource | UnknownDestination | TooLate | AnswersNothing | UnhandledException
    )
}
