//! An input of the guest, as data. The node delivers it, and can keep it for a replay or for another version.

use std::borrow::Cow;

use glomers_protocol::ErrorCode;

use super::calls::{Wakeup, failure};
use crate::guest::{Failure, Guest, Host, Message, Trap};

/// One call into the guest after it has started.
#[derive(Clone)]
pub(super) enum Event<'a> {
    Message {
        src: Cow<'a, str>,
        request: Option<u64>,
        body: Cow<'a, str>,
    },
    Reply {
        call: u64,
        outcome: Result<Cow<'a, str>, Failure>,
    },
    Synced(u64),
    Timer(u64),
    Expired(u64),
    /// This variant and the following ones must not change the guest's state. They can change its memory, so
    /// a replay repeats them.
    Inspect,
    Save,
    Snapshot,
    ListWork,
    ListVariables,
    Probation(bool),
    DeferTimers,
}

impl Event<'_> {
    /// A timeout of `call`. A temporary instance has no network, so its calls end in this way.
    pub fn timeout(call: u64) -> Event<'static> {
        Event::Reply { call, outcome: Err(failure(ErrorCode::TIMEOUT, "no answer in time")) }
    }

    #[inline]
    pub fn deliver<H: Host>(&self, guest: &mut Guest<H>) -> Result<(), Trap> {
        match self {
            Event::Message { src, request, body } => {
                guest.on_message(Message { src, request: *request, body })
            }
            Event::Reply { call, outcome } => guest.on_reply(*call, outcome.as_deref()),
            Event::Synced(call) => guest.on_reply(*call, Ok("null")),
            Event::Timer(timer) => guest.on_timer(*timer),
            Event::Expired(request) => guest.on_expired(*request),
            Event::Inspect => guest.state().map(drop),
            Event::Save => guest.save().map(drop),
            Event::Snapshot => guest.snapshot().map(drop),
            Event::ListVariables => guest.variables().map(drop),
            Event::ListWork => guest.work().map(drop),
            Event::Probation(is_on) => guest.set_probation(*is_on),
            Event::DeferTimers => guest.defer_timers(),
        }
    }

    /// Whether the event can change the guest's state.
    pub fn is_input(&self) -> bool {
        matches!(self, Event::Message { .. } | Event::Expired(_)) || self.wakeup().is_some()
    }

    /// The ID of the request, if the event delivers one.
    pub fn request(&self) -> Option<u64> {
        if let Event::Message { request, .. } = self { *request } else { None }
    }

    /// The call or the timer that this event completes, if any.
    pub fn wakeup(&self) -> Option<Wakeup> {
        match self {
            Event::Reply { call, .. } | Event::Synced(call) => Some(Wakeup::Call(*call)),
            Event::Timer(timer) => Some(Wakeup::Timer(*timer)),
            _ => None,
        }
    }

    /// The approximate memory that a stored copy takes.
    pub fn bytes(&self) -> usize {
        size_of::<Event<'_>>()
            + match self {
                Event::Message { src, body, .. } => src.len() + body.len(),
                Event::Reply { outcome: Ok(body), .. } => body.len(),
                Event::Reply { outcome: Err(failure), .. } => failure.text.len(),
                _ => 0,
            }
    }

    pub fn into_owned(self) -> Event<'static> {
        let own = |text: Cow<'_, str>| Cow::Owned(text.into_owned());
        match self {
            Event::Message { src, request, body } => {
                Event::Message { src: own(src), request, body: own(body) }
            }
            Event::Reply { call, outcome } => Event::Reply { call, outcome: outcome.map(own) },
            Event::Synced(call) => Event::Synced(call),
            Event::Timer(timer) => Event::Timer(timer),
            Event::Expired(request) => Event::Expired(request),
            Event::Inspect => Event::Inspect,
            Event::Save => Event::Save,
            Event::Snapshot => Event::Snapshot,
            Event::ListVariables => Event::ListVariables,
            Event::ListWork => Event::ListWork,
            Event::Probation(is_on) => Event::Probation(is_on),
            Event::DeferTimers => Event::DeferTimers,
        }
    }
}
