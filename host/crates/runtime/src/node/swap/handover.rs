//! Starts a new instance in the guest's place. If it cannot take over, everything that it did is taken back.

use std::sync::Arc;

use super::super::core::{Gate, Outstanding};
use super::super::environment::Environment;
use super::super::event::Event;
use super::super::outbox::Mark;
use super::super::recorder::{Recorder, Tape};
use super::super::{Node, Phase};
use super::outcome::Handover;
use super::recording::Recording;
use super::saving::{Query, SaveResult};
use super::standby::Standby;
use super::startup::{Startup, Step};
use crate::guest::{Guest, Level, Plugin, Saved};

pub(super) const REPEATED_WRITE: &str = "the new plugin repeats a write of its `init` to a key-value service, which would overwrite later \
    values. Write the key only if it is missing";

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

/// A harm that a swap would do. Force overrides it, but a loss of state only after a refusal has named it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Harm {
    AbandonedWork,
    LostState,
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
    /// The harm that the operator has accepted, or a doubt about the state.
    pub warning: Option<String>,
    /// A part of the start that was left out.
    pub remark: Option<String>,
}

/// Present if the running instance loaded a state and sent nothing while it did, so that this state was still current afterwards.
pub(super) struct Baseline {
    /// The hash of what the instance saved directly after `load`.
    pub hash: Option<blake3::Hash>,
}

/// What to restore if a new instance is discarded.
pub(super) struct Checkpoint {
    mark: Mark,
    pub outstanding: Outstanding,
    gate: Gate,
    tape: Option<Box<Tape>>,
}

impl<E: Environment> Node<E> {
    /// The current model's [`Node::hand_over`].
    pub(super) fn replace_guest(
        &mut self,
        plugin: &Plugin,
        saved: Option<Arc<Saved>>,
        direction: Direction,
        accepts_loss: bool,
    ) -> Result<Installation, Refusal> {
        let Some(saved) = saved else { return self.replace_without_state(plugin) };
        let mut remark = None;
        loop {
            let (mut successor, checkpoint) =
                self.begin_instance(plugin, false, true).map_err(Refusal::failure)?;
            let mut startup = Startup::new(remark.is_none() && plugin.has_handover());
            startup.is_on_probation = matches!(direction, Direction::Forward | Direction::Check)
                && plugin.digest != self.versions.running.digest;
            let resaved = self
                .restore(&mut successor, &saved, &mut startup)
                .and_then(|()| self.start(&mut successor, &saved, &mut startup))
                .and_then(|()| save_again(&mut successor, Guest::snapshot));
            // The checks start further instances, which need the host. The old guest's instance holds it meanwhile.
            let successor = successor.lend_host(&mut self.guest);
            if let (true, Ok(Some(resaved))) = (startup.with_init, &resaved) {
                startup.init_problem = self.revived_by_init(plugin, &saved, resaved);
            }
            if let Some(problem) = startup.init_problem.take() {
                self.discard_instance(checkpoint).map_err(Refusal::failure)?;
                remark = Some(format!(
                    "`init` was skipped, so new fields and variables outside the state lack its values: {problem}"
                ));
                continue;
            }
            let checked = resaved.map_err(Refusal::failure).and_then(|resaved| {
                Ok((
                    self.check_start(plugin, &saved, resaved.as_ref(), &startup, direction, accepts_loss)?,
                    resaved,
                ))
            });
            let (warning, resaved) = match checked {
                Ok(checked) => checked,
                Err(refusal) => return Err(self.discard_for(refusal, checkpoint)),
            };
            if direction == Direction::Check {
                self.discard_instance(checkpoint).map_err(Refusal::failure)?;
                return Ok(Installation { state: migrated(&saved), warning, remark });
            }
            if startup.has_skipped_write {
                self.log(
                    Level::Info,
                    "a key-value write that the node made when it started was not repeated",
                );
            }
            startup.steps.push(Step::Event(Event::Snapshot));
            let recording = Recording::new(Some(saved), startup.steps);
            let state = self.install(plugin, successor, &checkpoint, recording, resaved.as_ref());
            return Ok(Installation { state, warning, remark });
        }
    }

