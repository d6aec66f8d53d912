//! Connects the key-value state machine to the clients that wait at this node.

use std::collections::VecDeque;
use std::num::NonZeroUsize;
use std::time::Duration;

use super::io::Io;
use super::kv_store::{KvCommand, KvRequest, KvResponse, KvStore};
use crate::error::{Error, Result};
use crate::origin::{Deferred, Origin};

/// Clients give up after this time, so their requests can be forgotten.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(5);

/// A [`KvStore`] and the requests in flight at this node. Replies go through [`Io`], so they wait for the
/// disk. A request whose command the library drops gets no reply, and its client times out.
pub struct KvService {
    /// The state machine. Serialize it to take a snapshot, and assign to it to restore one.
    pub store: KvStore,
    io: Io,
    window: usize,
    /// The requests that have no reply yet, oldest first.
    pending: VecDeque<PendingRequest>,
}

struct PendingRequest {
    command: KvCommand,
    client: Deferred<KvResponse>,
    received: Duration,
}

impl KvService {
    /// A service with an empty store.
    pub fn new(io: &Io) -> KvService {
        KvService {
            store: KvStore::default(),
            io: io.clone(),
            window: KvStore::WINDOW,
            pending: VecDeque::new(),
        }
    }

    /// Remembers this many command IDs, or [`KvStore::WINDOW`] for `None`. All nodes must use the same
    /// number.
    #[must_use]
    pub fn with_window(self, window: Option<NonZeroUsize>) -> KvService {
        KvService { window: window.map_or(KvStore::WINDOW, NonZeroUsize::get), ..self }
    }

    /// Registers a client's request and returns the command to propose.
    pub fn begin(&mut self, request: KvRequest, origin: &Origin) -> KvCommand {
        let received = self.io.node().now();
        while self.pending.pop_front_if(|oldest| oldest.received + CLIENT_TIMEOUT < received).is_some() {}
        let command = self.store.command(self.io.node().random_id(), request);
        self.pending.push_back(PendingRequest { command: command.clone(), client: origin.defer(), received });
        command
    }

    /// Applies a committed command, and replies if its client waits at this node.
    pub fn apply(&mut self, command: &KvCommand) {
        if let Some(outcome) = self.store.apply_within(command, self.window) {
            self.finish(command.id, outcome);
        }
    }

    /// Replies to a pending read from the current state, for reads that bypass the log. Ignores any other ID.
    pub fn serve_read(&mut self, id: u64) {
        let pending = self.pending.iter().find(|pending| pending.command.id == id);
        if let Some(KvRequest::Read { key }) = pending.map(|pending| &pending.command.request) {
            self.finish(id, self.store.read(key));
        }
    }

    /// Replies to a pending request with an error. Use a definite error only if the command can never be
    /// committed.
    pub fn fail(&mut self, id: u64, error: Error) {
        self.finish(id, Err(error));
    }

    fn finish(&mut self, id: u64, outcome: Result<KvResponse>) {
        let position = self.pending.iter().position(|pending| pending.command.id == id);
        if let Some(pending) = position.and_then(|position| self.pending.remove(position)) {
            self.io.reply(pending.client, outcome);
        }
    }
}
