//! Finds the third-party packages of a plugin or a program: those of its virtual environment, and those of
//! its `requirements.txt`.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Result;

use super::imports::{literal, statements};
use super::installer;
use super::modules::Modules;
use crate::tool::Found;
use crate::{files, from_here, subdirectories};

/// One entry of the module search path.
pub(crate) struct Root {
    /// Its files and directories, each after its relative path in the entry. An ordinary directory is a single
    /// part with an empty path.
    pub parts: Vec<(PathBuf, PathBuf)>,
    /// Whether it holds an installer's copies, rather than sources that the user edits.
    pub is_installed: bool,
}

impl Root {
    pub fn of(directory: PathBuf, is_installed: bool) -> Root {
        Root { parts: vec![(PathBuf::new(), directory)], is_installed }
    }
}

#[derive(Default)]
pub(crate) struct Packages {
    /// The virtual environment.
    pub environment: Option<PathBuf>,
    /// The packages, in Python's search order.
    pub roots: Vec<Root>,
    /// How many of the first roots belong to the virtual environment.
    pub environment_roots: usize,
    /// The files that determine which packages are installed. They need not exist.
    pub inputs: BTreeSet<PathBuf>,
    /// Why modules are missing.
    pub notes: Vec<String>,
    /// Whether pip could not install a requirement.
    pub has_failed: bool,
}

impl Packages {
    /// Finds the packages of the first of `directories` that has any, and installs the requirements that `walk`
    /// misses. An `active` virtual environment replaces the project's. Also returns the last walk.
    pub fn find(
        directories: &[&Path],
        active: Option<PathBuf>,
        tool: &Found,
        walk: &dyn Fn(&[Root]) -> Result<Modules>,
    ) -> Result<(Packages, Modules)> {
        let own = directories.iter().flat_map(|dir| [dir.join(".venv"), dir.join("venv")]);
        let found = active.into_iter().chain(own).find_map(|it| Some((site_packages(&it)?, it)));
        let (site, environment) = found.unzip();
        let roots = site.map(|site| roots_of(&site)).unwrap_or_default();
        let lists = Vec::from_iter(directories.iter().map(|dir| dir.join("requirements.txt")));
        let inputs = lists.iter().cloned().collect();
        let mut packages =
            Packages { environment, environment_roots: roots.len(), roots, inputs, ..Packages::default() };
        let modules = match lists.iter().find(|file| file.is_file()) {
            Some(file) => installer::install(file, tool, &mut packages, walk)?,
            None => walk(&packages.roots)?,
        };
        Ok((packages, modules))
    }
}

/// The directory in which a virtual environment has its packages.
fn site_packages(environment: &Path) -> Option<PathBuf> {
    let versions = subdirectories(&environment.join("lib")).unwrap_or_default();
    let libraries = versions.into_iter().chain([environment.join("Lib")]);
    libraries.map(|library| library.join("site-packages")).find(|packages| packages.is_dir())
}

/// The directory `site`, followed by its editable installs. For each of those, a `.pth` file either names a
/// directory or imports a finder.
fn roots_of(site: &Path) -> Vec<Root> {
    let files = files::with_extension(site, "pth").unwrap_or_default();
    let texts = Vec::from_iter(files.iter().filter_map(|file| fs::read_to_string(file).ok()));
    let lines = || texts.iter().flat_map(|text| text.lines()).map(str::trim).filter(|it| !it.is_empty());
    let directories = lines().filter_map(|line| dunce::canonicalize(site.join(line)).ok());
    let directories = directories.filter(|path| path.is_dir()).map(|path| Root::of(path, false));
    let finders = lines().filter_map(|line| line.strip_prefix("import ")?.split(';').next());
    let finders = finders.filter_map(|name| fs::read_to_string(site.join(format!("{name}.py"))).ok());
    let mapped = finders.map(|text| Root { parts: mapping(&text), is_installed: false });
    let editable = directories.chain(mapped.filter(|root| !root.parts.is_empty()));
    [Root::of(site.to_owned(), true)].into_iter().chain(editable).collect()
}

/// Reads the parts of an editable install from the source of its finder, which must not run. In the finders of
/// setuptools and of `editables`, each module's name is followed by its path.
fn mapping(finder: &str) -> Vec<(PathBuf, PathBuf)> {
    let part = |tokens: &[&str]| {
        let (name, path) = (literal(tokens[0])?.replace('.', "/"), literal(tokens[2])?.replace("\\\\", "\\"));
        let path = Path::new(path.trim_end_matches("__init__.py").trim_end_matches(".py"));
        let module = path.with_added_extension("py");
        match (path.is_absolute(), path.is_dir(), module.is_file()) {
            (true, true, _) => Some((name.into(), path.to_owned())),
            (true, false, true) => Some((format!("{name}.py").into(), module)),
            _ => None,
        }
    };
    statements(finder).iter().flat_map(|(_, tokens)| tokens.windows(3).filter_map(part)).collect()
}

/// Returns advice to run `uv sync`, if a `pyproject.toml` in one of `directories` lists dependencies.
pub(crate) fn sync_advice(directories: &[&Path]) -> Option<String> {
    directories.iter().map(|dir| dir.join("pyproject.toml")).find_map(|file| {
        let manifest: toml::Table = toml::from_str(&fs::read_to_string(&file).ok()?).ok()?;
        manifest.get("project")?.get("dependencies")?.as_array()?.first()?;
        Some(format!("to install the dependencies of {} into .venv, run `uv sync`", from_here(&file)))
    })
}
