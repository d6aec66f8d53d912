//! The state that the threads of a process share: clocks, randomness, standard streams, files, sockets and the scheduler. This is all
//! that a program can reach. The import functions translate between it and a guest's memory.

use std::collections::{BTreeSet, VecDeque};
use std::future::poll_fn;
use std::io::Read;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::Poll;

use glomers_runtime::node::disk::{Contents, DiskLimits};
use glomers_runtime::sandbox::Limits;
use glomers_runtime::sandbox::for_tools::Deadline;
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use wasmtime::{Result, UpdateDeadline};

use super::descriptors::{Descriptors, Stream, Target};
use super::exit::{Stop, size};
use super::files::{DiskRequest, FileError, FileSystem};
use super::goroutines::Goroutines;
use super::scheduler::{BUSY_SLEEP_NS, Preemption, Scheduler, ThreadId, Wait};
use super::sockets::{Hosts, SharedStack, SocketId, Stack};
use super::wasi::stubs::StubErrors;

/// The time that reading a clock takes. Two readings therefore differ, as they do on a real machine.
const READING_NS: u64 = 20;

/// The shortest sleep, which is Linux's default timer slack.
const MIN_SLEEP_NS: u64 = 50_000;

/// The most bytes that a process may write to one stream without blocking.
const MAX_OUTPUT: usize = 128 << 20;

/// The most bytes of input that a process may leave unread.
const MAX_INPUT: usize = 128 << 20;

/// The capacity of a pipe on Linux, and so the most that one read of standard input returns.
pub const PIPE_BYTES: usize = 64 << 10;

/// Each this many bytes of waiting input, a few thousand messages, extend the CPU limit by its own length, up to a factor.
const BACKLOG_BYTES: usize = 256 << 10;
const MAX_BACKLOG_FACTOR: usize = 20;

/// How long that extension lasts. A program may read its backlog in one run, and handle it in a later one.
const BACKLOG_NS: u64 = 100_000_000;

/// The most yields of a program's only thread while its input waits.
const MAX_YIELDS_WITH_INPUT: u32 = 10_000;

/// How many polls a call counts as if its only purpose is to poll.
pub(super) const IDLE_CALL: u32 = 16;

/// How a process is started.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The command line, beginning with the program's name.
    pub arguments: Vec<String>,
    /// Environment variables, which add to or replace the defaults.
    pub environment: Vec<(String, String)>,
    /// The limits on memory, and on the CPU time of one [`Process::run`](super::Process::run).
    pub limits: Limits,
    /// The limit on the size of all files.
    pub disk: DiskLimits,
    /// How threads are delayed.
    pub preemption: Preemption,
}

/// The readings of a process's clocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Time {
    /// Nanoseconds from an arbitrary origin. They never decrease.
    pub monotonic_ns: u64,
    /// Nanoseconds since 1970-01-01 UTC.
    pub wall_ns: u64,
}

impl Time {
    /// A first reading for the monotonic clock. Programs subtract timeouts from it, so it should not be zero.
    pub const UPTIME_NS: u64 = 86_400 * 1_000_000_000;
}

/// What a process has produced.
#[derive(Debug, Default)]
pub struct Output {
    /// Bytes written to standard output.
    pub stdout: Vec<u8>,
    /// Bytes written to standard error.
    pub stderr: Vec<u8>,
    /// Requests to the disk, in order.
    pub disk: Vec<DiskRequest>,
}

