//! The features that a subject supports. Validation and search code test these features, never the subject's
//! concrete type.

/// The features that a subject supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Capabilities {
    /// Clocks and disks are simulated, so a seed or a schedule reproduces a run exactly.
    pub virtual_time: bool,
    /// The simulator can read a node's state, and start its timers.
    pub node_state: bool,
    /// Nodes can swap their code during a run.
    pub swaps: bool,
    /// Nodes accept `--set` and the other plugin-only options.
    pub settings: bool,
    /// Nodes accept environment variables from `--env`.
    pub environment: bool,
    /// The transport that carries messages between nodes.
    pub transport: Transport,
}

/// The transport that carries messages between nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transport {
    /// The simulated network, which supports every message fault.
    Simulated,
    /// NATS servers that the test starts itself, and can therefore stop or partition.
    OwnServers,
    /// Existing NATS servers, into which the test must not inject faults.
    ExternalServers,
}

impl Capabilities {
    /// The minimal capabilities, which describe a black-box process in real time. Each kind of subject
    /// extends them.
    pub const NONE: Capabilities = Capabilities {
        virtual_time: false,
        node_state: false,
        swaps: false,
        settings: false,
        environment: false,
        transport: Transport::Simulated,
    };
}
