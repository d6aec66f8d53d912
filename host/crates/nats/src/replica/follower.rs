//! Reads a node's log into memory, for a standby or an export, and refuses a log that has lost entries.

use glomers_protocol::HOST;
use glomers_runtime::node::disk::DiskLimits;

use super::entry::{Position, Replay};
use super::stream::{Extent, Stream, Trouble};

pub(super) struct Follower {
    pub stream: Stream,
    pub replay: Replay,
    /// The latest entry that any process is known to have seen. The log must continue it.
    pub known: Position,
    limits: DiskLimits,
}

impl Follower {
    pub fn new(stream: Stream, known: Position, limits: DiskLimits) -> Follower {
        Follower { stream, replay: Replay::new(limits), known, limits }
    }

    /// After a success, the replay has the whole disk, with every commit that ended before the call.
    pub async fn catch_up(&mut self) -> Result<Extent, Trouble> {
        let (stream, known) = (&self.stream, self.known);
        let extent = match stream.survey().await {
            Err(Trouble::Absent) if known.number != 0 => return Err(stream.loss("no longer exists")),
            extent => extent?,
        };
        let is_new = extent.last < extent.origin;
        if extent.last < known.number {
            return Err(stream.loss("has gone backwards"));
        }
        // Only an import is meant to replace a log.
        if (1..extent.origin).contains(&known.number) && !extent.is_imported {
            return Err(stream.loss("was replaced"));
        }
        if !is_new && extent.first > extent.last {
            return Err(stream.loss("was purged"));
        }
        if self.replay.position.number + 1 < extent.first {
            self.replay = Replay::new(self.limits);
        }
        if !is_new {
            self.read(&extent).await?;
        }
        let base = if is_new { extent.origin } else { self.replay.head.base };
        if extent.is_imported && (is_new || base == 0) {
            return Err(Trouble::Refused(format!(
                "an import into the stream {} has not finished; if it was interrupted, delete the stream, and run \
                 `{HOST} cluster import` again",
                self.stream.name
            )));
        }
        if extent.first > base {
            return Err(self.stream.loss("lacks its first entries"));
        }
        self.known = self.replay.position;
        Ok(extent)
    }

    async fn read(&mut self, extent: &Extent) -> Result<(), Trouble> {
        let Follower { stream, replay, known, limits } = self;
        while replay.position.number < extent.last {
            let before = replay.position;
            let take = |position: Position, payload: &[u8]| {
                if position.number == known.number && position != *known {
                    return Err("has gone backwards".to_owned());
                }
                replay.take(position, payload)
            };
            if let Err(what) = stream.read((extent.first.max(before.number + 1), extent.last), take).await {
                *replay = Replay::new(*limits);
                return Err(stream.loss(&what));
            }
            // The replica lags, or a trim has just deleted the next entry.
            if replay.position == before {
                return Err(Trouble::Unavailable("no server returns its next entry".to_owned()));
            }
        }
        Ok(())
    }
}
