//! A server that knows nothing of Maelstrom: its configuration for each node, and its client program.

use std::sync::LazyLock;

use glomers_runtime::program::Options;

use super::{Placeholders, ProgramCluster, SimulatedProgram, Startup};
use crate::Test;

/// What a server needs besides its own [`SimulatedProgram`], whose arguments and variables may have placeholders.
#[derive(Clone)]
pub struct Server {
    /// The program that turns each node's Maelstrom requests into calls to the server.
    pub client: SimulatedProgram,
    /// The files on a new node's disk, by their absolute paths. Those that are text may have placeholders.
    pub files: Vec<(String, Vec<u8>)>,
}

/// How the nodes and the clients of a [`Server`] start. It is a separate type because a released struct cannot gain fields.
#[derive(Clone, Default)]
pub struct ServerSetup {
    /// Whether the client is the built-in one, whose arguments have placeholders too.
    pub has_built_in_client: bool,
    /// What differs on the first node.
    pub first: FirstNode,
    /// How the nodes are started.
    pub startup: Startup,
}

/// The configuration of the first node, as changes to that of the others.
#[derive(Clone, Default)]
pub struct FirstNode {
    /// Its whole command line, if that differs.
    pub arguments: Option<Vec<String>>,
    /// Variables that replace those of the same name. An empty one is removed.
    pub environment: Vec<(String, String)>,
    /// Files that replace those with the same path.
    pub files: Vec<(String, Vec<u8>)>,
}

/// The setup of a cluster that was created without one.
pub(super) static DEFAULT_SETUP: LazyLock<ServerSetup> = LazyLock::new(ServerSetup::default);

impl ServerSetup {
    /// The nodes of a test with this setup. The caller decides when their code is optimized.
    pub fn cluster<'p>(
        &'p self,
        program: &'p SimulatedProgram,
        server: Option<&'p Server>,
        test: &Test,
    ) -> ProgramCluster<'p> {
        ProgramCluster::with_setup(program, server, self, test)
    }

    /// How one node is started. `common` has the placeholders.
    pub(super) fn options_of(&self, placeholders: Placeholders<'_>, common: &Options) -> Options {
        let mut options = common.clone();
        if placeholders.node == 0 {
            let FirstNode { arguments, environment, .. } = &self.first;
            options.arguments = arguments.clone().unwrap_or(options.arguments);
            options.environment.retain(|(name, _)| environment.iter().all(|(own, _)| own != name));
            options.environment.extend(environment.iter().filter(|(_, value)| !value.is_empty()).cloned());
        }
        options.arguments =
            options.arguments.iter().flat_map(|text| placeholders.expand_argument(text)).collect();
        options.environment.iter_mut().for_each(|(_, value)| *value = placeholders.expand(value));
        options
    }

    /// How one node's client is started. The built-in one derives its timeout from the latency, as the workload does.
    pub(super) fn client_options(
        &self,
        server: &Server,
        placeholders: Placeholders<'_>,
        latency_ms: u64,
    ) -> Options {
        let mut options = server.client.options.clone();
        if self.has_built_in_client {
            options.arguments.iter_mut().for_each(|text| *text = placeholders.expand(text));
            options.arguments.push(format!("latency={latency_ms}"));
        }
        options
    }

    pub(super) fn files_of<'s>(
        &'s self,
        server: &'s Server,
        node: usize,
    ) -> impl Iterator<Item = &'s (String, Vec<u8>)> {
        let own = if node == 0 { self.first.files.as_slice() } else { &[] };
        server.files.iter().filter(move |(path, _)| own.iter().all(|(other, _)| other != path)).chain(own)
    }
}
