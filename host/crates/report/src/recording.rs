//! The data that a report shows about one run. It can come from a run that has just ended, or from the files
//! of a stored run.

use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::Path;

use anyhow::{Context, Result, anyhow, ensure};
use glomers_checker::history::{History, Recorded, read_histories};
use glomers_checker::input::{decoded, memory};
use glomers_simulator::Run;
use glomers_simulator::inspection::turns::{Cause, Turn};
use glomers_simulator::journal::{Journal, MessageId};
use glomers_simulator::lifecycle::Change;
use glomers_simulator::log::Log;
use glomers_simulator::nemesis::Span;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::counted::Counted;
use super::findings::counted;
use super::spans::{Exchanges, SpansFile};
use super::store;

/// The estimated memory overhead of one log line while the report is generated, in bytes.
const LOG_LINE_BYTES: usize = 100;

/// The contents of `test.json`: the configuration of a run, and the command that replays it.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct About {
    /// The workload's name.
    pub workload: String,
    /// The file name of the WebAssembly plugin or native program under test.
    pub subject: String,
    /// The names of the nodes. A node's position in this list is its index in the cluster.
    pub nodes: Vec<String>,
    /// The number of client workers. With `n` nodes, worker `w` sends to node `w mod n`, and uses the process
    /// IDs `w`, `w + concurrency`, and so on.
    pub concurrency: usize,
    /// The seed of all random choices in the run.
    pub seed: u64,
    /// The command that replays the run.
    pub replay: String,
    /// The `host test` flags that configured the run.
    #[serde(default)]
    pub flags: String,
    /// The run's other settings, keyed by their command-line names.
    pub options: serde_json::Map<String, serde_json::Value>,
    /// When the clients began to send requests, in nanoseconds since the run started. Timestamps in the
    /// history count from this moment.
    pub load_began_ns: u64,
    /// When the run ended, in nanoseconds since it started.
    pub ended_ns: u64,
}

impl About {
    /// The time from the start of the client load to the end of the run, in nanoseconds.
    pub fn load_ns(&self) -> u64 {
        self.ended_ns.saturating_sub(self.load_began_ns)
    }

    /// Reads `test.json` from the folder of a run.
    pub fn read(folder: &Path) -> Result<About> {
        serde_json::from_str(&read_json(folder, store::TEST)?)
            .with_context(|| read_error(folder, store::TEST))
    }

    /// The code under test and the size of its cluster, as lists of runs show them.
    pub fn subject_on_nodes(&self) -> String {
        format!("{} on {}", self.subject, counted(self.nodes.len(), "node"))
    }

    /// Writes `test.json` into the folder of a run.
    pub fn write(&self, folder: &Path) -> Result<()> {
        let path = folder.join(store::TEST);
        let text = serde_json::to_string_pretty(self)? + "\n";
        fs::write(&path, text).with_context(|| format!("cannot write {}", path.display()))
    }
}

/// All data that a report needs about one run.
pub struct Recording {
    /// The run's configuration, as stored in `test.json`.
    pub about: About,
    /// The text of `results.json`.
    pub results: String,
    /// The history of client operations.
    pub history: History,
    /// The journal of network messages.
    pub messages: Journal,
    /// The mapping from messages to client operations.
    pub exchanges: Exchanges,
    /// The injected faults, ordered by start time.
    pub faults: Vec<Span>,
    /// The nodes' crashes, restarts and outcomes of swaps, in order.
    pub lifecycle: Vec<Change>,
    /// The log of each node, in the order of `about.nodes`.
    pub logs: Vec<Log>,
    /// The events that nodes handled, such as messages and timers, each with the resulting state change.
    /// Empty unless the run captured node state.
    pub turns: Vec<Turn>,
    /// The contents of `why.json`. The report plots the probabilities that earlier releases stored there.
    pub why: Option<serde_json::Value>,
}

