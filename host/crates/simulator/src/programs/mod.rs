//! A cluster of ordinary stdio programs in virtual time. Each node is a [`Process`] whose standard input and
//! output carry the messages, and whose files are on the node's simulated disk. If the program is a
//! [`Server`], a client program carries the messages instead.

mod client;
pub(crate) mod clock;
mod machines;
mod pipe;
mod placeholders;
mod ports;
mod server;
mod streams;

use std::sync::Arc;
use std::time::Duration;

use rand::{Rng, RngExt};
use smol_str::SmolStr;

use self::client::Client;
use self::clock::Clock;
use self::pipe::Pipe;
pub use self::placeholders::Placeholders;
pub use self::server::{FirstNode, Server};
pub use crate::machines::Startup;
use glomers_programs::{
    self as program, DiskRequest, Executable, Hosts, Options, Preemption, Process, SharedStack, Stop,
};
use glomers_protocol::interface::Origin;
use glomers_runtime::node::disk::Disk;
use glomers_runtime::sandbox::upgrade::thread_time;
use glomers_traffic::segment::client_of;

use self::streams::Streams;
use super::Test;
use super::cluster::{Cluster, Delivery, Output, Written};
use super::disks::SimulatedDisk;
use super::log::Log;
use super::machines::Machines;
use super::nemesis::Skew;
use super::random::Seed;
use super::stdio::line_of;

/// How threads are delayed on an idle machine: rarely, and too briefly to change a latency figure.
const IDLE_MACHINE: Preemption = Preemption { one_in: 16, max_delay_ns: 200_000 };

/// With `--scheduling-jitter`, one in this many lock acquisitions is delayed by up to the jitter.
const BUSY_ONE_IN: u32 = 4;

/// The bound on the error of a wall clock that is not skewed.
const MAX_CLOCK_OFFSET_NS: u64 = 1_000;

/// The exit status of a Go program that has panicked.
const GO_PANIC_STATUS: u32 = 2;

/// A program to simulate.
#[derive(Clone)]
pub struct SimulatedProgram {
    /// The compiled program.
    pub executable: Executable,
    /// The program's arguments, environment and limits.
    pub options: Options,
    /// The sentence that tells the user how to test the program if the simulator cannot run it.
    pub fallback: String,
}

/// A [`Cluster`] whose nodes are simulated programs.
pub struct ProgramCluster<'p> {
    program: &'p SimulatedProgram,
    server: Option<&'p Server>,
    options: Options,
    /// The mean latency between nodes.
    latency_ms: u64,
    seed: Seed,
    names: Vec<String>,
    has_sockets: bool,
    hosts: Arc<Hosts>,
    /// The nodes whose stacks or client programs may have changed since the last flush.
    touched: Vec<usize>,
    nodes: Vec<Slot>,
    /// The nodes that have run since the last drain, in order.
    busy: Vec<usize>,
    has_synced: bool,
    has_read_back: bool,
    /// The total number of events that the nodes have handled.
    events: u64,
    /// The thread's CPU time when the cluster was created.
    began: Duration,
}

struct Slot {
    name: SmolStr,
    process: Option<Process>,
    starts: u64,
    /// The time at which the node last ran.
    now_ns: u64,
    clock: Clock,
    disk: SimulatedDisk,
    input: Pipe,
    output: program::Output,
    streams: Streams,
    /// Whether the node's last process exited without a panic.
    has_given_up: bool,
    /// The node's network stack. It is created at the first start, if the program uses sockets.
    stack: Option<SharedStack>,
    client: Option<Client>,
    /// The next scheduled wake-up for the node's network stacks or client program.
    wake_ns: Option<u64>,
    /// The first limitation of the simulator that an earlier process of this node hit.
    limitation: Option<String>,
}

