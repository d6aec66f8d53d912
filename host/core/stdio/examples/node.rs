//! A whole plugin host: a node on standard input and output, with timers, RPC and hot swap.
//!
//!     cargo run --package glomers-stdio --example node -- plugins/broadcast.wasm
//!
//! It swaps the plugin whenever the file changes. It uses only `glomers-protocol` and `glomers-runtime`, and
//! replaces this crate's event loop. Those crates are not a stable API; the `host` crate has the stable one.
//!
//! Unlike `host --plugin`, it keeps the disk in memory, does not batch messages, and checks a swap on the
//! serving thread.

use std::error::Error;
use std::hash::{BuildHasher, RandomState};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::time::{Duration, Instant, SystemTime};
use std::{env, fs, thread};

use glomers_protocol::{Envelope, printable};
use glomers_runtime::guest::{Cache, Level, Limits, Origin, Plugin, Sandbox, Trap};
use glomers_runtime::node::disk::{Disk, Memory};
use glomers_runtime::node::{Environment, Node, Otherwise, SwapEvent, Timeouts, log_prefix};

type Result<T, E = Box<dyn Error + Send + Sync>> = std::result::Result<T, E>;

/// How often the plugin's file is read.
const WATCH_INTERVAL: Duration = Duration::from_millis(100);

/// The number of inputs that may wait for the node. Beyond it, the reader stops reading.
const MAX_QUEUED: usize = 256;

/// Everything that can wake the event loop, apart from the node's own alarm.
enum Input {
    Line(Vec<u8>),
    /// The plugin's file has changed. An error says why the new contents do not load.
    Version(Result<Plugin, String>),
    End,
}

fn main() -> Result<()> {
    let path = env::args_os().nth(1).ok_or("usage: node PLUGIN.wasm")?;
    serve(path.into(), io::stdin(), io::stdout().lock())
}

/// Runs the plugin at `path` until the input ends or the plugin crashes.
pub fn serve(path: PathBuf, input: impl Read + Send + 'static, mut output: impl Write) -> Result<()> {
    // The sandbox enforces the time limit of each event, so it must outlive the node.
    let sandbox = Arc::new(Sandbox::new()?);
    let wasm = fs::read(&path).map_err(|error| format!("cannot read {}: {error}", path.display()))?;
    let plugin = compile(&sandbox, &wasm)?;
    let mut node = Node::new(&plugin, Machine::new(), Limits::default(), Timeouts::default(), Vec::new())?;

    let (sender, inputs) = sync_channel(MAX_QUEUED);
    let (versions, compiler) = (sender.clone(), Arc::clone(&sandbox));
    thread::spawn(move || watch(&compiler, &path, wasm, &versions));
    thread::spawn(move || read_lines(input, &sender));

    loop {
        let input = wait(&mut node, &inputs);
        if let Some(Input::End) = input {
            return Ok(());
        }
        let handled = handle(&mut node, input);
        // After a crash, the outbox has an error for each open request, so write it in any case.
        output.write_all(node.outbox().bytes())?;
        output.flush()?;
        node.outbox().clear();
        report_swaps(&mut node);
        handled.map_err(|trap| format!("the plugin crashed: {trap}"))?;
    }
}

/// Waits for the next input. Returns `None` if the node's alarm comes first.
fn wait(node: &mut Node<Machine>, inputs: &Receiver<Input>) -> Option<Input> {
    let now_ns = node.environment().now_ns();
    let wait_ns = node.next_alarm_ns().map_or(u64::MAX, |alarm_ns| alarm_ns.saturating_sub(now_ns));
    match inputs.recv_timeout(Duration::from_nanos(wait_ns)) {
        Ok(input) => Some(input),
        Err(RecvTimeoutError::Timeout) => None,
        Err(RecvTimeoutError::Disconnected) => Some(Input::End),
    }
}

/// Passes one input to the node, and then fires what is due. An error means that the node has ended.
fn handle(node: &mut Node<Machine>, input: Option<Input>) -> Result<(), Trap> {
    let now_ns = node.environment().now_ns();
    match input {
        // The node itself matches a reply to the plugin's call, so RPC needs no code here.
        Some(Input::Line(line)) => match Envelope::parse(&line) {
            Ok(message) => node.receive(now_ns, &message)?,
            Err(reason) => node.log(Level::Warn, &format!("dropped a line: {reason}")),
        },
        // The swap may have to wait for the plugin's work. It then continues in later calls of the node.
        Some(Input::Version(Ok(plugin))) => node.swap(now_ns, &plugin, Otherwise::Refuse)?,
        Some(Input::Version(Err(reason))) => node.refuse_swap(reason),
        Some(Input::End) | None => {}
    }
    // This runs the plugin's timers, times out its calls, and expires its requests.
    let now_ns = node.environment().now_ns();
    node.fire(now_ns)
}

/// The node logs each outcome itself. A real driver would also update its health check here.
fn report_swaps(node: &mut Node<Machine>) {
    while let Some(event) = node.take_swap_event() {
        if let SwapEvent::Swapped { .. } | SwapEvent::RolledBack { .. } = event {
            let version: String = node.running_version()[..6].iter().map(|it| format!("{it:02x}")).collect();
            node.log(Level::Info, &format!("now running version {version}"));
        }
    }
}

fn compile(sandbox: &Sandbox, wasm: &[u8]) -> Result<Plugin, String> {
    Plugin::load(sandbox, &Cache::for_user(), wasm).map_err(|reason| format!("cannot use the file: {reason}"))
}

fn read_lines(input: impl Read, inputs: &SyncSender<Input>) {
    let lines = BufReader::new(input).split(b'\n').map_while(Result::ok).map(Input::Line);
    // Sending fails only if the node has ended.
    let _ = lines.chain([Input::End]).try_for_each(|input| inputs.send(input).ok());
}

/// Compiles each new version of the file on this thread, so that the node keeps serving meanwhile.
fn watch(sandbox: &Sandbox, path: &Path, mut known: Vec<u8>, inputs: &SyncSender<Input>) {
    loop {
        thread::sleep(WATCH_INTERVAL);
        // The file can be missing briefly while a build replaces it.
        let Some(wasm) = fs::read(path).ok().filter(|wasm| *wasm != known) else { continue };
        if inputs.send(Input::Version(compile(sandbox, &wasm))).is_err() {
            return;
        }
        known = wasm;
    }
}

/// The node's clocks, random numbers, log and disk. A node gets nothing from anywhere else.
struct Machine {
    start: Instant,
    disk: Memory,
}

impl Machine {
    fn new() -> Machine {
        Machine { start: Instant::now(), disk: Memory::default() }
    }
}

impl Environment for Machine {
    fn now_ns(&mut self) -> u64 {
        self.start.elapsed().as_nanos() as u64
    }

    fn wall_clock_ns(&mut self) -> u64 {
        SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos() as u64
    }

    fn random(&mut self) -> u64 {
        // Each `RandomState` has new keys. Use the operating system's generator if a plugin needs secrets.
        RandomState::new().hash_one(())
    }

    fn log(&mut self, node: &str, level: Level, origin: Origin, text: &str) {
        for line in text.lines().filter(|_| level >= Level::Info) {
            eprintln!("{}{}", log_prefix(node, level, origin), printable(line));
        }
    }

    fn disk(&mut self, _node: &str) -> Result<&mut dyn Disk, String> {
        Ok(&mut self.disk)
    }
}
