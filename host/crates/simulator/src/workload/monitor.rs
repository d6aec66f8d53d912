//! The events that a workload's monitor can observe but clients cannot: messages and node states.

/// The kinds of event to which a monitor subscribes. Each one slows down the run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Watched {
    /// Every message, when it is sent and when it is received.
    pub messages: bool,
    /// Every change of a node's state.
    pub states: bool,
}

/// An internal event of the cluster that a monitor can observe.
#[derive(Clone, Copy, Debug)]
pub enum Event<'e> {
    /// A message was sent.
    Sent(Message<'e>),
    /// A message was received.
    Received(Message<'e>),
    /// A node's state changed.
    Changed {
        /// The node's name.
        node: &'e str,
        /// The new state as JSON, or `null` if the node is down.
        state: &'e str,
    },
}

/// A message on the network.
#[derive(Clone, Copy, Debug)]
pub struct Message<'e> {
    /// The sender.
    pub src: &'e str,
    /// The recipient.
    pub dest: &'e str,
    /// The body as JSON.
    pub body: &'e str,
}

/// A callback that receives events in order. Times are in nanoseconds since the load began, so earlier events
/// have negative times.
pub type Watcher<'w> = dyn FnMut(i64, Event<'_>) + 'w;
