//! Builds Python plugins and workloads. The resulting WebAssembly component is a snapshot of CPython after it
//! has imported the plugin and the SDK. [`interpreter`] takes that snapshot quickly. A slower full build with
//! componentize-py is used for workloads, and for plugins whose top-level code does more than import modules,
//! such as reading a file.
//!
//! The same sources give a different component each time, because CPython draws its hash seed and the state
//! of `random` from the operating system. The host therefore caches a component. It rebuilds only when a
//! module changes, or when a file that the top-level code has read changes.

mod imports;
mod inputs;
mod installer;
mod interpreter;
mod local_packages;
pub(super) mod modules;
pub(super) mod packages;
pub(super) mod project;
mod start_order;

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, bail};
use glomers_protocol::{diagnostics, printable};
use glomers_runtime::guest::Cache;
use glomers_runtime::sandbox::cache::record;

use self::inputs::{Inputs, Reads};
use super::Profile;
use super::compiler::{TOP_LEVEL_LIMIT, run_top_level, show_failure, timeout_message};
use super::component::{CONTRACT, JOBS, UNINTERRUPTED, WHOLE_WORLD, WORKLOAD_CONTRACT, with_whole_world};
use super::files::{self, File};
use super::language::{Compiled, Language, Packaging, Place, Source};
use super::tool::{Found, Registry, SDK_RISK, Tool};
use super::vendored_sdk::{self, CONVERSATION, SDK_DIR};
use crate::snapshot::{self, Outcome};

/// How the host detects, creates and builds Python plugins.
pub(super) const PYTHON: Language = Language {
    name: "python",
    title: "Python",
    markers: &["plugin.py"],
    tools: &[&COMPONENTIZE],
    own_test: CONVERSATION,
    packaging: Packaging::Directory,
    makes_workloads: false,
    sdk_folders: FOR_NODES.folders,
    compile,
    template,
};

/// How the host creates and builds Python workloads.
pub(super) const WORKLOAD: Language = Language {
    markers: &["workload.py"],
    makes_workloads: true,
    sdk_folders: FOR_WORKLOADS.folders,
    own_test: "host test -w . --plugin echo --time-limit 10",
    compile: |source| compile_with(source, &FOR_WORKLOADS),
    template: |place| vendored_sdk::project(place, FOR_WORKLOADS.folders).map(without_caches),
    ..PYTHON
};

/// The tool that combines CPython 3.14 and a plugin into a component.
pub(super) const COMPONENTIZE: Tool = Tool {
    name: "componentize-py",
    registry: Registry::PyPi,
    package: "componentize-py",
    version: "0.25.1",
    also_tried: &["0.25.0", "0.24.0", "0.23.0", "0.22.1"],
    oldest: None,
    commands: &[&["componentize-py"]],
    version_arguments: &["--version"],
};

/// An SDK, and the WIT world that it implements.
struct Sdk {
    folders: &'static [&'static str],
    /// The user's file that it imports.
    entry: &'static str,
    contract: fn(&Inputs) -> String,
    world: &'static str,
}

const FOR_NODES: Sdk = Sdk { folders: &["python"], entry: "plugin.py", contract, world: WHOLE_WORLD };
const FOR_WORKLOADS: Sdk = Sdk {
    folders: &["python-workload"],
    entry: "workload.py",
    contract: |_| WORKLOAD_CONTRACT.to_owned(),
    world: "full-workload",
};

/// The source of the Python module `_glomers_sources`. It keeps source files in memory, so that a plugin can
/// import modules at run time without a file system.
const SOURCES: &str = include_str!("sources.py");

/// The path at which `sources.py` reads [`Inputs::manifest`].
const MANIFEST: &str = "/0/_glomers_manifest";

/// The main Python module of a build that runs componentize-py instead of reusing the prebuilt interpreter.
const FULL_BUILD: &str = include_str!("full_build.py");

/// The file that defines the component's exports, in both the plugin SDK and the workload SDK.
const ENTRY_FILE: &str = "component.py";

/// Returns the WIT text for building a plugin. Its world includes only the interfaces that the project's copy
/// of the SDK implements.
fn contract(inputs: &Inputs) -> String {
    let entry = inputs.project.get(&Path::new(SDK_DIR).join(ENTRY_FILE));
    let entry = entry.map(|entry| String::from_utf8_lossy(entry).to_lowercase()).unwrap_or_default();
    with_whole_world(CONTRACT, |interface| match interface {
        JOBS => inputs.mention(UNINTERRUPTED),
        _ => entry.contains(&format!("(exports.{interface})")),
    })
}

fn compile(source: &Source) -> Result<Compiled> {
    let (wasm, inputs) = compile_with(source, &FOR_NODES)?;
    // A `Draft` build skips optimizing the Python interpreter. The cached component may come from such a
    // build, so every other profile optimizes it here.
    if source.profile != Profile::Draft {
        snapshot::optimize(&Cache::for_user(), &wasm)?;
    }
    Ok((wasm, inputs))
}

