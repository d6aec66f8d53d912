//! Sends a state that exceeds one batch to a follower, in chunks. A transfer starts only when a follower
//! reports that its log is too short, so an unreachable one costs nothing. Heartbeats continue meanwhile, and
//! a reply to one that overtakes the chunks' acknowledgements shows that chunks were lost.

use std::sync::Arc;

use guest_sdk::assert;
use guest_sdk::size::{json_bytes, json_chunks};
use thresholds::piece_size;

use crate::core::{Raft, Role};
use crate::limits::MAX_CHUNK_BYTES;
use crate::log::{Position, Term};
use crate::machine::StateMachine;
use crate::members::Slot;
use crate::message::{Ack, Body, Chunk, Outcome, Snapshot};
use crate::replicated::Replicated;
use crate::timing::Millis;
use crate::transfer::{Download, Image, Upload};

/// A small `chunk-bytes` is raised so that a snapshot has about this many chunks, which keeps a transfer to a
/// few round trips.
const USUAL_CHUNKS: usize = 12;
/// The pause between whole snapshots for a follower whose version does not accept chunks.
const WHOLE_PAUSE_MS: Millis = 2000;
/// The largest snapshot to send in one message. The host stops a node that sends more than 64 MiB in one
/// event.
const MAX_WHOLE_BYTES: usize = 55 << 20;

impl<M: StateMachine> Raft<M> {
    /// Starts a transfer, or resends the unacknowledged chunks of the current one.
    pub(crate) fn upload(&mut self, slot: Slot) {
        let last = self.applied();
        let chunk_bytes = piece_size(self.limits.chunk_bytes, MAX_CHUNK_BYTES, || {
            self.state_bytes.unwrap_or(0) / USUAL_CHUNKS
        });
        let Role::Leader(leadership) = &mut self.role else { return };
        if let Some(upload) = &mut leadership.followers[slot].upload {
            assert::reachable!("chunks of a snapshot are sent again");
            upload.sent = upload.received;
        } else {
            let mut images =
                leadership.followers.iter().flat_map(|follower| &follower.upload).map(|upload| &upload.image);
            let shared = images.find(|image| image.last.index >= self.log.base().index).cloned();
            let image = shared
                .unwrap_or_else(|| Arc::new(Image { last, chunks: json_chunks(&self.state, chunk_bytes) }));
            leadership.followers[slot].upload =
                Some(Upload { id: leadership.round, image, sent: 0, received: 0 });
        }
        self.send_chunks(slot);
    }

    /// Sends as many chunks as the window allows.
    pub(crate) fn send_chunks(&mut self, slot: Slot) {
        let Role::Leader(leadership) = &mut self.role else { return };
        let follower = &mut leadership.followers[slot];
        let Some(upload) = &mut follower.upload else { return };
        let (transfer, image) = (upload.id, upload.image.clone());
        let (last, count) = (image.last, image.chunks.len());
        let numbers = upload.sent.max(upload.received)
            ..count.min(upload.received.saturating_add(self.limits.window_chunks));
        if numbers.is_empty() {
            return;
        }
        assert::sometimes!(numbers.end < count, "a full window holds chunks back");
        upload.sent = numbers.end;
        follower.rewound_in = leadership.round + 1;
        for number in numbers {
            let Some(lead) = self.next_round(slot, true) else { return };
            let text = image.chunks[number].clone();
            self.send(slot, Body::Chunk(Chunk { lead, last, transfer, number, count, text }));
        }
    }

    /// Sends a large state in one message, to a follower whose version does not accept chunks.
    pub(crate) fn upload_whole(&mut self, slot: Slot) {
        let Role::Leader(leadership) = &mut self.role else { return };
        let follower = &mut leadership.followers[slot];
        if self.now < follower.next_snapshot_at {
            return;
        }
        follower.next_snapshot_at = self.now + WHOLE_PAUSE_MS;
        if json_bytes(&self.state) <= MAX_WHOLE_BYTES {
            self.send_snapshot(slot, true);
        }
    }

    /// Stores a chunk, and installs the snapshot when it is complete.
    pub(crate) fn handle_snapshot_chunk(&mut self, from: Slot, term: Term, chunk: Chunk) {
        let Chunk { lead, last, transfer, number, count, text } = chunk;
        if number >= count || !self.accept_leader(from, term, &lead) || (term, transfer) < self.download.id {
            return;
        }
        if !self.lacks(last) {
            return self.send(from, Body::Ack(Ack::new(&lead, Outcome::Matched(last.index))));
        }
        if self.download.id != (term, transfer) {
            self.download = Download { id: (term, transfer), last, ..Download::default() };
        }
        self.download.chunks.insert(number, text);
        let chunks = self.download.received();
        if chunks < count {
            return self.send(from, Body::Ack(Ack::new(&lead, Outcome::Received { transfer, chunks })));
        }
        assert::sometimes!(count > 1, "a snapshot arrives in several chunks");
        let state = self.finish_download();
        self.handle_install_snapshot(from, term, Snapshot { lead, last, state });
    }

    fn lacks(&self, last: Position) -> bool {
        last.index > self.commit && self.log.term(last.index) != Some(last.term)
    }

    /// Frees the old state before parsing the new one, because memory may not hold both. A snapshot of
    /// another plugin or cluster therefore stops the node, with its disk unchanged.
    fn finish_download(&mut self) -> Replicated<M> {
        self.state.machine = M::default();
        let text = std::mem::take(&mut self.download).into_text();
        let state: Replicated<M> = guest_sdk::from_saved(&text)
            .unwrap_or_else(|error| panic!("cannot install the leader's snapshot: {}", error.text));
        assert!(state.fits(self.slots()), "the leader's snapshot is for a cluster of another size");
        state
    }
}
