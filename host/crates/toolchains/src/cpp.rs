//! Builds C++ plugins with `zig c++` and nlohmann::json. Exceptions are disabled, because WASI's C++ library
//! lacks them.

mod objects;
mod preamble;

use std::path::PathBuf;

use anyhow::{Result, ensure};

use self::objects::Compiler;
use super::compiler::run_for_module;
use super::files::File;
use super::inputs::dep_info;
use super::language::{Compiled, Language, Packaging, Place, Source};
use super::tool::{Found, Registry, SDK_RISK, Tool};
use super::vendored_sdk::{self, CONVERSATION};
use super::{c, subprocess, zig};

/// How the host detects, creates and builds C++ plugins.
pub(super) const CPP: Language = Language {
    name: "cpp",
    title: "C++",
    markers: &["plugin.cpp"],
    tools: &[&zig::COMPILER, &NLOHMANN_JSON],
    own_test: CONVERSATION,
    packaging: Packaging::Directory,
    makes_workloads: false,
    sdk_folders: FOLDERS,
    compile,
    template,
};

/// The JSON library. Its headers are too large to vendor, so they come from a Python package.
const NLOHMANN_JSON: Tool = Tool {
    name: "nlohmann-json",
    registry: Registry::PyPi,
    package: "nlohmann-json",
    version: "3.12.0",
    also_tried: &[],
    oldest: None,
    commands: &[&["python3", "-c", "import sys; sys.path[:] = filter(None, sys.path); exec(sys.argv[1])"]],
    version_arguments: &["from importlib.metadata import version; print(version('nlohmann-json'))"],
};

const COMPILE_FLAGS: &[&str] = &["-std=c++20", "-fno-exceptions", "-O2", "-UNDEBUG", "-Wall", "-Wextra"];

fn compile(source: &Source) -> Result<Compiled> {
    let zig = zig::require(&CPP)?;
    let json = CPP.require(&NLOHMANN_JSON)?;
    NLOHMANN_JSON.warn_of_losses(&json.version, &[], SDK_RISK);
    let sdk = vendored_sdk::locate(source, FOLDERS)?;
    let module = source.scratch()?.join(format!("{}.core.wasm", source.name));
    let mut preprocessor = zig.command();
    preprocessor.args(["c++", "--target=wasm32-wasi", "-nostdinc++"]).args(COMPILE_FLAGS);
    let (inputs, cache_flag) = dep_info::of_clang(&mut preprocessor, source, &sdk, "cpp")?;
    let objects = Compiler::new(&zig, &json_headers(&json)?, &json.version, &sdk, &cache_flag)?
        .objects(source, &sdk)?;
    let mut linker = zig.command();
    // Pass the compile flags to the linker too, because zig uses them to choose which build of the standard
    // libraries to link.
    linker.args(["c++", "--target=wasm32-wasi"]).args(COMPILE_FLAGS).args(c::TRAP_FLAGS).args(c::LINK_FLAGS);
    Ok((run_for_module(linker.args(objects).arg("-o").arg(&module), source, &module)?, inputs))
}

/// The directories of `guest-sdk` that make up the C++ SDK: `abi` has the C bindings of the WIT interface,
/// and `cpp` has the library that uses them.
const FOLDERS: &[&str] = &["abi", "cpp"];

/// The include directory of the nlohmann-json package.
fn json_headers(package: &Found) -> Result<PathBuf> {
    let script = "from importlib.util import find_spec; print(find_spec('nlohmann_json').origin)";
    let module = subprocess::run(package.command().arg(script))?.unwrap_or_default();
    let dir = PathBuf::from(module).with_file_name("include");
    ensure!(
        dir.join("nlohmann/json.hpp").is_file(),
        "the Python package nlohmann-json lacks nlohmann/json.hpp; reinstall it"
    );
    Ok(dir)
}

fn template(place: &Place) -> Result<Vec<File>> {
    vendored_sdk::project(place, FOLDERS)
}
