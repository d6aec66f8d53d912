//! Runs the workload's operations: assigns them to workers, exchanges their messages, and records the
//! history.

use std::{fmt, mem};

use glomers_checker::history::{Kind, Op, Process, Records, Sharing, Value};
use glomers_protocol::interface::Trap;

use super::recovery::{Probed, is_refusal};
use super::{Event, Loop, NS_PER_MS, Phase};
use crate::clients::{Outcome, Owner, PendingOperation, Worker};
use crate::decisions::planner::Observation;
use crate::journal::MessageId;
use crate::workload::probes::Data;
use crate::workload::{Draws, Final, Invocation, Step, Workload};

/// The workload, its workers, and the history recorded so far.
pub(super) struct Operations<'t> {
    pub workload: &'t mut dyn Workload,
    pub workers: Vec<Worker>,
    /// The timeout that a server's client programs have asked for.
    pub least_timeout_ms: u64,
    /// The indices of the idle workers, in ascending order.
    pub free: Vec<usize>,
    /// The history recorded so far.
    pub records: Records,
    /// Deduplicates the values in `records`, to save memory.
    pub sharing: Sharing,
    /// Each request and reply, with the invocation index of its operation.
    pub exchanges: Vec<(MessageId, u32)>,
    pub completed: usize,
    /// Whether an operation is due but no worker is free.
    is_behind: bool,
    /// The number of pending `Event::Load` events.
    planned_loads: usize,
    /// The workload failure to report if an operation has exceeded `MAX_REQUESTS`.
    pub endless: Option<Trap>,
    /// The completed probes that the liveness check has not processed yet. `None` outside that check.
    pub probed: Option<Vec<Probed>>,
    /// For each worker, whether its operation has a request that no node has served.
    is_unserved: Vec<bool>,
}

/// The most requests that one operation may send before it counts as an endless loop.
const MAX_REQUESTS: u32 = 10_000;

impl<'t> Operations<'t> {
    pub fn new(workload: &'t mut dyn Workload, concurrency: usize) -> Operations<'t> {
        let worker = |worker| Worker { process: worker as u64, ..Worker::default() };
        Operations {
            workload,
            workers: (0..concurrency).map(worker).collect(),
            free: (0..concurrency).collect(),
            records: Records::default(),
            sharing: Sharing::default(),
            exchanges: Vec::new(),
            completed: 0,
            is_behind: false,
            planned_loads: 0,
            endless: None,
            least_timeout_ms: 0,
            probed: None,
            is_unserved: vec![false; concurrency],
        }
    }

    /// Associates a message with `operation`, unless that is `None`.
    pub fn exchange(&mut self, message: MessageId, operation: Option<usize>) {
        self.exchanges.extend(operation.map(|operation| (message, operation as u32)));
    }

    /// Whether all workers are idle.
    pub fn are_done(&self) -> bool {
        self.free.len() == self.workers.len()
    }

    fn assign_operation(&mut self, worker: usize, pending: PendingOperation) {
        self.workers[worker].busy = Some(pending);
        if let Ok(place) = self.free.binary_search(&worker) {
            self.free.remove(place);
        }
    }

    fn release_worker(&mut self, worker: usize) -> Option<PendingOperation> {
        if let Err(place) = self.free.binary_search(&worker) {
            self.free.insert(place, worker);
        }
        self.workers[worker].busy.take()
    }

    /// The invocation index of a worker's pending operation.
    pub fn of(&self, worker: usize) -> Option<usize> {
        self.workers[worker].busy.as_ref().map(|pending| pending.index)
    }

    /// Counts a request of a worker's pending operation. Returns a failure if it exceeds `MAX_REQUESTS`.
    fn count_request(&mut self, worker: usize) -> Option<Trap> {
        let pending = self.workers[worker].busy.as_mut()?;
        pending.requests += 1;
        (pending.requests > MAX_REQUESTS).then(|| {
            let f = &pending.invocation.f;
            Trap::new(format!("its operation `{f}` exceeded the limit of {MAX_REQUESTS} requests"))
        })
    }

    /// Whether a worker's pending operation is a read, and therefore safe to repeat.
    pub fn is_read(&self, worker: usize) -> bool {
        let pending = self.workers[worker].busy.as_ref();
        let kind = pending.and_then(|pending| self.workload.operation(&pending.invocation.f));
        kind.is_some_and(|kind| kind.is_read)
    }

    /// Lets the workload handle an error reply. Returns `None` if the default handling applies.
    fn refuse(&mut self, worker: usize, body: &Value) -> Option<Step> {
        let code = body.get("code")?.as_i64()?;
        let text = body.get("text").and_then(Value::as_str).unwrap_or_default();
        let pending = self.workers[worker].busy.as_ref()?;
        self.workload.refuse(worker, &pending.invocation, code, text)
    }

    /// Records the beginning of an operation; returns its index.
    fn invoke(&mut self, worker: usize, time_ns: u64, invocation: &Invocation, is_final: bool) -> usize {
        let op = self.record(worker, time_ns, invocation.clone(), is_final);
        self.records.push(&op);
        op.index
    }

    /// Records the completion of a worker's pending operation, and returns the record.
    fn complete(&mut self, worker: usize, time_ns: u64, pending: &PendingOperation, outcome: Outcome) -> Op {
        let invoked = self.record(worker, time_ns, pending.invocation.clone(), pending.is_final);
        let op = match outcome {
            Outcome::Ok(value) => Op { kind: Kind::Ok, value: self.sharing.share(value), ..invoked },
            Outcome::Fail(error) => Op { kind: Kind::Fail, error: Some(error.into()), ..invoked },
            Outcome::Info(error) => Op { kind: Kind::Info, error: Some(error.into()), ..invoked },
            Outcome::Exception(text) => {
                let error = Some(Value::from(&*text).into());
                Op { kind: Kind::Info, error, exception: Some(text.into()), ..invoked }
            }
            Outcome::Crash => Op { kind: Kind::Info, ..invoked },
        };
        self.workload.observe(worker, &op);
        self.records.push(&op);
        self.completed += 1;
        op
    }

    fn record(&mut self, worker: usize, time_ns: u64, invocation: Invocation, is_final: bool) -> Op {
        Op {
            index: self.records.len(),
            time_ns,
            kind: Kind::Invoke,
            process: Process::Client(self.workers[worker].process),
            f: invocation.f,
            value: invocation.value,
            error: None,
            exception: None,
            is_final,
            seek_to_beginning: invocation.seek_to_beginning,
        }
    }
}

impl Loop<'_> {
    /// The node to which a worker sends its requests.
    pub(super) fn node_of(&self, worker: usize) -> usize {
        self.test.options.node_of(worker)
    }

