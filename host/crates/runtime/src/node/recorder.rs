//! The layer between a guest and its [`Core`]. It passes imports through, records their results, or replays them.
//!
//! A guest is a function of its events and of these results, so a replay rebuilds an instance that has trapped. A replay has no
//! effects: it sends, stores and logs nothing.

use std::hash::{BuildHasher, Hash};

use rustc_hash::FxBuildHasher;
use wasmtime::{Result, format_err};

use super::core::Core;
use super::environment::Environment;
use crate::guest::{
    Assertion, Change, DiskError, Entries, Failure, Host, Level, Origin, Store, Surroundings,
};

/// The host of a node's guest.
pub(super) struct Recorder<E> {
    pub core: Core<E>,
    /// Without a tape, imports pass through.
    pub tape: Option<Box<Tape>>,
}

/// The imports that one instance has called since it was created.
#[derive(Default)]
pub(super) struct Tape {
    /// The hash of each import's name and arguments, and its result.
    imports: Vec<(u64, Value)>,
    /// The approximate memory that the imports take.
    pub bytes: usize,
    /// The position of the next import during a replay.
    position: Option<usize>,
    has_diverged: bool,
    /// How to take back the effects of the current event, in the order in which they happened.
    pub undo: Vec<Undo>,
    /// Whether an event that ran to its end has written to the disk.
    pub has_written: bool,
    /// The length of `imports` after the last event that ran to its end.
    committed: usize,
}

/// An effect that is not in the outbox.
pub(super) enum Undo {
    OpenedCall(u64),
    SetTimer(u64),
    CancelledTimer {
        timer: u64,
        deadline_ns: u64,
    },
    /// A key with its previous value, or an error if that was unreadable.
    Wrote(Result<Change, DiskError>),
}

#[derive(Clone)]
enum Value {
    None,
    Number(u64),
    Read(Result<Option<Vec<u8>>, DiskError>),
    Scanned(Result<Entries, DiskError>),
    Written(Result<(), DiskError>),
}

impl Value {
    fn bytes(&self) -> usize {
        size_of::<(u64, Value)>()
            + match self {
                Value::Read(Ok(Some(value))) => value.len(),
                Value::Scanned(Ok(entries)) => {
                    entries.iter().map(|entry| size_of_val(entry) + entry.0.len() + entry.1.len()).sum()
                }
                _ => 0,
            }
    }
}

/// The result of an import.
trait ImportResult: Sized {
    fn to_value(&self) -> Value;
    fn from_value(value: Value) -> Option<Self>;
}

impl ImportResult for () {
    fn to_value(&self) -> Value {
        Value::None
    }

    fn from_value(value: Value) -> Option<()> {
        matches!(value, Value::None).then_some(())
    }
}

macro_rules! import_results {
    ($($variant:ident: $type:ty),*) => {$(
        impl ImportResult for $type {
            fn to_value(&self) -> Value {
                Value::$variant(Clone::clone(self))
            }

            fn from_value(value: Value) -> Option<Self> {
                if let Value::$variant(result) = value { Some(result) } else { None }
            }
        }
    )*};
}

import_results!(
    Number: u64,
    Read: Result<Option<Vec<u8>>, DiskError>,
    Scanned: Result<Entries, DiskError>,
    Written: Result<(), DiskError>
);

impl Tape {
    /// Keeps the imports and the effects of the current event.
    pub fn commit(&mut self) {
        self.has_written |= self.undo.iter().any(|undo| matches!(undo, Undo::Wrote(_)));
        self.undo.clear();
        self.committed = self.imports.len();
    }

    /// Drops the imports of the current event, and replays the others from the first.
    pub fn begin_replay(&mut self) {
        self.imports.truncate(self.committed);
        self.position = Some(0);
    }

    /// Goes back to recording. Returns whether the replay called exactly the recorded imports.
    pub fn end_replay(&mut self) -> bool {
        self.position.take() == Some(self.imports.len()) && !self.has_diverged
    }

    fn pass<T: ImportResult>(&mut self, arguments: u64, import: impl FnOnce() -> Result<T>) -> Result<T> {
        let Some(position) = &mut self.position else {
            let result = import()?;
            let value = result.to_value();
            self.bytes += value.bytes();
            self.imports.push((arguments, value));
            return Ok(result);
        };
        let recorded = self.imports.get(*position).filter(|(recorded, _)| *recorded == arguments);
        *position += 1;
        let result = recorded.and_then(|(_, value)| T::from_value(value.clone()));
        self.has_diverged |= result.is_none();
        result.ok_or_else(|| format_err!("the plugin behaved differently in a replay of its events"))
    }
}

impl<E: Environment> Recorder<E> {
    fn is_replaying(&self) -> bool {
        self.tape.as_ref().is_some_and(|tape| tape.position.is_some())
    }

    #[inline]
    fn import<T: ImportResult>(
        &mut self,
        arguments: impl Hash,
        import: impl FnOnce(&mut Core<E>) -> Result<T>,
    ) -> Result<T> {
        match &mut self.tape {
            None => import(&mut self.core),
            Some(tape) => tape.pass(FxBuildHasher.hash_one(arguments), || import(&mut self.core)),
        }
    }

