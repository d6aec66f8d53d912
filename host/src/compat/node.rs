//! The released names in `host::node`.

pub use glomers_runtime::node::{
    DropCause, DroppedReply, Environment, Handover, Node, OPERATOR, Otherwise, Outbox, SHOWING, Swapped,
    Timeouts, is_declaration, log_prefix,
};

pub mod disk {
    pub use glomers_runtime::node::disk::{Contents, Disk, DiskLimits, Memory};
}
