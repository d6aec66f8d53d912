//! A lock with fencing tokens. There is no lease: an owner that is gone keeps the lock until it comes back. A resource that
//! remembers the greatest token it has seen is safe from owners that only think that they still have the lock.

use guest_sdk::{Json, Result};
use serde::{Deserialize, Serialize};

use crate::refused;

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Lock {
    owner: Option<Json>,
    /// The last one that was given out.
    token: u64,
}

impl Lock {
    /// A copy for inspection. A long owner is replaced by a string with its beginning.
    pub fn summary(&self) -> Lock {
        let shorten = |owner: &Json| {
            let excerpt = owner.excerpt();
            if excerpt == owner.text() {
                Some(owner.clone())
            } else {
                serde_json::to_string(&excerpt).ok()?.parse().ok()
            }
        };
        Lock { owner: self.owner.as_ref().and_then(shorten), token: self.token }
    }

    /// Gives the lock to an owner, with a token greater than every one before. Who has it already gets a new token, and the old
    /// one is no longer good.
    pub fn acquire(&mut self, owner: &Json) -> Result<u64> {
        if self.owner.as_ref().is_some_and(|other| other != owner) {
            return Err(refused("another client holds the lock"));
        }
        self.owner = Some(owner.clone());
        self.token += 1;
        Ok(self.token)
    }

    /// Takes the lock back from whoever has this token.
    pub fn release(&mut self, token: u64) -> Result<()> {
        if self.owner.is_none() || self.token != token {
            return Err(refused("this token has expired"));
        }
        self.owner = None;
        Ok(())
    }
}
