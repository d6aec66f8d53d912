//! A cluster of native processes that communicate over pipes in real time, as under Maelstrom (spec §4). A
//! misbehaving process cannot block the test: each pipe has its own thread, queues are bounded, and invalid
//! output is reported as a protocol violation.

mod cluster;
mod descent;
mod files;
mod guard;
mod nats;
mod pipes;
mod process_tree;
mod program;
mod swaps;

use std::collections::VecDeque;
use std::ffi::OsString;
use std::os::unix::process::ExitStatusExt;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};
use std::time::{Duration, Instant};
use std::{io, thread};

use glomers_runtime::sandbox::{TrapCause, shortage};
use glomers_simulator::cluster::{Cluster, Death, Delivery, Output, SwapIncident, Written};
use glomers_simulator::nemesis::Skew;
use glomers_simulator::stdio::{line_of, read_line};
use glomers_simulator::{log, offence};
use glomers_stdio::SwapReport;
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use self::pipes::Log;
use self::process_tree::ProcessTree;
use self::swaps::Swaps;

pub use self::cluster::{cluster, swapping_cluster};
pub use self::process_tree::{end_on_signals, is_ending, is_ignored};
pub use self::program::{CannotRun, Engine, Program, in_path};

/// The maximum number of lines queued for one process's stdin. Further lines are dropped.
const MAX_UNREAD: usize = 1 << 14;

/// The capacity of the event queue that all processes share. A full queue blocks their stdout readers.
const MAX_QUEUED_EVENTS: usize = 1 << 12;

/// The maximum number of queued events that `wait` takes in one batch, so that a flood cannot delay timers.
const BATCH: usize = 256;

/// The limit on one process's output rate. It is far above the needs of any workload.
const MAX_LINES_PER_SECOND: usize = 50_000;

/// How long to wait for a process to exit, or to flush its buffered output.
const EXIT_TIMEOUT: Duration = Duration::from_millis(500);

/// The environment variable that names the run's data directory. The directory survives node restarts and is
/// removed after the run.
pub const DATA: &str = "GLOMERS_DATA";

/// The environment variable that names the directory in which the test was started. Nodes run in another one.
pub const START_DIRECTORY: &str = "GLOMERS_START_DIR";

static STARTS_HERE: AtomicBool = AtomicBool::new(false);

/// Makes all nodes start in the working directory, instead of the temporary one.
pub fn start_nodes_here() {
    STARTS_HERE.store(true, Relaxed);
}

/// A [`Cluster`] whose nodes are child processes.
pub struct Processes {
    program: Program,
    names: Vec<String>,
    nodes: Vec<Slot>,
    began: Instant,
    events: Receiver<NodeEvent>,
    sender: SyncSender<NodeEvent>,
    /// Events that were received but not yet passed to the event loop.
    pending: VecDeque<NodeEvent>,
    /// The directory for data that must survive node restarts. See [`DATA`].
    data: Option<TempDir>,
    /// Counts this cluster as running, until `stop` drops the registration.
    registration: Option<process_tree::Registration>,
    /// Present if the nodes can swap their plugins.
    swaps: Option<Swaps>,
}

struct Slot {
    /// Command-line arguments specific to this node.
    arguments: Vec<OsString>,
    child: Option<(Child, ProcessTree)>,
    /// The queue of lines for the node's stdin.
    input: Option<SyncSender<Vec<u8>>>,
    /// Increases at every start and kill, so that late output of an earlier process can be ignored.
    incarnation: u64,
    log: Arc<Log>,
    /// The thread that reads the node's stderr until EOF.
    stderr_reader: Option<thread::JoinHandle<()>>,
    lines: u64,
    flood: Flood,
}

/// Counts the lines that a node has written in the current second.
struct Flood {
    second: u64,
    lines: usize,
}

struct NodeEvent {
    node: usize,
    /// The incarnation of the node that caused the event. An event with `None` is never discarded as stale.
    incarnation: Option<u64>,
    kind: EventKind,
}

enum EventKind {
    Line(Vec<u8>),
    /// The node's stdout has reached EOF.
    End,
    /// The node's process could not be started.
    StartFailed(io::Error),
    /// The node's swap could not be requested.
    SwapFailed(io::Error),
    /// The node's stdin queue is full, because the node is not reading.
    Deaf,
    /// Cluster setup failed with this error, so no node can start.
    SetupFailed(String),
}

