//! Hot swap: replaces the guest of a running node (`migrate` in `wit/node.wit`). The node keeps its name, requests, calls and timers.
//!
//! Requests wait until the guest can save its state (`saving`). A new instance loads it (`handover`), and the host checks that all of
//! it arrived (`verification`). Otherwise the old guest keeps running. The new version is then on probation: the node records its
//! events (`recording`), so that it can recover the current state after a crash and return it to the old version (`rollback`).

mod comparison;
mod handover;
mod outcome;
mod recording;
mod rollback;
mod saving;
mod verification;

use std::collections::VecDeque;
use std::sync::Arc;

use self::handover::{Baseline, Direction, Installation};
pub use self::outcome::{Handover, Otherwise, SwapEvent, Swapped};
use self::recording::Recording;
use self::rollback::{Probation, Rollback};
use self::saving::Readiness;
pub use self::saving::{Protection, Subprocess};
use glomers_protocol::{Body, Envelope};

use super::environment::Environment;
use super::inbox::Inbox;
use super::{Node, Phase};
use crate::guest::{Level, Plugin, Trap};

/// How long a guest may be busy. Maelstrom's clients wait this long (spec §6.3), so the queued requests are useless afterwards.
const PATIENCE_NS: u64 = 5_000_000_000;

/// The number of events that are kept for a driver that does not take them.
const MAX_EVENTS: usize = 64;

/// The versions of a node's plugin.
pub(super) struct Versions {
    protection: Protection,
    running: Plugin,
    pub pending: Option<Box<Pending>>,
    /// The events of the running instance, while they are needed.
    pub recording: Option<Box<Recording>>,
    baseline: Option<Baseline>,
    probation: Option<Probation>,
    /// The hash of the last version that was rolled back.
    rejected: Option<blake3::Hash>,
    /// The outcome of the last swap, until the driver takes it.
    outcome: Option<Result<Swapped, String>>,
    events: VecDeque<SwapEvent>,
}

/// A swap or a rollback that waits for the guest.
pub(super) struct Pending {
    /// The version that was requested. It follows the rollback, if there is one.
    request: Option<(Plugin, Otherwise)>,
    rollback: Option<Rollback>,
    began_ns: u64,
    /// The requests that arrived meanwhile.
    pub held: Inbox,
}

impl Versions {
    pub fn new(plugin: &Plugin, protection: Protection) -> Versions {
        Versions {
            protection,
            running: plugin.clone(),
            pending: None,
            recording: matches!(protection, Protection::Replay).then(|| Box::new(Recording::new(None))),
            baseline: None,
            probation: None,
            rejected: None,
            outcome: None,
            events: VecDeque::new(),
        }
    }

    fn report(&mut self, event: SwapEvent) {
        if self.events.len() == MAX_EVENTS {
            self.events.pop_front();
        }
        self.events.push_back(event);
    }
}

// These are functions because a public method of `Node` would become part of the released API.

/// Takes the oldest swap, refusal or rollback that the driver has not seen.
#[inline]
pub fn take_swap_event<E: Environment>(node: &mut Node<E>) -> Option<SwapEvent> {
    node.versions.events.pop_front()
}

/// The hash of the file whose plugin is running.
pub fn running_version<E: Environment>(node: &Node<E>) -> blake3::Hash {
    node.versions.running.digest
}

/// Logs and reports that a new version cannot be used.
pub fn refuse_swap<E: Environment>(node: &mut Node<E>, reason: String) {
    node.log(Level::Error, &format!("hot swap failed, so the old plugin keeps running: {reason}"));
    node.versions.report(SwapEvent::Refused(reason.clone()));
    node.versions.outcome = Some(Err(reason));
}

impl<E: Environment> Node<E> {
    /// Swaps the guest for an instance of another plugin, now or as soon as it is ready; [`Node::take_swap`] returns
    /// the outcome. A swap asked for while another one waits takes its place.
    pub fn swap(&mut self, now_ns: u64, plugin: &Plugin, otherwise: Otherwise) -> Result<(), Trap> {
        self.set_now(now_ns);
        let pending = self.pending_since(now_ns);
        pending.request = Some((plugin.clone(), otherwise));
        if pending.rollback.is_none() {
            pending.began_ns = now_ns;
        }
        self.continue_swap(now_ns)
    }

    /// The outcome of the last swap, once: what was done, or why the guest was not swapped.
    pub fn take_swap(&mut self) -> Option<Result<Swapped, String>> {
        self.versions.outcome.take()
    }

    fn pending_since(&mut self, began_ns: u64) -> &mut Pending {
        let new = || Box::new(Pending { request: None, rollback: None, began_ns, held: Inbox::default() });
        self.versions.pending.get_or_insert_with(new)
    }

    /// When a swap that waits is given up.
    pub(super) fn swap_deadline_ns(&self) -> Option<u64> {
        self.versions.pending.as_ref().map(|pending| pending.began_ns.saturating_add(PATIENCE_NS))
    }

