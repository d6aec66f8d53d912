//! The state of a chunked snapshot transfer (§7 of the paper), at both ends. None of it is saved: after a
//! restart or a swap the transfer starts again.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::log::{Position, Term};

/// A serialized snapshot, shared by all followers that need it.
#[derive(Debug)]
pub(crate) struct Image {
    pub(crate) last: Position,
    pub(crate) chunks: Vec<String>,
}

/// The leader's state for one snapshot transfer.
#[derive(Debug)]
pub(crate) struct Upload {
    /// The transfer's ID, which is the leader's message sequence number when it started.
    pub(crate) id: u64,
    pub(crate) image: Arc<Image>,
    /// How many chunks have been sent.
    pub(crate) sent: usize,
    /// How many chunks the follower has, counted from the first.
    pub(crate) received: usize,
}

/// The follower's state for one snapshot transfer.
#[derive(Default)]
pub(crate) struct Download {
    /// The leader's term and the upload's ID. A later transfer has a larger pair.
    pub(crate) id: (Term, u64),
    pub(crate) last: Position,
    pub(crate) chunks: BTreeMap<usize, String>,
}

impl Download {
    /// The number of chunks before the first gap.
    pub(crate) fn received(&self) -> usize {
        self.chunks.keys().enumerate().take_while(|(expected, number)| expected == *number).count()
    }

    pub(crate) fn into_text(self) -> String {
        self.chunks.into_values().collect::<Vec<_>>().concat()
    }
}
