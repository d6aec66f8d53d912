//! A WASI preview 1 command: compiles and checks the module, and gives each thread its own store and instance.

use std::sync::{Arc, OnceLock};

use anyhow::{Result, anyhow, bail, ensure};
use glomers_runtime::sandbox::for_tools::{
    HEAP_OVERHEAD, Tier, Tiers, exception_message, is_heap_exhausted, is_uncaught, unsupported_proposal,
};
use glomers_runtime::sandbox::{Cache, Sandbox, shared_engines, shortage};
use wasmtime::{AsContextMut, Extern, ExternType, Linker, MemoryType, Module, SharedMemory, Store};

use super::exit::Stop;
use super::kernel::Thread;
use super::memory::{Guest, LinearMemory, PAGE};
use super::source::Source;
use super::{rewrite, threads, wasi};

#[derive(Clone)]
pub(super) struct Command {
    pub sandbox: &'static Sandbox,
    module: Module,
    /// Defines every import except the memory.
    linker: Arc<Linker<Guest>>,
}

impl Command {
    /// Compiles a module, or takes it from the cache.
    pub fn load(cache: &Cache, wasm: &[u8]) -> Result<Tiers<Command>> {
        match wasm {
            [0, b'a', b's', b'm', 1, 0, 0, 0, ..] => {}
            [0, b'a', b's', b'm', _, _, 1, 0, ..] => bail!(
                "this is a WebAssembly component. If it is a plugin, pass it to --plugin; otherwise build it for WASI \
                 preview 1 (wasm32-wasip1)"
            ),
            _ => bail!("this is not a WebAssembly module"),
        }
        let rewrite::Prepared { wasm, has_threads } = rewrite::prepare(wasm).map_err(invalid)?;
        Source { wasm: &wasm, has_threads }.load(cache, Command::compile)
    }

    fn compile(cache: &Cache, &Source { wasm, has_threads }: &Source<'_>, tier: Tier) -> Result<Command> {
        let sandbox = shared_engines::for_programs(tier, has_threads)?;
        let explain = |error| {
            // A failure of the baseline tier is never shown.
            let features = (tier == Tier::Optimized).then(|| sandbox.engine().get_wasm_features());
            let unsupported = || Some(format!("this module {}", unsupported_proposal(wasm, features?)?));
            shortage::explain(&error).or_else(unsupported).map_or_else(|| invalid(&error), anyhow::Error::msg)
        };
        Command::link(sandbox, cache.module(sandbox.engine(), wasm).map_err(explain)?)
    }

    fn link(sandbox: &'static Sandbox, module: Module) -> Result<Command> {
        ensure!(
            matches!(module.get_export("_start"), Some(ExternType::Func(_))),
            "this module is a library, not a command: it does not export `_start`"
        );
        let mut linker = Linker::new(sandbox.engine());
        wasi::link(&mut linker)?;
        threads::link(&mut linker)?;
        rewrite::gaps::link(&mut linker)?;
        rewrite::stacks::link(&mut linker)?;
        glomers_runtime::coverage::link_command(&mut linker)?;
        let command = Command { sandbox, module, linker: Arc::new(linker) };
        command.check_imports()?;
        Ok(command)
    }

    fn check_imports(&self) -> Result<()> {
        let mut store = Store::new(self.module.engine(), Guest::unattached());
        for import in self.module.imports().filter(|import| import.ty().memory().is_none()) {
            let defined = self.linker.get_by_import(&mut store, &import).and_then(Extern::into_func);
            let fits =
                defined.zip(import.ty().func()).is_some_and(|(defined, ty)| defined.ty(&store).matches(ty));
            ensure!(
                fits,
                "this module imports {:?} from {:?}, which is not part of WASI preview 1",
                import.name(),
                import.module()
            );
        }
        Ok(())
    }

    pub fn has_threads(&self) -> bool {
        self.module.imports().any(|import| import.ty().memory().is_some_and(MemoryType::is_shared))
    }

    pub fn has_sockets(&self) -> bool {
        self.module.imports().any(|import| import.name() == wasi::sockets::OPEN)
    }

    pub fn launcher(&self) -> Launcher {
        Launcher { command: self.clone(), shared_memory: Arc::default() }
    }
}

fn invalid(error: impl std::fmt::Display) -> anyhow::Error {
    anyhow!("this module is invalid: {error:#}")
}

/// Adds the [`Stop`] for an uncaught exception or an exhausted garbage-collected heap.
fn with_managed_cause(error: wasmtime::Error, store: &mut Store<Guest>) -> wasmtime::Error {
    if is_uncaught(&error) {
        let message = exception_message(store.as_context_mut()).map(|text| format!(": {text}"));
        error.context(Stop::Trap(format!("uncaught exception{}", message.unwrap_or_default())))
    } else if is_heap_exhausted(&error) {
        let limit = Stop::memory_limit(store.data().thread().kernel().limits.memory_bytes);
        error.context(Stop::Unsupported(format!("{limit}; {HEAP_OVERHEAD}")))
    } else {
        error
    }
}

/// Starts the threads of one process, all on the same memory.
#[derive(Clone)]
pub(super) struct Launcher {
    pub command: Command,
    shared_memory: Arc<OnceLock<SharedMemory>>,
}

impl Launcher {
    /// Runs `_start`, or with an argument the entry point of a spawned thread.
    pub async fn run(self, thread: Thread, argument: Option<i32>) -> wasmtime::Result<()> {
        let Command { module, linker, .. } = &self.command;
        let id = thread.id;
        let mut store = Store::new(module.engine(), Guest::new(thread));
        store.limiter(|guest| guest);
        store.epoch_deadline_callback(|store| store.data().thread().kernel().check_deadline());
        store.set_epoch_deadline(1);
        let mut imports = Vec::new();
        for import in module.imports() {
            imports.push(match import.ty() {
                ExternType::Memory(ty) => self.import_memory(&mut store, ty)?,
                _ => linker.get_by_import(&mut store, &import).expect("`link` has checked the imports"),
            });
        }
        let instance = wasmtime::Instance::new_async(&mut store, module, &imports).await?;
        if let Some(memory) = instance.get_memory(&mut store, "memory") {
            store.data_mut().memory = Some(LinearMemory::Private(memory));
        }
        let result = match argument {
            None => instance.get_typed_func(&mut store, "_start")?.call_async(&mut store, ()).await,
            Some(argument) => {
                let start = instance.get_typed_func(&mut store, "wasi_thread_start")?;
                start.call_async(&mut store, (id, argument)).await
            }
        };
        result.map_err(|error| with_managed_cause(error, &mut store))
    }

    fn import_memory(&self, store: &mut Store<Guest>, ty: MemoryType) -> wasmtime::Result<Extern> {
        if !ty.is_shared() {
            let memory = wasmtime::Memory::new(&mut *store, ty)?;
            store.data_mut().memory = Some(LinearMemory::Private(memory));
            return Ok(memory.into());
        }
        let limit = store.data().thread().kernel().limits.memory_bytes;
        if ty.minimum() > (limit / PAGE) as u64 {
            return Err(Stop::memory_limit(limit).into());
        }
        let memory = match self.shared_memory.get() {
            Some(memory) => memory,
            None => {
                let memory = SharedMemory::new(store.engine(), ty)?;
                self.shared_memory.get_or_init(|| memory)
            }
        };
        store.data_mut().memory = Some(LinearMemory::Shared(memory.clone()));
        Ok(memory.clone().into())
    }
}
