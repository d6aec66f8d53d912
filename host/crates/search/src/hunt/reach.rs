//! Records how far the rare conditions of a hunt have gone, so that its summary can say what it did not try.

use std::collections::BTreeSet;

use glomers_simulator::nemesis::{Fault, describe};
use glomers_simulator::schedule::{Entry, Message};
use glomers_simulator::{Run, Test, single_message};
use serde::Serialize;

/// The faults that take a node out of the cluster.
const OUTAGES: [Fault; 4] = [Fault::Partition, Fault::Pause, Fault::Kill, Fault::KillProcess];

/// The most types of message that are remembered. Some protocols put data into the type.
const MAX_TYPES: usize = 200;

/// The extremes of one run, or of all runs of a hunt.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Reach {
    /// The length of the longest partition, pause or downtime.
    pub longest_outage_ms: u64,
    /// The highest latency of a message or of its copy, where it was not the usual one.
    pub longest_delay_ms: u64,
    /// The largest difference between two wall clocks.
    pub largest_skew_ms: u64,
    /// The number of runs in which clients were allowed to send failed requests again.
    pub runs_with_retries: u64,
    /// The types of message that quiet runs have seen.
    pub message_types: BTreeSet<String>,
    /// The types of the messages that were the only one to fail in a run.
    pub failed_message_types: BTreeSet<String>,
}

impl Reach {
    pub(super) fn of(test: &Test, run: &Run) -> Reach {
        let is_outage = |family: &str| OUTAGES.iter().any(|fault| describe(*fault).name == family);
        let outages = run.faults.iter().filter(|fault| is_outage(&fault.family) && !fault.hits_nobody());
        let lengths =
            outages.map(|fault| fault.to_ns.unwrap_or(run.load_ended_ns).saturating_sub(fault.from_ns));
        let delay_ms = |entry: &Entry| match entry {
            Entry::Message(Message { fate, .. }) => fate.latency_ms.max(fate.again_ms),
            _ => None,
        };
        let coverage = single_message::coverage(run);
        Reach {
            longest_outage_ms: lengths.max().unwrap_or(0) / 1_000_000,
            longest_delay_ms: run.decided.iter().filter_map(delay_ms).max().unwrap_or(0),
            largest_skew_ms: crate::skew::largest_ms(&run.decided, test.options.nodes.len()),
            runs_with_retries: test.variation.clients_retry.into(),
            message_types: coverage.map(|coverage| coverage.seen.clone()).unwrap_or_default(),
            failed_message_types: coverage.map(|coverage| coverage.hit.clone()).into_iter().collect(),
        }
    }

    pub(super) fn add(&mut self, run: Reach) {
        self.longest_outage_ms = self.longest_outage_ms.max(run.longest_outage_ms);
        self.longest_delay_ms = self.longest_delay_ms.max(run.longest_delay_ms);
        self.largest_skew_ms = self.largest_skew_ms.max(run.largest_skew_ms);
        self.runs_with_retries += run.runs_with_retries;
        let room = MAX_TYPES.saturating_sub(self.message_types.len());
        self.message_types.extend(run.message_types.into_iter().filter(|kind| !kind.is_empty()).take(room));
        let hit = run.failed_message_types.into_iter().filter(|kind| self.message_types.contains(kind));
        self.failed_message_types.extend(hit);
    }
}
