//! Names a restart that may have erased the data which a finding misses.

use glomers_checker::checker::Anomaly;
use glomers_checker::checker::verdict::{Finding, seconds};
use glomers_checker::history::Op;

use super::duplicates::restart_ns;
use super::{add_of, elements_of};
use crate::Run;

/// The first restart between the operations of a finding about lost data. For a counter, any earlier restart
/// counts. For a value that no node has in the end, any later restart does.
pub(super) fn explain(finding: &Finding, nodes: &[String], run: &Run) -> Option<String> {
    let (history, ops) = (&run.history, run.history.ops());
    let involved = || finding.op_index.into_iter().chain(finding.involved.iter().map(|it| it.op_index));
    let is_gone = |add: &Op| {
        let mut final_reads = history.oks("read").filter(|read| read.is_final);
        !final_reads.any(|read| elements_of(read).any(|it| *it == add.value))
    };
    let (first, last) = (involved().min()?, involved().max()?);
    let (first, last) = match finding.kind {
        _ if run.faults.is_empty() => return None,
        Anomaly::ImpossibleSum => (ops.first()?.index, last),
        Anomaly::LostElement if is_gone(&*add_of(finding, history)?) => (first, ops.last()?.index),
        Anomaly::LostElement | Anomaly::LostWrite | Anomaly::InconsistentOffsets => (first, last),
        _ => return None,
    };
    let (first, last) = (history.op(first)?, history.op(last)?);
    let (time_ns, node) =
        nodes.iter().filter_map(|node| Some((restart_ns(node, &first, &last, run)?, node))).min()?;
    Some(format!("{node} lost its memory in a restart at {}", seconds(time_ns)))
}