impl<'p> ProgramCluster<'p> {
    /// Creates the cluster for a test, without starting any node. If `server` is given, `program` is a network
    /// server, and a client program speaks Maelstrom's protocol for it.
    pub fn new(program: &'p SimulatedProgram, server: Option<&'p Server>, test: &Test) -> Self {
        let preemption = match test.scheduling_jitter_ns {
            0 => IDLE_MACHINE,
            max_delay_ns => Preemption { one_in: BUSY_ONE_IN, max_delay_ns },
        };
        let (names, has_sockets) = (&test.options.nodes, program.executable.has_sockets());
        let slot = |(index, name): (u64, &String)| Slot {
            name: name.into(),
            process: None,
            starts: 0,
            now_ns: 0,
            clock: Clock::new(test.seed.stream("clock offset", index).random_range(0..MAX_CLOCK_OFFSET_NS)),
            disk: SimulatedDisk::with_ordered_keys(program.options.disk),
            input: Pipe::new(test, index),
            output: program::Output::default(),
            streams: Streams::default(),
            has_given_up: false,
            stack: None,
            client: None,
            wake_ns: None,
            limitation: None,
        };
        let nodes = (0..).zip(&test.options.nodes).map(slot).collect();
        let mut options = Options { preemption, ..program.options.clone() };
        options.environment.extend_from_slice(&test.variation.environment);
        ProgramCluster {
            program,
            server,
            options,
            latency_ms: test.options.latency_ms,
            seed: test.seed,
            names: if server.is_some() { names.clone() } else { Vec::new() },
            has_sockets,
            hosts: Arc::new(if has_sockets { Hosts::new(names, server.is_some()) } else { Hosts::default() }),
            touched: Vec::new(),
            nodes,
            busy: Vec::new(),
            has_synced: false,
            has_read_back: false,
            events: 0,
            began: thread_time(),
        }
    }

    /// Whether a node has synced a file, which shows that it means to survive a crash.
    pub fn has_synced(&self) -> bool {
        self.has_synced
    }

    /// Applies an event to a live node and runs it until it blocks.
    fn run(&mut self, node: usize, now_ns: u64, event: impl FnOnce(&mut Process)) {
        let Slot {
            name, process: Some(process), clock, disk, input, output, streams, now_ns: ran_ns, ..
        } = &mut self.nodes[node]
        else {
            return;
        };
        (*ran_ns, disk.now_ns) = (now_ns, now_ns);
        self.events += 1;
        event(process);
        input.wake_up_ns = None;
        process.run(clock.read(now_ns), output);
        self.has_read_back |= disk.is_used() && process.has_read_back();
        if self.server.is_some() {
            streams.read_both(process, output, name, now_ns);
            output.stdout.clear();
        } else {
            streams.read_stderr(&output.stderr, process.exit().is_some(), name, now_ns);
        }
        output.stderr.clear();
        for request in output.disk.drain(..) {
            if let DiskRequest::Write(changes) | DiskRequest::Repair(changes) = &request {
                changes.iter().for_each(|change| disk.contents().apply(change));
            }
            self.has_synced |= matches!(request, DiskRequest::Sync(..));
            match request {
                DiskRequest::Write(changes) => disk.write(changes, true),
                DiskRequest::Repair(changes) => disk.write_through(changes),
                DiskRequest::Sync(call, scope) => disk.sync_keys(call, |key| scope.covers(key)),
                DiskRequest::Writeback(call) => _ = disk.sync(call),
            }
        }
        self.busy.push(node);
        self.touch(node);
    }

    /// Creates a node's next process. The first call also creates its network stack and client program, if it
    /// needs them.
    fn create_process(&mut self, node: usize, seed: u64) -> Process {
        let (slot, executable) = (&mut self.nodes[node], &self.program.executable);
        let placeholders = Placeholders { nodes: &self.names, node };
        let expanded = self.server.map(|server| server.options_of(placeholders, &self.options));
        let mut process =
            Process::new(executable, expanded.as_ref().unwrap_or(&self.options), seed, slot.disk.contents());
        if self.has_sockets {
            let stack = slot
                .stack
                .get_or_insert_with(|| SharedStack::new(Arc::clone(&self.hosts), Hosts::node_address(node)));
            process.attach(stack.clone());
        }
        if let Some(server) = self.server {
            process.close_input();
            server
                .files_of(node)
                .for_each(|(path, bytes)| process.provide_file(path, &placeholders.expand_file(bytes)));
            slot.client.get_or_insert_with(|| {
                let stack = SharedStack::new(Arc::clone(&self.hosts), Hosts::client_address(node));
                let seed = self.seed.stream("client program", node as u64).next_u64();
                let options = server.client_options(placeholders, self.latency_ms);
                Client::new(client_of(&slot.name).into(), &server.client, &options, seed, stack)
            });
        }
        process
    }

