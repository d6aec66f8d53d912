//! A detected message loop, and its description for the user.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use glomers_protocol::excerpt;
use glomers_services as services;

use super::trace::{Hop, Trace};
use crate::Aborted;
use crate::journal::{Journal, MessageId};
use crate::outcome::Observations;
use crate::readiness::Failure;
use crate::results::causes::service_errors;

/// How many causal ancestors of a message are searched for a cycle.
const MAX_CHAIN: usize = 256;

/// The most messages of a cycle that are named, and the most characters of each type.
const MAX_NAMED: usize = 8;
const MAX_TYPE: usize = 60;

/// The evidence of a message loop, for which the run is stopped.
#[derive(Clone, Copy)]
pub(super) enum Evidence {
    Flood {
        copies: usize,
        in_flight: usize,
    },
    Repetition {
        length: usize,
        chains: usize,
    },
    Growth {
        bytes: usize,
    },
    Retries {
        copies: usize,
    },
    /// The run reached a fixed limit.
    Limit,
}

/// A message loop.
pub(super) struct Finding {
    /// One message of the loop.
    example: MessageId,
    /// The messages of one iteration, each the cause of the next. It is empty if there is no cycle.
    cycle: Vec<MessageId>,
    evidence: Evidence,
}

impl Finding {
    pub fn of_message(example: MessageId, evidence: Evidence) -> Finding {
        Finding { example, cycle: Vec::new(), evidence }
    }

    /// Creates a finding from the cycle among the causes of the hop at index `at`.
    pub fn of_chain(trace: &Trace, at: usize, evidence: Evidence) -> Finding {
        let chain: Vec<_> = trace.ancestry(at).take(MAX_CHAIN).map(|at| &trace.hops[at]).collect();
        let mut cycle: Vec<_> = lap(&chain).iter().rev().collect();
        let start = (0..cycle.len()).min_by_key(|at| (cycle[*at].is_reply(), cycle[*at].src));
        cycle.rotate_left(start.unwrap_or(0));
        let cycle: Vec<_> = cycle.iter().map(|hop| hop.id).collect();
        Finding { example: cycle.first().copied().unwrap_or(chain[0].id), cycle, evidence }
    }

    /// Creates a finding from the longest causal chain of a run that reached a fixed limit.
    pub fn at_limit(trace: &Trace) -> Finding {
        match trace.pending().max_by_key(|at| trace.hops[*at].depth) {
            Some(at) => Finding::of_chain(trace, at, Evidence::Limit),
            None => Finding::of_message(trace.last, Evidence::Limit),
        }
    }

    /// Whether a rule found that messages cause each other without a timer.
    pub fn is_prompt(&self) -> bool {
        !matches!(self.evidence, Evidence::Retries { .. } | Evidence::Limit)
    }

    /// Describes the loop as the reason for aborting the run. `is_timeless` says that virtual time stood
    /// still.
    pub fn aborted(
        &self,
        journal: &Journal,
        observed: &Observations,
        time_ns: u64,
        is_timeless: bool,
    ) -> Aborted {
        let (mut node, mut dest) = (journal.src(self.example), journal.dest(self.example));
        if services::NAMES.contains(&node) {
            // Blame the calling node, because a service only replies.
            (node, dest) = (dest, node);
        }
        let failure = Failure::Storm { kind: journal.kind(self.example), dest: dest.to_owned(), is_timeless };
        let cycle = self.cycle(journal);
        let escape = (!matches!(self.evidence, Evidence::Limit)).then(|| {
            "if this traffic does end, add `--message-loops allow` to let the run continue".to_owned()
        });
        let errors = service_errors::of_loop(journal, observed, dest);
        let details =
            cycle.into_iter().chain(errors).chain([self.describe_evidence(journal)]).chain(escape).collect();
        Aborted { node: node.to_owned(), time_ns, failure, details }
    }

    /// A line that lists the messages of the loop's cycle, if it has one.
    pub fn cycle(&self, journal: &Journal) -> Option<String> {
        (!self.cycle.is_empty()).then(|| format!("the cycle: {}", self.describe_cycle(journal)))
    }

    fn describe_cycle(&self, journal: &Journal) -> String {
        let name = |&message: &MessageId| {
            let kind = excerpt(&journal.kind(message), MAX_TYPE);
            format!("`{kind}` {} → {}", journal.src(message), journal.dest(message))
        };
        let rest = self.cycle.len().saturating_sub(MAX_NAMED);
        let names = self.cycle.iter().take(MAX_NAMED).map(name);
        names.chain((rest > 0).then(|| format!("and {rest} more"))).collect::<Vec<_>>().join(", ")
    }

    fn describe_evidence(&self, journal: &Journal) -> String {
        match self.evidence {
            Evidence::Flood { copies, in_flight } => format!(
                "one message has multiplied into {copies} copies on one link, and {in_flight} messages are in flight"
            ),
            Evidence::Repetition { length, chains: 1 } => {
                format!("{length} messages in a row caused each other and said nothing new")
            }
            Evidence::Repetition { length, chains } => format!(
                "{length} messages in a row caused each other and said nothing new; {chains} such chains are running"
            ),
            Evidence::Growth { bytes } => {
                format!("the body grows in every lap, and has reached {bytes} bytes")
            }
            Evidence::Retries { copies } => format!(
                "timers have sent this message {copies} times, at a rate that keeps doubling; a retry must not start further retries"
            ),
            Evidence::Limit => {
                format!("the run reached the simulator's limit after {} messages", journal.len())
            }
        }
    }
}

/// The cycle that a causal chain repeats, latest hop first. A flood repeats no fixed cycle, so its result is
/// the shortest path that returns to a node.
fn lap<'c, 'h>(chain: &'c [&'h Hop]) -> &'c [&'h Hop] {
    let step = |hop: &Hop| (hop.src, hop.dest, hop.content.head);
    let mut laps: BTreeMap<Vec<_>, (usize, &[&Hop])> = BTreeMap::new();
    for (from, hop) in chain.iter().enumerate() {
        if let Some(length) = chain[from + 1..].iter().position(|earlier| step(earlier) == step(hop)) {
            let lap = &chain[from..=from + length];
            let mut steps: Vec<_> = lap.iter().map(|hop| step(hop)).collect();
            steps.sort_unstable();
            laps.entry(steps).or_insert((0, lap)).0 += 1;
        }
    }
    let way_back = |from: usize| {
        let length = chain[from..].iter().position(|earlier| earlier.src == chain[from].dest)?;
        Some(&chain[from..=from + length])
    };
    let is_uniform = |lap: &&[&Hop]| lap.iter().all(|hop| hop.content.kind == lap[0].content.kind);
    let shortest = (0..chain.len()).filter_map(way_back).min_by_key(|lap| (!is_uniform(lap), lap.len()));
    match laps.into_values().max_by_key(|(count, lap)| (*count, Reverse(lap.len()))) {
        Some((count, lap)) if count > 2 * lap.len() => lap,
        _ => shortest.unwrap_or_default(),
    }
}
