//! Asks the running guest for its state or its work, so that a failure does not end the node.
//!
//! An instance cannot be used after a trap. A real node therefore saves in a copy of its process, and a
//! simulated one rebuilds the instance from its recorded events.

use super::refusal::{Refusal, Stop};
use crate::guest::{Guest, Saved, Trap, Work};
use crate::node::runner::subprocess::{CopyError, pack, unpack};
use crate::node::runner::{CopyMethod, Runner};
use crate::node::{Environment, Event, Recorder};
use crate::sandbox::shortage::Watch;

/// A call of a guest export that does not change the guest's state.
type Query<E, T> = fn(&mut Guest<Recorder<E>>) -> Result<T, Trap>;

type Save<E> = Query<E, Result<Option<Saved>, String>>;

/// The running guest's state, or `None` if it declines to save for now.
pub fn snapshot<E: Environment>(runner: &mut Runner<E>) -> Result<Option<Saved>, Stop> {
    save_with(runner, Event::Snapshot, Guest::snapshot)
}

/// Like [`snapshot`], by calling `save`. `event` stands for that call in the recording.
pub fn save_with<E: Environment>(
    runner: &mut Runner<E>,
    event: Event<'_>,
    save: Save<E>,
) -> Result<Option<Saved>, Stop> {
    let shortage = Watch::start();
    let outcome = |result: Result<Result<Option<Saved>, String>, Trap>| {
        result
            .unwrap_or_else(|trap| Err(format!("`save` crashed: {}", trap.reason)))
            .map_err(|reason| shortage.refusal().map_or_else(|| cannot_save(&reason), Refusal::CannotCheck))
    };
    let CopyMethod::Subprocess(subprocess) = runner.copy_method else {
        return Ok(outcome(query(runner, event, save)?)?);
    };
    let limit = runner.guest.limits().event_timeout;
    let mut task = |_| {
        runner.core().begin_event();
        let mut bytes = Vec::new();
        let version = outcome(save(&mut runner.guest)).map(|saved| {
            saved.map(|saved| {
                bytes = saved.bytes;
                saved.version
            })
        });
        pack(&version, bytes)
    };
    Ok(match (subprocess.start)(&mut task, limit)().and_then(unpack::<Result<Option<u32>, Refusal>>) {
        Ok((version, bytes)) => version.map(|version| version.map(|version| Saved { version, bytes })),
        Err(CopyError::TimeLimit) => Err(cannot_save(&format!(
            "`save` did not return within {limit:?} (--event-timeout). To keep the state, try again when the \
             machine is less busy"
        ))),
        Err(CopyError::System(reason)) => Err(Refusal::CannotCheck(reason)),
    }?)
}

fn cannot_save(reason: &str) -> Refusal {
    Refusal::CannotSave(format!("the running plugin cannot save its state: {reason}"))
}

/// Lists the running guest's unfinished handlers and background tasks. The list is empty if the guest lacks
/// `handover`, or crashes in it and is rebuilt.
pub fn list_work<E: Environment>(runner: &mut Runner<E>) -> Result<Vec<Work>, Trap> {
    if !runner.guest.has_handover() {
        return Ok(Vec::new());
    }
    Ok(query(runner, Event::ListWork, Guest::work)?.unwrap_or_default())
}

/// Calls a read-only export, and records it as `event`. The inner error is a trap after which the instance
/// was rebuilt. The outer error means that the node must end.
pub fn query<E: Environment, T>(
    runner: &mut Runner<E>,
    event: Event<'_>,
    query: Query<E, T>,
) -> Result<Result<T, Trap>, Trap> {
    let mark = runner.core().begin_event();
    match runner.call_staged(query) {
        Err(trap) if runner.undo_event(mark).and_then(|()| runner.replay()).is_err() => Err(trap),
        result => Ok(result.inspect(|_| runner.record(event))),
    }
}
