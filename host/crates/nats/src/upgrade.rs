//! A rolling upgrade: asks a node to reload its own plugin file. No code travels over NATS.

use std::time::Duration;

use anyhow::{Context, Result, bail};
use async_nats::{Client, RequestErrorKind, Subject, Subscriber};
use futures_util::StreamExt;
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

use super::names::Names;
use super::status::LastSwap;

/// How long a node may take to compile its file and to swap.
const UPGRADE_TIMEOUT: Duration = Duration::from_secs(300);

/// How often a node sends a heartbeat while it works on an upgrade request.
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(500);

/// A node that has sent no heartbeat for this long is presumed dead. So is a command that has not repeated
/// its pending request.
pub(super) const MAX_SILENCE: Duration = Duration::from_secs(5);

/// The outcome of a request that waits for the plugin's work.
pub(super) const PENDING: &str = "pending";

/// The outcome of a trial start whose state lacks some of the live one.
pub const UNRECOVERED: &str = "unrecovered";

/// The outcome of a trial start that could not run.
pub const UNCHECKED: &str = "unchecked";

/// What a node is asked to do with its file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Action {
    /// Swap to the version in the file.
    Swap,
    /// Check that a swap would succeed, but keep the running version.
    Check,
    /// Swap, overriding the last refusal of the same file.
    Force,
    /// Check that the running version could restart from the disk. The file is not read.
    Trial,
}

/// The payload on a node's upgrade subject.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct UpgradeRequest {
    pub upgrade: Action,
    /// Whether the outcome may be [`PENDING`]. The sender then repeats the request with the same reply
    /// subject, or withdraws it by a repetition without this flag.
    #[serde(default)]
    pub waits: bool,
}

/// A node's acknowledgement of an upgrade request.
pub(super) const RECEIPT: &str = r#"{"heartbeats":true}"#;

/// The result of an upgrade request, as the node reports it.
#[derive(Debug, Serialize, Deserialize)]
pub struct Outcome {
    /// What happened. Besides the outcomes of a swap, it can be `checked`.
    #[serde(flatten)]
    pub swap: LastSwap,
    /// The first digits of the hash of the version that is running now.
    pub version: String,
}

/// Sends an upgrade request to one node, and waits for the outcome.
pub async fn request(client: &Client, names: &Names, node: &str, action: Action) -> Result<Outcome> {
    request_with_inbox(
        client,
        names,
        node,
        UpgradeRequest { upgrade: action, waits: false },
        client.new_inbox(),
    )
    .await
}

/// Like [`request`]. A node carries out a repeated request with the same inbox only once.
pub(super) async fn request_with_inbox(
    client: &Client,
    names: &Names,
    node: &str,
    request: UpgradeRequest,
    inbox: String,
) -> Result<Outcome> {
    let (subject, order) = (names.upgrade(node), serde_json::to_vec(&request)?);
    // The node acknowledges the request before it swaps. Otherwise a slow swap would look like a forbidden
    // request, which the server drops without a reply.
    let mut outcomes = client.subscribe(format!("{inbox}.outcome")).await?;
    let heartbeats = client.subscribe(format!("{inbox}.alive")).await?;
    match client
        .send_request(subject.clone(), async_nats::Request::new().inbox(inbox).payload(order.into()))
        .await
    {
        Ok(_) => {}
        Err(error) if error.kind() == RequestErrorKind::NoResponders => {
            bail!("nothing listens on {subject}; the node is down")
        }
        Err(error) => bail!("{error}; check that this NATS user may publish to {subject}"),
    }
    let reply = tokio::select! {
        biased;
        reply = timeout(UPGRADE_TIMEOUT, outcomes.next()) => reply.ok().flatten(),
        () = wait_for_missed_heartbeats(heartbeats) => bail!("it has stopped responding before it reported an outcome; see its log"),
    };
    let reply =
        reply.with_context(|| format!("it reported no outcome within {UPGRADE_TIMEOUT:?}; see its log"))?;
    serde_json::from_slice(&reply.payload).context("cannot read its reply")
}

/// Sends heartbeats to the requester. This is a separate task, because a large swap can block the event loop
/// for longer than [`MAX_SILENCE`].
pub(super) async fn send_heartbeats(client: Client, inbox: Subject) {
    loop {
        sleep(HEARTBEAT_INTERVAL).await;
        let _ = client.publish(format!("{inbox}.alive"), "".into()).await;
    }
}

async fn wait_for_missed_heartbeats(mut heartbeats: Subscriber) {
    while let Ok(Some(_)) = timeout(MAX_SILENCE, heartbeats.next()).await {}
}
