//! Prepares an HTML report for a history that another tool wrote. Such a history has operations and a
//! verdict, and may have timestamps, faults and logs, but has no messages. The report omits the panes that
//! lack data.

use std::collections::{BTreeMap, HashMap};
use std::path::PathBuf;

use anyhow::Result;
use glomers_checker::checker::availability::AvailabilityResult;
use glomers_checker::checker::stats::StatsResult;
use glomers_checker::checker::verdict::Finding;
use glomers_checker::checker::{Anomaly, Checked, Valid};
use glomers_checker::history::{Contacts, History, Op, Process, Value};
use glomers_simulator::journal::Journal;
use glomers_simulator::log::Log;
use glomers_simulator::nemesis::Span;
use glomers_simulator::results::{Perf, checker_doubt};
use serde::Serialize;

use super::recording::{About, Recording, read_log};
use super::spans::Exchanges;

/// The artificial time between consecutive records of a history that has no usable timestamps. The report
/// then labels its time axis with record indices.
const STEP_NS: u64 = 1_000_000;

/// A history's timestamps are used only if its records are at least this far apart on average. A smaller gap
/// suggests that the timestamps are counters, or are not in nanoseconds.
const MIN_MEAN_GAP_NS: u64 = 1_000;

/// One year, in nanoseconds. If a history's first timestamp exceeds this value, its timestamps are assumed to
/// count from the Unix epoch rather than from the start of the test.
const LATEST_START_NS: u64 = 365 * 24 * 3_600 * 1_000_000_000;

/// The metadata and check results of a history that another tool, such as Jepsen or Maelstrom, wrote.
pub struct Imported {
    /// The name of the workload or checker.
    pub workload: String,
    /// The name of the program under test. If that is unknown, the name of the imported history.
    pub subject: String,
    /// The command that checks the history again.
    pub command: String,
    /// The options of the test that produced the history.
    pub options: serde_json::Map<String, serde_json::Value>,
    /// The assignment of client processes to nodes, if it is known.
    pub contacts: Option<Contacts>,
    /// The folder whose `node-logs` subdirectory holds the nodes' log files, if there is one.
    pub folder: Option<PathBuf>,
    /// Message counts, as in Maelstrom's results.
    pub net: Option<Value>,
    /// Whether the history is valid only if each kind of operation succeeded at least once.
    pub requires_success: bool,
    /// The numbers of client operations by outcome.
    pub stats: StatsResult,
    /// The share of operations that succeeded.
    pub availability: AvailabilityResult,
    /// The checker's verdict, with the violations and warnings that it found.
    pub checked: Checked,
}

/// The fields of `results.json` that the HTML report reads.
#[derive(Serialize)]
struct Results<'a> {
    #[serde(rename = "valid?")]
    valid: Valid,
    #[serde(skip_serializing_if = "Option::is_none")]
    doubt: Option<&'a str>,
    imported: DisplayOptions,
    stats: &'a StatsResult,
    availability: &'a AvailabilityResult,
    perf: Option<Perf>,
    net: Option<&'a Value>,
    workload: &'a Checked,
    violations: &'a [Finding],
    unjudged: &'a [Finding],
    warnings: &'a [Finding],
}

/// The properties of an imported history that change how the report displays it.
#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct DisplayOptions {
    has_times: bool,
    requires_success: bool,
    process_names: BTreeMap<u64, String>,
}

impl Imported {
    /// Combines these check results with `history` into a `Recording`, from which the HTML report is
    /// rendered.
    pub fn into_recording(mut self, history: History) -> Result<Recording> {
        let origin_ns = self.origin_ns(&history);
        let history = history.with_times(|op| match origin_ns {
            Some(origin_ns) => op.time_ns.saturating_sub(origin_ns),
            None => op.index as u64 * STEP_NS,
        });
        let Checked { violations, unjudged, warnings, .. } = &mut self.checked;
        for finding in [violations, unjudged, warnings].into_iter().flatten() {
            finding.time_ns = finding.op_index.and_then(|index| history.outline(index)).map(|op| op.time_ns);
        }
        let results = serde_json::to_string(&self.results(&history, origin_ns.is_some()))?;
        let Contacts { nodes, workers } = self.contacts.unwrap_or(Contacts { nodes: Vec::new(), workers: 0 });
        let log = |node: &String| {
            let log = self.folder.as_ref().and_then(|folder| read_log(folder, node).ok());
            log.unwrap_or_else(|| Log::Text(String::new()))
        };
        let logs = nodes.iter().map(log).collect();
        let about = About {
            workload: self.workload,
            subject: self.subject,
            nodes,
            concurrency: workers,
            seed: 0,
            replay: self.command,
            flags: String::new(),
            options: self.options,
            load_began_ns: 0,
            ended_ns: history.outlines().map(|op| op.time_ns).max().unwrap_or_default(),
        };
        let (messages, exchanges, faults) = (Journal::default(), Exchanges::default(), faults(&history));
        Ok(Recording {
            about,
            results,
            history,
            messages,
            exchanges,
            faults,
            lifecycle: Vec::new(),
            logs,
            turns: Vec::new(),
            why: None,
        })
    }

