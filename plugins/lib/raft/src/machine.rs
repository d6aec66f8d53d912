//! The interface of the state machine that Raft replicates.

use serde::Serialize;
use serde::de::DeserializeOwned;

/// A state that only commands change. It must be deterministic: the same commands in the same order give the
/// same state and answers.
pub trait StateMachine: Clone + Default + Serialize + DeserializeOwned + Send + 'static {
    /// An operation that may change the state.
    type Command: Clone + Serialize + DeserializeOwned + Send + 'static;
    /// A read-only operation.
    type Query: Serialize + DeserializeOwned + Send + 'static;
    /// The result of a command or a query.
    type Answer: Send + 'static;

    /// The default limit on [`stored_bytes`](Self::stored_bytes). Snapshots need up to three more copies in
    /// 256 MiB.
    const CAPACITY_MIB: u64 = 64;

    /// An estimate of the state's memory. It is read for every command, so it must be cheap.
    fn stored_bytes(&self) -> usize {
        0
    }

    /// How much a command would add to [`stored_bytes`](Self::stored_bytes). A full server accepts only
    /// commands that add nothing.
    fn added_bytes(&self, _command: &Self::Command) -> usize {
        0
    }

    /// Applies a committed command.
    fn apply(&mut self, command: &Self::Command) -> Self::Answer;

    /// Answers a query.
    fn query(&self, query: &Self::Query) -> Self::Answer;
}
