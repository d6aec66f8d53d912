//! Starts a successor, and then either commits or discards it. Until the commit, none of its messages and disk
//! writes leave the node.

use std::sync::Arc;

use glomers_protocol::quote;

use super::plan::{Baseline, Installation, Note, Plan, Purpose, Source};
use super::source::States;
use crate::guest::{Level, Plugin, Saved};
use crate::node::core::{Gate, Outstanding};
use crate::node::outbox::Mark;
use crate::node::recorder::Tape;
use crate::node::runner::Runner;
use crate::node::runner::copies::{Instance, snapshot};
use crate::node::runner::recording::Recording;
use crate::node::runner::standby::Standby;
use crate::node::runner::startup::{Startup, Step};
use crate::node::swap::diff::{self, is_permutation, lost, lost_paths};
use crate::node::swap::disk::DiskChecks;
use crate::node::swap::outcome::Handover;
use crate::node::swap::refusal::{Loss, Refusal};
use crate::node::{Environment, Event};

pub(super) struct Successor<E> {
    /// Its host is with the running guest, because the checks borrow it from there for their copies.
    instance: Instance<E>,
    /// `None` for a replica, whose start has had no effects.
    checkpoint: Option<Checkpoint>,
    pub startup: Startup,
    /// The state that it took over, and the one that it saved after its start, unless it was busy.
    pub loaded: Option<Arc<Saved>>,
    pub started: Option<Saved>,
    pub is_resuming: bool,
    /// Its report of its variables, if it can list them.
    pub variables: Option<String>,
    /// Explains why `init` was skipped, if it was.
    pub skipped_init: Option<String>,
    source: Source,
    pub has_sent: bool,
}

/// What to restore if a successor is discarded.
struct Checkpoint {
    mark: Mark,
    outstanding: Outstanding,
    gate: Gate,
    tape: Option<Box<Tape>>,
}

impl<E: Environment> Successor<E> {
    pub fn start(runner: &mut Runner<E>, plan: &Plan, states: &States) -> Result<Successor<E>, Refusal> {
        if plan.source == Source::Replay {
            let replica = runner.replica_in(&plan.plugin).map_err(Refusal::CannotStart)?;
            let (started, instance) = runner.state_of(replica);
            let loaded = states.saved.clone();
            return Ok(Successor { started, loaded, ..Successor::new(instance, None, plan, states) });
        }
        let (successor, result) = Successor::start_once(runner, plan, states, plan.plugin.has_handover())?;
        let revived = successor.startup.with_init.then(|| successor.revived_by_init(runner, &plan.plugin));
        let Some(problem) = revived.flatten().or(successor.startup.init_problem.clone()) else {
            return successor.unless_failed(runner, result);
        };
        successor.discard(runner);
        let (mut successor, result) = Successor::start_once(runner, plan, states, false)?;
        successor.skipped_init = Some(format!(
            "`init` was skipped, so new fields and variables outside the state lack its values: {problem}"
        ));
        successor.unless_failed(runner, result)
    }

    fn new(
        instance: Instance<E>,
        checkpoint: Option<Checkpoint>,
        plan: &Plan,
        states: &States,
    ) -> Successor<E> {
        Successor {
            instance,
            checkpoint,
            startup: Startup::default(),
            loaded: states.loaded.clone(),
            started: None,
            is_resuming: states.is_resuming,
            variables: None,
            skipped_init: None,
            source: plan.source,
            has_sent: false,
        }
    }

