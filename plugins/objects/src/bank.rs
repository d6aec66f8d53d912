//! Bank accounts with transfers that never overdraw an account.

use std::collections::BTreeMap;

use guest_sdk::Result;
use guest_sdk::size::json_bytes;
use serde::{Deserialize, Serialize, Serializer};

use crate::refused;

/// The memory overhead of an account, in addition to its name.
const ACCOUNT_BYTES: usize = 80;

#[derive(Clone, Default, Deserialize)]
#[serde(from = "BTreeMap<String, i64>")]
pub struct Bank {
    accounts: BTreeMap<String, i64>,
    bytes: usize,
}

impl Bank {
    /// Opens accounts with the given balances. Existing accounts are unchanged.
    pub fn open(&mut self, accounts: &BTreeMap<String, i64>) {
        self.bytes += self.growth(accounts);
        for (name, balance) in accounts {
            self.accounts.entry(name.clone()).or_insert(*balance);
        }
    }

    pub fn transfer(&mut self, from: &str, to: &str, amount: i64) -> Result<()> {
        let (Some(source), Some(target)) = (self.accounts.get(from), self.accounts.get(to)) else {
            return Err(refused("there is no such account"));
        };
        if amount < 0 || *source < amount {
            return Err(refused("there is not enough money"));
        }
        if from != to {
            let target = target.checked_add(amount).ok_or_else(|| refused("the balance would overflow"))?;
            let source = source - amount;
            self.accounts.insert(from.to_owned(), source);
            self.accounts.insert(to.to_owned(), target);
        }
        Ok(())
    }

    /// An estimate of the memory in use.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// How much [`open`](Self::open) would add to [`bytes`](Self::bytes).
    pub fn growth(&self, accounts: &BTreeMap<String, i64>) -> usize {
        accounts
            .keys()
            .filter(|name| !self.accounts.contains_key(*name))
            .map(|name| account_bytes(name))
            .sum()
    }

    pub fn accounts(&self) -> &BTreeMap<String, i64> {
        &self.accounts
    }
}

fn account_bytes(name: &str) -> usize {
    json_bytes(name) + ACCOUNT_BYTES
}

impl From<BTreeMap<String, i64>> for Bank {
    fn from(accounts: BTreeMap<String, i64>) -> Self {
        Bank { bytes: accounts.keys().map(|name| account_bytes(name)).sum(), accounts }
    }
}

impl Serialize for Bank {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.accounts.serialize(serializer)
    }
}
