//! The files that a Python plugin is built from: its own, the SDK's, and those of its packages.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use glomers_protocol::diagnostics;
use glomers_protocol::watch::Stamp;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::imports::Need;
use super::modules::{LEFT_OUT, Modules};
use super::packages::{Packages, Root};
use super::project::project_of;
use super::{PYTHON, local_packages};
use crate::files::{self, File};
use crate::tool::Found;
use crate::vendored_sdk::{self, SDK_DIR};

/// The directories that the host writes to in a project.
const RESULTS: &[&str] = &["build", "plugins", "store"];

/// The files below a directory, as a map from each file's relative path to its full path on this machine.
type Listing = BTreeMap<PathBuf, PathBuf>;

/// Everything that a plugin can import, apart from the standard library.
#[derive(Default)]
pub(super) struct Inputs {
    /// The contents of the project's and the SDK's files, keyed by path relative to the project.
    pub project: BTreeMap<PathBuf, Vec<u8>>,
    /// The file listing of each directory of third-party packages, in Python's search order.
    pub packages: Vec<Listing>,
    /// A fingerprint of each package file's metadata before the build, keyed by the file's [`mounted`] path
    /// (its path as the build sees it). Packages can be too large to hash their contents.
    pub stamps: BTreeMap<String, Option<Stamp>>,
    /// The directories of the installed packages. The host does not watch these for changes.
    pub installed: Vec<PathBuf>,
    /// The files that determine which packages are installed.
    pub requirements: BTreeSet<PathBuf>,
    /// The modules that the plugin imports. The component contains no others.
    pub modules: Modules,
}

/// The files that a plugin's top-level code has tried to read.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Reads {
    /// The paths of the files as the build sees them (see [`mounted`]). The files need not exist.
    pub paths: BTreeSet<String>,
    /// Whether the plugin's top-level code could list directories during the build. If so, the build result
    /// also depends on the names of files that the code did not read.
    pub sees_names: bool,
}

impl Reads {
    /// Whether the built component depends on the file at `path`. Every Python module counts, even if the
    /// top-level code did not read it, because a message handler may import it later.
    fn include(&self, path: &str) -> bool {
        [".py", ".so", ".wit", "/componentize-py.toml"].iter().any(|ending| path.ends_with(ending))
            || path.contains("-info/")
            || self.paths.contains(path)
    }
}

/// Returns the path at which Python sees a file during the build. componentize-py mounts its `index`th search
/// directory at `/index`. Index 0 is the project, and the package directories follow.
pub(super) fn mounted(index: usize, path: &Path) -> String {
    path.iter().fold(format!("/{index}"), |above, name| format!("{above}/{}", name.display()))
}

impl Inputs {
    /// Reads the project in `dir`, and installs the requirements that the file `entry` imports. `sdk` names the
    /// folders of the host's embedded SDK, which is used if the project has no copy of its own.
    pub fn of(dir: &Path, entry: &str, sdk: &[&str], tool: &Found) -> Result<Inputs> {
        let (project, own) = (project(dir, sdk)?, Root::of(dir.to_owned(), false));
        let (found, modules) = Packages::find(&[dir, project_of(dir)], None, tool, &|roots| {
            let search = Vec::from_iter((0..=roots.len()).map(|index| PathBuf::from(format!("/{index}"))));
            let mut modules = Modules::new([&own].into_iter().chain(roots), search.clone(), search);
            modules.has_metadata = true;
            modules.starting_at(mounted(0, entry.as_ref()).into())
        })?;
        let is_needed = modules.missing.values().any(|need| *need == Need::Certain);
        ensure!(!found.has_failed || !is_needed, found.notes.join("\n"));
        found.notes.iter().for_each(|note| diagnostics::note(format_args!("note: {note}")));
        let installed =
            found.roots.iter().filter(|root| root.is_installed).map(|root| root.parts[0].1.clone());
        let installed = Vec::from_iter(installed);
        let environment = found.environment.and(installed.first());
        environment.iter().for_each(|packages| local_packages::warn_of_stale_copies(packages, dir));
        let mut packages = vec![Listing::new(); found.roots.len()];
        for (root, listing) in found.roots.iter().zip(&mut packages) {
            for (inside, path) in root.parts.iter().filter(|(inside, path)| path != dir || inside != "") {
                match path.is_dir() {
                    true => collect(path, inside, &[], &[], listing)?,
                    false => listing.extend(path.is_file().then(|| (inside.clone(), path.clone()))),
                }
            }
        }
        let stamps = mounts(&packages).map(|(path, file)| (path, Stamp::of(file))).collect();
        Ok(Inputs { project, packages, stamps, installed, requirements: found.inputs, modules })
    }

    /// Follows the imports of the modules that the top-level code has loaded by computed names. Returns whether
    /// they reach modules that the build has not kept.
    pub fn follow(&mut self, reads: &Reads) -> Result<bool> {
        let known = BTreeSet::from_iter(self.modules.files.keys().cloned());
        let loaded = reads.paths.iter().filter(|it| it.ends_with(".py")).map(PathBuf::from);
        let loaded = BTreeSet::from_iter(loaded.filter(|it| !it.starts_with(mounted(0, SDK_DIR.as_ref()))));
        self.modules.walk(loaded.iter().cloned())?;
        Ok(self.modules.files.keys().any(|it| !known.contains(it) && !loaded.contains(it)))
    }

