//! The accounts of a bank history: the forms in which reads list their balances, and which accounts may exist.

use std::borrow::Cow;
use std::collections::HashSet;
use std::fmt;

use crate::history::{History, Value};

/// One account in a read.
pub(super) struct Balance<'h> {
    pub account: Account<'h>,
    /// `None` if the read has `null` for it.
    pub amount: Option<i64>,
}

/// How a read identifies an account.
pub(super) enum Account<'h> {
    Named(&'h Value),
    /// The position in a plain list of balances, from 0.
    Position(usize),
}

impl fmt::Display for Account<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Account::Named(name) => name.told().fmt(f),
            Account::Position(position) => position.fmt(f),
        }
    }
}

/// The balances in the value of a read: a map, or a list of balances, of `[account, balance]` pairs or of rows. Fails
/// with the part that is none of these.
pub(super) fn balances(read: &Value) -> Result<Vec<Balance<'_>>, &Value> {
    if let Some(entries) = read.as_map() {
        return entries.iter().map(|(name, amount)| balance(Account::Named(name), amount)).collect();
    }
    if read.is_null() {
        return Ok(Vec::new());
    }
    read.elements().ok_or(read)?.enumerate().map(|(position, entry)| listed(position, entry)).collect()
}

fn listed(position: usize, entry: &Value) -> Result<Balance<'_>, &Value> {
    if let Some([name, amount]) = entry.as_list() {
        return balance(Account::Named(name), amount);
    }
    let column = |names: [&str; 2]| names.iter().find_map(|name| entry.get(name));
    let account = column(["id", "account"]).map_or(Account::Position(position), Account::Named);
    balance(account, column(["balance", "amount"]).unwrap_or(entry))
}

fn balance<'h>(account: Account<'h>, amount: &'h Value) -> Result<Balance<'h>, &'h Value> {
    let amount = if amount.is_null() { None } else { Some(amount.as_whole().ok_or(amount)?) };
    Ok(Balance { account, amount })
}

/// An account's name as text. JSON turns the keys of a map into strings, but not the accounts in a transfer.
fn text(name: &Value) -> Cow<'_, str> {
    name.as_str().map_or_else(|| name.to_string().into(), Cow::Borrowed)
}

/// The accounts that may exist. Jepsen takes them from the test's options, which a history does not have.
pub(super) struct Accounts {
    /// `None` if a transfer does not say which accounts it uses.
    names: Option<HashSet<String>>,
}

impl Accounts {
    /// The accounts of a correct read, and all that transfers name.
    pub fn of(history: &History, initial: &[Balance<'_>]) -> Accounts {
        let transfers = history.invocations().filter(|op| op.f == "transfer");
        let transferred = transfers.flat_map(|op| ["from", "to"].map(|end| op.value.get(end)));
        let initial = initial.iter().map(|balance| match balance.account {
            Account::Named(name) => Some(text(name).into_owned()),
            Account::Position(position) => Some(position.to_string()),
        });
        Accounts { names: transferred.map(|name| Some(text(name?).into_owned())).chain(initial).collect() }
    }

    /// Describes the first of these accounts that should not exist.
    pub fn unknown<'b>(&self, mut balances: impl Iterator<Item = &'b Balance<'b>>) -> Option<String> {
        let names = self.names.as_ref()?;
        let Balance { account, .. } = balances.find(|balance| match balance.account {
            Account::Named(name) => !names.contains(&*text(name)),
            // Transfers may number the accounts from 0 or from 1.
            Account::Position(position) => {
                ![position, position + 1].iter().any(|it| names.contains(&it.to_string()))
            }
        })?;
        Some(format!("an account {account} that did not exist initially and that no transfer names"))
    }
}
