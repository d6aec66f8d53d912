//! Describes a plugin language to the rest of the host. Each supported language defines its [`Language`] in
//! its own module.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use glomers_protocol::{HOST, diagnostics, repository, watch};
use glomers_runtime::sandbox::file_lock::FileLock;

use super::inputs::Inputs;
use super::profile::Profile;
use super::program::quoted;
use super::project::{LostSdk, refuse_early_sdk};
use super::tool::{Found, Missing, Tool};
use super::{cargo, files, js, language_of};

/// The result of compiling a plugin: the bytes of the WebAssembly component, and the files that the compiler
/// read.
pub(super) type Compiled = (Vec<u8>, Inputs);

/// The tools, templates and build function of a plugin language.
pub struct Language {
    /// The name that `host new --lang` accepts.
    pub name: &'static str,
    /// The display name of the language.
    pub title: &'static str,
    /// The file names that identify a directory as a plugin in this language. One of these files is enough. A
    /// newly created project uses the first name.
    pub markers: &'static [&'static str],
    /// The tools that are required to build a plugin.
    pub tools: &'static [&'static Tool],
    /// The shell command that runs the test included in a newly created plugin. The user runs it in the
    /// plugin's directory.
    pub own_test: &'static str,
    /// Whether a plugin is a Cargo crate or a plain directory.
    pub(super) packaging: Packaging,
    /// Whether the project template creates a workload (a generator of test requests) instead of a plugin
    /// that implements a cluster node.
    pub(super) makes_workloads: bool,
    /// The directories of `guest-sdk` that make up this language's SDK. `rust` means the `guest-sdk` crate
    /// itself.
    pub(super) sdk_folders: &'static [&'static str],
    /// Compiles a plugin's sources into a component.
    pub(super) compile: fn(&Source) -> Result<Compiled>,
    /// Generates the files of a new plugin, with paths relative to its directory.
    pub(super) template: fn(&Place) -> Result<Vec<files::File>>,
}

/// How a plugin is packaged. This determines its name, its output path and how concurrent builds are locked.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Packaging {
    /// The plugin is a Rust crate. Its name comes from `Cargo.toml`, and Cargo locks out concurrent builds.
    Crate,
    /// The plugin is a plain directory of sources and is named after that directory. The host uses a lock
    /// file to prevent concurrent builds.
    Directory,
}

/// A plugin that is to be compiled: its source directory, its name and the build profile.
pub struct Source {
    /// The absolute path of the plugin's directory.
    pub dir: PathBuf,
    /// The name of the plugin.
    pub name: String,
    /// The build profile.
    pub profile: Profile,
}

/// The name and location of a plugin that is about to be created.
pub(super) struct Place {
    /// The plugin's name.
    pub name: String,
    /// The plugin's directory, which does not exist yet.
    pub dir: PathBuf,
    /// The enclosing workspace that contains the SDK, if there is one.
    pub workspace: Option<PathBuf>,
    /// The directory of the standalone plugin crate that encloses the new plugin, if any. The new plugin
    /// joins that crate's Cargo workspace and shares its copy of the SDK.
    pub sibling: Option<PathBuf>,
}

impl Language {
    /// Finds a tool that plugins of this language need. The error says how to install it.
    pub fn require(&self, tool: &Tool) -> Result<Found, Missing> {
        let toolchain = if self.name == js::TYPESCRIPT.name { js::JS.name } else { self.name };
        tool.find().ok_or_else(|| Missing::new(tool, toolchain, format!("{} plugins need", self.title)))
    }

    /// Returns the names of the files in `dir` that identify it as a plugin in this language, such as
    /// `go.mod`.
    pub(super) fn markers_in(&self, dir: &Path) -> Vec<&'static str> {
        self.markers.iter().copied().filter(|marker| dir.join(marker).is_file()).collect()
    }

    /// Whether `dir` is a plugin rather than another kind of project. The caller has already found one of
    /// this language's marker files, such as `Cargo.toml`, in `dir`.
    pub(super) fn is_plugin(&self, dir: &Path) -> bool {
        match self.packaging {
            Packaging::Crate => cargo::is_plugin(dir),
            Packaging::Directory => true,
        }
    }

    /// Returns the name of the plugin in `dir`: the package name for a crate, and the directory's name
    /// otherwise.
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

    /// Returns the directory for a new plugin in a workspace that contains the SDK.
    pub(super) fn home(&self, workspace: &Path, name: &str) -> PathBuf {
        match self.packaging {
            Packaging::Crate => workspace.join("plugins").join(name),
            Packaging::Directory => workspace.join("plugins/lang").join(name),
        }
    }

    /// Computes a key for [`glomers_runtime::guest::Cache::component_once`]. `parts` must include everything
    /// that the component depends on.
    pub(super) fn cache_key<'a>(&self, parts: impl IntoIterator<Item = &'a [u8]>) -> String {
        let mut hasher = blake3::Hasher::new();
        for part in parts {
            hasher.update(&(part.len() as u64).to_le_bytes());
            hasher.update(part);
        }
        format!("{}-{}", self.name, hasher.finalize().to_hex())
    }
}

/// Returns the directory for the intermediate files of the plugin in `dir`. The host uses a subdirectory of
/// `dir/build`, because users may keep their own files in `dir/build`.
pub(super) fn scratch_of(dir: &Path) -> PathBuf {
    dir.join("build").join("host-scratch")
}

impl Source {
    /// Describes the plugin in `dir`, which must be a canonical path. Detects the language to determine the
    /// plugin's name.
    pub(super) fn at(dir: &Path, profile: Profile) -> Result<Source> {
        Ok(Source { dir: dir.to_owned(), name: language_of(dir)?.name_of(dir)?, profile })
    }

    /// Compiles the plugin under a lock that excludes concurrent builds of it.
    pub(super) fn compile(&self) -> Result<Compiled> {
        let language = language_of(&self.dir)?;
        refuse_early_sdk(&self.dir, language)?;
        // A crate needs no lock here, because Cargo locks its own builds.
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
        self.ensure_inside(&scratch)?;
        repository::create_ignored(&scratch, "*")
            .with_context(|| format!("cannot create {}", scratch.display()))?;
        Ok(scratch)
    }

    /// Fails if the directory `output` or its parent is a symbolic link that leaves the plugin's repository.
    pub(super) fn ensure_inside(&self, output: &Path) -> Result<()> {
        let Some(root) = repository::root_of(&self.dir) else { return Ok(()) };
        let mut inner = output.ancestors().take(2).take_while(|path| path.starts_with(&root));
        match inner.find(|path| {
            dunce::canonicalize(path).is_ok_and(|real| !real.starts_with(&root) && path.is_symlink())
        }) {
            Some(link) => bail!(
                "{} is a link that leaves the repository, so the build cannot write there; remove it",
                files::from_here(link)
            ),
            None => Ok(()),
        }
    }

    /// Warns if the plugin was renamed and a `.wasm` file with the old name remains next to the new output
    /// file `current`. Commands that use the old name would silently test outdated code.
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

    /// Takes the plugin's build lock. Concurrent builds would write to the same directory.
    fn lock(&self) -> Result<FileLock> {
        let path = self.scratch()?.join("lock");
        // A compiler would write through a link that came with the sources. Go's build recreates `_goroot`.
        let links = files::entries(&self.scratch()?).filter(|it| it.is_symlink() && !it.ends_with("_goroot"));
        links.for_each(|link| _ = fs::remove_file(link));
        let locked = FileLock::acquire(&path, &format!("to build {}", self.name));
        locked.with_context(|| format!("cannot lock {}", path.display()))
    }
}
