//! The sender of the message that is being handled, and deferred replies.

use std::cell::RefCell;
use std::marker::PhantomData;
use std::sync::Arc;

use serde::de;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::error::Result;
use crate::host::{Incoming, RequestId};
use crate::runtime::{ReplyTo, Runtime};

/// The sender and the raw body of the message that is being handled. It also lets a handler defer its reply.
pub struct Origin {
    runtime: Arc<Runtime>,
    message: Incoming,
}

impl Origin {
    pub(crate) fn new(runtime: Arc<Runtime>, message: Incoming) -> Self {
        Origin { runtime, message }
    }

    /// The sender's name.
    pub fn src(&self) -> &str {
        &self.message.src
    }

    /// Whether the sender expects a reply.
    pub fn is_request(&self) -> bool {
        self.message.request.is_some()
    }

    /// The request's ID, if the sender expects a reply.
    pub fn request(&self) -> Option<RequestId> {
        self.message.request
    }

    /// Whether this request has expired, so that a reply would be dropped. Only clients' requests expire.
    pub fn is_expired(&self) -> bool {
        let is_client = self.message.src.starts_with('c');
        is_client && self.message.request.is_some_and(|request| self.runtime.has_expired(request))
    }

    /// The body as the sender wrote it, for example to forward it.
    pub fn body(&self) -> &str {
        &self.message.body
    }

    /// Lets the request be answered later, by another task or in another event. The handler itself then
    /// returns `Ok(None)`. Only the first answer counts.
    pub fn defer<T: Serialize>(&self) -> Deferred<T> {
        let reply_to = ReplyTo::sender_of(&self.message);
        Deferred { runtime: self.runtime.clone(), reply_to, of: PhantomData }
    }
}

/// A handle for replying to a request later, from [`Origin::defer`]. If it is dropped unused, the sender gets
/// no reply.
#[must_use = "the sender is waiting for a reply"]
pub struct Deferred<T> {
    runtime: Arc<Runtime>,
    reply_to: ReplyTo,
    of: PhantomData<fn(T)>,
}

impl<T> Deferred<T> {
    /// The ID of the deferred request, if its sender expects a reply.
    pub fn request(&self) -> Option<RequestId> {
        match self.reply_to {
            ReplyTo::Request(request) => Some(request),
            ReplyTo::Nobody { .. } => None,
        }
    }
}

impl<T: Serialize> Deferred<T> {
    /// Answers the request.
    pub fn answer(self, outcome: Result<T>) {
        self.runtime.answer(&self.reply_to, outcome);
    }
}

/// Serializes only the identity of the request.
impl<T> Serialize for Deferred<T> {
    fn serialize<Z: Serializer>(&self, serializer: Z) -> std::result::Result<Z::Ok, Z::Error> {
        self.reply_to.serialize(serializer)
    }
}

/// Deserializes only as part of the state that a node [loads in a hot swap](crate::Migrate).
impl<'de, T> Deserialize<'de> for Deferred<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> std::result::Result<Self, D::Error> {
        let reply_to = ReplyTo::deserialize(deserializer)?;
        let runtime = LOADING
            .with_borrow(Clone::clone)
            .ok_or_else(|| de::Error::custom("a `Deferred` can be deserialized only during a hot swap"))?;
        Ok(Deferred { runtime, reply_to, of: PhantomData })
    }
}

thread_local! {
    /// The runtime of the node whose state is being loaded. A deserialized `Deferred` needs it to reply, and
    /// serde cannot pass it as an argument.
    static LOADING: RefCell<Option<Arc<Runtime>>> = const { RefCell::new(None) };
}

/// A guard that allows a [`Deferred`] to be deserialized until the guard is dropped.
pub(crate) struct Loading;

impl Loading {
    /// Binds each `Deferred` that is deserialized from now on to `runtime`.
    pub(crate) fn begin(runtime: &Arc<Runtime>) -> Loading {
        LOADING.set(Some(runtime.clone()));
        Loading
    }
}

impl Drop for Loading {
    fn drop(&mut self) {
        LOADING.set(None);
    }
}
