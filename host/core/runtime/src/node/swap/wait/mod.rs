//! Waits until the guest can be replaced. `readiness` finds an obstacle, and `hold` helps it to end.

pub(super) mod admission;
pub(super) mod drain;
pub(super) mod hold;
mod long_polls;
pub(super) mod obstacle;
pub(super) mod open_jobs;
pub(super) mod own_timers;
pub(super) mod polls;
pub(super) mod readiness;
