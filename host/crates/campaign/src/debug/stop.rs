//! Parses the debugger's stop conditions, and searches a run forwards or backwards for an event that meets
//! one.

use std::ops::Range;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use glomers_simulator::inspection::condition::{Condition, Seen};
use glomers_simulator::inspection::turns::{Cause, Turn};
use serde_json::Value;

use super::CANCELLED;
use super::states::{States, advance};
use super::track::{MarkKind, Track};

/// A condition that selects the events at which the debugger stops.
#[derive(Debug)]
pub enum Stop {
    /// Any event.
    Event,
    /// A node receives a message. If a type is given, the message must have that type.
    Message(Option<String>),
    /// Any event of the node with this index.
    Node(usize),
    /// A field of a node's state changes. If a node index is given, only that node is watched.
    Change(Field, Option<usize>),
    /// An event that has a mark of one of these kinds.
    Mark(&'static [MarkKind]),
    /// A condition becomes true.
    Condition(Condition),
}

/// The path of a field in a node's state, as keys joined with dots, such as `log.0.term`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Field(String);

impl Field {
    /// Creates a field from its dotted path.
    pub fn named(name: &str) -> Field {
        Field(name.to_owned())
    }

    /// Returns the value of this field in `state`, or `None` if the field does not exist.
    pub fn of<'s>(&self, state: Option<&'s Value>) -> Option<&'s Value> {
        self.0.split('.').try_fold(state?, |value, key| match value {
            Value::Array(elements) => elements.get(key.parse::<usize>().ok()?),
            value => value.get(key),
        })
    }
}

impl std::fmt::Display for Field {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

impl Stop {
    /// Parses `message [TYPE]`, `change FIELD [NODE]`, `assertion`, `anomaly`, a node name, or a CEL
    /// condition. On failure, returns an error message for the user.
    pub fn read(text: &str, nodes: &[String]) -> Result<Stop, String> {
        let node = |name: &str| {
            let place = nodes.iter().position(|node| node == name);
            place.ok_or_else(|| format!("unknown node {name}; the nodes are {}", nodes.join(", ")))
        };
        Ok(match text.split_whitespace().collect::<Vec<_>>()[..] {
            [] => Stop::Event,
            ["message"] => Stop::Message(None),
            ["message", kind] => Stop::Message(Some(kind.to_owned())),
            ["change", field] => Stop::Change(Field::named(field), None),
            ["change", field, name] => Stop::Change(Field::named(field), Some(node(name)?)),
            ["assertion"] => Stop::Mark(&[MarkKind::Met, MarkKind::Broken]),
            ["anomaly"] => Stop::Mark(&[MarkKind::Broken, MarkKind::Anomaly]),
            [name] if node(name).is_ok() => Stop::Node(node(name)?),
            _ => Stop::Condition(Condition::parse(text)?),
        })
    }

    /// Returns the value of the watched field before `event`. The outer `Option` is `None` if this stop
    /// watches no field, or if the event cannot change the field.
    fn field_before(&self, event: &Turn, states: &States) -> Option<Option<Value>> {
        let Stop::Change(field, node) = self else { return None };
        let may_change = event.change.is_some() && node.is_none_or(|node| node == event.node);
        may_change.then(|| field.of(states[event.node].as_deref()).cloned())
    }

    /// Whether evaluating this stop requires the node states.
    fn needs_states(&self) -> bool {
        matches!(self, Stop::Change(..) | Stop::Condition(_))
    }
}

/// Finds the first position after `from` at which one of `stops` is met. Returns the position and the index
/// of that stop.
///
/// Fails if the user cancels the search, or if no condition could be evaluated at any position.
pub fn next(
    track: &Track,
    from: usize,
    stops: &[&Stop],
    is_cancelled: &AtomicBool,
) -> Result<Option<(usize, usize)>, String> {
    let mut search = Search::new(track, stops, is_cancelled);
    let found = search.find(from..track.turns().len(), |_| true);
    found.map_or_else(|| search.nothing_found(), |found| Ok(Some(found)))
}

/// Like [`next`], but finds the last matching position before `from`.
pub fn previous(
    track: &Track,
    from: usize,
    stops: &[&Stop],
    is_cancelled: &AtomicBool,
) -> Result<Option<(usize, usize)>, String> {
    let mut search = Search::new(track, stops, is_cancelled);
    // Skip the event that led to the current position, so that the search does not match it again.
    for piece in track.pieces_before(from.saturating_sub(1)) {
        let mut last = None;
        search.find(piece, |found| {
            last = Some(found);
            false
        });
        if is_cancelled.load(Relaxed) {
            break;
        }
        if last.is_some() {
            return Ok(last);
        }
    }
    search.nothing_found()
}

/// A search for stops. It scans each range of events in chronological order.
struct Search<'a> {
    track: &'a Track,
    stops: &'a [&'a Stop],
    needs_states: bool,
    /// The latest error from evaluating a condition. It is reported only if every evaluation failed, in which
    /// case `is_decided` is false.
    undecided: Option<String>,
    is_decided: bool,
    is_cancelled: &'a AtomicBool,
}