impl Processes {
    /// Creates a cluster with the given node names, without starting any node.
    pub fn new(program: Program, names: Vec<String>) -> Processes {
        files::allow(names.len() as u64);
        let (sender, events) = sync_channel(MAX_QUEUED_EVENTS);
        let slot = |_: &String| Slot {
            arguments: Vec::new(),
            child: None,
            input: None,
            incarnation: 0,
            log: Arc::default(),
            stderr_reader: None,
            lines: 0,
            flood: Flood { second: 0, lines: 0 },
        };
        let nodes = names.iter().map(slot).collect();
        let (began, pending, data) =
            (Instant::now(), VecDeque::new(), process_tree::temporary_directory().ok());
        let registration = Some(process_tree::Registration::new());
        Processes { program, nodes, names, began, events, sender, pending, data, registration, swaps: None }
    }

    fn now_ns(&self) -> u64 {
        // A u64 holds 584 years of nanoseconds.
        self.began.elapsed().as_nanos() as u64
    }

    /// Starts the process and the threads on its pipes.
    fn spawn(&mut self, node: usize) -> io::Result<()> {
        let version = self.swaps.as_mut().map(|swaps| swaps.start(node)).transpose()?;
        let mut command = Command::new(&self.program.file);
        command
            .args(&self.program.arguments)
            .args(&self.nodes[node].arguments)
            .args(version.into_iter().flatten())
            .current_dir(if STARTS_HERE.load(Relaxed) { ".".into() } else { std::env::temp_dir() })
            .envs(std::env::current_dir().iter().flat_map(|here| [(START_DIRECTORY, here), ("PWD", here)]))
            .envs(self.data.as_ref().map(|data| (DATA, data.path())))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let incarnation = self.nodes[node].incarnation;
        let (mut child, process_tree) = ProcessTree::spawn(&mut command, &format!("{node}-{incarnation}"))?;
        let log = Arc::new(self.nodes[node].log.for_restart());
        let stdin = child.stdin.take().expect("stdin is piped");
        let stdout = child.stdout.take().expect("stdout is piped");
        let stderr = child.stderr.take().expect("stderr is piped");
        let (input, lines) = sync_channel::<Vec<u8>>(MAX_UNREAD);
        thread::spawn(move || pipes::feed(stdin, &lines));
        let (name, echo, kept) = (self.names[node].clone(), self.program.echo_stderr, Arc::clone(&log));
        let keeper = thread::spawn(move || pipes::capture_stderr(stderr, &kept, echo.then_some(&name)));
        let (sender, kept) = (self.sender.clone(), Arc::clone(&log));
        thread::spawn(move || {
            let report = |kind| sender.send(NodeEvent { node, incarnation: Some(incarnation), kind }).is_ok();
            pipes::listen(stdout, &kept, |line| report(EventKind::Line(line)));
            report(EventKind::End);
        });
        let slot = &mut self.nodes[node];
        (slot.child, slot.input) = (Some((child, process_tree)), Some(input));
        (slot.log, slot.stderr_reader) = (log, Some(keeper));
        Ok(())
    }

    fn signal(&self, node: usize, signal: Signal) {
        if let Some((_, process_tree)) = &self.nodes[node].child {
            process_tree.signal(signal);
        }
    }

    /// Asks a node to swap, if `prepare` has replaced its file and returns true.
    fn request_swap(&mut self, node: usize, prepare: impl FnOnce(&mut Swaps) -> io::Result<bool>) {
        let (Some(swaps), Some((child, _))) = (&mut self.swaps, &self.nodes[node].child) else { return };
        let signal =
            |is_needed| if is_needed { kill_process(Pid::from_child(child), Signal::HUP) } else { Ok(()) };
        if let Err(error) = prepare(swaps).and_then(|is_needed| Ok(signal(is_needed)?)) {
            self.pending.push_back(NodeEvent { node, incarnation: None, kind: EventKind::SwapFailed(error) });
        }
    }

    fn on_receive(&mut self, event: NodeEvent) {
        if self.is_current(&event) {
            self.pending.push_back(event);
        }
    }