    /// Begins the next operation of the load on an idle worker, and schedules the one after it.
    pub(super) fn next_operation(&mut self) {
        if self.checked.is_some() {
            return; // This event belongs to the load, which liveness probes have replaced.
        }
        self.operations.planned_loads -= 1;
        let since_load_ns = self.world.since_load_ns();
        // After a switch to another seed, a hunt's rounds may have replaced the steady load.
        if self.phase != Phase::Load || since_load_ns >= self.test.time_limit_ns || self.world.has_rounds() {
            return;
        }
        let Operations { workload, free, .. } = &mut self.operations;
        let elapsed_ms = since_load_ns / NS_PER_MS;
        let mut generate = |worker, draws: &mut Draws| workload.next(worker, elapsed_ms, draws);
        let mean_gap_ns = (1e9 / self.test.rate) as u64;
        let next = self.world.decisions.operation(since_load_ns, free, mean_gap_ns, &mut generate);
        self.operations.is_behind = next.is_behind;
        if let Some(after_ns) = next.after_ns {
            self.plan_operation(after_ns);
        }
        if let Some((worker, invocation)) = next.begins {
            self.begin(worker, invocation, false);
        }
    }

    pub(super) fn plan_operation(&mut self, after_ns: u64) {
        self.operations.planned_loads += 1;
        self.world.plan_first(1, after_ns, Event::Load);
    }

    /// Switches from following the schedule to drawing decisions from the fork's seed.
    pub(super) fn fork(&mut self) {
        let (now_ns, lasting) = (self.world.since_load_ns(), self.incidents.faults.lasting());
        let is_forked = self.world.decisions.fork(now_ns, &lasting);
        // After the load, the seed decides only the messages and the services.
        if now_ns > self.load_ns {
            return;
        }
        if is_forked {
            self.world.forks += 1;
            self.world.start_planners();
        }
        if self.operations.planned_loads == 0 && !self.operations.is_behind {
            self.plan_operation(0);
        }
    }

    pub(super) fn next_final(&mut self, worker: usize) {
        let Phase::Final { since_ns } = self.phase else { return };
        let elapsed_ms = (self.world.now_ns - since_ns) / NS_PER_MS;
        match self.operations.workload.next_final(worker, elapsed_ms) {
            Final::Done => self.operations.workers[worker].is_done = true,
            Final::Invoke(invocation, after_ms) => {
                self.operations.workers[worker].next_final = Some(invocation);
                self.world.plan_after(after_ms * NS_PER_MS, Event::BeginFinal { worker });
            }
        }
    }

    pub(super) fn begin(&mut self, worker: usize, invocation: Invocation, is_final: bool) {
        let mut invocation = self.supported(self.node_of(worker), invocation);
        invocation.value = self.operations.sharing.share(invocation.value);
        if self.operations.workers[worker].client.is_none() {
            self.operations.workers[worker].client = Some(self.clients.open(Owner::Worker(worker)));
        }
        let index = self.operations.invoke(worker, self.world.since_load_ns(), &invocation, is_final);
        let step = match self.is_repeated_request(&invocation) {
            true => Step::Request(invocation.value.to_string()),
            false => self.operations.workload.begin(worker, &invocation),
        };
        self.operations.assign_operation(
            worker,
            PendingOperation { index, invocation, is_final, requests: 0, last_request: None },
        );
        self.follow(worker, step);
    }

