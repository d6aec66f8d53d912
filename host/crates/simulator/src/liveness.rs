//! The options and the verdict of the liveness check, which requires a cluster to recover once its faults
//! have ended. `run/recovery` performs the check.

use std::collections::BTreeSet;
use std::sync::Arc;

use glomers_checker::checker::verdict::{Finding, InvolvedNode, seconds};
use glomers_checker::checker::{Anomaly, Valid};
use glomers_checker::history::{History, Kind, Outline};
use glomers_protocol::quote;
use serde::{Deserialize, Serialize};

use super::Run;
use super::inspection::{Breach, Invariant};
use super::journal::MessageId;
use super::server_profile::Baselines;
use super::workload::RPC_TIMEOUT_NS;

/// Which faults end before the cluster has to make progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Scope {
    /// All faults end at once.
    All,
    /// The faults within a majority of the nodes end first, and the remaining faults end later.
    Majority,
}

/// The liveness checks at the end of a run. All are off by default.
#[derive(Clone, Debug, Default)]
pub struct Liveness {
    /// Which faults end before the nodes are probed. `None` disables the probes.
    pub scope: Option<Scope>,
    /// How long each stage of the check waits for the cluster.
    pub recovery_time_ns: u64,
    /// Conditions over the states of all nodes that must become true.
    pub invariants: Arc<[Invariant]>,
    /// The measurements of which server nodes refuse requests even without faults.
    pub(crate) baselines: Baselines,
}

impl Liveness {
    /// Whether the run ends with a liveness check or with final invariants.
    pub fn is_checked(&self) -> bool {
        self.scope.is_some() || !self.invariants.is_empty()
    }
}

/// The result of the liveness check. Times are in nanoseconds since the load began.
#[derive(Clone, Debug)]
pub struct Recovery {
    /// When the faults ended.
    pub healed_ns: u64,
    /// When the check ended.
    pub ended_ns: u64,
    /// Why the cluster did not recover.
    pub failure: Option<Failure>,
}

/// Whether final reads can show this anomaly merely because a value has not arrived yet.
pub fn may_be_late(kind: Anomaly) -> bool {
    matches!(kind, Anomaly::LostElement | Anomaly::ImpossibleSum | Anomaly::Unseen | Anomaly::BrokenRule)
}

/// Returns an explanation if all final operations of one kind timed out. Such operations are no evidence that
/// data was lost.
pub(crate) fn timed_out_final_reads(history: &History) -> Option<String> {
    let finals = || history.completed().filter(|(begin, _)| begin.is_final);
    let f = finals().find(|(begin, end)| has_timed_out(begin, end))?.0.f;
    let is_total = finals().filter(|(begin, _)| begin.f == f).all(|(begin, end)| has_timed_out(&begin, &end));
    is_total.then(|| {
        format!("every final `{f}` timed out, so the run does not show whether the nodes have the data")
    })
}

pub(crate) fn has_timed_out(begin: &Outline<'_>, end: &Outline<'_>) -> bool {
    end.kind != Kind::Ok && end.time_ns.saturating_sub(begin.time_ns) >= RPC_TIMEOUT_NS
}

/// The positions of the repeated final reads in a run's history. Each field is the index of an invocation.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Repetition {
    /// The start of the original final reads.
    pub first_final: usize,
    /// The start of the first repetition.
    pub first_repeated: usize,
    /// The start of the repetition that had the right results, if one did.
    pub accepted: Option<usize>,
}

/// The warning that the final reads were right only when they were repeated.
pub(crate) fn lateness(run: &Run) -> Option<Finding> {
    let repetition = run.observed.repetition.filter(|repetition| repetition.accepted.is_some())?;
    let (first, last) =
        (run.history.op(repetition.first_final)?, run.history.outline(run.history.len() - 1)?);
    let text = format!(
        "values were late, but not lost: the final reads at {} were out of date, and the replicas had converged \
         by {}; without --liveness, this run fails, as it would under Maelstrom",
        seconds(first.time_ns),
        seconds(last.time_ns)
    );
    Some(Finding { which: Some("convergence".to_owned()), ..Finding::at(Anomaly::Late, &first, text) })
}

/// The note that the liveness check gave up early, because unanswered calls kept multiplying.
pub(crate) fn pile_up(run: &Run) -> Option<String> {
    Some(format!(
        "the nodes made more and more calls that got no reply, as when each one is repeated for ever; \
         the liveness check therefore waited only {} s",
        run.observed.pile_up_ns? / 1_000_000_000
    ))
}

/// How a cluster failed to recover.
#[derive(Clone, Debug)]
pub enum Failure {
    /// These probes never completed.
    Stuck(Vec<StuckProbe>),
    /// No node of a majority completed its probes while the faults of the other nodes lasted.
    StuckMajority(Vec<StuckProbe>),
    /// The nodes returned different results for a read.
    Diverged {
        /// The read operation and its argument.
        read: String,
        /// Each node with its last result.
        results: Vec<(String, String)>,
    },
    /// A final invariant did not become true.
    Invariant(Breach),
}

