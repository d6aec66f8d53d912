//! The earlier durable states of a disk, from which the `restore` fault takes its copy.

use glomers_protocol::interface::disk::{Change, Contents};

/// A first state, and every change since then with its time on the run's clock.
pub(super) struct Archive {
    first: Contents,
    revisions: Vec<(u64, Revision)>,
}

/// A change of the durable state.
pub(super) enum Revision {
    /// A write has become durable.
    Write(Change),
    /// A fault has replaced the durable state with these contents.
    Replacement(Contents),
}

impl Archive {
    pub fn new(first: Contents) -> Archive {
        Archive { first, revisions: Vec::new() }
    }

    pub fn add(&mut self, time_ns: u64, revision: Revision) {
        self.revisions.push((time_ns, revision));
    }

    /// The durable state at `time_ns`, or the first state if the archive began after that time.
    pub fn at(&self, time_ns: u64) -> Contents {
        let mut base = &self.first;
        let mut writes = Vec::new();
        for (_, revision) in self.revisions.iter().take_while(|(at_ns, _)| *at_ns <= time_ns) {
            match revision {
                Revision::Write(change) => writes.push(change),
                Revision::Replacement(contents) => (base, writes) = (contents, Vec::new()),
            }
        }
        let mut contents = base.clone();
        writes.into_iter().for_each(|change| contents.apply(change));
        contents
    }
}
