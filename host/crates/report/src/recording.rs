//! Everything the report shows about one run, as plain data. It comes from a run that has just ended or from the files
//! of an old one, and is the same either way.

use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::Path;

use anyhow::{Context, Result, anyhow, ensure};
use glomers_checker::history::{History, Recorded, read_histories};
use glomers_checker::input::{decoded, memory};
use glomers_simulator::Run;
use glomers_simulator::inspection::turns::{Cause, Turn};
use glomers_simulator::journal::{Journal, MessageId};
use glomers_simulator::log::Log;
use glomers_simulator::nemesis::Span;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::counted::Counted;
use super::spans::{Exchanges, SpansFile};
use super::store;
use super::why::Why;

/// The memory that one line of a log takes while the page is made, apart from its text.
const LOG_LINE_BYTES: usize = 100;

/// `test.json`: what was tested, and how to do it again.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct About {
    /// The workload's name.
    pub workload: String,
    /// What was tested: a plugin's or a program's file name.
    pub subject: String,
    /// The nodes, in the cluster's order.
    pub nodes: Vec<String>,
    /// Client workers. Worker `w` talks to node `w mod n`; its processes are `w`, `w + concurrency`, and so on.
    pub concurrency: usize,
    /// What everything was drawn from.
    pub seed: u64,
    /// The command that does the same again.
    pub replay: String,
    /// The flags of `host test` that shaped it.
    #[serde(default)]
    pub flags: String,
    /// What else shaped the run, by the names of the command line.
    pub options: serde_json::Map<String, serde_json::Value>,
    /// When the load began, in nanoseconds on the run's clock; histories count from here.
    pub load_began_ns: u64,
    /// When the run ended, in nanoseconds on the run's clock.
    pub ended_ns: u64,
}

impl About {
    /// From the beginning of the load to the end of the run, in nanoseconds.
    pub fn load_ns(&self) -> u64 {
        self.ended_ns.saturating_sub(self.load_began_ns)
    }

    /// Writes `test.json` into the folder of a run.
    pub fn write(&self, folder: &Path) -> Result<()> {
        let path = folder.join(store::TEST);
        let text = serde_json::to_string_pretty(self)? + "\n";
        fs::write(&path, text).with_context(|| format!("cannot write {}", path.display()))
    }
}

/// A run, ready to be shown.
pub struct Recording {
    /// `test.json`.
    pub about: About,
    /// The text of `results.json`.
    pub results: String,
    /// What the clients saw.
    pub history: History,
    /// What was sent.
    pub messages: Journal,
    /// Which messages belong to which operations.
    pub exchanges: Exchanges,
    /// What the nemesis did, in the order in which it began.
    pub faults: Vec<Span>,
    /// What each node logged, in the cluster's order.
    pub logs: Vec<Log>,
    /// What nodes did and held, event by event; none if nobody looked.
    pub turns: Vec<Turn>,
    /// How likely it was to go wrong, if somebody has asked.
    pub why: Option<Why>,
}

impl Recording {
    /// The recording of a run that has just ended, with the text of its `results.json`.
    pub fn of(about: About, run: Run, results: String) -> Recording {
        let Run { history, journal, exchanges, faults, logs, turns, .. } = run;
        Recording {
            about,
            results,
            history,
            messages: journal,
            exchanges: Exchanges(exchanges),
            faults,
            logs,
            turns,
            why: None,
        }
    }

