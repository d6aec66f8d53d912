//! Go: compiled by the ordinary Go compiler for WASI preview 1 as a library, which other toolchains call a reactor, and
//! made a component.

use std::process::Command;

use anyhow::Result;

use super::compiler::run_for_module;
use super::files::File;
use super::language::{Language, Packaging, Place, Source};
use super::tool::{Found, Registry, Tool};
use super::vendored_sdk::{self, CONVERSATION};
use super::{inputs, integrity};

/// Go, as the rest of the host knows it.
pub(super) const GO: Language = Language {
    name: "go",
    title: "Go",
    markers: &["go.mod"],
    tools: &[&COMPILER],
    own_test: CONVERSATION,
    packaging: Packaging::Directory,
    makes_workloads: false,
    compile,
    template,
};

/// The SDK needs what the scheduler tells of itself since 1.26. Since 1.27 `encoding/json` takes half the time.
pub(super) const COMPILER: Tool = Tool {
    name: "go",
    registry: Registry::Own("see https://go.dev/dl"),
    package: "go",
    version: "1.26.3",
    also_tried: &["1.27.3", "1.27.0", "1.26.6", "1.26.0"],
    oldest: Some("1.26"),
    commands: &[&["go"]],
    version_arguments: &["version"],
};

/// The SDK, a Go module of its own.
const FOLDERS: &[&str] = &["go"];

/// The same sources give the same bytes, wherever they lie. Names of functions are kept for backtraces.
pub(super) const BUILD: [&str; 5] =
    ["build", "-buildmode=c-shared", "-trimpath", "-buildvcs=false", "-ldflags=-w"];

/// A call of `go` for plugins.
pub(super) fn command(go: &Found) -> Command {
    let mut command = go.command();
    // Settings that the user has for other programs do not count, and no newer toolchain is fetched.
    command.envs([("GOOS", "wasip1"), ("GOARCH", "wasm"), ("GOENV", "off"), ("GOFLAGS", "")]);
    command.envs([("GOTOOLCHAIN", "local"), ("GOWORK", "off"), ("GOEXPERIMENT", "")]);
    command
}

fn compile(source: &Source) -> Result<Vec<u8>> {
    let go = GO.require(&COMPILER)?;
    let module = source.scratch()?.join(format!("{}.core.wasm", source.name));
    let component = integrity::guard(&module.with_extension("sum"), std::slice::from_ref(&module), || {
        run_for_module(command(&go).args(BUILD).arg("-o").arg(&module).arg("."), source, &module)
    })?;
    source.record(inputs::go::of(command(&go).current_dir(&source.dir), &[".".into()]));
    Ok(component)
}

fn template(place: &Place) -> Result<Vec<File>> {
    vendored_sdk::project(place, FOLDERS)
}
