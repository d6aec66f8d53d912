//! Finds two events whose order decides a failure that needs no fault. The search first removes the
//! operations that the failure does not need, so that the bug occurs only once. It then moves one message or
//! operation at a time just past a neighbouring event. A pair counts only if that replay passes with the two
//! events in the other order, and if a move that stops short of the other event still fails.

use std::collections::{BTreeSet, HashMap};

use glomers_checker::checker::{Anomaly, Valid};
use glomers_checker::history::Process;
use glomers_protocol::is_client;
use glomers_simulator::inspection::turns::Cause;
use glomers_simulator::journal::{Happening, MessageId};
use glomers_simulator::network::{Links, Network};
use glomers_simulator::schedule::{Entry, Fate, Message, MessageName};
use glomers_simulator::{Run, Test};

use super::replays::Replays;
use crate::Outcome;
use crate::shrink::Candidate;

const NS_PER_MS: u64 = 1_000_000;

/// The limits on the replays that remove operations, and on those that change the order of events.
const OPERATION_REPLAYS: usize = 100;
const ORDER_REPLAYS: usize = 200;

/// The number of events that the search moves. It takes those that are nearest in time to an operation.
const MAX_MOVED: usize = 32;

/// The most events of its own node or service that an event is moved past.
const MAX_DISTANCE: usize = 3;

/// Two events whose order matters.
pub struct Order {
    /// The test of the failing run in which they occur.
    pub test: Test,
    /// That run.
    pub outcome: Outcome,
    /// The events, in the order that fails.
    pub events: [Event; 2],
    /// The index in `events` of the one that the passing replay moves.
    pub moved: usize,
    /// The time of that event in the passing replay, in nanoseconds since the load began.
    pub moved_to_ns: u64,
}

/// An event of a node or a service.
#[derive(Clone, Debug)]
pub struct Event {
    /// The time in nanoseconds since the load began.
    pub time_ns: u64,
    /// The index of the node's turn. `None` for an event of a service.
    pub turn: Option<usize>,
    /// The message that arrives. `None` for a timer.
    pub message: Option<MessageId>,
    /// The name of the node or the service.
    receiver: String,
    identity: Identity,
    /// The time at which the message was sent, in nanoseconds since the load began.
    sent_ns: u64,
}

/// The properties by which an event is recognized in another run.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Identity {
    /// The first request of the operation with this index in the schedule.
    Operation(usize),
    /// A message between servers, and its type.
    Message(MessageName, String),
    /// A timer, by its node and its time.
    Timer(usize, u64),
}

/// An attempt to move the event `moved` to the other side of the event `past`. Both are indexes of events.
#[derive(Clone, Copy)]
struct Move {
    moved: usize,
    past: usize,
}

/// Searches the failing run, which must have no faults. `recorded` is a test whose inspection records turns.
pub fn find(replays: &mut Replays<'_>, recorded: &Test) -> Option<Order> {
    // With fewer operations, it is trivially true that none succeeds.
    if replays.problem.kind != Anomaly::NoSuccess {
        replays.reduce(|replays| {
            replays.allow(OPERATION_REPLAYS);
            replays.remove_chunks(|candidate| (0..candidate.entries.len()).collect(), 1);
        });
    }
    replays.allow(ORDER_REPLAYS);
    let mut failing = replays.failing.clone();
    failing.test.inspection = recorded.inspection.clone();
    let outcome = replays.run(&failing).filter(|outcome| replays.is_shown_by(outcome))?;
    let events = events(&failing, &outcome.run);
    let mut tried = BTreeSet::new();
    for attempt in moves(&events) {
        if !tried.insert((attempt.moved, attempt.past > attempt.moved, events[attempt.past].time_ns)) {
            continue;
        }
        if let Some((past, moved_to_ns)) = try_move(replays, &failing, &outcome, &events, attempt) {
            let pair = [attempt.moved.min(past), attempt.moved.max(past)].map(|place| events[place].clone());
            let moved = usize::from(attempt.moved > past);
            return Some(Order { test: failing.scripted(), outcome, events: pair, moved, moved_to_ns });
        }
    }
    None
}

