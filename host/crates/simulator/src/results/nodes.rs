//! Reports the crashes, protocol violations and plugin swaps of a run, as data and as findings.

use glomers_checker::checker::verdict::{Finding, InvolvedNode, seconds};
use glomers_checker::checker::{Anomaly, Valid};
use serde::Serialize;

use super::protocol::Rules;
use crate::journal::MessageId;
use crate::offence::{MUTED, Offence};
use crate::{Crash, Run, Swap};

/// The most lines of details in a crash finding. A process may have written many more.
const MAX_DETAILS: usize = 10;

/// The `nodes` section of `results.json`: crashes, protocol violations and swaps.
#[derive(Debug, Serialize)]
pub struct Nodes {
    /// The node crashes that no fault injected.
    pub crashes: Vec<CrashReport>,
    /// The nodes' protocol violations.
    pub offences: Vec<OffenceReport>,
    /// The plugin swaps, both completed and refused.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub swaps: Vec<SwapReport>,
    #[serde(rename = "valid?")]
    pub(super) valid: Valid,
}

/// A node crash, as `results.json` reports it.
#[derive(Debug, Serialize)]
pub struct CrashReport {
    /// The node's name.
    pub node: String,
    /// The time of the crash, in nanoseconds since the load began. Negative if it preceded the load.
    pub time: i64,
    /// The reason in one line.
    pub reason: String,
    /// The stack frames in the user's code, innermost first (`at FUNCTION`), or a process's last output
    /// lines.
    pub details: Vec<String>,
}

/// An attempt to swap a node's plugin.
#[derive(Debug, Serialize)]
pub struct SwapReport {
    /// The node's name.
    pub node: String,
    /// The time of the swap, in nanoseconds since the load began. Negative if it preceded the load.
    pub time: i64,
    /// Whether the swap succeeded.
    pub done: bool,
    /// A description of the swap, or the reason why it was refused.
    pub text: String,
}

/// A protocol violation by one node, with the number of its occurrences.
#[derive(Debug, Serialize)]
pub struct OffenceReport {
    /// The node's name.
    pub node: String,
    /// The time of the first occurrence, in nanoseconds since the load began. Negative if it preceded the
    /// load.
    pub time: i64,
    /// The kind of protocol violation.
    pub kind: Anomaly,
    /// Whether Maelstrom would read nothing further from the node.
    #[serde(rename = "fatal-under-maelstrom")]
    pub is_fatal: bool,
    /// Whether the offence makes the run invalid.
    #[serde(skip)]
    pub(super) is_violation: bool,
    /// A key that distinguishes offences of the same kind when findings are grouped.
    #[serde(skip)]
    cause: Option<String>,
    /// The first offending message.
    #[serde(skip)]
    message: Option<MessageId>,
    /// A description of the first occurrence.
    pub text: String,
    /// An excerpt of the node's output at the first occurrence.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quote: Option<String>,
    /// The number of occurrences.
    pub count: usize,
}

impl Nodes {
    pub(super) fn of(run: &Run, rules: &Rules<'_>) -> Nodes {
        let time = |time_ns: u64| time_ns as i64 - run.load_began_ns as i64;
        let crash = |crash: &Crash| CrashReport {
            node: crash.node.clone(),
            time: time(crash.time_ns),
            reason: crash.death.reason.clone(),
            details: crash.death.details.clone(),
        };
        let offence = |offence: &Offence| OffenceReport {
            node: offence.culprit.clone(),
            time: time(offence.time_ns),
            kind: offence.kind.anomaly(),
            is_fatal: offence.kind.is_fatal_under_maelstrom(),
            is_violation: rules.forbid(offence),
            cause: offence.cause(),
            message: offence.message,
            text: offence.text.clone(),
            quote: offence.quote.clone(),
            count: offence.count,
        };
        let swap = |swap: &Swap| SwapReport {
            node: swap.node.clone(),
            time: time(swap.time_ns),
            done: swap.outcome.is_ok(),
            text: swap.outcome.clone().unwrap_or_else(|reason| reason),
        };
        let offences: Vec<_> = run.offences.iter().map(offence).collect();
        Nodes {
            crashes: run.crashes.iter().map(crash).collect(),
            swaps: run.swaps.iter().map(swap).collect(),
            valid: Valid::from(
                run.crashes.is_empty() && !offences.iter().any(|offence| offence.is_violation),
            ),
            offences,
        }
    }

