//! The parts of the sandbox on which the crates `programs` and `toolchains` build. A node does not use this
//! module.

pub use super::cache::counter::Counter;
pub use super::compilation::Compilation;
pub use super::deadline::Deadline;
pub use super::engine::{TICK, Tier};
pub use super::exception::{is_uncaught, message as exception_message};
pub use super::heap::{OVERHEAD as HEAP_OVERHEAD, is_exhausted as is_heap_exhausted};
pub use super::interpreter::baseline_time;
pub use super::limits::MAX_TABLE_ELEMENTS;
pub use super::memory_image::{MemoryImage, PAGE_BYTES};
pub use super::proposals::unsupported as unsupported_proposal;
pub use super::tiers::{Tiers, depends_on_tier};