    /// Creates an instance with a new tape and staged effects, and starts it. Also returns why that failed.
    fn start_once(
        runner: &mut Runner<E>,
        plan: &Plan,
        states: &States,
        with_init: bool,
    ) -> Result<(Successor<E>, Result<(), Refusal>), Refusal> {
        let host = runner.guest.host();
        let checkpoint = Checkpoint {
            mark: host.core.begin_event(),
            outstanding: if plan.source == Source::Fresh {
                host.core.take_outstanding()
            } else {
                host.core.outstanding()
            },
            tape: host.tape.replace(Box::default()),
            gate: std::mem::take(&mut host.core.gate),
        };
        host.core.forget_predecessor(&checkpoint.gate);
        host.core.stage_writes();
        let (mark, is_new) =
            (checkpoint.mark, plan.purpose != Purpose::Rollback && !runner.runs(&plan.plugin));
        let mut successor = match runner.guest.successor(&plan.plugin) {
            Ok(instance) => Successor::new(instance, Some(checkpoint), plan, states),
            Err(trap) => {
                checkpoint.restore(runner);
                return Err(Refusal::CannotStart(format!("the new plugin cannot start: {trap}")));
            }
        };
        (successor.startup.with_init, successor.startup.is_on_probation) = (with_init, is_new);
        let result = successor.run_startup(runner);
        successor.instance = successor.instance.lend_host(&mut runner.guest);
        successor.has_sent = runner.core().outbox.bytes_since(mark) > 0;
        Ok((successor, result))
    }

    fn run_startup(&mut self, runner: &Runner<E>) -> Result<(), Refusal> {
        let Successor { instance, startup, .. } = self;
        let Some(saved) = &self.loaded else {
            startup.steps.push(Step::Init);
            return if self.source == Source::Fresh {
                runner.run_step(instance, &Step::Init, None).map_err(Refusal::CannotStart)
            } else {
                Ok(())
            };
        };
        runner.restore(instance, saved, startup).map_err(Refusal::CannotLoad)?;
        runner.start(instance, saved, startup).map_err(Refusal::CannotStart)?;
        self.variables = instance.variables().map_err(|trap| {
            Refusal::CannotStart(format!("the new plugin crashed while taking over: {trap}"))
        })?;
        let started = instance.snapshot().unwrap_or_else(|trap| Err(format!("`save` crashed: {trap}")));
        self.started = started.map_err(|reason| {
            Refusal::CannotStart(format!("the new plugin cannot save the state that it loaded: {reason}"))
        })?;
        startup.steps.extend([Event::ListVariables, Event::Snapshot].map(Step::Event));
        Ok(())
    }

    fn unless_failed(
        self,
        runner: &mut Runner<E>,
        result: Result<(), Refusal>,
    ) -> Result<Successor<E>, Refusal> {
        let Err(refusal) = result else { return Ok(self) };
        self.discard(runner);
        Err(refusal)
    }

    /// Detects a `load` that merges into the values from `init`, and so brings back entries that the node has
    /// removed. Returns that as the reason to skip `init`.
    fn revived_by_init(&self, runner: &mut Runner<E>, incoming: &Plugin) -> Option<String> {
        let (saved, started) = self.loaded.as_deref().zip(self.started.as_ref())?;
        if saved == started || is_permutation(&saved.bytes, &started.bytes) {
            return None;
        }
        let gains = Vec::from_iter(lost(started, saved).into_iter().filter(|gain| !gain.was_blank));
        gains.first()?;
        // Prefer the old version for these tests, because a new version may add fields on purpose.
        let (outgoing, world) = (runner.plugin.clone(), runner.core().present());
        if let Some(initial) = runner.with_fresh(&outgoing, snapshot)
            && let Some(text) = diff::text_of(&initial.bytes)
        {
            let (known, new) = (diff::fields([text]), self.new_fields());
            let is_new = |key: &str| new.iter().any(|it| it == key) && !known.contains_key(key);
            gains.iter().find(|gain| !is_new(gain.path.trim_start_matches('.')))?;
        }
        let (with_init, version) = [&outgoing, incoming]
            .into_iter()
            .filter(|it| it.has_handover())
            .find_map(|it| Some((runner.restored_state(it, saved, true, world)?, it)))
            .filter(|(state, _)| state != saved)?;
        let without = runner.restored_state(version, saved, false, world)?;
        // Ignore the paths that differ even without `init`, such as timestamps.
        let noisy_paths = lost_paths(&without, saved);
        let gain = lost(&with_init, &without)
            .into_iter()
            .find(|it| !it.was_blank && !noisy_paths.contains(&it.path))?;
        Some(format!(
            "`load` keeps what `init` puts into `{}`; let it replace that value",
            quote(gain.path.trim_start_matches('.'))
        ))
    }

