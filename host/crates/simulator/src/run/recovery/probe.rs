//! The liveness probe, which repeats requests at a node until it serves them. It alone decides whether a node
//! has recovered.

use glomers_checker::history::{Kind, Op, Value, notation};
use glomers_protocol::{ErrorCode, quote};
use rand::RngExt;

use super::{Check, Deadline, Loop, Tolerance};
use crate::journal::Note;
use crate::liveness::{Failure, StuckProbe};
use crate::run::NS_PER_MS;
use crate::workload::Invocation;

/// The pause before the first retry. It doubles up to `LONGEST_PAUSE_NS`.
const FIRST_PAUSE_NS: u64 = 100 * NS_PER_MS;
pub(super) const LONGEST_PAUSE_NS: u64 = 10_000 * NS_PER_MS;

/// Errors which say that a request was not served. Any other error is a result, such as a failed `cas`.
const REFUSALS: [ErrorCode; 6] = [
    ErrorCode::TIMEOUT,
    ErrorCode::NODE_NOT_FOUND,
    ErrorCode::TEMPORARILY_UNAVAILABLE,
    ErrorCode::CRASH,
    ErrorCode::ABORT,
    ErrorCode::TXN_CONFLICT,
];

/// The outcome of one attempt of a liveness probe.
pub(in crate::run) struct Probed {
    pub worker: usize,
    /// The index of the attempt's invocation.
    pub invocation: usize,
    pub op: Op,
    /// Whether the node served the last request: it replied in time, and not with a refusal.
    pub is_served: bool,
}

/// Whether a reply says that its request was not served.
pub(in crate::run) fn is_refusal(reply: &Value) -> bool {
    let code = reply.get("code").and_then(Value::as_i64);
    reply.get("type").and_then(Value::as_str) == Some("error")
        && code.is_none_or(|code| REFUSALS.iter().any(|refusal| i64::from(refusal.0) == code))
}

/// The requests that one node has to complete, one after the other.
pub(super) struct Probe {
    pub node: usize,
    /// The remaining requests with their workers, in reverse order. `None` stands for any operation that a
    /// workload component generates.
    pub requests: Vec<(usize, Option<Invocation>)>,
    /// When to send the next request. `None` while one is in flight, and once the probe has ended.
    pub due_ns: Option<u64>,
    pub attempts: u32,
    pub last_failure: Option<Op>,
    /// The results of the probe's completed requests.
    pub results: Vec<Option<Value>>,
}

impl Probe {
    pub fn new(node: usize, requests: Vec<(usize, Option<Invocation>)>) -> Probe {
        Probe { node, requests, due_ns: Some(0), attempts: 0, last_failure: None, results: Vec::new() }
    }

    pub fn is_done(&self) -> bool {
        self.requests.is_empty()
    }
}

pub(super) fn pause_ns(attempts: u32) -> u64 {
    (FIRST_PAUSE_NS << attempts.saturating_sub(1).min(10)).min(LONGEST_PAUSE_NS)
}