    /// Returns the timestamp at which the report's time axis begins. Returns `None` if the history's
    /// timestamps are missing, out of order or too close together to plot.
    fn origin_ns(&self, history: &History) -> Option<u64> {
        let times = || history.outlines().map(|op| op.time_ns);
        let (first_ns, last_ns) = (times().min()?, times().max()?);
        let is_disordered =
            self.checked.warnings.iter().any(|warning| warning.kind == Anomaly::DisorderedHistory);
        let is_usable = !is_disordered && (last_ns - first_ns) / history.len() as u64 >= MIN_MEAN_GAP_NS;
        is_usable.then_some(if first_ns > LATEST_START_NS { first_ns } else { 0 })
    }

    fn results(&self, history: &History, has_times: bool) -> Results<'_> {
        let Checked { valid, violations, unjudged, warnings, .. } = &self.checked;
        let process_names = history.file_notes().process_names.clone();
        let has_count =
            |net: &Value, part: &str| net.get(part).and_then(|it| it.get("msg-count")?.as_i64()).is_some();
        Results {
            valid: *valid,
            doubt: checker_doubt(warnings).filter(|_| *valid == Valid::True),
            imported: DisplayOptions { has_times, requires_success: self.requires_success, process_names },
            stats: &self.stats,
            availability: &self.availability,
            perf: has_times.then(|| Perf::of(history)),
            net: self.net.as_ref().filter(|net| has_count(net, "all") && has_count(net, "servers")),
            workload: &self.checked,
            violations,
            unjudged,
            warnings,
        }
    }
}

/// Extracts the injected faults from the records of a history's nemesis (Jepsen's fault injector). By
/// Jepsen's conventions, a fault lasts from `start-x` to `stop-x`, from `kill` to `start`, or from `pause` to
/// `resume`. Other actions are instantaneous. Jepsen records each action twice, and the second record holds
/// the action's result.
fn faults(history: &History) -> Vec<Span> {
    let mut spans: Vec<Span> = Vec::new();
    let mut open: HashMap<&str, usize> = HashMap::new();
    let actions: Vec<&Op> = history.ops().iter().filter(|op| op.process == Process::Nemesis).collect();
    let runs = actions.chunk_by(|first, second| first.f == second.f);
    for records in runs.flat_map(|run| run.chunks(2)) {
        let (first, last) = (records[0], records[records.len() - 1]);
        let (family, edge) = edge_of(&first.f, open.contains_key("kill"));
        if let Some(ended) = open.remove(family) {
            spans[ended].to_ns = Some(last.time_ns);
        }
        if edge == Edge::Begin {
            open.insert(family, spans.len());
        }
        spans.extend((edge != Edge::End).then(|| Span {
            family: family.to_owned(),
            from_ns: first.time_ns,
            to_ns: (edge == Edge::Moment).then_some(first.time_ns),
            nodes: Vec::new(),
            effect: if is_partition(&last.value) { last.value.to_string() } else { "null".to_owned() },
            losses: BTreeMap::new(),
        }));
    }
    spans
}

#[derive(Clone, Copy, PartialEq)]
enum Edge {
    Begin,
    End,
    Moment,
}

/// Classifies the fault injection action named `f`, such as `start-partition`. Returns the kind of fault, and
/// whether the action starts the fault, ends it or is instantaneous. `is_killed` is true while a `kill` fault
/// is active.
fn edge_of(f: &str, is_killed: bool) -> (&str, Edge) {
    match (f, f.split_once('-')) {
        (_, Some(("start", family))) => (family, Edge::Begin),
        (_, Some(("stop", family))) => (family, Edge::End),
        ("kill" | "pause", _) => (f, Edge::Begin),
        ("resume", _) => ("pause", Edge::End),
        ("start", _) if is_killed => ("kill", Edge::End),
        ("start", _) => ("fault", Edge::Begin),
        ("stop", _) => ("fault", Edge::End),
        _ => (f, Edge::Moment),
    }
}

/// Whether `value` has the form in which Jepsen records a network partition: `[:isolated {node [node …] …}]`.
fn is_partition(value: &Value) -> bool {
    let Some([_, Value::Map(cut)]) = value.as_list() else { return false };
    cut.iter().all(|(_, nodes)| nodes.as_list().is_some())
}
