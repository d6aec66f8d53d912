//! What cargo knows about plugins that are crates: their manifests and the workspace around them. `rust` has it build
//! them.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, anyhow};
use serde::Deserialize;

use crate::subprocess::run;

/// A call of cargo in a directory.
pub(super) fn cargo(dir: &Path) -> Command {
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    cargo.current_dir(dir).env("CARGO_TERM_PROGRESS_WHEN", "never");
    cargo
}

/// The root of the workspace that a directory lies in.
pub(super) fn workspace_root(dir: &Path) -> Result<PathBuf> {
    let manifest = run(cargo(dir).args(["locate-project", "--workspace", "--message-format", "plain"]))
        .context("Rust code needs Cargo; install Rust through rustup")?
        .map_err(|error| anyhow!("cannot find the Cargo workspace of {}:\n{error}", dir.display()))?;
    Path::new(&manifest).parent().map(Path::to_owned).context("cargo named a manifest without a directory")
}

/// The workspace around a directory, if it holds the SDK as well as plugins.
pub(super) fn workspace_with_sdk(dir: &Path) -> Option<PathBuf> {
    let is_it = |root: &&Path| has_sdk(root) && root.join("plugins").is_dir() && package_name(root).is_err();
    let dir = dunce::canonicalize(dir).ok()?;
    dir.ancestors().find(is_it).map(Path::to_owned)
}

/// The plugin around a directory that stands alone, with an SDK of its own.
pub(super) fn lone_plugin(dir: &Path) -> Option<PathBuf> {
    let dir = dunce::canonicalize(dir).ok()?;
    dir.ancestors().find(|root| has_sdk(root) && is_plugin(root)).map(Path::to_owned)
}

/// Whether a directory is the root of a workspace.
pub(super) fn is_workspace(dir: &Path) -> bool {
    manifest(dir).is_ok_and(|manifest| manifest.workspace.is_some())
}

/// The directory of the SDK, if the crate in `dir` depends on it by a path.
pub(super) fn sdk_path(dir: &Path) -> Option<PathBuf> {
    Some(dir.join(manifest(dir).ok()?.dependencies.get("guest-sdk")?.get("path")?.as_str()?))
}

fn has_sdk(root: &Path) -> bool {
    root.join("guest-sdk/Cargo.toml").is_file()
}

/// Makes a crate a member of a workspace. All else in the manifest stays as it is written.
pub(super) fn add_member(root: &Path, member: &str) -> Result<()> {
    let path = root.join("Cargo.toml");
    let text = fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))?;
    let with = with_member(&text, member).with_context(|| {
        format!("cannot edit {}; add {member:?} to its workspace.members", path.display())
    })?;
    super::files::replace_file(&path, with.as_bytes())
}

/// A manifest with one more member in its workspace; none if it is not written as people write it.
fn with_member(manifest: &str, member: &str) -> Option<String> {
    let members = |text: &str| {
        let manifest: toml::Table = toml::from_str(text).ok()?;
        Some(manifest.get("workspace")?.get("members").and_then(|members| members.as_array().cloned()))
    };
    let with = match members(manifest)? {
        None => manifest.replacen("[workspace]", &format!("[workspace]\nmembers = [{member:?}]"), 1),
        Some(known) if known.iter().filter_map(toml::Value::as_str).any(|it| covers(it, member)) => {
            return Some(manifest.to_owned());
        }
        Some(_) => {
            let (before, workspace) = manifest.split_once("[workspace]")?;
            let starts_line = |at: &usize| workspace[..*at].trim_end_matches([' ', '\t']).ends_with('\n');
            let list = workspace.match_indices("members").map(|(at, _)| at).find(starts_line)?;
            let first = list + workspace[list..].find('[')? + 1;
            let (begin, rest) = workspace.split_at(first);
            format!("{before}[workspace]{begin}{member:?}, {rest}")
        }
    };
    let is_member = members(&with)??.iter().any(|known| known.as_str() == Some(member));
    is_member.then_some(with)
}

/// Whether an entry of `members`, such as `crates/*`, includes this member.
fn covers(entry: &str, member: &str) -> bool {
    let rest = entry.strip_suffix('*').and_then(|prefix| member.strip_prefix(prefix));
    entry == member || rest.is_some_and(|rest| !rest.contains('/'))
}

/// Whether a directory is a crate that makes a plugin.
pub(super) fn is_plugin(dir: &Path) -> bool {
    manifest(dir).is_ok_and(|manifest| {
        manifest.package.is_some() && manifest.lib.crate_type.iter().any(|kind| kind == "cdylib")
    })
}

pub(super) fn has_malformed_manifest(dir: &Path) -> bool {
    dir.join("Cargo.toml").is_file() && manifest(dir).is_err()
}

/// The name of the crate in a directory.
pub(super) fn package_name(dir: &Path) -> Result<String> {
    let package = manifest(dir)?.package;
    Ok(package.with_context(|| format!("the Cargo.toml in {} has no [package] section", dir.display()))?.name)
}

/// Whether the crate in a directory has a build script.
pub(super) fn has_build_script(dir: &Path) -> bool {
    dir.join("build.rs").exists() || manifest(dir).ok().and_then(|manifest| manifest.package?.build).is_some()
}

/// A profile of the workspace's manifest.
pub(super) fn profile(root: &Path, name: &str) -> Option<toml::Value> {
    manifest(root).ok()?.profile.remove(name)
}

/// Whether builds for testing enable checks in a crate: unless it has `checks = false` in `[package.metadata.glomers]`.
pub(super) fn wants_checks(dir: &Path) -> bool {
    let metadata = manifest(dir).ok().and_then(|manifest| manifest.package?.metadata);
    metadata.and_then(|metadata| metadata.get("glomers")?.get("checks")?.as_bool()).unwrap_or(true)
}

/// The parts of a manifest that matter here.
#[derive(Deserialize)]
struct Manifest {
    package: Option<Package>,
    #[serde(default)]
    lib: Lib,
    #[serde(default)]
    profile: toml::Table,
    #[serde(default)]
    dependencies: toml::Table,
    workspace: Option<toml::Value>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Lib {
    #[serde(default)]
    crate_type: Vec<String>,
}

#[derive(Deserialize)]
struct Package {
    name: String,
    build: Option<toml::Value>,
    metadata: Option<toml::Value>,
}

fn manifest(dir: &Path) -> Result<Manifest> {
    let path = dir.join("Cargo.toml");
    let text = fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))?;
    toml::from_str(&text).with_context(|| format!("cannot parse {}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_is_added_and_the_rest_stays() {
        let alone = "[package]\nname = \"a\"\n\n# Mine.\n[workspace]\n";
        let two = with_member(alone, "plugins/b").unwrap();
        assert_eq!(two, format!("{alone}members = [\"plugins/b\"]\n"));
        let three = with_member(&two, "plugins/c").unwrap();
        assert_eq!(three, format!("{alone}members = [\"plugins/c\", \"plugins/b\"]\n"));
        assert_eq!(with_member("[package]\nname = \"a\"\n", "plugins/b"), None, "it has no workspace");
    }
}
