//! Builds Go plugins. The standard Go compiler produces a WebAssembly library for WASI preview 1, and the
//! host converts that library to a WebAssembly component.

mod links;
mod missing_files;
mod settings;
mod timers;
mod variables;

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;
use glomers_go_optimizer::KNOWN_VERSIONS as OPTIMIZED_GO_VERSIONS;
use glomers_protocol::diagnostics;

use super::compiler::run_for_module;
use super::files::{File, update};
use super::language::{Compiled, Language, Packaging, Place, Source};
use super::program::go::node_source::SDK;
use super::project::sdk_of;
use super::subprocess::run;
use super::tool::{Found, Registry, SDK_RISK, Tool, numbers_of};
use super::vendored_sdk::{self, CONVERSATION};
use super::{from_here, inputs, integrity};

/// How the host detects, creates and builds Go plugins.
pub(super) const GO: Language = Language {
    name: "go",
    title: "Go",
    markers: &["go.mod"],
    tools: &[&COMPILER],
    own_test: CONVERSATION,
    packaging: Packaging::Directory,
    makes_workloads: false,
    sdk_folders: FOLDERS,
    compile,
    template,
};

/// The Go compiler. The plugin SDK needs the scheduler metrics that were added in Go 1.26. With Go 1.27 or
/// later, `encoding/json` is twice as fast.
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

/// The directory of `guest-sdk` that holds the Go SDK, which is a separate Go module.
const FOLDERS: &[&str] = &["go"];

/// The arguments of the `go` command that builds a plugin. They make the output independent of the plugin's
/// directory, and keep function names for backtraces.
pub(super) const BUILD: [&str; 5] =
    ["build", "-buildmode=c-shared", "-trimpath", "-buildvcs=false", "-ldflags=-w -checklinkname=0"];

/// The Go compiler, set up for the plugin in one directory.
pub(super) struct Compiler {
    go: Found,
    directory: PathBuf,
    /// The path of the `go.work` file that the build uses, or `None` to build with `GOWORK=off`.
    workspace: Option<PathBuf>,
    /// Extra environment variables for `go`. The host patches the Go runtime with `-overlay`, which Go
    /// forbids for files in its module cache. If Go is installed there, `GOROOT` is set to a symbolic link to
    /// the installation.
    variables: Vec<(&'static str, OsString)>,
    /// The Go build tags. They enable SDK code that depends on private Go runtime functions or on the host's
    /// patch to the Go runtime.
    tags: Vec<&'static str>,
}

impl Compiler {
    /// Sets up the Go compiler for the plugin in `directory`. The build uses the `go.work` file that Go
    /// itself would choose. That file is ignored if the plugin's imports fail to resolve with it but resolve
    /// without it.
    pub fn for_plugin(directory: &Path) -> Result<Compiler> {
        let go = GO.require(&COMPILER)?;
        let mut compiler = Compiler {
            tags: Vec::from_iter(links::VERSIONS.contains(&minor_version(&go.version)).then_some(links::TAG)),
            go,
            directory: directory.to_owned(),
            workspace: None,
            variables: Vec::new(),
        };
        let chosen = std::env::var_os("GOWORK").filter(|value| !value.is_empty() && value != "auto");
        let nearest = || directory.ancestors().map(|above| above.join("go.work")).find(|file| file.is_file());
        let workspace = chosen.map(PathBuf::from).or_else(nearest).filter(|file| file != Path::new("off"));
        let Some(workspace) = workspace else { return Ok(compiler) };
        let list =
            |workspace: &OsStr| run(compiler.command().env("GOWORK", workspace).args(["list", "-deps", "."]));
        match list(workspace.as_os_str())? {
            Err(reason) if list("off".as_ref())?.is_ok() => {
                let reason = reason.lines().next().unwrap_or_default();
                diagnostics::note(format_args!(
                    "note: the build ignores {}: {reason}",
                    from_here(&workspace)
                ));
            }
            _ => compiler.workspace = Some(workspace),
        }
        Ok(compiler)
    }

    /// Writes generated Go files into the directory `scratch`. The files patch the Go runtime's timers and
    /// give the SDK access to the plugin's global variables. Returns the path of the JSON file that every
    /// build must pass to `go` with `-overlay`.
    pub fn write_overlay(&mut self, scratch: &Path) -> Result<PathBuf> {
        let patches = [self.patch_timers(scratch)?, self.patch_files(scratch)?];
        let files = patches.into_iter().flatten().chain(variables::files(&self.directory));
        let mut overlay = serde_json::json!({"Replace": {}});
        for (number, (path, text)) in files.enumerate() {
            // The file name does not end in `.go`, so that the user's `go vet ./...` ignores the file.
            let copy = scratch.join(format!("{number}.go.generated"));
            update(&copy, text.as_bytes())?;
            overlay["Replace"][&*path.to_string_lossy()] = serde_json::to_value(copy)?;
        }
        let index = scratch.join("generated.json");
        update(&index, overlay.to_string().as_bytes())?;
        Ok(index)
    }

