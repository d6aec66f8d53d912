//! Implements the guest's imports. Messages go into the outbox, and calls and timers into the table of
//! outstanding calls.

use std::fmt::Write;

use glomers_protocol::json::{self, SyntaxError};
use glomers_protocol::{Stamp, quote};
use wasmtime::{Result, bail, ensure, format_err};

use super::super::calls::{self, CallKind};
use super::super::disk::{Disk, Overlay};
use super::super::{DropCause, DroppedReply, Environment, is_declaration};
use super::{Core, Staged, VirtualWorld};
use crate::guest::{
    Assertion, Change, DiskError, Entries, Failure, Host, Level, Origin, Store, Surroundings,
};
use crate::sandbox::OverLimit;

/// The guest memory that a scanned entry takes besides its contents: two pointers and two lengths.
const ENTRY_BYTES: usize = 16;

/// The maximum number of bytes that one event may send.
const MAX_EVENT_OUTPUT: usize = 64 << 20;

/// The maximum number of bytes that one event may log. Further lines are dropped.
const MAX_EVENT_LOG: usize = 1 << 20;

/// The maximum size of one event's assertions; further ones are dropped. A limit is needed because drivers
/// store or log them.
const MAX_EVENT_ASSERTIONS: usize = 1 << 20;

/// The longest part of a declared problem that is kept.
const MAX_PROBLEM_CHARS: usize = 1000;

/// After this many events at one instant have made a call with a timeout of 0, it counts as 1 ms. A loop of
/// such calls would stop time.
const MAX_INSTANT_CALLS: u32 = 1000;

impl<E: Environment> Host for Core<E> {
    fn send(&mut self, dest: &str, body: &str) -> Result<()> {
        if is_declaration(dest, body) {
            self.check_effect_allowed("sent a message")?;
            if let Some(problem) = json::field(body, "problem") {
                let text: Option<String> = serde_json::from_str(problem)
                    .map_err(|_| format_err!("`problem` in a `declare` message must be a string or null"))?;
                self.gate.problem = text.map(|text| text.chars().take(MAX_PROBLEM_CHARS).collect());
            }
            if let Some(format) = json::field(body, "disk") {
                let example = r#"{"writes": 2, "reads": [1]}"#;
                let format = serde_json::from_str(format)
                    .map_err(|_| format_err!("`disk` in a `declare` message must look like {example}"))?;
                (self.gate.disk_format, self.gate.has_stored_format) = (Some(format), false);
            }
            if self.world.is_none() {
                self.environment.declare(body);
            }
            return Ok(());
        }
        self.post_guest(dest, body, Stamp::None)
    }

    fn reply(&mut self, to: u64, body: &str) -> Result<()> {
        self.answer(to, body)
    }

    fn fail(&mut self, to: u64, failure: &Failure) -> Result<()> {
        self.answer(to, &calls::error_body(failure.code, &failure.text))
    }

    fn call(&mut self, dest: &str, body: &str, timeout_ms: u32) -> Result<u64> {
        let kind =
            if self.environment.is_outside_service(dest) { CallKind::Outside } else { CallKind::Message };
        self.request(dest, body, timeout_ms, kind)
    }

    fn set_timer(&mut self, after_ms: u32) -> Result<u64> {
        self.check_effect_allowed("set a timer")?;
        self.calls.set_timer(self.now_ns, after_ms)
    }

    fn cancel_timer(&mut self, timer: u64) -> Result<()> {
        self.check_effect_allowed("cancelled a timer")?;
        self.calls.cancel_timer(timer);
        Ok(())
    }

    fn wait_for_job(&mut self, within: u64, request: u64) -> Result<u64> {
        self.check_effect_allowed("began a job")?;
        if self.delays_job(within, request) { self.calls.wait_for_admission() } else { Ok(0) }
    }

    fn begin_job(&mut self, name: &str) -> Result<u64> {
        self.check_effect_allowed("began a job")?;
        self.calls.begin_job(name)
    }

    fn end_job(&mut self, job: u64) -> Result<()> {
        self.check_effect_allowed("ended a job")?;
        self.calls.jobs.open.remove(&job);
        self.calls.jobs.progress_ns = self.now_ns;
        Ok(())
    }