    /// Keeps a message until the swap is over, if there is one and the message wants an answer.
    pub(super) fn hold_back(&mut self, message: &Envelope<'_>, fields: &Body<'_>) -> bool {
        let Some(pending) = &mut self.versions.pending else { return false };
        let now_ns = self.guest.host().core.now_ns;
        let is_request = fields.msg_id.is_some() && fields.in_reply_to.is_none();
        is_request && pending.held.keep(&message.src, message.body, now_ns)
    }

    /// Carries out the swap or rollback that waits, if the guest is ready, or gives it up, if it is too late. Then the queued
    /// messages are delivered to the guest that is running.
    #[inline]
    pub(super) fn continue_swap(&mut self, now_ns: u64) -> Result<(), Trap> {
        while self.versions.pending.is_some() && self.advance_swap(now_ns)? {}
        Ok(())
    }

    /// Returns false if the guest is busy.
    fn advance_swap(&mut self, now_ns: u64) -> Result<bool, Trap> {
        let Some(pending) = &self.versions.pending else { return Ok(false) };
        let waited_ns = now_ns.saturating_sub(pending.began_ns);
        if pending.rollback.is_some() {
            return self.advance_rollback(now_ns, waited_ns);
        }
        let before = self.guest.host().core.outbox.mark();
        if let Some((plugin, otherwise)) = self.versions.pending.as_ref().and_then(|p| p.request.clone()) {
            let installed = match self.readiness(&plugin)? {
                Readiness::Busy if waited_ns < PATIENCE_NS => return Ok(false),
                readiness => self.upgrade(&plugin, readiness, otherwise),
            };
            self.hold_since(before);
            match installed {
                Ok(installation) => self.report_swap(installation, waited_ns),
                Err(reason) => refuse_swap(self, reason),
            }
        }
        let held = self.versions.pending.take().map(|pending| pending.held).unwrap_or_default();
        self.deliver(&held).map(|()| true)
    }

    fn readiness(&mut self, plugin: &Plugin) -> Result<Readiness, Trap> {
        if self.versions.rejected == Some(plugin.digest) {
            return Ok(Readiness::Rejected);
        }
        if matches!(self.phase, Phase::Waiting(_)) {
            return Ok(Readiness::Without);
        }
        if self.guest.can_migrate() && plugin.can_migrate() {
            return self.save();
        }
        let which = if self.guest.can_migrate() { "new" } else { "running" };
        Ok(Readiness::Never(format!("the {which} plugin does not export `migrate`")))
    }

    /// Installs a requested version, and starts its probation.
    fn upgrade(
        &mut self,
        plugin: &Plugin,
        readiness: Readiness,
        otherwise: Otherwise,
    ) -> Result<Installation, String> {
        let previous = self.versions.running.clone();
        let installed = match readiness {
            Readiness::Busy => return Err(still_busy("the running plugin")),
            Readiness::Rejected => {
                return Err("this file crashed and was rolled back; fix the plugin and build it again".into());
            }
            Readiness::Without => self.hand_over(plugin, None, Direction::Forward),
            Readiness::Never(reason) if otherwise == Otherwise::Refuse => {
                Err(format!("{reason}; pass --swap-fresh to start the new plugin without the state"))
            }
            Readiness::Never(reason) => self.start_cold(plugin, &reason),
            Readiness::With(saved) => {
                match self.hand_over(plugin, Some(Arc::new(saved)), Direction::Forward) {
                    Err(reason) if otherwise == Otherwise::StartCold => self.start_cold(plugin, &reason),
                    outcome => outcome,
                }
            }
        }?;
        self.begin_probation(previous, otherwise);
        Ok(installed)
    }

    /// Installs a plugin without the state, which cannot be handed over for this reason.
    fn start_cold(&mut self, plugin: &Plugin, reason: &str) -> Result<Installation, String> {
        self.log(Level::Warn, &format!("discarding the plugin's state: {reason}"));
        self.hand_over(plugin, None, Direction::Forward)
    }

    fn report_swap(&mut self, Installation { state, warning }: Installation, waited_ns: u64) {
        let held = self.versions.pending.as_ref().map_or(0, |pending| pending.held.len());
        let swapped = Swapped { waited_ns, held, state };
        match &warning {
            None => self.log(Level::Info, &format!("swapped the plugin {swapped}")),
            Some(warning) => self.log(Level::Warn, &format!("swapped the plugin {swapped}; but {warning}")),
        }
        self.versions.report(SwapEvent::Swapped { text: swapped.to_string(), warning });
        self.versions.outcome = Some(Ok(swapped));
    }
}

fn still_busy(plugin: &str) -> String {
    format!("{plugin} was still busy after {} s", PATIENCE_NS / 1_000_000_000)
}