impl Recording {
    /// Builds the report data for a run that has just ended. `results` is the text of its `results.json`.
    pub fn of(about: About, run: Run, results: String) -> Recording {
        let Run { history, journal, exchanges, faults, lifecycle, logs, turns, .. } = run;
        Recording {
            about,
            results,
            history,
            messages: journal,
            exchanges: Exchanges(exchanges),
            faults,
            lifecycle,
            logs,
            turns,
            why: None,
        }
    }

    /// Reads the run stored in `folder`. The error names the file that is missing or damaged.
    pub fn read(folder: &Path) -> Result<Recording> {
        let about = About::read(folder)?;
        if about.concurrency == 0 || about.nodes.is_empty() {
            return Err(anyhow!("expected at least one client and one node"))
                .context(read_error(folder, store::TEST));
        }
        let results = read_json(folder, store::RESULTS)?;
        let counted = Counted::of(&results).with_context(|| read_error(folder, store::RESULTS))?;
        let (history, mut messages) = (read_history(folder)?, read_journal(folder)?);
        counted.compare(history.completed().count(), messages.len())?;
        let SpansFile { faults, exchanges, notes, lifecycle } =
            read_spans(folder, &about, &history, &messages)?;
        messages.notes = notes.into_owned();
        let logs = about.nodes.iter().map(|node| read_log(folder, node));
        let (faults, logs) = (faults.into_owned(), logs.collect::<Result<_>>()?);
        let turns = read_turns(folder, about.nodes.len(), messages.len())?;
        let read_why = |name| read_json(folder, name)?.parse().with_context(|| read_error(folder, name));
        let why = folder.join(super::why::NAME).exists().then(|| read_why(super::why::NAME)).transpose()?;
        let lifecycle =
            lifecycle.map_or_else(|| store::lifecycle::infer(&about, &faults, &results), Vec::from);
        Ok(Recording { about, results, history, messages, exchanges, faults, lifecycle, logs, turns, why })
    }

    /// The end of the report's time axis, in nanoseconds since the client load began. It is at least one
    /// millisecond.
    pub fn end_ns(&self) -> u64 {
        self.about.load_ns().max(1_000_000)
    }
}

/// Reads and validates `spans.json`, which holds the fault intervals and the client operation of each
/// message. Returns empty data if the file is missing, as in runs that older versions stored.
fn read_spans(
    folder: &Path,
    about: &About,
    history: &History,
    messages: &Journal,
) -> Result<SpansFile<'static>> {
    let name = store::SPANS;
    if !store::file::find(&folder.join(name)).exists() {
        return Ok(SpansFile::default());
    }
    let spans: SpansFile =
        serde_json::from_str(&read_json(folder, name)?).with_context(|| read_error(folder, name))?;
    let is_invocation = |index: usize| history.outline(index).is_some_and(|op| op.is_request());
    for (message, operation) in spans.exchanges.iter() {
        let is_valid = (message as usize) < messages.len() && is_invocation(operation);
        ensure!(
            is_valid,
            "{}: message {message} or operation {operation} does not exist",
            read_error(folder, name)
        );
    }
    for message in spans.notes.iter().filter_map(|note| note.message) {
        ensure!(
            (message as usize) < messages.len(),
            "{}: message {message} does not exist",
            read_error(folder, name)
        );
    }
    for Change { node, .. } in spans.lifecycle.iter().flat_map(|changes| changes.iter()) {
        ensure!(*node < about.nodes.len(), "{}: node {node} does not exist", read_error(folder, name));
    }
    Ok(spans)
}

/// Reads and validates `turns.jsonl`, which lists the events that nodes handled and their state changes. The
/// file exists only if the run captured node state.
fn read_turns(folder: &Path, nodes: usize, messages: usize) -> Result<Vec<Turn>> {
    let path = folder.join(store::TURNS);
    if !store::file::find(&path).exists() {
        return Ok(Vec::new());
    }
    let file = open_lines(folder, store::TURNS)?;
    let read = |(number, line): (usize, std::io::Result<String>)| {
        let turn = line.map_err(anyhow::Error::new).and_then(|line| {
            store::file::ensure_parsable(&line)?;
            let turn: Turn = serde_json::from_str(&line)?;
            let known = |message: MessageId| (message as usize) < messages;
            let is_cause_known = !matches!(turn.cause, Cause::Message(message) | Cause::Sync(Some(message)) if !known(message));
            ensure!(turn.node < nodes, "node {} does not exist", turn.node);
            ensure!(is_cause_known && turn.messages().all(known), "the event refers to a message that is not in the journal");
            Ok(turn)
        });
        turn.with_context(|| format!("{}, line {number}", read_error(folder, store::TURNS)))
    };
    (1..).zip(file.lines()).map(read).collect()
}

