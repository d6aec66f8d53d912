//! Persists the replication state. A restarted node keeps its incarnation, log positions and
//! acknowledgements, so its peers see the crash as a pause.

use guest_sdk::DiskError;
use guest_sdk::disk::Disk;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::exchange::Exchange;
use super::handshake::Phase;
use super::items::{Audience, Item, ItemLog};
use crate::progress::{Ack, Progress};

const RECORD: &str = "exchange";
const CHANGES: &str = "change/";

/// The persistent metadata of an exchange. The changes are stored under separate keys.
#[derive(Serialize, Deserialize)]
struct Record {
    me: usize,
    incarnation: u64,
    /// The position of the next change in the log.
    end: u64,
    peers: Vec<Peer>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_lost_data: bool,
    /// The abandoned incarnation. It is kept across restarts, so that peers still ignore its delayed batches.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    retired: Option<u64>,
}

/// The persistent replication progress with one peer, in both directions.
#[derive(Serialize, Deserialize)]
struct Peer {
    acked: u64,
    heard: Option<Ack>,
    /// The log's end position at the restart, until the peer confirms that it has no later changes. It is
    /// persisted, because new changes would otherwise hide that the disk was restored from a backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    unverified_end: Option<u64>,
}

/// The disk key of a change. It depends only on the item, so a new change overwrites the previous one.
pub(super) fn key_of<T: Serialize>(Item(item, _): &Item<T>) -> String {
    let item = serde_json::to_string(item).unwrap_or_else(|error| panic!("an item has no key: {error}"));
    format!("{CHANGES}{item}")
}

impl<T: Ord + Clone + Serialize> Exchange<T> {
    pub(super) fn save(&mut self) {
        let peers = self.links.iter().map(|link| Peer {
            acked: link.progress.acked,
            heard: link.heard,
            unverified_end: link.recovery.phase.unverified_end(),
        });
        let (me, incarnation, end) = (self.me, self.incarnation, self.changes.end());
        let (has_lost_data, retired) = (self.recovery.has_lost_data, self.recovery.retired);
        let record = Record { me, incarnation, end, peers: peers.collect(), has_lost_data, retired };
        self.storage.write(RECORD.to_owned(), &record);
    }

    pub(super) fn save_change(&mut self, position: u64, change: &Item<T>) {
        self.storage.write(key_of(change), &(position, change));
    }

    /// Updates which changes a peer must receive after it has lost data, in memory and on disk. That is rare
    /// enough to justify scanning the whole log.
    pub(super) fn forget(&mut self, peer: usize) {
        for (position, Item(item, audience)) in self.changes.entries() {
            if *audience == Audience::AllBut(peer) {
                let change = Item(item, Audience::All);
                self.storage.write(key_of(&change), &(position, change));
            }
        }
        for change in self.changes.forget(peer) {
            self.storage.remove(key_of(&change));
        }
    }

    /// Restores the exchange from disk. Returns false if none is stored.
    pub(super) fn restore(&mut self, disk: &Disk) -> Result<bool, DiskError>
    where
        T: DeserializeOwned,
    {
        let Some(record) = disk.read::<Record>(RECORD)? else { return Ok(false) };
        if (record.me, record.peers.len()) != (self.me, self.links.len()) {
            let (number, of) = (record.me + 1, record.peers.len());
            return Err(DiskError::Unexpected(format!(
                "it was written by node {number} of a cluster of {of}"
            )));
        }
        let changes = disk.scan::<(u64, Item<T>)>(CHANGES)?;
        self.recovery.has_lost_data = record.has_lost_data;
        self.recovery.retired = record.retired;
        self.incarnation = record.incarnation;
        self.changes = ItemLog::restore(changes.into_iter().map(|(_, change)| change).collect(), record.end);
        for (link, Peer { acked, heard, unverified_end }) in self.links.iter_mut().zip(record.peers) {
            link.progress = Progress { acked, settled: acked, sent: acked, unacked_since: None };
            link.heard = heard;
            link.recovery.phase = Phase::Unverified { end: unverified_end.unwrap_or(record.end) };
        }
        Ok(true)
    }
}
