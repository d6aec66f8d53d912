//! The layer between a guest and its [`Core`]. It passes imports through, records their results, or replays
//! them.
//!
//! A guest is a function of its events and of these results, so a replay rebuilds an instance that has
//! trapped. A replay has no effects: it sends, stores and logs nothing.

use std::collections::BTreeSet;
use std::hash::{BuildHasher, Hash};
use std::ops::Range;

use rustc_hash::{FxBuildHasher, FxHashMap};
use wasmtime::{Result, format_err};

use super::calls::{JobName, Wakeup};
use super::core::{Core, Values};
use super::environment::Environment;
use crate::guest::{
    Assertion, Change, DiskError, Entries, Failure, Host, Level, Origin, Store, Surroundings,
};

/// A recording ends when it takes this much memory, not counting the state that it starts from.
pub(super) const MAX_BYTES: usize = 64 << 20;

/// The host of a node's guest.
pub(super) struct Recorder<E> {
    pub core: Core<E>,
    /// Records or replays the results of imports. If it is `None`, imports go straight to the core.
    pub tape: Option<Box<Tape>>,
}

/// The imports that one instance has called since it was created.
#[derive(Default)]
pub(super) struct Tape {
    pub imports: Vec<Import>,
    /// The approximate memory that the imports take.
    pub bytes: usize,
    /// The part of `bytes` that the current event has added.
    event_bytes: usize,
    /// The position of the next import during a replay.
    position: Option<usize>,
    has_diverged: bool,
    /// The undo log of the current event, oldest effect first.
    pub undo: Vec<Undo>,
    /// Whether any completed event has written to the disk.
    pub has_written: bool,
    /// The values that the written keys had when the recording began.
    pub originals: Values,
    /// If set, the instance is another version than the recorded one, and uses a scratch disk.
    pub guide: Option<Guide>,
    /// The length of `imports` after the last completed event.
    committed: usize,
    /// Whether the instance is temporary, so that its log and its assertions are dropped.
    pub is_muted: bool,
    /// Whether a temporary instance sees an empty disk.
    pub hides_disk: bool,
    /// If set, it collects the existing keys that the instance reads.
    pub keys_read: Option<BTreeSet<Vec<u8>>>,
}

/// Answers the imports of a version that may call other ones than the recorded version did.
#[derive(Default)]
pub(super) struct Guide {
    /// The recorded imports of the current event that this version has not called.
    pub unused: Vec<Import>,
    /// The latest result of each clock, by the hash of its import.
    clocks: FxHashMap<u64, Value>,
    invented: u64,
    /// The invented timers that are still set.
    pub timers: Vec<u64>,
}

impl Guide {
    /// Prefers an equal import, and then one of the same kind. An invented call never ends.
    fn answer<T: ImportResult>(&mut self, kind: Kind, arguments: u64) -> Option<T> {
        let is_alike = |it: &Import| it.kind == kind && it.wakeup().is_some();
        self.timers.retain(|timer| kind != Kind::CancelTimer(*timer));
        let equal = self.unused.iter().position(|it| it.arguments == arguments);
        let Some(index) = equal.or_else(|| self.unused.iter().position(is_alike)) else {
            self.invented += 1;
            let id = (1 << 50) + self.invented;
            self.timers.extend((kind == Kind::SetTimer).then_some(id));
            let number = self.clocks.get(&arguments).cloned().unwrap_or(Value::Number(id));
            return T::from_value(Value::None).or_else(|| T::from_value(number));
        };
        let Import { result, .. } = self.unused.remove(index);
        self.clocks.extend((kind == Kind::ReadClock).then(|| (arguments, result.clone())));
        T::from_value(result)
    }
}

/// A call of an import.
#[derive(Clone)]
pub(super) struct Import {
    pub kind: Kind,
    /// The hash of the import's name and arguments.
    pub arguments: u64,
    result: Value,
}

/// What an import does.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    ReadClock,
    /// Reads the disk, or draws a random number.
    Read,
    /// Sets a timer, or begins a job.
    SetTimer,
    /// Cancels a timer, or ends a job.
    CancelTimer(u64),
    /// Opens a call that changes nothing: a read of a service, or a sync.
    Query,
    /// Opens a call that may change something.
    Call,
    /// Opens a call to a service outside the cluster.
    OutsideCall,
    /// Opens a call that sets a key of a service unconditionally.
    ServiceWrite,
    Reply,
    /// Sends a message without a reply, or writes to the disk.
    Output,
}

