//! A server that knows nothing of Maelstrom: its configuration for each node, and its client program.

use glomers_programs::Options;

use super::{Placeholders, SimulatedProgram, Startup};

/// The client program, files and startup rules that accompany a server's [`SimulatedProgram`]. The server's arguments and
/// environment may contain placeholders.
#[derive(Clone)]
pub struct Server {
    /// The program that turns each node's Maelstrom requests into calls to the server.
    pub client: SimulatedProgram,
    /// The files on a new node's disk, by their absolute paths. Those that are text may have placeholders.
    pub files: Vec<(String, Vec<u8>)>,
    /// Whether the client is the built-in one, whose arguments have placeholders too.
    pub has_built_in_client: bool,
    /// The overrides for the first node.
    pub first: FirstNode,
    /// How the nodes are started.
    pub startup: Startup,
}

/// Overrides of the shared configuration that apply only to the first node.
#[derive(Clone, Default)]
pub struct FirstNode {
    /// A replacement for the whole command line.
    pub arguments: Option<Vec<String>>,
    /// Environment variables that override those of the same name. An empty value unsets the variable.
    pub environment: Vec<(String, String)>,
    /// Files that replace those with the same path.
    pub files: Vec<(String, Vec<u8>)>,
}

impl Server {
    /// Builds one node's options from `common`, by applying the first node's overrides and expanding
    /// placeholders.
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

    /// Builds the options of one node's client. The built-in client gets the latency, from which it derives
    /// its timeout as the workload does.
    pub(super) fn client_options(&self, placeholders: Placeholders<'_>, latency_ms: u64) -> Options {
        let mut options = self.client.options.clone();
        if self.has_built_in_client {
            options.arguments.iter_mut().for_each(|text| *text = placeholders.expand(text));
            options.arguments.push(format!("latency={latency_ms}"));
        }
        options
    }

    pub(super) fn files_of(&self, node: usize) -> impl Iterator<Item = &(String, Vec<u8>)> {
        let own = if node == 0 { self.first.files.as_slice() } else { &[] };
        self.files.iter().filter(move |(path, _)| own.iter().all(|(other, _)| other != path)).chain(own)
    }
}
