//! Describes what the last reads of a set or a counter show, for a failure that has no more specific cause.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;

use glomers_checker::checker::Anomaly;
use glomers_checker::checker::verdict::Finding;
use glomers_checker::history::{Op, Value};
use glomers_protocol::is_client;

use super::counts::Counts;
use super::{
    Cause, CauseKind, add_of, could_always_reply, elements_of, is_journal_complete, listed, reads_with_nodes,
    scalars,
};
use crate::Run;
use crate::journal::calls;

pub(super) fn explain<'j>(
    finding: &Finding,
    counts: &impl Deref<Target = Counts<'j>>,
    run: &Run,
) -> Option<Cause> {
    let history = &run.history;
    let reads = || reads_with_nodes(history);
    match finding.kind {
        _ if !is_journal_complete(run) || !could_always_reply(run) => None,
        Anomaly::LostElement => of_element(&*add_of(finding, history)?, &reads().collect(), run),
        Anomaly::ImpossibleSum => {
            of_counter(&reads().filter(|(_, read)| read.is_final).collect(), counts, run)
        }
        _ => None,
    }
}

/// Says where a value got lost: in its type, on the node that acknowledged it, or on its way to other nodes.
fn of_element(add: &Op, last_reads: &BTreeMap<&str, &Op>, run: &Run) -> Option<Cause> {
    let (journal, origin, value) = (&run.journal, run.history.node_of(add.process)?, add.value.told());
    let has = |read: &Op, is_it: &dyn Fn(&Value) -> bool| elements_of(read).any(is_it);
    let own = last_reads.get(origin).filter(|read| read.is_final)?;
    let quoted = format!("\"{}\"", add.value);
    if !has(own, &|it| *it == add.value) {
        if has(own, &|it| it.to_string() == quoted) {
            let text = format!("{origin} got the number {value}, but returns it as the string {quoted}");
            return Some(Cause::new(CauseKind::ChangedType, text));
        }
        // With a single node, the finding says as much.
        let text = (last_reads.len() > 1)
            .then(|| format!("{origin} acknowledged {value}, but its own last read lacks that value"));
        return Some(Cause::evident(CauseKind::NotStored).with_evidence(text));
    }
    let scalar = scalars::only(&add.value.to_string())?;
    let mut receivers = BTreeSet::new();
    for message in
        journal.messages().filter(|it| !is_client(journal.src(*it)) && !is_client(journal.dest(*it)))
    {
        scalars::each(&journal.body(message), 0, &mut |_, it| {
            receivers.extend((it == scalar).then(|| journal.dest(message)))
        });
    }
    let (holders, others): (Vec<_>, Vec<_>) =
        last_reads.iter().partition(|(_, read)| has(read, &|it| *it == add.value));
    // If a node has the value without such a message, the nodes encode their values in another way.
    let is_plain = holders.iter().all(|(node, _)| **node == origin || receivers.contains(**node));
    let skipped = Vec::from_iter(others.iter().map(|(node, _)| **node).filter(|it| !receivers.contains(it)));
    (is_plain && holders.len() > 1 && !skipped.is_empty()).then(|| {
        Cause::new(CauseKind::NotForwarded, format!("no node forwarded {value} to {}", listed(&skipped)))
    })
}

/// Says whether the nodes agree on a wrong count of a counter that only grows.
fn of_counter(final_reads: &BTreeMap<&str, &Op>, counts: &Counts<'_>, run: &Run) -> Option<Cause> {
    let mut additions = run.history.invocations().filter(|op| op.f == "add");
    additions.all(|op| op.value.as_i64().is_some_and(|delta| delta >= 0)).then_some(())?;
    let values = final_reads.values().map(|read| read.value.as_i64().map(i128::from));
    let values: Vec<i128> = values.collect::<Option<_>>()?;
    let (lowest, highest) = (*values.iter().min()?, *values.iter().max()?);
    let (low, high) = (counts.sums.first()?.0, counts.sums.last()?.1);
    // If the store itself lacks additions, a difference between the nodes' reads does not explain the error.
    let is_stored = counts.has_stored_too_little();
    let has_losses = calls::first_loss_ns(&run.journal).is_some();
    let drops = if has_losses { ", and the network lost messages" } else { "" };
    Some(match () {
        _ if highest > high => Cause::new(
            CauseKind::Surplus,
            format!("the count of {highest} is at least {} too high", highest - high),
        ),
        _ if lowest != highest && !is_stored => {
            let text = format!("the nodes end with different counts, from {lowest} to {highest}{drops}");
            Cause::new(if has_losses { CauseKind::DivergenceAfterLoss } else { CauseKind::Divergence }, text)
        }
        _ if highest < low => {
            let store = if is_stored { ", and the store lacks additions too" } else { "" };
            let text = format!("every final read is at least {} too low{store}", low - highest);
            Cause::new(if is_stored { CauseKind::StoredDeficit } else { CauseKind::Deficit }, text)
        }
        _ => return None,
    })
}