    /// Whether an operation is a probe that repeats one request, without the workload's client.
    fn is_repeated_request(&self, invocation: &Invocation) -> bool {
        self.operations.probed.is_some() && Data::of(self.test).is_request(invocation)
    }

    fn follow(&mut self, worker: usize, step: Step) {
        match step {
            Step::Ok(value) => self.complete(worker, Outcome::Ok(value)),
            Step::Fail(reason) => self.complete(worker, Outcome::Fail(Value::from(&*reason))),
            Step::Info(reason) => self.complete(worker, Outcome::Info(Value::from(&*reason))),
            Step::Crash => self.complete(worker, Outcome::Crash),
            Step::Request(body) => {
                self.operations.is_unserved[worker] = true;
                if let Some(endless) = self.operations.count_request(worker) {
                    self.operations.endless.get_or_insert(endless);
                    return;
                }
                let client =
                    self.operations.workers[worker].client.expect("a worker opens a client before it begins");
                let timeout_ns =
                    self.operations.workload.clients().timeout_ms.max(self.operations.least_timeout_ms)
                        * NS_PER_MS;
                let timeout_ns = self.timeout_of(client, self.node_of(worker), timeout_ns);
                let request = (self.world.journal.messages().end, self.world.now_ns);
                let pending = self.operations.workers[worker].busy.as_mut();
                if let Some((earlier, _)) = pending.and_then(|pending| pending.last_request.replace(request))
                {
                    self.note_served(self.node_of(worker), earlier);
                }
                self.request(client, self.node_of(worker), &body, timeout_ns);
            }
        }
    }

    pub(super) fn replied(&mut self, worker: usize, body: Value) {
        let node = self.node_of(worker);
        self.nodes.all[node].answers.answered(self.world.now_ns);
        self.operations.is_unserved[worker] = is_refusal(&body);
        if body.get("type").and_then(Value::as_str) == Some("error") {
            if let Some(step) = self.operations.refuse(worker, &body) {
                return self.follow(worker, step);
            }
            let is_idempotent = self.operations.is_read(worker);
            let outcome = Outcome::error(&body, self.operations.workload.clients(), is_idempotent);
            return self.complete(worker, outcome);
        }
        let Some(pending) = &self.operations.workers[worker].busy else { return };
        if self.is_repeated_request(&pending.invocation) {
            return self.complete(worker, Outcome::Ok(Value::Null));
        }
        match self.operations.workload.reply(worker, &pending.invocation, body) {
            Ok(step) => self.follow(worker, step),
            Err(malformed) => {
                let outcome = self.malformed(node, &malformed);
                self.complete(worker, outcome);
            }
        }
    }

    /// The outcome of an operation whose reply does not match its schema (spec §3.3).
    fn malformed(&self, node: usize, why: &impl fmt::Display) -> Outcome {
        let node = &self.nodes.names[node];
        Outcome::Exception(format!("Malformed RPC response from {node}: {why}"))
    }

    pub(super) fn complete(&mut self, worker: usize, outcome: Outcome) {
        let is_served = !mem::take(&mut self.operations.is_unserved[worker]);
        let Some(pending) = self.operations.release_worker(worker) else { return };
        let (is_final, is_planned) = (pending.is_final, matches!(outcome, Outcome::Crash));
        let invocation = pending.index;
        if !is_served {
            self.offer_retry(self.node_of(worker), &pending.invocation);
        }
        let op = self.operations.complete(worker, self.world.since_load_ns(), &pending, outcome);
        self.note_outcome(self.node_of(worker), pending, &op, is_served);
        // An unsupported operation does not count as served, because it shows nothing about the server's
        // progress.
        let is_served = !self.note_support(self.node_of(worker), &op, is_served) && is_served;
        if self.test.inspection.covers {
            self.inside.coverage.add_outcome(&op);
        }
        if op.kind == Kind::Info {
            self.crash_process(worker, is_planned);
        }
        if op.kind == Kind::Ok && self.world.has_rounds() && self.is_write(&op) {
            self.world.notice(Observation::Acknowledgement { node: self.node_of(worker) });
        }
        if let Some(probed) = &mut self.operations.probed {
            probed.push(Probed { worker, invocation, op, is_served });
        } else if is_final {
            self.world.plan_after(0, Event::Final { worker });
        } else if mem::take(&mut self.operations.is_behind) {
            // Queue this behind the other events of this instant, which may free more workers.
            self.operations.planned_loads += 1;
            self.world.plan_after(0, Event::Load);
        }
    }

    /// Gives a worker a new process number after an operation with an unknown outcome (spec §6.3). Its client
    /// is closed too, unless clients are reusable and the crash was not planned.
    fn crash_process(&mut self, worker: usize, is_planned: bool) {
        let Operations { workload, workers, .. } = &mut self.operations;
        let count = workers.len() as u64;
        workers[worker].process += count;
        if workload.clients().reusable && !is_planned {
            return;
        }
        if let Some(client) = workers[worker].client.take() {
            self.clients.close(client, self.world.now_ns);
        }
        workload.reconnect(worker);
    }
}