/// A request that a node never completed.
#[derive(Clone, Debug)]
pub struct StuckProbe {
    /// The node's name.
    pub node: String,
    /// The operation and its argument.
    pub operation: String,
    /// How many times the request was sent.
    pub attempts: u32,
    /// The error of the last attempt.
    pub error: String,
    /// The last request.
    pub message: Option<MessageId>,
}

/// The `liveness` section of `results.json`.
#[derive(Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct LivenessResult {
    /// When the faults ended, in nanoseconds since the load began.
    pub healed: u64,
    /// When the cluster had passed every check, if it did.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recovered: Option<u64>,
    /// Whether the cluster passed the liveness check.
    #[serde(rename = "valid?")]
    pub valid: Valid,
    #[serde(skip)]
    pub(super) violations: Vec<Finding>,
    #[serde(skip)]
    pub(super) unjudged: Vec<Finding>,
}

impl LivenessResult {
    pub(super) fn of(recovery: &Recovery) -> LivenessResult {
        let findings = recovery.failure.iter().map(|failure| failure.finding(recovery));
        let (unjudged, violations): (Vec<_>, Vec<_>) =
            findings.partition(|finding| finding.kind == Anomaly::UndecidedInvariant);
        LivenessResult {
            healed: recovery.healed_ns,
            recovered: recovery.failure.is_none().then_some(recovery.ended_ns),
            valid: Valid::of(&violations, &unjudged),
            violations,
            unjudged,
        }
    }
}

impl Failure {
    fn finding(&self, recovery: &Recovery) -> Finding {
        let (healed, waited) = (seconds(recovery.healed_ns), seconds(recovery.ended_ns - recovery.healed_ns));
        let after = format!("{waited} after all faults ended at {healed}");
        let finding = |kind, nodes: &[&str], text: String, details: Vec<String>| {
            let node =
                |node: &&str| InvolvedNode { node: (*node).to_owned(), time_ns: recovery.healed_ns as i64 };
            Finding { details, ..Finding::of_nodes(kind, nodes.iter().map(node).collect(), text) }
        };
        match self {
            Failure::Stuck(probes) | Failure::StuckMajority(probes) => {
                let mut nodes: Vec<&str> = probes.iter().map(|probe| &*probe.node).collect();
                nodes.dedup();
                let (names, is_majority) = (nodes.join(", "), matches!(self, Failure::StuckMajority(_)));
                let text = match is_majority {
                    true => format!(
                        "the majority {names} still cannot complete a request {waited} after its own \
                         faults ended at {healed}, while the other nodes remain faulty"
                    ),
                    false => format!("{names} still cannot complete a request {after}"),
                };
                let kinds = probes.iter().filter_map(|probe| probe.operation.split(' ').next());
                let text = format!(
                    "{text} (operations tried: `{}`)",
                    Vec::from_iter(BTreeSet::from_iter(kinds)).join("`, `")
                );
                Finding {
                    which: is_majority.then(|| "majority".to_owned()),
                    messages: probes.iter().filter_map(|probe| probe.message).collect(),
                    ..finding(
                        Anomaly::NoProgress,
                        &nodes,
                        text,
                        probes.iter().map(StuckProbe::describe).collect(),
                    )
                }
            }
            Failure::Diverged { read, results } => {
                let nodes: Vec<&str> = results.iter().map(|(node, _)| &**node).collect();
                let text = format!("nodes still return different results for `{read}` {after}");
                finding(Anomaly::NotConverged, &nodes, text, differences(results))
            }
            Failure::Invariant(Breach { name, states, undecided, .. }) => {
                let (kind, text) = match undecided {
                    None => (
                        Anomaly::BrokenInvariant,
                        format!("a final invariant is still false {after}: {name}"),
                    ),
                    Some(reason) => (
                        Anomaly::UndecidedInvariant,
                        format!("a final invariant cannot be evaluated: {name}: {reason}"),
                    ),
                };
                let nodes: Vec<&str> = states.iter().map(|(node, _)| &**node).collect();
                let details =
                    states.iter().map(|(node, state)| format!("{node}: {}", quote(&state.to_string())));
                Finding { which: Some(name.clone()), ..finding(kind, &nodes, text, details.collect()) }
            }
        }
    }
}

impl StuckProbe {
    fn describe(&self) -> String {
        let StuckProbe { node, operation, attempts, error, .. } = self;
        format!("{node}: {} failed {attempts} times, last with {}", quote(operation), quote(error))
    }
}

/// Formats each node's result, starting shortly before the first byte at which any two results differ.
fn differences(results: &[(String, String)]) -> Vec<String> {
    const CONTEXT_BYTES: usize = 30;
    let Some((_, first)) = results.first() else { return Vec::new() };
    let shared =
        |(_, other): &(String, String)| first.bytes().zip(other.bytes()).take_while(|(a, b)| a == b).count();
    let start = first
        .floor_char_boundary(results.iter().map(shared).min().unwrap_or(0).saturating_sub(CONTEXT_BYTES));
    let omitted = if start > 0 { "…" } else { "" };
    results.iter().map(|(node, result)| format!("{node}: {omitted}{}", quote(&result[start..]))).collect()
}
