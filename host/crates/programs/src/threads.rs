//! The imports through which threads and goroutines are scheduled: `thread-spawn`, the functions that [`rewrite`](super::rewrite)
//! inserts, and those that the patched Go runtime calls.

use wasmtime::{Caller, Linker, Result, Trap};

use super::exit::Stop;
use super::kernel::IDLE_CALL;
use super::memory::{Guest, LinearMemory, PAGE, enter};
use super::scheduler::{Point, Switch, Wait};

/// The import module of the simulator's own functions.
pub(super) const MODULE: &str = "glomers";

/// The most threads that a process may have at once. Each has a stack mapping, and Linux allows about 65,000 mappings.
const MAX_THREADS: usize = 1024;

/// The results of `memory.atomic.wait`.
const WOKEN: u32 = 0;
const NOT_EQUAL: u32 = 1;
const TIMED_OUT: u32 = 2;

pub(super) fn link(linker: &mut Linker<Guest>) -> Result<()> {
    linker.func_wrap("wasi", "thread-spawn", spawn)?;
    linker.func_wrap_async(
        MODULE,
        "wait32",
        |caller, (address, value, timeout, offset): (u32, u32, i64, u32)| {
            Box::new(wait(caller, (address, offset), value.to_le_bytes(), timeout))
        },
    )?;
    linker.func_wrap_async(
        MODULE,
        "wait64",
        |caller, (address, value, timeout, offset): (u32, u64, i64, u32)| {
            Box::new(wait(caller, (address, offset), value.to_le_bytes(), timeout))
        },
    )?;
    linker.func_wrap(
        MODULE,
        "notify",
        |caller: Caller<'_, Guest>, address: u32, count: u32, offset: u32| {
            caller.data().thread().kernel().scheduler.notify(address.wrapping_add(offset), count)
        },
    )?;
    linker.func_wrap_async(MODULE, "lock", |caller, (): ()| Box::new(before_lock(caller)))?;
    linker.func_wrap_async(MODULE, "poll", |caller: Caller<'_, Guest>, (): ()| {
        Box::new(async move {
            caller.data().thread().yield_now().await;
            caller.data().thread().count_polls(IDLE_CALL).await;
        })
    })?;
    linker.func_wrap(MODULE, "grow", grow)?;
    linker.func_wrap(MODULE, "pid", |caller: Caller<'_, Guest>| caller.data().thread().kernel().pid)?;
    link_goroutines(linker)
}

/// Go schedules goroutines itself, and asks for the choices.
fn link_goroutines(linker: &mut Linker<Guest>) -> Result<()> {
    linker.func_wrap(MODULE, "choose", |caller: Caller<'_, Guest>, bound: u32| {
        caller.data().thread().kernel().scheduler.choose(bound.into()) as u32
    })?;
    // Only the stored `program.image` of an old run imports this.
    linker.func_wrap(MODULE, "switch", |caller: Caller<'_, Guest>| switch_goroutine(&caller, Point::Lock))?;
    linker.func_wrap(MODULE, "switch_at", |caller: Caller<'_, Guest>, kind: u32| {
        Point::ALL.get(kind as usize).map_or(-1, |point| switch_goroutine(&caller, *point))
    })?;
    // A goroutine polls for the end of its sync, so that the others can run. A negative number means that `fd` cannot be synced.
    linker.func_wrap(MODULE, "start_sync", |caller: Caller<'_, Guest>, fd: u32| {
        let mut kernel = caller.data().thread().kernel();
        let target = kernel.descriptors.get(fd).map(|open| open.target.clone());
        target.and_then(|target| kernel.start_sync(&target).ok()).map_or(-1, |call| call as i64)
    })?;
    linker.func_wrap(MODULE, "is_synced", |caller: Caller<'_, Guest>, call: u64| {
        u32::from(!caller.data().thread().kernel().unfinished_syncs.contains(&call))
    })?;
    // A stub returns an error to the program, which may not need the call.
    linker.func_wrap(MODULE, "stub", |mut caller: Caller<'_, Guest>, text: u32, length: u32| {
        enter(&mut caller, |kernel, memory| {
            let name = memory.text(text, length.min(200)).unwrap_or_default();
            kernel.note_limitation(format!(
                "used {}, which the simulator does not provide",
                name.escape_debug()
            ));
        });
    })?;
    linker.func_wrap(
        MODULE,
        "unsupported",
        |mut caller: Caller<'_, Guest>, text: u32, length: u32| -> Result<()> {
            let feature =
                enter(&mut caller, |_, memory| memory.text(text, length.min(200))).unwrap_or_default();
            Err(Stop::missing(feature.escape_debug()).into())
        },
    )?;
    Ok(())
}

