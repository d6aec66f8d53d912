//! Ports Go packages that do not compile for WASI. A ported package uses its Linux source files, and imports
//! replacements for `syscall` and `x/sys/unix`. Each replacement, called a facade, combines the Linux source
//! of the original package with an emulation of Linux system calls on WASI.
//!
//! Packages that compile for WASI are left unchanged, because their portable code works better in the
//! simulator than their Linux code.

mod graph;
mod library;
mod mistakes;
mod module_cache;
mod translator;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

use self::graph::{Graph, Package};
pub(super) use self::library::add_hooks;
use self::translator::{Files, Translator};
use super::{Build, Environment};
use crate::files::{update, with_extension};
use crate::subprocess::run;

/// The standard library directory that holds the replacement for `syscall`. An overlay cannot add a standard
/// package, so it reuses `syscall/js`, which has no files for WASI.
const FACADE: &str = "src/syscall/js";

/// The file that implements the emulated Linux system calls, relative to the standard library's root.
pub(super) const FACADE_CALLS: &str = "syscall/js/simulator_calls.go";

/// Go's name for a package that is given as a list of files.
const LISTED_FILES: &str = "command-line-arguments";

/// The subdirectory of the build output that holds the Go packages that were ported to WASI.
const DIRECTORY: &str = "port";
/// The file in `DIRECTORY` that saves the [`Changes`] for the next build.
const RECORD: &str = "changes.json";

/// The file replacements and settings that a build needs for the Go packages that were ported to WASI. They
/// are saved for the next build.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Changes {
    /// The entries for `go build -overlay`, from each source file to its replacement. An empty replacement
    /// path removes the file from the build.
    pub replacements: BTreeMap<PathBuf, PathBuf>,
    pub module_cache: Option<PathBuf>,
    /// The import paths of the ported packages.
    packages: BTreeSet<String>,
    /// A hash of the inputs that determine which packages are ported to WASI and how they are translated.
    fingerprint: String,
}

/// A package whose source files have been translated for WASI.
struct Ported {
    directory: PathBuf,
    /// The root of the package's module, if it is in Go's module cache.
    cached_module: Option<PathBuf>,
    files: Files,
}

/// Tracks the Go packages of one program that are ported to WASI by translating their Linux source files.
pub(super) struct Port<'e> {
    environment: &'e Environment,
    directory: PathBuf,
    pub changes: Changes,
    /// The packages that this build has translated for WASI, by import path. The map is empty if the build
    /// only reuses the translations of an earlier build.
    ported: BTreeMap<String, Ported>,
    /// The translator that adapts Linux sources to WASI, and the files of the package that replaces
    /// `syscall`. Both are created on first use.
    tools: Option<(Translator, Files)>,
}

