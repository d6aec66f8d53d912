//! What a run has been through: which kind of message was answered with which, and what came of operations. A search that
//! meets nothing new any more has little left to find in the same way.

use std::hash::{Hash, Hasher};

use glomers_checker::history::Op;
use glomers_protocol::shape;
use rustc_hash::{FxHashSet, FxHasher};

use crate::inspection::turns::Cause;
use crate::journal::MessageId;

/// What has happened in a run, each kind of thing as a number that tells it apart.
#[derive(Debug, Default)]
pub struct Coverage {
    /// The numbers.
    pub features: FxHashSet<u64>,
}

pub(super) fn feature(what: impl Hash) -> u64 {
    let mut hasher = FxHasher::default();
    what.hash(&mut hasher);
    hasher.finish()
}

/// The shape of the message behind a cause, if there is one.
pub(crate) fn shape_of(cause: Cause, shapes: &[u64]) -> Option<u64> {
    match cause {
        Cause::Message(message) | Cause::Sync(Some(message)) => Some(shapes[message as usize]),
        _ => None,
    }
}

impl Coverage {
    /// Adds what a node did for this cause: each kind of message that it sent since there was a message `first`. `shapes` are
    /// those of all messages.
    pub(crate) fn add_turn(&mut self, cause: Cause, first: MessageId, shapes: &[u64]) {
        let cause = shape_of(cause, shapes);
        self.features.extend(shapes[first as usize..].iter().map(|sent| feature((cause, sent))));
    }

    /// Adds what came of an operation.
    pub(crate) fn add_outcome(&mut self, op: &Op) {
        let error = op.error.as_ref().map(|error| shape(&error.to_string()));
        self.features.insert(feature((&*op.f, op.kind as u8, error)));
    }
}
