//! `host toolchains`: lists or installs the tools that each language and real clusters need.

use std::process::ExitCode;

use anyhow::{Context, Result};
use clap::Args;
use clap::builder::PossibleValuesParser;
use glomers_protocol::HOST;
use glomers_toolchains::{Found, LANGUAGES, Language, Tool, nats};

use super::terminal::{Table, print_table, with_spinner};

/// Tools that are installed together: a language's toolchain, or the NATS server.
struct Kit {
    name: &'static str,
    title: &'static str,
    tools: Vec<&'static Tool>,
}

fn kits() -> Vec<Kit> {
    let of_language = |language: &&Language| {
        let Language { name, title, tools, .. } = **language;
        Kit { name, title, tools: tools.to_vec() }
    };
    let server = Kit { name: nats::NAME, title: nats::TITLE, tools: vec![&nats::SERVER] };
    LANGUAGES.iter().map(of_language).chain([server]).collect()
}

/// List or install the tools that each language needs
///
/// Also lists nats-server, which real clusters need. Tools are looked up in the toolchain directory and then
/// in PATH. That directory is $GLOMERS_TOOLCHAINS, or glomers/toolchains in your data directory; --install
/// writes nowhere else.
///
/// Exits with 1 if a listed tool is missing.
#[derive(Args)]
pub(super) struct Arguments {
    /// Languages to list or install; the default is all
    #[arg(value_name = "NAME", value_parser = PossibleValuesParser::new(kits().into_iter().map(|kit| kit.name)))]
    kits: Vec<String>,

    /// Install missing tools, at their tested versions
    #[arg(long)]
    install: bool,
}

pub(super) fn run(arguments: &Arguments) -> Result<ExitCode> {
    let mut chosen = kits();
    chosen.retain(|kit| arguments.kits.is_empty() || arguments.kits.iter().any(|name| name == kit.name));
    if arguments.install {
        install(&chosen)?;
    }
    let mut table = Table::new(&["for", "tool", "tested with", "installed"]);
    let mut is_complete = true;
    for kit in chosen {
        for tool in kit.tools {
            let found = tool.find();
            is_complete &= found.is_some();
            let here = match found {
                Some(found) => found.version,
                None if tool.is_installed_here() => {
                    format!("missing; run: {HOST} toolchains --install {}", kit.name)
                }
                None => format!("missing; {}", tool.install_line()),
            };
            table.add_row([kit.title, tool.name, &tested(tool), &here]);
        }
    }
    print_table(&table)?;
    Ok(if is_complete { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn tested(tool: &Tool) -> String {
    let versions = std::iter::once(tool.version).chain(tool.also_tried.iter().copied());
    versions.collect::<Vec<_>>().join(", ")
}

/// Installs every tool that is missing or of a version that was not tested, each once.
fn install(kits: &[Kit]) -> Result<()> {
    for tool in kits.iter().flat_map(|kit| &kit.tools) {
        let is_tested = |found: Found| tool.was_tried(&found.version);
        if tool.is_installed_here() && !tool.find().is_some_and(is_tested) {
            with_spinner(&format!("installing {}", tool.name), || tool.install())
                .with_context(|| format!("cannot install {}", tool.name))?;
        }
    }
    Ok(())
}
