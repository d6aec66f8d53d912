//! The inputs and outputs of a Raft server.

use crate::machine::StateMachine;
use crate::members::Slot;
use crate::message::Message;

/// The ID of a client request, chosen by the caller.
pub type Ticket = u64;

/// An event for a server to handle.
pub enum Input<M: StateMachine> {
    /// Drives the timeouts. The caller sends a tick every few milliseconds.
    Tick,
    /// A message has arrived from the server in this slot.
    Receive(Slot, Message<M>),
    /// A client submits a command.
    Propose(Ticket, M::Command),
    /// A client submits a read-only query.
    Query(Ticket, M::Query),
}

/// An action that the caller must perform for the server.
pub enum Output<M: StateMachine> {
    /// Send a message to the server in this slot.
    Send(Slot, Message<M>),
    /// Reply to the client with this result.
    Answer(Ticket, M::Answer),
    /// Reply to the client with an error.
    Refuse(Ticket, Refusal),
}

/// Why a client request failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// No leader is known, or the server is overloaded. The request will never take effect.
    Unavailable,
    /// The request may or may not take effect.
    Unknown,
}
