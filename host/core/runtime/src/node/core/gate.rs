//! Delays the guest's calls and jobs while a swap is pending, and drops some of its messages after a crash.

use std::ops::RangeInclusive;
use std::sync::Arc;

use glomers_protocol::json;
use rustc_hash::FxHashSet;

use super::super::Environment;
use super::super::calls::{CallKind, Jobs, UNSENT_NS, is_service};
use super::super::outbox::{Mark, Outbox};
use super::Core;
use super::disk_format::DiskFormat;

/// Belongs to one instance: a successor begins with a new gate, and a refusal restores the old one.
#[derive(Clone, Default)]
pub(in crate::node) struct Gate {
    /// Why this instance has declared itself unable to serve, if it has.
    pub(super) problem: Option<String>,
    pub disk_format: Option<DiskFormat>,
    pub(super) has_stored_format: bool,
    /// The calls that are kept back instead of sent, or `None` if the node is not withholding. A swap can
    /// safely drop them, because no receiver has seen them.
    withheld: Option<Vec<Unsent>>,
    /// Whether new calls are sent although `withheld` is set. Only [`Core::withhold_sent`] then withholds
    /// calls.
    passes_calls: bool,
    /// Set while the timers of the guest's own runtime are deferred. It stays set between two windows of a
    /// hold, when `withheld` is briefly `None`.
    pub defers_own_timers: bool,
    /// Set while tasks must wait before they begin a job.
    barrier: Option<Barrier>,
    /// The peers whose messages a degraded node drops, in both directions.
    silenced: FxHashSet<String>,
    /// Whether the node sends to silenced peers anyway, so that its work can finish before a swap.
    sends_to_silenced: bool,
    /// The hashes of the calls on whose outcomes the guest crashed. Equal calls are dropped, so that no other
    /// task repeats their effects.
    crashed_calls: FxHashSet<u64>,
    /// Whether writes to services are dropped, because a task crashed before it could record a successful
    /// write in the state.
    drops_writes: bool,
}

/// The calls that a node withholds while it defers timers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::node) enum Withholding {
    AllCalls,
    Polls,
}

impl Gate {
    /// The gate of a copy of this instance. It withholds the same calls, and lets all else pass.
    pub fn for_copy(&self) -> Gate {
        Gate { withheld: self.withheld.clone(), ..Gate::default() }
    }

    /// Lets everything pass, and keeps only the declarations.
    pub fn reset(&mut self) {
        *self =
            Gate { problem: self.problem.take(), disk_format: self.disk_format.take(), ..Gate::default() };
    }

    pub fn problem(&self) -> Option<&str> {
        self.problem.as_deref()
    }

    /// Withholds calls until [`Core::send_withheld`].
    pub fn withhold_calls(&mut self, which: Withholding) {
        self.withheld.get_or_insert_default();
        self.passes_calls = which == Withholding::Polls;
    }

    #[inline]
    pub fn is_withholding(&self) -> bool {
        self.withheld.is_some()
    }

    pub fn withheld(&self) -> &[Unsent] {
        self.withheld.as_deref().unwrap_or_default()
    }

    /// Makes new jobs wait until [`Core::remove_barrier`].
    pub fn set_barrier(&mut self, barrier: Barrier) {
        self.barrier = Some(barrier);
    }

    pub fn has_barrier(&self) -> bool {
        self.barrier.is_some()
    }

    /// Drops the messages to and from these peers.
    pub fn silence(&mut self, peers: FxHashSet<String>) {
        self.silenced = peers;
    }

    pub fn silenced(&self) -> &FxHashSet<String> {
        &self.silenced
    }

    pub fn send_to_silenced(&mut self, is_allowed: bool) {
        self.sends_to_silenced = is_allowed;
    }

    #[inline]
    pub(super) fn drops_message_to(&self, dest: &str) -> bool {
        !self.silenced.is_empty() && !self.sends_to_silenced && self.silenced.contains(dest)
    }

    /// Drops the calls with these hashes from now on, and with `writes` all writes to services.
    pub fn suppress(&mut self, calls: &[u64], writes: bool) {
        self.crashed_calls.extend(calls);
        self.drops_writes |= writes;
    }

