//! The format of a node's status reply, and the client that collects the replies of a cluster.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use async_nats::Client;
use futures_util::StreamExt;
use glomers_runtime::node::SwapEvent;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::counters::Counters;
use super::membership::describe_conflict;
use super::names::Names;
use super::replica::{Role, Standing};

/// How long to wait for the nodes' status replies.
const REPLY_TIMEOUT: Duration = Duration::from_secs(2);

/// Once all known members have replied, how long to wait for unlisted nodes and duplicate processes, in addition
/// to the time that those replies took.
const STRAGGLER_WAIT: Duration = Duration::from_millis(200);

/// The body of a status request that also asks for the [`PluginFile`] and the counters' history.
pub(super) const WITH_FILE: &str = "file";

/// Identifies a plugin in status replies and metrics.
#[derive(Clone, Debug)]
pub struct Plugin {
    /// The path of the plugin's file.
    pub path: PathBuf,
    /// The first digits of the BLAKE3 hash of its contents.
    pub version: String,
}

/// A node's configuration, counters and state.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Status {
    /// The node's name.
    pub node: String,
    /// The node's `--nodes` list.
    pub nodes: Vec<String>,
    /// The plugin's name.
    pub plugin: String,
    /// The first digits of the hash of the plugin's file.
    pub version: String,
    /// The node's uptime, in seconds.
    pub up: u64,
    /// The NATS server that it is connected to.
    pub server: String,
    /// Messages handled, sent, and lost.
    pub messages: [u64; 3],
    /// Linear memory of the plugin, in bytes.
    pub memory: usize,
    /// The plugin's inspected state, if it exports one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<Box<RawValue>>,
}

/// A node's reply to a status request.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    /// The node's configuration, counters and state.
    #[serde(flatten, skip_deserializing)]
    pub status: Status,
    /// The process's role and lag, if the node is replicated.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replica: Option<Standing>,
    /// The reasons why the node is unhealthy; empty if it is healthy.
    pub problems: Vec<String>,
    /// The outcome of the last hot swap, if there was one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_swap: Option<LastSwap>,
    /// The time since a swap or a rollback last changed the version, if one has.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) version_age_ms: Option<u64>,
    /// Whether a crash of the running version would be rolled back.
    pub on_probation: bool,
    /// The version that crashed: the running one if the node is degraded or about to roll back, or else the
    /// one that it has rejected.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub crashed_version: Option<String>,
    /// Those of the `problems` that are lasting failures of client requests or service calls.
    pub(super) failures: Vec<String>,
    /// The error counts.
    pub errors: Errors,
    /// The outcomes of client requests, by type. Only a host that is too old to upgrade lacks them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) requests: Option<BTreeMap<String, Counters>>,
    /// The outcomes of the node's calls to other nodes, by type.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) calls: BTreeMap<String, Counters>,
    /// The plugin file, if the report is from [`reports_with_files`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub file: Option<PluginFile>,
    /// In such a report, whether the node knows that a plugin has written to a key-value service.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_service_data: bool,
    /// In such a report, whether the version that the node has read last declares no format.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_undeclared: bool,
}

/// The present contents of a node's plugin file.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PluginFile {
    /// Its version, or `None` if it is unreadable.
    pub version: Option<String>,
    /// The version that the next start would run. It differs after a rollback, and for a bundled plugin.
    pub after_restart: Option<String>,
}

/// The number of errors since a node started, by code.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Errors {
    /// Error replies to clients.
    pub replies: BTreeMap<String, u64>,
    /// Errors of the calls to each service. A call without a response has code 0.
    pub services: BTreeMap<String, BTreeMap<String, u64>>,
}

/// The outcome of a hot swap.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastSwap {
    /// `swapped`, `forced`, `refused`, `rolled-back` or `degraded`. It is text, because a newer node may know
    /// further outcomes.
    pub outcome: String,
    /// The details, or the reason for a failure.
    pub text: String,
}

impl LastSwap {
    pub(super) fn of(event: SwapEvent) -> LastSwap {
        let (outcome, text) = match event {
            SwapEvent::Swapped { text, warning: None, .. } => ("swapped", text),
            SwapEvent::Swapped { warning: Some(warning), .. } => ("forced", warning),
            SwapEvent::Checked { outcome: Ok(text), .. } => ("checked", text),
            SwapEvent::Refused(reason) | SwapEvent::Checked { outcome: Err(reason), .. } => {
                ("refused", reason)
            }
            SwapEvent::RolledBack { trap, .. } => ("rolled-back", trap.reason),
            SwapEvent::Degraded { trap, .. } => ("degraded", trap.reason),
            other => ("unknown", format!("{other:?}")),
        };
        LastSwap { outcome: outcome.to_owned(), text }
    }

    /// Whether the new version crashed after the swap.
    pub(super) fn is_crash(&self) -> bool {
        matches!(self.outcome.as_str(), "rolled-back" | "degraded")
    }
}

impl fmt::Display for LastSwap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.outcome, self.text)
    }
}

/// The digits of a plugin's hash that name its version.
pub(super) fn version_of(hash: blake3::Hash) -> String {
    hash.to_hex()[..12].to_owned()
}

impl Report {
    /// Parses a status reply. It takes two passes, because serde cannot read a raw value through `flatten`.
    pub(super) fn parse(payload: &[u8]) -> serde_json::Result<Report> {
        Ok(Report { status: serde_json::from_slice(payload)?, ..serde_json::from_slice(payload)? })
    }

