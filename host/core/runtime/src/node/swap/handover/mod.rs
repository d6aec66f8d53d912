//! Replaces the guest with a new instance. If the new instance cannot take over, none of its messages
//! and disk writes leave the node.

pub(super) mod comparison;
mod disk_loss;
mod first_tick;
pub(super) mod restart;
pub(super) mod start_checks;
pub(super) mod state_warnings;
mod trial;
mod type_table;
pub(super) mod variables;
pub(super) mod verification;
pub(super) mod watched;

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use self::restart::SwapKind;
use super::lost_work::forecast::Changes;
use super::outcome::Handover;
use super::saving::SaveResult;
use crate::guest::{Guest, Level, Plugin, Saved};
use crate::node::core::{Gate, Outstanding};
use crate::node::outbox::Mark;
use crate::node::recorder::{Recorder, Tape};
use crate::node::runner::Runner;
use crate::node::runner::recording::Recording;
use crate::node::runner::standby::Standby;
use crate::node::runner::startup::{Startup, Step};
use crate::node::swap::history::History;
use crate::node::{Environment, Event, Node};

pub(super) const REPEATED_WRITE: &str = "the new plugin repeats a write of its `init` to a key-value service, which would overwrite later \
    values. Write the key only if it is missing";

/// Whose state the new instance loads.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Direction {
    /// A new version loads the state of the old one.
    Forward,
    /// Like `Forward`, but as a dry run: the new instance is discarded afterwards.
    Check,
    /// The old version loads the state of a new one that has crashed.
    Back,
    /// The old version loads the state that it saved itself, because the new one has not changed it.
    Resume,
}

/// What a new instance starts with.
pub(super) enum InitialState {
    /// The instance gets no state, because the node has not received `init`.
    BeforeInit,
    /// The instance runs `init`. The old state and the open requests, calls and timers are discarded.
    Fresh,
    Saved(Arc<Saved>),
}

/// What a handover does if the verification finds a loss of state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OnLoss {
    Refuse,
    /// Swap with a warning, because the operator has accepted the loss.
    Warn,
}

/// The settings for verifying the state of a new instance.
#[derive(Clone, Copy)]
pub(super) struct Criteria<'a> {
    pub direction: Direction,
    pub on_loss: OnLoss,
    pub kind: SwapKind,
    /// The versions that the node can roll back to. A swap to one of them may drop newer fields that still
    /// have their default values.
    pub fallbacks: &'a [Plugin],
    /// The changes that the running instance would soon make to its state even without a swap.
    pub due_changes: &'a Changes,
}

/// The damage that a swap would do. A forced swap accepts it, but accepts a loss of state only after a
/// refusal has reported that loss.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Harm {
    AbandonedWork,
    LostState,
    UnreadDisk,
}

/// Why a new instance did not take over.
#[derive(Serialize, Deserialize)]
pub(super) struct Refusal {
    pub reason: String,
    /// The damage that forcing the swap would do, or `None` if the instance cannot take over even with force.
    pub harm: Option<Harm>,
    /// Whether the version must not start without the state either.
    pub is_final: bool,
}

impl Refusal {
    pub fn failure(reason: impl Into<String>) -> Refusal {
        Refusal { reason: reason.into(), harm: None, is_final: false }
    }

    pub fn to_prevent(harm: Harm, reason: String) -> Refusal {
        Refusal { harm: Some(harm), ..Refusal::failure(reason) }
    }
}

/// A completed handover.
pub(super) struct Installation {
    pub state: Handover,
    /// Describes damage that the operator has accepted, or a reason to doubt that the state is complete.
    pub warning: Option<String>,
    /// Explains why `init` was skipped, if it was.
    pub remark: Option<String>,
    /// Whether a dry run has accepted a state that differs from the saved one, or could not compare them.
    pub has_excused: bool,
}

impl Installation {
    pub fn of(state: Handover) -> Installation {
        Installation { state, warning: None, remark: None, has_excused: false }
    }
}