    /// Warns about the plugin features and optimizations that are unavailable with the installed Go version.
    /// Call `write_overlay` first, because it determines whether the Go runtime's timers can be patched.
    fn warn_of_losses(&self) {
        let minor = minor_version(&self.go.version);
        let parts = [
            (self.tags.contains(&links::TAG), links::LOSS),
            (self.tags.contains(&timers::TAG), timers::LOSS),
            (OPTIMIZED_GO_VERSIONS.contains(&minor), "the host optimizes the plugin less, so it runs slower"),
        ];
        let losses = Vec::from_iter(parts.into_iter().filter(|(fits, _)| !fits).map(|(_, loss)| loss));
        COMPILER.warn_of_losses(&self.go.version, &losses, SDK_RISK);
    }

    /// A command that runs `go` with the plugin's settings.
    pub fn command(&self) -> Command {
        let mut command = self.go.command();
        command.current_dir(&self.directory).env("PWD", &self.directory);
        command.envs(settings::stored());
        // `GOENV=off` disables the user's Go configuration file, which is meant for native programs.
        // `GOTOOLCHAIN=local` below stops Go from downloading a newer toolchain.
        command.envs([("GOOS", "wasip1"), ("GOARCH", "wasm"), ("GOENV", "off")]);
        let flags = settings::flags();
        let tags = Vec::from_iter(self.tags.iter().copied().chain(tags_in(&flags)));
        command.env("GOFLAGS", format!("-tags={}", tags.join(",")));
        command.envs([("GOTOOLCHAIN", "local"), ("GOEXPERIMENT", "")]);
        command.env("GOWORK", self.workspace.as_deref().unwrap_or(Path::new("off")));
        command.envs(self.variables.iter().cloned());
        command
    }
}

/// The build tags in a value of `GOFLAGS`.
pub(super) fn tags_in(flags: &str) -> impl Iterator<Item = &str> {
    let list =
        flags.split_whitespace().rev().find_map(|flag| flag.trim_start_matches('-').strip_prefix("tags="));
    list.unwrap_or_default().split(',').filter(|tag| !tag.is_empty())
}

/// The second number of a version such as `1.26.3`.
pub(super) fn minor_version(version: &str) -> u32 {
    numbers_of(version).get(1).copied().unwrap_or_default()
}

/// The copy of the SDK that the plugin in `directory` is compiled with.
fn sdk_in_use(directory: &Path) -> Option<PathBuf> {
    let mut vendored = directory.ancestors().map(|above| above.join("vendor").join(SDK));
    vendored.find(|copy| copy.is_dir()).or_else(|| sdk_of(directory, &GO))
}

fn compile(source: &Source) -> Result<Compiled> {
    let mut go = Compiler::for_plugin(&source.dir)?;
    let overlay = go.write_overlay(&source.scratch()?)?;
    go.warn_of_losses();
    let module = source.scratch()?.join(format!("{}.core.wasm", source.name));
    let mut component =
        integrity::guard(&module.with_extension("sum"), std::slice::from_ref(&module), || {
            let mut command = go.command();
            command.args(BUILD).arg("-overlay").arg(&overlay);
            run_for_module(command.arg("-o").arg(&module).arg("."), source, &module)
        })?;
    let mut inputs = inputs::go::of(go.command().arg("list"), &[".".into()])?;
    inputs.files().for_each(warn_of_differences);
    let workspaces = source.dir.ancestors().map(|above| above.join("go.work"));
    workspaces.chain(go.workspace).for_each(|file| inputs.add(&file));
    source.profile.mark(&mut component);
    Ok((component, inputs))
}

/// Warns about code in a Go source file that works in a native program but silently behaves differently in a
/// plugin, such as a call to `os.Getpid`.
fn warn_of_differences(file: &Path) {
    if file.extension().is_none_or(|extension| extension != "go") {
        return;
    }
    let text = std::fs::read_to_string(file).unwrap_or_default();
    if text.lines().any(|line| line == "package glomers") {
        return;
    }
    let is_vendored = file.iter().any(|part| part == "vendor");
    for (number, line) in (1..).zip(text.lines()) {
        let code = line.split("//").next().unwrap_or_default();
        let warn =
            |text: &str| diagnostics::note(format_args!("warning: {}:{number}: {text}", from_here(file)));
        if compares_timeout(code) {
            warn("the error of a call never equals context.DeadlineExceeded; use errors.Is");
        }
        if code.contains("os.Getpid()") && !is_vendored {
            warn("os.Getpid returns the same number on every node; use the node's ID or a random number");
        }
    }
}

/// Whether a line of Go compares an error directly with `context.DeadlineExceeded`. Such a comparison never
/// matches in a plugin, because the Go SDK reports an RPC timeout as an `*RPCError`. Maelstrom's Go library
/// differs in this, but existing plugins may rely on the SDK's error type.
fn compares_timeout(code: &str) -> bool {
    code.split_once("context.DeadlineExceeded").is_some_and(|(before, _)| {
        let operand =
            ["==", "!=", "case"].iter().find_map(|operator| before.trim_end().strip_suffix(operator));
        operand.is_some_and(|operand| !operand.trim_end().ends_with(".Err()"))
    })
}

fn template(place: &Place) -> Result<Vec<File>> {
    vendored_sdk::project(place, FOLDERS)
}
