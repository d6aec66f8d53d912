//! `host new`: a plugin to start from.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, Result};
use clap::Args;
use clap::builder::PossibleValuesParser;

use super::terminal::{note, say};
use crate::toolchains::{LANGUAGES, Language, project};
use crate::trial::spec::shell::quoted_path;

/// Create a plugin or a workload from a template.
///
/// The new directory builds as it is, and contains a handler to fill in, a README and a test.
#[derive(Args)]
pub(super) struct Arguments {
    /// The plugin's name, or a path that ends with it. Nothing that exists is overwritten.
    #[arg(value_name = "NAME")]
    path: PathBuf,

    /// The language to write it in.
    #[arg(long, value_name = "LANG", default_value = "rust", value_parser = languages())]
    lang: String,

    /// Make a workload: what clients ask of nodes, and what must come of it. `host test -w NAME` runs it.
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
    say(&format!("{}: {}", dir.display(), language.title))?;
    let own_test = language.own_test.replace("{{name}}", &name(&dir));
    say(&format!("Next: cd {}; host build .; {own_test}", quoted_path(&dir)))?;
    if !arguments.workload {
        say("While you write: host dev")?;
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
