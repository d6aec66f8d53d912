//! Starts an instance with a state: `init` without effects, `load`, and then the start hook.

use super::Runner;
use super::recorded_outcomes::RecordedOutcomes;
use crate::guest::{Failure, Guest, Saved};
use crate::node::calls::{CallKind, Identity};
use crate::node::core::{Core, ScratchDisk, Withholding};
use crate::node::task_names::summarize;
use crate::node::{Environment, Event, Recorder, with_context};
use crate::sandbox::Trap;

/// The limits on the recorded outcomes of `init`'s calls: their number, and the size of each.
const MAX_CALLS: usize = 32;
const MAX_BYTES: usize = 64 << 10;

const DROPPED_CONVERSION: &str = "the new plugin's `init` converts the disk, but a swap drops the writes of `init`; convert in the start hook";

/// A call into an instance while it starts.
#[derive(Clone)]
pub(in crate::node) enum Step {
    Init,
    Load,
    Prepare { with_init: bool },
    Restore,
    Start,
    Event(Event<'static>),
}

/// The calls that the node made when it started, and those that followed from their outcomes.
#[derive(Default)]
pub(in crate::node) struct InitCalls {
    open: Vec<u64>,
    pub outcomes: RecordedOutcomes,
}

impl InitCalls {
    /// Records the outcome of a call that belongs to `init`. Returns whether it was recorded.
    #[inline]
    pub fn keep(&mut self, call: u64, identity: Identity, outcome: &Result<&str, Failure>) -> bool {
        let Some(index) = self.open.iter().position(|open| *open == call) else { return false };
        self.open.remove(index);
        if outcome.as_ref().is_ok_and(|body| body.len() > MAX_BYTES) {
            return false;
        }
        self.outcomes.push(identity.digest, outcome.as_deref());
        true
    }

    /// Adds the calls that the guest made while it handled a recorded outcome. They belong to `init` too.
    pub fn add(&mut self, calls: impl Iterator<Item = u64>) {
        let room = MAX_CALLS.saturating_sub(self.open.len() + self.outcomes.len());
        self.open.extend(calls.take(room));
    }
}

/// How an instance is started, and what it has done so far.
#[derive(Default)]
pub(in crate::node) struct Startup {
    pub with_init: bool,
    pub is_on_probation: bool,
    pub steps: Vec<Step>,
    /// Why the instance must be replaced by one that has not run `init`.
    pub init_problem: Option<String>,
    /// A loss of state that the guest itself reported from `start`. The host cannot see it in the saved
    /// bytes.
    pub loss: Option<String>,
    pub has_skipped_write: bool,
    /// The hashes of the instance's unconditional writes to services.
    pub writes: Vec<u64>,
}

impl Startup {
    pub fn new(with_init: bool) -> Startup {
        Startup { with_init, ..Startup::default() }
    }
}

impl<E: Environment> Runner<E> {
    /// Notes that the open calls are those of `init`.
    pub fn note_init(&mut self) {
        let open = self.core().calls.open_calls().into_iter().map(|(call, _)| call).take(MAX_CALLS).collect();
        self.init_calls = InitCalls { open, outcomes: RecordedOutcomes::default() };
    }

    pub fn has_called_in_init(&self) -> bool {
        !self.init_calls.outcomes.is_empty()
    }

    /// Loads the state into a new instance. Its calls are withheld until [`Runner::start`].
    pub fn restore(
        &self,
        instance: &mut Guest<Recorder<E>>,
        saved: &Saved,
        startup: &mut Startup,
    ) -> Result<(), String> {
        instance.host().core.gate.withhold_calls(Withholding::AllCalls);
        if !instance.has_handover() {
            return self.take_step(instance, Step::Load, saved, startup);
        }
        let core = &mut instance.host().core;
        let (mark, disk) = (core.outbox.mark(), core.scratch_disk.replace(ScratchDisk::default()));
        let prepared = self.prepare(instance, saved, startup);
        let core = &mut instance.host().core;
        core.outbox.rewind(mark);
        let dropped = std::mem::replace(&mut core.scratch_disk, disk).unwrap_or_default().log;
        if core.is_conversion(&dropped) {
            startup.loss = Some(DROPPED_CONVERSION.to_owned());
        }
        let restored = prepared.and_then(|()| self.take_step(instance, Step::Restore, saved, startup));
        startup.init_problem = restored.clone().err().filter(|_| startup.with_init);
        restored
    }

