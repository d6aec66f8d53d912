//! The effects that a guest can cause: the imports of `wit/node.wit`, as a trait. Code that runs guests
//! implements it.

type Result<T, E = wasmtime::Error> = std::result::Result<T, E>;

use std::any::Any;

use super::types::{Assertion, Change, DiskError, Entries, Failure, Store};
use crate::sandbox::Surroundings;

/// The host functions that a guest imports. `wit/node.wit` documents each one. `host.now`, `host.random` and
/// `host.log` come from [`Surroundings`]. An `Err` traps the guest.
pub trait Host: Surroundings + Any {
    /// `host.send`
    fn send(&mut self, dest: &str, body: &str) -> Result<()>;
    /// `host.reply`
    fn reply(&mut self, to: u64, body: &str) -> Result<()>;
    /// `host.fail`
    fn fail(&mut self, to: u64, failure: &Failure) -> Result<()>;
    /// `host.call`
    fn call(&mut self, dest: &str, body: &str, timeout_ms: u32) -> Result<u64>;
    /// `host.set-timer`
    fn set_timer(&mut self, after_ms: u32) -> Result<u64>;
    /// `host.cancel-timer`
    fn cancel_timer(&mut self, timer: u64) -> Result<()>;
    /// `kv.read`
    fn kv_read(&mut self, store: Store, key: &str, timeout_ms: u32) -> Result<u64>;
    /// `kv.write`
    fn kv_write(&mut self, store: Store, key: &str, value: &str, timeout_ms: u32) -> Result<u64>;
    /// `kv.cas`
    fn kv_cas(
        &mut self,
        store: Store,
        key: &str,
        from: &str,
        to: &str,
        create: bool,
        timeout_ms: u32,
    ) -> Result<u64>;
    /// `oracle.timestamp`
    fn timestamp(&mut self, timeout_ms: u32) -> Result<u64>;
    /// `disk.read`
    fn disk_read(&mut self, key: &[u8]) -> Result<Result<Option<Vec<u8>>, DiskError>>;
    /// `disk.scan`
    fn disk_scan(
        &mut self,
        start: &[u8],
        end: Option<&[u8]>,
        limit: usize,
    ) -> Result<Result<Entries, DiskError>>;
    /// `disk.write`, `disk.remove` and `disk.write-all`. Only the last sets `is_whole`, which makes the
    /// changes atomic in a crash. In all disk functions, the outer error traps and the inner error is
    /// returned to the guest.
    fn disk_write(&mut self, changes: Vec<Change>, is_whole: bool) -> Result<Result<(), DiskError>>;
    /// `disk.sync`
    fn disk_sync(&mut self) -> Result<u64>;
    /// `assert.declare` and `assert.check`
    fn assert(&mut self, assertion: &Assertion<'_>) -> Result<()>;
    /// `jobs.wait`. The defaults of this method and the next two suit a host that never swaps its guest.
    fn wait_for_job(&mut self, _within: u64, _request: u64) -> Result<u64> {
        Ok(0)
    }
    /// `jobs.begin`
    fn begin_job(&mut self, _name: &str) -> Result<u64> {
        Ok(1)
    }
    /// `jobs.end`
    fn end_job(&mut self, _job: u64) -> Result<()> {
        Ok(())
    }
}
