//! Decides whether the previous version may have the disk again. After a write, that needs evidence: either
//! that version has declared that it reads the new format, or it makes the same disk from the same events.

use std::ops::Range;

use glomers_protocol::quote;
use rustc_hash::FxHashSet;

use super::checks::DiskChecks;
use crate::guest::{Host, Plugin, Saved};
use crate::node::core::Values;
use crate::node::core::disk_format::DiskFormat;
use crate::node::recorder::{Guide, Import, Kind};
use crate::node::runner::Runner;
use crate::node::runner::copies::{Instance, snapshot};
use crate::node::runner::startup::Step;
use crate::node::{Environment, Event};

/// The node serves nothing during a replay, so it does not begin one that would take longer than this.
const MAX_REPLAY_NS: u64 = 10_000_000_000;

/// The same limit for [`state_and_disk`], which every upgrade calls several times.
const MAX_ROUTINE_REPLAY_NS: u64 = 1_000_000_000;

const NOT_REPEATED: &str = "the previous version could not repeat the events since then";

/// Returns why a rollback to `previous` could lose data on the disk, if it could.
pub fn check<E: Environment>(
    runner: &mut Runner<E>,
    checks: &DiskChecks,
    previous: &Plugin,
) -> Result<(), String> {
    let is_unchanged = runner.guest.host().tape.as_ref().is_none_or(|tape| tape.originals.is_empty());
    let knew_disk = checks.readers.contains(&previous.version());
    if knew_disk && is_unchanged {
        return Ok(());
    }
    // Equal formats are no evidence, because an author can forget to change the number.
    let (format, unread) = runner.compare_formats(previous);
    let writes = runner.core().gate.disk_format.as_ref().unwrap_or(&DiskFormat::FIRST).writes;
    let doubt = match unread {
        Some(unread) => format!("the previous version does not read format {unread}"),
        None if writes != format.writes && format.reads(writes) => return Ok(()),
        None if !knew_disk => {
            "the earlier writes can no longer be repeated in the previous version".to_owned()
        }
        None => match compare_writes(runner, previous) {
            Ok(()) => return Ok(()),
            Err(doubt) => doubt,
        },
    };
    Err(format!("the disk has changed since the swap, and {doubt}"))
}

/// Fails unless `previous` makes the same disk from the recorded events. The two versions may differ in
/// everything else.
pub fn compare_writes<E: Environment>(runner: &mut Runner<E>, previous: &Plugin) -> Result<(), String> {
    runner.recording.as_ref().filter(|it| it.work_ns < MAX_REPLAY_NS).ok_or(NOT_REPEATED)?;
    let recorded = recorded(runner);
    let mut compare = |omitted: &[Vec<u64>], surplus: &mut Vec<Vec<u64>>| {
        let ((), values) =
            replay(runner, previous, &recorded, omitted, surplus, |_| ()).ok_or(NOT_REPEATED)?;
        let mut values = values.into_iter();
        let changed =
            values.find(|(key, value)| !matches!(runner.core().disk_read(key), Ok(Ok(it)) if it == *value));
        changed.map_or(Ok(()), |(key, _)| {
            let key = quote(&String::from_utf8_lossy(&key));
            Err(format!("the previous version would have written something else (key {key:?})"))
        })
    };
    // If the recorded version read the clock or drew a number more often in an event, as a new log line does,
    // then either its first or its last readings were the additional ones.
    let mut surplus = Vec::new();
    compare(&[], &mut surplus).or_else(|doubt| {
        let is_ambiguous = surplus.iter().any(|readings| !readings.is_empty());
        if is_ambiguous { compare(&surplus, &mut Vec::new()) } else { Err(doubt) }
    })
}

