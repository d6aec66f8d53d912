//! What a subject can do. Validation and search ask this, and never which kind of subject they have.

/// The features that a subject supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Capabilities {
    /// Clocks and disks are simulated, so a seed or a schedule reproduces a run exactly.
    pub virtual_time: bool,
    /// The simulator can read a node's state, and start its timers.
    pub node_state: bool,
    /// Nodes can swap their code during a run.
    pub swaps: bool,
    /// Nodes take `--set` and the other options of the plugin host.
    pub settings: bool,
    /// Nodes take `--env`.
    pub environment: bool,
    /// What carries the messages between nodes.
    pub transport: Transport,
}

/// What carries the messages between nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Transport {
    /// The simulated network, which supports every message fault.
    Simulated,
    /// Servers that the test starts, and can therefore stop or cut off.
    OwnServers,
    /// Servers that the test must not disturb.
    ExternalServers,
}

impl Capabilities {
    /// Those of an opaque process in real time. Every subject adds its own to these.
    pub const NONE: Capabilities = Capabilities {
        virtual_time: false,
        node_state: false,
        swaps: false,
        settings: false,
        environment: false,
        transport: Transport::Simulated,
    };
}
