//! The methods with which a driver, or a program that embeds a node, requests swaps and observes them.

use std::task::Poll;

use super::runner::background::Background;
use super::runner::old_timers;
use super::swap::disk::watched::{self, FailedRestart};
use super::swap::handover::plan::{Accepts, StateEditor};
use super::swap::handover::variables;
use super::swap::state::{Pending, Rehearsal};
use super::swap::{Otherwise, SwapEvent, SwapOptions, Swapped, invariants, reports, request};
use super::{Environment, Node};
use crate::guest::{Plugin, Trap};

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
        if options.is_check && self.swap.pending.is_some() {
            let reason = "another swap is waiting for the plugin to become idle".to_owned();
            reports::push(&mut self.swap, SwapEvent::Checked { outcome: Err(reason) });
            return Ok(());
        }
        replace_request(self, now_ns, plugin, (otherwise, options), None)
    }

    /// Logs and reports a refused swap on behalf of the driver. Use it if a new plugin file does not load.
    pub fn refuse_swap(&mut self, reason: String) {
        reports::refuse(&mut self.swap, &mut self.runner, reason);
    }

    /// Takes the oldest swap, refusal or rollback that the caller has not seen. Any call that runs the plugin
    /// can add events, and the node keeps the last 64.
    #[inline]
    pub fn take_swap_event(&mut self) -> Option<SwapEvent> {
        self.swap.events.pop_front()
    }

    /// Takes the details of the last swap, or the reason for its refusal. It does not show rollbacks.
    pub fn take_swap(&mut self) -> Option<Result<Swapped, String>> {
        self.swap.last_swap.take()
    }

    /// The [version](Plugin::version) that is running.
    pub fn running_version(&self) -> [u8; 32] {
        self.runner.plugin.version()
    }

    /// The last version that crashed and was replaced. The node refuses to swap to it until another version
    /// has been swapped in.
    pub fn rejected_version(&self) -> Option<[u8; 32]> {
        self.swap.rejected.map(Into::into)
    }

    /// The running version, one that waits to replace it, and those to which the node can roll back.
    pub fn known_versions(&self) -> Vec<[u8; 32]> {
        let requested = self.swap.pending.as_ref().map(|request| &request.plugin);
        let fallbacks = self.swap.fallbacks();
        [&self.runner.plugin].into_iter().chain(requested).chain(fallbacks).map(Plugin::version).collect()
    }

    /// Whether the running version is new, so that a crash would start a rollback instead of ending the node.
    pub fn is_on_probation(&self) -> bool {
        self.swap.probation.is_some()
    }

    /// Why the node is degraded: its version has crashed during its probation, and it has not rolled back.
    pub fn degradation(&self) -> Option<&str> {
        self.swap.degradation().map(|degradation| &*degradation.reason)
    }

    /// How often the running version has crashed without being replaced.
    pub fn crash_count(&self) -> usize {
        self.swap.recovery.as_ref().map_or(0, |recovery| recovery.crashes)
    }

    /// The first crash of the running version, and the limit that caused it.
    pub fn first_crash(&self) -> Option<&Trap> {
        self.swap.recovery.as_ref().map(|recovery| &recovery.trap)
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
    let accepts = match (&editor, options.is_forced) {
        (Some(_), _) => Accepts::Everything,
        (None, true) => Accepts::Forced(Vec::new()),
        (None, false) => Accepts::Nothing,
    };
    let request = Pending {
        plugin: plugin.clone(),
        otherwise: if options.is_check { Otherwise::Refuse } else { otherwise },
        options,
        editor,
        accepts,
        is_blocked: false,
        was_replayed: false,
        rehearsal: Rehearsal::Due,
    };
    node.swap.begin_request(now_ns, node.runner.node_index(), request);
    node.settle(now_ns)
}

/// Whether the node keeps trying an upgrade or its check.
pub fn has_pending_upgrade<E: Environment>(node: &Node<E>) -> bool {
    node.swap.pending.as_ref().is_some_and(|request| request.options.is_upgrade)
}

/// Stops those attempts, because their command no longer waits.
pub fn withdraw_upgrade<E: Environment>(node: &mut Node<E>, now_ns: u64) -> Result<(), Trap> {
    if has_pending_upgrade(node) {
        node.swap.end_request();
    }
    node.fire(now_ns)
}

