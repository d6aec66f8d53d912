//! A cluster of ordinary stdio programs in virtual time. Each node is a [`Process`] whose standard input and output carry the
//! messages, and whose files are on the node's simulated disk.

mod clock;
mod pipe;
mod streams;

use rand::{Rng, RngExt};
use smol_str::SmolStr;

use self::clock::Clock;
use self::pipe::Pipe;
use self::streams::Streams;
use super::Test;
use super::cluster::{Cluster, Delivery, Output, Written};
use super::disks::SimulatedDisk;
use super::log::Log;
use super::nemesis::Skew;
use super::random::Seed;
use super::stdio::line_of;
use crate::guest::TrapCause;
use crate::node::disk::Disk;
use crate::program::{self, DiskCommand, Executable, Options, Preemption, Process, ProcessModel};

/// How threads are delayed on an idle machine: rarely, and too briefly to change a latency figure.
const IDLE_MACHINE: Preemption = Preemption { one_in: 16, max_delay_ns: 200_000 };

/// With `--scheduling-jitter`, one in this many locks is delayed by up to the jitter.
const BUSY_ONE_IN: u32 = 4;

/// The bound on the error of a wall clock that is not skewed.
const MAX_CLOCK_OFFSET_NS: u64 = 1_000;

/// A program to simulate.
#[derive(Clone)]
pub struct SimulatedProgram {
    /// The compiled program.
    pub executable: Executable,
    /// Its arguments, environment and limits.
    pub options: Options,
    /// The sentence that tells the user how to test the program if the simulator cannot run it.
    pub fallback: String,
}

/// Programs as nodes.
pub struct ProgramCluster<'p> {
    program: &'p SimulatedProgram,
    options: Options,
    seed: Seed,
    nodes: Vec<Slot>,
    /// The nodes that have run since the last drain, in order.
    busy: Vec<usize>,
    has_synced: bool,
    has_read_back: bool,
    /// How often a node has run.
    events: u64,
}

struct Slot {
    name: SmolStr,
    process: Option<Process>,
    starts: u64,
    /// The time of its last run.
    now_ns: u64,
    clock: Clock,
    disk: SimulatedDisk,
    input: Pipe,
    output: program::Output,
    streams: Streams,
    trap_cause: Option<TrapCause>,
}

