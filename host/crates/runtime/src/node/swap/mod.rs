//! Hot swap: replaces the guest of a running node (`migrate` in `wit/node.wit`). The node keeps its name, requests, calls and timers.
//!
//! | step | files |
//! |---|---|
//! | request a swap, and observe it | `api`, `outcome` |
//! | wait until no work would be lost | `attempt`, `drain`, `obstacle` |
//! | find such work, by comparing copies that run ahead | `lost_work`, `forecast`, `traffic`, `copies` |
//! | save, start the new instance, and verify its state | `saving`, `handover`, `startup`, `verification`, `start_checks`, `comparison` |
//! | record the probation | `recording`, `standby` |
//! | recover from a crash | `recovery`, `crashed`, `omission`, `rollback` |

mod api;
mod attempt;
mod comparison;
mod compat;
mod copies;
mod crashed;
mod drain;
mod finding;
mod forecast;
mod handover;
mod lost_work;
mod model;
mod obstacle;
mod omission;
mod outcome;
mod recording;
mod recovery;
mod rollback;
mod runner;
mod saving;
mod standby;
mod start_checks;
mod startup;
mod traffic;
mod verification;

use std::collections::VecDeque;
use std::sync::Arc;

pub(super) use self::compat::Backoffs;
use self::compat::OldWait;
use self::crashed::CrashedTask;
use self::drain::Drain;
use self::finding::Finding;
use self::forecast::Changes;
use self::handover::{Direction, Harm, Installation, Refusal};
pub use self::model::SwapModel;
pub use self::outcome::{Handover, Otherwise, SwapEvent, SwapOptions, Swapped};
use self::rollback::{Probation, Rollback};
pub(super) use self::runner::Runner;
use self::saving::Readiness;
pub use self::saving::{Protection, Subprocess};
use glomers_protocol::{Body, Envelope, is_client};

use super::environment::Environment;
use super::inbox::{Inbox, Waiting};
use super::{Node, Phase};
use crate::guest::{Level, Plugin, Trap};

/// The number of events that are kept for a driver that does not take them.
const MAX_EVENTS: usize = 64;

/// The versions of a node's plugin.
pub(super) struct Versions {
    model: SwapModel,
    pub pending: Option<Box<Pending>>,
    probation: Option<Probation>,
    /// The hash of the last version that was rolled back.
    rejected: Option<blake3::Hash>,
    /// The hash of the last version that was refused, if one of its refusals has named a loss of state.
    named_loss: Option<blake3::Hash>,
    /// The outcome of the last swap, until the driver takes it.
    outcome: Option<Result<Swapped, String>>,
    events: VecDeque<SwapEvent>,
}

/// A swap or a rollback that waits for the guest.
pub(super) struct Pending {
    /// The version that was requested. It follows the rollback, if there is one.
    request: Option<Request>,
    rollback: Option<Rollback>,
    began_ns: u64,
    /// The requests that arrived meanwhile.
    pub held: Inbox,
    drain: Drain,
    /// Whether a handler was found whose request is not in the state.
    awaits_handlers: bool,
    /// The work that the last comparison found.
    finding: Option<Finding>,
    /// What the running copy of that comparison changed in its state.
    changes: Changes,
    /// The crashed tasks of a version that has just been replaced.
    inherited: Vec<CrashedTask>,
    old: Option<OldWait>,
}

impl Pending {
    fn set_request(&mut self, now_ns: u64, request: Request) {
        // Retries need no new comparison, unless another version may restart them or force abandons them.
        let is_same = !request.options.is_forced
            && self.request.as_ref().is_some_and(|earlier| earlier.plugin.digest == request.plugin.digest);
        let finding = self.finding.take().filter(|finding| is_same && finding.is_retried());
        let is_repeated = self.request.replace(request).is_some() && self.drain.has_deadline();
        // Otherwise frequent requests would postpone every outcome.
        if !is_repeated && self.rollback.as_ref().is_none_or(|rollback| rollback.degradation.is_some()) {
            self.began_ns = now_ns;
            self.restart(now_ns);
        }
        self.finding = finding;
    }
}

#[derive(Clone)]
struct Request {
    plugin: Plugin,
    otherwise: Otherwise,
    options: SwapOptions,
    /// Whether the operator has accepted a loss of state.
    accepts_loss: bool,
    /// Whether the recording of a degraded node has been tried in this version.
    was_replayed: bool,
}

impl Versions {
    pub fn new(model: SwapModel) -> Versions {
        Versions {
            model,
            pending: None,
            probation: None,
            rejected: None,
            named_loss: None,
            outcome: None,
            events: VecDeque::new(),
        }
    }

    fn rollback(&self) -> Option<&Rollback> {
        self.pending.as_ref()?.rollback.as_ref()
    }

    fn crashed_tasks(&self) -> &[CrashedTask] {
        self.rollback().map_or(&[], |rollback| &rollback.tasks)
    }

    fn report(&mut self, event: SwapEvent) {
        if self.events.len() == MAX_EVENTS {
            self.events.pop_front();
        }
        self.events.push_back(event);
    }
}