impl Loop<'_> {
    pub(super) fn complete_any(&mut self, check: &mut Check, probes: &mut [Probe]) -> Result<(), Failure> {
        let is_enough = |probes: &[Probe]| probes.is_empty() || probes.iter().any(Probe::is_done);
        self.retry(check, probes, is_enough);
        if is_enough(probes) { Ok(()) } else { Err(Failure::Stuck(self.stuck(probes))) }
    }

    pub(super) fn complete_all(&mut self, check: &mut Check, probes: &mut [Probe]) -> Result<(), Failure> {
        let are_done = |probes: &[Probe]| probes.iter().all(Probe::is_done);
        self.retry(check, probes, are_done);
        if are_done(probes) { Ok(()) } else { Err(Failure::Stuck(self.stuck(probes))) }
    }

    /// Sends each probe's request at least once, whatever its outcome.
    pub(super) fn try_once(&mut self, check: &mut Check, probes: &mut [Probe]) {
        let is_tried = |probe: &Probe| probe.is_done() || probe.last_failure.is_some();
        self.retry(check, probes, |probes| probes.iter().all(is_tried));
    }

    /// Sends the probes' requests, each until it is served, and stops when `is_enough` or after the recovery
    /// time.
    pub(super) fn retry(
        &mut self,
        check: &mut Check,
        probes: &mut [Probe],
        is_enough: impl Fn(&[Probe]) -> bool,
    ) {
        let deadline = check.deadline.unwrap_or_else(|| self.deadline());
        self.operations.probed = Some(Vec::new());
        let must_stop = match check.tolerance {
            Tolerance::None => Self::is_cut_short,
            Tolerance::DamagedNodes => Self::is_interrupted,
            Tolerance::Crashes => Self::is_over,
        };
        while !is_enough(probes) && !must_stop(self) {
            let now_ns = self.world.now_ns;
            for probe in probes.iter_mut().filter(|probe| probe.due_ns.is_some_and(|due_ns| due_ns <= now_ns))
            {
                self.attempt(check, probe);
            }
            let next_ns = probes.iter().filter_map(|probe| probe.due_ns).min();
            let has_news =
                |this: &Self| this.operations.probed.as_ref().is_some_and(|ended| !ended.is_empty());
            if next_ns.is_none() && self.operations.are_done() && !has_news(self) {
                break;
            }
            self.advance(next_ns.unwrap_or(u64::MAX), has_news);
            for probed in self.operations.probed.replace(Vec::new()).unwrap_or_default() {
                let node = self.node_of(probed.worker);
                let probe = probes.iter_mut().find(|probe| probe.node == node).expect("a probe has sent it");
                self.conclude(check, probe, probed, deadline);
            }
            self.end_long_stage_if_certain();
        }
        self.advance(u64::MAX, |this| this.operations.are_done());
        self.operations.probed = None;
    }

    fn attempt(&mut self, check: &mut Check, probe: &mut Probe) {
        probe.due_ns = None;
        let Some((worker, invocation)) = probe.requests.last().cloned() else { return };
        let mut workers = (worker..self.test.options.concurrency).step_by(self.nodes.len());
        let request = match invocation {
            Some(invocation) => Some((worker, invocation)),
            None => workers.find_map(|worker| Some((worker, self.generate(check, worker)?))),
        };
        match request {
            Some((worker, invocation)) => {
                probe.attempts += 1;
                self.begin(worker, invocation, true);
            }
            // The workload generates no operation for this node, so the probe passes.
            None => probe.requests.clear(),
        }
    }

    fn conclude(&mut self, check: &mut Check, probe: &mut Probe, probed: Probed, deadline: Deadline) {
        let now_ns = self.world.now_ns;
        let is_write = self.checked.is_some() && check.data.is_write(&probed.op.f, &probed.op.value);
        if is_write && (probed.is_served || probe.attempts == 1) {
            check.writes.extend(self.describe_probe(probe.node, &probed));
        }
        if probed.is_served && (probed.op.kind == Kind::Ok || !check.needs_success) {
            probe.requests.pop();
            probe.results.push((probed.op.kind == Kind::Ok).then_some(probed.op.value));
            (probe.attempts, probe.due_ns) = (0, (!probe.is_done()).then_some(now_ns));
            return;
        }
        // A node may acknowledge a known value at once, although it cannot store a new one.
        if let Some((_, Some(write))) = probe.requests.last_mut().filter(|_| is_write) {
            check.data.freshen(write);
        }
        self.readmit_if_possible(probe.node);
        // Add jitter, because retries in lockstep could conflict with each other forever.
        let pause_ns = check.rng.random_range(pause_ns(probe.attempts) / 2..=pause_ns(probe.attempts));
        probe.due_ns = (!self.has_passed(deadline)).then(|| deadline.at_ns.min(now_ns + pause_ns));
        probe.last_failure = Some(probed.op);
    }

    fn describe_probe(&self, node: usize, probed: &Probed) -> Option<Note> {
        let invocation = self.operations.records.op(probed.invocation)?;
        let operation = quote(&notation::operation(&invocation, Some(&probed.op)));
        let text = format!("{}: {operation} (liveness check)", self.nodes.names[node]);
        Some(Note::new(invocation.time_ns, text))
    }

    pub(super) fn stuck(&self, probes: &[Probe]) -> Vec<StuckProbe> {
        let stuck = |probe: &Probe| {
            let op = probe.last_failure.as_ref()?;
            let node = &self.nodes.names[probe.node];
            let mut requests = self.operations.exchanges.iter().rev().map(|(message, _)| *message);
            Some(StuckProbe {
                node: node.clone(),
                operation: notation::call(&op.f, &op.value),
                attempts: probe.attempts,
                error: op.error.as_ref().map(|error| error.to_string()).unwrap_or_default(),
                message: requests.find(|message| self.world.journal.dest(*message) == node),
            })
        };
        probes.iter().filter(|probe| !probe.is_done()).filter_map(stuck).collect()
    }
}
