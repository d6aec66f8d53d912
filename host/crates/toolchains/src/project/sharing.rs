//! Integrates a new plugin into the user's repository. The plugin uses the repository's shared copy of the
//! SDK, and joins the enclosing Go module or Cargo workspace.
//!
//! Go and Rust plugins have the path of the shared SDK in their manifests. In the other languages, the
//! plugin's `glomers` directory is a symbolic link to the shared SDK, so that compilers, editors and test
//! runners need no configuration.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use glomers_protocol::{HOST, diagnostics, repository};

use super::adoption::{self, relative};
use super::checksums::LIST;
use super::go_manifest::append_lines;
use super::{sdk_of, write_directory};
use crate::cargo_metadata::Metadata;
use crate::files::{self, File, from_here};
use crate::language::{Language, Packaging};
use crate::vendored_sdk::SDK_DIR;
use crate::{cargo, rust};

/// The directory in a repository's root that holds one shared copy of the SDK for each language. It is
/// hidden, so Go, linters and the host's search for the user's plugins and programs skip it.
pub(super) const SHARED: &str = ".glomers";

/// Returns the path of the repository's shared SDK for the language `folder`, or `None` if `dir` is not in a
/// repository.
pub(super) fn shared_sdk(dir: &Path, folder: &str) -> Option<PathBuf> {
    Some(repository::root_of(dir)?.join(SHARED).join(folder))
}

/// The name of the SDK's directory in a standalone plugin.
pub(super) fn own_copy(language: &Language) -> &'static str {
    if language.packaging == Packaging::Crate { "guest-sdk" } else { SDK_DIR }
}

/// Links the plugin in `dir` to a copy of the SDK. Where symbolic links are unavailable, as on Windows,
/// writes the files `sdk` instead.
#[cfg_attr(not(unix), expect(unused_variables))]
pub(super) fn link(copy: &Path, dir: &Path, sdk: Vec<File>) -> Result<()> {
    #[cfg(unix)]
    if std::os::unix::fs::symlink(relative(copy, dir), dir.join(SDK_DIR)).is_ok() {
        return Ok(());
    }
    write_directory(&dir.join(SDK_DIR), sdk)
}

/// A new plugin project whose files have not yet been written to disk.
struct Project {
    /// The canonical path of the plugin's directory.
    dir: PathBuf,
    files: Vec<File>,
    /// The files of the SDK, with paths relative to the SDK's directory.
    sdk: Vec<File>,
}

/// Writes a new plugin. `files` includes a copy of the SDK, which goes into the plugin's directory only if
/// there is no repository, module or workspace to share it with.
pub(super) fn write(dir: &Path, language: &Language, mut files: Vec<File>) -> Result<()> {
    let own_copy = own_copy(language);
    let sdk = files.extract_if(.., |file| file.path.starts_with(own_copy));
    let sdk = sdk.map(|file| File { path: file.path.iter().skip(1).collect(), ..file }).collect();
    let mut project = Project { dir: resolved(dir)?, files, sdk };
    let folder = language.sdk_folders.last().context("a language has an SDK")?;
    let shared = shared_sdk(&project.dir, folder);
    if language.name == "go"
        && let Some(module) = project.root_with(|dir| dir.join("go.mod").is_file())
    {
        match project.join_module(&module, language, shared.as_deref()) {
            Ok(()) => return write_directory(dir, project.files),
            Err(error) => {
                diagnostics::note(format_args!("note: the plugin gets a module of its own: {error:#}"))
            }
        }
    }
    if language.name == "rust"
        && let Some(workspace) = project.root_with(cargo::is_workspace)
    {
        ensure_unique_name(&project.dir, &workspace)?;
        let copy = sdk_of(&workspace, language).or(shared).unwrap_or(workspace.join(SHARED).join(folder));
        return project.join_workspace(&workspace, &copy);
    }
    match (shared, language.name) {
        (Some(copy), "go") => project.write_with_path("go.mod", "./glomers/", &copy),
        (Some(copy), "rust") => project.write_with_path("Cargo.toml", "\"guest-sdk\"", &copy),
        (Some(copy), _) => project.write_with_link(&copy),
        (None, _) => {
            let sdk = project
                .sdk
                .into_iter()
                .map(|file| File { path: Path::new(own_copy).join(file.path), ..file });
            write_directory(dir, project.files.into_iter().chain(sdk).collect())
        }
    }
}

