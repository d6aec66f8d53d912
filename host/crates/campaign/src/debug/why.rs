//! Why a field is what it is: the event that changed it last, what caused that, and so on, back to a client or a timer.

use glomers_checker::history::Op;
use glomers_simulator::inspection::turns::{Cause, Turn};
use glomers_simulator::journal::{Happening, MessageId};
use serde_json::Value;

use super::stop::{Field, Stop, previous};
use super::track::Track;
use super::work::Work;

/// Where a field got the value that it has.
pub struct Reason {
    /// What it was before.
    pub before: Option<Value>,
    /// What it is now.
    pub now: Option<Value>,
    /// What led to it, the last first.
    pub links: Vec<Link>,
}

/// One thing that led to another.
pub enum Link {
    /// An event of a node, by its place among all.
    Turn(usize),
    /// A service answered this request.
    Service(MessageId),
    /// A client sent this message, for an operation if it is known for which: the index of its invocation.
    Client(MessageId, Option<usize>),
}

/// Why a node's field is what it is at a place; none if it has never changed.
pub fn why(track: &Track, place: usize, node: usize, field: &Field) -> Option<Reason> {
    let stop = Stop::Change(field.clone(), Some(node));
    // One further on, since a search leaves out where it begins.
    let (changed, _) = previous(track, place + 1, &[&stop], &Work::default()).ok()??;
    let value = |place| field.of(track.state(place, node).as_deref()).cloned();
    Some(Reason { before: value(changed - 1), now: value(changed), links: links(track, changed - 1) })
}

/// What led to an event, which comes first.
fn links(track: &Track, turn: usize) -> Vec<Link> {
    let mut links = vec![Link::Turn(turn)];
    let mut cause = track.turns()[turn].cause;
    let mut place = turn;
    loop {
        let message = match cause {
            Cause::Message(message) => message,
            Cause::Sync(Some(message)) => {
                let has_written = |turn: &Turn| turn.cause == Cause::Message(message);
                let Some(writer) = track.turns()[..place].iter().rposition(has_written) else { break };
                links.push(Link::Turn(writer));
                (place, cause) = (writer, Cause::Message(message));
                continue;
            }
            _ => break,
        };
        if let Some(sender) = track.sender(message) {
            links.push(Link::Turn(sender));
            (place, cause) = (sender, track.turns()[sender].cause);
        } else if let Some(request) = answered(track, message) {
            links.push(Link::Service(request));
            cause = Cause::Message(request);
        } else {
            links.push(Link::Client(message, operation(track, message).map(|op| op.index)));
            break;
        }
    }
    links
}

/// The request that a service answered with a message: it answers as soon as it has it.
fn answered(track: &Track, reply: MessageId) -> Option<MessageId> {
    let moments = track.moments();
    let sent = moments.iter().position(|moment| moment.message == reply)?;
    let before = moments.get(sent.checked_sub(1)?)?;
    let messages = &track.recording.messages;
    let is_asked = before.happening == Happening::Received
        && messages.message(before.message).dest == messages.message(reply).src;
    is_asked.then_some(before.message)
}

/// The operation for which a client sent a message.
fn operation(track: &Track, message: MessageId) -> Option<&Op> {
    let (_, index) = track.recording.exchanges.iter().find(|(known, _)| *known == message)?;
    track.recording.history.ops().get(index)
}