impl<'p> ProgramCluster<'p> {
    /// The nodes of a test, none of them started.
    pub fn new(program: &'p SimulatedProgram, test: &Test) -> Self {
        let preemption = match test.scheduling_jitter_ns {
            0 => IDLE_MACHINE,
            max_delay_ns => Preemption { one_in: BUSY_ONE_IN, max_delay_ns },
        };
        // An operation takes about a message and a reply for each node.
        let operations = test.rate * test.time_limit_ns as f64 / 1e9;
        program.executable.prepare_for((2.0 * operations * test.options.nodes.len() as f64) as u64);
        let model = program.executable.model();
        let slot = |(index, name): (u64, &String)| Slot {
            name: name.into(),
            process: None,
            starts: 0,
            now_ns: 0,
            clock: Clock::new(test.seed.stream("clock offset", index).random_range(0..MAX_CLOCK_OFFSET_NS)),
            disk: match model {
                ProcessModel::V1 => SimulatedDisk::new(program.options.disk),
                _ => SimulatedDisk::with_ordered_keys(program.options.disk),
            },
            input: Pipe::new(model, test, index),
            output: program::Output::default(),
            streams: Streams::default(),
            trap_cause: None,
        };
        let nodes = (0..).zip(&test.options.nodes).map(slot).collect();
        let mut options = Options { preemption, ..program.options.clone() };
        options.environment.extend_from_slice(&test.variation.environment);
        ProgramCluster {
            program,
            options,
            seed: test.seed,
            nodes,
            busy: Vec::new(),
            has_synced: false,
            has_read_back: false,
            events: 0,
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
        let commands = process.run_for_disk(clock.read(now_ns), output);
        self.has_read_back |= disk.is_used() && process.has_read_back();
        streams.read_stderr(&output.stderr, process.exit().is_some(), name, now_ns);
        output.stderr.clear();
        for command in commands {
            if let DiskCommand::Write(changes) | DiskCommand::Repair(changes) = &command {
                changes.iter().for_each(|change| disk.contents().apply(change));
            }
            self.has_synced |= matches!(command, DiskCommand::Sync(..));
            match command {
                DiskCommand::Write(changes) => disk.write(changes, true),
                DiskCommand::Repair(changes) => disk.write_through(changes),
                DiskCommand::Sync(call, scope) => disk.sync_keys(call, |key| scope.covers(key)),
                DiskCommand::Writeback(call) => _ = disk.sync(call),
            }
        }
        self.busy.push(node);
    }
}

/// Whether a program keeps state in files: it syncs them, or it reads them when it starts again. A log needs neither.
pub fn keeps_state(program: &SimulatedProgram, test: &Test) -> bool {
    let run = |cluster: &mut ProgramCluster<'_>| {
        if let Ok(mut workload) = test.workload.begin(&test.options) {
            super::run(test, &mut *workload, cluster, &mut |_| {});
        }
    };
    let mut cluster = ProgramCluster::new(program, test);
    run(&mut cluster);
    if !cluster.has_synced && cluster.nodes.iter().any(|slot| slot.disk.is_used()) {
        let first = std::mem::replace(&mut cluster, ProgramCluster::new(program, test));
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
        slot.trap_cause = None;
        slot.streams.restart();
        slot.process =
            Some(Process::new(&self.program.executable, &self.options, seed, slot.disk.contents()));
        self.run(node, now_ns, |_| {});
    }

    fn kill(&mut self, node: usize) {
        let slot = &mut self.nodes[node];
        slot.process = None;
        slot.output.stdout.clear();
        slot.streams.read_stderr(&[], true, &slot.name, slot.now_ns);
    }

    fn pause(&mut self, _node: usize, _paused: bool) {}

    fn skew(&mut self, node: usize, skew: Option<Skew>, now_ns: u64) {
        self.nodes[node].clock.set_skew(skew, now_ns);
    }

    /// Programs cannot hand over their state. The command line refuses this fault for them.
    fn swap(&mut self, _node: usize, _again: bool, _now_ns: u64) {}

    fn deliver(&mut self, node: usize, now_ns: u64, Delivery { id, src, dest, body }: Delivery<'_>) {
        let (line, slot) = (line_of(id, src, dest, body), &mut self.nodes[node]);
        if slot.input.is_left_unread(now_ns) {
            slot.process.iter_mut().for_each(|process| process.write_input(&line));
            return;
        }
        for part in line.chunks(slot.input.part_bytes(now_ns, line.len())) {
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
                let (death, cause) = slot.streams.death(exit, self.program);
                (slot.process, slot.trap_cause) = (None, cause);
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

    fn trap_cause(&self, node: usize) -> Option<TrapCause> {
        self.nodes[node].trap_cause
    }

    fn written(&mut self, node: usize) -> Written {
        self.nodes[node].streams.written()
    }

    /// The run is over when this is called, so the output is only captured, and an exit is not a crash.
    fn end_input(&mut self, node: usize) {
        self.run(node, self.nodes[node].now_ns, Process::close_input);
        let slot = &mut self.nodes[node];
        slot.streams.read_stdout(&slot.output.stdout, true, &mut |_| {});
        self.kill(node);
    }

    fn stop(&mut self) -> Vec<Log> {
        self.program.executable.count_events(std::mem::take(&mut self.events));
        (0..self.nodes.len()).for_each(|node| self.kill(node));
        self.nodes.iter_mut().map(|slot| Log::Lines(std::mem::take(&mut slot.streams.log))).collect()
    }
}
