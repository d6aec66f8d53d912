//! The released names in `host::workload`.

pub use glomers_simulator::workload::{
    Checked, Clients, Definition, Draws, Errors, Final, Flags, Invocation, KafkaStart, Malformed, NAMES,
    OperationKind, Options, Schema, Step, Topology, Type, ValueKind, Workload, said, stats, told_error,
};

pub mod component {
    pub use glomers_simulator::workload::component::{Component, OptionKind};
}

pub mod monitor {
    pub use glomers_simulator::workload::monitor::{Event, Message, Watched, Watcher};
}
