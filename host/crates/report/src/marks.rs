//! Chooses what reports draw besides messages and operations: the faults that had an effect, and a labelled
//! mark for each change in a node's life.

use glomers_simulator::inspection::turns::Turn;
use glomers_simulator::lifecycle::{Change, Kind};
use glomers_simulator::nemesis::{Span, describe_named};
use serde::Serialize;

use super::recording::Recording;

/// A [`Change`] as the page shows it.
#[derive(Serialize)]
pub(super) struct Mark<'a> {
    /// Nanoseconds on the run's clock.
    #[serde(rename = "time")]
    pub time_ns: u64,
    pub node: usize,
    kind: Kind,
    pub label: String,
    plugin: Option<&'a str>,
    /// The family of the fault that stopped the node.
    fault: Option<&'a str>,
    /// The change's text, or what a crash lost on the disk.
    note: String,
    /// The index of the turn in which it happened, if that was recorded.
    #[serde(skip_serializing_if = "Option::is_none")]
    turn: Option<usize>,
}

impl Mark<'_> {
    pub fn is_outcome_of_swap(&self) -> bool {
        matches!(self.kind, Kind::Swap | Kind::Refusal)
    }
}

/// Whether a fault only asks for a swap, which may never happen.
pub(super) fn is_swap_request(fault: &Span) -> bool {
    matches!(&*fault.family, "swap" | "finish-swap" | "swap-back" | "swap-to")
}

/// Whether a fault restarts its nodes at once with another plugin.
pub(super) fn is_version_change(fault: &Span) -> bool {
    matches!(&*fault.family, "upgrade" | "rollback")
}

/// The faults that had an effect.
pub(super) fn faults(recording: &Recording) -> impl Iterator<Item = &Span> {
    // The faults of another tool's history have no targets, and its run has no messages.
    let has_targets = !recording.messages.is_empty();
    let is_void = move |fault: &Span| match has_targets {
        true => fault.hits_nobody() || is_swap_request(fault),
        false => fault.effect.ends_with(",{}]"),
    };
    recording.faults.iter().filter(move |fault| !is_void(fault))
}

/// A mark for each change, in order.
pub(super) fn of(recording: &Recording) -> Vec<Mark<'_>> {
    let marks = recording.lifecycle.iter().map(|change| {
        let Change { time_ns, node, kind, plugin, text, .. } = change;
        let (plugin, fault) = (plugin.as_deref(), fault_of(recording, change));
        let loss = fault.and_then(|fault| fault.losses.get(&recording.about.nodes[*node]));
        let note = loss
            .filter(|_| *kind == Kind::Kill)
            .map_or_else(|| text.clone(), |loss| format!("the disk loses {loss}"));
        let (label, turn) = (label(*kind, plugin, fault), turn_of(&recording.turns, change));
        let fault = fault.map(|fault| &*fault.family);
        Mark { time_ns: *time_ns, node: *node, kind: *kind, label, plugin, fault, note, turn }
    });
    marks.collect()
}

fn label(kind: Kind, plugin: Option<&str>, fault: Option<&Span>) -> String {
    let to = plugin.map(|plugin| format!(" to {plugin}")).unwrap_or_default();
    match (kind, fault.filter(|fault| is_version_change(fault))) {
        (Kind::Kill, Some(_)) => "stop".to_owned(),
        (Kind::Kill, None) => fault.and_then(crash_label).unwrap_or("exit").to_owned(),
        (Kind::Death, _) => "died".to_owned(),
        (Kind::Restart, Some(fault)) => format!("{}{to}", fault.family),
        (Kind::Restart, None) => "restart".to_owned(),
        (Kind::Swap, _) => format!("swap{to}"),
        (Kind::Refusal, _) => format!("swap{to} refused"),
        (Kind::Rollback, _) => format!("crash, rolled back{to}"),
        (Kind::Degradation, _) => format!("{} crashed, no rollback", plugin.unwrap_or("new plugin")),
    }
}

fn crash_label(fault: &Span) -> Option<&'static str> {
    describe_named(&fault.family)?.crash_label
}

/// The fault that stopped a node at the time of a change.
fn fault_of<'r>(Recording { about, faults, .. }: &'r Recording, change: &Change) -> Option<&'r Span> {
    let time_ns = change.time_ns.checked_sub(about.load_began_ns)?;
    let later = &faults[faults.partition_point(|fault| fault.from_ns < time_ns)..];
    later.iter().take_while(|fault| fault.from_ns == time_ns).find(|fault| {
        fault.nodes.contains(&about.nodes[change.node])
            && (is_version_change(fault) || crash_label(fault).is_some())
    })
}

/// The turn that handled a change's cause. For a death, or without a cause, it is the node's last turn of that
/// instant.
fn turn_of(turns: &[Turn], change: &Change) -> Option<usize> {
    let first = turns.partition_point(|turn| turn.time_ns < change.time_ns);
    let mut own = (first..turns.len())
        .take_while(|turn| turns[*turn].time_ns == change.time_ns)
        .filter(|turn| turns[*turn].node == change.node);
    match change.cause.filter(|_| change.kind != Kind::Death) {
        Some(cause) => own.find(|turn| turns[*turn].cause == cause),
        None => own.last(),
    }
}