/// Gives up a swap that is in its rehearsal, because the node is shutting down.
pub fn withdraw_rehearsal<E: Environment>(node: &mut Node<E>) {
    if node.swap.is_rehearsing() {
        request::refuse_for_shutdown(&mut node.swap, &mut node.runner);
    }
}

/// Makes a node refuse any version that could not restart. Use it if the disk outlasts the process.
pub fn require_restartable<E: Environment>(node: &mut Node<E>) {
    node.swap.disk.are_required = true;
}

/// Makes a trial start of the running version, in the background if the node can fork. Call this again after
/// each of the node's alarms, until the result is ready.
pub fn try_restart<E: Environment>(
    Node { runner, swap, restart_check, .. }: &mut Node<E>,
) -> Poll<Option<FailedRestart>> {
    let (plugin, previous, now_ns) =
        (runner.plugin.clone(), swap.fallbacks().last(), runner.core().environment.now_ns());
    let check = |runner: &mut _| watched::check(runner, swap.disk.clone(), previous);
    // A result is stale if the node has swapped since its check began.
    if restart_check.as_ref().is_none_or(|(checked, _)| *checked != plugin.version()) {
        let copy =
            swap.disk.are_required.then(|| Background::fork(runner, previous.unwrap_or(&plugin), check));
        *restart_check = copy.and_then(Result::ok).map(|copy| (plugin.version(), copy));
    }
    let result = match restart_check.as_mut().map(|(_, copy)| copy.poll(now_ns)) {
        Some(None) => return Poll::Pending,
        result => result.flatten().and_then(Result::ok),
    };
    // If the copy has failed, the node makes the check itself.
    let (failure, checks) = result.unwrap_or_else(|| check(runner));
    (swap.disk, *restart_check) = (checks, None);
    Poll::Ready(failure)
}

/// Saves the node's state, and describes what a swap would lose. The node must not run afterwards, because
/// these calls are not recorded, and may trap.
pub fn final_state_warnings<E: Environment>(Node { runner, .. }: &mut Node<E>) -> Vec<String> {
    if runner.has_started && runner.guest.can_migrate() {
        let of_timers = runner.old_timers.were_renewed.then(|| old_timers::WARNING.to_owned());
        variables::final_warnings(runner).into_iter().chain(of_timers).collect()
    } else {
        Vec::new()
    }
}

/// Returns the first invariant that the node violates. A violation is a bug in the host, whatever the plugin
/// does.
pub fn check_swap_invariants<E: Environment>(node: &mut Node<E>) -> Result<(), &'static str> {
    invariants::check(&node.swap, &mut node.runner)
}

/// What `host shell` needs from a simulated node: swaps that edit the state, and the reasons for failures.
pub mod shell {
    use crate::guest::{Guest, Plugin, Trap};
    pub use crate::node::swap::handover::plan::{Reload, StateEditor};
    use crate::node::swap::recovery::probation;
    pub use crate::node::swap::{Hindrance, keeps_data};

    use crate::node::swap::saving::list_work;
    use crate::node::task_names::summarize;
    use crate::node::{Environment, Node};

    /// What has kept the last requested version from running.
    pub fn hindrance<E: Environment>(node: &Node<E>) -> Hindrance {
        node.swap.hindrance
    }

    /// Starts a copy of `plugin` as on a new node, and returns the warnings about its state, or why it cannot
    /// save it. `None` if it does not start.
    pub fn try_fresh<E: Environment>(
        node: &mut Node<E>,
        plugin: &Plugin,
    ) -> Option<Result<Vec<String>, String>> {
        node.runner.with_fresh(plugin, |instance| {
            Some(match plugin.can_migrate() {
                true => instance.snapshot().unwrap_or_else(|trap| Err(trap.reason)).map(|_| {
                    super::variables::warnings(&instance.variables().ok().flatten().unwrap_or_default())
                }),
                false => Err("it does not export `migrate`".to_owned()),
            })
        })
    }

    /// Names the handlers that have not ended, if there are any.
    pub fn open_handlers<E: Environment>(node: &mut Node<E>) -> Result<Option<String>, Trap> {
        let work = node.runner.observe(Guest::work).map_or_else(|| list_work(&mut node.runner), Ok);
        let work = work.map_err(|trap| node.end(trap))?;
        probation::review(&mut node.swap, &mut node.runner, false);
        Ok(summarize(work.iter().filter(|work| work.request.is_some()).map(|work| &*work.name)))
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
