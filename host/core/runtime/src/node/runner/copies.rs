//! Runs temporary instances: a copy of the running one, or a new one with a given state. All of their effects
//! on the node are discarded.

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::startup::{Startup, Step};
use super::subprocess::{CopyError, TaskOutput, pack, unpack};
use super::{CopyMethod, Runner};
use crate::guest::{Guest, Plugin, Saved};
use crate::node::Environment;
use crate::node::core::{ScratchDisk, VirtualWorld};
use crate::node::recorder::{Guide, Recorder, Tape};

/// The clock offset of a temporary instance that runs `init`. It makes the values that come from a clock
/// differ from those of other instances.
pub(in crate::node) const INIT_AHEAD_NS: u64 = 3_723_456_789_012;

pub(in crate::node) type Instance<E> = Guest<Recorder<E>>;

/// Why a copy of the running instance has no result.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::node) enum NoCopy {
    /// The node can neither fork nor replay.
    Impossible,
    /// The guest has hung, or the system has failed the copy; see [`Runner::failure`].
    Ended,
}

/// A copy of the running instance, whose result is a `T` and the bytes of a state.
pub(in crate::node) enum RunningCopy<T> {
    Forked(TaskOutput),
    Finished(Result<(T, Vec<u8>), NoCopy>),
}

/// The state of an instance, if it returns one.
pub fn snapshot<E: Environment>(instance: &mut Instance<E>) -> Option<Saved> {
    instance.snapshot().ok()?.ok()?
}

impl<E: Environment> Runner<E> {
    /// Runs `body` with an empty outbox, and then restores everything that a guest can change.
    pub fn isolated<T>(&mut self, world: VirtualWorld, body: impl FnOnce(&mut Self) -> T) -> T {
        let Recorder { core, tape } = self.guest.host();
        let open = core.gate.for_copy();
        let (outbox, gate) = (std::mem::take(&mut core.outbox), std::mem::replace(&mut core.gate, open));
        let before = (outbox, gate, core.calls.clone(), core.requests.clone(), core.now_ns, tape.take());
        tape.insert(Box::<Tape>::default()).is_muted = true;
        (core.world, core.scratch_disk) = (Some(world), Some(ScratchDisk::default()));
        core.begin_event();
        let result = body(self);
        let Recorder { core, tape } = self.guest.host();
        (core.outbox, core.gate, core.calls, core.requests, core.now_ns, *tape) = before;
        (core.world, core.scratch_disk) = (None, None);
        core.begin_event();
        result
    }

    pub fn with_instance<T>(
        &mut self,
        plugin: &Plugin,
        world: VirtualWorld,
        body: impl FnOnce(&Self, &mut Instance<E>) -> Option<T>,
    ) -> Option<T> {
        self.with_guided_instance(plugin, world, None, body)
    }

    /// Like [`Runner::with_instance`]. The guide also answers the instantiation, in which Go draws its seed.
    pub fn with_guided_instance<T>(
        &mut self,
        plugin: &Plugin,
        world: VirtualWorld,
        guide: Option<Guide>,
        body: impl FnOnce(&Self, &mut Instance<E>) -> Option<T>,
    ) -> Option<T> {
        self.isolated(world, |runner| {
            if let Some(tape) = &mut runner.guest.host().tape {
                tape.guide = guide;
            }
            let gate = std::mem::take(&mut runner.core().gate);
            runner.core().forget_predecessor(&gate);
            let mut instance = runner.guest.successor(plugin).ok()?;
            let result = body(runner, &mut instance);
            instance.give_back(&mut runner.guest);
            result
        })
    }

    /// Passes `inspect` an instance of `plugin` that has started with `saved`, as a successor would.
    pub fn with_reloaded<T>(
        &mut self,
        plugin: &Plugin,
        saved: &Saved,
        world: VirtualWorld,
        mut inspect: impl FnMut(&mut Instance<E>) -> T,
    ) -> Option<T> {
        self.core().state_bytes = saved.bytes.len();
        let mut reload = |with_init| {
            self.with_instance(plugin, world, |runner, instance| {
                let mut startup = Startup::new(with_init);
                runner.restore(instance, saved, &mut startup).ok()?;
                runner.start(instance, saved, &mut startup).ok()?;
                startup.loss.is_none().then(|| inspect(instance))
            })
        };
        plugin.has_handover().then(|| reload(true)).flatten().or_else(|| reload(false))
    }

