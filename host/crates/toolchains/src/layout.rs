//! Maps a plugin's source directory to its component files, and finds the source directory for a plugin name
//! or a component.

use std::path::{Path, PathBuf};

use anyhow::Result;
use glomers_protocol::repository;

use super::language::Packaging;
use super::local_dependencies::workspace_of;
use super::sources::{concerns_sources, directories_up_to};
use super::{Inputs, Language, cargo, cargo_mirror, files, language_of, program};

/// Returns the paths to which a build writes the `.wasm` file of the plugin in `dir`. The first path is the
/// one that is reported to the user.
///
/// The default output directory is `dir/plugins`. For a plugin in `plugins/NAME` or `plugins/lang/NAME`, it
/// is the enclosing `plugins` directory. A member of a Cargo workspace is also written to `plugins` in the
/// workspace root, unless another plugin with the same name is written there.
pub(super) fn components_of(dir: &Path) -> Result<Vec<PathBuf>> {
    let dir = &*files::canonical(dir)?;
    let language = language_of(dir)?;
    let (name, is_crate) = (language.name_of(dir)?, language.packaging == Packaging::Crate);
    let file_in = |root: &Path| root.join("plugins").join(format!("{name}.wasm"));
    let workspace = || cargo::workspace_root(dir).unwrap_or_else(|_| workspace_of(dir).to_owned());
    let enclosing_root = dir.ancestors().skip(2).find(|root| owners(root, &name).iter().any(|it| it == dir));
    let root = if is_crate { Some(workspace()) } else { enclosing_root.map(Path::to_owned) };
    let may_share = |root: &PathBuf| {
        let is_inside = match repository::root_of(dir) {
            Some(repository) => root.starts_with(repository),
            None => Language::marked(root).is_some(),
        };
        let owner = owners(root, &name).into_iter().find(|owner| has_name(owner, &name));
        root != dir && is_inside && owner.is_none_or(|owner| owner == dir)
    };
    Ok(match root.filter(may_share) {
        None => vec![file_in(dir)],
        Some(root) if !dir.starts_with(root.join("plugins")) => vec![file_in(dir), file_in(&root)],
        Some(root) if is_crate && !cargo::has_sdk(&root) => vec![file_in(&root), file_in(dir)],
        Some(root) => vec![file_in(&root)],
    })
}

/// Returns the directories from which `root/plugins/NAME.wasm` may be built, in order of precedence.
fn owners(root: &Path, name: &str) -> [PathBuf; 3] {
    [root.to_owned(), root.join("plugins").join(name), root.join("plugins/lang").join(name)]
}

/// Returns the path of the `.wasm` file that was built from the plugin in `source`, if that file exists.
/// Works even if no compiler is installed.
pub fn existing_component(source: &Path) -> Option<PathBuf> {
    components_of(source).ok()?.into_iter().find(|file| file.is_file())
}

/// Whether the component `file` is left over from an earlier build. That is the case if the plugin in the
/// directory `source` has since been built to a different path and no longer writes `file`.
pub fn is_superseded(file: &Path, source: &Path) -> bool {
    let is_elsewhere =
        |all: Vec<PathBuf>| dunce::canonicalize(file).is_ok_and(|it| all[0].is_file() && !all.contains(&it));
    source_of(file).is_some() && components_of(source).is_ok_and(is_elsewhere)
}

/// Returns a separate output path for test builds of the plugin in `source`, so that they need not overwrite
/// the regular output file `component`.
pub fn test_component(source: &Path, component: &Path) -> PathBuf {
    source.join("plugins/.test").join(component.file_name().unwrap_or_default())
}

/// Whether `dir` holds the sources of a plugin called `name`. Also returns true for a plugin with a malformed
/// `Cargo.toml` or a similar defect, and for a standalone Go program.
fn has_name(dir: &Path, name: &str) -> bool {
    if dir.join("Cargo.toml").is_file() && cargo::is_plugin(dir) {
        return cargo::plugin_name(dir).is_ok_and(|own| own == name);
    }
    let was_built = || {
        dunce::canonicalize(dir).is_ok_and(|dir| Inputs::recorded(&dir).is_some())
            && files::source_entries(dir).any(|file| file.is_file() && concerns_sources(&file))
            && !program::is_program(dir)
    };
    dir.ends_with(name) && (super::is_plugin(dir) || cargo::has_malformed_manifest(dir) || was_built())
}

/// Looks for the source directory of the plugin `name`. If the directory `plugins` belongs to a plugin
/// project with that name, returns only that project. Otherwise returns the matches among `plugins/NAME`,
/// `plugins/lang/NAME` and `NAME` in the project's root.
pub fn plugins_at(plugins: &Path, name: &str) -> Vec<PathBuf> {
    let root = plugins.parent().filter(|_| plugins.ends_with("plugins")).unwrap_or(plugins);
    let mut found = vec![plugins.join(name), plugins.join("lang").join(name), root.join(name)];
    found.retain(|dir| has_name(dir, name));
    if has_name(root, name) && (found.is_empty() || is_project(root)) { vec![root.to_owned()] } else { found }
}

/// Returns the directories of the plugins and workloads below `root` whose package name or directory name is
/// `name`. The search enters only the directories that `is_searched` accepts.
pub fn plugins_named(root: &Path, name: &str, is_searched: &dyn Fn(&Path) -> bool) -> Vec<PathBuf> {
    let may_hold_plugins = |dir: &Path| {
        (!dir.is_symlink() || dir.ends_with(name)) && !is_excluded_from_search(dir) && is_searched(dir)
    };
    let mut found = directories_up_to(usize::MAX, vec![root.to_owned()], &may_hold_plugins);
    found.retain(|dir| match dir.ends_with(name) && super::is_plugin(dir) {
        true => is_project(dir),
        false => has_name(dir, name),
    });
    found
}

/// Whether a directory is hidden, or holds dependencies, output or another Git worktree.
fn is_excluded_from_search(dir: &Path) -> bool {
    dir.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."))
        || ["vendor", "testdata", "target", "site-packages"].iter().any(|name| dir.ends_with(name))
        || cargo_mirror::is_output(dir)
        || std::fs::read_to_string(dir.join(".git")).is_ok_and(|link| link.contains("/worktrees/"))
}

/// Whether `dir` holds the sources of a plugin or a test workload, rather than a standalone program. Both
/// kinds of project can have a `go.mod`, so that file alone does not distinguish them.
pub fn is_project(dir: &Path) -> bool {
    // Skip the slow `is_program` check for Rust crates, because `is_plugin` has already ruled out standalone
    // programs.
    super::is_plugin(dir) && (dir.join("Cargo.toml").is_file() || !program::is_program(dir))
}

/// Finds the source directory of a component, such as `plugins/echo` for `plugins/echo.wasm`. The component
/// need not exist.
pub fn source_of(wasm: &Path) -> Option<PathBuf> {
    let wasm = std::path::absolute(wasm).ok()?;
    let (name, plugins) = (wasm.file_stem()?.to_str()?, wasm.parent()?);
    let tested = wasm.ancestors().find(|source| test_component(source, &wasm) == wasm);
    tested.map(Path::to_owned).or_else(|| plugins_at(plugins, name).into_iter().next()).or_else(|| {
        let root = plugins.parent().filter(|_| plugins.ends_with("plugins"))?;
        let found = plugins_named(if cargo::is_workspace(root) { root } else { plugins }, name, &|_| true);
        found.into_iter().find(|dir| dir.starts_with(plugins) || workspace_of(dir) == root)
    })
}