fn compile_with(source: &Source, sdk: &Sdk) -> Result<Compiled> {
    let tool = PYTHON.require(&COMPONENTIZE)?;
    // The fast build loads the sources into a prebuilt interpreter through the WIT interface `disk`, which
    // only plugins have. It also requires the pinned version of componentize-py, because `loader.py` depends
    // on how that version calls exports.
    let has_disk = sdk.world == WHOLE_WORLD;
    let has_loader = has_disk && tool.version == COMPONENTIZE.version;
    let loss =
        (has_disk && !has_loader).then_some("every edit needs a full build, which compiles CPython again");
    COMPONENTIZE.warn_of_losses(&tool.version, loss.as_slice(), SDK_RISK);
    let mut inputs = Inputs::of(&source.dir, sdk.entry, sdk.folders, &tool)?;
    let contract = (sdk.contract)(&inputs);
    let (cache, settings) = (Cache::for_user(), [&tool.version, &contract, SOURCES]);
    // The cache key depends on which files the build reads, so load the list of files that the previous build
    // read. An outdated list is harmless, because it only causes a cache miss.
    let list = blake3::hash(inputs.key(&settings, &Reads::default()).as_bytes());
    let reads =
        record::load(&cache, &list).and_then(|json| serde_json::from_slice(&json).ok()).unwrap_or_default();
    start_order::warn(&source.dir, &inputs);
    if let Ok(wasm) = cache.component_once(&inputs.key(&settings, &reads), || bail!("it is not cached")) {
        return Ok((wasm, inputs.watched(&source.dir, &reads)));
    }
    let (wasm, reads) = loop {
        let loaded = if has_loader { snapshot(&tool, source, &contract, &inputs)? } else { None };
        let built = loaded.map_or_else(|| full_build(&tool, source, (&contract, sdk.world), &inputs), Ok)?;
        if !inputs.follow(&built.1)? {
            break built;
        }
    };
    record::store(&cache, &list, Some(&serde_json::to_vec(&reads)?));
    Ok((
        cache.component_once(&inputs.key(&settings, &reads), || Ok(wasm))?,
        inputs.watched(&source.dir, &reads),
    ))
}

fn full_build(
    tool: &Found,
    source: &Source,
    world: (&str, &str),
    inputs: &Inputs,
) -> Result<(Vec<u8>, Reads)> {
    // Python writes bytecode files beside the sources, so componentize-py works on a copy of the project.
    let work = tempfile::tempdir().context("cannot create a temporary directory")?;
    inputs.copy_to(work.path())?;
    files::write(&work.path().join(&MANIFEST[1..]), &inputs.manifest())?;
    let describe = |output: &str| with_advice(&traceback(output), &source.dir);
    let wasm =
        componentize(tool, work.path(), &source.name, world, FULL_BUILD, inputs.packages.len(), describe)?;
    let opened =
        fs::read(work.path().join("0/_glomers_opened")).context("the build did not list its files")?;
    let paths = String::from_utf8_lossy(&opened).split('\0').map(str::to_owned).collect();
    Ok((wasm, Reads { paths, sees_names: true }))
}

/// Appends advice on installing packages to `traceback`, if it ends with an error about a missing module.
/// `dir` is the project's directory.
fn with_advice(traceback: &str, dir: &Path) -> String {
    let traceback = traceback.trim_end();
    let last = traceback.lines().last().unwrap_or_default();
    if !["ModuleNotFoundError: ", "PackageNotFoundError: "].iter().any(|name| last.contains(name)) {
        return traceback.to_owned();
    }
    let sync =
        packages::sync_advice(&[dir, project::project_of(dir)]).map(|advice| format!("\nnote: {advice}"));
    format!(
        "{traceback}\nTo use a package, list it in requirements.txt or install it in the project's .venv. It must be pure Python.{}",
        sync.unwrap_or_default()
    )
}

/// Builds the component by loading the plugin into the prebuilt interpreter. Returns `None` if the plugin
/// needs a full build with componentize-py.
fn snapshot(
    tool: &Found,
    source: &Source,
    contract: &str,
    inputs: &Inputs,
) -> Result<Option<(Vec<u8>, Reads)>> {
    let name = &source.name;
    let (outcome, reads) = interpreter::load(tool, contract, inputs, source.profile)?;
    let reason = match outcome {
        Outcome::Timeout => bail!(timeout_message(name, TOP_LEVEL_LIMIT)),
        Outcome::Snapshot(_) | Outcome::Error(_) if inputs.need_linking() => {
            "it has extension modules".to_owned()
        }
        Outcome::Snapshot(wasm) => return Ok(Some((wasm, reads))),
        Outcome::SyntaxError(message) | Outcome::Error(message) => {
            let error = show_failure(name, &with_advice(&message, &source.dir));
            if let Some(extension) = inputs.native_extension_in(&message) {
                bail!(
                    "{name} imports {}, a native extension, which cannot run in WebAssembly; use a pure Python package instead",
                    printable(&extension.to_string_lossy())
                );
            }
            return Err(error);
        }
        Outcome::Unsupported(reason) => reason,
    };
    diagnostics::note(format_args!("note: {name} needs a full build, which is slower: {reason}"));
    Ok(None)
}