/// Lets a rollback detect that the state has not changed since the swap. It exists only if the running
/// instance sent nothing while it loaded its state.
pub(super) enum Baseline {
    /// The hash of what the instance saved directly after `load`, unless it was busy.
    Known(Option<blake3::Hash>),
    /// The instance did not save then, so a replica must repeat its start to find that hash.
    Deferred,
}

impl Baseline {
    pub fn hash<E: Environment>(&self, runner: &mut Runner<E>) -> Option<blake3::Hash> {
        let Baseline::Known(hash) = self else {
            let replica = runner.replay_in(None, 0).ok()?.guest.lend_host(&mut runner.guest);
            return runner.state_of(replica).0.as_ref().map(hash);
        };
        *hash
    }
}

/// An instance that has started, and has lent its host to the running guest.
pub(super) struct Successor<'a, E> {
    pub plugin: &'a Plugin,
    pub instance: Guest<Recorder<E>>,
    /// The calls with which it was started.
    pub steps: Vec<Step>,
}

/// What to restore if a new instance is discarded.
pub(super) struct Checkpoint {
    pub mark: Mark,
    pub outstanding: Outstanding,
    gate: Gate,
    tape: Option<Box<Tape>>,
}

/// Replaces the guest with a verified instance of `plugin`, or leaves it as it is. The caller must then update
/// the swapper's state.
pub(super) fn hand_over<E: Environment>(
    node: &mut Node<E>,
    plugin: &Plugin,
    initial: InitialState,
    direction: Direction,
    on_loss: OnLoss,
) -> Result<Installation, Refusal> {
    let (fallbacks, due_changes) = (node.swapper.fallbacks(), &node.swapper.wait().comparison.changes);
    let criteria = Criteria { direction, on_loss, kind: node.swapper.kind(), fallbacks, due_changes };
    replace_guest(&mut node.runner, &mut node.history, plugin, initial, criteria)
        .inspect_err(|_| node.swapper.reports.has_rejected_state = true)
}

fn replace_guest<E: Environment>(
    runner: &mut Runner<E>,
    history: &mut History,
    plugin: &Plugin,
    initial: InitialState,
    criteria: Criteria<'_>,
) -> Result<Installation, Refusal> {
    if !matches!(initial, InitialState::BeforeInit) {
        let refusal =
            |reason| Refusal { is_final: true, ..Refusal::failure(format!("the new plugin {reason}")) };
        runner.check_format(plugin).map_err(refusal)?;
    }
    let InitialState::Saved(saved) = &initial else {
        return replace_without_state(runner, history, plugin, initial);
    };
    let mut remark = None;
    loop {
        let (mut successor, checkpoint) = begin_instance(runner, plugin, false).map_err(Refusal::failure)?;
        let mut startup = Startup::new(remark.is_none() && plugin.has_handover());
        startup.is_on_probation =
            matches!(criteria.direction, Direction::Forward | Direction::Check) && !runner.runs(plugin);
        let mut variables = None;
        let resaved = start(runner, &mut successor, saved, &mut startup).and_then(|report| {
            variables = report;
            save_again(&mut successor)
        });
        // Return the host to the old guest, because the checks below borrow it from there for their
        // temporary instances.
        let successor = successor.lend_host(&mut runner.guest);
        if let (true, Ok(Some(resaved))) = (startup.with_init, &resaved) {
            startup.init_problem = start_checks::revived_by_init(runner, plugin, saved, resaved);
        }
        if let Some(problem) = startup.init_problem.take() {
            discard_instance(runner, checkpoint);
            remark = Some(format!(
                "`init` was skipped, so new fields and variables outside the state lack its values: {problem}"
            ));
            continue;
        }
        let checked = resaved.map_err(Refusal::failure).and_then(|resaved| {
            // A version that resumes gets the disk as it left it.
            let disk = (criteria.direction != Direction::Resume)
                .then(|| restart::check_restart(runner, history, plugin, criteria.kind, resaved.as_ref()));
            let state =
                start_checks::check_start(runner, plugin, saved, resaved.as_ref(), &startup, criteria);
            match (disk.unwrap_or(Ok(None)), state) {
                (Ok(disk), Ok(state)) => Ok((join(state, disk), resaved)),
                // Name both losses, so that one forced swap can accept them.
                (Err(disk @ Refusal { harm: Some(_), .. }), Err(Refusal { reason, harm, .. })) => {
                    Err(Refusal { reason: format!("{reason}. Also, {}", disk.reason), harm, ..disk })
                }
                (Err(refusal), _) | (_, Err(refusal)) => Err(refusal),
            }
        });
        let (warning, resaved) = match checked {
            Ok(checked) => checked,
            Err(refusal) => {
                discard_instance(runner, checkpoint);
                return Err(refusal);
            }
        };
        if criteria.direction == Direction::Check {
            discard_instance(runner, checkpoint);
            let has_excused = resaved.is_none_or(|resaved| verification::differs(saved, &resaved));
            return Ok(Installation { state: migrated(saved), warning, remark, has_excused });
        }
        let reset =
            report_start(runner, &startup, variables.filter(|_| criteria.direction == Direction::Forward));
        startup.steps.push(Step::Event(Event::Snapshot));
        let successor = Successor { plugin, instance: successor, steps: startup.steps };
        let state = install(runner, history, successor, &checkpoint, initial, resaved.as_ref());
        return Ok(Installation { state, warning: join(warning, reset), remark, has_excused: false });
    }
}

