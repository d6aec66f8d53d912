//! Keeps projects apart that share Cargo's target directory, as with one `CARGO_TARGET_DIR` for all of them.
//!
//! Cargo identifies a member by its name and its path within the workspace, and compares only the times of
//! files. It therefore takes the build of another workspace's crate of the same name for an up-to-date one.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow};
use glomers_runtime::sandbox::file_lock::FileLock;

use super::cargo::cargo;
use super::cargo_metadata::{Metadata, Package};
use super::files::replace_file;
use super::profile::CargoProfile;
use super::subprocess::run;
use super::wasm32::TARGET;

const LOCK: &str = "glomers.lock";

/// The manifest from which each crate was last built, by the crate's name.
type Owners = BTreeMap<String, PathBuf>;

/// Removes the builds of other workspaces that Cargo would use for the one at `root`. Keep the lock until the
/// new components have been read. A workspace with a target directory of its own needs none.
pub(super) fn claim(root: &Path, profile: &CargoProfile) -> Result<Option<FileLock>> {
    // If Cargo cannot list the members, the build fails too and says why.
    let Ok(Metadata { packages, target_directory, .. }) = Metadata::of_workspace(root)? else {
        return Ok(None);
    };
    let directory = target_directory.join(TARGET);
    if directory.starts_with(root) && !directory.join(LOCK).exists() {
        return Ok(None);
    }
    let lock = fs::create_dir_all(&directory)
        .and_then(|()| {
            FileLock::acquire(&directory.join(LOCK), "to finish its build in Cargo's target directory")
        })
        .with_context(|| format!("cannot write to {}; check CARGO_TARGET_DIR", directory.display()))?;
    let record = directory.join(format!("glomers-{}.json", profile.name));
    let mut owners: Owners =
        serde_json::from_slice(&fs::read(&record).unwrap_or_default()).unwrap_or_default();
    let is_foreign = |member: &Package| owners.get(&member.name) != Some(&member.manifest_path);
    let foreign: Vec<_> = packages.into_iter().filter(is_foreign).collect();
    if !foreign.is_empty() {
        let mut clean = cargo(root);
        clean.args(["clean", "--target", TARGET]).args(profile.arguments(root)?);
        run(clean.args(foreign.iter().map(|member| format!("--package={}", member.name))))?
            .map_err(|error| anyhow!("Cargo cannot prepare {}:\n{error}", target_directory.display()))?;
        owners.extend(foreign.into_iter().map(|member| (member.name, member.manifest_path)));
        replace_file(&record, &serde_json::to_vec(&owners)?)?;
    }
    Ok(Some(lock))
}
