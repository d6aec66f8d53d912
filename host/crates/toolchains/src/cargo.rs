//! Reads and edits the `Cargo.toml` files of plugin crates, and finds their workspaces. The `rust` module
//! builds the crates.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, anyhow};
use serde::Deserialize;

use crate::cargo_configuration;
use crate::subprocess::run;

/// A command that runs Cargo in `dir`.
pub(super) fn cargo(dir: &Path) -> Command {
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    cargo.current_dir(dir).env("CARGO_TERM_PROGRESS_WHEN", "never");
    cargo
}

/// The root of the workspace that contains `dir`.
pub(super) fn workspace_root(dir: &Path) -> Result<PathBuf> {
    let manifest = run(cargo(dir).args(["locate-project", "--workspace", "--message-format", "plain"]))
        .context("Rust code needs Cargo; install Rust through rustup")?
        .map_err(|error| anyhow!("cannot find the Cargo workspace of {}:\n{error}", dir.display()))?;
    Path::new(&manifest).parent().map(Path::to_owned).context("cargo named a manifest without a directory")
}

/// Finds the nearest Cargo workspace at or above `dir` that has both a `guest-sdk` crate and a `plugins`
/// directory, and whose root is not itself a package.
pub(super) fn workspace_with_sdk(dir: &Path) -> Option<PathBuf> {
    let is_match =
        |root: &&Path| has_sdk(root) && root.join("plugins").is_dir() && package_name(root).is_err();
    let dir = dunce::canonicalize(dir).ok()?;
    dir.ancestors().find(is_match).map(Path::to_owned)
}

/// Finds the standalone plugin crate that contains `dir`. A standalone plugin has its own copy of the SDK in
/// a `guest-sdk` subdirectory.
pub(super) fn lone_plugin(dir: &Path) -> Option<PathBuf> {
    let dir = dunce::canonicalize(dir).ok()?;
    dir.ancestors().find(|root| has_sdk(root) && is_plugin(root)).map(Path::to_owned)
}

/// Whether a directory is the root of a workspace.
pub(super) fn is_workspace(dir: &Path) -> bool {
    manifest(dir).is_ok_and(|manifest| manifest.workspace.is_some())
}

/// Returns the `path` of the `guest-sdk` dependency, exactly as written in the `Cargo.toml` in `dir`.
pub(super) fn sdk_path(dir: &Path) -> Option<String> {
    Some(manifest(dir).ok()?.dependencies.get("guest-sdk")?.get("path")?.as_str()?.to_owned())
}

pub(super) fn has_sdk(root: &Path) -> bool {
    root.join("guest-sdk/Cargo.toml").is_file()
}

/// Adds `member` to `workspace.members` in the `Cargo.toml` in `root`. Also removes entries that have the
/// same last path component as `member` but whose directory is missing. The rest of the file keeps its
/// formatting.
pub(super) fn add_member(root: &Path, member: &str) -> Result<()> {
    let path = root.join("Cargo.toml");
    let text = fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))?;
    let is_former =
        |entry: &str| entry.rsplit('/').next() == member.rsplit('/').next() && !root.join(entry).exists();
    let with = with_member(&text, member, is_former).with_context(|| {
        format!("cannot edit {}; add {member:?} to its workspace.members", path.display())
    })?;
    super::files::replace_file(&path, with.as_bytes())
}

/// Returns the text of `manifest` with `member` added to `workspace.members`, and without the entries that
/// match `is_former`. Returns `None` if the manifest has no valid `[workspace]` table.
fn with_member(manifest: &str, member: &str, is_former: impl Fn(&str) -> bool) -> Option<String> {
    let mut document: toml_edit::DocumentMut = manifest.parse().ok()?;
    let members = document.as_table_mut().get_mut("workspace")?.as_table_like_mut()?.entry("members");
    let members = members.or_insert(toml_edit::Array::new().into()).as_array_mut()?;
    if !members.iter().any(|entry| entry.as_str().is_some_and(|entry| covers(entry, member))) {
        members.push(member);
    }
    members.retain(|entry| !entry.as_str().is_some_and(&is_former));
    let line_end = if manifest.contains("\r\n") { "\r\n" } else { "\n" };
    Some(document.to_string().replace("\r\n", "\n").replace('\n', line_end))
}

/// Whether `entry`, a path or pattern from `workspace.members` such as `crates/*`, matches the path `member`.
fn covers(entry: &str, member: &str) -> bool {
    let rest = entry.strip_suffix('*').and_then(|prefix| member.strip_prefix(prefix));
    entry == member || rest.is_some_and(|rest| !rest.contains('/'))
}

/// Whether `dir` holds a plugin crate. Any package with the crate type `cdylib` counts as a plugin.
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

/// Returns the name of the plugin whose crate is in `dir`. This is normally the package name. A package name
/// cannot start with a digit, so the package `_3c` holds the plugin `3c`.
pub(super) fn plugin_name(dir: &Path) -> Result<String> {
    let package = package_name(dir)?;
    Ok(package
        .strip_prefix('_')
        .filter(|name| name.starts_with(char::is_numeric))
        .unwrap_or(&package)
        .to_owned())
}

/// The `[profile.<name>]` tables for a build in `dir`, a directory of the workspace at `root`, in order of
/// precedence.
pub(super) fn profiles(root: &Path, dir: &Path, name: &str) -> Vec<toml::Value> {
    let files = cargo_configuration::files(dir).chain([root.join("Cargo.toml")]);
    files.filter_map(|file| cargo_configuration::read(&file).get("profile")?.get(name).cloned()).collect()
}

/// Whether test builds of the crate in `dir` enable debug assertions and overflow checks. Setting
/// `checks = false` in `[package.metadata.glomers]` disables them.
pub(super) fn wants_checks(dir: &Path) -> bool {
    let metadata = manifest(dir).ok().and_then(|manifest| manifest.package?.metadata);
    metadata.and_then(|metadata| metadata.get("glomers")?.get("checks")?.as_bool()).unwrap_or(true)
}

/// The parts of a `Cargo.toml` that this module needs.
#[derive(Deserialize)]
struct Manifest {
    package: Option<Package>,
    #[serde(default)]
    lib: Lib,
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
        let two = with_member(alone, "plugins/b", |_| false).unwrap();
        assert_eq!(two, format!("{alone}members = [\"plugins/b\"]\n"));
        let three = with_member(&two, "plugins/c", |_| false).unwrap();
        assert_eq!(three, format!("{alone}members = [\"plugins/b\", \"plugins/c\"]\n"));
        assert_eq!(
            with_member("[package]\nname = \"a\"\n", "plugins/b", |_| false),
            None,
            "it has no workspace"
        );
    }
}
