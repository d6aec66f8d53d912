//! A rolling upgrade: asks a node to reload its own plugin file, and watches the upgraded nodes. No code travels over NATS.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use async_nats::{Client, RequestErrorKind};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use super::names::Names;
use super::status::{self, LastSwap, Report, last_swap};

/// How long a node may take to compile its file and to swap.
const PATIENCE: Duration = Duration::from_secs(300);

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// What a node is asked to do with its file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Action {
    /// Swap.
    Swap,
    /// Do all of a swap except its last step.
    Check,
    /// Swap, overriding the last refusal of the same file.
    Force,
}

/// The payload on a node's upgrade subject.
#[derive(Serialize, Deserialize)]
pub(super) struct Order {
    pub upgrade: Action,
}

/// A node's reply.
#[derive(Debug, Serialize, Deserialize)]
pub struct Outcome {
    /// What happened. Besides the outcomes of a swap, it can be `checked`.
    #[serde(flatten)]
    pub swap: LastSwap,
    /// The first digits of the hash of the version that is running now.
    pub version: String,
}

/// Asks one node, and waits for the outcome.
pub async fn request(client: &Client, names: &Names, node: &str, action: Action) -> Result<Outcome> {
    let (subject, order) = (names.upgrade(node), serde_json::to_vec(&Order { upgrade: action })?);
    // A node acknowledges at once, because a server drops a forbidden message without a reply.
    let inbox = client.new_inbox();
    let mut outcomes = client.subscribe(format!("{inbox}.outcome")).await?;
    match client
        .send_request(subject.clone(), async_nats::Request::new().inbox(inbox).payload(order.into()))
        .await
    {
        Ok(_) => {}
        Err(error) if error.kind() == RequestErrorKind::NoResponders => {
            bail!("nothing listens on {subject}; the node is down, or its host is too old and needs SIGHUP")
        }
        Err(error) => bail!("{error}; check that this NATS user may publish to {subject}"),
    }
    let reply =
        tokio::time::timeout(PATIENCE, futures_util::StreamExt::next(&mut outcomes)).await.ok().flatten();
    let reply = reply.with_context(|| format!("it reported no outcome within {PATIENCE:?}; see its log"))?;
    serde_json::from_slice(&reply.payload).context("cannot read its reply")
}

/// Polls the cluster for `period`, and at least once. Returns the first problem of a node in `upgraded`, which has each node's version.
pub async fn watch(
    client: &Client,
    names: &Names,
    upgraded: &BTreeMap<String, String>,
    period: Duration,
) -> Result<Option<String>> {
    let began = Instant::now();
    loop {
        let is_last = began.elapsed() >= period;
        let reports = status::reports(client, names).await?;
        let problem = upgraded.iter().find_map(|(node, version)| {
            let report = reports.iter().find(|report| report.status.node == *node);
            problem(report, version).map(|problem| format!("{node}: {problem}"))
        });
        if problem.is_some() || is_last {
            return Ok(problem);
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn problem(report: Option<&Report>, version: &str) -> Option<String> {
    let Some(report) = report else { return Some("it has stopped responding".to_owned()) };
    match last_swap(report) {
        None => Some("it has restarted".to_owned()),
        Some(swap) if report.status.version != version => Some(format!("{}: {}", swap.outcome, swap.text)),
        Some(_) => report.problems.first().cloned(),
    }
}
