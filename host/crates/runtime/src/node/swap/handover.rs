//! Starts a new instance in the guest's place. If it cannot take over, everything that it did is taken back.

use std::sync::Arc;

use super::super::core::Outstanding;
use super::super::environment::Environment;
use super::super::outbox::Mark;
use super::super::recorder::{Recorder, Tape};
use super::super::{Node, Phase, with_context};
use super::outcome::Handover;
use super::probes::{Start, run_ahead};
use super::recording::Recording;
use super::saving::SwapModel;
use super::standby::Standby;
use crate::guest::{Guest, Plugin, Saved};

/// How far the clocks of a temporary instance that runs `init` are ahead, so that its values from a clock match no others.
const INIT_AHEAD_NS: u64 = 3_723_456_789_012;

/// Whose state the new instance loads.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Direction {
    /// A new version loads the state of the old one.
    Forward,
    /// The same, but the new instance is discarded afterwards.
    Check,
    /// The old version loads the state of a new one that has crashed.
    Back,
    /// The old version loads the state that it saved itself, because the new one has not changed it.
    Resume,
}

/// A harm that a swap would do. The operator can accept each kind after a refusal has named it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Harm {
    AbandonedWork,
    LostState,
    RepeatedInit,
    /// Background work that waits for a timer would end. That work may still end by itself.
    LostTimers,
}

/// Why a new instance did not take over.
pub(super) struct Refusal {
    pub reason: String,
    /// `None` if it cannot take over at all.
    pub harm: Option<Harm>,
}

impl Refusal {
    pub fn failure(reason: impl Into<String>) -> Refusal {
        Refusal { reason: reason.into(), harm: None }
    }
}

/// A completed handover.
pub(super) struct Installation {
    pub state: Handover,
    /// The harm that the operator has accepted. In swap model 2, a doubt about the state.
    pub warning: Option<String>,
}

/// Present if the running instance loaded a state and sent nothing while it did, so that this state was still current afterwards.
pub(super) struct Baseline {
    /// The hash of what the instance saved directly after `load`.
    pub hash: Option<blake3::Hash>,
}

/// What to restore if a new instance is discarded.
struct Checkpoint {
    mark: Mark,
    outstanding: Outstanding,
    tape: Option<Box<Tape>>,
}

impl<E: Environment> Node<E> {
    /// Replaces the guest with an instance of `plugin`, which loads `saved` or starts without state. The `accepted` harms only
    /// cause a warning.
    pub(super) fn hand_over(
        &mut self,
        plugin: &Plugin,
        saved: Option<Arc<Saved>>,
        direction: Direction,
        accepted: &[Harm],
    ) -> Result<Installation, Refusal> {
        let is_running = !matches!(self.phase, Phase::Waiting(_));
        let is_checked = self.versions.model != SwapModel::Unverified;
        let (mut successor, checkpoint) =
            self.begin_instance(plugin, saved.is_none() && is_running).map_err(Refusal::failure)?;
        let started = if is_running { self.start_instance(&mut successor, saved.as_deref()) } else { Ok(()) };
        let resaved = started.and_then(|()| match saved.is_some() && is_checked {
            true => save_again(&mut successor),
            false => Ok(None),
        });
        let start = Start::of(&mut successor, checkpoint.outstanding.calls.timer_ids());
        // Verification starts further instances, which need the host. The old guest's instance holds it meanwhile.
        let successor = successor.lend_host(&mut self.guest);
        let verified = resaved.map_err(Refusal::failure).and_then(|resaved| {
            let Some(saved) = saved.as_deref().filter(|_| is_checked) else { return Ok((resaved, None)) };
            let warning = self.check(plugin, saved, resaved.as_ref(), &start, direction, accepted)?;
            Ok((resaved, warning))
        });
        let (resaved, warning) = match verified {
            Ok(verified) => verified,
            Err(refusal) => {
                return Err(match self.discard_instance(checkpoint) {
                    Ok(()) => refusal,
                    Err(failure) => Refusal::failure(format!(
                        "{}; its disk writes remain, because {failure}",
                        refusal.reason
                    )),
                });
            }
        };
        let migrated = saved
            .as_ref()
            .map(|saved| Handover::Migrated { version: saved.version, bytes: saved.bytes.len() });
        if direction == Direction::Check {
            self.discard_instance(checkpoint).map_err(Refusal::failure)?;
            return Ok(Installation { state: migrated.unwrap_or(Handover::Nothing), warning });
        }
        self.guest.replace_instance(successor);
        self.versions.running = plugin.clone();
        let host = self.guest.host();
        let state = match migrated {
            Some(migrated) => migrated,
            None if is_running => {
                let reason = "the plugin was swapped without its state";
                Handover::Lost { requests: host.core.abandon(&checkpoint.outstanding, reason) }
            }
            None => Handover::Nothing,
        };
        let is_quiet = host.core.outbox.bytes_since(checkpoint.mark) == 0;
        self.versions.baseline =
            (saved.is_some() && is_quiet).then(|| Baseline { hash: resaved.as_ref().map(hash) });
        if let Some(tape) = &mut host.tape {
            tape.commit();
        }
        self.standby = Standby::default();
        self.versions.recording = is_checked.then(|| Box::new(Recording::new(saved)));
        Ok(Installation { state, warning })
    }

