//! What the two programs share: the messages, and the count of those received.

use serde::{Deserialize, Serialize};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

pub static RECEIVED: AtomicU64 = AtomicU64::new(0);

#[derive(Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Message {
    Beat { term: u64, commit: u64 },
    Ack { term: u64, commit: u64 },
}

pub fn beat(commit: u64) -> Vec<u8> {
    serde_json::to_vec(&Message::Beat { term: 1, commit }).unwrap()
}

/// The reply to a message, if it needs one.
pub fn receive(bytes: &[u8]) -> Option<Vec<u8>> {
    RECEIVED.fetch_add(1, Relaxed);
    match serde_json::from_slice(bytes).unwrap() {
        Message::Beat { term, commit } => serde_json::to_vec(&Message::Ack { term, commit }).ok(),
        Message::Ack { .. } => None,
    }
}

pub fn seconds() -> u64 {
    std::env::args().nth(1).map_or(300, |text| text.parse().unwrap())
}
