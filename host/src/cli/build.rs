//! `host build`: plugins to components in place.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Result;
use bytesize::ByteSize;
use clap::Args;

use super::program;
use super::terminal::{note, say, while_saying};
use crate::toolchains::{self, Built, Missing};

/// Compile plugins to components, check them and put them in plugins/.
///
/// A plugin's language is known by a file in its directory, such as Cargo.toml. `host toolchains` shows what each language
/// needs.
#[derive(Args)]
pub(super) struct Arguments {
    /// Directories of plugins. Without any: the working directory if it is one, or else every plugin crate of the workspace.
    #[arg(value_name = "PATH")]
    paths: Vec<PathBuf>,

    /// Build the plugins in other languages too, as far as their tools are installed.
    #[arg(long, conflicts_with = "paths")]
    all: bool,

    /// Build one plugin soon rather than well. For `host dev`, which does so after each change.
    #[arg(long, hide = true, value_name = "PATH", conflicts_with_all = ["paths", "all"])]
    draft: Option<PathBuf>,
}

pub(super) fn run(arguments: &Arguments) -> Result<ExitCode> {
    let here = Path::new(".");
    if let Some(path) = &arguments.draft {
        report(toolchains::draft(path)?)?;
    } else if !arguments.paths.is_empty() {
        arguments.paths.iter().try_for_each(|path| one(path).and_then(report))?;
    } else if let Err(error) = program::refuse_as_plugin(here) {
        return Err(error);
    } else if toolchains::is_plugin(here) && !arguments.all && !toolchains::has_others(here) {
        report(one(here)?)?;
    } else {
        toolchains::workspace(here)?.into_iter().try_for_each(report)?;
    }
    if arguments.all {
        build_other_languages(here)?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Builds one plugin. Cargo says by itself how far it is.
fn one(dir: &Path) -> Result<Built> {
    program::refuse_as_plugin(dir)?;
    let build = || toolchains::one(dir, None);
    match dir.join("Cargo.toml").is_file() {
        true => build(),
        false => while_saying(&format!("building {}", dir.display()), build),
    }
}

/// A language that is not installed is skipped; a plugin that does not compile is an error.
fn build_other_languages(here: &Path) -> Result<()> {
    for (dir, language) in toolchains::other_languages(here)? {
        match one(&dir) {
            Ok(built) => report(built)?,
            Err(error) if error.is::<Missing>() => {
                note(format_args!("{} is skipped: {error:#}", dir.display()));
            }
            Err(error) => return Err(error.context(format!("{} ({})", dir.display(), language.title))),
        }
    }
    Ok(())
}

fn report(Built { wasm, bytes, is_new, .. }: Built) -> Result<()> {
    let state = if is_new { "" } else { ", unchanged" };
    let here = std::env::current_dir().unwrap_or_default();
    let place = wasm.strip_prefix(&here).unwrap_or(&wasm);
    say(&format!("{} ({}{state})", place.display(), ByteSize(bytes)))
}
