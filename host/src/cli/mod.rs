//! The command line: parses the arguments and runs a subcommand. Each subcommand has its own module.

mod advice;
mod browse;
mod build;
mod build_log;
mod bundled;
#[cfg_attr(not(unix), path = "elsewhere/command.rs")]
mod call;
mod challenges;
mod check;
#[cfg_attr(not(unix), path = "elsewhere/command.rs")]
mod cluster;
mod code_coverage;
mod command_line;
mod command_name;
mod completions;
mod converse;
mod debug;
mod default_language;
mod demo;
mod dev;
mod divergence;
mod doctor;
mod help;
mod host_test;
mod hunt;
mod inspect;
mod junit;
mod limit;
mod man;
#[cfg(target_os = "linux")]
mod memory;
#[cfg(unix)]
mod nats;
mod new;
#[cfg_attr(not(unix), path = "elsewhere/node.rs")]
mod node;
mod output_file;
mod plugin;
mod program;
mod project_test;
mod report;
mod runs;
#[cfg_attr(not(unix), path = "elsewhere/command.rs")]
mod serve;
mod shell;
mod shrink;
mod status;
mod terminal;
mod tested;
mod toolchains;
mod why;
mod workload;

use std::process::ExitCode;

use clap::error::ErrorKind;
use clap::{Parser, Subcommand};
use glomers_campaign::trial::spec::units;

/// Glomers runs one node of a distributed system.
///
/// The host owns I/O, timers and RPC. A sandboxed WebAssembly plugin holds the algorithm, and you can replace
/// it while the node serves. The same plugin, or an ordinary Maelstrom program, also runs in a deterministic
/// simulator, which injects faults and checks the history for consistency violations.
///
/// Without a command, runs one node on standard input and output, as Maelstrom expects, until the input ends
/// or a signal arrives.
#[derive(Parser)]
#[command(version, args_conflicts_with_subcommands = true, arg_required_else_help = true)]
#[command(long_version = bundled_plugins::LONG_VERSION, subcommand_precedence_over_arg = true)]
#[command(mut_arg("plugin", |plugin| plugin.required(false).required_unless_present("program")))]
struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,

    #[command(flatten)]
    node: node::Running,

    #[command(flatten)]
    stdio: node::Stdio,
}

#[derive(Subcommand)]
enum Command {
    Build(build::Arguments),
    Call(call::Arguments),
    Challenges(challenges::Arguments),
    Check(check::Arguments),
    Cluster(cluster::Arguments),
    Completions(completions::Arguments),
    Converse(converse::Arguments),
    Debug(debug::Arguments),
    Dev(dev::Arguments),
    Doctor(doctor::Arguments),
    Hunt(Box<hunt::Arguments>),
    Inspect(inspect::Arguments),
    Man(man::Arguments),
    New(new::Arguments),
    Report(report::Arguments),
    Runs(runs::Arguments),
    Serve(Box<serve::Arguments>),
    Shell(Box<shell::Arguments>),
    Shrink(shrink::Arguments),
    Test(Box<host_test::Arguments>),
    Toolchains(toolchains::Arguments),
    Why(why::Arguments),
}

/// Parses the command line, runs the command, and reports an error in one line.
pub fn main() -> ExitCode {
    #[cfg(unix)]
    node::handle_signals();
    glomers_protocol::HOST.set(&std::env::args_os().next().unwrap_or_default());
    #[cfg(target_os = "linux")]
    memory::prepare();
    terminal::init();
    if let Some(instead) = command_line::own_words().first().and_then(|word| command_line::equivalent(word)) {
        terminal::note(instead);
        return ExitCode::from(status::BAD_ARGUMENTS);
    }
    if let Err(error) = glomers_runtime::sandbox::cache::user_limit() {
        terminal::note(error);
        return ExitCode::from(status::BAD_ARGUMENTS);
    }
    let result = match browse::requested() {
        Some(browsing) => browsing.map(|browsing| browse::run(&browsing)),
        None => command_line::parse().map(run),
    };
    let status = match result {
        Ok(Ok(status)) => status,
        Ok(Err(error)) => status::failed(1, &error),
        Err(error) => usage(error),
    };
    terminal::repeat_answer();
    status
}

/// Prints help, the version, or what is wrong with the command line.
fn usage(mut error: clap::Error) -> ExitCode {
    // Clap exits with 2 on bad arguments, but Maelstrom uses 2 for an unknown verdict. These commands follow
    // Maelstrom, so they need another status.
    const LIKE_MAELSTROM: [&str; 8] =
        ["test", "shell", "check", "challenges", "hunt", "shrink", "why", "report"];
    let words = command_line::own_words();
    if words.is_empty() && error.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand {
        node::advice_without_arguments()
            .map_or_else(|| terminal::note_details(&help::overview()), terminal::note);
        return ExitCode::from(error.exit_code() as u8);
    }
    advice::advise(&mut error, &words);
    let is_test = words.first().is_some_and(|word| LIKE_MAELSTROM.contains(&word.as_str()));
    let _ = error.print();
    ExitCode::from(if error.use_stderr() && is_test {
        status::BAD_ARGUMENTS
    } else {
        error.exit_code() as u8
    })
}

fn run(arguments: Arguments) -> anyhow::Result<ExitCode> {
    let shows_progress = match &arguments.command {
        Some(Command::Test(test)) => !test.quiet,
        Some(Command::Hunt(hunt)) => !hunt.test.quiet,
        command => command.is_some(),
    };
    if shows_progress {
        glomers_runtime::sandbox::show_compilations(terminal::show_compilation);
    }
    match arguments.command {
        Some(Command::Build(build)) => build::run(&build),
        Some(Command::Call(call)) => call::run(call),
        Some(Command::Challenges(challenges)) => challenges::run(&challenges),
        Some(Command::Check(check)) => Ok(check::run(&check)),
        Some(Command::Cluster(cluster)) => cluster::run(cluster),
        Some(Command::Completions(completions)) => completions::run(&completions),
        Some(Command::Converse(converse)) => converse::run(converse),
        Some(Command::Debug(debug)) => debug::run(&debug),
        Some(Command::Dev(dev)) => dev::run(&dev),
        Some(Command::Doctor(doctor)) => doctor::run(&doctor),
        Some(Command::Hunt(mut hunt)) => {
            Ok(match project_test::complete(&hunt.test, project_test::Command::Hunt) {
                Ok(test) => {
                    hunt.test = test;
                    hunt::run(&hunt)
                }
                Err(error) => status::failed(status::BAD_ARGUMENTS, &error),
            })
        }
        Some(Command::Inspect(inspect)) => inspect::run(&inspect),
        Some(Command::Man(man)) => man::run(&man),
        Some(Command::New(new)) => new::run(&new),
        Some(Command::Toolchains(toolchains)) => toolchains::run(&toolchains),
        Some(Command::Report(report)) => Ok(report::run(&report)),
        Some(Command::Runs(runs)) => runs::run(&runs),
        Some(Command::Serve(serve)) => serve::run(*serve),
        Some(Command::Shell(shell)) => shell::run(&shell),
        Some(Command::Shrink(shrink)) => Ok(shrink::run(&shrink)),
        Some(Command::Test(test)) => Ok(match project_test::complete(&test, project_test::Command::Test) {
            Ok(test) => host_test::run(&test),
            Err(error) => status::failed(status::BAD_ARGUMENTS, &error),
        }),
        Some(Command::Why(why)) => Ok(why::run(&why)),
        None => node::run(arguments.node, &arguments.stdio),
    }
}
