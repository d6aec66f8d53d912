//! Locks that two can have.

use std::time::UNIX_EPOCH;

use guest_sdk::{ErrorCode, Node, Result};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{Crooked, Design, refused};

/// How long a lock is good.
const LEASE_MS: u64 = 10_000;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Lock {
    owner: Option<Value>,
    token: u64,
    /// By the clock of whoever gave it.
    until_ms: u64,
}

impl Lock {
    fn acquired(&self, owner: Value, now_ms: u64) -> Result<Lock> {
        // Another clock may be far ahead of the one that `until_ms` is from.
        let is_free = self.owner.as_ref().is_none_or(|other| *other == owner) || self.until_ms < now_ms;
        if !is_free {
            return Err(refused("another client holds the lock"));
        }
        Ok(Lock { owner: Some(owner), token: self.token + 1, until_ms: now_ms + LEASE_MS })
    }

    fn released(&self, token: u64) -> Result<Lock> {
        match self.owner.is_some() && self.token == token {
            true => Ok(Lock { owner: None, ..self.clone() }),
            false => Err(refused("this token has expired")),
        }
    }
}

pub async fn acquire(node: &Node<Crooked>, owner: Value) -> Result<u64> {
    let now_ms = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64;
    change(node, |lock| lock.acquired(owner.clone(), now_ms)).await.map(|lock| lock.token)
}

pub async fn release(node: &Node<Crooked>, token: u64) -> Result<()> {
    change(node, |lock| lock.released(token)).await.map(drop)
}

async fn change(node: &Node<Crooked>, change: impl Fn(&Lock) -> Result<Lock>) -> Result<Lock> {
    if node.state().design == Design::LocalLocks {
        let mut state = node.state();
        state.lock = change(&state.lock)?;
        return Ok(state.lock.clone());
    }
    let kv = node.lin_kv();
    loop {
        let lock: Lock = kv.read_optional("lock").await?.unwrap_or_default();
        let next = change(&lock)?;
        match kv.cas_or_create("lock", &lock, &next).await {
            Ok(()) => return Ok(next),
            Err(error) if error.code == ErrorCode::PreconditionFailed => {}
            Err(error) => return Err(error),
        }
    }
}
