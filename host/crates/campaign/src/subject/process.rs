//! The subject for nodes that run as native processes, in real time.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Result;
use glomers_processes::{Program, SwapFiles};
use glomers_simulator::Test;
use glomers_simulator::cluster::Cluster;

use super::{Capabilities, Source, Subject, Transport};
use crate::trial::Keeping;
use crate::trial::scenario::PluginName;
use crate::trial::spec::TestSpec;
use crate::{Loader, Request};

/// The code that each node's process runs.
#[derive(Debug)]
pub enum ProcessSource {
    /// A native executable.
    Executable(PathBuf),
    /// The `host` executable, running the named plugin over the given transport.
    Plugin(String, Transport),
}

/// A subject whose nodes are native processes, which `program` starts.
pub(crate) struct ProcessSubject {
    pub program: Program,
    /// The name of the plugin, if the processes run a plugin.
    pub plugin: Option<PluginName>,
    /// The plugin files for hot swaps, if the test swaps the plugin.
    pub swaps: Option<SwapFiles>,
}

impl Source for ProcessSource {
    fn capabilities(&self) -> Capabilities {
        match *self {
            ProcessSource::Executable(_) => Capabilities::NONE,
            ProcessSource::Plugin(_, transport) => {
                Capabilities { settings: true, swaps: true, transport, ..Capabilities::NONE }
            }
        }
    }

    fn flag(&self) -> (&'static str, &Path) {
        match self {
            ProcessSource::Executable(path) => ("--bin", path),
            ProcessSource::Plugin(name, _) => ("--plugin", name.as_ref()),
        }
    }

    fn load(
        &self,
        _: &Request,
        spec: &TestSpec,
        _: &mut Test,
        loader: &dyn Loader,
    ) -> Result<Arc<dyn Subject>> {
        let plugin = match self {
            ProcessSource::Executable(_) => None,
            ProcessSource::Plugin(name, _) => Some(PluginName { name: name.clone(), hash: None }),
        };
        let program = loader.process()?;
        let swaps = spec.successor().map(|successor| loader.swap_files(successor)).transpose()?;
        Ok(Arc::new(ProcessSubject { program, plugin, swaps }))
    }
}

impl Subject for ProcessSubject {
    /// Reports no capabilities, even for a plugin, because the settings and the transport are already part of
    /// the node's command line.
    fn capabilities(&self) -> Capabilities {
        Capabilities::NONE
    }

    fn cluster<'a>(&'a self, test: &'a Test) -> Box<dyn Cluster + 'a> {
        match &self.swaps {
            Some(files) => glomers_processes::swapping_cluster(&self.program, &test.options.nodes, files),
            None => glomers_processes::cluster(&self.program, &test.options.nodes),
        }
    }

    fn keeping(&self, request: &Request, spec: &TestSpec) -> Keeping {
        let program = if self.plugin.is_none() { self.program.words() } else { Vec::new() };
        let (_, file) = request.source.flag();
        Keeping { program, ..Keeping::new(&request.store, spec, file, self.plugin.clone()) }
    }
}
