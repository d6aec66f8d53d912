//! A rolling upgrade: asks a node to reload its own plugin file. No code travels over NATS.

use std::time::Duration;

use anyhow::{Context, Result, bail};
use async_nats::{Client, RequestErrorKind};
use serde::{Deserialize, Serialize};

use super::names::Names;
use super::status::LastSwap;

/// How long a node may take to compile its file and to swap.
const PATIENCE: Duration = Duration::from_secs(300);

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
