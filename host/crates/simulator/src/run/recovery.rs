//! The liveness check at the end of a run: end the faults, then repeat requests at every node until they
//! complete and the replicas agree, or until the recovery time is over.
//!
//! Only the first reads are part of the history. Later probes write, which would invalidate a workload's
//! final reads, so they come from a second instance of the workload and no checker sees them.

mod failover;
mod final_reads;
mod follow_up;
mod late_values;
mod pile_up;
mod probe;
mod refusals;
mod stage;
mod unserved;

use std::mem;

use glomers_checker::history::{Kind, Value, notation};
use rand::seq::SliceRandom;

use self::probe::{LONGEST_PAUSE_NS, Probe, pause_ns};
pub(super) use self::probe::{Probed, is_refusal};
use self::stage::Deadline;
pub(super) use self::stage::{Growth, Stage};
pub(super) use self::unserved::UnservedRequests;
use super::operations::Operations;
use super::{Life, Loop};
use crate::journal::Note;
use crate::liveness::{Failure, Recovery, Scope};
use crate::nemesis::{FaultAction, Storage, Targets, describe};
use crate::network::{Links, majority};
use crate::random::Stream;
use crate::server_profile::Refusals;
use crate::workload::probes::{Data, latest, spread, touch};
use crate::workload::{Definition, Invocation};

/// How many operations are generated for each node in search of a read and a write.
const DRAWS: usize = 8;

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
    /// Whether every error counts as a refusal.
    needs_success: bool,
    tolerance: Tolerance,
    /// The limits of a probe, if they are not those of a stage.
    deadline: Option<Deadline>,
}

/// The deaths of nodes after which probing continues.
enum Tolerance {
    None,
    /// A node may exit because of a damaged file.
    DamagedNodes,
    /// A node may crash, which is no reply either.
    Crashes,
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
            needs_success: false,
            tolerance: Tolerance::None,
            deadline: None,
        }
    }
}

impl Loop<'_> {
    /// Makes the final reads that need retries, and checks liveness if the test asks for it. `lasting` are
    /// the faults that were active when the load ended. Returns `None` if the run was cut short, or if it
    /// already has a finding: a dead node, a broken assertion or a certain violation.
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
            self.world.journal.notes.append(&mut check.writes);
        }
        self.return_to_history();
        if let Some(Failure::Stuck(probes)) = failure.as_ref().filter(|_| !self.is_cut_short()) {
            let nodes = probes.iter().filter_map(|probe| self.world.network.node(&probe.node));
            let healed_ns = self.world.load_began_ns + check.healed_ns;
            self.world.observed.stalls = nodes.filter_map(|node| self.stall(node, healed_ns)).collect();
        }
        let recovery = Recovery { healed_ns: check.healed_ns, ended_ns: self.world.since_load_ns(), failure };
        (!self.is_cut_short()).then_some(recovery)
    }

    fn is_cut_short(&self) -> bool {
        self.is_interrupted() || self.has_dead_node()
    }

    fn has_dead_node(&self) -> bool {
        self.nodes.all.iter().any(|node| node.life == Life::Dead)
    }

    /// Whether the event loop no longer advances.
    fn is_over(&self) -> bool {
        self.is_ended() || self.incidents.aborted.is_some()
    }

    fn is_interrupted(&self) -> bool {
        self.is_over()
            || self.world.observed.is_recovery_skipped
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
            self.begin_stage("awaiting reads");
            let reads = check.data.reads(&[&spread(&check.keys), latest(&check.keys)].concat());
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
            self.begin_stage("probing nodes");
            self.probe_nodes(check)?;
            self.await_convergence(check)?;
        }
        // A server may lack an operation, and that of a workload component may block by design.
        let needs_every_type = self.test.workload.descriptor().is_some() && !self.world.has_clients;
        if scope.is_some() && needs_every_type {
            self.begin_stage("probing nodes");
            self.probe_unserved(check).1?;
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

    fn return_to_history(&mut self) {
        if let Some(checked) = self.checked.take() {
            self.operations = checked;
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
        self.begin_stage("probing a majority");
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

    /// Repeats the workload's convergent read, if it has one, until all nodes return the same result.
    fn await_convergence(&mut self, check: &mut Check) -> Result<(), Failure> {
        let data = check.data;
        let read = match &self.test.workload {
            Definition::BuiltIn(_) => data.convergent_read(latest(&check.keys)),
            #[cfg(feature = "wasm")]
            Definition::Component(component) => component.convergent_read(&self.test.options.flags),
        };
        let Some(read) = read else { return Ok(()) };
        self.begin_stage("awaiting convergence");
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
        self.begin_stage("awaiting invariants");
        self.eventually(|this| this.first_breach(invariants).map(Failure::Invariant).map_or(Ok(()), Err))
    }

    /// Repeats a test, with growing pauses, until it passes or the recovery time is over.
    fn eventually(&mut self, mut test: impl FnMut(&mut Self) -> Result<(), Failure>) -> Result<(), Failure> {
        let deadline = self.deadline();
        let mut attempts = 0;
        loop {
            let outcome = test(self);
            self.end_long_stage_if_certain();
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
