//! The released names in `host::cluster`.

pub use glomers_drivers::cluster::{Access, Member, Options, Plugin, Tls, runtime, serve};

pub mod fragments {
    pub use glomers_drivers::cluster::fragments::{MAX_MESSAGE_BYTES, Reassembler, SendError, publish};
}

pub mod names {
    pub use glomers_drivers::cluster::names::{FRAGMENTS_SUFFIX, Names, check};
}

pub mod services {
    pub use glomers_drivers::cluster::services::{Consistency, Service};
}

pub mod status {
    pub use glomers_drivers::cluster::status::{Plugin, Report, Status, ask, members, problems, reports};
}