    /// The reason for each crash.
    pub(super) fn reasons(&self) -> Vec<&str> {
        self.crashes.iter().map(|crash| crash.reason.as_str()).collect()
    }

    /// One finding for each group of crashes with the same reason.
    pub(super) fn deaths(&self) -> Vec<Finding> {
        let mut alike: Vec<Vec<&CrashReport>> = Vec::new();
        for crash in &self.crashes {
            match alike.iter_mut().find(|known| known[0].reason == crash.reason) {
                Some(known) => known.push(crash),
                None => alike.push(vec![crash]),
            }
        }
        alike.iter().map(|crashes| CrashReport::finding(crashes)).collect()
    }

    /// The swaps that were refused.
    pub(super) fn refusals(&self) -> impl Iterator<Item = Finding> {
        self.swaps.iter().filter(|swap| !swap.done).map(SwapReport::finding)
    }
}

pub(super) fn involved(node: &str, time_ns: i64) -> InvolvedNode {
    InvolvedNode { node: node.to_owned(), time_ns }
}

impl CrashReport {
    /// Combines crashes with the same reason, given in time order, into one finding.
    fn finding(alike: &[&CrashReport]) -> Finding {
        let first = alike[0];
        let time = |crash: &CrashReport| seconds(u64::try_from(crash.time).unwrap_or_default());
        let others = alike[1..].iter().map(|crash| format!(", {} at {}", crash.node, time(crash)));
        let (node, others) = (&first.node, others.collect::<String>());
        let text = format!("node {node} died at {}{others}: {}", time(first), first.reason);
        let nodes = alike.iter().map(|crash| involved(&crash.node, crash.time)).collect();
        // Keep the end: a backtrace is short enough to fit, and a process's last lines are the most useful.
        let details = first.details.iter().skip(first.details.len().saturating_sub(MAX_DETAILS));
        Finding { details: details.cloned().collect(), ..Finding::of_nodes(Anomaly::NodeDied, nodes, text) }
    }
}

impl SwapReport {
    fn finding(&self) -> Finding {
        let time = seconds(u64::try_from(self.time).unwrap_or_default());
        let text = format!("{} was not swapped at {time}: {}", self.node, self.text);
        Finding::of_nodes(Anomaly::SwapRefused, vec![involved(&self.node, self.time)], text)
    }
}

/// Groups protocol violations into one finding for each kind and cause. A finding describes the first case
/// and names the other nodes.
pub(super) fn offence_findings<'o>(offences: &'o [&'o OffenceReport]) -> impl Iterator<Item = Finding> + 'o {
    /// How many nodes are named after the first.
    const NAMED: usize = 4;
    let is_first = |at: usize| offences[..at].iter().all(|earlier| !earlier.is_like(offences[at]));
    let firsts = (0..offences.len()).filter(move |at| is_first(*at));
    firsts.map(|at| {
        let first = offences[at];
        let alike: Vec<_> = offences[at..].iter().filter(|other| other.is_like(first)).collect();
        let others: Vec<_> = alike[1..].iter().map(|other| &*other.node).collect();
        let mut also = others[..others.len().min(NAMED)].join(", ");
        if others.len() > NAMED {
            also += &format!(" and {} more", others.len() - NAMED);
        }
        let nodes = alike.iter().map(|offence| involved(&offence.node, offence.time)).collect();
        let messages = alike.iter().filter_map(|offence| offence.message).collect();
        Finding { messages, ..Finding::of_nodes(first.kind, nodes, first.describe(&also)) }
    })
}

impl OffenceReport {
    fn is_like(&self, other: &OffenceReport) -> bool {
        self.kind == other.kind && self.cause == other.cause
    }

    /// Describes the offence in one line. `also` names the other nodes that committed it.
    fn describe(&self, also: &str) -> String {
        let when = match u64::try_from(self.time) {
            Ok(time_ns) => format!("at {}", seconds(time_ns)),
            Err(_) => format!("{} before the load began", seconds(self.time.unsigned_abs())),
        };
        let mut text = format!("{} {when}: {}", self.node, self.text);
        if let Some(quote) = self.quote.as_ref().filter(|quote| !quote.is_empty()) {
            text += &format!(": {quote}");
        }
        if self.is_fatal {
            let outcome = if self.is_violation { "" } else { ", and can then fail the test" };
            text += &format!("; {MUTED}{outcome}");
        }
        if self.count > 1 {
            text += &format!(" ({} times)", self.count);
        }
        if !also.is_empty() {
            text += &format!("; also {also}");
        }
        text
    }
}
