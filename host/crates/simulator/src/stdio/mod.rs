//! The standard streams of a node program, whether it is a native process or a simulated one: framing
//! messages as lines, and keeping enough of the output to explain a failure.

mod buffer;
mod capture;
mod lines;

pub use self::buffer::LineBuffer;
pub use self::capture::Capture;
pub use self::lines::{line_of, read_line};