impl<'e> Port<'e> {
    /// Loads the record of the packages that the previous build ported to WASI, from the output directory
    /// `products`. Discards the record if a clean build would port packages differently.
    pub fn recall(build: &Build, environment: &'e Environment, products: &Path) -> Result<Port<'e>> {
        let directory = products.join(DIRECTORY);
        let changes =
            fs::read(directory.join(RECORD)).ok().and_then(|json| serde_json::from_slice(&json).ok());
        let changes = changes.unwrap_or_default();
        let mut port = Port { environment, directory, changes, ported: BTreeMap::new(), tools: None };
        if !port.is_empty() {
            let graph = port.graph(build)?;
            let is_complete = graph.unbuildable().iter().all(|path| port.changes.packages.contains(*path));
            if !is_complete || port.fingerprint(&graph) != port.changes.fingerprint {
                port.changes = Changes::default();
                let _ = fs::remove_file(port.directory.join(RECORD));
            }
        }
        Ok(port)
    }

    pub fn is_empty(&self) -> bool {
        self.changes.packages.is_empty()
    }

    /// Returns the import paths of the packages that still need porting to WASI, based on the `messages` of a
    /// failed build.
    fn candidates(&self, build: &Build, graph: &Graph, messages: &str) -> Result<BTreeSet<String>> {
        let mut paths = graph.unbuildable();
        for (package, errors) in graph.failed(messages) {
            let imports = graph.incomplete_imports(package, errors);
            // Check that the failure is specific to WASI: an ordinary compile error is no reason to port a
            // package.
            let needs_linux_syscalls = || -> Result<bool> {
                Ok(package.imports_syscall()
                    && (errors.contains("syscall.") || compiles_natively(build, package)?))
            };
            if !imports.is_empty() || package.has_other_files() || needs_linux_syscalls()? {
                paths.insert(&package.import_path);
                paths.extend(imports);
            }
        }
        Ok(paths
            .into_iter()
            .filter(|path| !self.changes.packages.contains(*path))
            .map(str::to_owned)
            .collect())
    }

    /// Ports to WASI the packages that failed to compile according to `messages`, and any of their
    /// dependencies that need it. Returns whether the set of ported packages changed.
    pub fn extend(&mut self, build: &Build, messages: &str) -> Result<bool> {
        let mut graph = self.graph(build)?;
        let mut paths = self.candidates(build, &graph, messages)?;
        if paths.is_empty() {
            return Ok(false);
        }
        let known = self.changes.packages.clone();
        if self.ported.is_empty() {
            paths.extend(known.iter().cloned());
        }
        let mut tried = BTreeSet::new();
        while !paths.is_empty() {
            for package in paths.iter().filter_map(|path| graph.get(path)) {
                if let Some(ported) = self.translate(build, package)? {
                    self.ported.insert(package.import_path.clone(), ported);
                }
            }
            if self.ported.is_empty() {
                return Ok(false);
            }
            self.write().with_context(|| format!("cannot write to {}", self.directory.display()))?;
            graph = self.graph(build)?;
            tried.append(&mut paths);
            let is_new = |path: &&str| !tried.contains(*path) && !self.ported.contains_key(*path);
            paths = graph.unbuildable().into_iter().filter(is_new).map(str::to_owned).collect();
        }
        self.changes.fingerprint = self.fingerprint(&graph);
        update(&self.directory.join(RECORD), &serde_json::to_vec(&self.changes)?)?;
        Ok(self.changes.packages != known)
    }

    /// Rewrites the compiler's messages to name the original source files instead of their translated copies.
    pub fn with_original_paths(&self, messages: &str) -> String {
        let copies = self.changes.replacements.iter().filter(|(_, copy)| !copy.as_os_str().is_empty());
        let mut lines: Vec<String> = messages.split_inclusive('\n').map(str::to_owned).collect();
        for (original, copy) in copies {
            // Match only the end of the path, because Go may print it as a relative path.
            let end = copy.strip_prefix(&self.directory).unwrap_or(copy).to_string_lossy();
            for line in &mut lines {
                if let Some((_, rest)) = line.split_once(&*end) {
                    *line = format!("{}{rest}", original.display());
                }
            }
        }
        lines.concat().replace("_ported.go:", ".go:")
    }

    /// The directories of the program's packages, apart from downloaded ones and the standard library.
    pub fn local_directories(&self, build: &Build) -> Result<Vec<PathBuf>> {
        let graph = self.graph(build)?;
        Ok(graph
            .packages()
            .map(|package| self.original(&package.dir))
            .filter(|directory| !self.is_cached(directory))
            .collect())
    }

    /// Lists the program's packages with `go list`. For a package that is already ported to WASI, Go reads
    /// the ported files instead of the originals.
    fn graph(&self, build: &Build) -> Result<Graph> {
        let mut go = build.wasm_command();
        let mut selection: Vec<_> = build.flags.iter().copied().map(str::to_owned).collect();
        if !self.is_empty() {
            selection.push(format!("-overlay={}", self.directory.join("overlay.json").display()));
        }
        if let Some(cache) = &self.changes.module_cache {
            go.env("GOMODCACHE", cache);
            selection.push("-modcacherw".to_owned());
        }
        Graph::list(go, &[selection, build.targets.clone()].concat())
    }

    /// Maps a path in this build's patched copy of the Go module cache to the corresponding path in the
    /// original cache. Returns any other path unchanged.
    fn original(&self, path: &Path) -> PathBuf {
        let inner = self.changes.module_cache.as_ref().and_then(|cache| path.strip_prefix(cache).ok());
        inner.map_or_else(|| path.to_owned(), |inner| self.environment.gomodcache.join(inner))
    }

    fn fingerprint(&self, graph: &Graph) -> String {
        let Environment { goroot, goversion, goflags, gomodcache, .. } = self.environment;
        let mut hasher = blake3::Hasher::new();
        let mut add = |bytes: &[u8]| _ = hasher.update(blake3::hash(bytes).as_bytes());
        add(format!("{goroot:?} {goversion} {goflags} {gomodcache:?}").as_bytes());
        translator::texts().for_each(|text| add(text.as_bytes()));
        let ported = self.changes.packages.iter().filter_map(|path| graph.get(path));
        for package in ported.flat_map(|package| graph.imports(package).chain([package])) {
            let directory = self.original(&package.dir);
            add(directory.as_os_str().as_encoded_bytes());
            // Hash the files of local packages only, because a downloaded module never changes.
            if !self.is_cached(&directory) {
                for file in with_extension(&directory, "go").unwrap_or_default() {
                    add(file.as_os_str().as_encoded_bytes());
                    add(&fs::read(file).unwrap_or_default());
                }
            }
        }
        hasher.finalize().to_string()
    }

    fn is_cached(&self, path: &Path) -> bool {
        self.environment.gomodcache.is_absolute() && path.starts_with(&self.environment.gomodcache)
    }

    fn translate(&mut self, build: &Build, package: &Package) -> Result<Option<Ported>> {
        let directory = self.original(&package.dir);
        if !directory.is_dir() {
            // Only Linux source files import this package, so Go has downloaded it only into this build's
            // copy of the module cache. Download it into the user's module cache too.
            let _ =
                run(build.wasm_command().args(["list", "-e"]).args(&build.flags).arg(&package.import_path))?;
        }
        if self.tools.is_none() {
            let translator = Translator::new(build, self.environment, self.directory.join("translator"))?;
            self.tools = translator.syscall()?.map(|facade| (translator, facade));
        }
        let Some((translator, _)) = &self.tools else { return Ok(None) };
        let files = match package.import_path.as_str() {
            _ if package.is_unix() => translator.unix(&directory)?,
            LISTED_FILES => translator.package(&directory, &package.go_files)?,
            _ => translator.package(&directory, &[])?,
        };
        let module = package.module.as_ref().and_then(|module| Some(self.original(module.dir.as_ref()?)));
        let cached_module = module.filter(|module| self.is_cached(module));
        Ok(files.map(|files| Ported { directory, cached_module, files }))
    }

    /// Writes the files of the ported packages, and updates `changes`.
    fn write(&mut self) -> Result<()> {
        let output = self.directory.join("output");
        // Delete the list of ported files before the files themselves, so that an interrupted build cannot
        // leave a list that names missing files.
        let _ = fs::remove_file(self.directory.join(RECORD));
        let _ = fs::remove_dir_all(&output);
        let mut replacements = BTreeMap::new();
        let mut overlay = |directory: &Path, files: &Files| -> Result<()> {
            let copies = output.join(&blake3::hash(directory.as_os_str().as_encoded_bytes()).to_hex()[..16]);
            replacements.extend(sources_in(directory).map(|file| (file, PathBuf::new())));
            for (name, text) in files {
                update(&copies.join(name), text.as_bytes())?;
                replacements.insert(directory.join(name), copies.join(name));
            }
            Ok(())
        };
        if let Some((_, facade)) = &self.tools {
            overlay(&self.environment.goroot.join(FACADE), facade)?;
        }
        let (cached, local): (Vec<_>, Vec<_>) =
            self.ported.values().partition(|ported| ported.cached_module.is_some());
        local.iter().try_for_each(|ported| overlay(&ported.directory, &ported.files))?;
        let module_cache =
            if cached.is_empty() { None } else { Some(self.write_module_cache(&output, &cached)?) };
        update(
            &self.directory.join("overlay.json"),
            &serde_json::to_vec(&BTreeMap::from([("Replace", &replacements)]))?,
        )?;
        let packages = self.ported.keys().cloned().collect();
        self.changes = Changes { replacements, module_cache, packages, fingerprint: String::new() };
        Ok(())
    }

    fn write_module_cache(&self, output: &Path, packages: &[&Ported]) -> Result<PathBuf> {
        let shared = &self.environment.gomodcache;
        // Go assumes that the files at a path in the module cache never change. Include a hash of the
        // contents in the directory name, so that different contents get a different path.
        let contents: Vec<_> = packages.iter().map(|ported| (&ported.directory, &ported.files)).collect();
        let private =
            output.join(format!("modules-{}", &blake3::hash(&serde_json::to_vec(&contents)?).to_hex()[..16]));
        let modules = packages.iter().filter_map(|ported| ported.cached_module.clone()).collect();
        module_cache::mirror(shared, &private, &modules)?;
        for ported in packages {
            let directory = private.join(ported.directory.strip_prefix(shared)?);
            sources_in(&directory).try_for_each(fs::remove_file)?;
            ported.files.iter().try_for_each(|(name, text)| fs::write(directory.join(name), text))?;
        }
        Ok(private)
    }
}

/// Lists the Go and assembly files in `directory`.
fn sources_in(directory: &Path) -> impl Iterator<Item = PathBuf> {
    ["go", "s"].into_iter().flat_map(|extension| with_extension(directory, extension).unwrap_or_default())
}

/// Returns the command-line arguments that select `package` in a `go` command.
fn targets_of(build: &Build, package: &Package) -> Vec<String> {
    match package.import_path.as_str() {
        path if path == LISTED_FILES || path.starts_with("_/") => build.targets.clone(),
        path => vec![path.to_owned()],
    }
}

fn compiles_natively(build: &Build, package: &Package) -> Result<bool> {
    let targets = targets_of(build, package);
    // `go list -export` compiles the package but, unlike `go build`, does not link an executable.
    Ok(run(build.command().args(["list", "-export", "-buildvcs=false"]).args(&build.flags).args(targets))?
        .is_ok())
}
