//! Clusters whose nodes run different versions of a plugin.

use std::fmt;

use glomers_runtime::guest::Plugin;

/// A compiled plugin, and the name by which the user chose it.
#[derive(Clone)]
pub struct Version {
    /// A path, or a bare name.
    pub name: String,
    /// The compiled plugin.
    pub plugin: Plugin,
}

impl fmt::Debug for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.name.fmt(f)
    }
}

impl PartialEq for Version {
    fn eq(&self, other: &Version) -> bool {
        self.name == other.name
    }
}

impl Eq for Version {}

/// The plugins that a run uses in addition to the main one, for mixed versions and upgrades.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Versions {
    /// Nodes that start with another plugin, by name.
    pub initial: Vec<(String, Version)>,
    /// The plugin that an upgrade installs.
    pub upgrade: Option<Version>,
}

impl Versions {
    /// The plugin that a node starts with, unless that is the main one.
    pub fn initial_of(&self, node: &str) -> Option<&Plugin> {
        self.initial.iter().rfind(|(name, _)| name == node).map(|(_, version)| &version.plugin)
    }
}
