//! The interface `system`: waiting, time, randomness and the end of the process.

use wasmtime::Result;
use wasmtime::component::LinkerInstance;

use super::Context;
use crate::exit::Stop;
use crate::kernel::{IDLE_CALL, Thread, Time};
use crate::memory::Guest;
use crate::scheduler::Wait;

/// How many polls a wait that returns at once counts as. One turn of an interpreted loop costs far more than a compiled one.
const IDLE_TURN: u32 = 8 * IDLE_CALL;

pub(super) fn link(system: &mut LinkerInstance<'_, Guest>) -> Result<()> {
    system.func_wrap_async("wait", |context, (input, seconds): (bool, f64)| {
        let thread = context.data().thread().clone();
        Box::new(async move { Ok((wait(&thread, input, seconds).await,)) })
    })?;
    system.func_wrap_async("now", |context, (): ()| {
        let thread = context.data().thread().clone();
        Box::new(async move { Ok((read_clock(&thread).await.monotonic_ns as f64 / 1e9,)) })
    })?;
    system.func_wrap("random", |context, (count,): (u32,)| Ok((random(&context, count.into())?,)))?;
    system.func_wrap("exit", |_, (status,): (u32,)| -> Result<()> { Err(Stop::Status(status).into()) })?;
    system.func_wrap("unsupported", |_, (reason,): (String,)| -> Result<()> {
        Err(Stop::Unsupported(reason.replace(char::is_control, " ")).into())
    })?;
    system.func_wrap("encode", |_, (text,): (String,)| Ok((text.into_bytes(),)))?;
    system.func_wrap("decode", |_, (bytes,): (Vec<u8>,)| Ok((String::from_utf8_lossy(&bytes).into_owned(),)))
}

async fn wait(thread: &Thread, input: bool, seconds: f64) -> bool {
    let is_ready = || input && thread.kernel().is_input_ready();
    if is_ready() {
        thread.count_polls(1).await;
    } else if seconds > 0.0 {
        let until_ns = seconds.is_finite().then(|| thread.kernel().after((seconds * 1e9).ceil() as u64));
        thread.block(Wait { until_ns, input, ..Wait::default() }).await;
    } else {
        thread.count_polls(IDLE_TURN).await;
    }
    is_ready()
}

/// Ends a busy wait when the program takes input, by blocking and waking at once. Otherwise each turn of the loop that handles the
/// message would sleep.
pub(super) fn forget_polls(thread: &Thread) {
    let scheduler = &mut thread.kernel().scheduler;
    scheduler.block(thread.id, Wait { input: true, ..Wait::default() });
    scheduler.input_arrived();
}

pub(super) async fn read_clock(thread: &Thread) -> Time {
    thread.count_polls(IDLE_CALL).await;
    thread.kernel().read_clock()
}

pub(super) fn random(context: &Context<'_>, count: u64) -> Result<Vec<u8>> {
    let mut kernel = context.data().thread().kernel();
    if count > kernel.limits.memory_bytes as u64 {
        return Err(Stop::memory_limit(kernel.limits.memory_bytes).into());
    }
    let mut bytes = vec![0; count as usize];
    kernel.fill_random(&mut bytes);
    Ok(bytes)
}
