//! Where to stop on the way through a run: read from words, looked for forwards and backwards.

use std::ops::Range;

use glomers_simulator::inspection::condition::{Condition, Seen};
use glomers_simulator::inspection::turns::{Cause, Turn};
use serde_json::Value;

use super::states::{States, advance};
use super::track::{MarkKind, Track};
use super::work::Work;

/// What makes an event a place to stop.
#[derive(Debug)]
pub enum Stop {
    /// It is one.
    Event,
    /// A node is handed a message, of this type if one is named.
    Message(Option<String>),
    /// It is this node's.
    Node(usize),
    /// A field changes, of this node if one is named.
    Change(Field, Option<usize>),
    /// It is marked for one of these.
    Mark(&'static [MarkKind]),
    /// A condition becomes true.
    Condition(Condition),
}

/// A part of a state: the keys that lead there, joined with points.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Field(String);

impl Field {
    /// The field of that name.
    pub fn named(name: &str) -> Field {
        Field(name.to_owned())
    }

    /// What stands there in a state.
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
    /// Reads `message [TYPE]`, `change FIELD [NODE]`, `assertion`, `anomaly`, the name of a node, or a condition. Fails with
    /// what makes no sense.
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

    /// What stands in the field that is watched before an event that may change it; none if it cannot.
    fn field_before(&self, event: &Turn, states: &States) -> Option<Option<Value>> {
        let Stop::Change(field, node) = self else { return None };
        let may_change = event.change.is_some() && node.is_none_or(|node| node == event.node);
        may_change.then(|| field.of(states[event.node].as_deref()).cloned())
    }

    /// Whether one has to know what nodes hold.
    fn needs_states(&self) -> bool {
        matches!(self, Stop::Change(..) | Stop::Condition(_))
    }
}

/// The next place after this one at which one of the stops is met, and which. Fails if a condition could not be decided
/// anywhere, with the reason, or if it has been stopped.
pub fn next(
    track: &Track,
    from: usize,
    stops: &[&Stop],
    work: &Work,
) -> Result<Option<(usize, usize)>, String> {
    let mut search = Search::new(track, stops, work, track.turns().len() - from);
    let found = search.find(from..track.turns().len(), |_| true);
    found.map_or_else(|| search.nothing_found(), |found| Ok(Some(found)))
}

/// The same backwards: the last place before this one.
pub fn previous(
    track: &Track,
    from: usize,
    stops: &[&Stop],
    work: &Work,
) -> Result<Option<(usize, usize)>, String> {
    let mut search = Search::new(track, stops, work, from);
    // The event that has just been done is where we are.
    for piece in track.pieces_before(from.saturating_sub(1)) {
        let mut last = None;
        search.find(piece, |found| {
            last = Some(found);
            false
        });
        if search.is_stopped {
            break;
        }
        if last.is_some() {
            return Ok(last);
        }
    }
    search.nothing_found()
}

/// A way through a piece of a run, in order of time.
struct Search<'a> {
    track: &'a Track,
    stops: &'a [&'a Stop],
    needs_states: bool,
    /// Why a condition could not be decided, and whether one ever could.
    undecided: Option<String>,
    is_decided: bool,
    work: &'a Work,
    /// Events that have been looked at, and how many there are.
    looked_at: [usize; 2],
    is_stopped: bool,
}

impl<'a> Search<'a> {
    fn new(track: &'a Track, stops: &'a [&'a Stop], work: &'a Work, events: usize) -> Search<'a> {
        let needs_states = stops.iter().any(|stop| stop.needs_states());
        let (undecided, looked_at) = (None, [0, events]);
        Search {
            track,
            stops,
            needs_states,
            undecided,
            is_decided: false,
            work,
            looked_at,
            is_stopped: false,
        }
    }

    /// Tells `is_enough` of every place in a piece where a stop is met, until it is enough.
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
            let [done, all] = &mut self.looked_at;
            if !self.work.goes_on(*done as u64, *all as u64) {
                self.is_stopped = true;
                return None;
            }
            *done += 1;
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

    /// Whether a condition holds. Where that cannot be said it does not.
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
            _ if self.is_stopped => Err(self.work.told()),
            Some(reason) if !self.is_decided => Err(reason),
            _ => Ok(None),
        }
    }
}