    /// Whether this process runs the node's plugin. A standby and a deposed process do not.
    pub fn is_active(&self) -> bool {
        self.replica.as_ref().is_none_or(|standing| standing.role == Role::Active)
    }

    /// The node's name, with the process if the node is replicated.
    pub fn title(&self) -> String {
        let process = self.replica.as_ref().map(|it| format!(" ({} {})", it.role.name(), it.process));
        self.status.node.clone() + &process.unwrap_or_default()
    }

    /// Whether this report, from [`reports_with_files`], has all that an upgrade needs.
    pub fn supports_upgrades(&self) -> bool {
        self.requests.is_some() && self.file.is_some()
    }
}

/// The names in any node's `--nodes`, sorted.
pub fn members(reports: &[Report]) -> BTreeSet<&String> {
    reports.iter().flat_map(|report| &report.status.nodes).collect()
}

/// One sentence for each reason why the cluster is unhealthy.
pub fn problems(reports: &[Report]) -> Vec<String> {
    let statuses = || reports.iter().map(|report| &report.status);
    let mut problems = Vec::new();
    for node in members(reports) {
        let processes = || reports.iter().filter(|report| report.status.node == *node);
        match processes().filter(|report| report.is_active()).count() {
            0 if processes().count() > 0 => problems.push(format!("{node} has no active process")),
            0 => problems.push(format!("{node} is not responding: it is down, disconnected or stuck")),
            1 => {}
            count => problems.push(format!("{count} processes are running as {node}; stop all but one")),
        }
    }
    if let Some((one, other)) =
        statuses().zip(statuses().skip(1)).find(|(one, other)| one.nodes != other.nodes)
    {
        problems.push(describe_conflict((&one.node, &one.nodes), (&other.node, &other.nodes)));
    }
    for report in reports {
        problems.extend(report.problems.iter().map(|problem| format!("{}: {problem}", report.title())));
    }
    problems
}

impl Plugin {
    /// Identifies the plugin at `path`, whose contents are `wasm`.
    pub fn new(path: PathBuf, wasm: &[u8]) -> Plugin {
        let mut plugin = Plugin { path: glomers_stdio::process::anchored(&path), version: String::new() };
        plugin.set_version(blake3::hash(wasm));
        plugin
    }

    pub(super) fn set_version(&mut self, hash: blake3::Hash) {
        self.version = version_of(hash);
    }

    /// The hash of the file's present contents, or `None` if it is unreadable.
    pub(super) fn read_hash(&self) -> Option<blake3::Hash> {
        std::fs::read(&self.path).ok().map(|contents| blake3::hash(&contents))
    }

    pub(super) fn name(&self) -> String {
        self.path.file_stem().unwrap_or_default().to_string_lossy().into_owned()
    }
}

/// Requests the status of all processes, and returns the replies sorted by node. It returns shortly after every
/// known member has replied, or at a timeout.
pub async fn reports(client: &Client, names: &Names) -> Result<Vec<Report>> {
    collect(client, names.all_status(), "", has_all_members).await
}

/// Like [`reports`], but each node also reads its plugin file.
pub async fn reports_with_files(client: &Client, names: &Names) -> Result<Vec<Report>> {
    collect(client, names.all_status(), WITH_FILE, has_all_members).await
}

/// Like [`reports`], for the processes of one node.
pub(super) async fn reports_of(client: &Client, names: &Names, node: &str) -> Result<Vec<Report>> {
    collect(client, names.status(node), "", |_| true).await
}

fn has_all_members(found: &[Report]) -> bool {
    members(found).into_iter().all(|node| found.iter().any(|it| it.status.node == *node && it.is_active()))
}

/// Of a replicated node's processes that report themselves as active, only the one with the latest entry is.
fn mark_deposed(found: &mut [Report]) {
    for processes in found.chunk_by_mut(|one, other| one.status.node == other.status.node) {
        processes
            .sort_by_key(|it| it.replica.as_ref().map(|it| (it.role != Role::Active, Reverse(it.position))));
        let claims =
            processes.iter_mut().filter_map(|it| it.replica.as_mut()).filter(|it| it.role == Role::Active);
        claims.skip(1).for_each(|standing| standing.role = Role::Deposed);
    }
}

async fn collect(
    client: &Client,
    subject: String,
    request: &'static str,
    is_enough: fn(&[Report]) -> bool,
) -> Result<Vec<Report>> {
    let inbox = client.new_inbox();
    let mut answers = client.subscribe(inbox.clone()).await?;
    client.publish_with_reply(subject, inbox, request.into()).await?;
    let mut found = Vec::<Report>::new();
    let began = tokio::time::Instant::now();
    let until = began + REPLY_TIMEOUT;
    loop {
        let is_complete = !found.is_empty() && is_enough(&found);
        let until = if is_complete { until.min(began + 2 * began.elapsed() + STRAGGLER_WAIT) } else { until };
        let Ok(Some(answer)) = tokio::time::timeout_at(until, answers.next()).await else { return Ok(found) };
        if let Ok(report) = Report::parse(&answer.payload) {
            found.insert(found.partition_point(|other| other.status.node <= report.status.node), report);
            mark_deposed(&mut found);
        } else if answer.status.is_some() {
            return Ok(found); // The server reports that no node is subscribed.
        }
    }
}
