//! The wasmtime engine and its settings, and the clock that interrupts guests which do not return.

use std::num::NonZeroUsize;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::thread;
use std::time::Duration;

use wasmtime::{CacheStore, Config, Engine, EngineWeak, Strategy};

use super::stack::DEEP_FACTOR;

/// How often running guests are checked against their event timeout. Coarse, because it costs a wake-up each
/// time.
pub const TICK: Duration = Duration::from_millis(20);

/// The compiler of an engine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tier {
    /// Winch, which compiles several times faster.
    Baseline,
    /// Cranelift, whose code runs about twice as fast.
    Optimized,
}

/// An engine that compiles and runs plugins. One per process is enough.
pub struct Sandbox {
    engine: Engine,
    for_interpreters: OnceLock<Box<Sandbox>>,
    /// Dropping this sender stops the thread that advances the epoch.
    _ticker: Sender<()>,
}

impl Sandbox {
    /// Creates an engine, and starts the thread that advances its epoch.
    pub fn new() -> wasmtime::Result<Sandbox> {
        Sandbox::with(&config())
    }

    /// An engine for stdio programs, which run on fibers. Only programs that start threads get shared memory.
    pub(crate) fn for_programs(tier: Tier, has_shared_memory: bool) -> wasmtime::Result<Sandbox> {
        let mut config = config();
        config.wasm_threads(true).shared_memory(has_shared_memory).coredump_on_trap(false);
        // The Go optimizer uses branch hints to mark panic paths as cold.
        config.wasm_branch_hinting(true);
        // Match the stack size of a native main thread. Pages that a program does not touch cost nothing.
        let mut stack_bytes = 8 << 20;
        if tier == Tier::Baseline {
            config.strategy(Strategy::Winch);
            // Winch's stack frames are larger than Cranelift's.
            stack_bytes *= 2;
        }
        config.max_wasm_stack(stack_bytes).async_stack_size(stack_bytes + (1 << 20));
        // Backtraces need only the names of functions.
        config.generate_address_map(false);
        Sandbox::with(&config)
    }

    /// An engine for plugins that compiles with Winch. Fails on platforms that Winch does not support.
    pub(super) fn for_unoptimized_plugins(stack_bytes: usize) -> wasmtime::Result<Sandbox> {
        if !cfg!(any(target_arch = "x86_64", target_arch = "aarch64")) {
            wasmtime::bail!("the baseline compiler supports only x86-64 and 64-bit ARM");
        }
        Sandbox::with(config().strategy(Strategy::Winch).max_wasm_stack(stack_bytes))
    }

    /// An engine with the same settings and a deeper stack.
    pub(crate) fn for_interpreters(&self) -> wasmtime::Result<&Sandbox> {
        if let Some(sandbox) = self.for_interpreters.get() {
            return Ok(sandbox);
        }
        let bytes = DEEP_FACTOR * self.engine.get_max_wasm_stack();
        let sandbox =
            Sandbox::with(self.engine.config().clone().max_wasm_stack(bytes).async_stack_size(bytes))?;
        Ok(self.for_interpreters.get_or_init(|| Box::new(sandbox)))
    }

    fn with(config: &Config) -> wasmtime::Result<Sandbox> {
        let engine = Engine::new(config)?;
        let (ticker, stopped) = channel();
        let weak = engine.weak();
        thread::Builder::new().name("epoch".into()).spawn(move || {
            while stopped.recv_timeout(TICK) == Err(RecvTimeoutError::Timeout) {
                let Some(engine) = weak.upgrade() else { return };
                engine.increment_epoch();
            }
        })?;
        Ok(Sandbox { engine, for_interpreters: OnceLock::new(), _ticker: ticker })
    }

    /// Interrupts all running guest calls, as if they had timed out.
    pub fn end_calls(&self) {
        cancellations(&self.engine).fetch_add(1, SeqCst);
        self.engine.increment_epoch();
        self.for_interpreters.get().inspect(|sandbox| sandbox.end_calls());
    }

    /// Creates a CPU time limit for calls. It also expires when [`Sandbox::end_calls`] is called.
    pub fn deadline(&self, timeout: Duration) -> super::deadline::Deadline {
        super::deadline::Deadline::new(timeout, cancellations(&self.engine))
    }

    /// The underlying wasmtime engine.
    pub fn engine(&self) -> &Engine {
        &self.engine
    }
}

/// Creates a temporary engine that compiles with the per-function cache. Its output is compatible with
/// `engine`.
pub(super) fn compiler(engine: &Engine, functions: Arc<dyn CacheStore>) -> wasmtime::Result<Engine> {
    let mut config = engine.config().clone();
    config.enable_incremental_compilation(functions)?;
    Engine::new(&config)
}

/// The counter that [`Sandbox::end_calls`] increments. It is kept in a global table, because an instance
/// knows only its [`Engine`], which cannot carry user data.
pub(super) fn cancellations(engine: &Engine) -> Arc<AtomicU64> {
    static COUNTERS: Mutex<Vec<(EngineWeak, Arc<AtomicU64>)>> = Mutex::new(Vec::new());
    let mut counters = COUNTERS.lock().unwrap_or_else(PoisonError::into_inner);
    let is_same = |other: &EngineWeak| other.upgrade().is_some_and(|other| Engine::same(engine, &other));
    if let Some((_, counter)) = counters.iter().find(|(other, _)| is_same(other)) {
        return Arc::clone(counter);
    }
    counters.retain(|(other, _)| other.upgrade().is_some());
    let counter = Arc::default();
    counters.push((engine.weak(), Arc::clone(&counter)));
    counter
}

/// Settings for guests that are fast to call and deterministic: the same events give the same effects
/// anywhere.
fn config() -> Config {
    let mut config = Config::new();
    // The WIT interface is synchronous, and disabling component-model async cuts the cost of a call to a
    // third.
    config.concurrency_support(false);
    // Enforce timeouts with epoch interruption, which has about half the overhead of fuel metering.
    config.epoch_interruption(true);
    // Keep deep backtraces. A panic adds a dozen runtime frames, and the origin of an infinite recursion is
    // at the bottom of the stack.
    config.wasm_backtrace_max_frames(NonZeroUsize::new(1 << 16));
    // A core dump exposes the stack pointer, which distinguishes a stack overflow from other out-of-bounds
    // accesses. It costs nothing until a guest traps.
    config.coredump_on_trap(true);
    // wasmtime does not fuzz branch hints, and plugins are untrusted.
    config.wasm_branch_hinting(false);
    // For determinism, disable threads and make NaNs and relaxed SIMD behave identically on all CPUs.
    config.wasm_threads(false);
    config.cranelift_nan_canonicalization(true);
    config.relaxed_simd_deterministic(true);
    // A real node calls `save` in a forked child, which cannot run WebAssembly if traps arrive through Mach
    // ports.
    config.macos_use_mach_ports(false);
    super::reservation::configure(&mut config);
    config
}
