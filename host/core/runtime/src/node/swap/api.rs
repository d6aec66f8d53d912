//! The methods with which a driver, or a program that embeds a node, requests swaps and observes them.

use super::handover::{OnLoss, Refusal};
use super::outcome::{Otherwise, SwapEvent, SwapOptions, Swapped};
use super::reports;
use super::shell::StateEditor;
use super::state::SwapRequest;
use super::wait::own_timers;
use crate::guest::{Level, Plugin, Trap};
use crate::node::{Environment, Node};

impl<E: Environment> Node<E> {
    /// Replaces the plugin, now or as soon as that loses no work. [`Node::take_swap_event`] returns the
    /// outcome. A new request replaces one that is still waiting.
    ///
    /// A refusal is not an error. An error means that the node has ended, as in [`Node::receive`].
    pub fn swap(&mut self, now_ns: u64, plugin: &Plugin, otherwise: Otherwise) -> Result<(), Trap> {
        self.swap_with(now_ns, plugin, otherwise, SwapOptions::default())
    }

    /// Like [`Node::swap`], but it can force the swap, or only check whether it would succeed.
    pub fn swap_with(
        &mut self,
        now_ns: u64,
        plugin: &Plugin,
        otherwise: Otherwise,
        options: SwapOptions,
    ) -> Result<(), Trap> {
        self.set_now(now_ns);
        if options.is_check && self.swapper.request().is_some() {
            let reason = "another swap is waiting for the plugin to become idle".to_owned();
            self.swapper.reports.push(SwapEvent::Checked { outcome: Err(reason) });
            return Ok(());
        }
        replace_request(self, now_ns, plugin, (otherwise, options), None)
    }

    /// Logs and reports a refused swap on behalf of the driver. Use it if a new plugin file does not load.
    pub fn refuse_swap(&mut self, reason: String) {
        self.log(Level::Error, &format!("hot swap failed, so the old plugin keeps running: {reason}"));
        self.swapper.reports.push(SwapEvent::Refused(reason.clone()));
        self.swapper.reports.last_swap = Some(Err(reason));
    }

    /// Takes the oldest swap, refusal or rollback that the caller has not seen. Any call that runs the plugin
    /// can add events, and the node keeps the last 64.
    #[inline]
    pub fn take_swap_event(&mut self) -> Option<SwapEvent> {
        self.swapper.reports.events.pop_front()
    }

    /// Takes the details of the last swap, or the reason for its refusal. It does not show rollbacks.
    pub fn take_swap(&mut self) -> Option<Result<Swapped, String>> {
        self.swapper.reports.last_swap.take()
    }

    /// The [version](Plugin::version) that is running.
    pub fn running_version(&self) -> [u8; 32] {
        self.runner.plugin.version()
    }

    /// The last version that crashed and was replaced. The node refuses to swap to it until another version
    /// has been swapped in.
    pub fn rejected_version(&self) -> Option<[u8; 32]> {
        self.swapper.rejected().map(Into::into)
    }

    /// The running version, one that waits to replace it, and those to which the node can roll back.
    pub fn known_versions(&self) -> Vec<[u8; 32]> {
        let requested = self.swapper.request().map(|request| &request.plugin);
        let fallbacks = self.swapper.fallbacks();
        [&self.runner.plugin].into_iter().chain(requested).chain(fallbacks).map(Plugin::version).collect()
    }

    /// Whether the running version is new, so that a crash would start a rollback instead of ending the node.
    pub fn is_on_probation(&self) -> bool {
        self.swapper.probation().is_some()
    }

    /// Why the node is degraded: its version has crashed during its probation, and it has not rolled back.
    pub fn degradation(&self) -> Option<&str> {
        self.swapper.degradation().map(|degradation| &*degradation.reason)
    }

    /// How often the running version has crashed without being replaced.
    pub fn crash_count(&self) -> usize {
        self.swapper.recovery().map_or(0, |recovery| recovery.crashes)
    }

    /// The first crash of the running version, and the limit that caused it.
    pub fn first_crash(&self) -> Option<&Trap> {
        self.swapper.recovery().map(|recovery| &recovery.trap)
    }
}

/// Like [`Node::swap_with`], but even a check replaces a request that is waiting.
pub fn replace_request<E: Environment>(
    node: &mut Node<E>,
    now_ns: u64,
    plugin: &Plugin,
    (otherwise, options): (Otherwise, SwapOptions),
    editor: Option<StateEditor>,
) -> Result<(), Trap> {
    node.set_now(now_ns);
    node.swapper.reports.has_rejected_state = false;
    let accepts_loss = node.swapper.named_loss.take() == Some(plugin.digest) && options.is_forced;
    let otherwise = if options.is_check { Otherwise::Refuse } else { otherwise };
    let on_loss = if accepts_loss { OnLoss::Warn } else { OnLoss::Refuse };
    let plugin = plugin.clone();
    let request =
        SwapRequest { plugin, otherwise, options, on_loss, editor, was_replayed: false, awaits_jobs: false };
    own_timers::warn_of_stopped_clock(node);
    node.swapper.begin_request(now_ns, node.runner.node_index(), request);
    node.end_input(now_ns)
}

/// Whether the node keeps trying an upgrade or its check.
pub fn has_pending_upgrade<E: Environment>(node: &Node<E>) -> bool {
    node.swapper.request().is_some_and(|request| request.options.is_upgrade)
}

/// Stops those attempts, because their command no longer waits.
pub fn withdraw_upgrade<E: Environment>(node: &mut Node<E>, now_ns: u64) -> Result<(), Trap> {
    if has_pending_upgrade(node) {
        node.swapper.end_request();
    }
    node.fire(now_ns)
}

/// Gives up a swap that is in its rehearsal, because the node is shutting down.
pub fn withdraw_rehearsal<E: Environment>(node: &mut Node<E>) {
    if node.swapper.rehearsal.is_running() {
        let request = node.swapper.request().expect("a rehearsal has a request").clone();
        node.swapper.end_request();
        node.swapper.release_held();
        reports::refusal(node, &request, Refusal::failure("the node is shutting down"));
    }
}

#[cfg(test)]
impl<E: Environment> Node<E> {
    /// The number of events that a crash would replay.
    pub(in crate::node) fn events_to_replay(&self) -> usize {
        let recorded = self.runner.recording.as_ref().map_or(0, |recording| recording.events.len());
        recorded - self.runner.standby.replica.as_ref().map_or(0, |replica| replica.events)
    }
}
