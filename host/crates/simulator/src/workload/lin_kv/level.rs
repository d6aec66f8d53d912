//! The consistency levels of lin-kv, which `--consistency-models` selects.

use glomers_checker::checker::txn;
use glomers_protocol::quote;

/// The consistency guarantee of a key-value store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RegisterLevel {
    /// Every operation takes effect between its request and its reply.
    Linearizable,
    /// Reads may be stale, but acknowledged writes must never be lost.
    DurableWrites,
}

impl RegisterLevel {
    /// The name of [`RegisterLevel::DurableWrites`].
    pub const DURABLE_WRITES: &str = "durable-writes";

    /// Parses a value of `--consistency-models`. For single keys, strict serializability equals
    /// linearizability.
    pub fn named(models: &str) -> Option<RegisterLevel> {
        match models {
            "linearizable" | "strict-serializable" => Some(RegisterLevel::Linearizable),
            RegisterLevel::DURABLE_WRITES => Some(RegisterLevel::DurableWrites),
            _ => None,
        }
    }

    /// Like [`Self::named`], but transactional models select `Linearizable`, because Maelstrom's lin-kv
    /// ignores them.
    pub(super) fn of(models: &str) -> Result<RegisterLevel, String> {
        let default = || models.parse::<txn::Options>().ok().map(|_| RegisterLevel::Linearizable);
        RegisterLevel::named(models).or_else(default).ok_or_else(|| {
            let (models, durable) = (quote(models), RegisterLevel::DURABLE_WRITES);
            format!("--consistency-models: lin-kv has no level {models}; expected linearizable or {durable}")
        })
    }
}
