//! Waits until the guest can be replaced. `readiness` finds an obstacle, and `hold` helps it to end.
//!
//! - Between two holds is a **gap**, in which the node serves as usual. `schedule` times both.
//! - A **window** is a part of a hold. At its end, the queued requests of peers are delivered.
//! - A **turn** is a hold of one window, timed so that neighbours do not hold together.
//! - The **barrier** makes new jobs wait until they are **admitted**.

pub(super) mod admission;
pub(super) mod hold;
mod long_polls;
pub(super) mod obstacle;
pub(super) mod open_jobs;
pub(super) mod own_timers;
pub(super) mod polls;
pub(super) mod readiness;
pub(super) mod schedule;
