//! A lock with fencing tokens. It has no lease, so a crashed owner keeps it until that owner returns. A
//! resource can reject stale owners by remembering the greatest token that it has seen.

use guest_sdk::{Json, Result};
use serde::{Deserialize, Serialize};

use crate::refused;

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Lock {
    owner: Option<Json>,
    /// The most recently issued fencing token.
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

    /// Grants the lock with a token greater than all earlier ones. If the owner already holds it, the new
    /// token replaces the old one.
    pub fn acquire(&mut self, owner: &Json) -> Result<u64> {
        if self.owner.as_ref().is_some_and(|other| other != owner) {
            return Err(refused("another client holds the lock"));
        }
        self.owner = Some(owner.clone());
        self.token += 1;
        Ok(self.token)
    }

    /// Releases the lock if `token` is the current one.
    pub fn release(&mut self, token: u64) -> Result<()> {
        if self.owner.is_none() || self.token != token {
            return Err(refused("this token has expired"));
        }
        self.owner = None;
        Ok(())
    }
}
