//! The fast way to build a plugin: load it into an interpreter that componentize-py has built once, and take a snapshot.
//! componentize-py itself would spend many seconds compiling CPython on every call.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use glomers_runtime::guest::Cache;
use glomers_runtime::sandbox::snapshot::{self, Outcome};

use super::inputs::Inputs;
use super::{PYTHON, componentize};
use crate::compiler::TOP_LEVEL_LIMIT;
use crate::component::WHOLE_WORLD;
use crate::files;
use crate::tool::Found;

const LOADER: &str = include_str!("loader.py");

/// The loader's module name.
const MODULE: &str = "_glomers_loader";

/// The key that the loader reads to learn the directories of packages.
const PACKAGES: &str = "packages";

/// Runs the top level of a plugin whose SDK implements the world of this contract.
pub(super) fn load(tool: &Found, contract: &str, inputs: &Inputs) -> Result<Outcome> {
    let contract = format!("{contract}\nworld loader {{ include {WHOLE_WORLD}; {} }}\n", snapshot::EXPORTS);
    let key = PYTHON.cache_key([tool.version.as_bytes(), contract.as_bytes(), LOADER.as_bytes()]);
    let cache = Cache::for_user();
    let entry = cache
        .component_once(&key, || build(tool, &contract))
        .context("cannot build the Python interpreter")?;
    let (length, rest) = entry.split_first_chunk().context("the cached interpreter is empty")?;
    let (library, interpreter) = rest.split_at(u64::from_le_bytes(*length) as usize);

    let mut files = BTreeMap::new();
    let library = String::from_utf8_lossy(library);
    let mut parts = library.split('\0');
    while let (Some(path), Some(text)) = (parts.next(), parts.next()) {
        files.insert(path.to_owned(), Contents::Bytes(text.into()));
    }
    for (path, bytes) in &inputs.project {
        files.insert(mounted(0, path), Contents::Bytes(bytes.clone()));
    }
    for (index, packages) in (1..).zip(&inputs.packages) {
        files
            .extend(packages.iter().map(|(path, file)| (mounted(index, path), Contents::File(file.clone()))));
    }
    let roots: String = (1..=inputs.packages.len()).map(|index| format!("/{index} ")).collect();
    files.insert(PACKAGES.to_owned(), Contents::Bytes(roots.into()));
    snapshot::load(&cache, interpreter, Box::new(move |path| read(&files, path)), TOP_LEVEL_LIMIT)
}

/// The length of the standard library's archive, that archive, and the interpreter.
fn build(tool: &Found, contract: &str) -> Result<Vec<u8>> {
    let work = tempfile::tempdir().context("cannot create a temporary directory")?;
    files::write(&work.path().join(format!("0/{MODULE}.py")), LOADER.as_bytes())?;
    let interpreter = componentize(tool, work.path(), "the interpreter", (contract, "loader"), MODULE, 0)?;
    let library = fs::read(work.path().join("0/library")).context("cannot read the standard library")?;
    Ok([&(library.len() as u64).to_le_bytes()[..], &library, &interpreter].concat())
}

enum Contents {
    Bytes(Vec<u8>),
    /// Read only if the plugin imports it.
    File(std::path::PathBuf),
}

/// The path that componentize-py gives a file below its `index`th directory.
fn mounted(index: usize, path: &Path) -> String {
    path.iter().fold(format!("/{index}"), |above, name| format!("{above}/{}", name.display()))
}

/// A file, or an empty one for a directory whose path ends with a slash.
fn read(files: &BTreeMap<String, Contents>, path: &str) -> Option<Vec<u8>> {
    if path.ends_with('/') {
        let (next, _) = files.range(path.to_owned()..).next()?;
        return next.starts_with(path).then(Vec::new);
    }
    match files.get(path)? {
        Contents::Bytes(bytes) => Some(bytes.clone()),
        Contents::File(file) => fs::read(file).ok(),
    }
}
