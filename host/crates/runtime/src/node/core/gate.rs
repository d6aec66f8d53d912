//! Delays or drops the guest's messages, for a swap that waits and for a node that has crashed.

use std::sync::Arc;

use glomers_protocol::json;
use rustc_hash::FxHashSet;

use super::super::Environment;
use super::super::calls::{CallKind, UNSENT_NS, is_service};
use super::super::outbox::{Mark, Outbox};
use super::Core;

#[derive(Clone, Default)]
pub(in crate::node) struct Gate {
    /// While it is present, new calls wait here. A swap can drop them without a trace.
    pub withheld: Option<Vec<Unsent>>,
    /// The peers to which the node does not talk.
    pub silenced: FxHashSet<String>,
    /// Whether it still sends to them, so that its work can end.
    pub is_draining: bool,
    /// The hashes of the calls whose outcomes crashed. Another task must not repeat them.
    pub crashed_calls: FxHashSet<u64>,
    /// Whether writes to services are dropped, because the state does not show one that has happened.
    pub drops_writes: bool,
}

#[derive(Clone)]
pub(in crate::node) struct Unsent {
    pub call: u64,
    timeout_ms: u32,
    message: Arc<Outbox>,
}

impl Unsent {
    /// Whether it sets a key of a service unconditionally, through `kv` or as a plain call.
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
            || self.gate.drops_writes && matches!(kind, CallKind::KvWrite | CallKind::KvCas)
        {
            self.outbox.rewind(mark);
        } else if let Some(withheld) = &mut self.gate.withheld {
            withheld.push(Unsent { call, timeout_ms, message: self.outbox.split_off(mark).into() });
            self.calls.reschedule(call, UNSENT_NS, 0);
        }
    }

    /// Sends the withheld calls that are still open, starts their timeouts, and stops withholding.
    pub(in crate::node) fn send_withheld(&mut self) {
        for Unsent { call, timeout_ms, message } in self.gate.withheld.take().unwrap_or_default() {
            if self.calls.reschedule(call, self.now_ns, timeout_ms) {
                self.outbox.append(&message, |_| true);
            }
        }
    }

    /// Closes the calls that a predecessor's gate has withheld.
    pub(in crate::node) fn withdraw_unsent(&mut self, gate: &Gate) {
        gate.withheld.iter().flatten().for_each(|unsent| self.calls.withdraw(unsent.call));
    }
}
