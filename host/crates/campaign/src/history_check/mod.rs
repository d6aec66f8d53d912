//! Checks histories that `host test`, Maelstrom or Jepsen recorded earlier. An [`Input`] finds and checks the
//! histories, and a [`Judge`] is the workload or checker that it uses.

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

/// The options for checking a history. Error messages refer to each field by the corresponding flag of
/// `host check`.
pub struct Options {
    /// The name of the workload or checker. If `None`, the name comes from the history file or from the run's
    /// other files.
    pub workload: Option<String>,
    /// The options of a workload component.
    pub options: Vec<(String, String)>,
    /// The consistency models that transactions must satisfy, separated by commas.
    pub consistency_models: Option<String>,
    /// Whether each key is checked separately.
    pub independent: bool,
    /// The checker-specific options.
    pub checker: CheckerOptions,
}

/// Options that apply only to certain checkers. Passing one to any other checker is an error.
pub struct CheckerOptions {
    /// The anomalies to look for in transactions.
    pub anomalies: Option<AnomalySet>,
    /// Whether the `rw-register` checker assumes that writes follow reads within a transaction.
    pub wfr_keys: bool,
    /// Whether the `rw-register` checker assumes that each key is sequentially consistent.
    pub sequential_keys: bool,
    /// Whether the `rw-register` checker assumes that each key is linearizable.
    pub linearizable_keys: bool,
    /// Whether the `set-full` checker forbids stale reads.
    pub linearizable: bool,
    /// The expected sum of all account balances, for the `bank` checker.
    pub total_amount: Option<i64>,
    /// Whether the `bank` checker allows negative balances.
    pub negative_balances: bool,
    /// The initial value of a register.
    pub initial: Value,
}
