//! Decides whether the previous version may have the disk again. After a write, that needs evidence: either
//! that version has declared that it reads the new format, or it makes the same disk from the same events.

use std::ops::Range;

use glomers_protocol::quote;
use rustc_hash::FxHashSet;

use crate::guest::{Host, Plugin};
use crate::node::core::Values;
use crate::node::core::disk_format::DiskFormat;
use crate::node::recorder::{Guide, Import};
use crate::node::runner::Runner;
use crate::node::runner::startup::Step;
use crate::node::{Environment, Event, Node};

/// The node serves nothing during a replay, so it does not begin one that would take longer than this.
const MAX_REPLAY_NS: u64 = 10_000_000_000;

/// Returns why a rollback to `previous` could lose data on the disk, if it could.
pub fn check<E: Environment>(node: &mut Node<E>, previous: &Plugin) -> Result<(), String> {
    let Node { runner, history, .. } = node;
    let originals = runner.guest.host().tape.as_ref().map(|tape| tape.originals.clone()).unwrap_or_default();
    let knew_disk = history.disk_readers.contains(&previous.digest);
    if !history.rules.needs_disk_evidence || knew_disk && originals.is_empty() {
        return Ok(());
    }
    if let Some(reason) = &history.disk_checks.refused_rollback {
        return Err(reason.clone());
    }
    // Equal formats are no evidence, because an author can forget to change the number.
    let stored = runner.core().stored_formats();
    let format = stored.first().and_then(|_| runner.declared_format(previous)).unwrap_or(DiskFormat::FIRST);
    let writes = runner.core().gate.disk_format.as_ref().unwrap_or(&DiskFormat::FIRST).writes;
    let doubt = match stored.iter().rfind(|it| !format.reads(**it)) {
        Some(unread) => format!("the previous version does not read format {unread}"),
        None if writes != format.writes && format.reads(writes) => return Ok(()),
        None if !knew_disk => {
            "the earlier writes can no longer be repeated in the previous version".to_owned()
        }
        None => match compare_replay(runner, previous, originals) {
            Ok(()) => return Ok(()),
            Err(doubt) => doubt,
        },
    };
    let reason = format!("the disk has changed since the swap, and {doubt}");
    Err(history.disk_checks.refused_rollback.insert(reason).clone())
}

/// Gives the recorded events to `previous`, on the disk as it was at the swap, and compares the result with the
/// real disk. The two versions may differ in everything else.
fn compare_replay<E: Environment>(
    runner: &mut Runner<E>,
    previous: &Plugin,
    originals: Values,
) -> Result<(), String> {
    let is_quick = runner.recording.as_ref().is_some_and(|it| it.work_ns < MAX_REPLAY_NS);
    let imports = runner.guest.host().tape.as_ref().map(|tape| tape.imports.clone()).unwrap_or_default();
    let world = runner.core().present();
    let replay = runner.with_instance(previous, world, |runner, instance| {
        let recording = runner.recording.as_deref().filter(|_| is_quick)?;
        let mut skipped = FxHashSet::default();
        // Returns false for an event that ends a call or a timer which only the recorded version has started.
        let mut begin = |guide: &mut Guide, range: Range<usize>, event: &Event<'_>| {
            skipped.extend(guide.unused.iter().filter_map(Import::wakeup));
            guide.unused = imports[range].iter().filter(|it| !it.uses_disk()).cloned().collect();
            event.wakeup().is_none_or(|wakeup| !skipped.remove(&wakeup))
        };
        let first = recording.imports.first().map_or(imports.len(), |range| range.start);
        begin(instance.host().tape.as_mut()?.guide.insert(Guide::default()), 0..first, &Event::Inspect);
        for step in &recording.steps {
            // The writes of `init` do not outlast the next step.
            if !matches!(step, Step::Event(_) | Step::Start) {
                instance.host().core.scratch_disk.as_mut()?.values = originals.clone();
            }
            runner.run_step(instance, step, recording.start.as_deref()).ok()?;
        }
        for (event, range) in recording.events.iter().zip(&recording.imports) {
            let is_needed = event.is_input() || matches!(event, Event::DeferTimers);
            if is_needed && begin(instance.host().tape.as_mut()?.guide.as_mut()?, range.clone(), event) {
                instance.host().core.begin_event();
                event.deliver(instance).ok()?;
                instance.host().core.scratch_disk.as_mut()?.log.clear();
            }
        }
        instance.host().core.scratch_disk.take()
    });
    let replay = replay.ok_or("the previous version could not repeat the events since then")?;
    let mut values = replay.values.into_iter();
    let changed =
        values.find(|(key, value)| !matches!(runner.core().disk_read(key), Ok(Ok(it)) if it == *value));
    changed.map_or(Ok(()), |(key, _)| {
        let key = quote(&String::from_utf8_lossy(&key));
        Err(format!("the previous version would have written something else (key {key:?})"))
    })
}