/// Replays a move. If the order matters, returns the farthest event that was passed, and the new time of the
/// moved one.
fn try_move(
    replays: &mut Replays<'_>,
    failing: &Candidate,
    original: &Outcome,
    events: &[Event],
    Move { moved, past }: Move,
) -> Option<(usize, u64)> {
    let (event, is_later) = (&events[moved], past > moved);
    let variant = beside(failing, event, events[past].time_ns, is_later)?;
    let outcome = replays.run(&variant)?;
    let (before, after) = (original.results.problems(), outcome.results.problems());
    let has_no_new_problem = after.difference(&before).all(|problem| problem.kind == Anomaly::NoSuccess);
    if replays.is_shown_by(&outcome) || !has_no_new_problem || outcome.results.valid == Valid::Unknown {
        return None;
    }
    let replayed = self::events(&variant, &outcome.run);
    let place_of = |event: &Event| replayed.iter().position(|other| other.identity == event.identity);
    let new_place = place_of(event)?;
    // A move passes all events of one instant, so the replay decides which of them was the farthest.
    let mut passed = (0..events.len()).filter(|other| {
        *other != moved
            && (*other > moved) == is_later
            && events[*other].receiver == events[past].receiver
            && events[*other].time_ns == events[past].time_ns
            && place_of(&events[*other]).is_some_and(|place| (place < new_place) == is_later)
    });
    let past = if is_later { passed.next_back() } else { passed.next() }?;
    let has_room = event.time_ns.abs_diff(events[past].time_ns) > NS_PER_MS;
    if let Some(short) = beside(failing, event, events[past].time_ns, !is_later).filter(|_| has_room) {
        replays.run(&short).filter(|outcome| replays.is_shown_by(outcome))?;
    }
    Some((past, replayed[new_place].time_ns))
}

/// The moves to try, the shortest first. Moves past the operations of other nodes come last.
fn moves(events: &[Event]) -> Vec<Move> {
    let is_operation = |place: &usize| matches!(events[*place].identity, Identity::Operation(_));
    let operations: Vec<usize> = (0..events.len()).filter(is_operation).collect();
    let mut movable: Vec<usize> =
        (0..events.len()).filter(|place| events[*place].message.is_some()).collect();
    movable.sort_by_cached_key(|place| {
        let gaps = operations.iter().map(|other| events[*other].time_ns.abs_diff(events[*place].time_ns));
        (gaps.min(), !is_operation(place))
    });
    movable.truncate(MAX_MOVED);
    let mut moves = Vec::new();
    for distance in 0..MAX_DISTANCE {
        for &moved in &movable {
            let is_neighbour = |other: &usize| events[*other].receiver == events[moved].receiver;
            let later = (moved + 1..events.len()).filter(is_neighbour).nth(distance);
            let earlier = (0..moved).rev().filter(is_neighbour).nth(distance);
            moves.extend(later.into_iter().chain(earlier).map(|past| Move { moved, past }));
        }
    }
    moves.extend(operations.windows(2).map(|pair| Move { moved: pair[0], past: pair[1] }));
    moves
}

/// The variant in which an event happens just after `time_ns`, or else just before it. Returns `None` if a
/// message would arrive before it is sent, or an operation would precede the load.
fn beside(failing: &Candidate, event: &Event, time_ns: u64, is_after: bool) -> Option<Candidate> {
    let mut variant = failing.clone();
    match &event.identity {
        Identity::Operation(place) => {
            let Entry::Operation(operation) = &mut variant.entries[*place] else { return None };
            // Half a millisecond avoids a tie with the messages, whose latencies are whole milliseconds.
            let step_ns = NS_PER_MS / 2;
            operation.at_ns = if is_after { time_ns + step_ns } else { time_ns.checked_sub(step_ns)? };
            variant.test.time_limit_ns = variant.test.time_limit_ns.max(operation.at_ns + 1);
        }
        Identity::Message(name, _) => {
            let flight_ns = time_ns.checked_sub(event.sent_ns)?;
            let latency_ms =
                if is_after { flight_ns / NS_PER_MS + 1 } else { flight_ns.checked_sub(1)? / NS_PER_MS };
            let fate = Fate { latency_ms: Some(latency_ms), ..Fate::default() };
            variant.entries.push(Entry::Message(Message { name: *name, fate }));
        }
        Identity::Timer(..) => return None,
    }
    Some(variant)
}

