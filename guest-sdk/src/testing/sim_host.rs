//! The host of one test node. It records the node's effects, and the cluster applies them after the event.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use super::disk::Disk;
use crate::error::Error;
use crate::executor::lock;
use crate::host::{CallId, Change, DiskError, Entry, Host, Level, Operation, Outcome, RequestId, TimerId};
use crate::random::Random;

/// An effect that a node has requested.
pub(super) enum Effect {
    Send { dest: String, body: String },
    Answer { to: RequestId, outcome: Outcome },
    Call { id: CallId, operation: Operation, timeout: Duration },
    Timer { id: TimerId, after: Duration },
    Sync { id: CallId },
}

pub(super) struct SimHost {
    now: Arc<AtomicU64>,
    random: Mutex<Random>,
    next_id: AtomicU64,
    effects: Mutex<Vec<Effect>>,
    log: Mutex<Vec<(Level, String)>>,
    disk: Arc<Mutex<Disk>>,
}

impl SimHost {
    pub(super) fn new(now: Arc<AtomicU64>, seed: u64, disk: Arc<Mutex<Disk>>) -> Self {
        SimHost {
            now,
            random: Mutex::new(Random::new(seed)),
            next_id: AtomicU64::new(1),
            effects: Mutex::default(),
            log: Mutex::default(),
            disk,
        }
    }

    pub(super) fn take_effects(&self) -> Vec<Effect> {
        std::mem::take(&mut *lock(&self.effects))
    }

    pub(super) fn logged(&self) -> Vec<(Level, String)> {
        lock(&self.log).clone()
    }

    fn record(&self, effect: Effect) {
        lock(&self.effects).push(effect);
    }

    fn new_id(&self) -> u64 {
        self.next_id.fetch_add(1, Ordering::Relaxed)
    }
}

impl Host for Arc<SimHost> {
    fn send(&self, dest: &str, body: &str) {
        self.record(Effect::Send { dest: dest.to_owned(), body: body.to_owned() });
    }

    fn reply(&self, to: RequestId, body: &str) {
        self.record(Effect::Answer { to, outcome: Ok(body.to_owned()) });
    }

    fn fail(&self, to: RequestId, error: &Error) {
        self.record(Effect::Answer { to, outcome: Err(error.clone()) });
    }

    fn call(&self, operation: &Operation, timeout_ms: u32) -> CallId {
        let id = self.new_id();
        let timeout = Duration::from_millis(timeout_ms.into());
        self.record(Effect::Call { id, operation: operation.clone(), timeout });
        id
    }

    fn set_timer(&self, after_ms: u32) -> TimerId {
        let id = self.new_id();
        self.record(Effect::Timer { id, after: Duration::from_millis(after_ms.into()) });
        id
    }

    /// Does nothing. The timer still fires, but the SDK ignores a timer that no task awaits.
    fn cancel_timer(&self, _: TimerId) {}

    fn disk_read(&self, key: &[u8]) -> Result<Option<Vec<u8>>, DiskError> {
        Ok(lock(&self.disk).read(key))
    }

    fn disk_scan(&self, start: &[u8], end: Option<&[u8]>, limit: u32) -> Result<Vec<Entry>, DiskError> {
        Ok(lock(&self.disk).scan(start, end, limit as usize))
    }

    fn disk_write(&self, changes: Vec<Change>, is_whole: bool) -> Result<(), DiskError> {
        lock(&self.disk).write(changes, is_whole);
        Ok(())
    }

    fn disk_sync(&self) -> CallId {
        let id = self.new_id();
        lock(&self.disk).begin_sync(id);
        self.record(Effect::Sync { id });
        id
    }

    fn now(&self) -> u64 {
        self.now.load(Ordering::Relaxed)
    }

    fn random(&self) -> u64 {
        lock(&self.random).draw()
    }

    fn log(&self, level: Level, text: &str) {
        lock(&self.log).push((level, text.to_owned()));
    }
}
