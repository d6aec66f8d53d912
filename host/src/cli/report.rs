//! `host report`: the report of a stored run, rebuilt from its files, or of any history that `host check`
//! reads.

use std::ffi::OsStr;
use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, Result, anyhow, ensure};
use clap::Args;
use glomers_campaign::trial::spec::stored::without_retired;
use glomers_checker::checker::verdict::seconds as seconds_told;
use glomers_protocol::{HOST, is_client, json};
use glomers_report::page;
use glomers_report::recording::Recording;
use glomers_report::store::{self, edn};
use glomers_report::trace::{self, Shown};
use glomers_toolchains::from_here;
use serde::{Deserialize, Serialize};

use super::check::{self, CheckOptions};
use super::host_test::scenarios::{self, Ready};
use super::status::{self, BAD_ARGUMENTS, INTERNAL_ERROR};
use super::terminal::{Stream, note, print_verbatim, with_spinner};
use super::units::seconds;

/// Generate the HTML report of a run, or print its message trace.
///
/// Reads a run stored by `host test` or Maelstrom, or any history that `host check` accepts.
///
/// Exit status: 0 success, 254 bad arguments, 255 damaged files.
#[derive(Args)]
pub(super) struct Arguments {
    /// Directory of a run, such as store/latest, or a history file.
    #[arg(value_name = "PATH")]
    path: PathBuf,

    /// Write only the HTML page, to FILE.
    ///
    /// The default is report.html in the run's directory, or the history's file name with the extension
    /// .html.
    #[arg(short, long, value_name = "FILE", conflicts_with_all = ["file", "trace"])]
    output: Option<PathBuf>,

    /// Write history.edn and results.edn to the run's directory.
    ///
    /// Works only for a run of `host test`. Use it for a long run, for which `host test` does not write
    /// history.edn.
    #[arg(long, conflicts_with_all = ["open", "output", "file", "trace"])]
    edn: bool,

    /// Open the report in the browser.
    #[arg(long, conflicts_with = "trace")]
    open: bool,

    /// Print one of the run's files, such as history.jsonl.
    ///
    /// Compressed files are decompressed.
    #[arg(long, value_name = "NAME", conflicts_with_all = ["open", "trace"])]
    file: Option<String>,

    #[command(flatten)]
    trace: TraceArguments,

    /// Trace only messages from or to these nodes or clients.
    ///
    /// Takes a comma-separated list.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', requires = "trace", help_heading = "Trace")]
    node: Vec<String>,

    #[command(flatten, next_help_heading = "Checking a history")]
    check: CheckOptions,
}

/// The options that print and filter a run's message trace.
#[derive(Args, Clone, Debug, Serialize, Deserialize)]
pub(super) struct TraceArguments {
    /// Print a line for each message event and each fault.
    ///
    /// A message is printed when it is sent, and again when it is received or lost.
    #[arg(long, help_heading = "Trace")]
    pub trace: bool,

    /// Start the trace S seconds after the load began.
    #[arg(long, value_name = "S", requires = "trace", allow_hyphen_values = true, value_parser = seconds, help_heading = "Trace")]
    from: Option<f64>,

    /// End the trace S seconds after the load began.
    #[arg(long, value_name = "S", requires = "trace", allow_hyphen_values = true, value_parser = seconds, help_heading = "Trace")]
    to: Option<f64>,

    /// Trace only messages of these comma-separated types.
    #[arg(
        long = "type",
        value_name = "TYPES",
        value_delimiter = ',',
        requires = "trace",
        help_heading = "Trace"
    )]
    #[serde(rename = "type")]
    types: Vec<String>,
}

