//! A minimal harness for unit tests of workloads. It runs one operation at a time against a closure that acts
//! as the server. There is no network, and only the closure injects faults.

use glomers_checker::history::{History, Kind, Op, Process, Value};
use rand::SeedableRng;
use rand::seq::IndexedRandom;

use super::{Checked, Definition, Draws, Final, Flags, Invocation, Options, Step, Workload};

/// Instantiates the built-in workload with this name.
pub(super) fn named(name: &str, options: &Options) -> Result<Box<dyn Workload>, String> {
    Definition::named(name)?.begin(options)
}

/// The test server's response to a request.
pub(super) enum Answer {
    /// This body, to which `in_reply_to` is added.
    Reply(String),
    /// A definite error: the request had no effect.
    Error,
    /// No reply, so the request times out.
    Silence,
}

/// Maelstrom's default options, with three nodes and six workers.
pub(super) fn options() -> Options {
    Options {
        fakes: Vec::new(),
        nodes: ["n0", "n1", "n2"].map(str::to_owned).to_vec(),
        concurrency: 6,
        latency_ms: 0,
        flags: Flags::default(),
    }
}

/// A test run of a workload, with its requests and history.
pub(super) struct Simulation {
    workload: Box<dyn Workload>,
    options: Options,
    rng: Draws,
    /// Each worker's logical process.
    processes: Vec<u64>,
    ops: Vec<Op>,
    time_ms: u64,
    /// Every body sent, in order.
    pub requests: Vec<String>,
    history: History,
}

impl Simulation {
    /// Creates a simulation of a workload with the default [`options`].
    pub fn of(name: &str) -> Simulation {
        Simulation::with(name, options(), 0)
    }

    pub fn with(name: &str, options: Options, seed: u64) -> Simulation {
        Simulation {
            workload: named(name, &options).unwrap(),
            rng: Draws::seed_from_u64(seed),
            processes: (0..options.concurrency as u64).collect(),
            options,
            ops: Vec::new(),
            time_ms: 0,
            requests: Vec::new(),
            history: History::default(),
        }
    }

    /// Runs `ops` operations, 10 ms apart, and then the final phase. `server` receives the node's index and
    /// the request.
    pub fn run(mut self, ops: usize, mut server: impl FnMut(usize, &Value) -> Answer) -> Simulation {
        let workers: Vec<usize> = (0..self.options.concurrency).collect();
        for _ in 0..ops {
            self.time_ms += 10;
            let worker = *workers.choose(&mut self.rng).unwrap();
            if let Some(invocation) = self.workload.next(worker, self.time_ms, &mut self.rng) {
                self.operate(worker, &invocation, false, &mut server);
            }
        }
        let load_ended_ms = self.time_ms;
        if self.workload.has_final_phase() {
            for worker in workers {
                self.time_ms = load_ended_ms;
                self.finish(worker, &mut server);
            }
        }
        self.history = History::new(std::mem::take(&mut self.ops)).unwrap();
        self
    }

    pub fn history(&self) -> &History {
        &self.history
    }

    pub fn check(&self) -> Checked {
        self.workload.check(&self.history)
    }

    fn finish(&mut self, worker: usize, server: &mut impl FnMut(usize, &Value) -> Answer) {
        let begin_ms = self.time_ms;
        while let Final::Invoke(invocation, after_ms) =
            self.workload.next_final(worker, self.time_ms - begin_ms)
        {
            self.time_ms += after_ms + 1;
            self.operate(worker, &invocation, true, server);
        }
    }

    fn operate(
        &mut self,
        worker: usize,
        invocation: &Invocation,
        is_final: bool,
        server: &mut impl FnMut(usize, &Value) -> Answer,
    ) {
        let mut op = Op {
            index: 0,
            time_ns: self.time_ms * 1_000_000,
            kind: Kind::Invoke,
            process: Process::Client(self.processes[worker]),
            f: invocation.f.clone(),
            value: invocation.value.clone(),
            error: None,
            exception: None,
            is_final,
            seek_to_beginning: invocation.seek_to_beginning,
        };
        self.ops.push(op.clone());
        match self.carry_out(worker, invocation, server) {
            Ok(value) => (op.kind, op.value) = (Kind::Ok, value),
            Err((kind, exception)) => (op.kind, op.exception) = (kind, exception.map(Into::into)),
        }
        self.workload.observe(worker, &op);
        if op.kind == Kind::Info {
            self.processes[worker] += self.options.concurrency as u64;
            if !self.workload.clients().reusable {
                self.workload.reconnect(worker);
            }
        }
        self.ops.push(op);
    }

    /// Performs one operation. Returns its result, or else its completion type and any exception.
    fn carry_out(
        &mut self,
        worker: usize,
        invocation: &Invocation,
        server: &mut impl FnMut(usize, &Value) -> Answer,
    ) -> Result<Value, (Kind, Option<String>)> {
        let on_error = if self.workload.clients().maps_errors { Kind::Fail } else { Kind::Info };
        let on_timeout = if self.workload.operation(&invocation.f).is_some_and(|kind| kind.is_read) {
            Kind::Fail
        } else {
            Kind::Info
        };
        let mut step = self.workload.begin(worker, invocation);
        loop {
            let request = match step {
                Step::Request(request) => request,
                Step::Ok(value) => return Ok(value),
                Step::Fail(_) => return Err((Kind::Fail, None)),
                Step::Info(_) | Step::Crash => return Err((Kind::Info, None)),
            };
            let answer = server(self.options.node_of(worker), &Value::from_json(&request).unwrap());
            self.requests.push(request);
            let reply = match answer {
                Answer::Reply(body) => format!(r#"{},"in_reply_to":1}}"#, body.strip_suffix('}').unwrap()),
                Answer::Error => return Err((on_error, None)),
                Answer::Silence => return Err((on_timeout, None)),
            };
            let next = self.workload.reply(worker, invocation, Value::from_json(&reply).unwrap());
            step = next.map_err(|malformed| (Kind::Info, Some(malformed.to_string())))?;
        }
    }
}
