//! The event loop and its phases (spec §11): init, setup, load with faults, quiet period, final operations.
//! Submodules handle the clock and the network ([`world`]), the node lifecycle ([`lives`]), [`operations`]
//! and their [`requests`], [`faults`], and the [`incidents`] that the results report.

mod conclusion;
mod connections;
mod disks;
mod fakes;
mod faults;
mod impatience;
mod incidents;
mod inside;
mod lacking;
pub mod live;
mod lives;
mod loops;
mod machines;
mod messages;
mod nodes;
pub(crate) mod notes;
mod operations;
mod operator;
mod recovery;
mod requests;
mod rounds;
mod services;
mod steps;
mod supervisor;
#[cfg(test)]
pub mod tests;
mod world;

use std::sync::atomic::Ordering::Relaxed;

use self::conclusion::Totals;
use self::fakes::Fakes;
use self::incidents::Incidents;
use self::inside::Inside;
use self::lacking::Support;
use self::loops::Watch;
use self::loops::throttle::{LOAD_ALLOWANCE, RECOVERY_ALLOWANCE};
use self::nodes::{Life, Nodes};
use self::operations::Operations;
use self::recovery::{Stage, UnservedRequests};
use self::supervisor::Supervisor;
use self::world::World;
use crate::clients::{self, Clients, Owner};
use crate::cluster::Cluster;
use crate::decisions::planner::{Observation, Step};
use crate::inspection::turns::Cause;
use crate::inspection::visits::Visits;
use crate::journal::MessageId;
use crate::liveness::Recovery;
use crate::nemesis::FaultAction;
use crate::offence::Kind as Offending;
use crate::operator::ADD_NODE;
use crate::random::Seed;
use crate::readiness::server::{START_EVENTS_PER_NODE, Start};
use crate::readiness::{self, Asked, Failure, Request};
use crate::server_profile::{Refusals, ServerProfile};
use crate::strategies::{Branch, Delay};
use crate::workload::Workload;
use crate::{Aborted, Progress, Run, Test};

const NS_PER_MS: u64 = 1_000_000;

/// How long a node may take to answer `init` (spec §4.1) and the workload's set-up (spec §9.3).
const INIT_TIMEOUT_NS: u64 = 10_000 * NS_PER_MS;
const SETUP_TIMEOUT_NS: u64 = 5_000 * NS_PER_MS;

/// The most events that the load waits for the calls of `init`. Nodes that gossip may never become idle.
const SETUP_EVENTS_PER_NODE: u64 = 200;

/// The `init` timeout for servers. A client program replies only once its server works, which may take
/// several elections.
const SERVER_INIT_TIMEOUT_NS: u64 = 120_000 * NS_PER_MS;

/// The least time that servers get between the end of the load and the final operations.
const SERVER_QUIET_NS: u64 = 30_000 * NS_PER_MS;

/// The pause between the end of the load and the final operations (spec §11.3).
const QUIET_NS: u64 = 10_000 * NS_PER_MS;

/// The number of events between progress reports.
const PROGRESS_EVENTS: u64 = 1 << 10;

/// The interval between progress reports on the run's clock, for runs with few events.
const PROGRESS_NS: u64 = 250_000_000;

/// An event in the scheduler's queue.
#[derive(Debug)]
enum Event {
    /// A node is started.
    Start { node: usize },
    /// Restarts the server that exited at `exited_ns`.
    Restart { node: usize, exited_ns: u64 },
    /// A message reaches its destination.
    Arrive { message: MessageId, incarnation: u32 },
    /// A timer of the node may be due.
    Alarm { node: usize },
    /// A timer of the fake with this index in the cluster may be due.
    Fake { fake: usize },
    /// A timer of the node's client program or network stack may be due.
    Machine { node: usize },
    /// A machine sends a keepalive probe on a connection.
    Probe(Box<machines::Probe>),
    /// A disk sync completes. `incarnation_ns` is the start time of the node incarnation that requested it.
    Synced { node: usize, incarnation_ns: u64, sync: Sync },
    /// A node's scheduling delay ends.
    Turn { node: usize },
    /// The request that a client sent at `since_ns` times out, unless it has been answered.
    Timeout { client: usize, msg_id: i64, since_ns: u64 },
    /// The next operation of the load is due.
    Load,
    /// A fault planner's step, which is ignored if the run has switched seeds since it was scheduled. It is
    /// boxed because hundreds of thousands of timeouts may be waiting, and each event is as large as the
    /// largest.
    Step { step: Box<Step>, forks: u32 },
    /// Two nodes try to open their connection again.
    Reconnect { one: usize, other: usize },
    /// The operator adds a node that it had removed.
    Readmit { node: usize },
    /// The run stops following its schedule, and draws further decisions from a seed.
    Fork,
    /// The run continues with the choices of another seed.
    Branch { seed: Seed },
    /// A worker looks for its next final operation.
    Final { worker: usize },
    /// A worker begins the final operation it has chosen.
    BeginFinal { worker: usize },
}

