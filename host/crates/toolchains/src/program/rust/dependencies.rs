//! Lists the paths that a Rust build depends on, for its [stamp](crate::program::stamp).

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::cargo::has_build_script;
use crate::inputs::Inputs;
use crate::program::directory_of;
use crate::program::stamp::Dependencies;
use crate::subprocess::run;

/// The files that apply to all directories below their own.
const SETTINGS: [&str; 6] = [
    "Cargo.toml",
    "Cargo.lock",
    ".cargo/config.toml",
    ".cargo/config",
    "rust-toolchain.toml",
    "rust-toolchain",
];

/// The directories of a package in which Cargo looks for targets.
const TARGETS: [&str; 4] = ["", "src", "src/bin", "examples"];

/// The version of the compiler that builds in `directory`.
pub(super) fn toolchain(directory: &Path) -> String {
    let mut rustc = Command::new(env::var_os("RUSTC").unwrap_or_else(|| "rustc".into()));
    format!("{:?}", run(rustc.arg("-vV").current_dir(directory)).ok())
}

/// `read` has the paths under which the compiler read the `inputs`, which may lead through links. `members` has the manifests of
/// the workspace. Returns `None` if the user's code has a build script, because that may read anything.
pub(super) fn of(
    source: &Path,
    inputs: &Inputs,
    read: Vec<PathBuf>,
    members: &[&Path],
) -> Option<Dependencies> {
    let manifests: Vec<_> = inputs.files().filter(|file| file.ends_with("Cargo.toml")).collect();
    if manifests.iter().any(|manifest| has_build_script(directory_of(manifest))) {
        return None;
    }
    let mut dependencies = Dependencies::default();
    dependencies.add_sources(directory_of(source));
    dependencies.add_above(directory_of(source), &SETTINGS);
    for package in manifests.iter().chain(members).map(|manifest| directory_of(manifest)) {
        TARGETS.iter().for_each(|inner| dependencies.add_sources(&package.join(inner)));
        dependencies.add_above(package, &SETTINGS);
    }
    let home =
        env::var_os("CARGO_HOME").map(PathBuf::from).or_else(|| Some(dirs::home_dir()?.join(".cargo")));
    dependencies
        .files
        .extend(home.iter().flat_map(|home| ["config.toml", "config"].map(|name| home.join(name))));
    dependencies.files.extend(inputs.files().map(Path::to_owned).chain(read));
    Some(dependencies)
}
