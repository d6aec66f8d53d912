//! What the rest of the host needs to know of a language that plugins are written in. Each language says it in a file of
//! its own.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use glomers_protocol::{HOST, diagnostics, repository, watch};
use glomers_runtime::sandbox::file_lock::FileLock;

use super::inputs::Inputs;
use super::profile::Profile;
use super::program::quoted;
use super::project::LostSdk;
use super::tool::{Found, Missing, Tool};
use super::{cargo, files, js, language_of};

/// A component, and the files that the compiler has read.
pub(super) type Compiled = (Vec<u8>, Inputs);

/// A language, as data.
pub struct Language {
    /// As in `host new --lang`.
    pub name: &'static str,
    /// As people write it.
    pub title: &'static str,
    /// The files one of which marks a plugin's directory as one of this language; in a new one it is the first.
    pub markers: &'static [&'static str],
    /// What it takes to build a plugin.
    pub tools: &'static [&'static Tool],
    /// The command that runs a new plugin's own test, in its directory.
    pub own_test: &'static str,
    /// What a plugin is to the tools around it.
    pub(super) packaging: Packaging,
    /// Whether its template is one of a workload, and not of a node.
    pub(super) makes_workloads: bool,
    /// The folders of `guest-sdk` that make up its SDK. `rust` stands for the crate itself.
    pub(super) sdk_folders: &'static [&'static str],
    /// Makes a component of a plugin's sources.
    pub(super) compile: fn(&Source) -> Result<Compiled>,
    /// The files of a new plugin, by their paths in its directory.
    pub(super) template: fn(&Place) -> Result<Vec<files::File>>,
}

/// Who names a plugin, says where its component goes, and keeps two builds of it apart.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Packaging {
    /// Cargo: the plugin is a crate of a workspace.
    Crate,
    /// Nobody but `host`: the plugin is a directory of sources.
    Directory,
}

/// A plugin's sources.
pub struct Source {
    /// The directory, as an absolute path.
    pub dir: PathBuf,
    /// What the plugin is called.
    pub name: String,
    /// What it is built for.
    pub profile: Profile,
}

/// Where a new plugin is going to be.
pub(super) struct Place {
    /// The plugin's name.
    pub name: String,
    /// Its directory, which does not exist yet.
    pub dir: PathBuf,
    /// The workspace with the SDK around it, if there is one.
    pub workspace: Option<PathBuf>,
    /// The crate of a plugin around it that stands alone, if it shares that one's SDK and build.
    pub sibling: Option<PathBuf>,
}

impl Language {
    /// Finds a tool that plugins of this language need. The error says how to install it.
    pub fn require(&self, tool: &Tool) -> Result<Found, Missing> {
        let toolchain = if self.name == js::TYPESCRIPT.name { js::JS.name } else { self.name };
        tool.find().ok_or_else(|| Missing::new(tool, toolchain, format!("{} plugins need", self.title)))
    }

    /// The files that mark a directory as a plugin of this language, if it is one.
    pub(super) fn markers_in(&self, dir: &Path) -> Vec<&'static str> {
        self.markers.iter().copied().filter(|marker| dir.join(marker).is_file()).collect()
    }

    /// Whether a directory with this language's marker is a plugin, rather than something else that is written in it.
    pub(super) fn is_plugin(&self, dir: &Path) -> bool {
        match self.packaging {
            Packaging::Crate => cargo::is_plugin(dir),
            Packaging::Directory => true,
        }
    }

    /// The name of the plugin in a directory: its package's, or else the directory's.
    pub(super) fn name_of(&self, dir: &Path) -> Result<String> {
        match self.packaging {
            Packaging::Crate => cargo::plugin_name(dir),
            Packaging::Directory => {
                let name = dir.file_name().and_then(|name| name.to_str());
                Ok(name
                    .with_context(|| {
                        format!("cannot name a plugin after {}; rename the directory", dir.display())
                    })?
                    .to_owned())
            }
        }
    }

    /// Where a new plugin goes in a workspace with the SDK.
    pub(super) fn home(&self, workspace: &Path, name: &str) -> PathBuf {
        match self.packaging {
            Packaging::Crate => workspace.join("plugins").join(name),
            Packaging::Directory => workspace.join("plugins/lang").join(name),
        }
    }

    /// A key for [`glomers_runtime::guest::Cache::component_once`]: the parts are all that the component depends on.
    pub(super) fn cache_key<'a>(&self, parts: impl IntoIterator<Item = &'a [u8]>) -> String {
        let mut hasher = blake3::Hasher::new();
        for part in parts {
            hasher.update(&(part.len() as u64).to_le_bytes());
            hasher.update(part);
        }
        format!("{}-{}", self.name, hasher.finalize().to_hex())
    }
}