/// The events of a candidate's run since the load began, in order of time. Final operations are omitted,
/// because a schedule cannot move them.
fn events(candidate: &Candidate, run: &Run) -> Vec<Event> {
    let (journal, nodes) = (&run.journal, &candidate.test.options.nodes);
    let since_load = |time_ns: u64| time_ns.checked_sub(run.load_began_ns);
    let known = identities(candidate, run);
    let arrival = |message: MessageId, time_ns: u64, turn: Option<usize>| {
        let (identity, sent_ns) = known.get(&message)?.clone();
        let (time_ns, sent_ns) = (since_load(time_ns)?, since_load(sent_ns)?);
        let receiver = journal.dest(message).to_owned();
        Some(Event { time_ns, turn, message: Some(message), receiver, identity, sent_ns })
    };
    let of_nodes = run.turns.iter().enumerate().filter_map(|(place, turn)| match turn.cause {
        Cause::Message(message) => arrival(message, turn.time_ns, Some(place)),
        Cause::Timer => since_load(turn.time_ns).map(|time_ns| Event {
            time_ns,
            turn: Some(place),
            message: None,
            receiver: nodes[turn.node].clone(),
            identity: Identity::Timer(turn.node, time_ns),
            sent_ns: time_ns,
        }),
        _ => None,
    });
    let of_services = journal
        .moments()
        .filter(|moment| moment.happening == Happening::Received)
        .filter(|moment| nodes.iter().all(|node| node != journal.dest(moment.message)))
        .filter_map(|moment| arrival(moment.message, moment.time_ns, None));
    let mut events: Vec<Event> = of_nodes.chain(of_services).collect();
    events.sort_by_key(|event| event.time_ns);
    events
}

/// The identity and the send time of each message that a schedule can move.
fn identities(candidate: &Candidate, run: &Run) -> HashMap<MessageId, (Identity, u64)> {
    let (journal, test) = (&run.journal, &candidate.test);
    let nodes = test.options.nodes.len();
    let network =
        Network::new(test.network.clone(), &test.options.nodes, (Links::none(nodes), Links::none(nodes)));
    let requests = first_requests(candidate, run);
    let mut counts: HashMap<(u32, u32), u32> = HashMap::new();
    let mut identities = HashMap::new();
    for moment in journal.moments().filter(|moment| moment.happening == Happening::Sent) {
        let message = moment.message;
        let identity = match network.ends(journal.src(message), journal.dest(message)) {
            Some((src, dest)) => {
                let nth = *counts.entry((src, dest)).and_modify(|nth| *nth += 1).or_insert(1);
                Some(Identity::Message(MessageName { src, dest, nth }, journal.kind(message)))
            }
            None => requests.get(&message).copied().map(Identity::Operation),
        };
        identities.extend(identity.map(|identity| (message, (identity, moment.time_ns))));
    }
    identities
}

/// Maps the first request of each operation of the load to the operation's index in the schedule.
fn first_requests(candidate: &Candidate, run: &Run) -> HashMap<MessageId, usize> {
    let mut due: Vec<_> = (candidate.entries.iter().enumerate())
        .filter_map(|(place, entry)| match entry {
            Entry::Operation(operation) => Some((place, operation)),
            _ => None,
        })
        .collect();
    due.sort_by_key(|(_, operation)| operation.at_ns);
    let mut places: HashMap<usize, usize> = HashMap::new();
    for op in run.history.requests().filter(|op| !op.is_final) {
        let Process::Client(process) = op.process else { continue };
        // A worker begins its operations in the order in which they are due.
        let worker = candidate.test.options.worker_of(process);
        let next = due.iter().position(|(_, operation)| operation.worker == worker);
        places.extend(next.map(|next| (op.index, due.remove(next).0)));
    }
    let requests = run.exchanges.iter().filter(|(message, _)| is_client(run.journal.src(*message)));
    requests.filter_map(|(message, op)| Some((*message, places.remove(&(*op as usize))?))).collect()
}