    /// Checks the state and the start of an instance that has loaded `saved`. Returns a warning if there is a doubt.
    fn check(
        &mut self,
        plugin: &Plugin,
        saved: &Saved,
        resaved: Option<&Saved>,
        start: &Start,
        direction: Direction,
        accepted: &[Harm],
    ) -> Result<Option<String>, Refusal> {
        let judge = |harm: Harm, outcome: Result<Option<String>, String>| match outcome {
            Err(reason) if accepted.contains(&harm) => Ok(Some(format!("it was forced, although {reason}"))),
            outcome => outcome.map_err(|reason| Refusal { reason, harm: Some(harm) }),
        };
        let mut warnings = Vec::new();
        if direction != Direction::Resume {
            warnings.extend(judge(Harm::LostState, self.verify(plugin, saved, resaved, start, direction))?);
        }
        if self.versions.model == SwapModel::Draining {
            warnings.extend(judge(Harm::RepeatedInit, self.check_init(plugin, start).map(|()| None))?);
            // The timers of a version that has crashed need not mean anything to the previous one.
            if matches!(direction, Direction::Forward | Direction::Check) {
                warnings
                    .extend(judge(Harm::LostTimers, self.check_timers(plugin, saved, start).map(|()| None))?);
            }
        }
        Ok((!warnings.is_empty()).then(|| warnings.join("; ")))
    }

    /// Loads a state into a temporary instance of `plugin`, and returns what that instance saves as soon as it can.
    pub(super) fn round_trip(&mut self, plugin: &Plugin, saved: &Saved) -> Option<Saved> {
        let may_wait = self.versions.model == SwapModel::Draining;
        self.with_temporary(plugin, Some(saved), |instance| {
            let mut state = save_again(instance).ok()?;
            if state.is_none() && may_wait {
                run_ahead(instance, |instance| {
                    state = save_again(instance).ok().flatten();
                    state.is_some()
                });
            }
            state
        })
    }

    /// What a temporary instance of `plugin` saves directly after `init`.
    pub(super) fn initial_state(&mut self, plugin: &Plugin) -> Option<Saved> {
        self.with_temporary(plugin, None, |instance| save_again(instance).ok().flatten())
    }

    /// Passes an instance of `plugin` that has loaded `saved`, or has run `init` on a new node, to `inspect`. It leaves no effects.
    pub(super) fn with_temporary<T>(
        &mut self,
        plugin: &Plugin,
        saved: Option<&Saved>,
        inspect: impl FnOnce(&mut Guest<Recorder<E>>) -> Option<T>,
    ) -> Option<T> {
        let (mut instance, checkpoint) = self.begin_instance(plugin, false).ok()?;
        if let Some(tape) = &mut instance.host().tape {
            tape.is_muted = self.versions.model == SwapModel::Draining;
            (tape.ahead_ns, tape.hides_disk) =
                if saved.is_none() { (INIT_AHEAD_NS, true) } else { (0, false) };
        }
        let result = self.start_instance(&mut instance, saved).ok().and_then(|()| inspect(&mut instance));
        instance.give_back(&mut self.guest);
        // Only the restoration of an unreadable value can fail.
        let _ = self.discard_instance(checkpoint);
        result
    }

    /// Creates an instance that takes the guest's host, with a tape of its own. A cold one inherits no requests, calls or timers.
    fn begin_instance(
        &mut self,
        plugin: &Plugin,
        is_cold: bool,
    ) -> Result<(Guest<Recorder<E>>, Checkpoint), String> {
        let host = self.guest.host();
        let tape = (self.versions.model != SwapModel::Unverified).then(Box::default);
        let checkpoint = Checkpoint {
            mark: host.core.begin_event(),
            outstanding: if is_cold { host.core.take_outstanding() } else { host.core.outstanding() },
            tape: std::mem::replace(&mut host.tape, tape),
        };
        match self.guest.successor(plugin) {
            Ok(instance) => Ok((instance, checkpoint)),
            Err(trap) => {
                // An instance that was never created has written nothing.
                let _ = self.discard_instance(checkpoint);
                Err(format!("the new plugin cannot start: {trap}"))
            }
        }
    }

    /// Takes back the effects since the checkpoint. Fails if the disk cannot be restored.
    fn discard_instance(&mut self, checkpoint: Checkpoint) -> Result<(), String> {
        let host = self.guest.host();
        let effects = std::mem::replace(&mut host.tape, checkpoint.tape).map(|tape| tape.undo);
        let undone = host.core.undo(effects.unwrap_or_default());
        host.core.restore(checkpoint.mark, checkpoint.outstanding);
        undone
    }

    /// Calls `load`, or `init` if there is no state.
    pub(super) fn start_instance(
        &self,
        instance: &mut Guest<Recorder<E>>,
        saved: Option<&Saved>,
    ) -> Result<(), String> {
        let node_id = instance.host().core.id.clone();
        let node_ids = serde_json::from_str(&self.node_ids).expect("`init` has been read");
        let started = with_context(&node_id, &node_ids, &self.settings, |context| match saved {
            Some(saved) => instance.load(context, saved),
            None => instance.init(context),
        });
        match started {
            Ok(Ok(())) => Ok(()),
            Ok(Err(reason)) => Err(format!("the new plugin refused to take over: {reason}")),
            Err(trap) => Err(format!("the new plugin crashed while taking over: {trap}")),
        }
    }
}

/// The state of an instance that has just loaded one, or `None` if it is busy.
fn save_again<E: Environment>(instance: &mut Guest<Recorder<E>>) -> Result<Option<Saved>, String> {
    let saved = instance.save_with_headroom().unwrap_or_else(|trap| Err(format!("`save` crashed: {trap}")));
    saved.map_err(|reason| format!("the new plugin cannot save the state that it loaded: {reason}"))
}

pub(super) fn hash(saved: &Saved) -> blake3::Hash {
    blake3::Hasher::new().update(&saved.version.to_le_bytes()).update(&saved.bytes).finalize()
}
