//! The subject for a plugin that runs in the simulator.

use std::path::Path;
use std::sync::Arc;

use anyhow::Result;
use glomers_runtime::guest::{Plugin, is_interpreted};
use glomers_simulator::Test;
use glomers_simulator::cluster::Cluster;
use glomers_simulator::inspection::budget::Allowance;
use glomers_simulator::simulated::{Setup, SimulatedCluster};
use glomers_toolchains::coverage::{self, Probes};

use super::{Capabilities, Optimizer, Source, Subject};
use crate::code_coverage::BUILD_ACTIVITY;
use crate::trial::scenario::PluginName;
use crate::trial::spec::TestSpec;
use crate::trial::{Keeping, components, load};
use crate::{Loader, Request};

const CAPABILITIES: Capabilities =
    Capabilities { virtual_time: true, node_state: true, swaps: true, settings: true, ..Capabilities::NONE };

/// The path of a plugin, or a name that the loader resolves.
#[derive(Debug)]
pub struct PluginSource(pub String);

/// A compiled plugin.
#[derive(Clone)]
pub struct PluginSubject {
    /// The plugin's name and hash.
    pub name: PluginName,
    /// The compiled plugin that the nodes run.
    pub plugin: Plugin,
    /// The plugin that a swap installs.
    pub successor: Option<Plugin>,
    /// The plugins of `--service`.
    pub fakes: Vec<Plugin>,
    /// The limits, timeouts and settings of each node.
    pub setup: Setup,
    /// The optimizer, if any version of the plugin starts on unoptimized baseline code.
    pub optimizer: Option<Arc<Optimizer>>,
}

impl Source for PluginSource {
    fn capabilities(&self) -> Capabilities {
        CAPABILITIES
    }

    fn flag(&self) -> (&'static str, &Path) {
        ("--plugin", self.0.as_ref())
    }

    fn load(
        &self,
        request: &Request,
        spec: &TestSpec,
        test: &mut Test,
        loader: &dyn Loader,
    ) -> Result<Arc<dyn Subject>> {
        let load_other = |name: &str| Ok(load_plugin(name, loader)?.0);
        spec.load_versions(test, load_other)?;
        let (plugin, name) = load_plugin(&self.0, loader)?;
        let successor = spec.successor().map(load_other).transpose()?;
        let fakes = spec.service.iter().map(|(_, name)| load_other(name)).collect::<Result<_>>()?;
        let setup = Setup { log_level: request.log_level, ..spec.setup() };
        let subject = PluginSubject { name, plugin, successor, fakes, setup, optimizer: None };
        Ok(Arc::new(subject.with_optimizer(test)))
    }
}

impl PluginSubject {
    /// The plugin versions other than the main plugin that nodes may run in `test`.
    fn other_plugins<'a>(&'a self, test: &'a Test) -> impl Iterator<Item = &'a Plugin> {
        let versions = &test.variation.versions;
        let others = versions.initial.iter().map(|(_, version)| version).chain(&versions.upgrade);
        others.map(|version| &version.plugin).chain(&self.successor)
    }

    fn with_optimizer(self, test: &Test) -> PluginSubject {
        let builds = test.variation.versions.builds.to_vec();
        let others = self.other_plugins(test).chain(builds.iter().map(|build| &build.plugin));
        let optimizer = Optimizer::of_plugins([&self.plugin].into_iter().chain(others).chain(&self.fakes));
        PluginSubject { optimizer: optimizer.map(Arc::new), ..self }
    }
}

/// Whether `plugin` is a bare name for the loader to look up, rather than a path.
pub fn is_bare_name(plugin: &str) -> bool {
    !plugin.contains(std::path::is_separator) && Path::new(plugin).extension().is_none()
}

fn load_plugin(name: &str, loader: &dyn Loader) -> Result<(Plugin, PluginName)> {
    let path = loader.find_plugin(name)?;
    let wasm = load::read(&path)?;
    let (hash, plugin) = (blake3::hash(&wasm).to_string(), loader.compile_plugin(&path, &wasm)?);
    components::remember(&hash, wasm.into());
    Ok((plugin, PluginName { name: name.to_owned(), hash: Some(hash) }))
}

impl Subject for PluginSubject {
    fn capabilities(&self) -> Capabilities {
        CAPABILITIES
    }

    fn cluster<'a>(&'a self, test: &'a Test) -> Box<dyn Cluster + 'a> {
        let (mut setup, nodes) = (self.setup.clone(), &test.options.nodes);
        setup.settings.extend_from_slice(&test.variation.settings);
        let cluster = SimulatedCluster::new(&self.plugin, nodes.len(), setup, test.seed).for_test(test);
        let cluster = cluster
            .with_versions(&test.variation.versions, nodes)
            .with_fakes(&test.options.fakes, &self.fakes);
        let cluster = cluster.with_successor(self.successor.as_ref());
        Box::new(cluster.with_names(&self.name.name, test.faults.successor()))
    }

    fn keeping(&self, request: &Request, spec: &TestSpec) -> Keeping {
        Keeping::new(&request.store, spec, self.name.name.as_ref(), Some(self.name.clone()))
    }

    fn name(&self) -> Option<&PluginName> {
        Some(&self.name)
    }

    fn fingerprint(&self) -> Option<String> {
        self.name.hash.clone().filter(|_| self.successor.is_none() && self.fakes.is_empty())
    }

    fn why_no_state(&self) -> String {
        format!(
            "cannot inspect the state of {}: it does not export `inspect`; in Rust, use `export!(…, inspect)`",
            self.name.name
        )
    }

    fn other_versions(&self, test: &Test) -> Vec<Arc<dyn Subject>> {
        let subject =
            |plugin: &Plugin| Arc::new(PluginSubject { plugin: plugin.clone(), ..self.clone() }) as _;
        self.other_plugins(test).map(subject).collect()
    }

    fn optimizer(&self) -> Option<&Optimizer> {
        self.optimizer.as_deref()
    }

    fn can_inspect(&self) -> bool {
        self.plugin.can_inspect()
    }

    fn state_allowance(&self) -> Allowance {
        if is_interpreted(&self.plugin) { Allowance::INTERPRETED } else { Allowance::COMPILED }
    }

    fn uses_disk(&self, test: &Test) -> bool {
        self.plugin.has_disk() && <dyn Subject>::run(self, test, &mut |_| {}).run.has_written
    }

    fn instrumented(&self, test: &Test, loader: &dyn Loader) -> Result<(Arc<dyn Subject>, Probes)> {
        let path = loader.find_plugin(&self.name.name)?;
        let built = loader.during(BUILD_ACTIVITY, || coverage::plugin(&path))?;
        let plugin = loader.compile_plugin(&path, &built.wasm)?;
        Ok((Arc::new(PluginSubject { plugin, ..self.clone() }.with_optimizer(test)), built.probes))
    }
}