    /// The recording of a run whose files are in `folder`. Fails with what is missing or damaged, and where.
    pub fn read(folder: &Path) -> Result<Recording> {
        let about = read_json(folder, store::TEST)?;
        let about: About = serde_json::from_str(&about).with_context(|| damaged(folder, store::TEST))?;
        if about.concurrency == 0 || about.nodes.is_empty() {
            return Err(anyhow!("expected at least one client and one node"))
                .context(damaged(folder, store::TEST));
        }
        let results = read_json(folder, store::RESULTS)?;
        let counted = Counted::of(&results).with_context(|| damaged(folder, store::RESULTS))?;
        let (history, mut messages) = (read_history(folder)?, read_journal(folder)?);
        counted.compare(history.completed().count(), messages.len())?;
        let SpansFile { faults, exchanges, notes } = read_spans(folder, &history, &messages)?;
        messages.notes = notes.into_owned();
        let logs = about.nodes.iter().map(|node| read_log(folder, node));
        let (faults, logs) = (faults.into_owned(), logs.collect::<Result<_>>()?);
        let turns = read_turns(folder, about.nodes.len(), messages.len())?;
        let why = Why::read(folder)?;
        Ok(Recording { about, results, history, messages, exchanges, faults, logs, turns, why })
    }

    /// The end of the load in nanoseconds, a moment after its beginning at least.
    pub fn end_ns(&self) -> u64 {
        self.about.load_ns().max(1_000_000)
    }
}

/// Runs of older versions have no such file, and are shown without it.
fn read_spans(folder: &Path, history: &History, messages: &Journal) -> Result<SpansFile<'static>> {
    let name = store::SPANS;
    if !store::file::find(&folder.join(name)).exists() {
        return Ok(SpansFile::default());
    }
    let spans: SpansFile =
        serde_json::from_str(&read_json(folder, name)?).with_context(|| damaged(folder, name))?;
    let is_invocation = |index: usize| history.outline(index).is_some_and(|op| op.is_request());
    for (message, operation) in spans.exchanges.iter() {
        let is_there = (message as usize) < messages.len() && is_invocation(operation);
        ensure!(
            is_there,
            "{}: message {message} or operation {operation} does not exist",
            damaged(folder, name)
        );
    }
    for message in spans.notes.iter().filter_map(|note| note.message) {
        ensure!(
            (message as usize) < messages.len(),
            "{}: message {message} does not exist",
            damaged(folder, name)
        );
    }
    Ok(spans)
}

/// Runs that nobody has looked into have no such file.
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
        turn.with_context(|| format!("{}, line {number}", damaged(folder, store::TURNS)))
    };
    (1..).zip(file.lines()).map(read).collect()
}

fn damaged(folder: &Path, name: &str) -> String {
    format!("cannot read {}", folder.join(name).display())
}

fn open_lines(folder: &Path, name: &str) -> Result<impl BufRead> {
    let file = store::file::open(&folder.join(name)).with_context(|| damaged(folder, name))?;
    Ok(BufReader::new(decoded(file)))
}

fn read_json(folder: &Path, name: &str) -> Result<String> {
    store::file::read_json(&folder.join(name)).with_context(|| damaged(folder, name))
}

pub(super) fn read_log(folder: &Path, node: &str) -> Result<Log> {
    let name = &store::log_name(node);
    let bytes = store::file::read(&folder.join(name)).with_context(|| damaged(folder, name))?;
    // The page sorts the lines of all logs, however short they are.
    let lines = bytes.iter().filter(|byte| **byte == b'\n').count();
    memory::ensure_room(LOG_LINE_BYTES * lines + bytes.len()).with_context(|| damaged(folder, name))?;
    // A native node's log may hold anything.
    Ok(Log::Text(String::from_utf8_lossy(&bytes).into_owned()))
}

fn read_history(folder: &Path) -> Result<History> {
    let path = store::file::find(&folder.join(store::HISTORY));
    let file = File::open(path).with_context(|| damaged(folder, store::HISTORY))?;
    // A run that could not begin has no operations.
    let recorded = read_histories(file).next().unwrap_or(Ok(Recorded::default()));
    Ok(recorded.with_context(|| damaged(folder, store::HISTORY))?.history)
}

/// A line of `journal.jsonl`.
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
        if lines.read_line(&mut line).with_context(|| damaged(folder, name))? == 0 {
            break;
        }
        add_line(&mut messages, &line)
            .with_context(|| format!("{}, line {number}", damaged(folder, name)))?;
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