impl TraceArguments {
    /// Prints the trace of a recording, of these nodes or of all.
    pub fn print(&self, recording: &Recording, nodes: &[String]) -> io::Result<()> {
        let shown = Shown {
            from: self.from,
            to: self.to,
            nodes: nodes.to_vec(),
            types: self.types.clone(),
            ..Shown::default()
        };
        let mut out = Stream::Stdout.styled();
        match trace::write(recording, &shown, &mut out).and_then(|lines| out.flush().map(|()| lines)) {
            Ok(0) => explain_empty_trace(recording, &shown),
            Ok(_) => {}
            // A reader such as `head` has closed the pipe, which is not an error.
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }
}

/// Explains an empty trace: names the filters that match nothing, and lists the run's message types or nodes.
fn explain_empty_trace(recording: &Recording, shown: &Shown) {
    let messages = &recording.messages;
    let is_unknown =
        |name: &&String| !recording.about.nodes.contains(name) && !messages.names().contains(name);
    let is_node_or_service = |name: &&String| !is_client(name);
    let nodes = recording.about.nodes.iter();
    let others = messages.names().iter().filter(|name| !recording.about.nodes.contains(name));
    let known = nodes.chain(others).filter(is_node_or_service).cloned().collect::<Vec<_>>().join(", ");
    let mut types = messages.types().all().to_vec();
    types.retain(|kind| !kind.is_empty());
    types.sort_unstable();
    for kind in shown.types.iter().filter(|kind| !types.contains(kind)) {
        note(format_args!("no message has the type {kind}; the types in this run are {}", types.join(", ")));
    }
    for name in shown.nodes.iter().filter(is_unknown) {
        note(format_args!("no node or client is named {name}; this run has {known}, and clients such as c2"));
    }
    let end = seconds_told(recording.about.load_ns());
    note(format_args!("nothing to trace: no event matches all filters; the run ends at {end}"));
}

pub(super) fn run(arguments: &Arguments) -> ExitCode {
    let is_own_run = [store::TEST, store::JOURNAL, store::SPANS]
        .iter()
        .any(|name| store::file::find(&arguments.path.join(name)).is_file());
    let made = match (is_own_run, arguments.check.named_judge()) {
        (_, Err(error)) => return status::failed(BAD_ARGUMENTS, &error),
        (true, _) if !arguments.check.words().is_empty() => {
            let error = anyhow!(
                "the report of a run shows its stored verdict; to check the run with other options, pass \
                 its {} instead",
                store::HISTORY
            );
            return status::failed(BAD_ARGUMENTS, &error);
        }
        (true, _) => make(arguments),
        (false, Ok(judge)) => ensure_history(arguments)
            .and_then(|()| {
                check::page::write(&arguments.path, &arguments.check, judge, arguments.output.as_deref())
            })
            .and_then(|page| show(&page, arguments)),
    };
    made.unwrap_or_else(|error| status::failed(INTERNAL_ERROR, &error))
}

/// Fails unless the arguments make sense for a path that is not a run of `host test`.
fn ensure_history(arguments: &Arguments) -> Result<()> {
    let path = &arguments.path;
    let exists = path.exists() || path == Path::new("-");
    ensure!(
        exists,
        "{} is neither a run directory nor a file; `{HOST} runs` lists the stored runs",
        path.display()
    );
    let needs_run = arguments.edn || arguments.trace.trace || arguments.file.is_some();
    ensure!(
        !needs_run,
        "--trace, --file and --edn need a run of `{HOST} test`, but {} contains no {}",
        path.display(),
        store::TEST
    );
    Ok(())
}

fn make(arguments: &Arguments) -> Result<ExitCode> {
    let folder = dunce::canonicalize(&arguments.path)?;
    ensure!(
        store::file::find(&folder.join(store::TEST)).is_file(),
        "{} contains no {}; for a report of only the history, pass its {} instead",
        folder.display(),
        store::TEST,
        store::HISTORY
    );
    if let Some(name) = &arguments.file {
        let path = folder.join(name);
        let mut file = store::file::open(&path).with_context(|| format!("cannot read {}", path.display()))?;
        return match io::copy(&mut file, &mut io::stdout().lock()) {
            // A broken pipe is not an error, because a reader such as `head` may stop early.
            Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
                Err(error).with_context(|| format!("cannot read {}", path.display()))
            }
            _ => Ok(ExitCode::SUCCESS),
        };
    }
    let mut recording = with_spinner("reading the run", || Recording::read(&folder))?;
    for text in [&mut recording.about.flags, &mut recording.about.replay] {
        *text = without_retired(text);
    }
    if arguments.trace.trace {
        arguments.trace.print(&recording, &arguments.node)?;
        return Ok(ExitCode::SUCCESS);
    }
    if arguments.edn {
        edn::write_results(&folder, &recording.results)
            .and_then(|()| edn::write_history(&folder, &recording.history))
            .with_context(|| format!("cannot write to {}", folder.display()))?;
        return show(&folder.join(edn::HISTORY), arguments);
    }
    if let Err(error) = add_states(&mut recording, &folder) {
        note(format_args!("warning: the report has no node states: {error:#}"));
    }
    let page = match &arguments.output {
        Some(file) => {
            let inputs =
                || fs::read_dir(&folder).into_iter().flatten().flatten().map(|entry| entry.path()).collect();
            check::page::write_page(&recording, file, &inputs)?
        }
        None => with_spinner("writing the report", || page::write(&recording, &folder))
            .with_context(|| format!("cannot write the report to {}", folder.display()))?,
    };
    show(&page, arguments)
}

/// Replays a shell's run that is not valid, if its release stored it without node states.
fn add_states(recording: &mut Recording, folder: &Path) -> Result<()> {
    let is_shell = recording.about.flags.split(' ').any(|flag| flag == "--shell");
    if is_shell && recording.turns.is_empty() && json::field(&recording.results, "valid?") != Some("true") {
        let Ready { plan, scenario, .. } =
            scenarios::prepare(&Default::default(), &store::file::find(&folder.join(store::SCHEDULE)))?;
        if plan.trial.subject.can_inspect() {
            recording.turns =
                with_spinner("capturing node state", || plan.trial.stored_turns(&scenario.path))?;
        }
    }
    Ok(())
}

/// Prints the output file's path, and opens the file if `--open` was given.
fn show(file: &Path, arguments: &Arguments) -> Result<ExitCode> {
    print_verbatim(&from_here(file))?;
    if arguments.open {
        open(file);
    }
    Ok(ExitCode::SUCCESS)
}

/// Opens a file or URL in the user's browser. A failure only prints a note, since the page can still be
/// opened by hand.
pub(super) fn open(page: impl AsRef<OsStr>) {
    let page = page.as_ref();
    if let Err(error) = open::that_detached(page) {
        note(format_args!("cannot open {} in a browser: {error}", page.display()));
    }
}