/// Loads the state into a new instance, and runs its start hook. Returns its list of variables, if it has one.
pub(super) fn start<E: Environment>(
    runner: &Runner<E>,
    successor: &mut Guest<Recorder<E>>,
    saved: &Saved,
    startup: &mut Startup,
) -> Result<Option<String>, String> {
    runner.restore(successor, saved, startup)?;
    runner.start(successor, saved, startup)?;
    variables::report(successor, startup)
}

/// Logs what the start of a successor has left out, and returns a warning of the variables that it resets. Call
/// it only when the swap is certain.
pub(super) fn report_start<E: Environment>(
    runner: &mut Runner<E>,
    startup: &Startup,
    variables: Option<String>,
) -> Option<String> {
    if startup.has_skipped_write {
        runner.log(Level::Info, "a key-value write from the node's start was not repeated");
    }
    variables::reset_variables(runner, &variables?)
}

fn replace_without_state<E: Environment>(
    runner: &mut Runner<E>,
    history: &mut History,
    plugin: &Plugin,
    initial: InitialState,
) -> Result<Installation, Refusal> {
    let is_running = matches!(initial, InitialState::Fresh);
    let (mut successor, checkpoint) = begin_instance(runner, plugin, is_running).map_err(Refusal::failure)?;
    let started = if is_running { runner.run_step(&mut successor, &Step::Init, None) } else { Ok(()) };
    let successor = successor.lend_host(&mut runner.guest);
    if let Err(reason) = started {
        discard_instance(runner, checkpoint);
        return Err(Refusal::failure(reason));
    }
    runner.note_init();
    let successor = Successor { plugin, instance: successor, steps: vec![Step::Init] };
    let state = install(runner, history, successor, &checkpoint, initial, None);
    Ok(Installation::of(state))
}

