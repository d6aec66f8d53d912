//! Explains a failing run by replaying it with changes. [`necessity`] finds the faults that the failure needs,
//! and [`order`] explains a failure that needs none.

pub mod necessity;
pub mod order;
pub mod replays;