/// Fails if a member of `workspace` has the name of the new plugin in `dir`, because Cargo would then build no
/// member. The check passes if Cargo cannot list the members.
fn ensure_unique_name(dir: &Path, workspace: &Path) -> Result<()> {
    let Ok(Ok(metadata)) = Metadata::of_workspace(workspace) else { return Ok(()) };
    for member in metadata.packages.iter().filter_map(|package| package.manifest_path.parent()) {
        let name = cargo::plugin_name(member)?;
        ensure!(
            !dir.ends_with(&name),
            "the crate in {} is already named {name}, and a Cargo workspace needs unique names; \
             choose another name",
            from_here(member)
        );
    }
    Ok(())
}

/// Returns the absolute path of a directory that does not exist yet, with symbolic links resolved.
fn resolved(dir: &Path) -> Result<PathBuf> {
    let dir = std::path::absolute(dir).context("cannot read the working directory")?;
    let resolve = |above: &Path| Some(dunce::canonicalize(above).ok()?.join(dir.strip_prefix(above).ok()?));
    dir.ancestors().find_map(resolve).with_context(|| format!("cannot create {}", dir.display()))
}

impl Project {
    /// Returns the nearest directory at or above the plugin's directory for which `is_root` is true. The
    /// search stops at the repository's root.
    fn root_with(&self, is_root: impl Fn(&Path) -> bool) -> Option<PathBuf> {
        let repository = repository::root_of(&self.dir).unwrap_or_default();
        self.dir.ancestors().find(|dir| dir.starts_with(&repository) && is_root(dir)).map(Path::to_owned)
    }

    /// Writes the shared SDK to the directory `copy`, unless that exists. An existing copy is not updated,
    /// because other plugins use it.
    fn provide_sdk(&self, copy: &Path) -> Result<()> {
        if !copy.exists() {
            let ignored = File { path: ".gitignore".into(), text: "__pycache__/\n/target\n".to_owned() };
            write_directory(copy, self.sdk.iter().cloned().chain([ignored]).collect())?;
            diagnostics::note(format_args!(
                "{}: added the SDK, which later plugins here share; commit it",
                from_here(copy)
            ));
        }
        let listed = fs::read_to_string(copy.join(LIST)).unwrap_or_default();
        if !self.sdk.iter().any(|file| file.path == Path::new(LIST) && file.text.lines().eq(listed.lines())) {
            diagnostics::note(format_args!(
                "note: the SDK in {} is from another release; to update it, run `{HOST} new .` in the new directory",
                from_here(copy)
            ));
        }
        Ok(())
    }

    fn edit(&mut self, name: &str, edit: impl Fn(&str) -> String) {
        self.files
            .iter_mut()
            .filter(|file| file.path == Path::new(name))
            .for_each(|file| file.text = edit(&file.text));
    }

    fn write_with_path(mut self, manifest: &str, own_path: &str, copy: &Path) -> Result<()> {
        self.provide_sdk(copy)?;
        let path = relative(copy, &self.dir);
        let path = if own_path.starts_with('"') { format!("{path:?}") } else { path };
        self.edit(manifest, |text| text.replace(own_path, &path));
        write_directory(&self.dir, self.files)
    }

    fn write_with_link(mut self, copy: &Path) -> Result<()> {
        if cfg!(unix) {
            self.provide_sdk(copy)?;
        }
        write_directory(&self.dir, std::mem::take(&mut self.files))?;
        link(copy, &self.dir, self.sdk)
    }

    fn join_module(&mut self, module: &Path, go: &Language, shared: Option<&Path>) -> Result<()> {
        if let Some(copy) = sdk_of(module, go).as_deref().or(shared) {
            self.provide_sdk(copy)?;
        }
        adoption::add_sdk(module)?.iter().for_each(|line| diagnostics::note(format_args!("{line}")));
        self.files.retain(|file| file.path != Path::new("go.mod"));
        Ok(())
    }

    fn join_workspace(mut self, workspace: &Path, copy: &Path) -> Result<()> {
        let member = relative(&self.dir, workspace);
        self.edit("Cargo.toml", |text| rust::as_member(text).to_owned());
        self.write_with_path("Cargo.toml", "\"guest-sdk\"", copy)?;
        cargo::add_member(workspace, member.trim_start_matches("./"))?;
        // Build output goes to the workspace root, so add the ignore rules there.
        let file = workspace.join(".gitignore");
        let mut rules = if file.exists() { fs::read_to_string(&file)? } else { String::new() };
        for rule in ["/target", "/plugins/*.wasm"] {
            if !rules.lines().any(|line| line.trim_matches('/') == &rule[1..]) {
                append_lines(&mut rules, &[rule]);
            }
        }
        files::update(&file, rules.as_bytes())
    }
}
