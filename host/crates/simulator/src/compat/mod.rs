//! Released types that cannot grow, and the released methods that mention them. The engine uses their
//! counterparts in [`nemesis`](crate::nemesis), and converts only where a released type, such as a schedule's
//! entry, holds one.

mod action;
mod carrier;
mod conversion;
mod decision;
mod fault;
#[cfg(feature = "wasm")]
mod machines;
mod planning;
mod run;
mod workloads;

pub use self::action::{Action, Episode};
pub use self::fault::Fault;
#[cfg(feature = "wasm")]
pub(crate) use self::machines::file_damage;
pub use self::planning::Strike;
pub use self::workloads::NAMES;
