//! A compiled program, shared by all its processes.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use anyhow::Result;
use glomers_runtime::sandbox::for_tools::Tiers;
use glomers_runtime::sandbox::upgrade::Upgrade;
use glomers_runtime::sandbox::{Cache, Sandbox};

use super::command::{self, Command};
use super::kernel::Thread;
use super::model::ProcessModel;
use super::script::{Interpreter, Script};

/// A program that is compiled and ready to start.
#[derive(Clone)]
pub struct Executable {
    format: Format,
    model: ProcessModel,
    /// A hash of the command, or of the script and its interpreter.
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
        Ok(Executable::new(Format::Command { tiers, wasm: wasm.into() }, blake3::hash(wasm)))
    }

    /// Compiles an interpreter, or takes it from the cache. It is a component of [`SCRIPT_WORLD`](super::SCRIPT_WORLD), and each
    /// process passes `source` to it.
    pub fn script(cache: &Cache, interpreter: &[u8], source: &str) -> Result<Executable> {
        let code_hash = blake3::keyed_hash(blake3::hash(source.as_bytes()).as_bytes(), interpreter);
        let interpreter = Interpreter::load(cache, interpreter)?;
        Ok(Executable::new(Format::Script { interpreter, source: source.into() }, code_hash))
    }

    fn new(format: Format, code_hash: blake3::Hash) -> Executable {
        Executable { format, model: ProcessModel::V1, code_hash }
    }

    /// Selects the model of its processes. The default is the first one, which embedders of earlier releases rely on.
    #[doc(hidden)]
    pub fn with_model(self, model: ProcessModel) -> Executable {
        Executable { model, ..self }
    }

    /// The model of its processes.
    #[doc(hidden)]
    pub fn model(&self) -> ProcessModel {
        self.model
    }

    /// Whether the program runs with a shared memory, because it starts threads.
    pub fn has_shared_memory(&self) -> bool {
        match &self.format {
            Format::Command { tiers, .. } => tiers.current().has_threads(),
            Format::Script { .. } => false,
        }
    }

    /// Whether the program contains code that opens sockets.
    #[doc(hidden)]
    pub fn has_sockets(&self) -> bool {
        matches!(&self.format, Format::Command { tiers, .. } if tiers.current().has_sockets())
    }

    /// Announces about how many events the next processes will handle. If that justifies faster code, it is compiled now.
    #[doc(hidden)]
    pub fn prepare_for(&self, expected_events: u64) {
        let pays = |upgrade: &&Upgrade| upgrade.pays(typical_time(expected_events), Duration::MAX);
        if let Some(upgrade) = pending_upgrade(self).filter(pays) {
            upgrade.apply(&AtomicBool::new(false));
        }
    }

    /// Reports how many events some processes have handled, which counts towards [`Executable::prepare_for`].
    #[doc(hidden)]
    pub fn count_events(&self, events: u64) {
        if let Some(upgrade) = pending_upgrade(self) {
            upgrade.record(typical_time(events));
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

/// A hash of all the code that the processes of an executable run. For a script, that includes the interpreter.
pub fn code_hash(executable: &Executable) -> blake3::Hash {
    executable.code_hash
}

/// The bytes that an executable was made from: a WASI command, or the source text that its interpreter gets.
pub fn image(executable: &Executable) -> Arc<[u8]> {
    match &executable.format {
        Format::Command { wasm, .. } => wasm.clone(),
        Format::Script { source, .. } => source.clone().into(),
    }
}

/// The optimization of an executable whose new processes still run baseline code.
pub fn pending_upgrade(executable: &Executable) -> Option<&Upgrade> {
    match &executable.format {
        Format::Command { tiers, .. } => tiers.pending_upgrade(),
        Format::Script { interpreter, .. } => interpreter.pending_upgrade(),
    }
}

/// Converts the events of the released methods to the CPU time that they take a Go program.
fn typical_time(events: u64) -> Duration {
    Duration::from_micros(events.saturating_mul(100))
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
