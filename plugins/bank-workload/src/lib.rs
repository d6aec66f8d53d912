//! Jepsen's `bank` workload: clients transfer money between accounts, and read all balances.
//!
//! A read is **invalid** if its total differs from the initial one, a balance is negative, or the set of
//! accounts has changed. A system with snapshot isolation passes. One that debits and credits in separate
//! steps fails.

use std::collections::BTreeMap;
use std::time::Duration;

use guest_sdk::workload::{
    Check, Context, Description, Draws, Entry, Finding, Judge, Kind, Reply, Step, Workload,
};
use rand::RngExt;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

type Accounts = BTreeMap<String, i64>;

struct Bank {
    accounts: Accounts,
    max_transfer: i64,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Operation {
    Transfer { from: String, to: String, amount: i64 },
    Read,
}

impl Workload for Bank {
    type Operation = Operation;

    fn describe() -> Description {
        Description::new()
            .attempt("transfer")
            .read("read")
            .option("accounts", "the number of accounts", "8")
            .option("balance", "the initial balance of each account", "10")
            .option("max-transfer", "the largest amount of one transfer", "5")
            .check("accounts", Check::Judge)
    }

    fn start(context: &Context) -> Result<Bank, String> {
        let (count, balance): (usize, i64) = (context.option("accounts")?, context.option("balance")?);
        let max_transfer: i64 = context.option("max-transfer")?;
        if count < 2 || max_transfer < 1 {
            return Err("accounts must be at least 2, and max-transfer at least 1".to_owned());
        }
        Ok(Bank { accounts: (0..count).map(|name| (name.to_string(), balance)).collect(), max_transfer })
    }

    fn setup(&self, _: &str) -> Option<Value> {
        Some(json!({"type": "open", "accounts": self.accounts}))
    }

    fn set_up(&self, _: &str, reply: &Reply) -> Result<(), String> {
        reply.acknowledges("open_ok")
    }

    fn next(&mut self, _: usize, _: Duration, draws: &mut Draws) -> Option<Operation> {
        if draws.random() {
            return Some(Operation::Read);
        }
        let (count, from) = (self.accounts.len(), draws.random_range(0..self.accounts.len()));
        let to = (from + draws.random_range(1..count)) % count;
        let amount = draws.random_range(1..=self.max_transfer);
        Some(Operation::Transfer { from: from.to_string(), to: to.to_string(), amount })
    }

    fn begin(&mut self, _: usize, operation: &Operation) -> Step {
        Step::request(&match operation {
            Operation::Read => json!({"type": "read"}),
            Operation::Transfer { from, to, amount } => {
                json!({"type": "transfer", "from": from, "to": to, "amount": amount})
            }
        })
    }

    fn reply(&mut self, _: usize, operation: &Operation, reply: &Reply) -> Result<Step, String> {
        match operation {
            Operation::Read => Ok(Step::ok(&reply.field::<Accounts>("read_ok", "accounts")?)),
            Operation::Transfer { .. } => reply.acknowledges("transfer_ok").map(|()| Step::ok(&())),
        }
    }
}

impl Judge for Bank {
    fn judge(&self, history: &[Entry]) -> Vec<Finding> {
        let reads = history.iter().filter(|entry| entry.f == "read" && entry.kind == Kind::Ok);
        let mut found: Vec<Finding> = Vec::new();
        for finding in reads.filter_map(|read| self.check_read(read)) {
            // Report only the first violation of each rule, since later reads usually repeat it.
            if found.iter().all(|earlier| earlier.rule != finding.rule) {
                found.push(finding);
            }
        }
        found
    }
}

impl Bank {
    /// Returns the first rule that a read violates, if any.
    fn check_read(&self, read: &Entry) -> Option<Finding> {
        let balances: Accounts = read.read()?;
        let (sum, expected) = (balances.values().sum::<i64>(), self.accounts.values().sum::<i64>());
        let (rule, text) = if let Some((name, balance)) = balances.iter().find(|(_, balance)| **balance < 0) {
            ("an account is overdrawn", format!("account {name} holds {balance}"))
        } else if !balances.keys().eq(self.accounts.keys()) {
            (
                "there are other accounts",
                format!("a read returned the wrong set of accounts: {:?}", balances.keys()),
            )
        } else if sum != expected {
            ("the sum is another one", format!("the balances add up to {sum} instead of {expected}"))
        } else {
            return None;
        };
        Some(Finding::new(rule, text).with(read, "read this"))
    }
}

guest_sdk::export_workload!(Bank, judge);
