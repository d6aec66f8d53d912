//! The fast way to build a plugin: load it into an interpreter that componentize-py has built once, and take
//! a snapshot. componentize-py itself would spend many seconds compiling CPython on every call.

use std::collections::BTreeMap;
use std::fs;
use std::sync::mpsc::channel;

use anyhow::{Context, Result};
use glomers_runtime::guest::Cache;

use super::inputs::{Inputs, Reads, mounted, mounts};
use super::{MANIFEST, PYTHON, SOURCES, componentize, traceback};
use crate::Profile;
use crate::compiler::TOP_LEVEL_LIMIT;
use crate::component::WHOLE_WORLD;
use crate::snapshot::{self, Outcome};
use crate::tool::Found;

const LOADER: &str = include_str!("loader.py");

/// Runs a plugin's top-level code in the prebuilt interpreter. `contract` is the WIT text of the world that
/// the plugin's SDK implements. Returns the outcome, and the files that the code tried to read.
pub(super) fn load(
    tool: &Found,
    contract: &str,
    inputs: &Inputs,
    profile: Profile,
) -> Result<(Outcome, Reads)> {
    let contract = format!("{contract}\nworld loader {{ include {WHOLE_WORLD}; {} }}\n", snapshot::EXPORTS);
    let key = PYTHON.cache_key([&tool.version, &contract, LOADER, SOURCES].map(str::as_bytes));
    let cache = Cache::for_user();
    let build = || {
        let work = tempfile::tempdir().context("cannot create a temporary directory")?;
        let wasm =
            componentize(tool, work.path(), "the interpreter", (&contract, "loader"), LOADER, 0, traceback)?;
        snapshot::of_interpreter(&wasm)
    };
    let interpreter = cache.component_once(&key, build).context("cannot build the Python interpreter")?;

    let mut files = BTreeMap::new();
    for (path, bytes) in &inputs.project {
        files.insert(mounted(0, path), Contents::Bytes(bytes.clone()));
    }
    files.extend(mounts(&inputs.packages).map(|(path, file)| (path, Contents::File(file.clone()))));
    files.insert(MANIFEST.to_owned(), Contents::Bytes(inputs.manifest()));
    let (sender, requests) = channel();
    let read = move |path: &str| {
        let _ = sender.send(path.to_owned());
        read(&files, path)
    };
    let load = if profile == Profile::Draft { snapshot::load_for_test } else { snapshot::load };
    let outcome = load(&cache, &interpreter, Box::new(read), TOP_LEVEL_LIMIT)?;
    Ok((outcome, Reads { paths: requests.try_iter().collect(), sees_names: false }))
}

enum Contents {
    Bytes(Vec<u8>),
    /// A package's file on disk, which is read only if the plugin imports it.
    File(std::path::PathBuf),
}

/// Returns the contents of the file at `path`. A path that ends with a slash tests for a directory: the
/// result is empty if the directory exists, and `None` otherwise.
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