    /// The JSON from which `sources.py` learns which files to keep.
    pub fn manifest(&self) -> Vec<u8> {
        json!({
            "roots": self.packages.len(),
            "modules": Vec::from_iter(self.modules.files.keys()),
            "metadata": Vec::from_iter(self.stamps.keys().filter(|it| it.contains("-info/"))),
            "left_out": self.modules.left_out(),
            "stub": format!("raise RuntimeError(f'the code imports {{__name__}} {LEFT_OUT}')"),
        })
        .to_string()
        .into()
    }

    /// Returns the user's files to watch for changes: those that affect the build of the project in `dir`.
    pub fn watched(&self, dir: &Path, reads: &Reads) -> crate::Inputs {
        let own =
            self.project.keys().filter(|path| reads.include(&mounted(0, path))).map(|path| dir.join(path));
        let used = mounts(&self.packages).filter(|(path, _)| reads.include(path) && !path.contains("-info/"));
        let editable =
            used.map(|(_, file)| file).filter(|file| !self.installed.iter().any(|it| file.starts_with(it)));
        let mut inputs = crate::Inputs::from_iter(&self.requirements);
        for file in own.chain(editable.cloned()) {
            inputs.add(&file);
            // Also watch for a new package with this module's name, because Python would import it instead.
            inputs.add(&file.with_extension("").join("__init__.py"));
            inputs.add_scan(file.parent().unwrap_or(dir), &[".py"]);
        }
        inputs
    }

    /// Whether any Python file of the project, or any imported module, contains `word`. The SDK does not count.
    pub fn mention(&self, word: &str) -> bool {
        let is_source =
            |path: &Path| !path.starts_with(SDK_DIR) && path.extension().is_some_and(|it| it == "py");
        let has_word = |bytes: &[u8]| String::from_utf8_lossy(bytes).contains(word);
        self.project.iter().any(|(path, bytes)| is_source(path) && has_word(bytes))
            || self.modules.files.values().any(|module| module.text.contains(word))
    }

    /// Returns a cache key that changes when `settings` change, or when a file that the build depends on
    /// changes. `reads` lists the files that the plugin's top-level code read during the build.
    pub fn key(&self, settings: &[&str], reads: &Reads) -> String {
        let own =
            self.project.iter().map(|(path, bytes)| (mounted(0, path), blake3::hash(bytes).to_string()));
        let packages = self.stamps.iter().map(|(path, stamp)| (path.clone(), format!("{stamp:?}")));
        let files = own.chain(packages).filter_map(|(path, version)| match reads.include(&path) {
            true => Some(path + &version),
            false => reads.sees_names.then_some(path),
        });
        let parts = Vec::from_iter(files.chain([format!("{:?}", reads.paths)]));
        PYTHON.cache_key(settings.iter().copied().chain(parts.iter().map(String::as_str)).map(str::as_bytes))
    }

    /// Whether the inputs include a WebAssembly extension module or a `componentize-py.toml`. Only a full
    /// build with componentize-py can handle those.
    pub fn need_linking(&self) -> bool {
        let paths = self.project.keys().chain(self.packages.iter().flat_map(Listing::keys));
        let mut names = paths.filter_map(|path| path.file_name()?.to_str());
        names.any(|name| name.ends_with("-wasm32-wasi.so") || name == "componentize-py.toml")
    }

    /// The native extension whose import failed, according to this traceback.
    pub fn native_extension_in(&self, traceback: &str) -> Option<&Path> {
        let paths = self.project.keys().chain(self.packages.iter().flat_map(Listing::keys));
        paths.map(PathBuf::as_path).filter(|path| is_native(path)).find(|path| {
            let parts: Vec<_> = path.iter().filter_map(|part| part.to_str()?.split('.').next()).collect();
            let Some((name, package)) = parts.split_last() else { return false };
            traceback.contains(&format!("No module named '{}'", parts.join(".")))
                || traceback.lines().any(|line| {
                    line.contains(&format!("cannot import name '{name}' from"))
                        && line.contains(&format!(" '{}'", package.join(".")))
                })
        })
    }

    /// Copies the project to the directory `0` in `work`, and the packages to `1`, `2` and so on.
    pub fn copy_to(&self, work: &Path) -> Result<()> {
        for (path, bytes) in &self.project {
            files::write(&work.join("0").join(path), bytes)?;
        }
        for (index, packages) in (1..).zip(&self.packages) {
            let root = work.join(format!("{index}"));
            fs::create_dir_all(&root)?;
            for (path, file) in packages.iter().filter(|(path, _)| !is_native(path)) {
                files::write(&root.join(path), &read(file)?)?;
            }
        }
        Ok(())
    }
}

