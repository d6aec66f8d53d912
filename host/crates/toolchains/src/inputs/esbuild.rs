//! The inputs of a JavaScript bundle, from esbuild's metafile.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Result;
use serde::Deserialize;

use super::Inputs;

#[derive(Deserialize)]
struct Metafile {
    inputs: BTreeMap<String, Module>,
}

#[derive(Deserialize)]
struct Module {
    imports: Vec<Import>,
}

#[derive(Deserialize)]
struct Import {
    /// The import path as written in the source, before symbolic links are resolved.
    original: Option<String>,
}

/// Lists the inputs of a bundle from `metafile`, the JSON report that esbuild wrote when it ran in
/// `directory`.
pub(crate) fn of(metafile: &Path, directory: &Path) -> Result<Inputs> {
    let metafile: Metafile = serde_json::from_slice(&fs::read(metafile)?)?;
    let mut files = BTreeSet::new();
    for (name, module) in &metafile.inputs {
        // An import can have a suffix, such as `?raw`.
        let names = [&**name].into_iter().chain(name.rsplit_once(['?', '#']).map(|(file, _)| file));
        let Some(file) = names.map(|name| directory.join(name)).find(|file| file.is_file()) else { continue };
        files.extend(module.imports.iter().flat_map(|import| import.candidates(&file)));
        files.insert(file);
    }
    // Add the configuration files that control how imports resolve, because esbuild's metafile omits them.
    let above: BTreeSet<_> = files.iter().flat_map(|file| file.ancestors().skip(1)).collect();
    let names = ["package.json", "tsconfig.json", "jsconfig.json"];
    let settings = above.iter().flat_map(|directory| names.map(|name| directory.join(name)));
    let mut inputs = Inputs::from_iter(&files);
    for file in settings.filter(|file| file.is_file()) {
        let text = fs::read_to_string(&file).unwrap_or_default();
        let base = text.split_once("\"extends\"").and_then(|(_, rest)| rest.split('"').nth(1));
        base.iter().for_each(|base| inputs.add(&file.with_file_name(base)));
        inputs.add(&file);
    }
    Ok(inputs)
}

impl Import {
    /// Returns the paths that affect how this import resolves from the file `importer`. For a relative
    /// import, these are the files that it may refer to. For a package import, they are the symbolic links to
    /// the package in `node_modules` directories.
    fn candidates(&self, importer: &Path) -> Vec<PathBuf> {
        let name = self.original.as_deref().unwrap_or_default();
        let packages = importer.ancestors().map(|above| above.join("node_modules").join(name));
        match importer.with_file_name(name) {
            _ if !name.starts_with('.') => packages.filter(|package| package.is_symlink()).collect(),
            path if path.is_file() => vec![path],
            path => ["", "js", "ts"].map(|extension| path.with_added_extension(extension)).into(),
        }
    }
}
