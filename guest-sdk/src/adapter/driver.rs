//! The event loop around a library that has no I/O of its own.

use std::time::Duration;

use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Serialize, Serializer};

use super::input::{Input, LinkEvent};
use super::io::Io;
use super::operator::Action;
use super::payload::Payload;
use crate::error::Result;
use crate::handler::Handler;
use crate::host::Context;
use crate::inspect::Inspect;
use crate::node::Node;
use crate::origin::Origin;

/// Connects a synchronous library to a node. Export it as an [`AdapterNode`]; the [module](super) has an
/// example.
#[expect(unused_variables, reason = "default methods name their parameters for the documentation")]
pub trait Adapter: Sized + Send + 'static {
    /// The clients' requests, as for [`Handler::Request`].
    type Request: DeserializeOwned;

    /// The time between two calls of [`on_tick`](Self::on_tick).
    const TICK: Duration = Duration::from_millis(50);

    /// Creates the library from the disk, at the first start and after each crash. An error stops the node.
    fn open(io: &Io) -> Result<Self>;

    /// Handles a request. Reply with [`Io::reply`] and [`Origin::defer`], or return an error, which is sent
    /// at once.
    fn on_request(&mut self, io: &Io, request: Self::Request, origin: &Origin) -> Result<()>;

    /// Handles a peer's message. An error is logged.
    fn on_payload(&mut self, io: &Io, from: &str, payload: Payload) -> Result<()>;

    /// Advances the library's clock.
    fn on_tick(&mut self, io: &Io) {}

    /// Handles an operator action. Use [`declare`](super::declare) to make a hunt generate actions.
    fn on_action(&mut self, io: &Io, action: Action) {}

    /// Handles a broken or restored connection.
    fn on_link(&mut self, io: &Io, event: LinkEvent) {}

    /// Reports that the writes before an [`Io::mark`] are durable.
    fn on_sync(&mut self, io: &Io, mark: u64) {}

    /// Takes the library's output: stores, sends and applies it. Runs after each method above and after each
    /// sync. To collect larger batches, return early while [`Io::is_syncing`].
    fn flush(&mut self, io: &Io) {}

    /// The node state for reports and invariants, as for [`Inspect::inspect`].
    fn inspect(&self) -> impl Serialize {}
}

/// The [`Handler`] that runs an [`Adapter`]: `export!(AdapterNode<Server>, inspect)`.
pub struct AdapterNode<A>(Option<(A, Io)>);

impl<A: Adapter> AdapterNode<A> {
    /// The adapter, for assertions in unit tests.
    pub fn adapter(&self) -> &A {
        &self.0.as_ref().expect("the node has started").0
    }

    fn step<T>(node: &Node<Self>, event: impl FnOnce(&mut A, &Io) -> T) -> T {
        let mut state = node.state();
        let (adapter, io) = state.0.as_mut().expect("the node has started");
        let result = event(adapter, io);
        adapter.flush(io);
        result
    }
}

impl<A: Adapter> Handler for AdapterNode<A> {
    type Request = IgnoredAny;
    type Response = ();

    fn init(_: &Context) -> Result<Self> {
        Ok(AdapterNode(None))
    }

    fn open(node: &Node<Self>) -> Result<()> {
        let listener = node.clone();
        let io = Io::with_listener(node, move |mark| {
            Self::step(&listener, |adapter, io| mark.map(|mark| adapter.on_sync(io, mark)));
        });
        node.state().0 = Some((A::open(&io)?, io));
        Ok(())
    }

    fn start(node: &Node<Self>) {
        Self::step(node, |_, _| {});
        let ticker = node.clone();
        node.spawn(async move {
            loop {
                ticker.sleep(A::TICK).await;
                Self::step(&ticker, A::on_tick);
            }
        });
    }

    async fn handle(node: Node<Self>, _: IgnoredAny, origin: Origin) -> Result<()> {
        let input = Input::parse(&node, &origin)?;
        Self::step(&node, |adapter, io| {
            match input {
                Input::Request(request) => adapter.on_request(io, request, &origin)?,
                Input::Payload(payload) => adapter.on_payload(io, origin.src(), payload)?,
                Input::Action(action) => adapter.on_action(io, action),
                Input::Link(event) => adapter.on_link(io, event),
            }
            Ok(())
        })
    }
}

impl<A: Adapter> Serialize for AdapterNode<A> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.adapter().inspect().serialize(serializer)
    }
}

impl<A: Adapter> Inspect for AdapterNode<A> {}