/// Lists every file in `packages`, as its path during the build (see [`mounted`]) and its path on this
/// machine.
pub(super) fn mounts(packages: &[Listing]) -> impl Iterator<Item = (String, &PathBuf)> {
    (1..)
        .zip(packages)
        .flat_map(|(index, files)| files.iter().map(move |(path, file)| (mounted(index, path), file)))
}

/// Whether a file is a native shared library. Such libraries are large, and cannot run in WebAssembly.
fn is_native(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    !name.contains("wasm32")
        && name.split('.').skip(1).any(|part| ["so", "dylib", "dll", "pyd"].contains(&part))
}

/// Reads every file of the project in `dir`. Adds the host's embedded SDK if the project has no copy of its
/// own.
fn project(dir: &Path, sdk: &[&str]) -> Result<BTreeMap<PathBuf, Vec<u8>>> {
    for name in RESULTS {
        let is_package = files::with_extension(&dir.join(name), "py").is_ok_and(|files| !files.is_empty());
        ensure!(
            !is_package,
            "the directory {name:?} is reserved for build and test output; rename your package"
        );
    }
    let mut listing = Listing::new();
    collect(dir, Path::new(""), RESULTS, &[], &mut listing)?;
    let own = listing.into_iter().map(|(path, file)| Ok((path, read(&file)?)));
    let mut project = own.collect::<Result<BTreeMap<_, _>>>()?;
    if !dir.join(SDK_DIR).is_dir() {
        let sdk = vendored_sdk::embedded(sdk)?.into_iter();
        project.extend(sdk.map(|File { path, text }| (Path::new(SDK_DIR).join(path), text.into_bytes())));
    }
    Ok(project)
}

fn read(file: &Path) -> Result<Vec<u8>> {
    fs::read(file).with_context(|| format!("cannot read {}", file.display()))
}

/// Adds the files below `dir` to `listing`, under the relative path `path`, except for the `omitted` entries
/// at its top. `above` lists the directories being walked, to detect cycles of symbolic links.
fn collect(
    dir: &Path,
    path: &Path,
    omitted: &[&str],
    above: &[PathBuf],
    listing: &mut Listing,
) -> Result<()> {
    let unreadable = || format!("cannot read {}", dir.display());
    let here = dunce::canonicalize(dir).with_context(unreadable)?;
    if above.contains(&here) || !above.is_empty() && dir.join("pyvenv.cfg").is_file() {
        return Ok(());
    }
    let above = [above, &[here]].concat();
    for entry in fs::read_dir(dir).with_context(unreadable)? {
        let entry = entry?;
        let name = entry.file_name();
        let (file, path) = (entry.path(), path.join(&name));
        let is_hidden = name.as_encoded_bytes().starts_with(b".") || files::is_editor_file(&file);
        if is_hidden || name == "__pycache__" || omitted.iter().any(|omitted| name == *omitted) {
            continue;
        }
        if file.is_dir() {
            collect(&file, &path, &[], &above, listing)?;
        } else if file.is_file() {
            // Only regular files are listed, because reading a special file such as a pipe could block
            // forever.
            listing.insert(path, file);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The paths of the sources of the project in `dir`, without the SDK.
    fn found(dir: &Path) -> Result<Vec<String>> {
        fs::create_dir_all(dir.join(SDK_DIR)).unwrap();
        Ok(project(dir, &[])?.keys().map(|path| path.display().to_string()).collect())
    }

    fn write(dir: &Path, path: &str) {
        fs::create_dir_all(dir.join(path).parent().unwrap()).unwrap();
        fs::write(dir.join(path), path).unwrap();
    }

    #[test]
    fn sources_include_link_targets_without_cycles() {
        let (place, elsewhere) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let dir = place.path();
        for path in ["plugin.py", "package/a.py", "__pycache__/a.pyc", ".git/a.py", "environment/pyvenv.cfg"]
        {
            write(dir, path);
        }
        write(elsewhere.path(), "shared.py");
        let link = |to: &Path, path: &str| std::os::unix::fs::symlink(to, dir.join(path)).unwrap();
        link(Path::new("."), "a");
        link(Path::new(".."), "package/b");
        link(Path::new("nowhere"), "c");
        link(elsewhere.path(), "common");
        let made = std::process::Command::new("mkfifo").arg(dir.join("pipe")).status().unwrap();
        assert!(made.success());
        assert_eq!(found(dir).unwrap(), ["common/shared.py", "package/a.py", "plugin.py"]);
    }

    #[test]
    fn output_directories_are_skipped_and_must_not_be_packages() {
        for name in RESULTS {
            let place = tempfile::tempdir().unwrap();
            for path in
                ["plugin.py", "package/store/a.py", &format!("{name}/result"), &format!("{name}/b/c.py")]
            {
                write(place.path(), path);
            }
            assert_eq!(found(place.path()).unwrap(), ["package/store/a.py", "plugin.py"]);
            write(place.path(), &format!("{name}/__init__.py"));
            let refused = found(place.path()).unwrap_err().to_string();
            let output =
                format!("the directory {name:?} is reserved for build and test output; rename your package");
            assert_eq!(refused, output);
        }
    }
}
