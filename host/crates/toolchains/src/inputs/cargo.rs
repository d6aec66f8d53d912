//! The inputs of a Cargo build: the sources and `rerun-if-changed` paths of its local packages, their
//! manifests, and Cargo's settings.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Result;

use super::{Inputs, dep_info};
use crate::cargo_configuration::with_includes;

/// Lists the inputs of `artefact` from the `.d` file that Cargo wrote next to it. `root` is the directory of
/// the Cargo workspace. If that workspace is a copy of the user's project, `original` maps each path in the
/// copy to the user's file.
pub(crate) fn of(artefact: &Path, root: &Path, original: impl Fn(&Path) -> PathBuf) -> Result<Inputs> {
    let rules = fs::read_to_string(artefact.with_extension("d"))?;
    let paths: Vec<_> =
        dep_info::prerequisites(&rules).iter().map(|path| original(&root.join(path))).collect();
    let root = original(root);
    let mut inputs = Inputs::default();
    paths.iter().for_each(|path| inputs.add_tree(path));
    let above: BTreeSet<_> = paths.iter().flat_map(|path| path.ancestors().skip(1)).collect();
    let packages =
        paths.iter().filter_map(|path| path.ancestors().find(|path| path.join("Cargo.toml").is_file()));
    let packages = BTreeSet::from_iter(packages.chain([&*root]));
    let manifests =
        packages.iter().flat_map(|package| ["Cargo.toml", "build.rs"].map(|name| package.join(name)));
    let names = [".cargo/config.toml", ".cargo/config", "rust-toolchain.toml", "rust-toolchain"];
    let configured = above.iter().filter(|path| root.starts_with(path) || path.starts_with(&root));
    let settings = configured.flat_map(|directory| names.map(|name| directory.join(name)));
    let optional = [names[0], "Cargo.lock"].map(|name| root.join(name));
    manifests
        .chain(settings.filter(|file| file.is_file()).flat_map(with_includes))
        .chain(optional)
        .for_each(|file| inputs.add(&file));
    // Exclude Cargo's target directory, which holds the output of build scripts. It is the parent of the
    // directory named after the target triple.
    let triple = artefact.ancestors().find(|path| path.iter().next_back().is_some_and(is_triple));
    Ok(inputs.without(triple.and_then(Path::parent).unwrap_or(artefact)))
}

fn is_triple(name: &std::ffi::OsStr) -> bool {
    name.as_encoded_bytes().starts_with(b"wasm32-wasip")
}
