//! `host completions`: generates a shell completion script.

use std::process::ExitCode;

use anyhow::Result;
use clap::builder::PossibleValuesParser;
use clap::{Args, Command};
use clap_complete::aot::{Shell, generate};
use glomers_checker::checker::cycles::model::Model;
use glomers_protocol::HOST;
use glomers_simulator::nemesis::Fault;
use glomers_simulator::workload::RegisterLevel;

use super::terminal::print_verbatim;
use super::{command_name, plugin};

/// Print a shell completion script
///
/// The script completes commands, flags and their values. The Bash script also completes the names of the
/// plugins that existed when it was generated.
#[derive(Args)]
pub(super) struct Arguments {
    /// Shell to generate the script for
    #[arg(value_name = "SHELL")]
    shell: Shell,
}

pub(super) fn run(arguments: &Arguments) -> Result<ExitCode> {
    let mut script = Vec::new();
    let mut command = with_names(command_name::command(), arguments.shell);
    generate(arguments.shell, &mut command, HOST.as_str(), &mut script);
    let mut script = String::from_utf8(script)?;
    if arguments.shell == Shell::Bash {
        // In a comma-separated list, complete only the item after the last comma.
        script = script
            .replace("compgen -W", r#"compgen -P "${cur%"${cur##*,}"}" -W"#)
            .replace(r#"-- "${cur}""#, r#"-- "${cur##*,}""#);
    }
    print_verbatim(script.trim_end())?;
    Ok(ExitCode::SUCCESS)
}

/// Adds completion candidates for flags whose values clap cannot enumerate, because they accept lists or
/// paths.
fn with_names(command: Command, shell: Shell) -> Command {
    let named = command.mut_args(|arg| {
        let names: Vec<&'static str> = match arg.get_id().as_str() {
            "nemesis" => Fault::names(),
            "consistency_models" => {
                Model::ALL.iter().map(|model| model.name()).chain([RegisterLevel::DURABLE_WRITES]).collect()
            }
            // Offer plugin names only in Bash, because other shells would stop completing file names.
            "plugin" if shell == Shell::Bash => {
                plugin::known().into_iter().map(|name| &*name.leak()).collect()
            }
            _ => return arg,
        };
        arg.value_parser(PossibleValuesParser::new(names))
    });
    named.mut_subcommands(|command| with_names(command, shell))
}
