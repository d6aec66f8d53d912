//! A Python or JavaScript program. Its interpreter is a component that is the same for all programs; each process passes it the
//! source, so top-level code runs when the node starts.

mod files;
mod system;
mod wasi;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError, Weak};

use glomers_runtime::sandbox::for_tools::{Tier, Tiers};
use glomers_runtime::sandbox::{Cache, Sandbox, shared_engines};
use wasmtime::component::{InstancePre, Linker};
use wasmtime::{Result, Store, StoreContextMut, Trap};

use super::exit::Stop;
use super::kernel::Thread;
use super::memory::Guest;
use super::source::Source;

/// The WIT text of the world `script`, which interpreters implement.
pub const SCRIPT_WORLD: &str = include_str!("script.wit");

type Context<'a> = StoreContextMut<'a, Guest>;

/// A compiled interpreter.
#[derive(Clone)]
pub(super) struct Interpreter {
    pub sandbox: &'static Sandbox,
    instance: InstancePre<Guest>,
}

impl Interpreter {
    /// Compiles an interpreter, or takes it from the cache. The programs of one host process share it.
    pub fn load(cache: &Cache, wasm: &[u8]) -> anyhow::Result<Arc<Tiers<Interpreter>>> {
        type Key = (Option<PathBuf>, [u8; 32]);
        static LOADED: Mutex<BTreeMap<Key, Weak<Tiers<Interpreter>>>> = Mutex::new(BTreeMap::new());
        let loaded = || LOADED.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (cache.directory().map(Path::to_owned), blake3::hash(wasm).into());
        if let Some(tiers) = loaded().get(&key).and_then(Weak::upgrade) {
            return Ok(tiers);
        }
        let source = Source { wasm, has_threads: false };
        let tiers = Arc::new(source.load(cache, Interpreter::compile)?);
        loaded().insert(key, Arc::downgrade(&tiers));
        Ok(tiers)
    }

    fn compile(cache: &Cache, source: &Source<'_>, tier: Tier) -> anyhow::Result<Interpreter> {
        let sandbox = shared_engines::for_programs(tier, source.has_threads)?;
        let engine = sandbox.engine();
        let component = cache.component(engine, source.wasm)?;
        let mut linker = Linker::new(engine);
        system::link(&mut linker.instance("glomers:script/system")?)?;
        files::link(&mut linker.instance("glomers:script/files")?)?;
        wasi::link(&mut linker, &component)?;
        Ok(Interpreter { sandbox, instance: linker.instantiate_pre(&component)? })
    }
}

/// A program's source, and the interpreter that one of its processes runs on.
#[derive(Clone)]
pub(super) struct Script {
    pub interpreter: Interpreter,
    pub source: Arc<str>,
}

impl Script {
    /// Runs the program. The error has no backtrace, because its frames would be the interpreter's.
    pub async fn run(self, thread: Thread) -> Result<()> {
        let Err(error) = self.interpret(thread).await else { return Ok(()) };
        let stop = match (error.downcast_ref::<Stop>(), error.downcast_ref::<Trap>()) {
            (Some(stop), _) => stop.clone(),
            (None, Some(_)) => Stop::Unsupported(
                "crashed the simulator's interpreter. The usual cause is very deep or infinite recursion"
                    .to_owned(),
            ),
            (None, None) => Stop::host_failure(&error),
        };
        Err(match error.downcast_ref::<Trap>() {
            Some(trap) => wasmtime::Error::from(*trap).context(stop),
            None => stop.into(),
        })
    }

    async fn interpret(&self, thread: Thread) -> Result<()> {
        let (words, variables, pid) = {
            let kernel = thread.kernel();
            (kernel.arguments.clone(), kernel.environment.clone(), kernel.pid)
        };
        let mut store = Store::new(self.interpreter.sandbox.engine(), Guest::new(thread));
        store.limiter(|guest| guest);
        store.epoch_deadline_callback(|store| store.data().thread().kernel().check_deadline());
        store.set_epoch_deadline(1);
        let instance = self.interpreter.instance.instantiate_async(&mut store).await?;
        let run = instance.get_typed_func::<(&str, Vec<String>, Vec<String>, u32), ()>(&mut store, "run")?;
        run.call_async(&mut store, (&*self.source, words, variables, pid)).await
    }
}