/// A directory for intermediate files, inside the plugin's own. It is below `build`, which may hold the user's files too.
pub(super) fn scratch_of(dir: &Path) -> PathBuf {
    dir.join("build").join("host-scratch")
}

impl Source {
    /// The plugin in `dir`, which is a canonical path.
    pub(super) fn at(dir: &Path, profile: Profile) -> Result<Source> {
        Ok(Source { dir: dir.to_owned(), name: language_of(dir)?.name_of(dir)?, profile })
    }

    /// Calls the compiler, while no other process does.
    pub(super) fn compile(&self) -> Result<Compiled> {
        let language = language_of(&self.dir)?;
        // Cargo has a lock of its own.
        let _lock = (language.packaging == Packaging::Directory).then(|| self.lock()).transpose()?;
        let began = watch::now();
        let compiled = (language.compile)(self);
        if let Some(LostSdk { file, path }) = LostSdk::of(&self.dir, language) {
            let (name, dir) = (files::from_here(&file), quoted(&self.dir));
            let problem = format!("{name} does not lead to the SDK ({path})");
            let remedy = format!("to repair it, run `{HOST} new .` in {dir}");
            if file.ends_with(super::vendored_sdk::SDK_DIR) {
                diagnostics::note(format_args!("warning: {problem}, so the build uses the host's; {remedy}"));
            } else if compiled.is_err() {
                bail!("{problem}; {remedy}");
            }
        }
        compiled.map(|(wasm, inputs)| (wasm, inputs.without(&scratch_of(&self.dir)).read_since(began)))
    }

    /// Creates the [directory for intermediate files](scratch_of).
    pub fn scratch(&self) -> Result<PathBuf> {
        let scratch = scratch_of(&self.dir);
        repository::create_ignored(&scratch, "*")
            .with_context(|| format!("cannot create {}", scratch.display()))?;
        Ok(scratch)
    }

    /// Warns while the component of the directory's former name remains beside `current`. Commands and scenarios with that name would
    /// silently test old code.
    pub(super) fn warn_if_renamed(&self, current: &Path) -> Result<()> {
        if language_of(&self.dir)?.packaging == Packaging::Crate {
            return Ok(());
        }
        let (record, name) = (self.scratch()?.join("name"), &self.name);
        let former = fs::read_to_string(&record).unwrap_or_default();
        let component = current.with_file_name(format!("{former}.wasm"));
        if former == *name || !component.is_file() || super::source_of(&component).is_some() {
            return files::update(&record, name.as_bytes());
        }
        diagnostics::note(format_args!(
            "the plugin {former} is now called {name}, after its directory, so {} is no longer rebuilt; delete it, and use the new name in \
             commands and scenarios",
            files::from_here(&component)
        ));
        Ok(())
    }

    /// Keeps other builds of the same plugin waiting. They would write to the same directory.
    fn lock(&self) -> Result<FileLock> {
        let path = self.scratch()?.join("lock");
        let locked = FileLock::acquire(&path, &format!("to build {}", self.name));
        locked.with_context(|| format!("cannot lock {}", path.display()))
    }
}
