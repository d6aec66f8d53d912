//! Builds Python programs for the simulator. The interpreter is CPython plus the package in `shim/`, which
//! connects the standard library to the simulator. The interpreter is built once, so each program only needs
//! its source files collected.

mod imports;
mod installer;
mod missing;
mod modules;
mod requirements;

use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Result;
use include_dir::{Dir, include_dir};
use serde_json::json;

use self::installer::Installer;
use self::modules::Modules;
use super::script::{self, Language};
use super::{Native, Program, directory_of};
use crate::python::project::{above_packages, project_of};
use crate::python::{COMPONENTIZE, packages};
use crate::tool::Found;

pub(super) const LANGUAGE: Language = Language {
    name: "python",
    title: "Python",
    extensions: &["py"],
    interpreter: "python",
    entry_points: &["__main__", "main"],
};

static SHIM: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/src/program/python/shim");

/// The warning for an untested version of componentize-py. Its build of CPython may not match the host's
/// patches in `shim/` and `extension.wat`.
const SHIM_RISK: &str = "the simulator's patches of CPython may not fit, so hashes, files and waits may differ from a native run, \
    and a stored schedule may not replay";

const EXTENSION: &str = include_str!("extension.wat");

/// The path for the compiled `extension.wat`. componentize-py links every file on the module path whose name
/// ends in `.abi3.so`.
const EXTENSION_FILE: &str = "python/extension.abi3.so";

const ARGUMENTS: &[&str] = &[
    "--quiet",
    "--wit-path=script.wit",
    "--world=script",
    "componentize",
    "_simulator.main",
    "--python-path=python",
    "--output=interpreter.wasm",
];

pub(super) fn build(source: &Path) -> Result<Program> {
    let entry = LANGUAGE.entry_point(source)?;
    let is_unbuffered = script::shebang(&entry).split(' ').any(|word| word == "-u");
    let flags: &[&str] = if is_unbuffered { &["-u"] } else { &[] };
    let directory = directory_of(&entry);
    let root = if is_module(&entry) { above_packages(directory) } else { directory };
    let package: Vec<_> = directory.strip_prefix(root)?.iter().map(OsStr::to_string_lossy).collect();
    let module = format!("{}.{}", package.join("."), entry.file_stem().unwrap_or_default().display());
    let file = entry.to_string_lossy();
    let (arguments, roots) = match package.is_empty() {
        true => ([flags, &[&file]].concat(), Vec::new()),
        false => ([flags, &["-m", &module]].concat(), vec![root.to_owned()]),
    };
    let tool = LANGUAGE.require(&COMPONENTIZE)?;
    let (Modules { entry, files, mut inputs, .. }, native, mut notes) =
        with_packages(&entry, &tool, roots, &arguments)?;
    notes.extend(COMPONENTIZE.describe_losses(&tool.version, &[], SHIM_RISK));
    [directory, project_of(directory)].iter().for_each(|root| inputs.add(&root.join("requirements.txt")));
    inputs.record(source);
    let source = json!({ "entry": entry, "package": package, "files": files, "unbuffered": is_unbuffered })
        .to_string();
    let program = script::program(&interpreter_with(&tool)?, &source, native)?;
    Ok(Program { notes, ..program })
}

/// Whether a program's image is the JSON object that [`build`] makes.
pub(super) fn is_image(source: &str) -> bool {
    serde_json::from_str::<serde_json::Value>(source).is_ok_and(|it| it.get("unbuffered").is_some())
}

pub(super) fn interpreter() -> Result<Vec<u8>> {
    interpreter_with(&LANGUAGE.require(&COMPONENTIZE)?)
}

fn interpreter_with(tool: &Found) -> Result<Vec<u8>> {
    LANGUAGE.interpreter(&interpreter_files()?, &[(tool, ARGUMENTS)], |_| Ok(Vec::new()))
}

/// The files that the interpreter is built from.
fn interpreter_files() -> Result<Vec<(PathBuf, Vec<u8>)>> {
    let shim = script::inputs(&SHIM, "python/_simulator", "py").into_iter();
    let extension = (EXTENSION_FILE.into(), wat::parse_str(EXTENSION)?);
    Ok(shim.map(|(path, text)| (path, text.into_bytes())).chain([extension]).collect())
}

/// Collects a program's modules, and installs the requirements that they need. Also returns the native command,
/// which has these `roots` on its module path and these `arguments`, and notes for the user.
///
/// The packages of the active virtual environment come first, or those of the project's if none is active.
fn with_packages(
    entry: &Path,
    tool: &Found,
    mut roots: Vec<PathBuf>,
    arguments: &[&str],
) -> Result<(Modules, Native, Vec<String>)> {
    let directories @ [directory, project] = [directory_of(entry), project_of(directory_of(entry))];
    let active = std::env::var_os("VIRTUAL_ENV").and_then(|path| packages::site_packages(Path::new(&path)));
    let environment = active.or_else(|| packages::of_environment(&directories));
    let python = environment.as_ref().and_then(|it| Some(it.ancestors().nth(3)?.join("bin/python3")));
    let python = python.filter(|it| it.is_file());
    roots.extend(environment.clone().filter(|_| python.is_none()));
    let mut installer = packages::requirements_file(&directories).map(|(_, file)| Installer::new(file, tool));
    loop {
        let installed = installer.as_ref().map(Installer::roots).unwrap_or_default();
        let packages = Vec::from_iter(environment.iter().chain(&installed).cloned());
        let native = |own: &[PathBuf]| {
            native_command(python.as_deref(), &[&roots[..], &installed, own].concat(), arguments)
        };
        let modules = modules::collect(entry, &packages, &native(&[]))?;
        let notes = match &mut installer {
            Some(installer) => {
                if installer.provide(&modules.missing(project, &packages, &installer.directories())) {
                    continue;
                }
                std::mem::take(&mut installer.notes)
            }
            None => Vec::from_iter(packages::sync_advice(&directories).filter(|_| packages.is_empty())),
        };
        // The simulator always has these directories on its module path.
        let is_used = |root: &PathBuf| {
            let is_elsewhere = |name: &&String| !missing::has_module(directory, name);
            !roots.contains(root)
                && modules.imports.iter().filter(is_elsewhere).any(|it| missing::has_module(root, it))
        };
        let native =
            native(&Vec::from_iter([project.to_owned(), project.join("src")].into_iter().filter(is_used)));
        return Ok((modules, native, notes));
    }
}

/// `--bin` resolves links, which would take a virtual environment's `python` out of it, so `env` starts that.
fn native_command(python: Option<&Path>, roots: &[PathBuf], arguments: &[&str]) -> Native {
    let path = std::env::join_paths(roots).ok().filter(|_| !roots.is_empty());
    let path = path.map(|path| format!("PYTHONPATH={}", path.display()));
    if path.is_none() && python.is_none() {
        return script::native("python3", arguments);
    }
    let python = python.map_or("python3".into(), Path::to_string_lossy);
    script::native("env", &[path.as_deref().as_slice(), &[&python], arguments].concat())
}

/// Whether a file has relative imports, and so needs `python -m`.
fn is_module(file: &Path) -> bool {
    fs::read_to_string(file).is_ok_and(|text| text.lines().any(|line| line.starts_with("from .")))
}

pub(super) fn is_program(source: &Path) -> bool {
    !script::is_among_plugins(source) && LANGUAGE.entry_point(source).is_ok()
}