pub(super) struct Kernel {
    pub arguments: Vec<String>,
    /// Each variable as `NAME=VALUE`.
    pub environment: Vec<String>,
    pub limits: Limits,
    pub pid: u32,
    pub scheduler: Scheduler,
    pub goroutines: Goroutines,
    pub files: FileSystem,
    /// The syncs that were started without blocking, and have not finished.
    pub unfinished_syncs: BTreeSet<u64>,
    pub descriptors: Descriptors,
    /// The machine's network stack. If the driver provides none, the first socket call creates one without peers.
    pub sockets: Option<SharedStack>,
    /// The first thing that the program was refused and that may work natively, as a clause after "it".
    pub limitation: Option<String>,
    pub stub_errors: StubErrors,
    pub input: VecDeque<u8>,
    pub is_input_closed: bool,
    pub output: Output,
    /// The streams that the current run has written to, in order, each with the number of bytes.
    pub output_order: Vec<(Stream, usize)>,
    /// Threads that were spawned but have not started, each with its argument.
    pub spawned: Vec<(ThreadId, i32)>,
    /// Whether the disk was empty at the start.
    is_first_start: bool,
    /// A file that the current run failed to open, and that may exist on the real machine.
    pub missing_file: Option<String>,
    /// How often the only thread has yielded since standard input was last empty.
    yields_with_input: u32,
    /// The most input that waited recently, and until when it counts.
    backlog: (usize, u64),
    /// The driver's time.
    time: Time,
    /// The last reading of the monotonic clock, which may be slightly ahead of the driver's time.
    reading_ns: u64,
    random: ChaCha8Rng,
    pub deadline: Deadline,
}

impl Kernel {
    pub fn new(
        options: &Options,
        defaults: &[(&str, &str)],
        seed: u64,
        disk: &Contents,
        deadline: Deadline,
    ) -> Kernel {
        let given = options.environment.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let common = [("HOME", "/home"), ("PWD", "/"), ("TMPDIR", "/tmp")];
        let variables: std::collections::BTreeMap<_, _> =
            common.into_iter().chain(defaults.iter().copied()).chain(given).collect();
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        Kernel {
            goroutines: Goroutines::default(),
            unfinished_syncs: BTreeSet::new(),
            arguments: options.arguments.clone(),
            environment: variables.iter().map(|(name, value)| format!("{name}={value}")).collect(),
            limits: options.limits,
            // Programs build unique IDs from it, so nodes should not share one. Linux's largest is 2^22.
            pid: 2 + random.next_u32() % ((1 << 22) - 2),
            scheduler: Scheduler::new(random.next_u64(), options.preemption),
            files: FileSystem::recover(disk, options.disk.bytes),
            descriptors: Descriptors::default(),
            sockets: None,
            limitation: None,
            stub_errors: StubErrors::default(),
            input: VecDeque::new(),
            is_input_closed: false,
            output: Output::default(),
            output_order: Vec::new(),
            spawned: Vec::new(),
            is_first_start: disk.entries().next().is_none(),
            missing_file: None,
            yields_with_input: 0,
            backlog: (0, 0),
            time: Time::default(),
            reading_ns: 0,
            random,
            deadline,
        }
    }

    /// Begins a run of the process at this time.
    pub fn advance(&mut self, time: Time) {
        self.time = time;
        self.missing_file = None;
        self.output_order.clear();
        self.reading_ns = self.reading_ns.max(time.monotonic_ns);
        self.files.now_ns = self.now().wall_ns;
        if self.input.len() > self.backlog.0 || time.monotonic_ns > self.backlog.1 {
            self.backlog = (self.input.len(), time.monotonic_ns.saturating_add(BACKLOG_NS));
        }
        let factor = (1 + self.backlog.0 / BACKLOG_BYTES).min(MAX_BACKLOG_FACTOR);
        self.deadline.restart(self.limits.event_timeout.saturating_mul(factor as u32));
        self.scheduler.advance(time.monotonic_ns);
        self.advance_sockets();
    }

    /// The driver's time for the current run, on the monotonic clock.
    pub fn run_ns(&self) -> u64 {
        self.time.monotonic_ns
    }

    /// Gives the process its machine's network stack.
    pub fn attach(&mut self, stack: SharedStack) {
        // The process ID comes from the seed. Another draw would change the program's random numbers.
        stack.lock().configure(self.pid.into());
        self.sockets = Some(stack);
    }

