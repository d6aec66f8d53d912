//! A [`Node`] runs a plugin without doing I/O. [The front page](crate#embedding-a-node) has an example.

pub use glomers_runtime::node::{
    DropCause, DroppedReply, Environment, Handover, Node, OPERATOR, Otherwise, Outbox, SHOWING, SwapEvent,
    SwapOptions, Swapped, Timeouts, is_declaration, log_prefix,
};

/// The storage behind a plugin's disk.
pub mod disk {
    pub use glomers_runtime::node::disk::{Contents, Disk, DiskLimits, Memory};
}