    fn is_current(&self, event: &NodeEvent) -> bool {
        event.incarnation.is_none_or(|incarnation| incarnation == self.nodes[event.node].incarnation)
    }

    /// Counts one line of output, and returns whether the node has exceeded [`MAX_LINES_PER_SECOND`].
    fn is_flooding(&mut self, node: usize) -> bool {
        let second = self.began.elapsed().as_secs();
        let flood = &mut self.nodes[node].flood;
        if flood.second != second {
            *flood = Flood { second, lines: 0 };
        }
        flood.lines += 1;
        flood.lines > MAX_LINES_PER_SECOND
    }

    fn dispatch(&mut self, event: NodeEvent, take: &mut dyn FnMut(usize, Output<'_>)) {
        if !self.is_current(&event) {
            return;
        }
        let NodeEvent { node, kind, .. } = event;
        let line = match kind {
            EventKind::Line(line) => line,
            EventKind::StartFailed(error) => {
                let reason = self.program.cannot_start(&error);
                return take(node, Output::Death(Death { reason, details: Vec::new(), cause: None }));
            }
            EventKind::SwapFailed(error) => {
                return take(node, Output::Swap(Err(format!("the test cannot request the swap: {error}"))));
            }
            EventKind::SetupFailed(reason) => {
                return take(node, Output::Death(Death { reason, details: Vec::new(), cause: None }));
            }
            EventKind::Deaf => {
                let text = format!(
                    "it is not reading its input, or too slowly; messages beyond the first {MAX_UNREAD} unread ones \
                         are dropped"
                );
                return take(node, Output::Offence { kind: offence::Kind::Deaf, text, quote: None });
            }
            EventKind::End => {
                let death = self.collect_exit(node);
                return take(node, Output::Death(death));
            }
        };
        if let Some((swaps, report)) = self.swaps.as_mut().zip(SwapReport::parse(&line)) {
            return swaps
                .receive(node, report)
                .into_iter()
                .for_each(|outcome| take(node, Output::Swap(outcome)));
        }
        self.nodes[node].lines += 1;
        if self.is_flooding(node) {
            let text = format!(
                "it wrote more than {MAX_LINES_PER_SECOND} lines in one second; the rest are dropped"
            );
            return take(node, Output::Offence { kind: offence::Kind::Flood, text, quote: None });
        }
        if let Some(fault) = read_line(&line, &mut |output| take(node, output)) {
            self.nodes[node].log.add_junk(&line, &fault);
        }
    }

    /// Reaps a process whose stdout has reached EOF, and returns the cause of its death. Kills the process if
    /// it only closed stdout.
    fn collect_exit(&mut self, node: usize) -> Death {
        self.nodes[node].input = None;
        let status = self.await_exit(node, EXIT_TIMEOUT);
        self.kill(node);
        let lacked_memory = status.and_then(|status| status.code()) == Some(shortage::EXIT_STATUS.into())
            && std::env::current_exe().is_ok_and(|host| host == self.program.file);
        let reason = match status {
            _ if lacked_memory => "could not be run".to_owned(),
            None => "it closed its standard output".to_owned(),
            Some(status) => match status.signal() {
                Some(signal) => format!("it was killed by signal {signal}"),
                None => format!("it exited with status {}", status.code().unwrap_or_default()),
            },
        };
        let log = &self.nodes[node].log;
        let words = log.last_words(&self.names[node]).map(|words| format!("; last log line: {words}"));
        let note = self.program.note().map(|note| format!("note: {note}"));
        let details = note.into_iter().chain(log.written().tail).collect();
        Death {
            reason: reason + &words.unwrap_or_default(),
            details,
            cause: lacked_memory.then_some(TrapCause::Unsupported),
        }
    }

    /// Waits until a dead process's stderr has been read to EOF. The wait is bounded, because a surviving
    /// child may hold the pipe open.
    fn await_log(&mut self, node: usize, timeout: Duration) {
        let Some(keeper) = self.nodes[node].stderr_reader.take() else { return };
        let began = Instant::now();
        while !keeper.is_finished() && began.elapsed() < timeout {
            thread::sleep(Duration::from_millis(1));
        }
    }

    fn await_exit(&mut self, node: usize, timeout: Duration) -> Option<ExitStatus> {
        let (child, _) = self.nodes[node].child.as_mut()?;
        let began = Instant::now();
        loop {
            match child.try_wait() {
                Ok(Some(status)) => return Some(status),
                _ if began.elapsed() > timeout => return None,
                _ => thread::sleep(Duration::from_millis(5)),
            }
        }
    }
}

impl Cluster for Processes {
    fn start(&mut self, node: usize, _now_ns: u64) {
        self.nodes[node].incarnation += 1;
        if let Err(error) = self.spawn(node) {
            let incarnation = Some(self.nodes[node].incarnation);
            self.pending.push_back(NodeEvent { node, incarnation, kind: EventKind::StartFailed(error) });
        }
    }

