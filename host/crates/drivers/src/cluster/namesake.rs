//! Other processes that serve under the same name: both would answer everything, and neither knows what the other was told.
//! Who starts asks once whether somebody is there. That does not find those who start at the same moment, nor one that was
//! stopped or cut off while another took its place; so every node says now and then which process it is.

use std::time::Duration;

use anyhow::{Context, Result, bail};
use async_nats::Client;
use futures_util::StreamExt;
use tokio::sync::mpsc;
use tokio::time::{MissedTickBehavior, interval};

use super::access::server_name;
use super::names::Names;

/// How long another process may take to say that it is there.
const TIMEOUT: Duration = Duration::from_secs(1);

/// How often a node says which process it is.
const INTERVAL: Duration = Duration::from_secs(10);

/// The body of a status request that asks only for the [`identity`]. Earlier versions reply with their status.
pub(super) const IDENTIFY: &str = "process";

/// This process, as an operator can find it.
pub(super) fn identity(client: &Client) -> String {
    format!("process {} on {}", std::process::id(), client.server_info().client_ip)
}

/// Fails if another process serves already.
pub(super) async fn refuse(client: &Client, names: &Names, node: &str) -> Result<()> {
    let asked = client.request(names.status(node), IDENTIFY.into());
    if let Ok(Ok(reply)) = tokio::time::timeout(TIMEOUT, asked).await {
        let reply = String::from_utf8_lossy(&reply.payload);
        let process = if reply.starts_with("process ") { &reply } else { "that process" };
        bail!(
            "node {node} of the cluster {} is already running in another process; stop {process}, or \
             choose another --node",
            names.cluster()
        );
    }
    Ok(())
}

/// Warns of every other process, once, for as long as this one lasts.
pub(super) async fn watch(
    client: &Client,
    names: &Names,
    node: &str,
    warn: mpsc::Sender<String>,
) -> Result<()> {
    let subject = names.process(node);
    let mut processes =
        client.subscribe(subject.clone()).await.context("cannot subscribe to the node's NATS subject")?;
    let (client, node, cluster) = (client.clone(), node.to_owned(), names.cluster().to_owned());
    // In containers two processes may have the same number.
    let own =
        format!("{}, NATS server {}, {:08x}", identity(&client), server_name(&client), getrandom::u32()?);
    let mut known = vec![own.clone()];
    let mut due = interval(INTERVAL);
    due.set_missed_tick_behavior(MissedTickBehavior::Delay);
    tokio::spawn(async move {
        loop {
            tokio::select! {
                _ = due.tick() => {}
                process = processes.next() => {
                    let Some(process) = process else { return };
                    let process = String::from_utf8_lossy(&process.payload).into_owned();
                    if known.contains(&process) {
                        continue;
                    }
                    let text = format!(
                        "node {node} of the cluster {cluster} is also running in another process \
                         ({process}): both reply to requests, and their states diverge; stop one of them"
                    );
                    known.push(process);
                    let _ = warn.send(text).await;
                }
            }
            // Also to whoever has just been heard for the first time, and may not have listened before.
            let _ = client.publish(subject.clone(), own.clone().into()).await;
        }
    });
    Ok(())
}
