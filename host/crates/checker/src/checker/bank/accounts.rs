//! Parses the balances in a bank history's reads, and infers which accounts may exist.

use std::borrow::Cow;
use std::collections::HashSet;
use std::fmt;

use crate::history::{History, Value};

/// The balance of one account in a read.
pub(super) struct Balance<'h> {
    pub account: Account<'h>,
    /// `None` if the read returned `null` for this account.
    pub amount: Option<i64>,
}

/// The identity of an account in a read: a name or a list position.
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

/// Parses the balances in a read's value. The value is either a map, or a list of plain balances, `[account, balance]`
/// pairs or table rows. On failure, returns the part of the value that could not be parsed.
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

/// Converts an account's name to text, so that `1` and `"1"` match. JSON turns map keys into strings, but leaves the
/// accounts in a transfer as numbers.
fn text(name: &Value) -> Cow<'_, str> {
    name.as_str().map_or_else(|| name.to_string().into(), Cow::Borrowed)
}

/// The accounts that may exist. Jepsen reads the accounts from the test's options. A history does not include those
/// options, so this checker infers the accounts from the operations.
pub(super) struct Accounts {
    /// The account names. `None` if some transfer does not name its accounts, in which case any account may exist.
    names: Option<HashSet<String>>,
}

impl Accounts {
    /// Collects the accounts that appear in `initial` or in any transfer. `initial` holds the balances of a reference
    /// read, preferably one with the correct total.
    pub fn of(history: &History, initial: &[Balance<'_>]) -> Accounts {
        let transfers = history.invocations().filter(|op| op.f == "transfer");
        let transferred = transfers.flat_map(|op| ["from", "to"].map(|end| op.value.get(end)));
        let initial = initial.iter().map(|balance| match balance.account {
            Account::Named(name) => Some(text(name).into_owned()),
            Account::Position(position) => Some(position.to_string()),
        });
        Accounts { names: transferred.map(|name| Some(text(name?).into_owned())).chain(initial).collect() }
    }

    /// Describes the first account in `balances` that should not exist, if any.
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