impl<E: Environment> Node<E> {
    fn pending_since(&mut self, began_ns: u64) -> &mut Pending {
        self.versions.pending.get_or_insert_with(|| {
            Box::new(Pending {
                request: None,
                rollback: None,
                began_ns,
                held: Inbox::default(),
                drain: Drain::new(began_ns, self.runner.node_index()),
                awaits_handlers: false,
                finding: None,
                changes: Changes::new(),
                inherited: Vec::new(),
                old: OldWait::of(self.versions.model, began_ns),
            })
        })
    }

    /// Keeps a message until the swap is over, if there is one and the message wants an answer. A silent node drops a peer's message.
    pub(super) fn hold_back(&mut self, message: &Envelope<'_>, fields: &Body<'_>) -> bool {
        let Some(pending) = &mut self.versions.pending else { return false };
        let now_ns = self.runner.core().now_ns;
        if fields.in_reply_to.is_none() && self.runner.core().gate.silenced.contains(&*message.src) {
            return true;
        }
        let is_request = fields.msg_id.is_some() && fields.in_reply_to.is_none();
        if is_request && pending.is_holding() && !is_client(&message.src) {
            pending.drain.note_held_peer();
        }
        is_request && pending.is_holding() && pending.held.keep(&message.src, message.body, now_ns)
    }

    /// Delivers the requests of peers that have waited.
    fn release_peers(&mut self) -> Result<(), Trap> {
        let Some(pending) = &mut self.versions.pending else { return Ok(()) };
        let released = pending.held.extract(|message| !is_client(&message.src));
        let mut messages = released.iter();
        while let Some(Waiting { src, body, arrived_ns }) = messages.next() {
            let fields = Body::scan(body).map_err(|error| Trap::new(format!("malformed body: {error}")))?;
            if let Err(trap) = self.dispatch(src, body, fields, *arrived_ns) {
                self.fail_queued(messages, &trap.reason);
                return Err(trap);
            }
        }
        Ok(())
    }

    fn readiness(&mut self, plugin: &Plugin) -> Result<Readiness, Trap> {
        if self.versions.rejected == Some(plugin.digest) {
            return Ok(Readiness::Rejected);
        }
        if matches!(self.phase, Phase::Waiting(_)) {
            return Ok(Readiness::Without);
        }
        if self.runner.guest.can_migrate() && plugin.can_migrate() {
            return self.save();
        }
        let which = if self.runner.guest.can_migrate() { "new" } else { "running" };
        Ok(Readiness::Never(format!("the {which} plugin does not export `migrate`")))
    }

    /// Installs a requested version, and starts its probation.
    fn upgrade(&mut self, request: &Request, readiness: Readiness) -> Result<Installation, Refusal> {
        let (plugin, otherwise, previous) = (&request.plugin, request.otherwise, self.runner.plugin.clone());
        let failure = |reason: &str| Err(Refusal::failure(reason));
        let installed = match readiness {
            Readiness::Busy => failure("the running plugin is busy"),
            Readiness::Rejected => {
                failure("this file crashed and was rolled back; fix the plugin and build it again")
            }
            Readiness::Without if request.options.is_check => {
                Ok(Installation { state: Handover::Nothing, warning: None, remark: None })
            }
            Readiness::Without => self.hand_over(plugin, None, Direction::Forward, false),
            Readiness::Never(reason) if otherwise == Otherwise::Refuse => {
                failure(&format!("{reason}; pass --swap-fresh to start the new plugin without the state"))
            }
            Readiness::Never(reason) => self.start_cold(plugin, &reason),
            Readiness::With(saved) => {
                let direction = if request.options.is_check { Direction::Check } else { Direction::Forward };
                match self.hand_over(plugin, Some(Arc::new(saved)), direction, request.accepts_loss) {
                    Err(Refusal { reason, harm })
                        if otherwise == Otherwise::StartCold && harm != Some(Harm::AbandonedWork) =>
                    {
                        self.start_cold(plugin, &reason)
                    }
                    outcome => outcome,
                }
            }
        }?;
        if !request.options.is_check {
            self.begin_probation(previous, otherwise);
        }
        Ok(installed)
    }

    /// Installs a plugin without the state, which cannot be handed over for this reason.
    fn start_cold(&mut self, plugin: &Plugin, reason: &str) -> Result<Installation, Refusal> {
        self.log(Level::Warn, &format!("discarding the plugin's state: {reason}"));
        self.hand_over(plugin, None, Direction::Forward, false)
    }

    fn report_swap(&mut self, Installation { state, warning, remark }: Installation, waited_ns: u64) {
        let held = self.versions.pending.as_ref().map_or(0, |pending| pending.held.len());
        let swapped = Swapped { waited_ns, held, state };
        let level = if warning.is_some() || remark.is_some() { Level::Warn } else { Level::Info };
        let text = format!("{swapped}{}", remark.map(|it| format!("; {it}")).unwrap_or_default());
        let doubt = warning.as_ref().map(|it| format!("; but {it}")).unwrap_or_default();
        self.log(level, &format!("swapped the plugin {text}{doubt}"));
        self.versions.report(SwapEvent::Swapped { text, warning });
        self.versions.outcome = Some(Ok(swapped));
    }
}
