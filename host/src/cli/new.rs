//! `host new`: a plugin to start from.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, Result};
use clap::Args;
use clap::builder::PossibleValuesParser;

use super::terminal::{note, say};
use crate::protocol::{HOST, with_command_name};
use crate::toolchains::{LANGUAGES, Language, project};
use crate::trial::spec::shell::quoted_path;

/// Create a plugin or a workload from a template
///
/// The new directory builds as it is. It has a handler to fill in, a README and a test. Existing files are never overwritten.
#[derive(Args)]
pub(super) struct Arguments {
    /// Name of the plugin, or a path that ends with it
    ///
    /// A name consists of lower-case letters, digits and hyphens, and starts with a letter.
    #[arg(value_name = "NAME")]
    path: PathBuf,

    /// Language of the template
    #[arg(long, value_name = "LANG", default_value = "rust", value_parser = languages())]
    lang: String,

    /// Create a workload instead of a node
    ///
    /// A workload generates client operations and checks their results. Run it with `host test -w NAME`. Templates exist for Rust
    /// and Python.
    #[arg(long)]
    workload: bool,
}

/// Only names of languages.
pub(super) fn languages() -> PossibleValuesParser {
    PossibleValuesParser::new(LANGUAGES.iter().map(|language| language.name))
}

pub(super) fn run(arguments: &Arguments) -> Result<ExitCode> {
    let language = match arguments.workload {
        true => Language::for_workloads(&arguments.lang)?,
        false => Language::named(&arguments.lang).context("clap knows the languages")?,
    };
    let dir = project::create(&arguments.path, language)?;
    let kind = if arguments.workload { "workload" } else { "plugin" };
    say(&format!("{}: created a {} {kind}", dir.display(), language.title))?;
    let own_test = with_command_name(language.own_test).replace("{{name}}", &name(&dir));
    say(&format!("Next: cd {}; {HOST} build .; {own_test}", quoted_path(&dir)))?;
    if !arguments.workload {
        say(&format!("To rebuild and test on every save: {HOST} dev"))?;
    }
    // Said now rather than when the build fails. The project is made all the same.
    for tool in language.tools {
        if let Err(missing) = language.require(tool) {
            note(format_args!("{missing}"));
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn name(dir: &Path) -> String {
    dir.file_name().unwrap_or_default().to_string_lossy().into_owned()
}
