//! Finds a project's third-party packages: those of its virtual environment, and those that its
//! `requirements.txt` lists.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use glomers_protocol::diagnostics;

use super::{local_packages, pip};
use crate::build_directory::BuildDirectory;
use crate::tool::Found;
use crate::{files, from_here, integrity, subdirectories};

/// The directory in the cache that pip installs into.
const PACKAGES: &str = "packages";

/// The `site-packages` of the `.venv` or `venv` in the first of these directories that has one.
pub(crate) fn of_environment(directories: &[&Path]) -> Option<PathBuf> {
    let mut environments = directories.iter().flat_map(|dir| [dir.join(".venv"), dir.join("venv")]);
    environments.find_map(|environment| site_packages(&environment))
}

/// The directory in which a virtual environment has its packages.
pub(crate) fn site_packages(environment: &Path) -> Option<PathBuf> {
    let versions = subdirectories(&environment.join("lib")).unwrap_or_default();
    let libraries = versions.into_iter().chain([environment.join("Lib")]);
    libraries.map(|library| library.join("site-packages")).find(|packages| packages.is_dir())
}

/// The directories that `.pth` files add to the search path. Most editable installs work this way.
pub(super) fn editable(packages: &Path) -> Vec<PathBuf> {
    let files = files::with_extension(packages, "pth").unwrap_or_default();
    let texts: Vec<_> = files.iter().filter_map(|file| fs::read_to_string(file).ok()).collect();
    let lines = texts.iter().flat_map(|text| text.lines()).map(str::trim).filter(|line| !line.is_empty());
    lines
        .filter_map(|line| dunce::canonicalize(packages.join(line)).ok())
        .filter(|path| path.is_dir())
        .collect()
}

/// Installs the first `requirements.txt` found in `directories`, and returns the cache directory that holds
/// the installed packages. pip runs again only when one of the files from [`inputs`] changes. `tool` is
/// componentize-py, whose Python installation provides pip.
pub(super) fn of_requirements(directories: &[&Path], tool: &Found) -> Result<Option<PathBuf>> {
    let Some((directory, file)) = requirements_file(directories) else { return Ok(None) };
    let cache = BuildDirectory::open(&file)?;
    let products = [PACKAGES, "installed"].map(|name| cache.path.join(name));
    integrity::guard(&cache.path.join("packages.sum"), &products, || {
        install(&file, directory, tool, products.clone())
    })
}

/// Installs the requirements in `file` into the directory `packages`. Skips pip if the checksum in the file
/// `stamp` shows that the same requirements are already installed. The checksum is followed by the warning
/// of that installation, if any, so that every build repeats it.
fn install(
    file: &Path,
    directory: &Path,
    tool: &Found,
    [packages, stamp]: [PathBuf; 2],
) -> Result<Option<PathBuf>> {
    let known = inputs(file, &packages);
    let requirements = checksum(&known);
    let installed = fs::read(&stamp).unwrap_or_default();
    if let Some(warning) = installed.strip_prefix(&requirements).filter(|_| packages.is_dir()) {
        if !warning.is_empty() {
            diagnostics::note(format_args!("{}", String::from_utf8_lossy(warning)));
        }
        return Ok(Some(packages));
    }
    let _ = fs::remove_file(&stamp);
    let _ = fs::remove_dir_all(&packages);
    fs::create_dir_all(&packages).with_context(|| format!("cannot create {}", packages.display()))?;
    let warning =
        pip::install(directory, tool, &packages)?.inspect(|it| diagnostics::note(format_args!("{it}")));
    // Store the checksum that was computed before pip ran, so that the next build notices a file that was
    // edited during the installation. If pip's run revealed a different set of input files, such as the
    // sources of a new requirement, compute a new checksum instead.
    let used = inputs(file, &packages);
    let sum = if used == known { requirements } else { checksum(&used) };
    files::write(&stamp, &[&sum[..], warning.unwrap_or_default().as_bytes()].concat())?;
    Ok(Some(packages))
}

pub(crate) fn requirements_file<'a>(directories: &[&'a Path]) -> Option<(&'a Path, PathBuf)> {
    directories.iter().map(|dir| (*dir, dir.join("requirements.txt"))).find(|(_, file)| file.is_file())
}

/// Returns the files that determine which packages are installed for the first `requirements.txt` in
/// `directories`, including that file itself.
pub(super) fn requirement_sources(directories: &[&Path]) -> BTreeSet<PathBuf> {
    let sources =
        |(_, file): (_, PathBuf)| Some(inputs(&file, &BuildDirectory::path_of(&file).ok()?.join(PACKAGES)));
    requirements_file(directories).and_then(sources).unwrap_or_default()
}

/// Returns the files that an installation depends on: the requirements `file`, the files that it includes,
/// the archives in its `--find-links` directories, and the local sources of the packages installed in
/// `packages`.
fn inputs(file: &Path, packages: &Path) -> BTreeSet<PathBuf> {
    let (mut pending, mut files) = (vec![file.to_owned()], BTreeSet::new());
    while let Some(file) = pending.pop() {
        if files.insert(file.clone()) {
            pending.extend(named_paths(&file, &["--requirement", "--constraint", "-r", "-c"]));
            for links in named_paths(&file, &["--find-links", "-f"]) {
                let archives = ["whl", "gz", "zip"].map(|kind| files::with_extension(&links, kind));
                files.extend(archives.into_iter().flatten().flatten());
            }
        }
    }
    files.extend(local_packages::sources(packages));
    files
}

/// The existing paths that follow one of these flags in a requirements file.
fn named_paths(file: &Path, flags: &[&str]) -> Vec<PathBuf> {
    let path_in = |line: &str| {
        let line = line.split(" #").next()?.trim_start_matches('\u{feff}').trim();
        let name = flags.iter().find_map(|flag| line.strip_prefix(flag))?;
        dunce::canonicalize(file.with_file_name(name.trim_start_matches([' ', '\t', '=']))).ok()
    };
    String::from_utf8_lossy(&fs::read(file).unwrap_or_default()).lines().filter_map(path_in).collect()
}

/// The checksum of the [`inputs`] of an installation, and of the files in the directory `local`.
pub(crate) fn checksum_of(file: &Path, packages: &Path, local: &[&Path]) -> [u8; 32] {
    let mut files = inputs(file, packages);
    files.extend(local.iter().copied().flat_map(local_packages::files_of));
    checksum(&files)
}

fn checksum(files: &BTreeSet<PathBuf>) -> [u8; 32] {
    let mut hasher = blake3::Hasher::new();
    for file in files.iter().filter(|file| file.is_file()) {
        hasher.update(file.as_os_str().as_encoded_bytes());
        hasher.update(blake3::hash(&fs::read(file).unwrap_or_default()).as_bytes());
    }
    hasher.finalize().into()
}

/// Returns advice to run `uv sync`, if a `pyproject.toml` in one of `directories` lists dependencies.
pub(crate) fn sync_advice(directories: &[&Path]) -> Option<String> {
    directories.iter().map(|dir| dir.join("pyproject.toml")).find_map(|file| {
        let manifest: toml::Table = toml::from_str(&fs::read_to_string(&file).ok()?).ok()?;
        manifest.get("project")?.get("dependencies")?.as_array()?.first()?;
        Some(format!("to install the dependencies of {} into .venv, run `uv sync`", from_here(&file)))
    })
}
