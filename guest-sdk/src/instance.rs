//! The entry point for events: runs a [`Handler`] on a [`Host`].

use std::sync::Arc;

use crate::error::{ErrorCode, Result};
use crate::executor::lock;
use crate::handler::Handler;
use crate::host::{CallId, Context, Host, Incoming, Outcome, RequestId, TimerId};
use crate::inspect::{self, Inspect};
use crate::message::{from_body, from_peer_body};
use crate::migrate::{self, Migrate, Saved};
use crate::node::Node;
use crate::origin::Origin;
use crate::runtime::{ReplyTo, Runtime};

/// A running node. `export!` makes one inside a component; with a host of your own you can drive one by hand.
pub struct Instance<S: Handler> {
    node: Node<S>,
}

impl<S: Handler> Instance<S> {
    /// Starts a node.
    pub fn start(host: impl Host, context: Context) -> Result<Self> {
        let state = S::init(&context)?;
        let instance = Instance { node: Node::new(Runtime::new(host, context), state) };
        let node = &instance.node;
        instance.enter().start(|| S::open(node), || S::start(node))?;
        Ok(instance)
    }

    /// Starts a node with the state of its predecessor.
    pub fn load(host: impl Host, context: Context, saved: &Saved) -> Result<Self>
    where
        S: Migrate,
    {
        let instance = Self::restore(host, context, saved, None)?;
        instance.resume()?;
        Ok(instance)
    }

    /// Loads a predecessor's state without running the start hook. New fields get their values from
    /// `initial`, the JSON of the state that `init` returned.
    pub(crate) fn restore(
        host: impl Host,
        context: Context,
        saved: &Saved,
        initial: Option<&str>,
    ) -> Result<Self>
    where
        S: Migrate,
    {
        let runtime = Runtime::new(host, context);
        let state = migrate::load(&runtime, saved, initial)?;
        Ok(Instance { node: Node::new(runtime, state) })
    }

    /// Runs the start hook of a restored node.
    pub(crate) fn resume(&self) -> Result<()>
    where
        S: Migrate,
    {
        self.enter().start(|| Ok(()), || S::resume(&self.node))
    }

    /// Saves the state for a hot swap. Returns `None` while a handler or a non-resident task is in progress.
    pub fn save(&self) -> Result<Option<Saved>>
    where
        S: Migrate,
    {
        if !self.node.runtime().is_at_rest() {
            return Ok(None);
        }
        migrate::save(self.node.runtime(), &*self.node.state()).map(Some)
    }

    /// The node's inspected state, as JSON. Call it between events.
    pub fn inspect(&self) -> String
    where
        S: Inspect,
    {
        inspect::to_json(&*self.node.state(), &self.node.runtime().context)
    }

    /// Returns the runtime at the start of an event, and directs libraries' log records to this node.
    fn enter(&self) -> &Arc<Runtime> {
        #[cfg(any(feature = "log", feature = "tracing"))]
        crate::adapter::logging::enter(self.node.runtime());
        self.node.runtime()
    }

    /// The handle to this instance's node.
    pub fn node(&self) -> &Node<S> {
        &self.node
    }

    /// Runs a message's handler until it finishes or has to wait.
    pub fn on_message(&self, message: Incoming) {
        let runtime = self.enter();
        let request = from_body::<S::Request>(&message.body).or_else(|error| {
            if self.node.index_of(&message.src).is_some() {
                from_peer_body(&message.body)
            } else {
                Err(error)
            }
        });
        match request {
            Ok(request) => {
                let id = message.request;
                runtime.executor.run_with(Box::pin(answer(self.node.clone(), request, message)), id);
            }
            Err(error) if error.code == ErrorCode::NotSupported && message.request.is_none() => {
                lock(&runtime.dropped).log_unhandled(&*runtime.host, &message, &error);
            }
            Err(error) => runtime.refuse(&ReplyTo::sender_of(&message), &error),
        }
    }

    /// Delivers the outcome of a call.
    pub fn on_reply(&self, call: CallId, outcome: Outcome) {
        self.enter().reset_output();
        self.node.runtime().calls.deliver(call, outcome);
        self.node.runtime().executor.run();
    }

    /// Delivers a timer event.
    pub fn on_timer(&self, timer: TimerId) {
        self.enter().reset_output();
        self.node.runtime().timers.deliver(timer, ());
        self.node.runtime().executor.run();
    }

    /// Reports that a client's request has expired.
    pub fn on_expired(&self, request: RequestId) {
        self.enter().expire(request);
        S::expired(&self.node, request);
        self.node.runtime().executor.run();
    }
}

impl<S: Handler> Drop for Instance<S> {
    /// Drops the tasks to break a reference cycle: they hold handles to the node, which owns them.
    fn drop(&mut self) {
        self.node.runtime().executor.clear();
    }
}

async fn answer<S: Handler>(node: Node<S>, request: S::Request, message: Incoming) {
    let runtime = node.runtime().clone();
    let reply_to = ReplyTo::sender_of(&message);
    let outcome = S::handle(node, request, Origin::new(runtime.clone(), message)).await;
    runtime.answer(&reply_to, outcome);
}