    /// Runs the timers of the sockets, and carries the segments that the process sends to itself.
    pub fn advance_sockets(&mut self) {
        if self.sockets.as_ref().is_some_and(|stack| stack.lock().advance(self.time.monotonic_ns)) {
            self.scheduler.input_arrived();
        }
    }

    pub fn stack(&mut self) -> MutexGuard<'_, Stack> {
        self.sockets.get_or_insert_with(|| SharedStack::new(Arc::default(), Hosts::node_address(0))).lock()
    }

    pub fn is_socket_ready(&self, id: SocketId, is_read: bool) -> bool {
        self.sockets.as_ref().is_none_or(|stack| stack.lock().is_ready(id, is_read))
    }

    pub fn note_limitation(&mut self, clause: String) {
        self.limitation.get_or_insert(clause);
    }

    /// Records that the program has ended, which a node never should. After a restart, a stub that did no harm before is not the cause.
    pub fn note_exit(&mut self) {
        if let Some(clause) = self.stub_errors.explain_failure(self.run_ns()).filter(|_| self.is_first_start)
        {
            self.note_limitation(clause.to_owned());
        }
    }

    /// The time, without the cost of a reading.
    pub fn now(&self) -> Time {
        let ahead_ns = self.reading_ns - self.time.monotonic_ns.min(self.reading_ns);
        Time { monotonic_ns: self.reading_ns, wall_ns: self.time.wall_ns + ahead_ns }
    }

    pub fn read_clock(&mut self) -> Time {
        self.reading_ns += READING_NS;
        self.files.now_ns = self.now().wall_ns;
        self.now()
    }

    /// The end of a sleep that starts now.
    pub fn after(&self, duration_ns: u64) -> u64 {
        self.reading_ns.saturating_add(duration_ns.max(MIN_SLEEP_NS))
    }

    pub fn fill_random(&mut self, bytes: &mut [u8]) {
        self.random.fill_bytes(bytes);
    }

    /// Whether a read from standard input would return at once.
    pub fn is_input_ready(&self) -> bool {
        !self.input.is_empty() || self.is_input_closed
    }

    /// How many bytes the next read of standard input may return.
    pub fn readable_input(&self) -> usize {
        self.input.len().min(PIPE_BYTES)
    }

    /// Moves waiting input to `buffer`, and returns the number of bytes.
    pub fn read_input(&mut self, buffer: &mut [u8]) -> usize {
        self.input.make_contiguous();
        let length = buffer.len().min(self.readable_input());
        self.input.read(&mut buffer[..length]).unwrap_or_default()
    }

    pub fn add_input(&mut self, bytes: &[u8]) -> Result<(), Stop> {
        if self.input.len() > MAX_INPUT {
            return Err(Stop::Unsupported(format!("left more than {} of input unread", size(MAX_INPUT))));
        }
        if self.input.is_empty() {
            self.yields_with_input = 0;
        }
        self.input.extend(bytes);
        self.scheduler.input_arrived();
        Ok(())
    }

    /// Starts the sync of a file or directory without blocking, and returns its number.
    pub fn start_sync(&mut self, target: &Target) -> Result<u64, FileError> {
        let call = self.files.sync(target)?;
        self.unfinished_syncs.insert(call);
        Ok(call)
    }

    /// Records a failed open. After a restart, a missing file is the result of a crash and so the program's own problem.
    pub fn note_missing_file(&mut self, path: &str) {
        self.missing_file = self.is_first_start.then(|| path.to_owned());
    }

    /// Counts a yield. Fails if the program spins on yields and never reads its input, as Go's stock runtime does while it waits
    /// for a signal.
    pub fn check_starvation(&mut self) -> Result<(), Stop> {
        self.yields_with_input += u32::from(!self.input.is_empty() && self.scheduler.count() == 1);
        if self.yields_with_input < MAX_YIELDS_WITH_INPUT {
            return Ok(());
        }
        let reason =
            "spins without reading its input, as Go's stock runtime for WebAssembly does after signal.Notify";
        Err(Stop::Unsupported(reason.to_owned()))
    }

    pub fn write(&mut self, stream: Stream, bytes: &[u8]) -> Result<(), Stop> {
        if let Some(clause) = self.stub_errors.explain_output(self.run_ns(), bytes) {
            self.note_limitation(clause.to_owned());
        }
        let written = match stream {
            Stream::Stdout => &mut self.output.stdout,
            Stream::Stderr => &mut self.output.stderr,
        };
        if written.len() + bytes.len() > MAX_OUTPUT {
            let limit = size(MAX_OUTPUT);
            return Err(Stop::Unsupported(format!("wrote more than {limit} of output without blocking")));
        }
        written.extend_from_slice(bytes);
        match self.output_order.last_mut() {
            Some((last, length)) if *last == stream => *length += bytes.len(),
            _ => self.output_order.push((stream, bytes.len())),
        }
        Ok(())
    }

    /// Enforces the CPU limit. The engine calls this at each tick.
    pub fn check_deadline(&mut self) -> Result<UpdateDeadline> {
        let update = self.deadline.check()?;
        if !self.deadline.has_expired {
            return Ok(update);
        }
        let limit = self.limits.event_timeout;
        Err(Stop::Unsupported(format!(
            "computed for {limit:?} without blocking (--event-timeout). This is an infinite loop, or a \
             busy loop that relies on preemption; the simulator switches threads only at locks, channels, \
             atomics and system calls"
        ))
        .into())
    }
}

