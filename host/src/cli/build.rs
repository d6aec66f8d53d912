//! `host build`: compiles plugins to components, and writes them to `plugins`.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Result;
use bytesize::ByteSize;
use clap::Args;
use glomers_protocol::diagnostics::{self, Diagnostic};
use glomers_runtime::guest::draft::is_draft;
use glomers_toolchains::{Built, Missing, Profile, from_module, is_module};

use super::program;
use super::terminal::{note, note_once, print_line, with_spinner};

/// Compile plugins to WebAssembly components
///
/// Checks each component against the plugin interface and writes it to plugins/. A file in the plugin's
/// directory, such as Cargo.toml or plugin.py, selects the language. `host toolchains` lists the tools that
/// each language needs.
///
/// Without --release, a Rust or Go plugin is a draft: it builds sooner and runs slower. A Rust draft and its
/// dependencies have debug assertions and overflow checks.
#[derive(Args)]
pub(super) struct Arguments {
    /// Directories of the plugins to build, or core modules as .wasm or .wat files
    ///
    /// The default is the working directory if it is a plugin, and otherwise every plugin below it. In a
    /// Cargo workspace with crates in plugins/, the default is those crates.
    #[arg(value_name = "PATH")]
    paths: Vec<PathBuf>,

    /// Also build the workspace's plugins in other languages
    ///
    /// Languages whose tools are not installed are skipped.
    #[arg(long, conflicts_with = "paths")]
    all: bool,

    /// Build for production: fully optimized, and without Rust's debug checks
    ///
    /// Omits debug assertions and overflow checks. To omit them from every build of a crate, set `checks =
    /// false` under `[package.metadata.glomers]` in its Cargo.toml. Only Rust and Go are affected.
    #[arg(long)]
    release: bool,

    /// Build one plugin, as `host dev` does
    #[arg(long, hide = true, value_name = "PATH", conflicts_with_all = ["paths", "all", "release"])]
    draft: Option<PathBuf>,
}

pub(super) fn run(arguments: &Arguments) -> Result<ExitCode> {
    // Plugins that share a tool would repeat the warning about it.
    let without_repetitions = |diagnostic: Diagnostic<'_>| match diagnostic {
        Diagnostic::Note(text) => note_once(text.to_owned()),
        _ => diagnostics::emit(diagnostic),
    };
    diagnostics::redirect(without_repetitions, || build(arguments))
}

fn build(arguments: &Arguments) -> Result<ExitCode> {
    let here = Path::new(".");
    let profile = if arguments.release { Profile::Release } else { Profile::Test };
    if let Some(path) = &arguments.draft {
        report(glomers_toolchains::one_with(path, None, profile)?)?;
    } else if !arguments.paths.is_empty() {
        arguments.paths.iter().try_for_each(|path| build_at(path, profile))?;
    } else if let plugins @ [_, ..] = &plugins_of_repository(here)[..] {
        return build_each(plugins, profile, arguments.all).map(|()| ExitCode::SUCCESS);
    } else if glomers_toolchains::is_plugin(here) && !arguments.all && !glomers_toolchains::has_others(here) {
        build_at(here, profile)?;
    } else {
        program::refuse_as_plugin(here)?;
        let built =
            with_spinner("building the plugins", || glomers_toolchains::workspace_with(here, profile))?;
        built.into_iter().try_for_each(report)?;
    }
    if arguments.all {
        let others = glomers_toolchains::other_languages(here)?.into_iter().map(|(dir, _)| dir);
        build_each(&others.collect::<Vec<_>>(), profile, true)?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Builds the plugin at `path`, or else the plugins below it.
fn build_at(path: &Path, profile: Profile) -> Result<()> {
    match &glomers_grading::plugins_below(path)[..] {
        [] => report(build_plugin(path, profile)?),
        plugins => plugins.iter().try_for_each(|plugin| report(build_plugin(plugin, profile)?)),
    }
}

fn build_plugin(dir: &Path, profile: Profile) -> Result<Built> {
    if is_module(dir) {
        return from_module(dir, &std::path::absolute("plugins")?);
    }
    if !glomers_toolchains::is_project(dir) {
        program::refuse_as_plugin(dir)?;
    }
    with_spinner(&format!("building {}", dir.display()), || glomers_toolchains::one_with(dir, None, profile))
}

/// The plugins below `dir`, unless Cargo builds them together, as the crates in a workspace's `plugins`.
fn plugins_of_repository(dir: &Path) -> Vec<PathBuf> {
    let is_workspace =
        |root: &Path| root.join("Cargo.toml").is_file() && glomers_toolchains::has_others(root);
    let is_in_workspace = std::path::absolute(dir).is_ok_and(|dir| dir.ancestors().any(is_workspace));
    if is_in_workspace { Vec::new() } else { glomers_grading::plugins_below(dir) }
}

/// With `may_skip`, a plugin whose toolchain is not installed is no error.
fn build_each(plugins: &[PathBuf], profile: Profile, may_skip: bool) -> Result<()> {
    for dir in plugins.iter().map(|dir| glomers_toolchains::from_here(dir)) {
        match build_plugin(Path::new(&dir), profile) {
            Ok(built) => report(built)?,
            Err(error) if may_skip && error.is::<Missing>() => note(format_args!("skipped {dir}: {error:#}")),
            Err(error) => return Err(error.context(dir)),
        }
    }
    Ok(())
}

fn report(Built { wasm, bytes, is_new, .. }: Built) -> Result<()> {
    let state = if is_new { "" } else { ", unchanged" };
    let contents = std::fs::read(&wasm).unwrap_or_default();
    let draft = if is_draft(&contents) { ", draft" } else { "" };
    let checks = if glomers_toolchains::has_checks(&contents) { ", with debug checks" } else { "" };
    print_line(&format!(
        "{} ({}{draft}{checks}{state})",
        glomers_toolchains::from_here(&wasm),
        ByteSize(bytes)
    ))
}