/// Runs componentize-py, with `main` as the source of the main module. In `work`, the directory `0` holds the
/// project, and the directories `1` to `packages` hold third-party packages.
fn componentize(
    tool: &Found,
    work: &Path,
    name: &str,
    (contract, world): (&str, &str),
    main: &str,
    packages: usize,
    describe_failure: impl FnOnce(&str) -> String,
) -> Result<Vec<u8>> {
    files::write(&work.join("contract.wit"), contract.as_bytes())?;
    files::write(&work.join("0/_glomers_main.py"), main.as_bytes())?;
    files::write(&work.join("0/_glomers_sources.py"), SOURCES.as_bytes())?;
    // Give componentize-py an empty virtual environment. Otherwise it would use the packages of whichever
    // Python installation it finds.
    let no_packages = work.join("environment");
    fs::create_dir_all(no_packages.join("lib/site-packages"))?;
    let mut command = tool.command();
    command.current_dir(work).env("VIRTUAL_ENV", no_packages).env_remove("RUST_BACKTRACE");
    command.args(["--quiet", "--wit-path=contract.wit", "--world", world, "componentize", "_glomers_main"]);
    command.args((0..=packages).map(|index| format!("--python-path={index}"))).arg("--output=plugin.wasm");
    run_top_level(&mut command, name, TOP_LEVEL_LIMIT, describe_failure)?;
    fs::read(work.join("plugin.wasm")).context("componentize-py wrote no component")
}

/// Extracts the plugin's traceback from the output of componentize-py, and makes its paths relative to the
/// project.
fn traceback(output: &str) -> String {
    let output = output.split_once("AssertionError: ").map_or(output, |(_, rest)| rest);
    let output = output.split_once("\n\n\nCaused by:").map_or(output, |(first, _)| first);
    let is_own = |line: &&str| {
        !line.contains("/0/_glomers_main.py") && line.trim() != "from glomers.component import *"
    };
    output.trim_end().lines().filter(is_own).collect::<Vec<_>>().join("\n").replace("\"/0/", "\"")
}

fn template(place: &Place) -> Result<Vec<File>> {
    let mut files = vendored_sdk::project(place, FOR_NODES.folders)?;
    // If the enclosing workspace already contains the SDK, the plugin gets no copy that Python could import.
    // Omit the unit test in that case, because it imports the SDK.
    files.retain(|file| place.workspace.is_none() || file.path != Path::new("test_plugin.py"));
    Ok(without_caches(files))
}

fn without_caches(mut files: Vec<File>) -> Vec<File> {
    vendored_sdk::ignore(&mut files, "__pycache__/");
    files
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_traceback_omits_the_frames_of_the_tool() {
        let output = "Traceback (most recent call last):\n  File \"/x/bin/componentize-py\", line 8, in <module>\n\
            AssertionError: Traceback (most recent call last):\n  File \"/0/plugin.py\", line 1, in <module>\n\
            NameError: name 'nod' is not defined\n\n\nCaused by:\n    NameError: name 'nod' is not defined\n";
        let shown = "Traceback (most recent call last):\n  File \"plugin.py\", line 1, in <module>\n\
            NameError: name 'nod' is not defined";
        assert_eq!(traceback(output), shown);
        assert_eq!(traceback("no such world\n"), "no such world");
    }

    #[test]
    fn an_older_sdk_gets_the_world_that_it_exports() {
        let path = Path::new(SDK_DIR).join(ENTRY_FILE);
        let project = [(path, b"class Expiry(exports.Expiry):\n".to_vec())].into();
        let inputs = Inputs { project, ..Inputs::default() };
        assert!(contract(&inputs).ends_with("world whole { include plugin; include expirable; }\n"));
    }

    #[test]
    fn every_part_of_a_key_counts() {
        let keys = [&[&b"ab"[..], b"c"][..], &[b"a", b"bc"], &[b"abc"], &[b"ab", b"d"]];
        let keys = keys.map(|parts| PYTHON.cache_key(parts.iter().copied()));
        let distinct: std::collections::HashSet<_> = keys.iter().collect();
        assert_eq!(distinct.len(), keys.len());
    }
}
