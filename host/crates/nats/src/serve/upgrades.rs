//! The node's side of a rolling upgrade, and the record of its swaps.

use std::task::Poll;
use std::time::Instant;

use async_nats::{Message, Subject};
use futures_util::{FutureExt, StreamExt};
use glomers_protocol::ErrorCode;
use glomers_runtime::guest::Level;
use glomers_runtime::node::{
    Environment, FailedRestart, Node, SwapEvent, SwapOptions, has_pending_upgrade, try_restart,
    withdraw_upgrade,
};
use glomers_stdio::process::{Fatal, Process, Version, fallback, request_reload, swap};
use tokio::task::JoinSet;

use super::{FLUSH_TIMEOUT, Server};
use crate::replica::Outgoing;
use crate::status::{LastSwap, PluginFile, version_of};
use crate::upgrade::{
    Action, MAX_SILENCE, Outcome, PENDING, RECEIPT, UNCHECKED, UNRECOVERED, UpgradeRequest, send_heartbeats,
};

/// An upgrade request that has no outcome yet.
pub(super) struct OpenUpgrade {
    /// The subject on which to publish the outcome.
    reply: String,
    /// Whether the node has received the reloaded file. Earlier outcomes belong to other swaps.
    has_started: bool,
    /// While the swap waits for the plugin's work: the reason, and when the command last asked.
    pending: Option<(String, Instant)>,
    /// Whether the request is for a check of a restart, instead of a swap.
    is_trial: bool,
    /// The task that sends heartbeats to the requester. Dropping the set stops it.
    _heartbeats: JoinSet<()>,
}

/// Continues the check of a restart, and returns its outcome when it has ended.
fn trial(node: &mut Node<Process>) -> Option<LastSwap> {
    const ADVICE: &str = "Keep the node running, and upgrade it to a version that reads this data";
    let (outcome, text) = match try_restart(node) {
        Poll::Pending => return None,
        Poll::Ready(None) => ("checked", String::new()),
        Poll::Ready(Some(FailedRestart::Crash(reason))) => {
            let text =
                "its plugin cannot start from the disk that it has written, so the next restart would fail";
            ("refused", format!("{text}: {reason}. {ADVICE}"))
        }
        Poll::Ready(Some(FailedRestart::Loss(parts))) => (
            UNRECOVERED,
            format!("a restart would not recover what its plugin has written: {parts}. {ADVICE}"),
        ),
        Poll::Ready(Some(FailedRestart::Unchecked(reason))) => {
            (UNCHECKED, format!("the node could not check a restart: {reason}. Run this command again"))
        }
    };
    Some(LastSwap { outcome: outcome.to_owned(), text })
}

