//! The released names in `host::sandbox`.

pub use glomers_runtime::sandbox::{
    Cache, Contract, LastWords, Level, Limits, Origin, Rejected, Running, Sandbox, State, Surroundings, Trap,
    TrapCause, function,
};

pub mod cache {
    pub use glomers_runtime::sandbox::cache::Cache;
}

pub mod contract {
    pub use glomers_runtime::sandbox::contract::{Contract, Rejected, split};
}

pub mod snapshot {
    pub use glomers_toolchains::snapshot::{EXPORTS, Outcome, ReadFile, load};
}

pub mod wasi {
    pub use glomers_runtime::sandbox::wasi::{is_granted, link};
}
