//! What a node saves of its exchange, so that a crash is no more than a pause to its peers: it goes on in the same life, with the
//! same positions, and knows how far it has each peer's changes.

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

/// Everything but the changes.
#[derive(Serialize, Deserialize)]
struct Record {
    me: usize,
    incarnation: u64,
    /// Where the list of changes ends.
    end: u64,
    peers: Vec<Peer>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_lost_data: bool,
    /// Kept across restarts, so that peers still ignore its delayed batches.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    retired: Option<u64>,
}

/// How far a peer has this node's changes, and this node the peer's.
#[derive(Serialize, Deserialize)]
struct Peer {
    acked: u64,
    heard: Option<Ack>,
    /// Kept across restarts, because later changes would hide that the disk was restored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    unverified_end: Option<u64>,
}

/// Where a change is saved: in place of the former one of the same item.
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

    /// A peer has lost its memory. That is rare, and may concern every change.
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

    /// Goes on where the disk says. Whether it says anything.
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
