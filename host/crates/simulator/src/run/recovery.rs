//! The liveness check at the end of a run: end the faults, then repeat requests at every node until they
//! complete and the replicas agree, or until the recovery time is over.
//!
//! Only the first reads are part of the history. Later probes write, which would invalidate a workload's
//! final reads, so they come from a second instance of the workload and no checker sees them.

mod failover;
mod final_reads;
mod follow_up;
mod late_values;
mod refusals;

use std::mem;

use glomers_checker::history::{Kind, Op, Value, notation};
use glomers_protocol::{ErrorCode, quote};
use rand::RngExt;
use rand::seq::SliceRandom;

use super::operations::Operations;
use super::{Life, Loop, NS_PER_MS};
use crate::journal::Note;
use crate::liveness::{Failure, Recovery, Scope, StuckProbe};
use crate::nemesis::{FaultAction, Storage, Targets, describe};
use crate::network::{Links, majority};
use crate::random::Stream;
use crate::server_profile::Refusals;
use crate::workload::probes::{Data, latest, touch};
use crate::workload::{Definition, Invocation};

/// The pause before the first retry. It doubles up to `LONGEST_PAUSE_NS`.
const FIRST_PAUSE_NS: u64 = 100 * NS_PER_MS;
const LONGEST_PAUSE_NS: u64 = 10_000 * NS_PER_MS;

/// After this many events, a stage of the liveness check gives up as soon as a tenth of the recovery time has
/// passed. Nodes in a livelock would otherwise exceed a search's event limit, and the run would have no
/// verdict. Events that throttling has avoided count too.
const MAX_STAGE_EVENTS: u64 = 500_000;

/// How many operations are generated for each node in search of a read and a write.
const DRAWS: usize = 8;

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
pub(super) struct Probed {
    pub worker: usize,
    /// The index of the attempt's invocation.
    pub invocation: usize,
    pub op: Op,
    /// Whether the node served the last request: it replied in time, and not with a refusal.
    pub is_served: bool,
}

/// Whether a reply says that its request was not served.
pub(super) fn is_refusal(reply: &Value) -> bool {
    let code = reply.get("code").and_then(Value::as_i64);
    reply.get("type").and_then(Value::as_str) == Some("error")
        && code.is_none_or(|code| REFUSALS.iter().any(|refusal| i64::from(refusal.0) == code))
}

/// The requests that one node has to complete, one after the other.
struct Probe {
    node: usize,
    /// The remaining requests with their workers, in reverse order. `None` stands for any operation that a
    /// workload component generates.
    requests: Vec<(usize, Option<Invocation>)>,
    /// When to send the next request. `None` while one is in flight, and once the probe has ended.
    due_ns: Option<u64>,
    attempts: u32,
    last_failure: Option<Op>,
    /// The results of the probe's completed requests.
    results: Vec<Option<Value>>,
}

impl Probe {
    fn new(node: usize, requests: Vec<(usize, Option<Invocation>)>) -> Probe {
        Probe { node, requests, due_ns: Some(0), attempts: 0, last_failure: None, results: Vec::new() }
    }

    fn is_done(&self) -> bool {
        self.requests.is_empty()
    }
}

/// The state of one liveness check.
struct Check {
    data: Data,
    rng: Stream,
    /// When the faults ended, in nanoseconds since the load began.
    healed_ns: u64,
    /// The keys that were written, with the most recent last.
    keys: Vec<Value>,
    /// Timeline notes for the first attempt and the served attempt of each probe write.
    writes: Vec<Note>,
    /// Whether every node must serve reads. Otherwise one is enough.
    needs_all_readers: bool,
    /// Whether every node must serve writes. Otherwise one is enough.
    needs_all_writers: bool,
    /// Whether probing continues after a node has exited because of a damaged file.
    tolerates_dead_nodes: bool,
}

impl Check {
    /// Creates the state of a liveness check, whose random choices come from the stream named `stream`.
    fn new(run: &Loop<'_>, stream: &str) -> Check {
        let refusals = Refusals::of(run.test);
        Check {
            data: Data::of(run.test),
            rng: run.test.seed.stream(stream, 0),
            healed_ns: 0,
            keys: Vec::new(),
            writes: Vec::new(),
            needs_all_readers: refusals.reads.is_empty(),
            needs_all_writers: refusals.writes.is_empty(),
            tolerates_dead_nodes: false,
        }
    }
}

/// The limits on time and events for one stage of the liveness check.
#[derive(Clone, Copy)]
struct Deadline {
    at_ns: u64,
    /// The earliest time at which the limit on `events` applies.
    least_ns: u64,
    events: u64,
}