    /// Divides the run's CPU time between the program and its client, in proportion to their events.
    fn record_cpu_time(&self) {
        let time = thread_time().saturating_sub(self.began);
        let client_events: u64 =
            self.nodes.iter().flat_map(|slot| &slot.client).map(|client| client.events).sum();
        let client = self.server.map(|server| (&server.client, client_events));
        for (program, events) in client.into_iter().chain([(self.program, self.events)]) {
            if let Some(upgrade) = program.executable.pending_upgrade() {
                upgrade.record(time.mul_f64(events as f64 / (self.events + client_events).max(1) as f64));
            }
        }
    }

    fn drop_process(&mut self, node: usize) {
        let slot = &mut self.nodes[node];
        let limitation = slot.process.take().and_then(|process| process.limitation());
        slot.limitation = slot.limitation.take().or(limitation);
        slot.output.stdout.clear();
        slot.streams.read_stderr(&[], true, &slot.name, slot.now_ns);
    }
}

/// Runs the test to detect whether a program keeps state in files, that is, syncs them or reads them after a
/// restart. Merely writing a log file does not count.
/// `new` creates a cluster for each run.
pub fn cluster_keeps_state<'p>(new: impl Fn() -> ProgramCluster<'p>, test: &Test) -> bool {
    let run = |cluster: &mut ProgramCluster<'_>| {
        if let Ok(mut workload) = test.workload.begin(&test.options) {
            super::run(test, &mut *workload, cluster, &mut |_| {});
        }
    };
    let mut cluster = new();
    run(&mut cluster);
    if !cluster.has_synced && cluster.nodes.iter().any(|slot| slot.disk.is_used()) {
        let first = std::mem::replace(&mut cluster, new());
        cluster.nodes.iter_mut().zip(first.nodes).for_each(|(slot, earlier)| slot.disk = earlier.disk);
        run(&mut cluster);
    }
    cluster.has_synced || cluster.has_read_back
}

