//! Loads the plugins of `--node-plugin` and `--nemesis upgrade=FILE`.

use anyhow::{Context, Result, ensure};
use glomers_runtime::guest::Plugin;
use glomers_simulator::Test;
use glomers_simulator::versions::Version;

use super::TestSpec;

impl TestSpec {
    /// Whether any node runs a plugin other than the main plugin, either from the start or after an upgrade.
    pub fn mixes_versions(&self) -> bool {
        !self.node_plugin.is_empty() || self.upgrade().is_some()
    }

    fn upgrade(&self) -> Option<&str> {
        self.nemesis.as_ref()?.upgrade()
    }

    /// Loads the additional plugin versions that this spec names, and adds them to `test`. `load` compiles
    /// the plugin with a given name.
    pub fn load_versions(&self, test: &mut Test, load: impl Fn(&str) -> Result<Plugin>) -> Result<()> {
        let version = |name: &str| load(name).map(|plugin| Version { name: name.to_owned(), plugin });
        let (nodes, versions) = (&test.options.nodes, &mut test.variation.versions);
        for (node, name) in &self.node_plugin {
            ensure!(
                nodes.contains(node),
                "--node-plugin: there is no node {node}; the nodes are {}",
                nodes.join(", ")
            );
            let loaded = version(name).with_context(|| format!("--node-plugin {node}={name}"))?;
            versions.initial.push((node.clone(), loaded));
        }
        for name in &self.build {
            versions.builds.push(version(name)?);
        }
        let upgrade = |name| version(name).with_context(|| format!("--nemesis upgrade={name}"));
        versions.upgrade = self.upgrade().map(upgrade).transpose()?;
        Ok(())
    }
}