fn pause_ns(attempts: u32) -> u64 {
    (FIRST_PAUSE_NS << attempts.saturating_sub(1).min(10)).min(LONGEST_PAUSE_NS)
}

impl Loop<'_> {
    /// Makes the final reads that need retries, and checks liveness if the test asks for it. `lasting` are
    /// the faults that were active when the load ended. Returns `None` if the run was cut short, or if a node
    /// has died or broken an assertion, which is a finding of its own.
    pub(super) fn check_recovery(&mut self, lasting: &[FaultAction]) -> Option<Recovery> {
        let (data, load_ended_ns) = (Data::of(self.test), self.world.since_load_ns());
        let stuck = (data.has_final_reads() && !self.is_interrupted()).then(|| self.read_finally().err());
        if !self.test.liveness.is_checked() || self.is_cut_short() {
            return None;
        }
        let mut check = Check { healed_ns: load_ended_ns, ..Check::new(self, "liveness") };
        if data.has_keys() {
            let records = &self.operations.records;
            for op in
                (0..records.len()).filter_map(|index| records.op(index)).filter(|op| op.kind == Kind::Invoke)
            {
                data.written_keys(&op.f, &op.value).into_iter().for_each(|key| touch(&mut check.keys, key));
            }
        }
        let breaches = self.inside.breaches.len();
        let stuck = stuck.flatten().filter(|_| self.test.liveness.scope.is_some());
        let failure = stuck.or_else(|| self.recover(&mut check, lasting).err());
        if failure.is_some() || self.is_cut_short() || self.inside.breaches.len() > breaches {
            self.world.measured.notes.append(&mut check.writes);
        }
        if let Some(checked) = self.checked.take() {
            self.operations = checked;
        }
        let recovery = Recovery { healed_ns: check.healed_ns, ended_ns: self.world.since_load_ns(), failure };
        (!self.is_cut_short()).then_some(recovery)
    }

    fn deadline(&self) -> Deadline {
        let (now_ns, wait_ns) = (self.world.now_ns, self.test.liveness.recovery_time_ns);
        Deadline {
            at_ns: now_ns.saturating_add(wait_ns),
            least_ns: now_ns.saturating_add(wait_ns / 10),
            events: self.world.unthrottled_events() + MAX_STAGE_EVENTS,
        }
    }

    fn has_passed(&self, deadline: Deadline) -> bool {
        let now_ns = self.world.now_ns;
        now_ns >= deadline.at_ns
            || now_ns >= deadline.least_ns && self.world.unthrottled_events() >= deadline.events
    }

    fn is_cut_short(&self) -> bool {
        self.is_interrupted() || self.has_dead_node()
    }

    fn has_dead_node(&self) -> bool {
        self.nodes.all.iter().any(|node| node.life == Life::Dead)
    }

    fn is_interrupted(&self) -> bool {
        self.is_ended()
            || self.incidents.aborted.is_some()
            || !self.incidents.crashes.is_empty()
            || !self.incidents.assertions.broken.is_empty()
    }

    fn recover(&mut self, check: &mut Check, lasting: &[FaultAction]) -> Result<(), Failure> {
        let scope = self.test.liveness.scope;
        self.calm_network();
        // Skip the majority probe if the operator has removed a node, because a majority of all nodes then
        // need not be a quorum.
        let probes_majority = scope == Some(Scope::Majority) && self.removed_nodes().is_empty();
        if probes_majority {
            self.await_late_values(check);
            self.probe_majority(check, lasting)?;
        }
        self.end_faults();
        check.healed_ns = self.world.since_load_ns();
        if scope == Some(Scope::All)
            && !self.operations.workload.has_final_phase()
            && !check.data.has_final_reads()
        {
            if self.test.availability.is_some() {
                // The reads below count towards availability, so let the cluster recover first.
                self.stay_quiet();
            }
            let reads = check.data.reads(latest(&check.keys));
            self.read_everywhere(check, &reads)?;
        }
        if scope.is_some() {
            self.leave_history();
            // Check convergence before the probes too, because a new write often replicates the missing ones
            // with it.
            self.await_convergence(check)?;
            if !probes_majority {
                self.await_late_values(check);
            }
            self.probe_nodes(check)?;
            self.await_convergence(check)?;
        }
        self.await_invariants()
    }

    /// The nodes that have at least one worker.
    fn served_nodes(&self) -> std::ops::Range<usize> {
        0..self.nodes.len().min(self.test.options.concurrency)
    }

    /// Ends the delays and the network faults that are configured for the whole load.
    fn calm_network(&mut self) {
        self.end_delays();
        self.world.network.clear_permanent_faults();
        self.update_connections();
    }

    pub(super) fn end_faults(&mut self) {
        self.heal();
        for fault in self.incidents.faults.lasting() {
            self.end_fault(fault);
        }
    }

    /// Ends one fault if it is active, and leaves other faults of its kind in place.
    pub(super) fn end_fault(&mut self, fault: FaultAction) {
        let alike = self.incidents.faults.active_of_same_kind(&fault);
        match fault.end() {
            _ if !alike.contains(&fault) => {}
            Some(end) if alike.len() == 1 => self.act(end),
            _ => self.act(FaultAction::End(Box::new(fault))),
        }
    }

    /// Switches to the workload instance that generates probes. Later operations are not in the history.
    fn leave_history(&mut self) {
        if let Some(prober) = self.prober.take() {
            let mut probes = Operations::new(prober, self.test.options.concurrency);
            probes.least_timeout_ms = self.operations.least_timeout_ms;
            self.checked = Some(mem::replace(&mut self.operations, probes));
        }
    }

    /// Confines the faults to a random minority. One node of the majority then has to complete its probes: a
    /// quorum system need not serve a node that cannot reach the leader.
    fn probe_majority(&mut self, check: &mut Check, lasting: &[FaultAction]) -> Result<(), Failure> {
        let mut core: Vec<usize> = (0..self.nodes.len()).collect();
        core.shuffle(&mut check.rng);
        core.truncate(majority(self.nodes.len()));
        core.sort_unstable();
        let (active, nodes) = (self.incidents.faults.lasting(), self.nodes.len());
        for fault in lasting.iter().filter_map(|fault| outside(fault, &core, nodes)) {
            self.act(fault);
        }
        active.into_iter().for_each(|fault| self.end_fault(fault));
        self.world.decisions.end_adversary();
        check.healed_ns = self.world.since_load_ns();
        self.leave_history();
        core.retain(|node| self.served_nodes().contains(node));
        let mut probes: Vec<Probe> = core.into_iter().map(|node| self.draw_probe(check, node)).collect();
        self.complete_any(check, &mut probes).map_err(|_| Failure::StuckMajority(self.stuck(&probes)))
    }

    /// Generates a probe with one read and one write for a node, if the workload has both.
    fn draw_probe(&mut self, check: &mut Check, node: usize) -> Probe {
        if self.test.workload.descriptor().is_none() {
            // A component's operation may block by design, so any operation that completes is accepted.
            return Probe::new(node, vec![(node, None)]);
        }
        let workers = (node..self.test.options.concurrency).step_by(self.nodes.len());
        let (mut read, mut write) = (None, None);
        for worker in workers.cycle().take(DRAWS) {
            let Some(mut invocation) = self.generate(check, worker) else { continue };
            if !check.data.is_write(&invocation.f, &invocation.value) {
                read.get_or_insert((worker, Some(invocation)));
            } else if write.is_none() {
                check.data.freshen(&mut invocation);
                let keys = check.data.written_keys(&invocation.f, &invocation.value);
                keys.into_iter().for_each(|key| touch(&mut check.keys, key));
                write = Some((worker, Some(invocation)));
            }
        }
        Probe::new(node, read.into_iter().chain(write).collect())
    }

    /// Generates a worker's next operation. Returns `None` if there is none, or if even a healthy cluster
    /// could not complete it.
    fn generate(&mut self, check: &mut Check, worker: usize) -> Option<Invocation> {
        let workload = &mut *self.operations.workload;
        workload.next(worker, 0, &mut check.rng).filter(|invocation| check.data.can_complete(invocation))
    }

    /// Completes these reads at every node. If one reader is enough, each read goes to all nodes until one
    /// serves it, and the result holds the probes of the last read.
    fn read_everywhere(&mut self, check: &mut Check, reads: &[Invocation]) -> Result<Vec<Probe>, Failure> {
        let nodes = self.served_nodes();
        let probes_of = |reads: &[Invocation]| -> Vec<Probe> {
            let requests = |node| reads.iter().rev().map(|read| (node, Some(read.clone()))).collect();
            nodes.clone().map(|node| Probe::new(node, requests(node))).collect()
        };
        if check.needs_all_readers {
            let mut probes = probes_of(reads);
            return self.complete_all(check, &mut probes).map(|()| probes);
        }
        reads.chunks(1).try_fold(Vec::new(), |_, read| {
            let mut probes = probes_of(read);
            self.complete_any(check, &mut probes).map(|()| probes)
        })
    }

    fn complete_any(&mut self, check: &mut Check, probes: &mut [Probe]) -> Result<(), Failure> {
        let is_enough = |probes: &[Probe]| probes.is_empty() || probes.iter().any(Probe::is_done);
        self.retry(check, probes, is_enough);
        if is_enough(probes) { Ok(()) } else { Err(Failure::Stuck(self.stuck(probes))) }
    }

    fn complete_all(&mut self, check: &mut Check, probes: &mut [Probe]) -> Result<(), Failure> {
        let are_done = |probes: &[Probe]| probes.iter().all(Probe::is_done);
        self.retry(check, probes, are_done);
        if are_done(probes) { Ok(()) } else { Err(Failure::Stuck(self.stuck(probes))) }
    }

    /// Sends the probes' requests, each until it is served, and stops when `is_enough` or after the recovery
    /// time.
    fn retry(&mut self, check: &mut Check, probes: &mut [Probe], is_enough: impl Fn(&[Probe]) -> bool) {
        let deadline = self.deadline();
        self.operations.probed = Some(Vec::new());
        let must_stop = if check.tolerates_dead_nodes { Self::is_interrupted } else { Self::is_cut_short };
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
        if probed.is_served {
            probe.requests.pop();
            probe.results.push((probed.op.kind == Kind::Ok).then_some(probed.op.value));
            (probe.attempts, probe.due_ns) = (0, (!probe.is_done()).then_some(now_ns));
            return;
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
        Some(Note { time_ns: invocation.time_ns, text, message: None })
    }

    fn stuck(&self, probes: &[Probe]) -> Vec<StuckProbe> {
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

    /// Repeats the workload's convergent read, if it has one, until all nodes return the same result.
    fn await_convergence(&mut self, check: &mut Check) -> Result<(), Failure> {
        let data = check.data;
        let read = match &self.test.workload {
            Definition::BuiltIn(_) => data.convergent_read(latest(&check.keys)),
            #[cfg(feature = "wasm")]
            Definition::Component(component) => component.convergent_read(&self.test.options.flags),
        };
        let Some(read) = read else { return Ok(()) };
        self.eventually(|this| {
            let probes = this.read_everywhere(check, std::slice::from_ref(&read))?;
            let result = |probe: &Probe| {
                Some((this.nodes.names[probe.node].clone(), data.normalize(probe.results.first()?.as_ref()?)))
            };
            let results: Vec<(String, String)> = probes.iter().filter_map(result).collect();
            match results.iter().all(|(_, result)| *result == results[0].1) {
                true => Ok(()),
                false => Err(Failure::Diverged { read: notation::call(&read.f, &read.value), results }),
            }
        })
    }

    fn await_invariants(&mut self) -> Result<(), Failure> {
        let invariants = &*self.test.liveness.invariants;
        if invariants.is_empty() {
            return Ok(());
        }
        self.eventually(|this| this.first_breach(invariants).map(Failure::Invariant).map_or(Ok(()), Err))
    }

    /// Repeats a test, with growing pauses, until it passes or the recovery time is over.
    fn eventually(&mut self, mut test: impl FnMut(&mut Self) -> Result<(), Failure>) -> Result<(), Failure> {
        let deadline = self.deadline();
        let mut attempts = 0;
        loop {
            let outcome = test(self);
            if outcome.is_ok() || self.has_passed(deadline) || self.is_cut_short() {
                return outcome;
            }
            attempts += 1;
            self.advance(deadline.at_ns.min(self.world.now_ns + pause_ns(attempts)), |_| false);
        }
    }
}

/// Restricts a fault so that it spares the `core` nodes and the links between them. Returns `None` if nothing
/// remains of it.
fn outside(fault: &FaultAction, core: &[usize], nodes: usize) -> Option<FaultAction> {
    if let FaultAction::StartPartition(_, cut) = fault {
        let is_inside = |src, dest| core.contains(&src) && core.contains(&dest);
        let cut = Links::such_that(nodes, |src, dest| cut.contains(src, dest) && !is_inside(src, dest));
        let is_left = cut.pairs().next().is_some();
        return is_left.then_some(FaultAction::StartPartition(None, cut));
    }
    let nodes = fault.hit()?.nodes.iter().copied().filter(|node| !core.contains(node)).collect();
    let targets = Some(Targets { share: None, nodes }).filter(|targets| !targets.nodes.is_empty())?;
    // The storage is already damaged, so only the kill is repeated.
    Some(match fault.fault().and_then(|fault| describe(fault).damages) {
        Some(Storage::Disk) => FaultAction::Kill(targets),
        Some(Storage::File) => FaultAction::KillProcess(targets),
        None => fault.hitting(targets),
    })
}
