//! The plain data that passes between a node and whatever runs it: log lines, assertions, disk changes and
//! the reason for a crash. The runtime and the simulator share these types. With the feature `wasm`, they can
//! also cross into a component.

mod assertion;
pub mod backtrace;
pub mod disk;
mod dropped;
mod last_words;
mod log;
mod operator;
mod runtime_frames;
mod trap;

pub use assertion::{Assertion, Claim};
pub use dropped::{DropCause, DroppedReply};
pub use last_words::{LastWords, Told};
pub use log::{Level, Origin, log_prefix};
pub use operator::{OPERATOR, is_declaration};
pub use trap::{Trap, TrapCause};
