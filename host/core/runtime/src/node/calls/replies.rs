//! Keeps real replies, with which the node can answer the equal calls of a temporary instance.

use glomers_protocol::ErrorCode;
use rustc_hash::FxHashMap;

use super::super::event::Event;
use crate::guest::Failure;

/// The memory limit of the stored replies. When they exceed it, all are discarded.
const MAX_BYTES: usize = 4 << 20;

type Reply = Result<String, Failure>;

/// The last reply to each call, by the hash of its arguments.
#[derive(Clone, Default)]
pub(in crate::node) struct Replies {
    last: FxHashMap<u64, Reply>,
    bytes: usize,
}

impl Replies {
    /// Stores the outcome of a call and returns true, unless it is a timeout.
    pub fn keep(&mut self, digest: u64, outcome: &Result<&str, Failure>) -> bool {
        if outcome.as_ref().is_err_and(|failure| failure.code == ErrorCode::TIMEOUT.0) {
            return false;
        }
        if self.bytes > MAX_BYTES {
            *self = Replies::default();
        }
        self.bytes += size_of::<Reply>() + outcome.as_ref().map_or_else(|it| it.text.len(), |it| it.len());
        self.last.insert(digest, outcome.clone().map(str::to_owned));
        true
    }

    pub fn forget(&mut self, digest: u64) {
        self.last.remove(&digest);
    }

    pub fn contains(&self, digest: u64) -> bool {
        self.last.contains_key(&digest)
    }

    /// The event that gives `call` the last reply to an equal call.
    pub fn answer(&self, call: u64, digest: u64) -> Option<Event<'static>> {
        self.last.get(&digest).map(|reply| Event::Reply { call, outcome: reply.clone().map(Into::into) })
    }
}
