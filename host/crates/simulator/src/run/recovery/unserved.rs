//! Tracks each node and type whose last request was not served, and probes them. Checkers ignore such
//! requests, so only another one shows whether the node was busy or has stopped for good.

use std::collections::BTreeMap;

use glomers_checker::history::{Kind, Op};

use super::{Check, Loop, Probe};
use crate::clients::PendingOperation;
use crate::journal::MessageId;
use crate::liveness::Failure;
use crate::outcome::Stall;
use crate::workload::errors::{error_code, error_text, is_expected};
use crate::workload::probes::Data;
use crate::workload::{Invocation, RPC_TIMEOUT_NS};

/// The unserved requests by node and type.
pub(in crate::run) type UnservedRequests = BTreeMap<(usize, String), Unserved>;

/// The requests of one type that a node has received since it last served that type.
pub(in crate::run) struct Unserved {
    /// When the first request was sent, on the run's clock.
    since_ns: u64,
    /// The name of the first request's operation.
    f: String,
    last: MessageId,
    /// The operation of the last request.
    invocation: Invocation,
    /// The completion of that operation, unless it timed out.
    refusal: Option<Op>,
}

impl Loop<'_> {
    /// Whether every error is a refusal, because the workload has no request that a node may reject.
    pub(super) fn demands_success(&self) -> bool {
        self.test.workload.descriptor().is_some_and(|descriptor| descriptor.is_served_by_every_node)
            && self.test.options.flags.awkward_values.is_empty()
    }

    pub(in crate::run) fn note_served(&mut self, node: usize, request: MessageId) {
        if self.unserved.keys().any(|(other, _)| *other == node) {
            let kind = self.world.journal.kind(request);
            self.unserved.retain(|key, it| (key.0, &key.1) != (node, &kind) || it.last > request);
        }
    }

    /// Records the outcome of an operation's last request. `is_result` says that the node replied in time,
    /// and not with one of the `REFUSALS`.
    pub(in crate::run) fn note_outcome(
        &mut self,
        node: usize,
        pending: PendingOperation,
        op: &Op,
        is_result: bool,
    ) {
        let Some((last, sent_ns)) = pending.last_request else { return };
        if op.kind == Kind::Ok || is_result && !self.demands_success() {
            // A node that has stopped storing writes may still acknowledge one that changes nothing.
            if !Data::of(self.test).is_void(&pending.invocation) {
                self.note_served(node, last);
            }
            return;
        }
        let key = (node, self.world.journal.kind(last));
        let (since_ns, f) =
            self.unserved.remove(&key).map_or_else(|| (sent_ns, op.f.to_string()), |it| (it.since_ns, it.f));
        let refusal = (self.world.now_ns < sent_ns + RPC_TIMEOUT_NS).then(|| op.clone());
        self.unserved.insert(key, Unserved { since_ns, f, last, invocation: pending.invocation, refusal });
    }

    /// Repeats each unserved request until its node serves it. Returns the probes with their outcomes.
    pub(super) fn probe_unserved(&mut self, check: &mut Check) -> (Vec<Probe>, Result<(), Failure>) {
        let lacks_key = |op: &Op| error_code(op).is_some_and(|code| is_expected(&op.f, code));
        if self.demands_success() && self.unserved.values().flat_map(|it| &it.refusal).any(lacks_key) {
            // A read may fail only because some node has not written its key yet.
            let mut writes = self.draw_probes_of_kind(check, true);
            self.try_once(check, &mut writes);
        }
        let probe = |node| {
            let mut own: Vec<_> = self.unserved.iter().filter(|(key, _)| key.0 == node).collect();
            own.sort_by_key(|(_, it)| it.since_ns);
            Probe::new(node, own.iter().rev().map(|(_, it)| (node, Some(self.repetition(it)))).collect())
        };
        let mut probes: Vec<Probe> = self.served_nodes().map(probe).filter(|it| !it.is_done()).collect();
        check.needs_success = self.demands_success();
        let outcome = self.complete_all(check, &mut probes);
        (probes, outcome)
    }

    fn repetition(&self, Unserved { last, invocation, .. }: &Unserved) -> Invocation {
        let (data, mut invocation) = (Data::of(self.test), invocation.clone());
        data.freshen(&mut invocation);
        data.as_request(&invocation, &self.world.journal.body(*last)).unwrap_or(invocation)
    }

    /// Describes the type of request at which a probe is stuck. The probe began at `began_ns`.
    pub(super) fn stall(&self, node: usize, began_ns: u64) -> Option<Stall> {
        let own = self.unserved.iter().filter(|(key, _)| key.0 == node);
        let ((_, kind), unserved) = own.max_by_key(|(_, it)| it.last)?;
        let crash = self.incidents.crashes.iter().find(|crash| crash.node == self.nodes.names[node]);
        Some(Stall {
            node: self.nodes.names[node].clone(),
            kind: kind.clone(),
            f: unserved.f.clone(),
            since_ns: unserved.since_ns,
            waited_ns: self.world.now_ns - began_ns,
            error: unserved.refusal.as_ref().and_then(error_text),
            crash: crash.map(|crash| crash.death.reason.clone()),
            has_stopped: true,
            is_doubt: false,
        })
    }
}