    fn kill(&mut self, node: usize) {
        self.swaps.iter_mut().for_each(|swaps| swaps.end(node));
        let slot = &mut self.nodes[node];
        slot.input = None;
        slot.incarnation += 1;
        if let Some((mut child, process_tree)) = slot.child.take() {
            process_tree.kill(&mut child);
            self.await_log(node, EXIT_TIMEOUT);
        }
    }

    fn pause(&mut self, node: usize, paused: bool) {
        self.signal(node, if paused { Signal::STOP } else { Signal::CONT });
    }

    /// Does nothing, because processes share the system clock. The command line rejects clock skew for them.
    fn skew(&mut self, _node: usize, _skew: Option<Skew>, _now_ns: u64) {}

    fn swap(&mut self, node: usize, again: bool, _now_ns: u64) {
        self.request_swap(node, |swaps| swaps.forward(node, again));
    }

    fn swap_back(&mut self, node: usize, _now_ns: u64) {
        self.request_swap(node, |swaps| swaps.back(node));
    }

    fn take_swap_incidents(&mut self) -> Vec<(usize, SwapIncident)> {
        self.swaps.as_mut().map(Swaps::take_incidents).unwrap_or_default()
    }

    fn deliver(&mut self, node: usize, _now_ns: u64, message: Delivery<'_>) {
        let slot = &mut self.nodes[node];
        let Some(input) = &slot.input else { return };
        let line = line_of(message.id, message.src, message.dest, message.body);
        if let Err(TrySendError::Full(_)) = input.try_send(line) {
            self.pending.push_back(NodeEvent {
                node,
                incarnation: Some(slot.incarnation),
                kind: EventKind::Deaf,
            });
        }
    }

    fn fire(&mut self, _node: usize, _now_ns: u64) {}

    fn next_alarm_ns(&mut self, _node: usize) -> Option<u64> {
        None
    }

    fn drain(&mut self, take: &mut dyn FnMut(usize, Output<'_>)) {
        while let Some(event) = self.pending.pop_front() {
            self.dispatch(event, take);
        }
    }

    fn wait(&mut self, until_ns: u64) -> u64 {
        if self.pending.is_empty() {
            let timeout = Duration::from_nanos(until_ns.saturating_sub(self.now_ns()));
            if let Ok(event) = self.events.recv_timeout(timeout) {
                self.on_receive(event);
            }
        }
        for _ in 0..BATCH {
            let Ok(event) = self.events.try_recv() else { break };
            self.on_receive(event);
        }
        self.now_ns()
    }

    fn written(&mut self, node: usize) -> Written {
        self.nodes[node].log.written()
    }

    fn end_input(&mut self, node: usize) {
        self.nodes[node].input = None;
        let began = Instant::now();
        while !self.nodes[node].log.has_output_ended() && began.elapsed() < EXIT_TIMEOUT {
            thread::sleep(Duration::from_millis(1));
        }
    }

    fn stop(&mut self) -> Vec<log::Log> {
        self.registration = None;
        for node in 0..self.nodes.len() {
            self.kill(node);
        }
        self.nodes.iter().map(|slot| log::Log::Text(slot.log.stderr())).collect()
    }
}

impl Drop for Processes {
    /// Kills all nodes, so that none outlives the test, even after a panic.
    fn drop(&mut self) {
        for node in 0..self.nodes.len() {
            self.kill(node);
        }
    }
}