    /// Adds to the undo log, if the node is recording.
    fn log_undo<U: IntoIterator<Item = Undo>>(&mut self, undo: impl FnOnce(&mut Core<E>) -> U) {
        if let Some(tape) = self.tape.as_mut().filter(|tape| tape.position.is_none()) {
            tape.undo.extend(undo(&mut self.core));
        }
    }

    fn open_call(
        &mut self,
        arguments: impl Hash,
        import: impl FnOnce(&mut Core<E>) -> Result<u64>,
    ) -> Result<u64> {
        let call = self.import(arguments, import)?;
        self.log_undo(|_| [Undo::OpenedCall(call)]);
        Ok(call)
    }

    /// These imports cannot trap. A replay that has diverged is discarded when it ends.
    fn read_number(&mut self, name: &str, read: impl FnOnce(&mut Core<E>) -> u64) -> u64 {
        self.import(name, |core| Ok(read(core))).unwrap_or(1)
    }
}

impl<E: Environment> Host for Recorder<E> {
    fn send(&mut self, dest: &str, body: &str) -> Result<()> {
        self.import(("send", dest, body), |core| core.send(dest, body))
    }

    fn reply(&mut self, to: u64, body: &str) -> Result<()> {
        self.import(("reply", to, body), |core| core.reply(to, body))
    }

    fn fail(&mut self, to: u64, failure: &Failure) -> Result<()> {
        self.import(("fail", to, failure.code), |core| core.fail(to, failure))
    }

    fn call(&mut self, dest: &str, body: &str, timeout_ms: u32) -> Result<u64> {
        self.open_call(("call", dest, body), |core| core.call(dest, body, timeout_ms))
    }

    fn set_timer(&mut self, after_ms: u32) -> Result<u64> {
        let timer = self.import(("set-timer", after_ms), |core| core.set_timer(after_ms))?;
        self.log_undo(|_| [Undo::SetTimer(timer)]);
        Ok(timer)
    }

    fn cancel_timer(&mut self, timer: u64) -> Result<()> {
        self.log_undo(|core| {
            core.calls.timer_deadline_ns(timer).map(|deadline_ns| Undo::CancelledTimer { timer, deadline_ns })
        });
        self.import(("cancel-timer", timer), |core| core.cancel_timer(timer))
    }

    fn kv_read(&mut self, store: Store, key: &str, timeout_ms: u32) -> Result<u64> {
        self.open_call(("kv-read", key), |core| core.kv_read(store, key, timeout_ms))
    }

    fn kv_write(&mut self, store: Store, key: &str, value: &str, timeout_ms: u32) -> Result<u64> {
        self.open_call(("kv-write", key, value), |core| core.kv_write(store, key, value, timeout_ms))
    }

    fn kv_cas(
        &mut self,
        store: Store,
        key: &str,
        from: &str,
        to: &str,
        create: bool,
        timeout_ms: u32,
    ) -> Result<u64> {
        self.open_call(("kv-cas", key, from, to), |core| {
            core.kv_cas(store, key, from, to, create, timeout_ms)
        })
    }

    fn timestamp(&mut self, timeout_ms: u32) -> Result<u64> {
        self.open_call("timestamp", |core| core.timestamp(timeout_ms))
    }

    fn disk_read(&mut self, key: &[u8]) -> Result<Result<Option<Vec<u8>>, DiskError>> {
        self.import(("disk-read", key), |core| core.disk_read(key))
    }

    fn disk_scan(
        &mut self,
        start: &[u8],
        end: Option<&[u8]>,
        limit: usize,
    ) -> Result<Result<Entries, DiskError>> {
        self.import(("disk-scan", start, end, limit), |core| core.disk_scan(start, end, limit))
    }

    fn disk_write(&mut self, changes: Vec<Change>, is_whole: bool) -> Result<Result<(), DiskError>> {
        self.log_undo(|core| {
            // Without a disk, the write traps and has no effect.
            let previous = |Change { key, .. }: &Change| {
                let value = core.disk_read(key).ok()?;
                Some(Undo::Wrote(value.map(|value| Change { key: key.clone(), value })))
            };
            changes.iter().filter_map(previous).collect::<Vec<_>>()
        });
        self.import(("disk-write", changes.len()), |core| core.disk_write(changes, is_whole))
    }

    fn disk_sync(&mut self) -> Result<u64> {
        self.open_call("disk-sync", Core::disk_sync)
    }

    fn assert(&mut self, assertion: &Assertion<'_>) -> Result<()> {
        if self.is_replaying() { Ok(()) } else { self.core.assert(assertion) }
    }
}

impl<E: Environment> Surroundings for Recorder<E> {
    fn now_ns(&mut self) -> u64 {
        self.read_number("now", Surroundings::now_ns)
    }

    fn wall_clock_ns(&mut self) -> u64 {
        self.read_number("wall-clock", Surroundings::wall_clock_ns)
    }

    fn random(&mut self) -> u64 {
        self.read_number("random", Surroundings::random)
    }

    fn log(&mut self, level: Level, origin: Origin, text: &str) {
        if !self.is_replaying() {
            self.core.log(level, origin, text);
        }
    }
}