    pub fn installation(&self, accepted: Vec<Loss>, notes: Vec<Note>) -> Installation {
        let state = match (&self.loaded, &self.checkpoint, self.source) {
            (Some(saved), ..) => Handover::Migrated { version: saved.version, bytes: saved.bytes.len() },
            (_, Some(it), Source::Fresh) => Handover::Lost { requests: it.outstanding.requests.len() },
            _ => Handover::Nothing,
        };
        let first = self.started.as_ref().or(self.loaded.as_deref());
        let baseline = first.filter(|_| self.source == Source::State && !self.has_sent).map(Baseline::of);
        Installation { state, accepted, notes, baseline }
    }

    /// Makes the successor the node's guest, and lets its effects happen.
    pub fn commit(self, runner: &mut Runner<E>, checks: &mut DiskChecks, Plan { plugin, .. }: &Plan) {
        runner.guest.replace_instance(self.instance);
        let outgoing = std::mem::replace(&mut runner.plugin, plugin.clone()).digest;
        let pause_ns = runner.pause_ns();
        let core = runner.core();
        // A replica continues the recording, and has the calls and jobs of its predecessor.
        let Some(Checkpoint { outstanding, tape, .. }) = self.checkpoint else {
            core.send_withheld();
            core.remove_barrier();
            return core.gate.reset();
        };
        checks.note_reader(outgoing, tape.is_none_or(|tape| tape.has_written));
        // The successor's deadlines count from the start of the attempt. After a long pause, its timers would
        // be early, and its calls would time out before they are sent.
        core.calls.postpone_since(&outstanding.calls, pause_ns);
        let inherited = outstanding.calls.newest_timer();
        let has_set_timers =
            core.calls.newest_timer() > inherited && !plugin.has_handover() && !plugin.polls_timers();
        runner.old_timers.newest = if has_set_timers { inherited } else { 0 };
        if self.loaded.is_some()
            && !self.startup.with_init
            && runner.core().gate.disk_format.is_none()
            && plugin.has_disk()
        {
            runner.core().gate.disk_format = runner.declared_format(plugin);
        }
        let host = runner.guest.host();
        host.commit_writes();
        host.tape.iter_mut().for_each(|tape| _ = tape.commit());
        if self.source == Source::Fresh {
            host.core.fail_requests(&outstanding.requests, "the plugin was swapped without its state");
        }
        if self.loaded.is_none() {
            runner.note_init();
        }
        if self.startup.has_skipped_write {
            runner.log(Level::Info, "a key-value write from the node's start was not repeated");
        }
        runner.standby = Standby::after_pause(pause_ns);
        runner.recording = Some(Box::new(Recording::new(self.loaded, self.startup.steps)));
    }

    pub fn discard(self, runner: &mut Runner<E>) {
        self.checkpoint.into_iter().for_each(|checkpoint| checkpoint.restore(runner));
    }
}

impl<E> Successor<E> {
    /// The top-level fields that its state has gained.
    pub fn new_fields(&self) -> Vec<String> {
        let keys =
            |saved: Option<&Saved>| saved.map(|it| diff::top_level_keys(&it.bytes)).unwrap_or_default();
        keys(self.started.as_ref()).difference(&keys(self.loaded.as_deref())).cloned().collect()
    }
}

impl Checkpoint {
    /// Drops the effects since the checkpoint.
    fn restore<E: Environment>(self, runner: &mut Runner<E>) {
        let host = runner.guest.host();
        let effects = std::mem::replace(&mut host.tape, self.tape).map(|tape| tape.undo);
        host.core.undo(effects.unwrap_or_default());
        host.core.restore(self.mark, self.outstanding);
        host.core.gate = self.gate;
    }
}
