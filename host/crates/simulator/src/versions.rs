//! Clusters whose nodes run different versions of a plugin.

use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use glomers_runtime::guest::Plugin;

use crate::lifecycle::short_name;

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
pub struct Versions {
    /// Nodes that start with another plugin, by name.
    pub initial: Vec<(String, Version)>,
    /// The plugin that an upgrade installs.
    pub upgrade: Option<Version>,
    /// The plugins that `swap-to` entries refer to.
    pub builds: Builds,
}

/// The plugins that `swap-to` entries refer to. Clones share the list, so it can grow during a live run.
#[derive(Clone, Debug, Default)]
pub struct Builds(Arc<Mutex<Vec<Version>>>);

impl Builds {
    /// Appends a build, and returns its number.
    pub fn push(&self, version: Version) -> usize {
        let mut list = self.lock();
        list.push(version);
        list.len()
    }

    /// The build with this number, counted from 1.
    pub fn get(&self, number: usize) -> Option<Plugin> {
        Some(self.lock().get(number.checked_sub(1)?)?.plugin.clone())
    }

    /// The number of the first build with this hash.
    pub(crate) fn number_of(&self, hash: [u8; 32]) -> Option<usize> {
        Some(self.lock().iter().position(|build| build.plugin.version() == hash)? + 1)
    }

    /// Names the first build with this hash. The builds of a shell differ only in their numbers.
    pub(crate) fn name_of(&self, hash: [u8; 32]) -> Option<String> {
        let number = self.number_of(hash)?;
        Some(format!("build {number} ({})", short_name(&self.lock()[number - 1].name)))
    }

    /// All builds, in order.
    pub fn to_vec(&self) -> Vec<Version> {
        self.lock().clone()
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Version>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl PartialEq for Builds {
    fn eq(&self, other: &Builds) -> bool {
        self.to_vec() == other.to_vec()
    }
}

impl Eq for Builds {}

impl Versions {
    /// The plugin that a node starts with, unless that is the main one.
    pub fn initial_of(&self, node: &str) -> Option<&Plugin> {
        self.initial.iter().rfind(|(name, _)| name == node).map(|(_, version)| &version.plugin)
    }
}
