//! Records each injected fault with its start and end time, for schedules and reports.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{FaultAction, Start, describe_named};
use crate::disks::Loss;

/// A fault from its beginning to its end. Times are in nanoseconds since the load began.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Span {
    /// The kind of fault, such as `partition` or `kill`.
    pub family: String,
    /// The start time.
    #[serde(rename = "from")]
    pub from_ns: u64,
    /// The end time. It equals the start for an instantaneous fault, and is `None` if the fault never ended.
    #[serde(rename = "to")]
    pub to_ns: Option<u64>,
    /// The names of the targeted nodes, if the fault has targets.
    pub nodes: Vec<String>,
    /// The fault's effect as the history records it, in JSON.
    pub effect: String,
    /// The data that each node's disk lost, by node name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub losses: BTreeMap<String, Loss>,
}

/// One occurrence of a fault: its action and its time span.
#[derive(Clone, Debug, PartialEq)]
pub struct FaultEpisode {
    /// The start time, in nanoseconds since the load began.
    pub from_ns: u64,
    /// The end time, which equals the start for an instantaneous fault. With `None`, the fault lasts until
    /// the cluster is healed after the load.
    pub until_ns: Option<u64>,
    /// The action that starts the fault.
    pub action: FaultAction,
}

impl FaultEpisode {
    /// Converts the episode to its form in reports. `nodes` has the names of all nodes.
    pub fn span(&self, nodes: &[String]) -> Span {
        let hit = self.action.targets(nodes.len());
        Span {
            family: self.action.family().to_owned(),
            from_ns: self.from_ns,
            to_ns: self.until_ns,
            nodes: hit.into_iter().map(|node| nodes[node].clone()).collect(),
            effect: self.action.effect(nodes).to_string(),
            losses: BTreeMap::new(),
        }
    }

    fn is_ended_by(&self, action: &FaultAction) -> bool {
        self.until_ns.is_none() && action.ends(&self.action)
    }
}

/// The faults of a run in the order in which they began.
#[derive(Debug, Default)]
pub(crate) struct Spans(Vec<FaultEpisode>);

impl Spans {
    /// Records an action of the nemesis, which opens a span or closes spans.
    pub fn note(&mut self, time_ns: u64, action: &FaultAction) {
        match action.faults_begun() {
            ..0 => {
                // Two active faults may be identical, and `End` ends only one of them.
                let most = if matches!(action, FaultAction::End(_)) { 1 } else { usize::MAX };
                let ended = self.0.iter_mut().filter(|fault| fault.is_ended_by(action)).take(most);
                ended.for_each(|fault| fault.until_ns = Some(time_ns));
            }
            begun => self.0.push(FaultEpisode {
                from_ns: time_ns,
                until_ns: (begun == 0).then_some(time_ns),
                action: action.clone(),
            }),
        }
    }

    /// Returns false for a stop action that matches no active fault, and true otherwise.
    pub fn is_applicable(&self, action: &FaultAction) -> bool {
        action.faults_begun() >= 0 || self.0.iter().any(|fault| fault.is_ended_by(action))
    }

    /// The number of active faults.
    pub fn active(&self) -> usize {
        self.0.iter().filter(|fault| fault.until_ns.is_none()).count()
    }

    /// The start actions of the active faults.
    pub fn lasting(&self) -> Vec<FaultAction> {
        self.0.iter().filter(|fault| fault.until_ns.is_none()).map(|fault| fault.action.clone()).collect()
    }

    /// The start actions of the active faults that `action` stops, or that share its stop action.
    pub fn active_of_same_kind(&self, action: &FaultAction) -> Vec<FaultAction> {
        let end = action.end().unwrap_or_else(|| action.clone());
        self.lasting().into_iter().filter(|begun| end.ends(begun)).collect()
    }

    pub fn all(&self) -> &[FaultEpisode] {
        &self.0
    }

    pub fn into_all(self) -> Vec<FaultEpisode> {
        self.0
    }
}

impl Span {
    /// Whether the fault affects no node. Loss and duplication have no targets, but affect all nodes.
    pub fn hits_nobody(&self) -> bool {
        let is_of_all =
            describe_named(&self.family).is_some_and(|row| matches!(row.start, Start::Network(_)));
        self.nodes.is_empty() && !is_of_all
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::nemesis::{Share, Targets};
    use crate::network::{Links, Partition};

    #[test]
    fn faults_last_from_their_start_to_their_stop() {
        let nodes = ["n1", "n2"].map(str::to_owned);
        let mut cut = Links::none(2);
        cut.insert(1, 0);
        let actions = [
            FaultAction::StartPartition(Some(Partition::One), cut),
            FaultAction::Kill(Targets { share: Some(Share::One), nodes: vec![1] }),
            FaultAction::StopPartition,
            FaultAction::Swap(0),
        ];
        let mut spans = Spans::default();
        for (time_ns, action) in (1..).zip(&actions) {
            spans.note(time_ns, action);
        }
        let all: Vec<_> = spans.into_all().iter().map(|fault| fault.span(&nodes)).collect();
        let told: Vec<_> =
            all.iter().map(|span| (&*span.family, span.from_ns, span.to_ns, span.nodes.join(" "))).collect();
        let expected = [
            ("partition", 1, Some(3), "n1".to_owned()),
            ("kill", 2, None, "n2".to_owned()),
            ("swap", 4, Some(4), "n1".to_owned()),
        ];
        assert_eq!(told, expected);
    }
}
