//! Logs a node's lost messages and connection events, and replies to status requests.

use std::time::Instant;

use async_nats::{Event, Message, ServerError};
use glomers_runtime::guest::Level;
use glomers_stdio::process::Fatal;
use serde_json::value::{RawValue, to_raw_value};

use super::{FLUSH_TIMEOUT, Server};
use crate::access::server_name;
use crate::request_types::RequestTypes;
use crate::status::{Report, Status, WITH_FILE};
use crate::{admission, duplicates, wire};

impl Server<'_> {
    /// Counts lost messages. To avoid flooding the log, it warns only when the total reaches another power of
    /// two.
    pub(super) fn lost(&mut self, reason: &'static str, what: &str, count: u64) {
        let before = self.metrics.lost(reason, count);
        let total = before + count;
        if total.checked_ilog2() != before.checked_ilog2() {
            let text = format!("lost ({reason}): {what}; {total} so far for this reason");
            self.node.log(Level::Warn, &text);
        }
    }

    pub(super) fn log_connection_event(&mut self, event: &Event) {
        self.record_health(event);
        match event {
            Event::Connected => {
                self.metrics.connected();
                self.connection_error.clear();
                let server = server_name(&self.client);
                self.node.log(Level::Info, &format!("reconnected to the NATS server {server}"));
            }
            Event::SlowConsumer(_) => {
                self.lost(wire::SLOW_NODE, "a message that arrived faster than this process could read it", 1)
            }
            Event::Disconnected => {
                self.node.log(Level::Warn, "lost the connection to the NATS server; connecting again");
            }
            event => {
                // While no server is reachable, the same event arrives several times a second. Log it once.
                let connection_error = event.to_string();
                if connection_error != self.connection_error {
                    self.node.log(Level::Warn, &format!("NATS: {connection_error}"));
                    self.connection_error = connection_error;
                }
            }
        }
    }

    /// Updates the node's health from a connection event. This matches text, because NATS reports a refused
    /// publish or subscription only in a later `-ERR` line, whose wording is part of its protocol.
    fn record_health(&self, event: &Event) {
        let mut health = self.health.lock();
        match event {
            Event::Disconnected => health.subscription_error = None,
            Event::ServerError(ServerError::Other(error))
                if error.to_lowercase().contains("subscription") =>
            {
                health.subscription_error = Some(error.clone());
            }
            Event::ServerError(ServerError::Other(error)) => {
                health.record_send_failure(Instant::now(), error.clone())
            }
            _ => {}
        }
    }

    pub(super) async fn reply_with_status(&mut self, request: Message) -> Result<(), Fatal> {
        let Some(inbox) = request.reply.filter(|it| self.names.may_reply_to(it)) else { return Ok(()) };
        // Another task replies to this request.
        if request.payload == admission::REQUEST {
            return Ok(());
        }
        if request.payload == duplicates::IDENTIFY {
            let reply = self.client.publish(inbox, duplicates::identity(&self.client).into());
            let _ = tokio::time::timeout(FLUSH_TIMEOUT, reply).await;
            return Ok(());
        }
        self.check_disk();
        let state = self.node.inspect().map_err(|trap| ("during state inspection".to_owned(), trap))?;
        let status = Status {
            node: self.member.node.clone(),
            nodes: self.member.nodes.clone(),
            plugin: self.plugin.name(),
            version: self.plugin.version.clone(),
            up: self.began.elapsed().as_secs(),
            server: server_name(&self.client),
            messages: self.metrics.totals(),
            memory: self.node.memory_bytes(),
            state: state.and_then(|state| RawValue::from_string(state).ok()),
        };
        let (problems, failures) = {
            let (health, now) = (self.health.lock(), Instant::now());
            (health.problems(now), health.failures(now))
        };
        let is_for_upgrade = request.payload == WITH_FILE;
        let count = |types: &mut RequestTypes| {
            types.age_open(Instant::now());
            types.counters(Instant::now(), is_for_upgrade)
        };
        let requests = Some(count(&mut self.health.lock().request_types));
        let calls = count(&mut self.health.lock().calls);
        let replica = self.health.lock().replica(Instant::now());
        let mut report = Report {
            status,
            replica,
            problems,
            last_swap: self.last_swap.clone(),
            on_probation: self.node.is_on_probation(),
            crashed_version: self.crashed_version(),
            failures,
            requests,
            calls,
            version_age_ms: self.version_changed.map(|at| at.elapsed().as_millis() as u64),
            file: is_for_upgrade.then(|| self.plugin_file()),
            has_service_data: is_for_upgrade && self.services.hold_data(),
            is_undeclared: is_for_upgrade && self.formats.is_undeclared,
            errors: self.metrics.errors().clone(),
        };
        let mut text = serde_json::to_vec(&report).expect("it is JSON");
        if text.len() > self.client.max_payload() {
            report.status.state = to_raw_value("the state is larger than the NATS server's max_payload").ok();
            text = serde_json::to_vec(&report).expect("it is JSON");
        }
        // If the reply cannot be sent, the requester times out.
        let _ = tokio::time::timeout(FLUSH_TIMEOUT, self.client.publish(inbox, text.into())).await;
        Ok(())
    }
}
