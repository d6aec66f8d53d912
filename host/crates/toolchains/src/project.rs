//! Creates new plugin projects. Each has an example handler, a README and a test, and builds without changes.

mod adoption;
mod checksums;
mod early_sdk;
mod go_edits;
pub(crate) mod go_manifest;
mod repair;
mod sharing;
mod update;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use glomers_protocol::with_command_name;

pub use self::adoption::{Adoption, adopt};
pub(crate) use self::checksums::with_checksums;
pub(crate) use self::repair::LostSdk;
pub use self::update::{Update, update_sdk};
pub(crate) use self::update::{refuse_early_sdk, sdk_of};
use super::cargo::{self, workspace_with_sdk};
use super::files::{self, File};
use super::language::{Language, Packaging, Place};

/// The example test scenario (a schedule of faults and client requests) that is written into a new project.
const SCENARIO: &str = r#"{
  "about": "two concurrent clients, on opposite sides of a partition",
  "plugin": {"name": "."},
  "test": "-w echo --nodes n1,n2 --time-limit 2",
  "expect": "valid",
  "schedule": [
    {"at": 0.5, "fault": "partition", "isolated": ["n1"]},
    {"at": 1.0, "node": "n1", "f": "echo", "value": "here"},
    {"at": 1.0, "node": "n2", "f": "echo", "value": "there"}
  ]
}
"#;

/// The `host.toml` of a new project, which lists the tests that `host dev` runs.
const TESTS: &str = r#"# `host dev` runs these tests on every save. Each is a list of `host test` flags.
tests = [
    "-w echo --time-limit 10",
    "--schedule scenarios/*.json",
]
"#;

/// Creates a plugin project and returns its directory. Fails if the directory exists, and leaves no partial
/// project behind.
///
/// If `path` is only a name, the project becomes a subdirectory of the working directory. If the working
/// directory is inside a workspace that contains the SDK, or inside another plugin crate, the new project
/// goes into the `plugins` directory of that workspace or crate instead.
pub fn create(path: &Path, language: &Language) -> Result<PathBuf> {
    create_plugin(path, language, |files| {
        if !language.makes_workloads {
            files.push(File { path: "scenarios/two-echoes.json".into(), text: SCENARIO.to_owned() });
            files.push(File { path: "host.toml".into(), text: with_command_name(TESTS) });
        }
    })
}

/// The names of the test files in the project templates. They test the example handler, which echoes
/// requests.
const ECHO_TESTS: [&str; 4] = ["conversation.txt", "plugin.test.js", "plugin_test.go", PYTHON_TEST];

/// The name of the Python template's test file. Each project renames it after its plugin, because pytest
/// rejects two test modules with the same name.
const PYTHON_TEST: &str = "test_plugin.py";

/// Creates a plugin project like [`create`], but adds the files in `own`, given as path and text. They
/// replace the template's files with the same paths. The template's tests of its example echo handler are
/// left out.
pub fn create_with(path: &Path, language: &Language, own: Vec<(&str, String)>) -> Result<PathBuf> {
    create_plugin(path, language, |files| {
        let is_replaced = |file: &File| own.iter().any(|(path, _)| file.path == Path::new(path));
        let is_echo_test = |file: &File| ECHO_TESTS.iter().any(|name| file.path == Path::new(name));
        files.retain(|file| !is_replaced(file) && !is_echo_test(file));
        files.extend(into_files(own));
    })
}

/// Creates the directory `dir` with exactly the given `files`, each a path and a text. Like [`create`], fails
/// if the directory already exists.
pub fn create_plain(dir: &Path, files: Vec<(&str, String)>) -> Result<()> {
    ensure_absent(dir)?;
    write_directory(dir, into_files(files))
}

fn into_files(files: Vec<(&str, String)>) -> Vec<File> {
    files.into_iter().map(|(path, text)| File { path: path.into(), text }).collect()
}

/// Creates a plugin from the language's template. `adapt` may change the files before they are written.
fn create_plugin(path: &Path, language: &Language, adapt: impl FnOnce(&mut Vec<File>)) -> Result<PathBuf> {
    let name = path
        .file_name()
        .and_then(|name| name.to_str())
        .context("the path must end with the name of the plugin")?;
    check_name(name)?;
    let place = place(path, name, language)?;
    ensure_absent(&place.dir)?;
    let mut files = (language.template)(&place)?;
    adapt(&mut files);
    if let Some(test) = files.iter_mut().find(|file| file.path == Path::new(PYTHON_TEST)) {
        test.path = format!("test_{}.py", name.replace('-', "_")).into();
    }
    if place.workspace.is_some() || place.sibling.is_some() {
        write_directory(&place.dir, files)?;
    } else {
        sharing::write(&place.dir, language, files)?;
    }
    if let Some(sibling) = &place.sibling {
        cargo::add_member(sibling, &format!("plugins/{name}"))?;
    }
    let here = std::env::current_dir().unwrap_or_default();
    Ok(place.dir.strip_prefix(&here).map(Path::to_owned).unwrap_or(place.dir))
}

fn ensure_absent(dir: &Path) -> Result<()> {
    ensure!(!dir.exists(), "{} already exists; nothing was changed", dir.display());
    Ok(())
}

/// Creates `dir` with the given files. Writes them into a temporary directory and then renames it, so that a
/// failure leaves no partial project.
fn write_directory(dir: &Path, files: Vec<File>) -> Result<()> {
    let parent = dir.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    fs::create_dir_all(parent).with_context(|| format!("cannot create {}", parent.display()))?;
    let unfinished = files::unfinished(0o777)
        .tempdir_in(parent)
        .with_context(|| format!("cannot write to {}", parent.display()))?;
    for File { path, text } in files {
        let path = unfinished.path().join(path);
        files::write(&path, text.as_bytes())?;
        #[cfg(unix)]
        if text.starts_with("#!/") {
            make_executable(&path).with_context(|| format!("cannot make {} executable", path.display()))?;
        }
    }
    fs::rename(unfinished.path(), dir).with_context(|| format!("cannot create {}", dir.display()))?;
    let _ = unfinished.keep();
    Ok(())
}

/// Makes a script executable for everyone who can read it, because Maelstrom runs scripts directly.
#[cfg(unix)]
fn make_executable(script: &Path) -> std::io::Result<()> {
    use std::os::unix::fs::PermissionsExt;

    let mode = script.metadata()?.permissions().mode();
    fs::set_permissions(script, fs::Permissions::from_mode(mode | ((mode & 0o444) >> 2)))
}

/// Checks that a plugin name is usable as a package name in every supported language.
fn check_name(name: &str) -> Result<()> {
    let is_word = |word: &str| {
        !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit())
    };
    if !name.split('-').all(is_word) {
        bail!(
            "invalid plugin name {name:?}: use lower-case letters, digits and single hyphens, as in tree-broadcast"
        );
    }
    // Rust plugins depend on these packages, so a plugin with one of these names would conflict with its own
    // dependency.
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
    fn a_name_must_be_a_valid_package_name_in_every_language() {
        for good in ["echo", "tree-broadcast", "x2", "3c", "03-broadcast"] {
            assert!(check_name(good).is_ok(), "{good}");
        }
        for bad in ["", "Echo", "a_b", "a--b", "-a", "a-", "é", "a b", ".."] {
            assert!(check_name(bad).is_err(), "{bad}");
        }
    }
}
