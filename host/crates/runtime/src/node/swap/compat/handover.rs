//! Starts and checks a new instance with `load` alone, whatever else it exports.

use std::sync::Arc;

use super::SwapModel;
use super::probes::{Start, run_ahead};
use crate::guest::{Guest, Plugin, Saved};
use crate::node::environment::Environment;
use crate::node::event::Event;
use crate::node::recorder::Recorder;
use crate::node::swap::copies::INIT_AHEAD_NS;
use crate::node::swap::handover::{Direction, Harm, Installation, Refusal, save_again};
use crate::node::swap::recording::Recording;
use crate::node::swap::startup::Step;
use crate::node::swap::verification::Verification;
use crate::node::{Node, Phase};

impl<E: Environment> Node<E> {
    pub(super) fn old_hand_over(
        &mut self,
        plugin: &Plugin,
        saved: Option<Arc<Saved>>,
        direction: Direction,
    ) -> Result<Installation, Refusal> {
        let is_running = !matches!(self.phase, Phase::Waiting(_));
        let is_checked = self.versions.model != SwapModel::Unverified;
        let (mut successor, checkpoint) = self
            .begin_instance(plugin, saved.is_none() && is_running, is_checked)
            .map_err(Refusal::failure)?;
        let step = Step::single(saved.as_deref());
        let started =
            if is_running { self.run_step(&mut successor, &step, saved.as_deref()) } else { Ok(()) };
        let resaved = started.and_then(|()| match saved.is_some() && is_checked {
            true => save_again(&mut successor, Guest::save_with_headroom),
            false => Ok(None),
        });
        let start = Start::of(&mut successor, checkpoint.outstanding.calls.timer_ids());
        let successor = successor.lend_host(&mut self.guest);
        let verified = resaved.map_err(Refusal::failure).and_then(|resaved| {
            let Some(saved) = saved.as_deref().filter(|_| is_checked) else { return Ok((resaved, None)) };
            let warning = self.old_check(plugin, saved, resaved.as_ref(), &start, direction)?;
            Ok((resaved, warning))
        });
        let (resaved, warning) = match verified {
            Ok(verified) => verified,
            Err(refusal) => return Err(self.discard_for(refusal, checkpoint)),
        };
        let steps = [step].into_iter().chain(saved.iter().map(|_| Step::Event(Event::Save))).collect();
        let state =
            self.install(plugin, successor, &checkpoint, Recording::new(saved, steps), resaved.as_ref());
        self.versions.recording.take_if(|_| !is_checked);
        Ok(Installation { state, warning, remark: None })
    }

    /// Checks the state and the start of an instance that has loaded `saved`. Only model 2 returns a warning.
    fn old_check(
        &mut self,
        plugin: &Plugin,
        saved: &Saved,
        resaved: Option<&Saved>,
        start: &Start,
        direction: Direction,
    ) -> Result<Option<String>, Refusal> {
        if self.versions.model != SwapModel::Draining {
            if direction == Direction::Resume {
                return Ok(None);
            }
            return self.verify_old(saved, resaved, direction).map_err(Refusal::failure);
        }
        let reload = |node: &mut Self, plugin: &Plugin, saved: Option<&Saved>| match saved {
            Some(saved) => node.old_round_trip(plugin, saved),
            None => node.initial_state(plugin),
        };
        let verification = Verification {
            incoming: plugin,
            saved,
            has_sent: start.has_sent,
            direction,
            reload,
            exempt: Default::default(),
        };
        self.verify(&verification, resaved)
            .and_then(|()| self.check_init(plugin, start))
            .map_err(Refusal::failure)?;
        // The timers of a version that has crashed need not mean anything to the previous one.
        if direction == Direction::Forward {
            self.check_timers(plugin, saved, start)
                .map_err(|reason| Refusal { reason, harm: Some(Harm::AbandonedWork) })?;
        }
        Ok(None)
    }

    /// Loads a state into a temporary instance of `plugin`, and returns what that instance saves as soon as it can.
    pub(super) fn old_round_trip(&mut self, plugin: &Plugin, saved: &Saved) -> Option<Saved> {
        let may_wait = self.versions.model == SwapModel::Draining;
        self.with_temporary(plugin, Some(saved), |instance| {
            let mut state = save_again(instance, Guest::save_with_headroom).ok()?;
            if state.is_none() && may_wait {
                run_ahead(instance, |instance| {
                    state = save_again(instance, Guest::save_with_headroom).ok().flatten();
                    state.is_some()
                });
            }
            state
        })
    }

    /// What a temporary instance of `plugin` saves directly after `init`.
    fn initial_state(&mut self, plugin: &Plugin) -> Option<Saved> {
        self.with_temporary(plugin, None, |instance| {
            save_again(instance, Guest::save_with_headroom).ok().flatten()
        })
    }

    /// Passes an instance of `plugin` that has loaded `saved`, or has run `init` on a new node, to `inspect`. It leaves no effects.
    pub(super) fn with_temporary<T>(
        &mut self,
        plugin: &Plugin,
        saved: Option<&Saved>,
        inspect: impl FnOnce(&mut Guest<Recorder<E>>) -> Option<T>,
    ) -> Option<T> {
        let (mut instance, checkpoint) = self.begin_instance(plugin, false, true).ok()?;
        if let Some(tape) = &mut instance.host().tape {
            tape.is_muted = self.versions.model == SwapModel::Draining;
            (tape.ahead_ns, tape.hides_disk) =
                if saved.is_none() { (INIT_AHEAD_NS, true) } else { (0, false) };
        }
        let result = self
            .run_step(&mut instance, &Step::single(saved), saved)
            .ok()
            .and_then(|()| inspect(&mut instance));
        instance.give_back(&mut self.guest);
        // Only the restoration of an unreadable value can fail.
        let _ = self.discard_instance(checkpoint);
        result
    }
}

impl Step {
    fn single(saved: Option<&Saved>) -> Step {
        if saved.is_some() { Step::Load } else { Step::Init }
    }
}
