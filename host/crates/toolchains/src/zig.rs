//! Builds Zig plugins, without libc. The SDK's `start.zig` is the root module, and imports `plugin.zig`.

use std::fs;

use anyhow::Result;

use super::compiler::{run, unless_unchanged};
use super::component::componentize;
use super::files::File;
use super::inputs;
use super::language::{Compiled, Language, Packaging, Place, Source};
use super::tool::{Found, Registry, SDK_RISK, Tool};
use super::vendored_sdk::{self, CONVERSATION};

/// How the host detects, creates and builds Zig plugins.
pub(super) const ZIG: Language = Language {
    name: "zig",
    title: "Zig",
    markers: &["plugin.zig"],
    tools: &[&COMPILER],
    own_test: CONVERSATION,
    packaging: Packaging::Directory,
    makes_workloads: false,
    sdk_folders: FOLDERS,
    compile,
    template,
};

/// The compiler for C, C++ and Zig. It includes their standard libraries for WASI.
pub(super) const COMPILER: Tool = Tool {
    name: "zig",
    registry: Registry::PyPi,
    package: "ziglang",
    version: "0.17.1",
    also_tried: &[],
    oldest: None,
    commands: &[&["python3", "-c", RUN_PACKAGE], &["zig"]],
    version_arguments: &["version"],
};

/// Does what `python3 -m ziglang` does, but imports nothing from the working directory.
const RUN_PACKAGE: &str = "import sys; sys.path[:] = filter(None, sys.path); import runpy; runpy.run_module('ziglang', run_name='__main__')";

/// The subdirectories of `guest-sdk` that a Zig plugin needs. It does not need `abi`, which has the C
/// bindings.
const FOLDERS: &[&str] = &["zig"];

/// The compiler flags for each Zig module. `-O safe` enables runtime safety checks, which make the example
/// plugin `echo` 3 to 13% slower and 50% larger. SIMD speeds up text searches in Zig's standard library, and
/// every WebAssembly engine that runs components supports it.
const MODULE_FLAGS: &[&str] = &["-target", "wasm32-wasi", "-mcpu=lime1+simd128", "-O", "safe"];

/// The linker's flags. The stack has the same size as that of a C plugin.
const PROGRAM_FLAGS: &[&str] = &["-mexec-model=reactor", "-fno-entry", "-rdynamic", "--stack", "131072"];

/// Finds the `zig` compiler for a build in `language` (C, C++ or Zig), and warns if its version is untested.
pub(super) fn require(language: &Language) -> Result<Found> {
    let zig = language.require(&COMPILER)?;
    COMPILER.warn_of_losses(&zig.version, &[], SDK_RISK);
    Ok(zig)
}

fn compile(source: &Source) -> Result<Compiled> {
    let zig = require(&ZIG)?;
    let sdk = vendored_sdk::locate(source, FOLDERS)?;
    let scratch = source.scratch()?;
    let module = scratch.join(format!("{}.core.wasm", source.name));
    let mut build = zig.command();
    build.args(["build-exe", "--name", &source.name]).args(PROGRAM_FLAGS);
    build.arg("--cache-dir").arg(scratch.join("zig-cache"));
    let modules = [
        ("root", sdk.join("start.zig"), &["glomers", "plugin"][..]),
        ("glomers", sdk.join("glomers.zig"), &[]),
        ("plugin", source.dir.join("plugin.zig"), &["glomers"]),
    ];
    for (name, file, imports) in &modules {
        build.args(MODULE_FLAGS).args(imports.iter().flat_map(|import| ["--dep", import]));
        build.arg(format!("-M{name}={}", file.display()));
    }
    build.arg(format!("-femit-bin={}", module.display()));
    let inputs = inputs::zig::of(modules.map(|(_, file, _)| file).into());
    let known = if inputs::zig::are_complete(&inputs) { &inputs } else { &Default::default() };
    let wasm = unless_unchanged(&module, &format!("{} {build:?}", zig.version), known, || {
        run(build.current_dir(&source.dir), &source.name)?;
        Ok(fs::read(&module)?)
    })?;
    Ok((componentize(&wasm, "plugin")?, inputs))
}

fn template(place: &Place) -> Result<Vec<File>> {
    vendored_sdk::project(place, FOLDERS)
}