impl Kind {
    /// The Go SDK cancels this unassigned ID just before it sets a timer that only lets the runtime check its
    /// own timers.
    pub const WAKEUP_MARK: Kind = Kind::CancelTimer(u64::MAX);
}

impl Import {
    pub fn sets_timer_of(&self, after_ms: u32) -> bool {
        self.arguments == FxBuildHasher.hash_one(("set-timer", after_ms))
    }

    pub fn uses_disk(&self) -> bool {
        !matches!(self.result, Value::None | Value::Number(_))
    }

    /// The call or the timer that this import started, if any.
    pub fn wakeup(&self) -> Option<Wakeup> {
        match (self.kind, &self.result) {
            (Kind::SetTimer, Value::Number(timer)) => Some(Wakeup::Timer(*timer)),
            (Kind::Query | Kind::Call | Kind::OutsideCall | Kind::ServiceWrite, Value::Number(call)) => {
                Some(Wakeup::Call(*call))
            }
            _ => None,
        }
    }
}

/// An entry of the undo log. Messages need none, because rewinding the outbox undoes them.
pub(super) enum Undo {
    OpenedCall(u64),
    SetTimer(u64),
    CancelledTimer { timer: u64, deadline_ns: u64 },
    BeganJob(u64),
    EndedJob(u64, JobName),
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
    /// Marks the current event as completed, and clears its undo log. Returns the range of its imports on the
    /// tape.
    pub fn commit(&mut self) -> Range<usize> {
        self.undo.clear();
        self.event_bytes = 0;
        std::mem::replace(&mut self.committed, self.imports.len())..self.committed
    }

    /// A tape that can replay the imports before this position.
    pub fn until(&self, end: usize) -> Tape {
        Tape { committed: end, imports: self.imports[..end].to_vec(), ..Tape::default() }
    }

    /// Drops the imports of the current event, and replays the others from this position.
    pub fn begin_replay(&mut self, position: usize) {
        self.imports.truncate(self.committed);
        self.event_bytes = 0;
        self.position = Some(position);
    }

    /// Switches back to recording. Returns the position that the replay reached, or `None` if the replay
    /// diverged from the tape.
    pub fn end_replay(&mut self) -> Option<usize> {
        let has_diverged = std::mem::take(&mut self.has_diverged);
        self.position.take().filter(|_| !has_diverged)
    }

    /// Whether only clock readings follow `position`, so that a replay that stops there is complete.
    pub fn ends_at(&self, position: usize) -> bool {
        self.imports.iter().skip(position).all(|import| import.kind == Kind::ReadClock)
    }

    /// The recorded result of an import. In another version, a language's runtime may read the clock at
    /// other times, so an additional reading repeats the last one, and a missing one is skipped.
    fn recorded(&mut self, position: usize, kind: Kind, arguments: u64) -> Option<&Import> {
        let (earlier, later) = self.imports.split_at_checked(position)?;
        let is_same = |import: &Import| import.arguments == arguments;
        let next = later.iter().position(|import| is_same(import) || import.kind != Kind::ReadClock);
        match next.filter(|next| is_same(&later[*next])) {
            Some(next) => {
                self.position = Some(position + next + 1);
                Some(&later[next])
            }
            None => earlier.iter().rfind(|import| is_same(import)).filter(|_| kind == Kind::ReadClock),
        }
    }

    fn pass<T: ImportResult>(
        &mut self,
        kind: Kind,
        arguments: u64,
        import: impl FnOnce() -> Result<T>,
    ) -> Result<T> {
        if let Some(guide) = &mut self.guide {
            // The guide has no result for a read or a write of the disk, so those reach the scratch disk.
            return guide.answer(kind, arguments).map_or_else(import, Ok);
        }
        let Some(position) = self.position else {
            let result = import()?;
            let value = result.to_value();
            self.bytes += value.bytes();
            self.event_bytes += value.bytes();
            // To bound memory, stop storing reads once one event exceeds the limit. Such an event is never
            // replayed: it either traps or ends the recording.
            if self.event_bytes <= MAX_BYTES || !matches!(kind, Kind::Read | Kind::ReadClock) {
                self.imports.push(Import { kind, arguments, result: value });
            }
            return Ok(result);
        };
        let recorded = self.recorded(position, kind, arguments);
        let result = recorded.and_then(|import| T::from_value(import.result.clone()));
        self.has_diverged |= result.is_none();
        result.ok_or_else(|| format_err!("the plugin behaved differently in a replay of its events"))
    }
}