fn read_error(folder: &Path, name: &str) -> String {
    format!("cannot read {}", folder.join(name).display())
}

fn open_lines(folder: &Path, name: &str) -> Result<impl BufRead> {
    let file = store::file::open(&folder.join(name)).with_context(|| read_error(folder, name))?;
    Ok(BufReader::new(decoded(file)))
}

fn read_json(folder: &Path, name: &str) -> Result<String> {
    store::file::read_json(&folder.join(name)).with_context(|| read_error(folder, name))
}

pub(super) fn read_log(folder: &Path, node: &str) -> Result<Log> {
    let name = &store::log_name(node);
    let bytes = store::file::read(&folder.join(name)).with_context(|| read_error(folder, name))?;
    // Check the available memory by line count as well as by size. The report sorts all log lines in memory,
    // and each line has a fixed overhead.
    let lines = bytes.iter().filter(|byte| **byte == b'\n').count();
    memory::ensure_room(LOG_LINE_BYTES * lines + bytes.len()).with_context(|| read_error(folder, name))?;
    // The log of a node that ran as a native process may contain invalid UTF-8.
    Ok(Log::Text(String::from_utf8_lossy(&bytes).into_owned()))
}

fn read_history(folder: &Path) -> Result<History> {
    let path = store::file::find(&folder.join(store::HISTORY));
    let file = File::open(path).with_context(|| read_error(folder, store::HISTORY))?;
    // The history file has no records if the run failed to start. Treat that as an empty history.
    let recorded = read_histories(file).next().unwrap_or(Ok(Recorded::default()));
    Ok(recorded.with_context(|| read_error(folder, store::HISTORY))?.history)
}

/// A line of `journal.jsonl`: the sending, receipt or loss of one network message.
#[derive(Deserialize)]
struct Line<'a> {
    time: u64,
    #[serde(rename = "type")]
    event: &'a str,
    id: u32,
    #[serde(default, borrow)]
    reason: std::borrow::Cow<'a, str>,
    #[serde(default, borrow)]
    src: std::borrow::Cow<'a, str>,
    #[serde(default, borrow)]
    dest: std::borrow::Cow<'a, str>,
    #[serde(default, borrow)]
    body: Option<&'a RawValue>,
}

fn read_journal(folder: &Path) -> Result<Journal> {
    let name = store::JOURNAL;
    let mut lines = open_lines(folder, name)?;
    let mut messages = Journal::default();
    let mut line = String::new();
    for number in 1.. {
        line.clear();
        if lines.read_line(&mut line).with_context(|| read_error(folder, name))? == 0 {
            break;
        }
        add_line(&mut messages, &line)
            .with_context(|| format!("{}, line {number}", read_error(folder, name)))?;
    }
    Ok(messages)
}

fn add_line(messages: &mut Journal, line: &str) -> Result<()> {
    let line: Line = serde_json::from_str(line)?;
    match line.event {
        "send" => {
            let body = line.body.context("the message has no body")?;
            if line.id as usize != messages.len() {
                return Err(anyhow!("message {} is out of order", line.id));
            }
            messages.send(line.time, &line.src, &line.dest, body.get());
        }
        _ if line.id as usize >= messages.len() => {
            return Err(anyhow!("message {} was never sent", line.id));
        }
        "recv" => messages.recv(line.time, line.id),
        "drop" => messages.drop(line.time, line.id, &line.reason),
        other => return Err(anyhow!("unknown event type `{other}`")),
    }
    Ok(())
}