impl<'a> Search<'a> {
    fn new(track: &'a Track, stops: &'a [&'a Stop], is_cancelled: &'a AtomicBool) -> Search<'a> {
        let needs_states = stops.iter().any(|stop| stop.needs_states());
        Search { track, stops, needs_states, undecided: None, is_decided: false, is_cancelled }
    }

    /// Scans the events in `piece`, and calls `is_enough` with the position and stop index of each match.
    /// Returns the first match for which `is_enough` returns true.
    fn find(
        &mut self,
        piece: Range<usize>,
        mut is_enough: impl FnMut((usize, usize)) -> bool,
    ) -> Option<(usize, usize)> {
        let mut states = if self.needs_states { self.track.states(piece.start) } else { States::new() };
        let mut seen: Vec<_> = (0..states.len()).map(|node| self.seen(&states, node)).collect();
        let mut held: Vec<bool> =
            self.stops.iter().map(|stop| self.holds(stop, &seen, piece.start)).collect();
        for turn in piece {
            if self.is_cancelled.load(Relaxed) {
                return None;
            }
            let event = &self.track.turns()[turn];
            let before: Vec<_> = self.stops.iter().map(|stop| stop.field_before(event, &states)).collect();
            if self.needs_states && event.change.is_some() {
                advance(&mut states, event);
                seen[event.node] = self.seen(&states, event.node);
            }
            for (place, stop) in self.stops.iter().enumerate() {
                let is_met = match stop {
                    Stop::Change(field, _) => before[place]
                        .as_ref()
                        .is_some_and(|before| before.as_ref() != field.of(states[event.node].as_deref())),
                    Stop::Condition(_) => {
                        let holds = self.holds(stop, &seen, turn + 1);
                        !std::mem::replace(&mut held[place], holds) && holds
                    }
                    stop => self.is_plain(stop, turn, event),
                };
                if is_met && is_enough((turn + 1, place)) {
                    return Some((turn + 1, place));
                }
            }
        }
        None
    }

    fn is_plain(&self, stop: &Stop, turn: usize, event: &Turn) -> bool {
        match (stop, event.cause) {
            (Stop::Event, _) => true,
            (Stop::Message(kind), Cause::Message(message)) => {
                let (.., known) = self.track.ends(message).expect("it was recorded");
                kind.as_deref().is_none_or(|kind| kind == known)
            }
            (Stop::Node(node), _) => *node == event.node,
            (Stop::Mark(kinds), _) => {
                let marks = &self.track.marks;
                let first = marks.partition_point(|mark| mark.turn < turn);
                marks[first..]
                    .iter()
                    .take_while(|mark| mark.turn == turn)
                    .any(|mark| kinds.contains(&mark.kind))
            }
            _ => false,
        }
    }

    fn seen(&self, states: &States, node: usize) -> Option<Seen> {
        let state = states[node].as_deref()?;
        self.stops
            .iter()
            .any(|stop| matches!(stop, Stop::Condition(_)))
            .then(|| Seen::new(&self.track.nodes()[node], state))
    }

    /// Whether the condition of `stop` holds at `place`. A condition that cannot be evaluated counts as
    /// false.
    fn holds(&mut self, stop: &Stop, seen: &[Option<Seen>], place: usize) -> bool {
        let Stop::Condition(condition) = stop else { return false };
        match condition.holds(seen.iter().flatten(), self.track.time_ns(place) as f64 / 1e9) {
            Ok(holds) => {
                self.is_decided = true;
                holds
            }
            Err(reason) => {
                self.undecided = Some(reason);
                false
            }
        }
    }

    fn nothing_found(&mut self) -> Result<Option<(usize, usize)>, String> {
        match self.undecided.take() {
            _ if self.is_cancelled.load(Relaxed) => Err(CANCELLED.to_owned()),
            Some(reason) if !self.is_decided => Err(reason),
            _ => Ok(None),
        }
    }
}
