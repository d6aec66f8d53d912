//! Cleans Cargo's target directory of stale output that Cargo would wrongly reuse.
//!
//! Cargo detects changes only by modification times, so it misses a file that changed without getting a newer
//! time. Cargo also identifies a workspace member only by its name and relative path, so it confuses crates
//! from different workspaces that share a target directory.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow};
use glomers_runtime::sandbox::file_lock::FileLock;

use super::backdating::Backdating;
use super::cargo::{cargo, package_name};
use super::cargo_metadata::{Metadata, Package};
use super::files::{read_json, write_json};
use super::local_dependencies::with_local_dependencies;
use super::profile::CargoProfile;
use super::subprocess::run;
use super::wasm32::TARGET;

/// Maps each crate name to the path of the `Cargo.toml` from which a crate of that name was last built.
type Owners = BTreeMap<String, PathBuf>;

/// The contents of `CACHEDIR.TAG`, which tells backup tools to skip a directory. Cargo writes that file only
/// if it creates the target directory itself.
const CACHE_TAG: &str = "Signature: 8a477f597d28d172789f06886806bc55\n";

/// A lock on a Cargo target directory from which stale build output has been removed. The caller must hold
/// the lock until it has read the WebAssembly components that Cargo builds there.
pub(super) struct Claim {
    pub backdating: Backdating,
    _locks: Vec<FileLock>,
}

impl Claim {
    /// Locks the target directory and removes stale builds. Returns `None` if Cargo cannot list the workspace
    /// members; the build then reports that error.
    pub fn new(root: &Path, profile: &CargoProfile) -> Result<Option<Claim>> {
        let Ok(Metadata { packages, target_directory, build_directory, .. }) = Metadata::of_workspace(root)?
        else {
            return Ok(None);
        };
        // Projects can share either directory. Cargo decides from the build directory what is up to date.
        let build_directory = build_directory.unwrap_or_else(|| target_directory.clone());
        let directories = BTreeSet::from([&target_directory, &build_directory]);
        let locks = directories.into_iter().map(PathBuf::as_path).map(lock).collect::<Result<_>>()?;
        let directory = build_directory.join(TARGET);
        let record = directory.join(format!("glomers-{}.json", profile.name));
        let workspace = blake3::hash(root.as_os_str().as_encoded_bytes());
        let backdating = Backdating::check(record.with_extension("").join(workspace.to_string()));
        let mut owners: Owners = read_json(&record).unwrap_or_default();
        if directory.join(profile.name).exists() {
            let clean = |names: &[String]| {
                let mut clean = cargo(root);
                clean.args(["clean", "--target", TARGET]).args(profile.arguments(root)?);
                run(clean.args(names.iter().map(|name| format!("--package={name}"))))
            };
            let mut suspects = suspects(&packages, &backdating);
            let is_stale =
                |it: &&Package| suspects.remove(&it.name) || owners.get(&it.name) != Some(&it.manifest_path);
            let stale: Vec<_> = packages.iter().filter(is_stale).map(|member| member.name.clone()).collect();
            if !stale.is_empty() {
                clean(&stale)?.map_err(|error| {
                    anyhow!("Cargo cannot prepare {}:\n{error}", target_directory.display())
                })?;
            }
            // Clean the remaining packages (local dependencies) one at a time and ignore failures. The list
            // may include unused `[patch]` entries, which `cargo clean` rejects.
            suspects.into_iter().try_for_each(|name| clean(&[name]).map(drop))?;
        }
        owners.extend(packages.into_iter().map(|member| (member.name, member.manifest_path)));
        write_json(&record, &owners);
        Ok(Some(Claim { backdating, _locks: locks }))
    }
}

fn lock(root: &Path) -> Result<FileLock> {
    let (directory, is_new) = (root.join(TARGET), !root.exists());
    let purpose = "to finish its build in Cargo's target directory";
    let lock = fs::create_dir_all(&directory)
        .and_then(|()| FileLock::acquire(&directory.join("glomers.lock"), purpose))
        .with_context(|| format!("cannot write to {}; check CARGO_TARGET_DIR", directory.display()))?;
    if is_new {
        fs::write(root.join("CACHEDIR.TAG"), CACHE_TAG)?;
    }
    Ok(lock)
}

/// Returns the names of the local packages that may depend on a backdated file, which is a file that has
/// changed without getting a newer modification time. The `guest-sdk` crate compiles slowly, so it is listed
/// only if one of its own files is backdated.
fn suspects(members: &[Package], backdating: &Backdating) -> BTreeSet<String> {
    let members = members.iter().filter(|_| backdating.is_suspected());
    let local = members.filter_map(|member| member.manifest_path.parent()).flat_map(with_local_dependencies);
    let has_file = |dir: &Path| backdating.files.iter().any(|file| file.starts_with(dir));
    local
        .filter_map(|dir| package_name(&dir).ok().filter(|name| name != "guest-sdk" || has_file(&dir)))
        .collect()
}
