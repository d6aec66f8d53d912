//! A Python or JavaScript program. Its interpreter is a component that is the same for all programs; each process passes it the
//! source, so top-level code runs when the node starts.

mod files;
mod system;
mod wasi;

use std::sync::Arc;

use wasmtime::component::{InstancePre, Linker};
use wasmtime::{Result, Store, StoreContextMut, Trap};

use super::engines::sandbox;
use super::exit::Stop;
use super::kernel::Thread;
use super::memory::Guest;
use crate::sandbox::{Cache, Sandbox, Tier};

/// The WIT text of the world `script`, which interpreters implement.
pub const SCRIPT_WORLD: &str = include_str!("script.wit");

type Context<'a> = StoreContextMut<'a, Guest>;

#[derive(Clone)]
pub(super) struct Script {
    pub sandbox: &'static Sandbox,
    interpreter: InstancePre<Guest>,
    source: Arc<str>,
}

impl Script {
    pub fn load(cache: &Cache, interpreter: &[u8], source: &str) -> anyhow::Result<Script> {
        let sandbox = sandbox(Tier::Optimized, false)?;
        let engine = sandbox.engine();
        let component = cache.component(engine, interpreter)?;
        let mut linker = Linker::new(engine);
        system::link(&mut linker.instance("glomers:script/system")?)?;
        files::link(&mut linker.instance("glomers:script/files")?)?;
        wasi::link(&mut linker, &component)?;
        Ok(Script { sandbox, interpreter: linker.instantiate_pre(&component)?, source: source.into() })
    }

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
        Err(stop.into())
    }

    async fn interpret(&self, thread: Thread) -> Result<()> {
        let (words, variables, pid) = {
            let kernel = thread.kernel();
            (kernel.arguments.clone(), kernel.environment.clone(), kernel.pid)
        };
        let mut store = Store::new(self.interpreter.engine(), Guest::new(thread));
        store.limiter(|guest| guest);
        store.epoch_deadline_callback(|store| store.data().thread().kernel().check_deadline());
        store.set_epoch_deadline(1);
        let instance = self.interpreter.instantiate_async(&mut store).await?;
        let run = instance.get_typed_func::<(&str, Vec<String>, Vec<String>, u32), ()>(&mut store, "run")?;
        run.call_async(&mut store, (&*self.source, words, variables, pid)).await
    }
}
