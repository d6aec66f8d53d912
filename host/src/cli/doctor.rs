//! `host doctor`: checks the installation, and suggests a fix for each problem.

use std::path::Path;
use std::process::ExitCode;

use anyhow::Result;
use bytesize::ByteSize;
use clap::Args;
use glomers_protocol::HOST;
use glomers_runtime::sandbox::cache::{LIMIT_VARIABLE, size_and_limit, tree_bytes};
use glomers_runtime::sandbox::{Cache, Sandbox};
use glomers_toolchains::program::missing_tool;
use glomers_toolchains::{LANGUAGES, Language, nats};
use rayon::iter::{IntoParallelRefIterator, ParallelIterator};

use super::default_language::PROGRAM_LANGUAGES;
use super::terminal::{Cell, Table, Tone, print_line, print_table, with_spinner};

/// Check the installation and suggest fixes
///
/// Exits with 0 if tests can run, even if optional tools are missing, and with 1 if they cannot.
#[derive(Args)]
pub(super) struct Arguments {}

/// The outcome of one installation check.
#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Works,
    /// An optional feature is unavailable, but tests can still run.
    Missing,
    /// The problem prevents all tests from running.
    Broken,
}

/// The result of one check: its outcome, its label and its message.
type Finding = (State, &'static str, String);

pub(super) fn run(_: &Arguments) -> Result<ExitCode> {
    let findings = with_spinner("checking the installation", || {
        let mut findings = vec![engine(), store(), cache()];
        findings.extend(programs());
        findings.extend(languages());
        findings.extend(cfg!(unix).then(servers));
        findings
    });
    let mut table = Table::default();
    for (state, what, text) in &findings {
        let (word, tone) = match state {
            State::Works => ("works", Tone::Good),
            State::Missing => ("missing", Tone::Doubtful),
            State::Broken => ("BROKEN", Tone::Bad),
        };
        table.add_row([Cell::new(word, tone), what.into(), text.into()]);
    }
    print_table(&table)?;
    if let Some((_, what, text)) = findings.iter().find(|(state, ..)| *state == State::Broken) {
        print_line(&format!("Tests cannot run until this is fixed: {what}: {text}"))?;
        return Ok(ExitCode::FAILURE);
    }
    print_line(
        "Tests can run. Anything missing is optional: you need only the tools of the language that you write.",
    )?;
    Ok(ExitCode::SUCCESS)
}

fn engine() -> Finding {
    match Sandbox::new() {
        Ok(_) => (State::Works, "plugins", "the WebAssembly engine runs".to_owned()),
        Err(error) => (State::Broken, "plugins", format!("the WebAssembly engine does not start: {error:#}")),
    }
}

fn store() -> Finding {
    let store = Path::new("store");
    match unwritable(store) {
        None => {
            let size = ByteSize(tree_bytes(store));
            let next = format!("`{HOST} runs` lists them, and its --keep deletes old ones");
            (State::Works, "results", format!("runs are saved in ./store, which takes {size}; {next}"))
        }
        Some(error) => {
            let next = "change to a writable directory, or pass --store DIR";
            (State::Broken, "results", format!("cannot write to ./store ({error}); {next}"))
        }
    }
}

fn cache() -> Finding {
    let what = "cache";
    let next = "set GLOMERS_CACHE to a writable directory, or every command will recompile its plugin";
    let cache = Cache::for_user();
    match cache.directory() {
        None => (State::Missing, what, format!("there is no home directory; {next}")),
        Some(dir) => match unwritable(dir) {
            None => {
                let (size, limit) = size_and_limit(&cache);
                let size = format!("{} of at most {} ({LIMIT_VARIABLE})", ByteSize(size), ByteSize(limit));
                (
                    State::Works,
                    what,
                    format!(
                        "builds, compiled code and passes are cached in {}, and take {size}",
                        dir.display()
                    ),
                )
            }
            Some(error) => {
                (State::Missing, what, format!("cannot write to {} ({error}); {next}", dir.display()))
            }
        },
    }
}

/// Tries to create a file in `dir`, or in its nearest existing ancestor. Returns the error, if any.
fn unwritable(dir: &Path) -> Option<std::io::Error> {
    let dir = std::path::absolute(dir).ok()?;
    let there = dir.ancestors().find(|dir| dir.exists())?;
    tempfile::tempfile_in(there).err()
}

/// The languages whose ordinary programs can be simulated. Go programs work with an older Go than Go plugins.
fn programs() -> Option<Finding> {
    let languages = PROGRAM_LANGUAGES.par_iter().filter_map(|(name, _)| Language::named(name));
    let ready = languages.filter(|language| missing_tool(language).is_none());
    let titles: Vec<_> = ready.map(|language| language.title).collect();
    let text = format!("{}; run `{HOST} challenges` in your repository", titles.join(", "));
    (!titles.is_empty()).then_some((State::Works, "programs", text))
}

/// Reports which plugin languages have their toolchains installed.
fn languages() -> Vec<Finding> {
    let is_here = |language: &&&Language| language.tools.iter().all(|tool| tool.find().is_some());
    let here: Vec<_> = LANGUAGES.par_iter().filter(is_here).map(|language| language.name).collect();
    let titled = |is_wanted: &dyn Fn(&Language) -> bool| {
        let wanted = LANGUAGES.iter().filter(|language| is_wanted(language));
        wanted.map(|language| language.title).collect::<Vec<_>>().join(", ")
    };
    let mut findings = Vec::new();
    if !here.is_empty() {
        let titles = titled(&|language| here.contains(&language.name));
        findings.push((
            State::Works,
            "languages",
            format!("{titles}; start with `{HOST} new NAME --lang {}`", here[0]),
        ));
    }
    let (missing, others): (Vec<&Language>, Vec<&Language>) = LANGUAGES
        .iter()
        .copied()
        .filter(|language| !here.contains(&language.name))
        .partition(|language| language.tools.iter().all(|tool| tool.is_installed_here()));
    if !missing.is_empty() {
        let names: Vec<_> = missing.iter().map(|language| language.name).collect();
        let titles = titled(&|language| names.contains(&language.name));
        let text = format!("{titles}; run `{HOST} toolchains --install {}`", names.join(" "));
        findings.push((State::Missing, "languages", text));
    }
    for other in others {
        let missing = other.tools.iter().filter_map(|tool| other.require(tool).err());
        findings.extend(missing.map(|missing| (State::Missing, "languages", missing.to_string())));
    }
    findings
}

fn servers() -> Finding {
    let what = "clusters";
    match nats::SERVER.find() {
        Some(found) => {
            (State::Works, what, format!("nats-server {}, for `{HOST} test --on nats`", found.version))
        }
        None => {
            let next = nats::SERVER.install_line();
            (State::Missing, what, format!("--on nats and `{HOST} serve --node` need nats-server; {next}"))
        }
    }
}
