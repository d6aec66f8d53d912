//! Appends commits to a node's log, one entry at a time. Each entry names its predecessor, so the stream
//! refuses every entry of a writer that has a successor.

use std::time::{Duration, Instant};

use async_nats::connection::State;
use tokio::time::sleep;

use super::entry::{FORMAT, Head, Position, Replay};
use super::stream::{Extent, Stream};
use crate::health::Health;

/// The most bytes of a commit in one entry. A link of 2 Mbit/s carries them before the append is repeated.
pub(super) const MAX_PART_BYTES: usize = 192 << 10;

/// An upper bound on what the subject and the headers add to an entry.
const ENVELOPE_BYTES: usize = 256;

const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// The log has an entry that this writer did not expect, or no longer exists.
pub(super) struct Deposed;

pub(super) struct Writer {
    pub stream: Stream,
    pub id: u64,
    /// The log's last entry, and its head.
    pub position: Position,
    pub head: Head,
    /// About how many bytes the log would have if this writer never trimmed it.
    pub bytes: u64,
    pub health: Health,
}

impl Writer {
    /// A writer whose first commit claims the log, if that still ends with this replay.
    pub fn new(stream: &Stream, extent: &Extent, replay: &Replay, health: &Health) -> Writer {
        // A JSON reader in any language keeps 53 bits.
        let id = (getrandom::u64().expect("the operating system has random numbers") >> 12) + 1;
        let position = Position { number: extent.last, ..replay.position };
        let head = Head { format: FORMAT, resigns: false, ..replay.head.clone() };
        Writer { stream: stream.clone(), id, position, head, bytes: extent.bytes, health: health.clone() }
    }

    /// Returns once the commit is stored. `finish` changes the head of its last part.
    pub async fn commit(&mut self, mut commit: &[u8], finish: impl FnOnce(&mut Head)) -> Result<(), Deposed> {
        let mut last = self.head.clone();
        finish(&mut last);
        let room = self.stream.jetstream.client.max_payload();
        let size = (room / 2).min(MAX_PART_BYTES);
        let mut part = 0;
        while commit.len() > size {
            self.append(Head { part, more: true, ..self.head.clone() }, &commit[..size]).await?;
            (commit, part) = (&commit[size..], part + 1);
        }
        self.append(Head { part, more: false, ..last }, commit).await
    }

    /// Repeats an entry until it is known who has the next place in the log.
    async fn append(&mut self, head: Head, part: &[u8]) -> Result<(), Deposed> {
        self.head = Head { previous: self.position.writer, ..head };
        let (payload, own) =
            (self.head.with(part), Position { number: self.position.number + 1, writer: self.id });
        self.health.lock().standing().behind_since.get_or_insert_with(Instant::now);
        loop {
            // Copies would pile up in the client while it has no connection.
            if self.stream.jetstream.client.connection_state() == State::Connected {
                let Err(reason) = self.stream.append(self.position, self.id, payload.clone()).await else {
                    break;
                };
                // An earlier attempt may have caused a refusal, and an isolated leader refuses without a cause.
                match self.stream.last().await {
                    Some(last) if last == own => break,
                    Some(last) if last != self.position => return Err(Deposed),
                    _ => self.health.lock().standing().obstacle = reason,
                }
            }
            sleep(RETRY_INTERVAL).await;
        }
        self.position = own;
        self.bytes += (payload.len() + ENVELOPE_BYTES) as u64;
        self.health.lock().standing().advance(own, None);
        Ok(())
    }
}