    /// Passes `inspect` an instance of `plugin` that has run `init` on a new node.
    pub fn with_fresh<T>(
        &mut self,
        plugin: &Plugin,
        inspect: impl FnOnce(&mut Instance<E>) -> Option<T>,
    ) -> Option<T> {
        let world = self.core().present().after(INIT_AHEAD_NS);
        self.with_fresh_in(plugin, world, inspect)
    }

    pub fn with_fresh_in<T>(
        &mut self,
        plugin: &Plugin,
        world: VirtualWorld,
        inspect: impl FnOnce(&mut Instance<E>) -> Option<T>,
    ) -> Option<T> {
        self.with_instance(plugin, world, |runner, instance| {
            instance.host().tape.as_mut()?.hides_disk = true;
            runner.run_step(instance, &Step::Init, None).ok().and_then(|()| inspect(instance))
        })
    }

    /// Loads `saved` into a temporary instance of `plugin`, and returns its state before the start hook runs.
    pub fn restored_state(
        &mut self,
        plugin: &Plugin,
        saved: &Saved,
        with_init: bool,
        world: VirtualWorld,
    ) -> Option<Saved> {
        self.with_instance(plugin, world, |runner, instance| {
            runner.restore(instance, saved, &mut Startup::new(with_init)).ok()?;
            snapshot(instance)
        })
    }

    /// Runs `inspect` on a replica in isolation, lending it the node's host meanwhile. Returns the result and
    /// the replica.
    pub fn with_replica<T>(
        &mut self,
        replica: Instance<E>,
        world: VirtualWorld,
        inspect: impl FnOnce(&mut Instance<E>) -> T,
    ) -> (T, Instance<E>) {
        self.isolated(world, |runner| {
            let mut replica = replica.borrow_host(&mut runner.guest);
            (inspect(&mut replica), replica.lend_host(&mut runner.guest))
        })
    }

    pub fn state_of(&mut self, replica: Instance<E>) -> (Option<Saved>, Instance<E>) {
        let world = self.core().present();
        self.with_replica(replica, world, snapshot)
    }

    /// Calls `run` with a copy of the running instance, and waits for its result.
    pub fn with_running_copy<T: Serialize + DeserializeOwned>(
        &mut self,
        world: VirtualWorld,
        run: impl Fn(&mut Instance<E>) -> T,
    ) -> Result<T, NoCopy> {
        let copy = self.start_running_copy(world, |copy| (run(copy), Vec::new()));
        Ok(self.join(copy)?.0)
    }

    /// Calls `run` with a copy of the running instance. A real node does not wait for that.
    pub fn start_running_copy<T: Serialize>(
        &mut self,
        world: VirtualWorld,
        run: impl Fn(&mut Instance<E>) -> (T, Vec<u8>),
    ) -> RunningCopy<T> {
        let CopyMethod::Subprocess(subprocess) = self.copy_method else {
            let replica = self.replica().map_err(|_| NoCopy::Impossible);
            return RunningCopy::Finished(replica.map(|replica| self.with_replica(replica, world, run).0));
        };
        // Allow one event timeout for the copy's events, and one for `save`.
        let timeout = self.guest.limits().event_timeout.saturating_mul(2);
        let mut task = |cpu_timer| {
            self.guest.cpu_timer = Some(cpu_timer);
            let (result, state) = self.isolated(world, |runner| run(&mut runner.guest));
            pack(&self.failure().map_or(Ok(result), Err), state)
        };
        RunningCopy::Forked((subprocess.start)(&mut task, timeout))
    }

    /// Waits for the result of a copy.
    pub fn join<T: DeserializeOwned>(&mut self, copy: RunningCopy<T>) -> Result<(T, Vec<u8>), NoCopy> {
        let output = match copy {
            RunningCopy::Forked(output) => output(),
            RunningCopy::Finished(result) => return result,
        };
        match output.and_then(unpack) {
            Ok((Ok(result), state)) => return Ok((result, state)),
            Ok((Err(reason), _)) | Err(CopyError::System(reason)) => self.failed_copy = Some(reason),
            Err(CopyError::TimeLimit) => {}
        }
        Err(NoCopy::Ended)
    }
}

/// The result of a copy that only saves: whether it has a state, and its bytes.
pub(in crate::node) fn saved_bytes<E: Environment>(instance: &mut Instance<E>) -> (bool, Vec<u8>) {
    snapshot(instance).map_or((false, Vec::new()), |saved| (true, saved.bytes))
}
