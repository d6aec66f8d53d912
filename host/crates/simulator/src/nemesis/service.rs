//! The ways in which a service call can fail. They model the NATS-backed services in the drivers'
//! `cluster/services`. Maelstrom's own services never fail.

use std::fmt;
use std::str::FromStr;

use glomers_protocol::ErrorCode;
use rand::RngExt;
use rand::seq::IndexedRandom;

use crate::random::{Probability, Stream};

/// How one call fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallFailure {
    /// No effect and no reply.
    LostRequest,
    /// The call takes effect, and gets no reply.
    LostReply,
    /// Error 11, and no effect.
    Unavailable,
    /// Error 13, and no effect.
    CrashBefore,
    /// The call takes effect, and gets error 13.
    CrashAfter,
}

impl CallFailure {
    /// Every failure, in the order of declaration.
    pub const ALL: [CallFailure; 5] = [
        CallFailure::LostRequest,
        CallFailure::LostReply,
        CallFailure::Unavailable,
        CallFailure::CrashBefore,
        CallFailure::CrashAfter,
    ];

    pub(crate) fn draw(rng: &mut Stream) -> CallFailure {
        *CallFailure::ALL.choose(rng).expect("the list is not empty")
    }

    /// The failure's name in a schedule.
    pub fn as_str(self) -> &'static str {
        match self {
            CallFailure::LostRequest => "lost-request",
            CallFailure::LostReply => "lost-reply",
            CallFailure::Unavailable => "unavailable",
            CallFailure::CrashBefore => "crash-before",
            CallFailure::CrashAfter => "crash-after",
        }
    }

    /// Whether the service executes the request.
    pub fn takes_effect(self) -> bool {
        matches!(self, CallFailure::LostReply | CallFailure::CrashAfter)
    }

    /// The error that the caller receives, if any. Its text does not reveal whether the call took effect.
    pub fn error(self) -> Option<(ErrorCode, &'static str)> {
        match self {
            CallFailure::LostRequest | CallFailure::LostReply => None,
            CallFailure::Unavailable => {
                Some((ErrorCode::TEMPORARILY_UNAVAILABLE, "the service has no leader"))
            }
            CallFailure::CrashBefore | CallFailure::CrashAfter => {
                Some((ErrorCode::CRASH, "the service did not confirm the request"))
            }
        }
    }

    /// Describes the failure, as a phrase that follows "the call".
    pub(crate) fn predicate(self) -> &'static str {
        match self {
            CallFailure::LostRequest => "is lost before it takes effect",
            CallFailure::LostReply => "takes effect, but gets no reply",
            CallFailure::Unavailable => "fails with error 11",
            CallFailure::CrashBefore => "fails with error 13 and has no effect",
            CallFailure::CrashAfter => "takes effect, but fails with error 13",
        }
    }
}

impl FromStr for CallFailure {
    type Err = String;

    fn from_str(text: &str) -> Result<CallFailure, String> {
        CallFailure::ALL.into_iter().find(|failure| failure.as_str() == text).ok_or_else(|| {
            let known = CallFailure::ALL.map(CallFailure::as_str).join(", ");
            format!("unknown failure `{text}`; expected one of: {known}")
        })
    }
}

/// Which calls of a victim fail while the fault lasts.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Outage {
    /// Every call fails in the same way, which exhausts any number of retries.
    Total(CallFailure),
    /// Each call fails with this probability, in a random way. A schedule lists those calls, as it lists lost
    /// messages.
    Partial(Probability),
}

impl Outage {
    pub(crate) fn draw(rng: &mut Stream) -> Outage {
        if rng.random_ratio(1, 3) { Outage::Total(CallFailure::draw(rng)) } else { Outage::draw_partial(rng) }
    }

    pub(crate) fn draw_partial(rng: &mut Stream) -> Outage {
        Outage::Partial(Probability::percent(*[10, 25, 50].choose(rng).expect("the list is not empty")))
    }
}

impl fmt::Display for Outage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Outage::Total(failure) => write!(f, "every call {}", failure.predicate()),
            Outage::Partial(probability) => write!(f, "a call fails with probability {probability}"),
        }
    }
}
