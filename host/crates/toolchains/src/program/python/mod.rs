//! Builds Python programs for the simulator. The interpreter is CPython plus the package in `shim/`, which
//! connects the standard library to the simulator. The interpreter is built once, so each program only needs
//! its source files collected.

mod modules;

use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Result;
use include_dir::{Dir, include_dir};
use serde_json::json;

use self::modules::Modules;
use super::script::{self, Language};
use super::{Program, directory_of};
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
    let native = if package.is_empty() {
        script::native("python3", &[flags, &[&entry.to_string_lossy()]].concat())
    } else {
        let module = format!("{}.{}", package.join("."), entry.file_stem().unwrap_or_default().display());
        let path = format!("PYTHONPATH={}", root.display());
        script::native("env", &[&[&path, "python3"], flags, &["-m", &module]].concat())
    };
    let tool = LANGUAGE.require(&COMPONENTIZE)?;
    let (packages, mut notes) = packages_of(directory, &tool);
    notes.extend(COMPONENTIZE.describe_losses(&tool.version, &[], SHIM_RISK));
    let Modules { entry, files, mut inputs, .. } = modules::collect(&entry, &packages, &native)?;
    [directory, project_of(directory)].iter().for_each(|root| inputs.add(&root.join("requirements.txt")));
    inputs.record(source);
    let source = json!({ "entry": entry, "package": package, "files": files, "unbuffered": is_unbuffered })
        .to_string();
    let interpreter =
        LANGUAGE.interpreter(&interpreter_files()?, &[(&tool, ARGUMENTS)], |_| Ok(Vec::new()))?;
    let program = script::program(&interpreter, &source, native)?;
    Ok(Program { notes, ..program })
}

/// The files that the interpreter is built from.
fn interpreter_files() -> Result<Vec<(PathBuf, Vec<u8>)>> {
    let shim = script::inputs(&SHIM, "python/_simulator", "py").into_iter();
    let extension = (EXTENSION_FILE.into(), wat::parse_str(EXTENSION)?);
    Ok(shim.map(|(path, text)| (path, text.into_bytes())).chain([extension]).collect())
}

/// Returns the directories of third-party packages for the program in `directory`, and notes for the user.
/// The first directory is that of the active virtual environment, or of the project's environment if none is
/// active. The second holds the packages of `requirements.txt`. The program may not need those packages, so a
/// failure to install them only produces a note.
fn packages_of(directory: &Path, tool: &Found) -> (Vec<PathBuf>, Vec<String>) {
    let directories = [directory, project_of(directory)];
    let active = std::env::var_os("VIRTUAL_ENV").and_then(|path| packages::site_packages(Path::new(&path)));
    let environment = active.or_else(|| packages::of_environment(&directories));
    match packages::of_requirements(&directories, tool) {
        Ok(None) if environment.is_none() => {
            (Vec::new(), Vec::from_iter(packages::sync_advice(&directories)))
        }
        Ok(required) => (environment.into_iter().chain(required).collect(), Vec::new()),
        Err(error) => (Vec::from_iter(environment), vec![format!("{error:#}")]),
    }
}

/// Whether a file has relative imports, and so needs `python -m`.
fn is_module(file: &Path) -> bool {
    fs::read_to_string(file).is_ok_and(|text| text.lines().any(|line| line.starts_with("from .")))
}

pub(super) fn is_program(source: &Path) -> bool {
    !script::is_among_plugins(source) && LANGUAGE.entry_point(source).is_ok()
}