impl Cluster for ProgramCluster<'_> {
    fn start(&mut self, node: usize, now_ns: u64) {
        let slot = &mut self.nodes[node];
        let seed = self.seed.stream(&format!("node/{node}"), slot.starts).next_u64();
        slot.starts += 1;
        slot.streams.restart();
        self.nodes[node].process = Some(self.create_process(node, seed));
        self.run(node, now_ns, |_| {});
    }

    fn kill(&mut self, node: usize) {
        self.drop_process(node);
        self.nodes[node].stack.iter().for_each(|stack| stack.lock().power_off());
    }

    fn pause(&mut self, _node: usize, _paused: bool) {}

    fn skew(&mut self, node: usize, skew: Option<Skew>, now_ns: u64) {
        self.nodes[node].clock.set_skew(skew, now_ns);
    }

    /// Programs cannot hand over their state. The command line refuses this fault for them.
    fn swap(&mut self, _node: usize, _again: bool, _now_ns: u64) {}

    fn deliver(&mut self, node: usize, now_ns: u64, message: Delivery<'_>) {
        if self.receive_segment(self.nodes[node].stack.as_ref(), message) {
            self.touch(node);
            return self.run(node, now_ns, Process::wake_sockets);
        }
        let Delivery { id, src, dest, body } = message;
        let (line, slot) = (line_of(id, src, dest, body), &mut self.nodes[node]);
        if slot.input.is_left_unread(now_ns) {
            slot.process.iter_mut().for_each(|process| process.write_input(&line));
            return;
        }
        for part in line.chunks(slot.input.part_bytes(now_ns)) {
            self.run(node, now_ns, |process| process.write_input(part));
        }
    }

    fn expect_more(&mut self, node: usize) {
        self.nodes[node].input.has_more = true;
    }

    fn fire(&mut self, node: usize, now_ns: u64) {
        self.run(node, now_ns, |_| {});
    }

    fn next_alarm_ns(&mut self, node: usize) -> Option<u64> {
        let slot = &self.nodes[node];
        let timer_ns =
            slot.process.as_ref()?.next_alarm_ns().and_then(|alarm_ns| slot.clock.time_of(alarm_ns));
        timer_ns.into_iter().chain(slot.input.wake_up_ns).min()
    }

    fn may_have_output(&self) -> bool {
        !self.busy.is_empty()
    }

    fn drain(&mut self, take: &mut dyn FnMut(usize, Output<'_>)) {
        for node in self.busy.drain(..) {
            let slot = &mut self.nodes[node];
            let exit = slot.process.as_ref().and_then(Process::exit);
            slot.streams.read_stdout(&slot.output.stdout, exit.is_some(), &mut |output| take(node, output));
            slot.output.stdout.clear();
            slot.disk.asked.drain(..).for_each(|call| take(node, Output::Sync(call)));
            if let Some(exit) = exit {
                let death = slot.streams.death(exit, self.program);
                slot.has_given_up = death.cause.is_none()
                    && matches!(exit.stop, Stop::Status(status) if status != GO_PANIC_STATUS);
                slot.limitation = slot.limitation.take().or_else(|| slot.process.as_ref()?.limitation());
                slot.process = None;
                take(node, Output::Death(death));
            }
            // Only the server is under test, so its client's death ends the run without a verdict.
            if let (Some(client), Some(server)) = (&mut slot.client, self.server)
                && let Some(death) = client.drain(server, &mut |output| take(node, output))
            {
                take(node, Output::Death(death));
            }
        }
    }

    fn wait(&mut self, until_ns: u64) -> u64 {
        until_ns
    }

    fn synced(&mut self, node: usize, now_ns: u64, call: u64) {
        self.run(node, now_ns, |process| process.synced(call));
    }

    fn disk(&mut self, node: usize) -> Option<&mut SimulatedDisk> {
        Some(&mut self.nodes[node].disk)
    }

    fn machines(&mut self) -> Option<&mut dyn Machines> {
        Some(self)
    }

    fn requested_sleep_ns(&mut self, node: usize, _delay_ns: u64) -> Option<u64> {
        let slot = &self.nodes[node];
        slot.process.as_ref().filter(|_| slot.input.wake_up_ns.is_none())?.goroutine_sleep_ns()
    }

    fn blocked_tasks(&mut self, node: usize) -> Vec<(String, Vec<String>)> {
        let describe = |program::GoroutineStack { count, reason, frames }| match count {
            1 => (format!("1 goroutine waits {reason}"), frames),
            _ => (format!("{count} goroutines wait {reason}"), frames),
        };
        self.nodes[node].process.iter_mut().flat_map(Process::goroutine_stacks).map(describe).collect()
    }

    fn written(&mut self, node: usize) -> Written {
        let slot = &mut self.nodes[node];
        let own = slot.streams.written();
        let Some(client) = &mut slot.client else { return own };
        let Written { pipe, tail } = client.streams.written();
        let of_server = own.tail.iter().map(|line| line.replacen(Origin::Stderr.name(), "server", 1));
        Written { pipe, tail: of_server.chain(tail).collect() }
    }

    /// The run is over when this is called, so the output is only captured, and an exit is not a crash.
    fn end_input(&mut self, node: usize) {
        if self.server.is_some() {
            return;
        }
        self.run(node, self.nodes[node].now_ns, Process::close_input);
        let slot = &mut self.nodes[node];
        slot.streams.read_stdout(&slot.output.stdout, true, &mut |_| {});
        self.kill(node);
    }

    fn stop(&mut self) -> Vec<Log> {
        self.record_cpu_time();
        for node in 0..self.nodes.len() {
            self.kill(node);
            let Slot { name, client, streams, .. } = &mut self.nodes[node];
            if let Some(client) = client.take() {
                client.add_log(name, &mut streams.log);
            }
        }
        self.nodes.iter_mut().map(|slot| Log::Lines(std::mem::take(&mut slot.streams.log))).collect()
    }
}
