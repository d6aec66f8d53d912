//! The types of `wit/node.wit`, as they cross between host and guest. Arguments to the guest are borrowed, so
//! they are copied only once, into the guest's memory.

use wasmtime::component::{ComponentType, Lift, Lower};

pub use glomers_protocol::interface::disk::{Change, DiskError, Entries};
pub use glomers_protocol::interface::{Assertion, Claim};

/// Which key-value service: `kv.store`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ComponentType, Lift)]
#[component(enum)]
#[repr(u8)]
pub enum Store {
    /// `lin-kv`
    #[component(name = "linearizable")]
    Linearizable,
    /// `seq-kv`
    #[component(name = "sequential")]
    Sequential,
    /// `lww-kv`
    #[component(name = "last-write-wins")]
    LastWriteWins,
}

impl Store {
    /// The service's node id.
    pub fn service(self) -> &'static str {
        match self {
            Store::Linearizable => "lin-kv",
            Store::Sequential => "seq-kv",
            Store::LastWriteWins => "lww-kv",
        }
    }
}

/// An error that the guest sends or receives: `types.failure`.
#[derive(Clone, Debug, PartialEq, Eq, ComponentType, Lift, Lower)]
#[component(record)]
pub struct Failure {
    /// A Maelstrom error code.
    pub code: u32,
    /// A human-readable description.
    pub text: String,
}

/// An incoming message: `types.message`.
#[derive(Clone, Copy, Debug, ComponentType, Lower)]
#[component(record)]
pub struct Message<'a> {
    /// The sender.
    pub src: &'a str,
    /// The request's ID, if the sender expects a reply.
    pub request: Option<u64>,
    /// The body, exactly as it was received.
    pub body: &'a str,
}

/// One message of a batch: `batch.entry`.
#[derive(Clone, Copy, Debug, ComponentType, Lower)]
#[component(record)]
pub struct Entry {
    /// The length of the sender's name, in bytes.
    pub src: u32,
    /// The length of the body, in bytes.
    pub body: u32,
    /// The request's ID, if the sender expects a reply.
    pub request: Option<u64>,
}

/// One reply of a batch: `batch.answer`.
#[derive(Clone, Copy, Debug, ComponentType, Lift)]
#[component(record)]
pub struct Answer {
    /// The ID of the request that it replies to.
    pub request: u64,
    /// The length of the body, in bytes.
    pub body: u32,
}

/// The replies to a batch: `batch.answers`.
#[derive(Clone, Debug, Default, ComponentType, Lift)]
#[component(record)]
pub struct Answers {
    /// The bodies of the replies, concatenated.
    pub text: String,
    /// The request and the body length of each reply, in the order of `text`.
    pub answers: Vec<Answer>,
}

/// What a node learns when it starts: `types.context`.
#[derive(Clone, Copy, Debug, ComponentType, Lower)]
#[component(record)]
pub struct Context<'a> {
    /// The node's own ID.
    #[component(name = "node-id")]
    pub node_id: &'a str,
    /// All nodes of the cluster.
    #[component(name = "node-ids")]
    pub node_ids: &'a [&'a str],
    /// Settings for the plugin.
    pub settings: &'a [(&'a str, &'a str)],
}

/// The state of a guest, for its successor: `migrate.saved`.
#[derive(Clone, Debug, PartialEq, Eq, ComponentType, Lift, Lower)]
#[component(record)]
pub struct Saved {
    /// The version of the state's format.
    pub version: u32,
    /// The serialized state.
    pub bytes: Vec<u8>,
}

/// `strings.state`, as a guest returns it.
#[derive(ComponentType, Lift)]
#[component(record)]
pub(super) struct SavedText {
    pub version: u32,
    pub text: String,
}

/// `strings.state`, as a guest gets it.
#[derive(ComponentType, Lower)]
#[component(record)]
pub(super) struct TextToRestore<'a> {
    pub version: u32,
    pub text: &'a str,
}

/// A task that a guest has not finished, as its `pending` export lists it: `handover.work`.
#[derive(ComponentType, Lift)]
#[component(record)]
pub(super) struct ListedWork {
    name: String,
    #[component(name = "is-from-start")]
    is_from_start: bool,
    #[component(name = "is-calling")]
    is_calling: bool,
    request: Option<u64>,
}

/// A task that a guest has not finished.
#[derive(Clone, Debug)]
pub(crate) struct Work {
    pub name: String,
    /// Whether the task belongs to the start hook.
    pub is_from_start: bool,
    /// Whether the task waits for the outcome of a call.
    pub is_calling: bool,
    /// Whether the task is a Go plugin's handler of the `init` message.
    pub is_init_handler: bool,
    /// The request that the task handles.
    pub request: Option<u64>,
}

/// The start of the name that the Go SDK gives its `init` handler. A new field in `handover.work` would
/// break every built plugin, so only this text identifies that handler.
const GO_INIT_HANDLER: &str = r#"the handler of "init""#;

impl From<ListedWork> for Work {
    fn from(ListedWork { name, is_from_start, is_calling, request }: ListedWork) -> Work {
        Work { is_init_handler: name.starts_with(GO_INIT_HANDLER), name, is_from_start, is_calling, request }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_handler_of_init_is_decoded_as_such() {
        for (name, expected) in [
            (r#"the handler of "init" at main.go:12"#, true),
            (r#"the handler of "initiate" at main.go:12"#, false),
            ("the timer at init.go:3", false),
        ] {
            let listed =
                ListedWork { name: name.into(), is_from_start: false, is_calling: true, request: None };
            assert_eq!(Work::from(listed).is_init_handler, expected, "{name}");
        }
    }
}
