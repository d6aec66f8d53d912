//! A compiled program, shared by all its processes.

use std::pin::Pin;
use std::sync::Arc;

use anyhow::Result;
use glomers_runtime::sandbox::for_tools::Tiers;
use glomers_runtime::sandbox::upgrade::Upgrade;
use glomers_runtime::sandbox::{Cache, Sandbox};

use super::command::{self, Command};
use super::kernel::Thread;
use super::script::{Interpreter, Script};

/// A program that is compiled and ready to start.
#[derive(Clone)]
pub struct Executable {
    format: Format,
    code_hash: blake3::Hash,
}

#[derive(Clone)]
enum Format {
    Command { tiers: Arc<Tiers<Command>>, wasm: Arc<[u8]> },
    Script { interpreter: Arc<Tiers<Interpreter>>, source: Arc<str> },
}

/// A thread's stack and store. Dropping it ends the thread.
pub(super) type Fiber = Pin<Box<dyn Future<Output = wasmtime::Result<()>>>>;

/// Starts the threads of one process.
pub(super) enum Launcher {
    Command(command::Launcher),
    Script(Script),
}

impl Executable {
    /// Compiles a WASI preview 1 command, or takes it from the cache. The error says why the file cannot be run.
    pub fn command(cache: &Cache, wasm: &[u8]) -> Result<Executable> {
        let tiers = Arc::new(Command::load(cache, wasm)?);
        Ok(Executable { format: Format::Command { tiers, wasm: wasm.into() }, code_hash: blake3::hash(wasm) })
    }

    /// Compiles an interpreter, or takes it from the cache. It is a component of [`SCRIPT_WORLD`](super::SCRIPT_WORLD), and each
    /// process passes `source` to it.
    pub fn script(cache: &Cache, interpreter: &[u8], source: &str) -> Result<Executable> {
        let code_hash = blake3::keyed_hash(blake3::hash(source.as_bytes()).as_bytes(), interpreter);
        let interpreter = Interpreter::load(cache, interpreter)?;
        Ok(Executable { format: Format::Script { interpreter, source: source.into() }, code_hash })
    }

    /// A hash of all the code that its processes run. For a script, that includes the interpreter.
    pub fn code_hash(&self) -> blake3::Hash {
        self.code_hash
    }

    /// The bytes that it was made from: a WASI command, or the source text that its interpreter gets.
    pub fn image(&self) -> Arc<[u8]> {
        match &self.format {
            Format::Command { wasm, .. } => wasm.clone(),
            Format::Script { source, .. } => source.clone().into(),
        }
    }

    /// Whether the program runs with a shared memory, because it starts threads.
    pub fn has_shared_memory(&self) -> bool {
        match &self.format {
            Format::Command { tiers, .. } => tiers.current().has_threads(),
            Format::Script { .. } => false,
        }
    }

    /// Whether the program contains code that opens sockets.
    pub fn has_sockets(&self) -> bool {
        matches!(&self.format, Format::Command { tiers, .. } if tiers.current().has_sockets())
    }

    /// Its optimization, if new processes still run baseline code.
    pub fn pending_upgrade(&self) -> Option<&Upgrade> {
        match &self.format {
            Format::Command { tiers, .. } => tiers.pending_upgrade(),
            Format::Script { interpreter, .. } => interpreter.pending_upgrade(),
        }
    }

    /// Default environment variables.
    pub(super) fn environment(&self) -> &'static [(&'static str, &'static str)] {
        // With one worker, a tokio task that blocks would stop all others. Thread stacks count towards the memory limit.
        const THREADS: &[(&str, &str)] = &[("TOKIO_WORKER_THREADS", "4"), ("RUST_MIN_STACK", "524288")];
        if self.has_shared_memory() { THREADS } else { &[] }
    }

    pub(super) fn require_optimized(&self) {
        match &self.format {
            Format::Command { tiers, .. } => tiers.require_optimized(),
            Format::Script { interpreter, .. } => interpreter.require_optimized(),
        }
    }

    pub(super) fn launcher(&self) -> Launcher {
        match &self.format {
            Format::Command { tiers, .. } => Launcher::Command(tiers.current().launcher()),
            Format::Script { interpreter, source } => Launcher::Script(Script {
                interpreter: interpreter.current().clone(),
                source: source.clone(),
            }),
        }
    }
}

impl Launcher {
    pub(super) fn sandbox(&self) -> &'static Sandbox {
        match self {
            Launcher::Command(launcher) => launcher.command.sandbox,
            Launcher::Script(script) => script.interpreter.sandbox,
        }
    }

    /// The fiber of a thread: the main thread, or a spawned one with its argument.
    pub(super) fn launch(&self, thread: Thread, argument: Option<i32>) -> Fiber {
        match self {
            Launcher::Command(launcher) => Box::pin(launcher.clone().run(thread, argument)),
            Launcher::Script(script) => Box::pin(script.clone().run(thread)),
        }
    }
}