/// A disk sync that a node has requested.
#[derive(Clone, Copy, Debug)]
struct Sync {
    /// The node's own ID for the sync.
    call: u64,
    /// The message whose handling led to the sync, if any.
    message: Option<MessageId>,
}

/// The current phase of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// Nodes are started, initialised and set up. One that does not get ready ends the run.
    Preparation,
    /// Clients invoke operations, and the nemesis injects faults.
    Load,
    /// The load has ended. Pending operations complete, and the cluster gets time to recover.
    Quiet,
    /// Workers run the workload's final operations.
    Final {
        /// When the final phase began, on the run's clock.
        since_ns: u64,
    },
}

/// A run in progress.
pub(super) struct Loop<'t> {
    test: &'t Test,
    /// The progress callback, which returns whether the run should continue.
    progress: &'t mut dyn FnMut(Progress) -> bool,
    is_abandoned: bool,
    phase: Phase,
    /// The duration of the load. A live run knows it only at its end.
    load_ns: u64,
    /// Whether `--slow-timers` still applies. It ends with the other faults.
    has_slow_timers: bool,
    /// Whether the delays of `--transient-delays` have ended.
    has_ended_delays: bool,
    /// The active `give-up` faults.
    impatience: Vec<FaultAction>,
    /// Whether a built-in client has measured a timeout that the other nodes' clients need too.
    shares_timeout: bool,
    world: World,
    nodes: Nodes<'t>,
    fakes: Fakes,
    supervisor: Supervisor,
    clients: Clients,
    operations: Operations<'t>,
    /// The workload that generates liveness probes, until they begin.
    prober: Option<&'t mut dyn Workload>,
    /// The load's operations, which are set aside here while liveness probes use `operations`.
    checked: Option<Operations<'t>>,
    unserved: UnservedRequests,
    stage: Option<Stage>,
    support: Support,
    incidents: Incidents,
    inside: Inside<'t>,
    /// The time of the last progress report.
    last_progress_ns: u64,
    loops: Watch,
    /// The totals at the end of the recorded run, once follow-up requests have begun to change them.
    recorded: Option<Totals>,
}