impl<E: Environment> Recorder<E> {
    /// Commits the staged writes, and notes on the tape if there were any.
    pub fn commit_writes(&mut self) {
        let mut unrecorded = None;
        let tape = self.tape.as_deref_mut().unwrap_or_else(|| unrecorded.insert(Tape::default()));
        tape.has_written |= self.core.commit_writes(&mut tape.originals);
    }

    fn is_muted(&self) -> bool {
        self.tape.as_ref().is_some_and(|tape| tape.position.is_some() || tape.is_muted)
    }

    fn hides_disk(&self) -> bool {
        self.tape.as_ref().is_some_and(|tape| tape.hides_disk)
    }

    fn note_keys<'a>(&mut self, keys: impl Iterator<Item = &'a [u8]>) {
        if let Some(read) = self.tape.as_mut().and_then(|tape| tape.keys_read.as_mut()) {
            read.extend(keys.map(<[u8]>::to_vec));
        }
    }

    #[inline]
    fn import<T: ImportResult>(
        &mut self,
        kind: Kind,
        arguments: impl Hash,
        import: impl FnOnce(&mut Core<E>) -> Result<T>,
    ) -> Result<T> {
        match &mut self.tape {
            None => import(&mut self.core),
            Some(tape) => tape.pass(kind, FxBuildHasher.hash_one(arguments), || import(&mut self.core)),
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
        kind: Kind,
        arguments: impl Hash,
        timeout_ms: u32,
        import: impl FnOnce(&mut Core<E>) -> Result<u64>,
    ) -> Result<u64> {
        let digest = FxBuildHasher.hash_one(arguments);
        let open = |core: &mut Core<E>| {
            let mark = core.outbox.mark();
            let call = import(core)?;
            core.calls.set_digest(call, digest);
            core.filter_call(mark, call, timeout_ms);
            Ok(call)
        };
        let call = match &mut self.tape {
            None => open(&mut self.core),
            Some(tape) => tape.pass(kind, digest, || open(&mut self.core)),
        }?;
        self.log_undo(|_| [Undo::OpenedCall(call)]);
        Ok(call)
    }

    /// Reads a clock or a random number. These imports cannot trap, so a replay that has diverged gets a
    /// dummy value, and is discarded when it ends.
    fn read_number(&mut self, kind: Kind, name: &str, read: impl FnOnce(&mut Core<E>) -> u64) -> u64 {
        self.import(kind, name, |core| Ok(read(core))).unwrap_or(1)
    }
}

impl<E: Environment> Host for Recorder<E> {
    fn send(&mut self, dest: &str, body: &str) -> Result<()> {
        self.import(Kind::Output, ("send", dest, body), |core| core.send(dest, body))
    }

    fn reply(&mut self, to: u64, body: &str) -> Result<()> {
        self.import(Kind::Reply, ("reply", to, body), |core| core.reply(to, body))
    }

    fn fail(&mut self, to: u64, failure: &Failure) -> Result<()> {
        self.import(Kind::Reply, ("fail", to, failure.code), |core| core.fail(to, failure))
    }

    fn call(&mut self, dest: &str, body: &str, timeout_ms: u32) -> Result<u64> {
        let kind =
            if self.core.environment.is_outside_service(dest) { Kind::OutsideCall } else { Kind::Call };
        self.open_call(kind, ("call", dest, body), timeout_ms, |core| core.call(dest, body, timeout_ms))
    }

    fn set_timer(&mut self, after_ms: u32) -> Result<u64> {
        let timer = self.import(Kind::SetTimer, ("set-timer", after_ms), |core| core.set_timer(after_ms))?;
        self.log_undo(|_| [Undo::SetTimer(timer)]);
        Ok(timer)
    }

    fn cancel_timer(&mut self, timer: u64) -> Result<()> {
        self.log_undo(|core| {
            core.calls.timer_deadline_ns(timer).map(|deadline_ns| Undo::CancelledTimer { timer, deadline_ns })
        });
        self.import(Kind::CancelTimer(timer), ("cancel-timer", timer), |core| core.cancel_timer(timer))
    }