/// A thread's access to the kernel. Only one thread runs at a time, so the lock is never contended.
#[derive(Clone)]
pub(super) struct Thread {
    pub id: ThreadId,
    kernel: Arc<Mutex<Kernel>>,
}

impl Thread {
    /// The main thread of a new process.
    pub fn main(mut kernel: Kernel) -> Thread {
        Thread { id: kernel.scheduler.add(), kernel: Arc::new(Mutex::new(kernel)) }
    }

    /// Another thread of the same process.
    pub fn sibling(&self, id: ThreadId) -> Thread {
        Thread { id, kernel: Arc::clone(&self.kernel) }
    }

    pub fn kernel(&self) -> MutexGuard<'_, Kernel> {
        self.kernel.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Lets the scheduler choose a thread, which may be this one.
    pub async fn yield_now(&self) {
        let mut has_yielded = false;
        poll_fn(|_| if std::mem::replace(&mut has_yielded, true) { Poll::Ready(()) } else { Poll::Pending })
            .await;
    }

    /// Suspends the thread until the wait is over.
    pub async fn block(&self, wait: Wait) {
        self.kernel().scheduler.block(self.id, wait);
        self.yield_now().await;
    }

    /// Counts calls that may be part of a busy loop. After many of them the thread sleeps, so that virtual time can pass.
    pub async fn count_polls(&self, count: u32) {
        let until_ns = {
            let mut kernel = self.kernel();
            if !kernel.scheduler.count_polls(self.id, count) {
                return;
            }
            kernel.after(BUSY_SLEEP_NS)
        };
        self.block(Wait { input: true, activity: true, is_forced: true, ..Wait::until(until_ns) }).await;
    }

    /// Suspends the thread until standard input has data or has ended.
    pub async fn wait_for_input(&self) {
        while !self.kernel().is_input_ready() {
            self.block(Wait { input: true, ..Wait::default() }).await;
        }
    }

    /// Suspends the thread until the earlier changes to a file or directory are durable.
    pub async fn sync(&self, target: &Target) -> Result<(), FileError> {
        let call = self.kernel().files.sync(target)?;
        self.block(Wait { sync: Some(call), ..Wait::default() }).await;
        Ok(())
    }
}