    fn kv_read(&mut self, store: Store, key: &str, timeout_ms: u32) -> Result<u64> {
        self.service_request(store.service(), timeout_ms, CallKind::KvRead, |body| {
            Ok(write!(body, r#"{{"type":"read","key":{}}}"#, checked("key", key)?)?)
        })
    }

    fn kv_write(&mut self, store: Store, key: &str, value: &str, timeout_ms: u32) -> Result<u64> {
        self.service_request(store.service(), timeout_ms, CallKind::KvWrite, |body| {
            let (key, value) = (checked("key", key)?, checked("value", value)?);
            Ok(write!(body, r#"{{"type":"write","key":{key},"value":{value}}}"#)?)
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
        self.service_request(store.service(), timeout_ms, CallKind::KvCas, |body| {
            let (key, from, to) = (checked("key", key)?, checked("value", from)?, checked("value", to)?);
            let create = if create { r#","create_if_not_exists":true"# } else { "" };
            Ok(write!(body, r#"{{"type":"cas","key":{key},"from":{from},"to":{to}{create}}}"#)?)
        })
    }

    fn timestamp(&mut self, timeout_ms: u32) -> Result<u64> {
        self.service_request("lin-tso", timeout_ms, CallKind::Timestamp, |body| {
            body.push_str(r#"{"type":"ts"}"#);
            Ok(())
        })
    }

    fn disk_read(&mut self, key: &[u8]) -> Result<Result<Option<Vec<u8>>, DiskError>> {
        if let Some(disk) = self.scratch_disk.as_ref().filter(|it| it.is_whole || it.values.contains_key(key))
        {
            return Ok(Ok(disk.values.get(key).cloned().flatten()));
        }
        let (disk, staged) = self.disk()?;
        Ok(match staged {
            Some(staged) => staged.overlay.read(disk.contents(), key),
            None => disk.contents().read(key),
        })
    }

    fn disk_scan(
        &mut self,
        start: &[u8],
        end: Option<&[u8]>,
        limit: usize,
    ) -> Result<Result<Entries, DiskError>> {
        if let Some(disk) = self.scratch_disk.as_ref().filter(|disk| disk.is_whole) {
            return Ok(Ok(disk.scan(Entries::default(), start, end, limit)));
        }
        let written = self.scratch_disk.as_ref().map_or(0, |disk| disk.values.len());
        let (memory_limit, unchanged) = (self.memory_limit, Overlay::default());
        let (disk, staged) = self.disk()?;
        let overlay = staged.map_or(&unchanged, |staged| &staged.overlay);
        let found = overlay.scan(disk.contents(), start, end, limit.saturating_add(written));
        // The guest would trap when it received these entries, so do not copy them.
        let sizes =
            found.iter().flatten().take(limit).map(|[key, value]| ENTRY_BYTES + key.len() + value.len());
        if sizes.sum::<usize>() > memory_limit {
            return Err(OverLimit(memory_limit).into());
        }
        let real =
            found.map(|found| found.iter().map(|[key, value]| (key.to_vec(), value.to_vec())).collect());
        let Some(scratch) = &self.scratch_disk else { return Ok(real) };
        Ok(real.map(|real| scratch.scan(real, start, end, limit)))
    }

    fn disk_write(&mut self, changes: Vec<Change>, is_whole: bool) -> Result<Result<(), DiskError>> {
        self.check_effect_allowed("wrote to the disk")?;
        if let Some(scratch) = &mut self.scratch_disk {
            scratch.write(changes);
            return Ok(Ok(()));
        }
        if self.staged.is_none() {
            self.store_format();
            self.note_writes(&changes);
        }
        let written = match self.disk()? {
            (disk, Some(staged)) => staged.overlay.write(disk.contents(), changes),
            (disk, None) => disk.contents().write(&changes).map(|()| disk.write(changes, is_whole)),
        };
        if let Err(error) = written {
            let text = format!("a write failed: {}", self.disk()?.0.contents().exceeded_limit(error));
            self.log(Level::Warn, Origin::Host, &text);
        }
        Ok(written)
    }

    fn disk_sync(&mut self) -> Result<u64> {
        self.check_effect_allowed("wrote to the disk")?;
        let call = self.calls.open_sync()?;
        if self.scratch_disk.is_some() || self.start_sync(call)? {
            self.calls.synced(self.now_ns, call);
        }
        Ok(call)
    }

    fn assert(&mut self, assertion: &Assertion<'_>) -> Result<()> {
        self.check_effect_allowed("made an assertion")?;
        if !assertion.details.is_empty() {
            checked("detail", assertion.details)?;
        }
        // Violations have a limit of their own, so that other assertions cannot hide the first one.
        let bytes = &mut self.event_assertion_bytes[usize::from(assertion.is_broken())];
        if *bytes > MAX_EVENT_ASSERTIONS {
            return Ok(());
        }
        *bytes += size_of::<Assertion<'_>>() + assertion.name.len() + assertion.details.len();
        self.environment.assert(&self.id, assertion);
        if *bytes > MAX_EVENT_ASSERTIONS {
            let text = "the plugin made too many assertions in one event, more than the limit of 1 MiB; the rest are dropped";
            self.log_line(Level::Warn, Origin::Host, text);
        }
        Ok(())
    }
}

impl<E: Environment> Surroundings for Core<E> {
    fn now_ns(&mut self) -> u64 {
        self.world.map_or_else(|| self.environment.now_ns(), |world| world.now_ns)
    }

    fn wall_clock_ns(&mut self) -> u64 {
        self.world.map_or_else(|| self.environment.wall_clock_ns(), |world| world.wall_clock_ns)
    }

    fn random(&mut self) -> u64 {
        if self.is_inspecting {
            // Language runtimes draw random numbers to seed hash tables. A separate sequence keeps inspection
            // from advancing the node's own.
            self.inspection_random = self.inspection_random.wrapping_add(0x9e37_79b9_7f4a_7c15);
            return self.inspection_random;
        }
        self.world.as_mut().map_or_else(|| self.environment.random(), VirtualWorld::random)
    }

    fn log(&mut self, level: Level, origin: Origin, text: &str) {
        if self.event_log_bytes > MAX_EVENT_LOG {
            return;
        }
        // Count the escaped length. Drivers escape control characters, which makes a line up to six times as
        // long.
        self.event_log_bytes += glomers_protocol::printable(text).len() + 1;
        self.log_line(level, origin, text);
        if self.event_log_bytes > MAX_EVENT_LOG {
            self.log_line(
                Level::Warn,
                Origin::Host,
                "the plugin logged too much in one event, more than the limit of 1 MiB; the rest is dropped",
            );
        }
    }
}

impl<E: Environment> Core<E> {
    /// All keys on the disk in ascending order, without the staged changes.
    pub(in crate::node) fn stored_keys(&mut self) -> Vec<Vec<u8>> {
        let (Ok((disk, _)), unchanged) = (self.disk(), Overlay::default()) else { return Vec::new() };
        let entries = unchanged.scan(disk.contents(), &[], None, usize::MAX);
        entries.iter().flatten().map(|[key, _]| key.to_vec()).collect()
    }

    fn disk(&mut self) -> Result<(&mut dyn Disk, Option<&mut Staged>)> {
        let disk =
            self.environment.disk(&self.id).map_err(|error| format_err!("the node has no disk: {error}"))?;
        Ok((disk, self.staged.as_mut()))
    }

    /// Returns whether the sync is complete already.
    fn start_sync(&mut self, call: u64) -> Result<bool> {
        let (disk, staged) = self.disk()?;
        let Some(staged) = staged else { return Ok(disk.sync(call)) };
        staged.syncs.push(call);
        Ok(false)
    }

    /// Traps a guest that causes an effect during inspection.
    fn check_effect_allowed(&mut self, what: &str) -> Result<()> {
        self.has_acted_in_inspect = self.is_inspecting;
        ensure!(
            !self.is_inspecting,
            "the plugin {what} in `inspect.state`, which must not have side effects"
        );
        Ok(())
    }

    /// Adds a message from the guest to the outbox, and enforces the event's output limit.
    fn post_guest(&mut self, dest: &str, body: &str, stamp: Stamp<'_>) -> Result<()> {
        self.check_effect_allowed("sent a message")?;
        if self.gate.drops_message_to(dest) {
            return Ok(());
        }
        let check_size = |bytes: usize| {
            if bytes > MAX_EVENT_OUTPUT {
                bail!("the plugin sent more than {} MiB in one event", MAX_EVENT_OUTPUT >> 20);
            }
            Ok(())
        };
        // Refuse an oversized message before it is copied, because the outbox stores 32-bit lengths.
        check_size(dest.len() + body.len())?;
        let posted = self.outbox.post(&self.id, dest, body, stamp);
        posted.map_err(|error| not_json("a body that is not a JSON object", error, body))?;
        check_size(self.outbox.bytes_since(self.event))
    }

    fn answer(&mut self, to: u64, body: &str) -> Result<()> {
        let Some(request) = self.requests.remove(to) else {
            if self.world.is_some() || self.abandoned.remove(&to) {
                return Ok(());
            }
            let why = if self.expired.remove(&to) { DropCause::TooLate } else { DropCause::SecondReply };
            self.drop_answer(why, body);
            return Ok(());
        };
        if self.has_expired(&request) {
            if self.world.is_none() {
                self.drop_answer(DropCause::TooLate, body);
            }
            return Ok(());
        }
        let mark = self.outbox.mark();
        let posted = self.post_guest(&request.src, body, Stamp::Reply(&request.msg_id));
        self.outbox.date_reply(mark, request.arrived_ns);
        self.answered.push((to, request));
        posted
    }

    /// Records a dropped reply. Logs only the 1st, 2nd, 4th, 8th and so on for each cause, because there can
    /// be thousands under load.
    fn drop_answer(&mut self, cause: DropCause, body: &str) {
        let reply = DroppedReply::new(cause, body);
        let is_success = glomers_protocol::kind(body).is_some_and(|kind| kind != "error");
        self.late_successes += u64::from(cause == DropCause::TooLate && is_success);
        let count = self.dropped.entry(cause).or_default();
        *count += 1;
        if count.is_power_of_two() {
            let total = if *count > 1 { format!("; {count} so far") } else { String::new() };
            self.log(Level::Warn, Origin::Host, &format!("{reply}{total}"));
        }
        self.last_dropped = Some(reply);
    }

    fn request(&mut self, dest: &str, body: &str, timeout_ms: u32, kind: CallKind) -> Result<u64> {
        let timeout_ms = if timeout_ms == 0 { self.shortest_timeout_ms(dest) } else { timeout_ms };
        let call = self.calls.open(dest, self.now_ns, timeout_ms, kind)?;
        self.post_guest(dest, body, Stamp::Request(call))?;
        Ok(call)
    }

    /// Counts a call with a timeout of 0, and returns the timeout that it gets.
    fn shortest_timeout_ms(&mut self, dest: &str) -> u32 {
        let (at_ns, count) = self.instant_calls;
        // A copy has its own limit on events, and must not change the node.
        if count == MAX_INSTANT_CALLS || self.world.is_some() || self.has_instant_call {
            return u32::from(count == MAX_INSTANT_CALLS);
        }
        self.has_instant_call = true;
        self.instant_calls = (self.now_ns, if at_ns == self.now_ns { count + 1 } else { 1 });
        if self.instant_calls.1 == MAX_INSTANT_CALLS {
            let text = format!(
                "the plugin keeps calling {} with a timeout of 0, which counts as 1 ms from now on; look for a \
                 retry loop that continues after its deadline",
                quote(dest)
            );
            self.log_line(Level::Warn, Origin::Host, &text);
        }
        0
    }

    /// Sends a request to a service. `write` builds its body.
    fn service_request(
        &mut self,
        service: &str,
        timeout_ms: u32,
        kind: CallKind,
        write: impl FnOnce(&mut String) -> Result<()>,
    ) -> Result<u64> {
        let mut body = std::mem::take(&mut self.scratch);
        body.clear();
        let call = write(&mut body).and_then(|()| self.request(service, &body, timeout_ms, kind));
        self.scratch = body;
        call
    }
}

/// Checks a key or a value, which must be one JSON value.
fn checked<'a>(what: &str, value: &'a str) -> Result<&'a str> {
    json::check_value(value)
        .map_err(|error| not_json(&format!("a {what} that is not JSON"), error, value))?;
    Ok(value)
}

fn not_json(what: &str, error: SyntaxError, text: &str) -> wasmtime::Error {
    format_err!("the plugin passed {what} ({error}): {}", quote(text))
}
