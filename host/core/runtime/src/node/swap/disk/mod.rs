//! Checks what a change of version means for the node's disk. A swap alone does not show that, because the
//! successor gets its state from its predecessor.

mod checks;
pub(super) mod evidence;
mod loss;
pub(super) mod restart;
mod trial;
pub mod watched;

pub use self::checks::DiskChecks;
