//! C++: as C, with nlohmann::json from the package registry, and without exceptions, which WASI's C++ library does not
//! have.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};

use super::compiler::run_for_module;
use super::files::{File, with_extension};
use super::inputs::dep_info;
use super::language::{Language, Packaging, Place, Source};
use super::tool::{Registry, Tool};
use super::vendored_sdk::{self, CONVERSATION};
use super::{c, zig};

/// C++, as the rest of the host knows it.
pub(super) const CPP: Language = Language {
    name: "cpp",
    title: "C++",
    markers: &["plugin.cpp"],
    tools: &[&zig::COMPILER, &NLOHMANN_JSON],
    own_test: CONVERSATION,
    packaging: Packaging::Directory,
    makes_workloads: false,
    compile,
    template,
};

/// Headers in a Python package: too large to vendor, and what C++ programmers know.
const NLOHMANN_JSON: Tool = Tool {
    name: "nlohmann-json",
    registry: Registry::PyPi,
    package: "nlohmann-json",
    version: "3.12.0",
    also_tried: &[],
    oldest: None,
    commands: &[&["python3"]],
    version_arguments: &["-c", "from importlib.metadata import version; print(version('nlohmann-json'))"],
};

const COMPILE_FLAGS: &[&str] = &["-std=c++20", "-fno-exceptions", "-O2", "-UNDEBUG", "-Wall", "-Wextra"];

fn compile(source: &Source) -> Result<Vec<u8>> {
    let zig = CPP.require(&zig::COMPILER)?;
    let json = json_headers()?;
    let sdk = vendored_sdk::locate(source, FOLDERS)?;
    let module = source.scratch()?.join(format!("{}.core.wasm", source.name));
    // Reading the headers of nlohmann::json takes most of the time, so the SDK does it once for all its files.
    let whole_sdk = source.scratch()?.join("sdk.cpp");
    let parts = with_extension(&sdk, "cpp")?;
    let text: String = parts.iter().map(|part| format!("#include \"{}\"\n", part.display())).collect();
    fs::write(&whole_sdk, text).with_context(|| format!("cannot write {}", whole_sdk.display()))?;
    let mut cxx = zig.command();
    cxx.args(["c++", "--target=wasm32-wasi"]).args(COMPILE_FLAGS).args(c::TRAP_FLAGS).args(c::LINK_FLAGS);
    cxx.arg("-I").arg(&sdk).arg("-isystem").arg(json);
    cxx.arg(c::relative_places(source));
    cxx.args(with_extension(&source.dir, "cpp")?).arg(&whole_sdk);
    // What is C and C++ alike.
    cxx.args(["-x", "c++"]).args(with_extension(&sdk, "c")?);
    let component = run_for_module(cxx.arg("-o").arg(&module), source, &module)?;
    let mut preprocessor = zig.command();
    preprocessor.args(["c++", "--target=wasm32-wasi"]).args(COMPILE_FLAGS);
    source.record(dep_info::of_clang(&mut preprocessor, &source.dir, &sdk, "cpp"));
    Ok(component)
}

/// The contract as C sees it, and the SDK that stands on it.
const FOLDERS: &[&str] = &["abi", "cpp"];

/// Where the package keeps its headers.
fn json_headers() -> Result<PathBuf> {
    let mut python = CPP.require(&NLOHMANN_JSON)?.command();
    let where_is_it = "import nlohmann_json, os; print(os.path.join(nlohmann_json.__path__[0], 'include'))";
    let output = python.args(["-c", where_is_it]).output().context("cannot run python3")?;
    let dir = PathBuf::from(String::from_utf8_lossy(&output.stdout).trim());
    ensure!(
        dir.join("nlohmann/json.hpp").is_file(),
        "the Python package nlohmann-json lacks nlohmann/json.hpp; reinstall it"
    );
    Ok(dir)
}

fn template(place: &Place) -> Result<Vec<File>> {
    vendored_sdk::project(place, FOLDERS)
}
