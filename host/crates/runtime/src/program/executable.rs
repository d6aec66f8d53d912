//! A compiled program, shared by all its processes.

use std::sync::OnceLock;

use anyhow::{Result, anyhow};

use super::command::{self, Command};
use super::kernel::Thread;
use super::process::Fiber;
use super::script::Script;
use crate::sandbox::{Cache, Sandbox};

/// A program that is compiled and ready to start.
#[derive(Clone)]
pub struct Executable(Format);

#[derive(Clone)]
enum Format {
    Command(Command),
    Script(Script),
}

/// Starts the threads of one process.
pub(super) enum Launcher {
    Command(command::Launcher),
    Script(Script),
}

impl Executable {
    /// Compiles a WASI preview 1 command, or takes it from the cache. The error says why the file cannot be run.
    pub fn command(cache: &Cache, wasm: &[u8]) -> Result<Executable> {
        Command::load(cache, wasm).map(|command| Executable(Format::Command(command)))
    }

    /// Compiles an interpreter, or takes it from the cache. It is a component of [`SCRIPT_WORLD`](super::SCRIPT_WORLD), and each
    /// process passes `source` to it.
    pub fn script(cache: &Cache, interpreter: &[u8], source: &str) -> Result<Executable> {
        Script::load(cache, interpreter, source).map(|script| Executable(Format::Script(script)))
    }

    /// Whether the program runs with a shared memory, because it starts threads.
    pub fn has_shared_memory(&self) -> bool {
        match &self.0 {
            Format::Command(command) => command.has_threads(),
            Format::Script(_) => false,
        }
    }

    pub(super) fn sandbox(&self) -> &'static Sandbox {
        sandbox(self.has_shared_memory()).expect("this engine has compiled the program")
    }

    /// Default environment variables.
    pub(super) fn environment(&self) -> &'static [(&'static str, &'static str)] {
        // With one worker, a tokio task that blocks would stop all others. Thread stacks count towards the memory limit.
        const THREADS: &[(&str, &str)] = &[("TOKIO_WORKER_THREADS", "4"), ("RUST_MIN_STACK", "524288")];
        if self.has_shared_memory() { THREADS } else { &[] }
    }

    pub(super) fn launcher(&self) -> Launcher {
        match &self.0 {
            Format::Command(command) => Launcher::Command(command.launcher()),
            Format::Script(script) => Launcher::Script(script.clone()),
        }
    }
}

impl Launcher {
    /// The fiber of a thread: the main thread, or a spawned one with its argument.
    pub(super) fn launch(&self, thread: Thread, argument: Option<i32>) -> Fiber {
        match self {
            Launcher::Command(launcher) => Box::pin(launcher.clone().run(thread, argument)),
            Launcher::Script(script) => Box::pin(script.clone().run(thread)),
        }
    }
}

/// The engines for programs without and with shared memory. Each is created when a program first needs it.
static ENGINES: [OnceLock<wasmtime::Result<Sandbox>>; 2] = [OnceLock::new(), OnceLock::new()];

pub(super) fn sandbox(has_shared_memory: bool) -> Result<&'static Sandbox> {
    let engine =
        ENGINES[usize::from(has_shared_memory)].get_or_init(|| Sandbox::for_programs(has_shared_memory));
    engine.as_ref().map_err(|error| anyhow!("cannot start the WebAssembly engine: {error:#}"))
}

/// Stops every program that is computing now, as if it had exceeded its CPU limit.
pub fn end_calls() {
    ENGINES.iter().filter_map(|engine| engine.get()?.as_ref().ok()).for_each(Sandbox::end_calls);
}
