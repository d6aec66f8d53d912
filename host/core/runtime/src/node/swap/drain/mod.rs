//! Waits until the guest can be replaced. `survey` finds an obstacle, and `hold` helps it to end.
//!
//! - Between two holds is a **gap**, in which the node serves as usual. `schedule` times both.
//! - A **window** is a part of a hold. At its end, the queued requests of peers are delivered.
//! - A **turn** is a hold of one window, timed so that neighbours do not hold together.
//! - To **withhold** a poll is to keep its call in the node, so that a swap can drop it unsent. Timers are
//!   deferred meanwhile. This stops loops that would otherwise have a call open at all times.
//! - The **barrier** makes new jobs wait until they are **admitted**.

pub mod hold;
pub(super) mod survey;
