//! The connection of `host cluster upgrade`. It outlasts a restart of a NATS server, as the nodes do.

use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use async_nats::Client;
use async_nats::connection::State;
use tokio::time::{Instant, sleep};

use super::access::Access;
use super::names::Names;
use super::status::{self, LastSwap, Report};
use super::upgrade::{Action, Outcome, PENDING, UNCHECKED, UNRECOVERED, UpgradeRequest, request_with_inbox};

/// How long the command waits for a server to return.
const MAX_OUTAGE: Duration = Duration::from_secs(30);

/// How long the command waits for a node, which may be reconnecting to another server.
const MAX_ABSENCE: Duration = Duration::from_secs(10);

const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// A plugin can be between a change of its state and its write, so a loss must show in this many trials. A trial
/// that could not run is repeated as often.
const MAX_TRIALS: usize = 4;
const TRIAL_INTERVAL: Duration = Duration::from_millis(700);

/// A client of one cluster that reconnects.
pub struct Connection {
    client: Client,
    names: Names,
    /// The URLs of the servers, without credentials.
    servers: String,
}

/// The nodes' replies to a status request.
pub(super) struct Poll {
    pub reports: Vec<Report>,
    /// Whether the command had to wait for a server or a node.
    pub was_interrupted: bool,
}

impl Connection {
    /// Connects, or fails at once if no server is reachable.
    pub async fn open(access: &Access, names: Names) -> Result<Connection> {
        let client = access.connect_with(access.options()?.max_reconnects(None)).await?;
        Ok(Connection { client, names, servers: access.redacted_urls() })
    }

    /// See [`status::reports_with_files`]. It does not wait for a server or a node to return.
    pub async fn reports_with_files(&self) -> Result<Vec<Report>> {
        status::reports_with_files(&self.client, &self.names).await
    }

    /// Waits until the client is connected, and returns whether it had to wait.
    async fn await_server(&self) -> Result<bool> {
        let (began, mut has_waited) = (Instant::now(), false);
        while self.client.connection_state() != State::Connected {
            ensure!(
                began.elapsed() < MAX_OUTAGE,
                "lost the connection to the NATS server {}, and could not reconnect for {MAX_OUTAGE:?}; \
                 run this command again when the server is back",
                self.servers
            );
            sleep(RETRY_INTERVAL).await;
            has_waited = true;
        }
        Ok(has_waited)
    }

    /// Asks for the status of all active processes, and repeats that for a while if one of `expected` is missing.
    pub(super) async fn poll(&self, expected: &[Report]) -> Result<Poll> {
        let (mut connected_at, mut was_interrupted) = (Instant::now(), false);
        loop {
            if self.await_server().await? {
                (connected_at, was_interrupted) = (Instant::now(), true);
            }
            let is_last = connected_at.elapsed() >= MAX_ABSENCE;
            let mut reports = status::reports(&self.client, &self.names).await?;
            reports.retain(Report::is_active);
            if is_last || expected.iter().all(|node| is_among(node, &reports)) {
                return Ok(Poll { reports, was_interrupted });
            }
            was_interrupted = true;
            sleep(RETRY_INTERVAL).await;
        }
    }

    /// Sends an upgrade request to the node of this report, and waits for the outcome. If the plugin has
    /// work, it passes the reason to `on_wait`, and keeps the request pending for as long as `patience`
    /// allows.
    pub async fn request(
        &self,
        node: &Report,
        action: Action,
        patience: impl Fn() -> Duration,
        on_wait: impl Fn(&str),
    ) -> Result<Outcome> {
        let (inbox, mut since) = (self.client.new_inbox(), None::<Instant>);
        loop {
            let waits = since.map_or(Duration::ZERO, |since| since.elapsed()) < patience();
            let outcome =
                self.request_with_retries(node, UpgradeRequest { upgrade: action, waits }, &inbox).await;
            let outcome = outcome.with_context(|| format!("cannot upgrade {}", node.status.node))?;
            if outcome.swap.outcome != PENDING || !waits {
                return Ok(outcome);
            }
            if since.is_none() {
                on_wait(&outcome.swap.text);
                since = Some(Instant::now());
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    /// Repeats a request whose outcome may have been lost: once, and again after each reconnection.
    async fn request_with_retries(
        &self,
        node: &Report,
        request: UpgradeRequest,
        inbox: &str,
    ) -> Result<Outcome> {
        let mut retried_on = None;
        loop {
            self.await_server().await?;
            let outcome =
                request_with_inbox(&self.client, &self.names, &node.status.node, request, inbox.to_owned())
                    .await;
            if outcome.is_ok() || !is_among(node, &self.poll(std::slice::from_ref(node)).await?.reports) {
                return outcome;
            }
            let connects = self.client.statistics().connects.load(Ordering::Relaxed);
            if retried_on.replace(connects) == Some(connects) {
                return outcome;
            }
        }
    }

    /// What a restart of the node's running version would do wrong, if anything.
    pub async fn failed_restart(&self, node: &Report) -> Result<Option<LastSwap>> {
        let mut trials = 0;
        loop {
            let trial = self.request(node, Action::Trial, || Duration::ZERO, |_| ()).await?.swap;
            trials += 1;
            if ![UNRECOVERED, UNCHECKED].contains(&&*trial.outcome) || trials == MAX_TRIALS {
                return Ok(Some(trial).filter(|it| it.outcome != "checked"));
            }
            sleep(TRIAL_INTERVAL).await;
        }
    }
}

fn is_among(node: &Report, reports: &[Report]) -> bool {
    reports.iter().any(|report| report.status.node == node.status.node)
}
