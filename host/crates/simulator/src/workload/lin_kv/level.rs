//! The consistency levels of lin-kv, which `--consistency-models` selects.

use glomers_checker::checker::txn;
use glomers_protocol::quote;

/// What a key-value store promises.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RegisterLevel {
    /// Every operation takes effect between its request and its reply.
    Linearizable,
    /// Reads may be stale, but acknowledged writes must last.
    DurableWrites,
}

impl RegisterLevel {
    /// The name of [`RegisterLevel::DurableWrites`].
    pub const DURABLE_WRITES: &str = "durable-writes";

    /// The level that a value of the flag names. For single keys, strict serializability is linearizability.
    pub fn named(models: &str) -> Option<RegisterLevel> {
        match models {
            "linearizable" | "strict-serializable" => Some(RegisterLevel::Linearizable),
            RegisterLevel::DURABLE_WRITES => Some(RegisterLevel::DurableWrites),
            _ => None,
        }
    }

    /// The level of a test. Maelstrom's lin-kv ignores the models of transactions, so they select the default.
    pub(super) fn of(models: &str) -> Result<RegisterLevel, String> {
        let default = || models.parse::<txn::Options>().ok().map(|_| RegisterLevel::Linearizable);
        RegisterLevel::named(models).or_else(default).ok_or_else(|| {
            let (models, durable) = (quote(models), RegisterLevel::DURABLE_WRITES);
            format!("--consistency-models: lin-kv has no level {models}; expected linearizable or {durable}")
        })
    }
}
