//! Finds the faults that a failure needs, by replaying its run with fewer of them.

pub mod necessity;
pub mod replays;