impl<'t> Loop<'t> {
    pub fn new(
        test: &'t Test,
        workload: &'t mut dyn Workload,
        cluster: &'t mut dyn Cluster,
        progress: &'t mut dyn FnMut(Progress) -> bool,
    ) -> Loop<'t> {
        let mut world = World::new(test);
        if let Some(machines) = cluster.machines() {
            (world.has_sockets, world.has_clients) = (machines.has_sockets(), machines.has_clients());
        }
        let startup = cluster.machines().map(|machines| machines.startup()).unwrap_or_default();
        Loop {
            test,
            progress,
            is_abandoned: false,
            phase: Phase::Preparation,
            load_ns: test.time_limit_ns,
            has_slow_timers: !test.variation.slow_timers.is_empty(),
            has_ended_delays: false,
            impatience: Vec::new(),
            shares_timeout: false,
            world,
            nodes: Nodes::new(&test.options.nodes, cluster),
            fakes: Fakes::default(),
            supervisor: Supervisor::new(startup, test.options.nodes.len()),
            clients: Clients::default(),
            operations: Operations::new(workload, test.options.concurrency),
            prober: None,
            checked: None,
            unserved: UnservedRequests::new(),
            stage: None,
            support: Support::default(),
            incidents: Incidents::default(),
            inside: Inside::new(test),
            last_progress_ns: 0,
            recorded: None,
            loops: Watch::new(test.options.nodes.len(), test.endless_messages()),
        }
    }

    /// Sets the second workload instance, which generates the liveness probes.
    pub fn probing_with(self, prober: Option<&'t mut dyn Workload>) -> Loop<'t> {
        Loop { prober, ..self }
    }

    pub fn run(mut self) -> Run {
        self.prepare();
        let start = self.outcome_of_start();
        let (mut recovery, mut refusals) = (None, Refusals::of(self.test));
        if self.incidents.aborted.is_none() && self.test.variation.measures_failover {
            self.world.measured.failover_ns = self.measure_failover();
        } else if self.incidents.aborted.is_none() && self.test.liveness.baselines.is_measuring {
            refusals = self.measure_refusals();
        } else if self.incidents.aborted.is_none() {
            self.world.on_throttle(|throttle| throttle.begin_phase(Some(LOAD_ALLOWANCE)));
            self.load();
            recovery = (!self.test.variation.is_census).then(|| self.after_load()).flatten();
        }
        self.world.observed.server =
            self.world.has_clients.then(|| ServerProfile { lacking: self.support.lacking(), refusals });
        self.world.observed.has_unseen_calls = self.nodes.cluster.carrier().is_some();
        self.record_final_state();
        self.into_run(start, recovery)
    }

    /// Runs the final operations and the liveness check.
    fn after_load(&mut self) -> Option<Recovery> {
        let lasting = self.incidents.faults.lasting();
        if self.operations.workload.has_final_phase() && self.world.observed.crash_loop.is_none() {
            // Disable throttling: final operations are not retried, so a delay could make their results
            // wrong.
            self.world.on_throttle(|throttle| throttle.begin_phase(None));
            self.finish();
        }
        self.world.on_throttle(|throttle| throttle.begin_phase(Some(RECOVERY_ALLOWANCE)));
        let recovery = self.check_recovery(&lasting);
        self.await_joins();
        self.apply_repetition();
        recovery
    }

    /// Whether all nodes become ready.
    pub fn starts(mut self) -> bool {
        self.prepare();
        let is_ready = self.nodes.all.iter().all(|node| node.is_ready);
        self.nodes.cluster.stop();
        is_ready && self.incidents.aborted.is_none()
    }

    fn outcome_of_start(&self) -> Start {
        match self.incidents.aborted {
            None => Start::Complete,
            Some(_) if self.test.given_up.load(Relaxed) => Start::Cancelled,
            Some(_) if self.is_start_over_budget() || self.world.planned() >= self.test.max_events => {
                Start::OverBudget
            }
            Some(_) => Start::Failed,
        }
    }

    /// Whether servers have taken too many events to start. A schedule has no such limit, so that it keeps
    /// the verdict that an earlier release gave it.
    fn is_start_over_budget(&self) -> bool {
        self.phase == Phase::Preparation
            && self.world.has_clients
            && self.test.script.is_none()
            && self.world.planned() >= START_EVENTS_PER_NODE * self.nodes.len() as u64
    }

    /// Starts and initialises all nodes, and sets them up.
    fn prepare(&mut self) {
        self.start_fakes();
        let mut latest_ns = 0;
        for node in self.start_in_turn()..self.nodes.len() {
            let after_ns = self.world.decisions.start_after_ns(node, self.test.start_spread_ns / 2);
            self.world.plan_after(after_ns, Event::Start { node });
            latest_ns = after_ns.max(latest_ns);
        }
        self.advance(self.world.now_ns + latest_ns, |this| {
            this.nodes.all.iter().all(|node| node.life != Life::Absent)
        });
        self.await_nodes(
            if self.world.has_clients { SERVER_INIT_TIMEOUT_NS } else { INIT_TIMEOUT_NS },
            Request::Init,
        );
        self.await_joins();
        if self.incidents.aborted.is_some() {
            return;
        }
        // Build the setup requests one at a time, because the size of a topology grows with the cluster.
        for (node, name) in self.test.options.nodes.iter().enumerate() {
            let client = self.clients.open(Owner::Setup(node));
            let timeout_ms = self.operations.least_timeout_ms;
            let set_timeout =
                self.shares_timeout.then(|| format!(r#"{{"type":"set_timeout","value":{timeout_ms}}}"#));
            let Some(body) = self.operations.workload.setup(name).or(set_timeout) else { continue };
            self.nodes.all[node].is_ready = false;
            self.request(client, node, &body, SETUP_TIMEOUT_NS);
        }
        self.await_nodes(SETUP_TIMEOUT_NS, Request::Setup);
        if self.test.variation.starts_timers && self.incidents.aborted.is_none() {
            self.start_timers();
        }
    }

    /// Starts the plugins' timers, which also sends the calls that they have made in `init`. Those calls, and
    /// the ones that follow from them, belong to the setup.
    fn start_timers(&mut self) {
        for node in 0..self.nodes.len() {
            self.turn(node, Cause::Timer, |cluster, world| cluster.start_timers(node, world.now_ns));
        }
        if !self.world.scheduler.events().any(|event| matches!(event, Event::Arrive { .. })) {
            return;
        }
        let most = self.world.planned() + SETUP_EVENTS_PER_NODE * self.nodes.len() as u64;
        let is_work =
            |event: &Event| matches!(event, Event::Arrive { .. } | Event::Synced { .. } | Event::Turn { .. });
        self.advance(self.world.now_ns + SETUP_TIMEOUT_NS, |this| {
            this.world.planned() >= most || !this.world.scheduler.events().any(is_work)
        });
    }

    fn await_nodes(&mut self, timeout_ns: u64, request: Request) {
        let until_ns = self.world.now_ns + timeout_ns;
        let is_over =
            |this: &Self| this.incidents.aborted.is_some() || this.nodes.all.iter().all(|node| node.is_ready);
        self.advance(until_ns, |this| is_over(this) || this.is_start_over_budget());
        let mut late = (0..self.nodes.len()).filter(|node| !self.nodes.all[*node].is_ready);
        let Some(node) = late.next().filter(|_| self.incidents.aborted.is_none()) else { return };
        let others = late.map(|node| self.nodes.names[node].clone()).collect();
        let owner = if request == Request::Init { Owner::Init(node) } else { Owner::Setup(node) };
        // There is no client if the run ended before the node was started.
        let Some(client) = self.clients.last_of(owner) else { return };
        let names = self.nodes.names;
        // A node that crashed after `init` could not reply, whatever its handlers do.
        let crash = self.incidents.crashes.iter().find(|crash| crash.node == names[node]);
        if let Some(death) = crash.filter(|_| !self.world.has_clients).map(|crash| crash.death.clone()) {
            return self.fail_to_begin(node, Failure::Died { reason: death.reason }, death.details);
        }
        let tasks = self.nodes.cluster.blocked_tasks(node).into_iter().filter(|_| !self.world.has_clients);
        let asked = Asked { node: &names[node], client: &clients::id(client), nodes: names };
        let (cause, mut details) = readiness::examine(self.nodes.cluster, node, &self.world.journal, asked);
        details.extend(tasks.filter_map(|(clause, frames)| Some(format!("{clause} at {}", frames.first()?))));
        let within_s = timeout_ns / 1_000_000_000;
        self.fail_to_begin(node, Failure::Unanswered { request, within_s, cause, others }, details);
    }

    /// Handles a node that does not become ready. During preparation this aborts the run. After a restart it
    /// is a protocol violation.
    fn fail_to_begin(&mut self, node: usize, failure: Failure, details: Vec<String>) {
        let (node, time_ns) = (&self.nodes.names[node], self.world.now_ns);
        if self.phase != Phase::Preparation {
            let text = || failure.describe_after_restart();
            self.incidents.offences.note(node, time_ns, Offending::NotRestarted, text);
        } else if self.incidents.aborted.is_none() {
            self.incidents.aborted = Some(Aborted { node: node.clone(), time_ns, failure, details });
        }
    }

    fn begin_load(&mut self) {
        self.phase = Phase::Load;
        self.world.begin_load(self.test);
        self.record_disks();
        let scale_ms = self
            .test
            .variation
            .rounds
            .filter(|_| self.test.inspection.covers && self.test.variation.plot.is_none());
        self.inside.visits = scale_ms.map(|scale_ms| Visits::new(scale_ms * NS_PER_MS / 2));
        self.update_connections();
    }

    /// Runs the main phase, then waits for the operations that are still in flight.
    fn load(&mut self) {
        self.begin_load();
        if let Some(after_ns) = self.world.decisions.fork_ns() {
            self.world.plan_first(0, after_ns, Event::Fork);
        }
        for &Branch { at_ns, seed } in
            self.test.variation.branches.iter().filter(|_| self.test.script.is_none())
        {
            self.world.plan_first(0, at_ns, Event::Branch { seed });
        }
        if !self.world.decisions.has_rounds() && (self.test.rate > 0.0 || self.test.script.is_some()) {
            self.plan_operation(0);
        }
        self.world.start_planners();
        if let Some(events) = self.world.decisions.load_budget() {
            self.spend_load_budget(self.world.planned() + events);
        }
        self.end_load();
    }

    /// Runs the load until the planner sets an earlier end, or until the time limit. When the run reaches `events`
    /// events, this method tells the planner that the load has exceeded its budget.
    fn spend_load_budget(&mut self, events: u64) {
        let limit_ns = self.load_ns;
        let (until_ns, has_end) =
            (self.world.load_began_ns + limit_ns, |this: &Self| this.load_ns < limit_ns);
        self.advance(until_ns, |this| has_end(this) || this.world.planned() >= events);
        if self.world.planned() >= events {
            self.world.notice(Observation::OverBudget);
            self.advance(until_ns, has_end);
        }
    }

    fn end_load(&mut self) {
        self.advance(self.world.load_began_ns + self.load_ns, |_| false);
        self.world.end_rounds();
        self.world.measured.visits = self.inside.visits.take().map(Visits::into_list).unwrap_or_default();
        self.phase = Phase::Quiet;
        self.advance(u64::MAX, |this| this.operations.are_done());
    }

    /// Ends all faults.
    fn heal(&mut self) {
        for action in self.world.decisions.take_healing() {
            self.act(action);
        }
        // Disable service failures, including scheduled ones, so that shrinking cannot move one to a final
        // read.
        self.world.outages = None;
        self.end_delays();
        self.plan_readmissions();
        self.nodes.cluster.on_broker(|broker| broker.settle());
        self.world.now_ns = self.nodes.cluster.wait(self.world.now_ns).max(self.world.now_ns);
    }

    /// Ends slow timers, and the latencies that count as faults.
    fn end_delays(&mut self) {
        self.end_slow_timers();
        self.world.network.is_calm = true;
        self.has_ended_delays = true;
        self.world.network.is_fast = self.has_ended(Delay::Latency);
    }

    /// Whether this kind of delay is transient, and has ended together with the faults.
    fn has_ended(&self, delay: Delay) -> bool {
        self.has_ended_delays && self.test.variation.transient_delays.contains(&delay)
    }

    /// Gives the cluster time to recover.
    fn stay_quiet(&mut self) {
        let least_ns = if self.world.has_clients { SERVER_QUIET_NS } else { QUIET_NS };
        self.advance(self.world.now_ns + least_ns.max(3 * self.test.variation.failover_ns), |_| false);
    }

    /// Heals all faults, lets the cluster recover, and runs the final operations.
    fn finish(&mut self) {
        self.heal();
        self.stay_quiet();
        let workers = self.world.decisions.final_order(self.operations.workers.len());
        self.run_final_operations(workers);
    }

    /// Starts the workers in this order, and waits until none has a final operation left.
    fn run_final_operations(&mut self, workers: impl IntoIterator<Item = usize>) {
        self.phase = Phase::Final { since_ns: self.world.now_ns };
        for worker in workers {
            self.operations.workers[worker].is_done = false;
            self.world.plan_after(0, Event::Final { worker });
        }
        self.advance(u64::MAX, |this| {
            this.operations.are_done() && this.operations.workers.iter().all(|worker| worker.is_done)
        });
    }

    /// Processes events until `is_done` returns true, the clock reaches `until_ns`, or the run ends early.
    fn advance(&mut self, until_ns: u64, is_done: impl Fn(&Self) -> bool) {
        while !is_done(self) && !self.is_ended() && !self.has_lost_workload() && !self.is_looping() {
            let next_ns = self.world.next_ns().unwrap_or(u64::MAX).min(until_ns);
            self.world.now_ns = self.nodes.cluster.wait(next_ns).max(self.world.now_ns);
            self.collect_outputs(Cause::Timer);
            match self.world.pop_due(until_ns) {
                Some(event) => self.happen(event),
                None if self.world.now_ns >= until_ns => return,
                None => {}
            }
            // Report lost segments now. Waiting for the next event would break replays, in which its time can
            // differ.
            if !self.world.lost_segments.is_empty() {
                self.exchange_segments();
            }
            let is_later = self.world.now_ns >= self.last_progress_ns.saturating_add(PROGRESS_NS);
            if is_later || self.world.planned().is_multiple_of(PROGRESS_EVENTS) {
                self.last_progress_ns = self.world.now_ns;
                self.report_progress();
            }
        }
    }

    /// Whether the run must stop early, because of a limit, a crash, a cancellation or an unsupported
    /// feature.
    fn is_ended(&self) -> bool {
        let (events, messages) = (self.world.planned(), self.world.journal.server_messages());
        events >= self.test.max_events
            || self.test.variation.budget.is_some_and(|budget| budget.is_spent(events, messages))
                && self.recorded.is_none()
            || self.test.ends_at_crash && !self.incidents.crashes.is_empty()
            || self.world.observed.crash_loop.is_some()
            || self.test.given_up.load(Relaxed)
            || self.is_abandoned
            || matches!(self.incidents.aborted, Some(Aborted { failure: Failure::Unsupported { .. }, .. }))
    }

    /// Whether the workload has failed, which ends the run.
    fn has_lost_workload(&mut self) -> bool {
        let failure = self.operations.workload.failure().or_else(|| self.operations.endless.clone());
        let Some(trap) = failure else { return false };
        let (node, time_ns) = (String::new(), self.world.now_ns);
        let failure = Failure::Workload { reason: trap.reason };
        self.incidents.aborted.get_or_insert(Aborted { node, time_ns, failure, details: trap.frames });
        true
    }

    fn report_progress(&mut self) {
        self.is_abandoned |= !(self.progress)(Progress {
            time_ns: if self.phase == Phase::Preparation { 0 } else { self.world.since_load_ns() },
            ops: self.operations.completed,
            faults: self.incidents.faults.active(),
        });
        self.show_stage();
    }

    fn happen(&mut self, event: Event) {
        match event {
            Event::Start { node } => self.start_node(node),
            Event::Restart { node, exited_ns } => self.restart_server(node, exited_ns),
            Event::Arrive { message, incarnation } => self.arrive(message, incarnation),
            Event::Alarm { node } => self.wake(node),
            Event::Fake { fake } => self.wake_fake(fake),
            Event::Machine { node } => self.wake_machine(node),
            Event::Probe(probe) => self.answer_probe(&probe),
            Event::Synced { node, incarnation_ns, sync } => self.sync(node, incarnation_ns, sync),
            Event::Turn { node } => self.take_turn(node),
            Event::Timeout { client, msg_id, since_ns } => self.time_out(client, msg_id, since_ns),
            Event::Load => self.next_operation(),
            Event::Step { step, forks } => self.take_step(*step, forks),
            Event::Reconnect { one, other } => self.reconnect(one, other),
            Event::Readmit { node } => self.announce_action(ADD_NODE, node),
            Event::Fork => self.fork(),
            Event::Branch { seed } => self.world.branch(self.test, seed, self.inside.last_node),
            Event::Final { worker } => self.next_final(worker),
            Event::BeginFinal { worker } => {
                if let Some(invocation) = self.operations.workers[worker].next_final.take() {
                    self.begin(worker, invocation, true);
                }
            }
        }
    }
}
