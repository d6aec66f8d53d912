//! A new plugin: a directory with a handler to fill in, a README and a test, that builds as it is.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};

use super::cargo::{self, workspace_with_sdk};
use super::files::{self, File};
use super::language::{Language, Packaging, Place};
use crate::protocol::with_command_name;

/// An example of a test that needs no load: `host test --schedule 'scenarios/*.json'`.
const SCENARIO: &str = r#"{
  "about": "two concurrent clients, on opposite sides of a partition",
  "plugin": {"name": "{{name}}"},
  "test": "-w echo --nodes n1,n2 --time-limit 2",
  "expect": "valid",
  "schedule": [
    {"at": 0.5, "fault": "partition", "isolated": ["n1"]},
    {"at": 1.0, "node": "n1", "f": "echo", "value": "here"},
    {"at": 1.0, "node": "n2", "f": "echo", "value": "there"}
  ]
}
"#;

/// What `host dev` runs in a new plugin's directory.
const TESTS: &str = r#"# `host dev` runs these tests on every save. Each is a list of `host test` flags.
tests = [
    "-w echo --time-limit 10",
    "--schedule scenarios/*.json",
]
"#;

/// Makes a plugin's directory and returns it. A bare name means a directory in the working directory; inside a workspace
/// with the SDK, or inside another plugin that is a crate, one in its `plugins`. Refuses a directory that exists; leaves nothing behind when it fails.
pub fn create(path: &Path, language: &Language) -> Result<PathBuf> {
    let name = path
        .file_name()
        .and_then(|name| name.to_str())
        .context("the path must end with the name of the plugin")?;
    check_name(name)?;
    let place = place(path, name, language)?;
    ensure!(!place.dir.exists(), "{} already exists; nothing was changed", place.dir.display());
    let parent = place.dir.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    fs::create_dir_all(parent).with_context(|| format!("cannot create {}", parent.display()))?;
    let unfinished = files::unfinished(0o777)
        .tempdir_in(parent)
        .with_context(|| format!("cannot write to {}", parent.display()))?;
    for File { path, text } in (language.template)(&place)? {
        files::write(&unfinished.path().join(path), text.as_bytes())?;
    }
    if !language.makes_workloads {
        let scenario = SCENARIO.replace("{{name}}", name);
        files::write(&unfinished.path().join("scenarios/two-echoes.json"), scenario.as_bytes())?;
        files::write(&unfinished.path().join("host.toml"), with_command_name(TESTS).as_bytes())?;
    }
    fs::rename(unfinished.path(), &place.dir)
        .with_context(|| format!("cannot create {}", place.dir.display()))?;
    let _ = unfinished.keep();
    if let Some(sibling) = &place.sibling {
        cargo::add_member(sibling, &format!("plugins/{name}"))?;
    }
    let here = std::env::current_dir().unwrap_or_default();
    Ok(place.dir.strip_prefix(&here).map(Path::to_owned).unwrap_or(place.dir))
}

/// Names that every language's packages may have.
fn check_name(name: &str) -> Result<()> {
    let is_word = |word: &str| {
        !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit())
    };
    let starts_well = name.starts_with(|first: char| first.is_ascii_lowercase());
    if !starts_well || !name.split('-').all(is_word) {
        bail!(
            "invalid plugin name {name:?}: start with a letter, and use lower-case letters, digits and single hyphens, as in tree-broadcast"
        );
    }
    // A plugin needs packages of these names, and two of one name are not told apart.
    if ["guest-sdk", "serde", "wit-bindgen"].contains(&name) {
        bail!("invalid plugin name {name:?}: a dependency of every plugin has that name; choose another");
    }
    Ok(())
}

fn place(path: &Path, name: &str, language: &Language) -> Result<Place> {
    let is_bare = path.parent().is_none_or(|parent| parent.as_os_str().is_empty());
    let start = if is_bare { Path::new(".") } else { existing_ancestor(path) };
    let workspace = workspace_with_sdk(start);
    let is_crate = language.packaging == Packaging::Crate;
    let sibling = if workspace.is_none() && is_bare && is_crate { cargo::lone_plugin(start) } else { None };
    let dir = match workspace.as_ref().or(sibling.as_ref()) {
        Some(root) if is_bare => language.home(root, name),
        _ => path.to_owned(),
    };
    Ok(Place { name: name.to_owned(), dir, workspace, sibling })
}

fn existing_ancestor(path: &Path) -> &Path {
    let found = path.ancestors().find(|dir| dir.is_dir());
    found.unwrap_or(Path::new("."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_such_that_every_language_s_packages_may_have_them() {
        for good in ["echo", "tree-broadcast", "x2"] {
            assert!(check_name(good).is_ok(), "{good}");
        }
        for bad in ["", "Echo", "2x", "a_b", "a--b", "-a", "a-", "é", "a b", ".."] {
            assert!(check_name(bad).is_err(), "{bad}");
        }
    }
}
