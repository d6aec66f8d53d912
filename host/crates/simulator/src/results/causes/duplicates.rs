//! Explains a duplicate ID or offset by who returned it: two nodes, or one node before and after a restart, or one node twice.

use std::borrow::Cow;

use glomers_checker::checker::Anomaly;
use glomers_checker::checker::verdict::{Finding, seconds};
use glomers_checker::history::{History, Op};
use glomers_protocol::is_client;

use super::{Cause, CauseKind, could_always_reply};
use crate::Run;
use crate::journal::Happening;

/// How many equal IDs in a row show that two nodes follow the same sequence.
const SEQUENCE: usize = 3;

/// Describes the first two uses of the ID in `finding`. `None` for any other finding.
pub(super) fn explain(finding: &Finding, run: &Run) -> Option<Cause> {
    (finding.kind == Anomaly::DuplicateId).then_some(())?;
    let [(node, first), (other, second)] = first_uses(finding, &run.history)?;
    if node != other {
        return Some(Cause::observation(of_two_nodes(node, other, &run.history)));
    }
    match restart_ns(node, &first, &second, run) {
        Some(time_ns) => Some(Cause::new(CauseKind::IdAfterRestart, after_restart(node, time_ns, "ID"))),
        None => could_always_reply(run).then(|| {
            Cause::new(CauseKind::RepeatedId, format!("{node} repeated its own ID, without a restart"))
        }),
    }
}

/// Says which nodes gave one offset to two messages. `None` for any other finding, or if a poll is involved.
pub(super) fn explain_offset(finding: &Finding, run: &Run) -> Option<Cause> {
    let [(node, first), (other, second)] = first_uses(finding, &run.history)?;
    (finding.kind == Anomaly::InconsistentOffsets && first.f == "send" && second.f == "send").then_some(())?;
    Some(match restart_ns(node, &first, &second, run) {
        _ if node != other => {
            Cause::observation(format!("{node} and {other} each returned this offset for a `send`"))
        }
        Some(time_ns) => Cause::new(CauseKind::OffsetAfterRestart, after_restart(node, time_ns, "offset")),
        None => Cause::observation(format!("{node} returned this offset for two `send` requests")),
    })
}

fn after_restart(node: &str, time_ns: u64, what: &str) -> String {
    format!("{node} was restarted at {}, and then returned an earlier {what}", seconds(time_ns))
}

/// The first two operations that a finding involves, each with its node.
fn first_uses<'h>(finding: &Finding, history: &'h History) -> Option<[(&'h str, Cow<'h, Op>); 2]> {
    let at = |place: usize| {
        let op = history.op(finding.involved.get(place)?.op_index)?;
        Some((history.node_of(op.process)?, op))
    };
    Some([at(0)?, at(1)?])
}

fn of_two_nodes(node: &str, other: &str, history: &History) -> String {
    let first_ids = |node| {
        let own = history.oks("generate").filter(|op| history.node_of(op.process) == Some(node));
        Vec::from_iter(own.take(SEQUENCE).map(|op| &op.value))
    };
    let ids = first_ids(node);
    if ids.len() == SEQUENCE && ids == first_ids(other) {
        let ids = Vec::from_iter(ids.iter().map(|id| id.told().to_string())).join(", ");
        format!("{node} and {other} generate the same sequence of IDs: both began with {ids}")
    } else {
        format!("{node} and {other} both generated this ID, so it does not tell the nodes apart")
    }
}

/// When a node received `init` again between two operations, since the load began.
pub(super) fn restart_ns(node: &str, first: &Op, second: &Op, run: &Run) -> Option<u64> {
    let journal = &run.journal;
    let span = run.load_began_ns + first.time_ns + 1..=run.load_began_ns + second.time_ns;
    let restart = journal.moments().find(|moment| {
        let (src, dest) = journal.ends(moment.message);
        span.contains(&moment.time_ns)
            && moment.happening == Happening::Received
            && (is_client(src), dest) == (true, node)
            && journal.kind(moment.message) == "init"
    })?;
    Some(restart.time_ns - run.load_began_ns)
}
