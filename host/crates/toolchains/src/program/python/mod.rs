//! Builds Python programs for the simulator. The interpreter is CPython plus the package in `shim/`, which
//! connects the standard library to the simulator. The interpreter is built once, so each program only needs
//! its source files collected.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Result;
use include_dir::{Dir, include_dir};
use serde_json::json;

use super::script::{self, Language};
use super::{Native, Program, Unsupported, directory_of};
use crate::Inputs;
use crate::python::COMPONENTIZE;
use crate::python::modules::{LEFT_OUT, Modules};
use crate::python::packages::{Packages, Root, sync_advice};
use crate::python::project::{above_packages, project_of};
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

/// The paths of the project and of its packages inside the simulator. `shim/modules.py` uses the same paths.
const PROJECT: &str = "/program";
const PACKAGES: &str = "/site-packages";

/// The limit on the total size of a program's source files. Every simulated node holds a copy of them.
const MAX_BYTES: usize = 32 << 20;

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
    let arguments =
        if package.is_empty() { [flags, &[&file]].concat() } else { [flags, &["-m", &module]].concat() };
    let (tool, project) = (LANGUAGE.require(&COMPONENTIZE)?, project_of(directory));
    let inside = |path: &Path| Path::new(PROJECT).join(path.strip_prefix(project).unwrap_or(path));
    let own = [root.to_owned(), project.to_owned(), project.join("src")];
    let active = std::env::var_os("VIRTUAL_ENV").map(PathBuf::from);
    let (mut packages, modules) = Packages::find(&[directory, project], active, &tool, &|roots| {
        let places = [PROJECT].into_iter().chain(roots.iter().map(|_| PACKAGES)).map(PathBuf::from).collect();
        let search = vec![inside(&own[0]), PACKAGES.into(), inside(&own[1]), inside(&own[2])];
        let mut modules =
            Modules::new([Root::of(project.to_owned(), false)].iter().chain(roots), places, search);
        modules.main = Some(inside(&entry));
        modules.starting_at(inside(&entry))
    })?;
    // Python itself puts only a script's own directory on the module path.
    let is_used =
        |dir: &PathBuf| if dir == root { !package.is_empty() } else { modules.used.contains(&inside(dir)) };
    let native = native_command(&packages, &modules, own.into_iter().filter(is_used), &arguments);
    if modules.bytes() > MAX_BYTES {
        let cause = format!("it may import more than {} MiB of Python source", MAX_BYTES >> 20);
        return Err(Unsupported { cause, native }.into());
    }
    let mut notes = std::mem::take(&mut packages.notes);
    notes.extend(sync_advice(&[directory, project]).filter(|_| packages.roots.is_empty()));
    notes.extend(COMPONENTIZE.describe_losses(&tool.version, &[], SHIM_RISK));
    let mut inputs =
        Inputs::from_iter(packages.inputs.iter().chain(modules.files.values().map(|it| &it.file)));
    modules.files.values().for_each(|it| inputs.add_scan(directory_of(&it.file), &[".py"]));
    inputs.record(source);
    let stub = format!("__import__('_simulator').patching.unsupported(f'imports {{__name__}} {LEFT_OUT}')");
    let left_out = if modules.is_dynamic { modules.left_out() } else { Default::default() };
    let texts = modules.files.iter().map(|(path, it)| (path, &it.text));
    let (entry, files) =
        (inside(&entry), BTreeMap::from_iter(texts.chain(left_out.iter().map(|it| (it, &stub)))));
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

/// The command that runs a program natively, with its packages and its `own` directories on the module path.
/// `--bin` resolves links, which would take a virtual environment's `python` out of it, so `env` starts that.
fn native_command(
    packages: &Packages,
    modules: &Modules,
    own: impl Iterator<Item = PathBuf>,
    arguments: &[&str],
) -> Native {
    let python = packages.environment.as_ref().map(|it| it.join("bin/python3")).filter(|it| it.is_file());
    let is_used = |dir: &PathBuf| modules.files.values().any(|it| it.file.starts_with(dir));
    let others = packages.roots[if python.is_some() { packages.environment_roots } else { 0 }..].iter();
    let others = others.map(|root| (root.is_installed, root.parts[0].1.clone()));
    let roots =
        others.filter(|(is_installed, dir)| *is_installed || is_used(dir)).map(|(_, dir)| dir).chain(own);
    let path = std::env::join_paths(roots).ok().filter(|it| !it.is_empty());
    let path = path.map(|path| format!("PYTHONPATH={}", path.display()));
    if path.is_none() && python.is_none() {
        return script::native("python3", arguments);
    }
    let python = python.as_deref().map_or("python3".into(), Path::to_string_lossy);
    script::native("env", &[path.as_deref().as_slice(), &[&python], arguments].concat())
}

/// Whether a file has relative imports, and so needs `python -m`.
fn is_module(file: &Path) -> bool {
    fs::read_to_string(file).is_ok_and(|text| text.lines().any(|line| line.starts_with("from .")))
}

pub(super) fn is_program(source: &Path) -> bool {
    !script::is_among_plugins(source) && LANGUAGE.entry_point(source).is_ok()
}