    pub fn is_suppressing(&self) -> bool {
        self.drops_writes || !self.crashed_calls.is_empty()
    }
}

/// Stops new jobs, so that the open ones can end.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::node) struct Barrier {
    /// The jobs up to this ID have taken too long. The barrier has no effect until they have ended.
    pub last_overdue: u64,
}

impl Barrier {
    pub fn is_suspended(self, oldest_job: Option<u64>) -> bool {
        oldest_job.is_some_and(|job| job <= self.last_overdue)
    }
}

#[derive(Clone)]
pub(in crate::node) struct Unsent {
    pub call: u64,
    timeout_ms: u32,
    message: Arc<Outbox>,
}

impl Unsent {
    /// Whether the call is an unconditional write to a key-value service, made through `kv` or as a plain
    /// call.
    pub fn is_write(&self) -> bool {
        self.message
            .messages()
            .any(|(dest, body)| is_service(dest) && json::field(body, "type") == Some(r#""write""#))
    }
}

impl<E: Environment> Core<E> {
    /// Takes the call that was posted at `mark` out of the outbox again, if the gate requires that.
    #[inline]
    pub(in crate::node) fn filter_call(&mut self, mark: Mark, call: u64, timeout_ms: u32) {
        if self.gate.withheld.is_none() && self.gate.crashed_calls.is_empty() {
            return;
        }
        let Some((kind, digest)) = self.calls.get(call).filter(|(kind, _)| *kind != CallKind::Sync) else {
            return;
        };
        if self.gate.crashed_calls.contains(&digest)
            || self.gate.drops_writes
                && matches!(kind, CallKind::KvWrite | CallKind::KvCas | CallKind::Outside)
        {
            self.outbox.rewind(mark);
        } else if let Some(withheld) = self.gate.withheld.as_mut().filter(|_| !self.gate.passes_calls) {
            withheld.push(Unsent { call, timeout_ms, message: self.outbox.split_off(mark).into() });
            self.calls.reschedule(call, UNSENT_NS, 0);
        }
    }

    /// Withholds these calls, which are the only messages since `mark`.
    pub(in crate::node) fn withhold_sent(&mut self, calls: RangeInclusive<u64>, mark: Mark) {
        for (call, message) in calls.zip(self.outbox.split_off(mark).separate()) {
            let unsent = Unsent { call, timeout_ms: self.calls.mark_unsent(call), message: message.into() };
            self.gate.withheld.get_or_insert_default().push(unsent);
        }
    }

    /// Sends the withheld calls, and stops withholding.
    pub(in crate::node) fn send_withheld(&mut self) {
        self.flush_withheld();
        (self.gate.withheld, self.gate.passes_calls, self.gate.defers_own_timers) = (None, false, false);
    }

    /// Sends the withheld calls that are still open, and starts their timeouts.
    pub(in crate::node) fn flush_withheld(&mut self) {
        let withheld = self.gate.withheld.as_mut().map(std::mem::take);
        for Unsent { call, timeout_ms, message } in withheld.unwrap_or_default() {
            if self.calls.reschedule(call, self.now_ns, timeout_ms) {
                self.outbox.append(&message, |_| true);
            }
        }
    }

    /// Whether a task must wait before it begins a job. It must not if it belongs to an open job or request,
    /// because the swap is waiting for that.
    pub(in crate::node) fn delays_job(&self, within: u64, request: u64) -> bool {
        self.gate.barrier.is_some_and(|barrier| !barrier.is_suspended(self.calls.jobs.oldest()))
            && !self.calls.jobs.open.contains_key(&within)
            && !self.is_unanswered(request)
    }

    /// Lets all jobs begin, including those that wait.
    pub(in crate::node) fn remove_barrier(&mut self) {
        self.gate.barrier = None;
        self.calls.admit_jobs(self.now_ns);
    }

    /// Closes a predecessor's jobs, and the calls that its gate has withheld.
    pub(in crate::node) fn forget_predecessor(&mut self, gate: &Gate) {
        self.calls.jobs = Jobs::default();
        self.remove_barrier();
        gate.withheld.iter().flatten().for_each(|unsent| self.calls.withdraw(unsent.call));
    }
}