/// The state and the disk that `previous` makes from the recorded events. Returns `None` if the running version has
/// not written, or if the replay fails or would take long.
pub fn state_and_disk<E: Environment>(runner: &mut Runner<E>, previous: &Plugin) -> Option<(Saved, Values)> {
    runner.recording.as_ref().filter(|it| it.work_ns < MAX_ROUTINE_REPLAY_NS)?;
    runner.guest.host().tape.as_ref().filter(|tape| !tape.originals.is_empty())?;
    let recorded = recorded(runner);
    let (state, values) = replay(runner, previous, &recorded, &[], &mut Vec::new(), snapshot)?;
    Some((state?, values))
}

/// Copies the recorded imports and the original values of the written keys. A replay borrows the node's host, and
/// with it the tape.
fn recorded<E: Environment>(runner: &mut Runner<E>) -> (Vec<Import>, Values) {
    let tape = runner.guest.host().tape.as_ref();
    tape.map(|it| (it.imports.clone(), it.originals.clone())).unwrap_or_default()
}

/// Gives the recorded events to `previous`, on the disk as it was at the swap. Returns the result of `inspect`,
/// and the final value of each key that either version wrote. For each event, it skips the `omitted` readings, and
/// adds the unused ones to `surplus`.
fn replay<E: Environment, T>(
    runner: &mut Runner<E>,
    previous: &Plugin,
    (imports, originals): &(Vec<Import>, Values),
    omitted: &[Vec<u64>],
    surplus: &mut Vec<Vec<u64>>,
    inspect: impl FnOnce(&mut Instance<E>) -> T,
) -> Option<(T, Values)> {
    let world = runner.core().present();
    let mut skipped = FxHashSet::default();
    // Returns false for an event that ends a call or a timer which only the recorded version has started.
    let mut begin = |guide: &mut Guide, range: Range<usize>, event: &Event<'_>| {
        skipped.extend(guide.unused.iter().filter_map(Import::wakeup));
        let readings = guide.unused.iter().filter(|it| matches!(it.kind, Kind::ReadClock | Kind::Read));
        surplus.push(readings.map(|it| it.arguments).collect());
        guide.unused = imports[range].iter().filter(|it| !it.uses_disk()).cloned().collect();
        for reading in omitted.get(surplus.len()).into_iter().flatten() {
            let index = guide.unused.iter().position(|it| it.arguments == *reading);
            index.map(|index| guide.unused.remove(index));
        }
        event.wakeup().is_none_or(|wakeup| !skipped.remove(&wakeup))
    };
    let first =
        runner.recording.as_ref().and_then(|it| it.imports.first()).map_or(imports.len(), |it| it.start);
    let mut guide = Guide::default();
    begin(&mut guide, 0..first, &Event::Inspect);
    runner.with_guided_instance(previous, world, Some(guide), |runner, instance| {
        let recording = runner.recording.as_deref()?;
        for step in &recording.steps {
            // The writes of `init` do not outlast the next step.
            if !matches!(step, Step::Event(_) | Step::Start) {
                instance.host().core.scratch_disk.as_mut()?.values = originals.clone();
            }
            runner.run_step(instance, step, recording.start.as_deref()).ok()?;
        }
        for (event, range) in recording.events.iter().zip(&recording.imports) {
            let mut own_timer = None;
            let guide = instance.host().tape.as_mut()?.guide.as_mut()?;
            // Even an event that only reads can advance the random numbers of a language's runtime.
            let event = match begin(guide, range.clone(), event) {
                true => Some(event),
                // Go has one timer for all goroutines, so an unknown one may stand for this version's own.
                false if matches!(event, Event::Timer(_)) => {
                    guide.timers.pop().map(|timer| &*own_timer.insert(Event::Timer(timer)))
                }
                false => None,
            };
            if let Some(event) = event {
                instance.host().core.begin_event();
                event.deliver(instance).ok()?;
                instance.host().core.scratch_disk.as_mut()?.log.clear();
            }
        }
        begin(instance.host().tape.as_mut()?.guide.as_mut()?, 0..0, &Event::Inspect);
        Some((inspect(instance), instance.host().core.scratch_disk.take()?.values))
    })
}
