//! The released names in `host::program`.

pub use glomers_programs::{
    DiskRequest, Executable, Exit, Options, Output, Preemption, Process, SCRIPT_WORLD, Stop, Time, end_calls,
};