    fn replace_without_state(&mut self, plugin: &Plugin) -> Result<Installation, Refusal> {
        let is_running = !matches!(self.phase, Phase::Waiting(_));
        let (mut successor, checkpoint) =
            self.begin_instance(plugin, is_running, true).map_err(Refusal::failure)?;
        let started = if is_running { self.run_step(&mut successor, &Step::Init, None) } else { Ok(()) };
        let successor = successor.lend_host(&mut self.guest);
        if let Err(reason) = started {
            return Err(self.discard_for(Refusal::failure(reason), checkpoint));
        }
        self.note_init();
        let state =
            self.install(plugin, successor, &checkpoint, Recording::new(None, vec![Step::Init]), None);
        Ok(Installation { state, warning: None, remark: None })
    }

    /// Makes an instance that has started the node's guest.
    pub(super) fn install(
        &mut self,
        plugin: &Plugin,
        successor: Guest<Recorder<E>>,
        checkpoint: &Checkpoint,
        recording: Recording,
        resaved: Option<&Saved>,
    ) -> Handover {
        self.guest.replace_instance(successor);
        self.versions.running = plugin.clone();
        let host = self.guest.host();
        let state = match &recording.start {
            Some(saved) => migrated(saved),
            None if !matches!(self.phase, Phase::Waiting(_)) => {
                let reason = "the plugin was swapped without its state";
                Handover::Lost { requests: host.core.abandon(&checkpoint.outstanding, reason) }
            }
            None => Handover::Nothing,
        };
        let is_quiet = host.core.outbox.bytes_since(checkpoint.mark) == 0;
        self.versions.baseline =
            (recording.start.is_some() && is_quiet).then(|| Baseline { hash: resaved.map(hash) });
        if let Some(tape) = &mut host.tape {
            tape.commit();
        }
        self.standby = Standby::default();
        self.versions.recording = Some(Box::new(recording));
        state
    }

    /// Creates an instance that takes the guest's host, with a tape of its own. A cold one inherits no requests, calls or timers.
    pub(super) fn begin_instance(
        &mut self,
        plugin: &Plugin,
        is_cold: bool,
        has_tape: bool,
    ) -> Result<(Guest<Recorder<E>>, Checkpoint), String> {
        let host = self.guest.host();
        let tape = has_tape.then(Box::default);
        let checkpoint = Checkpoint {
            mark: host.core.begin_event(),
            outstanding: if is_cold { host.core.take_outstanding() } else { host.core.outstanding() },
            tape: std::mem::replace(&mut host.tape, tape),
            gate: std::mem::take(&mut host.core.gate),
        };
        host.core.withdraw_unsent(&checkpoint.gate);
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
    pub(super) fn discard_instance(&mut self, checkpoint: Checkpoint) -> Result<(), String> {
        let host = self.guest.host();
        let effects = std::mem::replace(&mut host.tape, checkpoint.tape).map(|tape| tape.undo);
        let undone = host.core.undo(effects.unwrap_or_default());
        host.core.restore(checkpoint.mark, checkpoint.outstanding);
        host.core.gate = checkpoint.gate;
        undone
    }

    pub(super) fn discard_for(&mut self, refusal: Refusal, checkpoint: Checkpoint) -> Refusal {
        match self.discard_instance(checkpoint) {
            Ok(()) => refusal,
            Err(failure) => {
                Refusal::failure(format!("{}; its disk writes remain, because {failure}", refusal.reason))
            }
        }
    }
}

pub(super) fn migrated(saved: &Saved) -> Handover {
    Handover::Migrated { version: saved.version, bytes: saved.bytes.len() }
}

/// The state of an instance that has just loaded one, or `None` if it is busy.
pub(super) fn save_again<E: Environment>(
    instance: &mut Guest<Recorder<E>>,
    save: Query<E, SaveResult>,
) -> SaveResult {
    let saved = save(instance).unwrap_or_else(|trap| Err(format!("`save` crashed: {trap}")));
    saved.map_err(|reason| format!("the new plugin cannot save the state that it loaded: {reason}"))
}

pub(super) fn hash(saved: &Saved) -> blake3::Hash {
    blake3::Hasher::new().update(&saved.version.to_le_bytes()).update(&saved.bytes).finalize()
}