/// Returns a negative number to continue, 0 to yield, or a delay in nanoseconds. -2 also means that no delay is left for this kind
/// of point, so that the goroutine can stop asking.
fn switch_goroutine(caller: &Caller<'_, Guest>, point: Point) -> i64 {
    let mut kernel = caller.data().thread().kernel();
    kernel.goroutines.is_go = true;
    match kernel.scheduler.switch_at(point) {
        Switch::Continue if kernel.scheduler.can_delay(point) => -1,
        Switch::Continue => -2,
        Switch::Yield => 0,
        Switch::Delay { duration_ns } => {
            let until_ns = kernel.now().monotonic_ns.saturating_add(duration_ns);
            kernel.goroutines.note_delay(until_ns);
            duration_ns as i64
        }
    }
}

fn spawn(caller: Caller<'_, Guest>, argument: i32) -> Result<u32> {
    let mut kernel = caller.data().thread().kernel();
    if !matches!(caller.data().memory, Some(LinearMemory::Shared(_))) {
        return Err(
            Stop::Unsupported("starts a thread, but does not import a shared memory".to_owned()).into()
        );
    }
    if kernel.scheduler.count() >= MAX_THREADS {
        return Err(Stop::Unsupported(format!("runs more than {MAX_THREADS} threads at once")).into());
    }
    let id = kernel.scheduler.add();
    kernel.spawned.push((id, argument));
    Ok(id)
}

async fn wait<const N: usize>(
    mut caller: Caller<'_, Guest>,
    (address, offset): (u32, u32),
    expected: [u8; N],
    timeout_ns: i64,
) -> Result<u32> {
    let address = address.checked_add(offset).ok_or(Trap::MemoryOutOfBounds)?;
    let (value, until_ns) = enter(&mut caller, |kernel, memory| {
        (
            memory.array::<N>(address),
            u64::try_from(timeout_ns).ok().map(|timeout_ns| kernel.after(timeout_ns)),
        )
    });
    if value.map_err(|_| Trap::MemoryOutOfBounds)? != expected {
        return Ok(NOT_EQUAL);
    }
    let thread = caller.data().thread();
    thread.block(Wait { until_ns, futex: Some(address), ..Wait::default() }).await;
    Ok(if thread.kernel().scheduler.was_notified(thread.id) { WOKEN } else { TIMED_OUT })
}

async fn before_lock(caller: Caller<'_, Guest>) {
    let thread = caller.data().thread();
    let switch = thread.kernel().scheduler.before_lock();
    match switch {
        Switch::Continue => {}
        Switch::Yield => thread.yield_now().await,
        Switch::Delay { duration_ns } => {
            let until_ns = thread.kernel().after(duration_ns);
            thread.block(Wait { is_forced: true, ..Wait::until(until_ns) }).await;
        }
    }
    thread.count_polls(1).await;
}

/// Checks the limit before a shared memory grows, because wasmtime does not ask the store's limiter. Returns its argument.
fn grow(mut caller: Caller<'_, Guest>, pages: u32) -> Result<u32> {
    let more = (pages as usize).saturating_mul(PAGE);
    enter(&mut caller, |kernel, memory| {
        let limit = kernel.limits.memory_bytes;
        if memory.len().saturating_add(more) <= limit { Ok(()) } else { Err(Stop::memory_limit(limit)) }
    })?;
    if let Some(LinearMemory::Shared(memory)) = &caller.data().memory {
        glomers_runtime::sandbox::reservation::ensure_shared_growth(memory, more)?;
    }
    Ok(pages)
}
