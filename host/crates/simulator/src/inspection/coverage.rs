//! Behavioural coverage of a run: the kinds of messages that nodes sent in reaction to each other kind, and
//! the outcomes of operations. Once coverage stops growing, a search is unlikely to find more with the same
//! strategy.

use std::hash::{Hash, Hasher};

use glomers_checker::history::Op;
use glomers_traffic::shape;
use rustc_hash::{FxHashSet, FxHasher};

use crate::inspection::turns::Cause;
use crate::journal::MessageId;

/// The distinct behaviours observed in a run.
#[derive(Debug, Default)]
pub struct Coverage {
    /// One hash for each behaviour.
    pub features: FxHashSet<u64>,
}

pub(super) fn feature(what: impl Hash) -> u64 {
    let mut hasher = FxHasher::default();
    what.hash(&mut hasher);
    hasher.finish()
}

/// The shape hash of the message that triggered a node's step, if a message did.
pub(crate) fn shape_of(cause: Cause, shapes: &[u64]) -> Option<u64> {
    match cause {
        Cause::Message(message) | Cause::Sync(Some(message)) => Some(shapes[message as usize]),
        _ => None,
    }
}

impl Coverage {
    /// Records one step of a node, by pairing its cause with each message from ID `first` onwards. `shapes`
    /// has the shape hash of every message, indexed by ID.
    pub(crate) fn add_turn(&mut self, cause: Cause, first: MessageId, shapes: &[u64]) {
        let cause = shape_of(cause, shapes);
        self.features.extend(shapes[first as usize..].iter().map(|sent| feature((cause, sent))));
    }

    /// Records an operation's function, completion type and kind of error.
    pub(crate) fn add_outcome(&mut self, op: &Op) {
        let error = op.error.as_ref().map(|error| shape(&error.to_string()));
        self.features.insert(feature((&*op.f, op.kind as u8, error)));
    }
}
