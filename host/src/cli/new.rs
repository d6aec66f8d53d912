//! `host new`: creates a plugin, a workload, a challenge starter or a server configuration from a template.

mod existing;
mod server;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, Result};
use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use glomers_campaign::trial::spec::shell::quoted_path;
use glomers_grading::lessons::starter;
use glomers_grading::list::{CHALLENGES, Challenge};
use glomers_protocol::{HOST, with_command_name};
use glomers_toolchains::program::missing_tool;
use glomers_toolchains::{LANGUAGES, Language, project};

use super::default_language;
use super::terminal::{note, print_line};

/// Create a plugin, workload, challenge starter or server table
///
/// The new directory builds as it is. It has handlers to fill in, a README, and a test or a challenge to run.
/// An existing directory is never replaced.
///
/// The plugins of a repository share one copy of each SDK. To update that copy, run `host new .` in a
/// plugin's directory or in the repository's root. The update keeps an SDK file that you have edited, unless
/// the new SDK changes that file too. In that case, the update saves your version as FILE.orig.
///
/// Given the directory of an existing Go program, the command adds the SDK, updates go.mod, and lists the
/// edits that make the program a plugin.
#[derive(Args)]
pub(super) struct Arguments {
    /// Name or path of the new directory, a Go program's directory, or `.` to update the SDK
    ///
    /// A plugin's name consists of lower-case letters, digits and hyphens. With
    /// --challenge, the default is a name such as `challenge-3c`. With --server, NAME is the server's
    /// existing directory, and defaults to the working directory.
    #[arg(value_name = "NAME", required_unless_present_any = ["challenge", "server"])]
    path: Option<PathBuf>,

    /// Language of the template
    ///
    /// The default is Rust. If Rust is not installed, the default is the language of the surrounding project,
    /// or else any installed language.
    ///
    /// With --challenge, the default is the language of the surrounding project. Outside a project, the
    /// default is Go, or another installed language if Go is missing.
    #[arg(long, value_name = "LANG", value_parser = languages())]
    lang: Option<String>,

    /// Create a starter for a Gossip Glomers challenge
    ///
    /// The starter is an ordinary Maelstrom program without dependencies. It has a handler with a TODO for
    /// each request, and fails the challenge until you fill them in.
    #[arg(long, value_name = "ID", value_parser = challenges(), conflicts_with = "workload")]
    challenge: Option<&'static Challenge>,

    /// Make the starter a plugin instead of an ordinary program
    ///
    /// Starters in C, C++, Zig and TypeScript are always plugins.
    #[arg(long, requires = "challenge", conflicts_with = "workload")]
    plugin: bool,

    /// Create a workload instead of a node
    ///
    /// A workload generates client operations and checks their results. Run it with `host test -w NAME`.
    /// Templates exist for Rust and Python.
    #[arg(long)]
    workload: bool,

    /// Describe an existing Go server that speaks this protocol
    ///
    /// Writes a commented `host.toml`. For gRPC and net/rpc, it also writes a client program to fill in.
    #[arg(long, value_name = "PROTOCOL", conflicts_with_all = ["lang", "challenge", "workload"])]
    server: Option<server::Protocol>,
}

/// A clap parser that accepts the name of any supported language.
pub(super) fn languages() -> PossibleValuesParser {
    PossibleValuesParser::new(LANGUAGES.iter().map(|language| language.name).chain(["ts"]))
}

fn challenges() -> impl TypedValueParser<Value = &'static Challenge> {
    PossibleValuesParser::new(CHALLENGES.iter().map(|challenge| challenge.id))
        .map(|id| CHALLENGES.iter().find(|challenge| challenge.id == id).expect("it is one of the IDs"))
}

pub(super) fn run(arguments: &Arguments) -> Result<ExitCode> {
    match (arguments.challenge, arguments.server) {
        (Some(challenge), _) => create_starter(arguments, challenge)?,
        (_, Some(protocol)) => server::create(arguments.path.as_deref().unwrap_or(Path::new(".")), protocol)?,
        _ => create_project(arguments)?,
    }
    Ok(ExitCode::SUCCESS)
}

fn create_starter(arguments: &Arguments, challenge: &Challenge) -> Result<()> {
    let id = challenge.id;
    let path = arguments.path.clone().unwrap_or_else(|| starter::default_name(challenge).into());
    let lang = arguments.lang.as_deref().unwrap_or_else(|| default_language::for_starter(&path));
    let language = Language::named(lang).context("clap knows the languages")?;
    let created = starter::create(&path, challenge, language, arguments.plugin)?;
    let kind = if created.is_plugin { "plugin" } else { "program" };
    print_line(&format!(
        "{}: created a {} {kind} for challenge {id}, {}",
        created.dir.display(),
        language.title,
        challenge.title
    ))?;
    print_line(&format!("Fill in the TODOs in {}. Next:", created.handlers))?;
    print_line(&format!("  cd {}", quoted_path(&created.dir)))?;
    if created.needs_go_work_entry {
        print_line("  go work use .")?;
    }
    print_line(&format!("  {HOST} {:<24} # run the challenge on every save", format!("dev {id}")))?;
    print_line(&format!(
        "  {HOST} {:<24} # the task, its messages and hints",
        format!("challenges --explain {id}")
    ))?;
    if created.is_plugin {
        note_missing_tools(language);
    } else if let Some(missing) = missing_tool(language) {
        note(format_args!("{missing}"));
    }
    Ok(())
}

fn create_project(arguments: &Arguments) -> Result<()> {
    let path = arguments.path.as_deref().context("clap requires a name")?;
    if existing::handle(path, arguments)? {
        return Ok(());
    }
    let lang = arguments.lang.as_deref().unwrap_or_else(|| match arguments.workload {
        true => default_language::for_workload(),
        false => default_language::for_plugin(path),
    });
    let language = match arguments.workload {
        true => Language::for_workloads(lang)?,
        false => Language::named(lang).context("clap knows the languages")?,
    };
    let dir = project::create(path, language)?;
    let kind = if arguments.workload { "workload" } else { "plugin" };
    print_line(&format!("{}: created a {} {kind}", dir.display(), language.title))?;
    let own_test = with_command_name(language.own_test);
    print_line(&format!("Next: cd {}; {HOST} build .; {own_test}", quoted_path(&dir)))?;
    if !arguments.workload {
        print_line(&format!("To rebuild and test on every save: {HOST} dev"))?;
    }
    if arguments.lang.is_none() && lang != "rust" {
        print_line("To choose another language, pass --lang.")?;
    }
    note_missing_tools(language);
    Ok(())
}

/// Reports a missing tool now rather than when the build fails. The project is created regardless.
fn note_missing_tools(language: &Language) {
    for tool in language.tools {
        if let Err(missing) = language.require(tool) {
            note(format_args!("{missing}"));
        }
    }
}