    /// Runs `init`, and answers its calls as they were answered when the node started.
    fn prepare(
        &self,
        instance: &mut Guest<Recorder<E>>,
        saved: &Saved,
        startup: &mut Startup,
    ) -> Result<(), String> {
        let newest = instance.host().core.calls.newest_call();
        self.take_step(instance, Step::Prepare { with_init: startup.with_init }, saved, startup)?;
        let (mut outcomes, mut work) = (self.init_calls.outcomes.clone(), Vec::new());
        for _ in 0..=MAX_CALLS {
            work = instance.work().map_err(|trap| trap.reason)?;
            startup.steps.push(Step::Event(Event::ListWork));
            // Do not answer calls to peers from the record while a background task is calling, because it
            // needs current replies.
            let is_polling = work.iter().any(|work| work.is_from_start && work.is_calling);
            let calls = &mut instance.host().core.calls;
            let mut new_calls = newest + 1..=calls.newest_call();
            let answer = |call| match calls.get(call)? {
                (CallKind::Message, _) if is_polling => None,
                _ => outcomes.answer_or_sync(calls, call),
            };
            let Some(event) = new_calls.find_map(answer) else { break };
            self.take_step(instance, Step::Event(event), saved, startup)?;
        }
        let left = work.iter().filter(|work| startup.with_init && !work.is_from_start);
        summarize(left.map(|work| &*work.name)).map_or(Ok(()), |names| {
            Err(format!(
                "it sleeps, makes a new call or starts background work ({names}); move that to the start hook"
            ))
        })
    }

    /// Runs the start hook, and sends the withheld calls. A write that the node already made in `init` would
    /// overwrite newer values, so it gets its recorded reply instead of being sent.
    pub fn start(
        &self,
        instance: &mut Guest<Recorder<E>>,
        saved: &Saved,
        startup: &mut Startup,
    ) -> Result<(), String> {
        if instance.has_handover() {
            self.take_step(instance, Step::Event(Event::Probation(startup.is_on_probation)), saved, startup)?;
            let started = step_result(&Step::Start, instance.start(&mut startup.loss));
            started.map_err(|reason| match &startup.loss {
                Some(loss) => format!("{loss}. Also, {reason}"),
                None => reason,
            })?;
            startup.steps.push(Step::Start);
        }
        for (digest, reply) in self.init_calls.outcomes.successes() {
            let core = &mut instance.host().core;
            let Some((call, _)) = withheld_writes(core).find(|(_, write)| *write == digest) else { continue };
            core.calls.withdraw(call);
            startup.has_skipped_write = true;
            self.take_step(
                instance,
                Step::Event(Event::Reply { call, outcome: Ok(reply.to_owned().into()) }),
                saved,
                startup,
            )?;
        }
        let core = &mut instance.host().core;
        startup.writes = withheld_writes(core).map(|(_, digest)| digest).collect();
        core.send_withheld();
        Ok(())
    }

    fn take_step(
        &self,
        instance: &mut Guest<Recorder<E>>,
        step: Step,
        saved: &Saved,
        startup: &mut Startup,
    ) -> Result<(), String> {
        self.run_step(instance, &step, Some(saved)).map(|()| startup.steps.push(step))
    }

    pub fn run_step(
        &self,
        instance: &mut Guest<Recorder<E>>,
        step: &Step,
        saved: Option<&Saved>,
    ) -> Result<(), String> {
        run_step(instance, &self.node_ids, &self.settings, step, saved)
    }
}

pub(super) fn run_step<E: Environment>(
    instance: &mut Guest<Recorder<E>>,
    node_ids: &str,
    settings: &[(String, String)],
    step: &Step,
    saved: Option<&Saved>,
) -> Result<(), String> {
    let node_id = instance.host().core.id.clone();
    let node_ids = serde_json::from_str(node_ids).expect("`init` has been read");
    let saved = || saved.expect("the instance starts with a state");
    let started = with_context(&node_id, &node_ids, settings, |context| match step {
        Step::Init => instance.init(context),
        Step::Load => instance.load(context, saved()),
        Step::Prepare { with_init } => instance.prepare(context, *with_init),
        Step::Restore => instance.restore(saved()),
        Step::Start => instance.start(&mut None),
        Step::Event(event) => event.deliver(instance).map(Ok),
    });
    step_result(step, started)
}

fn step_result(step: &Step, started: Result<Result<(), String>, Trap>) -> Result<(), String> {
    match started {
        Ok(Ok(())) => Ok(()),
        Ok(Err(reason)) if matches!(step, Step::Prepare { with_init: true }) => Err(reason),
        Ok(Err(reason)) => Err(format!("the new plugin refused to take over: {reason}")),
        Err(trap) => Err(format!("the new plugin crashed while taking over: {trap}")),
    }
}

/// Returns the ID and the hash of each withheld call that writes to a service unconditionally.
fn withheld_writes<E>(core: &Core<E>) -> impl Iterator<Item = (u64, u64)> {
    let writes = core.gate.withheld().iter().filter(|unsent| unsent.is_write());
    writes.filter_map(|unsent| core.calls.get(unsent.call).map(|(_, digest)| (unsent.call, digest)))
}
