//! Finds a project's third-party packages: those of its virtual environment, and those that its `requirements.txt` lists.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, anyhow};

use crate::build_directory::BuildDirectory;
use crate::subprocess::run;
use crate::tool::Found;
use crate::{files, from_here, integrity, subdirectories};

/// The `site-packages` of the `.venv` or `venv` in the first of these directories that has one.
pub(crate) fn of_environment(directories: &[&Path]) -> Option<PathBuf> {
    let mut environments = directories.iter().flat_map(|dir| [dir.join(".venv"), dir.join("venv")]);
    environments.find_map(|environment| site_packages(&environment))
}

/// The directory in which a virtual environment has its packages.
pub(crate) fn site_packages(environment: &Path) -> Option<PathBuf> {
    let versions = subdirectories(&environment.join("lib")).unwrap_or_default();
    let libraries = versions.into_iter().chain([environment.join("Lib")]);
    libraries.map(|library| library.join("site-packages")).find(|packages| packages.is_dir())
}

/// The directories that `.pth` files add to the search path. Most editable installs work this way.
pub(super) fn editable(packages: &Path) -> Vec<PathBuf> {
    let files = files::with_extension(packages, "pth").unwrap_or_default();
    let texts: Vec<_> = files.iter().filter_map(|file| fs::read_to_string(file).ok()).collect();
    let lines = texts.iter().flat_map(|text| text.lines()).map(str::trim).filter(|line| !line.is_empty());
    lines
        .filter_map(|line| dunce::canonicalize(packages.join(line)).ok())
        .filter(|path| path.is_dir())
        .collect()
}

/// Installs the `requirements.txt` of the first of these directories that has one, and returns the directory of the packages. That is
/// in the cache, and pip runs again only when the file changes. `tool` is componentize-py, whose Python has pip.
pub(crate) fn of_requirements(directories: &[&Path], tool: &Found) -> Result<Option<PathBuf>> {
    let found =
        directories.iter().map(|dir| (dir, dir.join("requirements.txt"))).find(|(_, file)| file.is_file());
    let Some((directory, file)) = found else { return Ok(None) };
    let cache = BuildDirectory::open(&file)?;
    let products = ["packages", "installed"].map(|name| cache.path.join(name));
    integrity::guard(&cache.path.join("packages.sum"), &products, || {
        install(&file, directory, tool, products.clone())
    })
}

/// Installs the requirements in `file` into `packages`, unless `stamp` shows that they are there.
fn install(
    file: &Path,
    directory: &Path,
    tool: &Found,
    [packages, stamp]: [PathBuf; 2],
) -> Result<Option<PathBuf>> {
    let requirements = with_included(file);
    if packages.is_dir() && fs::read(&stamp).is_ok_and(|installed| installed == requirements) {
        return Ok(Some(packages));
    }
    let _ = fs::remove_file(&stamp);
    let _ = fs::remove_dir_all(&packages);
    fs::create_dir_all(&packages).with_context(|| format!("cannot create {}", packages.display()))?;
    let python = tool.program().with_file_name("python3");
    let mut pip = Command::new(if python.is_file() { &python } else { Path::new("python3") });
    pip.args([
        "-m",
        "pip",
        "install",
        "--quiet",
        "--disable-pip-version-check",
        "--no-input",
        "--no-compile",
    ]);
    pip.args(["--no-user", "--requirement", "requirements.txt", "--target"]).arg(&packages);
    run(pip.current_dir(directory))?
        .map_err(|messages| anyhow!("cannot install {}; pip reports:\n{messages}", from_here(file)))?;
    files::write(&stamp, &requirements)?;
    Ok(Some(packages))
}

/// The contents of a requirements file, and of those that it includes with `-r` or `-c`.
fn with_included(file: &Path) -> Vec<u8> {
    let (mut files, mut contents, mut next) = (vec![file.to_owned()], Vec::new(), 0);
    while let Some(file) = files.get(next).cloned() {
        let bytes = fs::read(&file).unwrap_or_default();
        for line in String::from_utf8_lossy(&bytes).lines() {
            let line = line.split(" #").next().unwrap_or_default().trim_start_matches('\u{feff}').trim();
            let name =
                ["--requirement", "--constraint", "-r", "-c"].iter().find_map(|flag| line.strip_prefix(flag));
            let path = name.map(|name| file.with_file_name(name.trim_start_matches([' ', '\t', '='])));
            files.extend(
                path.and_then(|path| dunce::canonicalize(path).ok()).filter(|path| !files.contains(path)),
            );
        }
        contents.extend(bytes.into_iter().chain([0]));
        next += 1;
    }
    contents
}
