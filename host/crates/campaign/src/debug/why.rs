//! Explains the value of a state field. Finds the event that last changed the field, and follows the chain of
//! causes back to a client request or a timer.

use glomers_checker::history::Op;
use glomers_simulator::inspection::turns::{Cause, Turn};
use glomers_simulator::journal::{Happening, MessageId};
use serde_json::Value;

use super::stop::{Field, Stop, previous};
use super::track::Track;

/// The last change of a state field, and the causes of that change.
pub struct Reason {
    /// The field's value before the change.
    pub before: Option<Value>,
    /// The field's value after the change.
    pub now: Option<Value>,
    /// The chain of causes, from the event that changed the field back to the earliest cause.
    pub links: Vec<Link>,
}

/// One step in a chain of causes.
pub enum Link {
    /// A node handled the event at this index of [`Track::turns`].
    Turn(usize),
    /// A service answered this request.
    Service(MessageId),
    /// A client sent this message. The second field is the history index of the operation's invocation, if
    /// the operation is known.
    Client(MessageId, Option<usize>),
}

/// Explains the value that `field` has on `node` at position `place`. Returns `None` if the field has not
/// changed up to that position.
pub fn why(track: &Track, place: usize, node: usize, field: &Field) -> Option<Reason> {
    let stop = Stop::Change(field.clone(), Some(node));
    // Search from `place + 1`, because `previous` excludes the position at which it starts.
    let (changed, _) = previous(track, place + 1, &[&stop], &false.into()).ok()??;
    let value = |place| field.of(track.state(place, node).as_deref()).cloned();
    Some(Reason { before: value(changed - 1), now: value(changed), links: links(track, changed - 1) })
}

/// Returns the event at index `turn`, followed by its causes from the latest to the earliest.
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

/// Returns the request to which a service sent `reply`. A service replies immediately, so it received the
/// request in the message event just before the reply.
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
