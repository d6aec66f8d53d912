//! Detects two processes that run under the same node name. Both would reply to every request, and their
//! states would diverge.
//!
//! A starting node checks once whether its name is in use. That misses a process that starts at the same
//! time, or that is paused or partitioned, so every node also announces its process periodically.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use async_nats::Client;
use futures_util::StreamExt;
use tokio::sync::mpsc;
use tokio::time::{MissedTickBehavior, interval};

use super::access::server_name;
use super::health::Health;
use super::names::Names;

/// How long a starting node waits for a reply from another process with its name.
const TIMEOUT: Duration = Duration::from_secs(1);

/// How often a node announces its process.
const INTERVAL: Duration = Duration::from_secs(1);

/// The body of a status request that asks only for the [`identity`].
pub(super) const IDENTIFY: &str = "process";

/// Describes this process by its ID and IP address, so that an operator can find it.
pub(super) fn identity(client: &Client) -> String {
    format!("process {} on {}", std::process::id(), client.server_info().client_ip)
}

/// Fails if another process is already running as `node`.
pub(super) async fn ensure_unique(client: &Client, names: &Names, node: &str) -> Result<()> {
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

/// Starts a task that announces this process, and records a conflict while another one runs as `node`. The
/// processes of a replicated node all announce the same text, so they conflict only with an ordinary one.
pub(super) async fn watch(
    client: &Client,
    names: &Names,
    (node, is_replicated): (&str, bool),
    health: Health,
    warn: mpsc::Sender<String>,
) -> Result<()> {
    let subject = names.process(node);
    let mut processes =
        client.subscribe(subject.clone()).await.context("cannot subscribe to the node's NATS subject")?;
    let (client, node, cluster) = (client.clone(), node.to_owned(), names.cluster().to_owned());
    // Add a random suffix, because processes in different containers can have the same ID.
    let own = match is_replicated {
        true => "one with --replicated".to_owned(),
        false => {
            format!("{}, NATS server {}, {:08x}", identity(&client), server_name(&client), getrandom::u32()?)
        }
    };
    let mut due = interval(INTERVAL);
    due.set_missed_tick_behavior(MissedTickBehavior::Delay);
    tokio::spawn(async move {
        loop {
            tokio::select! {
                _ = due.tick() => {}
                process = processes.next() => {
                    let Some(process) = process else { return };
                    let process = String::from_utf8_lossy(&process.payload);
                    let text = format!(
                        "node {node} of the cluster {cluster} is also running in another process \
                         ({process}); stop one of them"
                    );
                    if process == own || !health.lock().record_conflict(Instant::now(), node.clone(), text.clone()) {
                        continue;
                    }
                    let _ = warn.try_send(format!("refusing client requests: {text}"));
                }
            }
            // Announce on each tick, and also to a newly seen process, which may have missed the earlier
            // announcements.
            let _ = client.publish(subject.clone(), own.clone().into()).await;
        }
    });
    Ok(())
}