    fn wait_for_job(&mut self, within: u64, request: u64) -> Result<u64> {
        let timer = self.import(Kind::SetTimer, "wait-for-job", |core| core.wait_for_job(within, request))?;
        self.log_undo(|_| [Undo::SetTimer(timer)]);
        Ok(timer)
    }

    fn begin_job(&mut self, name: &str) -> Result<u64> {
        // The name has a line number, which differs if another version replays the events.
        let job = self.import(Kind::SetTimer, "begin-job", |core| core.begin_job(name))?;
        self.log_undo(|_| [Undo::BeganJob(job)]);
        Ok(job)
    }

    fn end_job(&mut self, job: u64) -> Result<()> {
        self.log_undo(|core| core.calls.jobs.open.get(&job).map(|name| Undo::EndedJob(job, *name)));
        self.import(Kind::CancelTimer(job), ("end-job", job), |core| core.end_job(job))
    }

    fn kv_read(&mut self, store: Store, key: &str, timeout_ms: u32) -> Result<u64> {
        self.open_call(Kind::Query, ("kv-read", store.service(), key), timeout_ms, |core| {
            core.kv_read(store, key, timeout_ms)
        })
    }

    fn kv_write(&mut self, store: Store, key: &str, value: &str, timeout_ms: u32) -> Result<u64> {
        self.open_call(Kind::ServiceWrite, ("kv-write", store.service(), key, value), timeout_ms, |core| {
            core.kv_write(store, key, value, timeout_ms)
        })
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
        self.open_call(Kind::Call, ("kv-cas", store.service(), key, from, to), timeout_ms, |core| {
            core.kv_cas(store, key, from, to, create, timeout_ms)
        })
    }

    fn timestamp(&mut self, timeout_ms: u32) -> Result<u64> {
        self.open_call(Kind::Query, "timestamp", timeout_ms, |core| core.timestamp(timeout_ms))
    }

    fn disk_read(&mut self, key: &[u8]) -> Result<Result<Option<Vec<u8>>, DiskError>> {
        if self.hides_disk() {
            return Ok(Ok(None));
        }
        let found = self.import(Kind::Read, ("disk-read", key), |core| core.disk_read(key))?;
        self.note_keys(found.iter().flatten().map(|_| key));
        Ok(found)
    }

    fn disk_scan(
        &mut self,
        start: &[u8],
        end: Option<&[u8]>,
        limit: usize,
    ) -> Result<Result<Entries, DiskError>> {
        if self.hides_disk() {
            return Ok(Ok(Entries::default()));
        }
        let found = self
            .import(Kind::Read, ("disk-scan", start, end, limit), |core| core.disk_scan(start, end, limit))?;
        self.note_keys(found.iter().flatten().map(|(key, _)| &key[..]));
        Ok(found)
    }

    fn disk_write(&mut self, changes: Vec<Change>, is_whole: bool) -> Result<Result<(), DiskError>> {
        let hash = |Change { key, value }: &Change| FxBuildHasher.hash_one((key, value));
        let contents: Vec<u64> =
            if self.tape.is_some() { changes.iter().map(hash).collect() } else { Vec::new() };
        self.import(Kind::Output, ("disk-write", contents), |core| core.disk_write(changes, is_whole))
    }

    fn disk_sync(&mut self) -> Result<u64> {
        self.open_call(Kind::Query, "disk-sync", 0, Core::disk_sync)
    }

    fn assert(&mut self, assertion: &Assertion<'_>) -> Result<()> {
        if self.is_muted() { Ok(()) } else { self.core.assert(assertion) }
    }
}

impl<E: Environment> Surroundings for Recorder<E> {
    fn now_ns(&mut self) -> u64 {
        self.read_number(Kind::ReadClock, "now", Surroundings::now_ns)
    }

    fn wall_clock_ns(&mut self) -> u64 {
        self.read_number(Kind::ReadClock, "wall-clock", Surroundings::wall_clock_ns)
    }

    fn random(&mut self) -> u64 {
        self.read_number(Kind::Read, "random", Surroundings::random)
    }

    fn log(&mut self, level: Level, origin: Origin, text: &str) {
        if !self.is_muted() {
            self.core.log(level, origin, text);
        }
    }
}