/// Replaces the node's guest with a successor, and begins a new recording.
pub(super) fn install<E: Environment>(
    runner: &mut Runner<E>,
    history: &mut History,
    Successor { plugin, instance, steps }: Successor<'_, E>,
    checkpoint: &Checkpoint,
    initial: InitialState,
    resaved: Option<&Saved>,
) -> Handover {
    runner.guest.replace_instance(instance);
    let outgoing = std::mem::replace(&mut runner.plugin, plugin.clone()).digest;
    let has_written = checkpoint.tape.as_ref().is_none_or(|tape| tape.has_written);
    history.disk_readers.retain(|it| !has_written && *it != outgoing);
    history.disk_readers.push(outgoing);
    let (pause_ns, host) = (history.pause_ns(runner), runner.guest.host());
    // The successor's deadlines count from the start of the attempt. After a long pause, its timers would
    // be early, and its calls would time out before they are sent.
    host.core.calls.postpone_since(&checkpoint.outstanding.calls, pause_ns);
    let has_run_init = steps.iter().any(|it| matches!(it, Step::Init | Step::Prepare { with_init: true }));
    if !has_run_init && host.core.gate.disk_format.is_none() && plugin.has_disk() {
        runner.core().gate.disk_format = runner.declared_format(plugin);
    }
    let host = runner.guest.host();
    host.commit_writes();
    let (state, start) = match initial {
        InitialState::Saved(saved) => (migrated(&saved), Some(saved)),
        InitialState::Fresh => {
            let reason = "the plugin was swapped without its state";
            (Handover::Lost { requests: host.core.abandon(&checkpoint.outstanding, reason) }, None)
        }
        InitialState::BeforeInit => (Handover::Nothing, None),
    };
    let is_quiet = host.core.outbox.bytes_since(checkpoint.mark) == 0;
    history.baseline = (start.is_some() && is_quiet).then(|| Baseline::Known(resaved.map(hash)));
    if let Some(tape) = &mut host.tape {
        tape.commit();
    }
    runner.standby = Standby::after_pause(pause_ns);
    runner.recording = Some(Box::new(Recording::new(start, steps)));
    state
}

/// Makes a replica of `plugin` the guest, and keeps the recording. Returns the version that it replaces.
pub(super) fn continue_with<E: Environment>(
    runner: &mut Runner<E>,
    history: &mut History,
    plugin: &Plugin,
    replica: Guest<Recorder<E>>,
) -> Plugin {
    runner.guest.replace_instance(replica);
    runner.core().send_withheld();
    runner.core().remove_barrier();
    runner.core().gate.reset();
    history.baseline = None;
    std::mem::replace(&mut runner.plugin, plugin.clone())
}

/// Creates an instance with a new tape, and moves the guest's host to it. With `is_cold`, it inherits no
/// requests, calls or timers.
pub(super) fn begin_instance<E: Environment>(
    runner: &mut Runner<E>,
    plugin: &Plugin,
    is_cold: bool,
) -> Result<(Guest<Recorder<E>>, Checkpoint), String> {
    let host = runner.guest.host();
    let checkpoint = Checkpoint {
        mark: host.core.begin_event(),
        outstanding: if is_cold { host.core.take_outstanding() } else { host.core.outstanding() },
        tape: host.tape.replace(Box::default()),
        gate: std::mem::take(&mut host.core.gate),
    };
    host.core.forget_predecessor(&checkpoint.gate);
    host.core.stage_writes();
    match runner.guest.successor(plugin) {
        Ok(instance) => Ok((instance, checkpoint)),
        Err(trap) => {
            discard_instance(runner, checkpoint);
            Err(format!("the new plugin cannot start: {trap}"))
        }
    }
}

/// Drops the effects since the checkpoint.
pub(super) fn discard_instance<E: Environment>(runner: &mut Runner<E>, checkpoint: Checkpoint) {
    let host = runner.guest.host();
    let effects = std::mem::replace(&mut host.tape, checkpoint.tape).map(|tape| tape.undo);
    host.core.undo(effects.unwrap_or_default());
    host.core.restore(checkpoint.mark, checkpoint.outstanding);
    host.core.gate = checkpoint.gate;
}

pub(super) fn join(warning: Option<String>, other: Option<String>) -> Option<String> {
    warning.into_iter().chain(other).reduce(|one, other| format!("{one}; {other}"))
}

pub(super) fn migrated(saved: &Saved) -> Handover {
    Handover::Migrated { version: saved.version, bytes: saved.bytes.len() }
}

/// The state of an instance that has just loaded one, or `None` if it is busy.
fn save_again<E: Environment>(instance: &mut Guest<Recorder<E>>) -> SaveResult {
    let saved = instance.snapshot().unwrap_or_else(|trap| Err(format!("`save` crashed: {trap}")));
    saved.map_err(|reason| format!("the new plugin cannot save the state that it loaded: {reason}"))
}

pub(super) fn hash(saved: &Saved) -> blake3::Hash {
    blake3::Hasher::new().update(&saved.version.to_le_bytes()).update(&saved.bytes).finalize()
}
