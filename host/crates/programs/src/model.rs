//! The versions of the process model. A schedule records its version, so that it replays in the same way in later releases.

/// How a simulated process behaves: where threads switch, how input arrives, and what a crash leaves of its files. Its
/// [`Properties`](super::Properties) name the differences.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum ProcessModel {
    /// The model of schedules that name none. It must never change.
    V1 = 1,
    /// Adds pipe reads, Go's data races and a sync for each file.
    V2 = 2,
    /// Adds short reads, timeouts and half-open connections to TCP, and a fast disk while a server starts and recovers.
    V3 = 3,
    /// Adds patches to the Rust crates `tokio`, `blocking` and `fastrand`.
    V4 = 4,
}

impl ProcessModel {
    /// The model of new runs.
    pub const LATEST: ProcessModel = ProcessModel::V4;

    /// The model with this number.
    pub fn numbered(number: u8) -> Option<ProcessModel> {
        [ProcessModel::V1, ProcessModel::V2, ProcessModel::V3, ProcessModel::V4]
            .into_iter()
            .find(|model| model.number() == number)
    }

    /// The number that a schedule records.
    pub fn number(self) -> u8 {
        self as u8
    }
}
