//! Swapping the guest of a running node for a successor (`migrate` in `wit/node.wit`). The node keeps its name, its
//! requests, calls and timers; the guest's state goes from the one to the other. Until the guest is ready, messages that
//! want an answer wait; if the successor cannot take over, the guest keeps running as if nothing had happened.

use super::core::Core;
use super::environment::Environment;
use super::swap::{Handover, Otherwise, Pending, Swapped};
use super::{Node, Phase, with_context};
use crate::guest::{Guest, Level, Plugin, Saved, Trap};
use crate::protocol::{Body, Envelope};

/// How long a guest may say "not yet": as long as Maelstrom's clients wait for an answer (spec §6.3), since the messages
/// held back meanwhile are worth nothing after that.
const PATIENCE_NS: u64 = 5_000_000_000;

/// Whether a guest can go.
enum Readiness {
    /// Not yet.
    Busy,
    /// Now, with its state.
    With(Saved),
    /// Now, and without.
    Without,
    /// Not at all, for this reason.
    Never(String),
}

impl<E: Environment> Node<E> {
    /// Swaps the guest for an instance of another plugin, now or as soon as it is ready; [`Node::take_swap`] returns
    /// the outcome. A swap asked for while another one waits takes its place.
    pub fn swap(&mut self, now_ns: u64, plugin: &Plugin, otherwise: Otherwise) -> Result<(), Trap> {
        self.set_now(now_ns);
        let held = self.pending.take().map(|pending| pending.held).unwrap_or_default();
        self.pending = Some(Box::new(Pending { plugin: plugin.clone(), otherwise, began_ns: now_ns, held }));
        self.continue_swap(now_ns)
    }

    /// The outcome of the last swap, once: what was done, or why the guest was not swapped.
    pub fn take_swap(&mut self) -> Option<Result<Swapped, String>> {
        self.swapped.take()
    }

    /// When a swap that waits is given up.
    pub(super) fn swap_deadline_ns(&self) -> Option<u64> {
        self.pending.as_ref().map(|pending| pending.began_ns.saturating_add(PATIENCE_NS))
    }

    /// Keeps a message until the swap is over, if there is one and the message wants an answer.
    pub(super) fn hold_back(&mut self, message: &Envelope<'_>, fields: &Body<'_>) -> bool {
        let Some(pending) = &mut self.pending else { return false };
        let now_ns = self.guest.host().now_ns;
        let is_request = fields.msg_id.is_some() && fields.in_reply_to.is_none();
        is_request && pending.held.keep(message, now_ns)
    }

    /// Carries out the swap that waits, if the guest is ready, or gives it up, if it is too late. Then the messages that
    /// waited are delivered to whichever guest there is.
    pub(super) fn continue_swap(&mut self, now_ns: u64) -> Result<(), Trap> {
        let Some(pending) = &self.pending else { return Ok(()) };
        let (plugin, otherwise) = (pending.plugin.clone(), pending.otherwise);
        let waited_ns = now_ns.saturating_sub(pending.began_ns);
        let before = self.guest.host().outbox.mark();
        let state = match self.readiness(&plugin)? {
            Readiness::Busy if waited_ns < PATIENCE_NS => return Ok(()),
            Readiness::Busy => {
                Err(format!("the running plugin was still busy after {} s", PATIENCE_NS / 1_000_000_000))
            }
            Readiness::Without => self.hand_over(&plugin, None),
            Readiness::Never(reason) if otherwise == Otherwise::StartCold => {
                self.start_cold(&plugin, &reason)
            }
            Readiness::Never(reason) => {
                Err(format!("{reason}; pass --swap-fresh to start the new plugin without the state"))
            }
            Readiness::With(saved) => match self.hand_over(&plugin, Some(&saved)) {
                Err(reason) if otherwise == Otherwise::StartCold => self.start_cold(&plugin, &reason),
                outcome => outcome,
            },
        };
        self.hold_since(before);
        let held = self.pending.take().map(|pending| pending.held).unwrap_or_default();
        let swapped = state.map(|state| Swapped { waited_ns, held: held.len(), state });
        match &swapped {
            Ok(swapped) => self.log(Level::Info, &format!("swapped the plugin {swapped}")),
            Err(reason) => {
                self.log(
                    Level::Error,
                    &format!("hot swap failed, so the old plugin keeps running: {reason}"),
                );
            }
        }
        self.swapped = Some(swapped);
        self.deliver(&held)
    }

    /// Puts an instance of the plugin in the guest's place without its state, which cannot be handed over for this reason.
    fn start_cold(&mut self, plugin: &Plugin, reason: &str) -> Result<Handover, String> {
        self.log(Level::Warn, &format!("discarding the plugin's state: {reason}"));
        self.hand_over(plugin, None)
    }

    fn readiness(&mut self, plugin: &Plugin) -> Result<Readiness, Trap> {
        if matches!(self.phase, Phase::Waiting(_)) {
            return Ok(Readiness::Without);
        }
        if self.guest.can_migrate() && plugin.can_migrate() {
            let mut saved = Ok(None);
            self.event(|guest| {
                saved = guest.save()?;
                Ok(())
            })?;
            return Ok(match saved {
                Ok(None) => Readiness::Busy,
                Ok(Some(saved)) => Readiness::With(saved),
                Err(reason) => {
                    Readiness::Never(format!("the running plugin cannot save its state: {reason}"))
                }
            });
        }
        let which = if self.guest.can_migrate() { "new" } else { "running" };
        Ok(Readiness::Never(format!("the {which} plugin does not export `migrate`")))
    }

    /// Puts an instance of the plugin in the guest's place. If it cannot take over, all is as before, and the error says
    /// why.
    fn hand_over(&mut self, plugin: &Plugin, saved: Option<&Saved>) -> Result<Handover, String> {
        let is_running = !matches!(self.phase, Phase::Waiting(_));
        let event = self.guest.host().begin_event();
        let core = self.guest.host();
        let outstanding =
            if saved.is_some() || !is_running { core.outstanding() } else { core.take_outstanding() };
        let mut successor = match self.guest.successor(plugin) {
            Ok(successor) => successor,
            Err(trap) => {
                self.guest.host().restore(event, outstanding);
                return Err(format!("the new plugin cannot start: {trap}"));
            }
        };
        let started = if is_running { self.start_successor(&mut successor, saved) } else { Ok(()) };
        if let Err(reason) = started {
            successor.give_back(&mut self.guest);
            self.guest.host().restore(event, outstanding);
            return Err(reason);
        }
        self.guest = successor;
        Ok(match saved {
            Some(saved) => Handover::Migrated { version: saved.version, bytes: saved.bytes.len() },
            None if is_running => {
                let reason = "the plugin was swapped without its state";
                Handover::Lost { requests: self.guest.host().abandon(&outstanding, reason) }
            }
            None => Handover::Nothing,
        })
    }

    fn start_successor(
        &mut self,
        successor: &mut Guest<Core<E>>,
        saved: Option<&Saved>,
    ) -> Result<(), String> {
        let node_id = successor.host().id.clone();
        let node_ids = serde_json::from_str(&self.node_ids).expect("`init` has been read");
        let started = with_context(&node_id, &node_ids, &self.settings, |context| match saved {
            Some(saved) => successor.load(context, saved),
            None => successor.init(context),
        });
        match started {
            Ok(Ok(())) => Ok(()),
            Ok(Err(reason)) => Err(format!("the new plugin refused to take over: {reason}")),
            Err(trap) => Err(format!("the new plugin crashed while taking over: {trap}")),
        }
    }
}
