//! Starts the standby on another thread, because its `init` and its load would stop the node. A replay takes
//! every result from the tape, so that thread needs nothing else of the node.

use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use super::startup::run_step;
use super::{Runner, Subprocess};
use crate::guest::{Detached, Guest, Level, Origin};
use crate::node::{Core, Environment, Recorder};

/// Receives the started instance and its position on the tape. It disconnects if the start fails.
pub(super) type Starting = Receiver<(Detached, usize)>;

impl<E: Environment> Runner<E> {
    pub(super) fn start_in_background(&mut self, subprocess: Subprocess) -> Option<Starting> {
        let (recording, limits) = (self.recording.as_ref()?, self.guest.limits());
        let (steps, saved) = (recording.steps.clone(), recording.start.clone());
        let (plugin, node_ids, settings) =
            (self.plugin.clone(), self.node_ids.clone(), self.settings.clone());
        let Recorder { core, tape } = self.guest.host();
        let (id, tape) = (core.id.clone(), tape.as_ref()?);
        let mut tape = Box::new(tape.until(recording.imports.first()?.start));
        let (sender, receiver) = channel();
        let start = move || {
            tape.begin_replay(0);
            let mut core = Core::new(Unused, Duration::ZERO);
            core.id = id;
            let mut guest = Guest::new(&plugin, Recorder { core, tape: Some(tape) }, limits).ok()?;
            steps
                .iter()
                .try_for_each(|step| run_step(&mut guest, &node_ids, &settings, step, saved.as_deref()))
                .ok()?;
            let position = guest.host().tape.as_mut()?.end_replay()?;
            sender.send((guest.detach(), position)).ok()
        };
        (subprocess.thread)(Box::new(move || _ = start()));
        Some(receiver)
    }
}

/// The environment of a replay, which never reads it.
struct Unused;

impl Environment for Unused {
    fn now_ns(&mut self) -> u64 {
        0
    }

    fn wall_clock_ns(&mut self) -> u64 {
        0
    }

    fn random(&mut self) -> u64 {
        0
    }

    fn log(&mut self, _: &str, _: Level, _: Origin, _: &str) {}
}
