//! The released names in `host::cluster`.

pub use glomers_nats::{Access, Member, Options, Plugin, Tls, runtime, serve};

pub mod fragments {
    pub use glomers_nats::fragments::{MAX_MESSAGE_BYTES, Reassembler, SendError, publish};
}

pub mod names {
    pub use glomers_nats::names::{FRAGMENTS_SUFFIX, Names, check};
}

pub mod services {
    pub use glomers_nats::services::{Consistency, Service};
}

pub mod status {
    pub use glomers_nats::status::{Plugin, Report, Status, ask, members, problems, reports};
}
