//! Checks histories that were recorded earlier, here or by Maelstrom or Jepsen. An [`Input`] finds and checks them, and a
//! [`Judge`] is the workload or checker that applies.

mod doubts;
mod input;
mod judge;
mod log;
mod maelstrom;
mod order;
mod recording;
mod stored;

use glomers_checker::checker::cycles::isolation::AnomalySet;
use glomers_checker::history::Value;

pub use self::input::Input;
pub use self::judge::Judge;

/// How to check a history. Errors name each field by its flag of `host check`.
pub struct Options {
    /// The workload or checker. By default, the file or its run names one.
    pub workload: Option<String>,
    /// The options of a workload component.
    pub options: Vec<(String, String)>,
    /// The models that transactions must satisfy, separated by commas.
    pub consistency_models: Option<String>,
    /// Whether each key is checked separately.
    pub independent: bool,
    /// Whether anomalies that the original checkers accept are violations too.
    pub strict: bool,
    /// The options that only some checkers read.
    pub checker: CheckerOptions,
}

/// The options that only some checkers read. Any other checker rejects them.
pub struct CheckerOptions {
    /// The anomalies to look for in transactions.
    pub anomalies: Option<AnomalySet>,
    /// Whether rw-register assumes that writes follow reads in a transaction.
    pub wfr_keys: bool,
    /// Whether rw-register assumes that each key is sequentially consistent.
    pub sequential_keys: bool,
    /// Whether rw-register assumes that each key is linearizable.
    pub linearizable_keys: bool,
    /// Whether set-full forbids stale reads.
    pub linearizable: bool,
    /// The sum of all balances in bank.
    pub total_amount: Option<i64>,
    /// Whether bank allows negative balances.
    pub negative_balances: bool,
    /// The initial value of a register.
    pub initial: Value,
}