impl Server<'_> {
    /// Acknowledges an upgrade request, and begins, renews or withdraws it.
    pub(super) async fn start_upgrade(&mut self, message: Message) -> Result<(), Fatal> {
        let upgrade_request = serde_json::from_slice(&message.payload);
        let inbox = message.reply.clone().filter(|it| self.names.may_reply_to(it));
        let (Ok(request @ UpgradeRequest { .. }), Some(inbox)) = (upgrade_request, inbox) else {
            let client = self.names.sender(message.reply.as_deref()).unwrap_or_default();
            self.wire.add_caller(&client);
            let text = r#"expected {"upgrade": "swap"}, "check", "force" or "trial""#;
            self.reply_error(&client, None, ErrorCode::MALFORMED_REQUEST, text).await;
            self.node.log(Level::Warn, "ignored a malformed request for an upgrade");
            return Ok(());
        };
        let reply = format!("{inbox}.outcome");
        let _ = tokio::time::timeout(FLUSH_TIMEOUT, self.client.publish(inbox.clone(), RECEIPT.into())).await;
        let is_new = self.last_outcome.as_ref().is_none_or(|(subject, _)| *subject != reply);
        if let Some(OpenUpgrade { reply: subject, pending: Some((text, asked)), .. }) =
            &mut self.upgrade_request
        {
            if *subject == reply && request.waits {
                *asked = Instant::now();
                let pending = LastSwap { outcome: PENDING.to_owned(), text: text.clone() };
                self.send_outcome(reply, pending).await;
                return Ok(());
            }
            // A new upgrade replaces a pending one, whose command the operator may have interrupted.
            if *subject == reply || matches!(request.upgrade, Action::Force | Action::Swap) && is_new {
                self.withdraw_upgrade()?;
            }
        }
        self.begin_upgrade(request, inbox, reply).await;
        Ok(())
    }

    /// Asks the reload thread to read and compile the plugin file, unless the request has an outcome at once.
    async fn begin_upgrade(&mut self, request: UpgradeRequest, inbox: Subject, reply: String) {
        let UpgradeRequest { upgrade, waits } = request;
        // A command that has lost its connection repeats its request with the same reply subject.
        if let Some((_, outcome)) = self.last_outcome.clone().filter(|(subject, _)| *subject == reply) {
            return self.send_outcome(reply, outcome).await;
        }
        if self.upgrade_request.as_ref().is_some_and(|open| open.reply == reply) {
            return;
        }
        self.check_disk();
        let other =
            self.upgrade_request.as_ref().map(|_| "another upgrade of this node is in progress".to_owned());
        if let Some(text) = self.disk_loss.clone().or(other) {
            return self.send_outcome(reply, LastSwap { outcome: "refused".to_owned(), text }).await;
        }
        let mut heartbeats = JoinSet::new();
        heartbeats.spawn(send_heartbeats(self.client.clone(), inbox));
        let is_trial = upgrade == Action::Trial;
        self.upgrade_request =
            Some(OpenUpgrade { reply, has_started: false, pending: None, is_trial, _heartbeats: heartbeats });
        if is_trial {
            return;
        }
        let (is_forced, is_check) = (upgrade == Action::Force, upgrade == Action::Check);
        let mut options = SwapOptions::default().forced(is_forced).check(is_check).single_attempt(!waits);
        options.is_upgrade = true;
        request_reload(&self.process.reload, options);
    }

    /// Withdraws a pending request whose command has gone, because nobody would watch a later swap.
    pub(super) async fn expire_upgrade(&mut self) -> Result<(), Fatal> {
        let pending = self.upgrade_request.as_ref().and_then(|open| open.pending.as_ref());
        if pending.is_none_or(|(_, asked)| asked.elapsed() < MAX_SILENCE) {
            return Ok(());
        }
        // The node itself may have been too busy to read the command's repetition.
        match self.inputs.upgrade_requests.next().now_or_never().flatten() {
            Some(message) => self.start_upgrade(message).await,
            None => self.withdraw_upgrade(),
        }
    }

    fn withdraw_upgrade(&mut self) -> Result<(), Fatal> {
        let open = self.upgrade_request.take_if(|_| has_pending_upgrade(&self.node));
        let Some(OpenUpgrade { reply, pending: Some((text, _)), .. }) = open else { return Ok(()) };
        self.last_outcome = Some((reply, LastSwap { outcome: "refused".to_owned(), text }));
        self.node.log(Level::Info, "the upgrade's command no longer waits, so the node stops trying to swap");
        let now_ns = self.node.environment().now_ns();
        withdraw_upgrade(&mut self.node, now_ns).map_err(|trap| ("during a hot swap".to_owned(), trap))
    }

    /// Swaps to a version, or reports why it cannot be used.
    pub(super) fn swap_to(&mut self, version: Version) -> Result<(), Fatal> {
        if let Some(upgrade_request) = &mut self.upgrade_request {
            upgrade_request.has_started |= version.options.is_upgrade;
        }
        swap(&mut self.node, &self.process.reload, version)
    }

    /// Reports swaps, refusals and crashes to the status, the metrics, the health check and any open upgrade
    /// request.
    pub(super) async fn report_swaps(&mut self) {
        let mut outcome = None::<LastSwap>;
        while let Some(event) = self.node.take_swap_event() {
            let is_check = matches!(event, SwapEvent::Checked { .. });
            let is_same_version = self.plugin.version == version_of(self.node.running_version().into());
            if !is_same_version {
                (self.version_changed, self.rejected_earlier) = (Some(Instant::now()), None);
            }
            if matches!(event, SwapEvent::Swapped { .. }) {
                self.health.lock().record_swap();
            }
            let swap = LastSwap::of(event);
            if !is_check {
                self.plugin.set_version(self.node.running_version().into());
                self.health.lock().degradation = self.node.degradation().map(str::to_owned);
                self.metrics.set_version(&self.plugin.version, Some(&swap.outcome));
                self.last_swap = Some(swap.clone());
            }
            // A request that waited during the swap can crash the new version at once. That crash is then the
            // outcome.
            let is_outcome = match &outcome {
                Some(earlier) if earlier.outcome == "refused" => !swap.is_crash(),
                None => !swap.is_crash(),
                Some(earlier) => swap.is_crash() && earlier.outcome != "checked",
            };
            if is_outcome {
                outcome = Some(swap);
            }
        }
        let Some(open) = self.upgrade_request.as_mut() else { return };
        let swap = if open.is_trial { trial(&mut self.node) } else { outcome.filter(|_| open.has_started) };
        let Some(LastSwap { outcome, text }) = swap else { return };
        if !has_pending_upgrade(&self.node) {
            return self.end_upgrade(LastSwap { outcome, text }).await;
        }
        open.pending = Some((text.clone(), Instant::now()));
        let reply = open.reply.clone();
        self.send_outcome(reply, LastSwap { outcome: PENDING.to_owned(), text }).await;
    }

    /// Sends the final outcome of the open upgrade request, if there is one.
    pub(super) async fn end_upgrade(&mut self, swap: LastSwap) {
        let Some(OpenUpgrade { reply, .. }) = self.upgrade_request.take() else { return };
        self.last_outcome = Some((reply.clone(), swap.clone()));
        self.send_outcome(reply, swap).await;
    }

    /// Reports that the node has started with its fallback instead of this version.
    pub(super) fn report_earlier_rollback(&mut self, rejected: String) {
        let text = format!("{rejected} crashed before the node's last restart; see the earlier log");
        self.last_swap = Some(LastSwap { outcome: "rolled-back".to_owned(), text });
        (self.rejected_earlier, self.version_changed) = (Some(rejected), None);
    }

    pub(super) fn crashed_version(&self) -> Option<String> {
        let running = self.node.first_crash().map(|_| self.node.running_version());
        let version = running.or(self.node.rejected_version()).map(|hash| version_of(hash.into()));
        version.or_else(|| self.rejected_earlier.clone())
    }

    pub(super) fn plugin_file(&mut self) -> PluginFile {
        let file = self.plugin.read_hash();
        let started = |file| fallback::version_after_restart(&mut self.node, &self.member.node, file);
        PluginFile {
            version: file.map(version_of),
            after_restart: self.bundled.or(file).map(started).map(version_of),
        }
    }

    async fn send_outcome(&mut self, subject: String, swap: LastSwap) {
        let outcome = Outcome { swap, version: self.plugin.version.clone() };
        self.post(Outgoing::Outcome, &subject, &serde_json::to_string(&outcome).expect("it is JSON")).await;
    }
}
