//! Starts a new instance in the guest's place. If it cannot take over, everything that it did is taken back.

use std::sync::Arc;

use super::super::core::Outstanding;
use super::super::environment::Environment;
use super::super::outbox::Mark;
use super::super::recorder::{Recorder, Tape};
use super::super::{Node, Phase, with_context};
use super::outcome::Handover;
use super::recording::Recording;
use super::saving::Protection;
use crate::guest::{Guest, Plugin, Saved};

/// Whose state the new instance loads.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Direction {
    /// A new version loads the state of the old one.
    Forward,
    /// The old version loads the state of a new one that has crashed.
    Back,
    /// The old version loads the state that it saved itself, because the new one has not changed it.
    Resume,
}

/// A completed handover.
pub(super) struct Installation {
    pub state: Handover,
    /// Why the host cannot confirm that all of the state arrived.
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
    /// Replaces the guest with an instance of `plugin`, which loads `saved` or starts without state.
    pub(super) fn hand_over(
        &mut self,
        plugin: &Plugin,
        saved: Option<Arc<Saved>>,
        direction: Direction,
    ) -> Result<Installation, String> {
        let is_running = !matches!(self.phase, Phase::Waiting(_));
        let is_checked = !matches!(self.versions.protection, Protection::Legacy);
        let (mut successor, checkpoint) = self.begin_instance(plugin, saved.is_none() && is_running)?;
        let started = if is_running { self.start_instance(&mut successor, saved.as_deref()) } else { Ok(()) };
        let resaved = started.and_then(|()| match saved.is_some() && is_checked {
            true => save_again(&mut successor),
            false => Ok(None),
        });
        // Verification starts further instances, which need the host. The old guest's instance holds it meanwhile.
        let successor = successor.lend_host(&mut self.guest);
        let verified = resaved.and_then(|resaved| {
            let warning = match saved.as_deref().filter(|_| is_checked && direction != Direction::Resume) {
                Some(saved) => self.verify(saved, resaved.as_ref(), direction)?,
                None => None,
            };
            Ok((resaved, warning))
        });
        let (resaved, warning) = match verified {
            Ok(verified) => verified,
            Err(reason) => return Err(self.discard_instance(checkpoint, reason)),
        };
        self.guest.replace_instance(successor);
        self.versions.running = plugin.clone();
        let host = self.guest.host();
        let state = match &saved {
            Some(saved) => Handover::Migrated { version: saved.version, bytes: saved.bytes.len() },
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
        self.versions.recording = is_checked.then(|| Box::new(Recording::new(saved)));
        Ok(Installation { state, warning })
    }

    /// Loads a state into a temporary instance of `plugin`, and returns what that instance then saves. It leaves no effects.
    pub(super) fn round_trip(&mut self, plugin: &Plugin, saved: &Saved) -> Option<Saved> {
        let (mut instance, checkpoint) = self.begin_instance(plugin, false).ok()?;
        let resaved =
            self.start_instance(&mut instance, Some(saved)).and_then(|()| save_again(&mut instance));
        instance.give_back(&mut self.guest);
        self.discard_instance(checkpoint, String::new());
        resaved.ok().flatten()
    }

    /// Creates an instance that takes the guest's host, with a tape of its own. A cold one inherits no requests, calls or timers.
    fn begin_instance(
        &mut self,
        plugin: &Plugin,
        is_cold: bool,
    ) -> Result<(Guest<Recorder<E>>, Checkpoint), String> {
        let host = self.guest.host();
        let tape = (!matches!(self.versions.protection, Protection::Legacy)).then(Box::default);
        let checkpoint = Checkpoint {
            mark: host.core.begin_event(),
            outstanding: if is_cold { host.core.take_outstanding() } else { host.core.outstanding() },
            tape: std::mem::replace(&mut host.tape, tape),
        };
        match self.guest.successor(plugin) {
            Ok(instance) => Ok((instance, checkpoint)),
            Err(trap) => {
                Err(self.discard_instance(checkpoint, format!("the new plugin cannot start: {trap}")))
            }
        }
    }

    /// Takes back the effects since the checkpoint. Returns `reason`, with any failure to do so.
    fn discard_instance(&mut self, checkpoint: Checkpoint, reason: String) -> String {
        let host = self.guest.host();
        let effects = std::mem::replace(&mut host.tape, checkpoint.tape).map(|tape| tape.undo);
        let undone = host.core.undo(effects.unwrap_or_default());
        host.core.restore(checkpoint.mark, checkpoint.outstanding);
        match undone {
            Ok(()) => reason,
            Err(failure) => format!("{reason}; its disk writes remain, because {failure}"),
        }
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
