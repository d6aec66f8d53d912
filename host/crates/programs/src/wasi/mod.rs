//! WASI preview 1 for commands, implemented on the [`Kernel`](super::kernel::Kernel). No function reaches the real machine.

mod errno;
mod io;
pub(super) mod paths;
mod poll;
pub(super) mod sockets;
pub(super) mod stubs;

use wasmtime::{Caller, FuncType, Linker, Result, ValType};

use self::errno::{CallResult, Errno, finish};
use super::exit::Stop;
use super::kernel::IDLE_CALL;
use super::memory::{Guest, Memory, enter};

const MODULE: &str = "wasi_snapshot_preview1";

/// The ID of the wall clock. All other clocks are the monotonic one.
const REALTIME: u32 = 0;

/// Defines a function that does not block. Its body sees the kernel and the memory, and returns a [`CallResult`].
macro_rules! define {
    ($linker:ident, $name:literal, |$kernel:pat_param, $memory:pat_param $(, $parameter:ident: $type:ty)*| $body:expr) => {
        $linker.func_wrap(MODULE, $name, |mut caller: Caller<'_, Guest> $(, $parameter: $type)*| {
            finish(enter(&mut caller, |$kernel, $memory| -> CallResult { $body }))
        })?
    };
}
use define;

pub(super) fn link(linker: &mut Linker<Guest>) -> Result<()> {
    define!(linker, "args_sizes_get", |kernel, memory, count: u32, bytes: u32| {
        write_sizes(memory, &kernel.arguments, count, bytes)
    });
    define!(linker, "args_get", |kernel, memory, pointers: u32, buffer: u32| {
        write_strings(memory, &kernel.arguments, pointers, buffer)
    });
    define!(linker, "environ_sizes_get", |kernel, memory, count: u32, bytes: u32| {
        write_sizes(memory, &kernel.environment, count, bytes)
    });
    define!(linker, "environ_get", |kernel, memory, pointers: u32, buffer: u32| {
        write_strings(memory, &kernel.environment, pointers, buffer)
    });
    define!(linker, "random_get", |kernel, memory, buffer: u32, length: u32| {
        kernel.fill_random(memory.bytes(buffer, length)?);
        Ok(())
    });
    define!(linker, "clock_res_get", |_, memory, _clock: u32, out: u32| Ok(
        memory.write(out, &1u64.to_le_bytes())?
    ));
    linker.func_wrap_async(
        MODULE,
        "clock_time_get",
        |caller, (clock, _precision, out): (u32, u64, u32)| Box::new(read_clock(caller, clock, out)),
    )?;
    linker.func_wrap_async(MODULE, "sched_yield", |caller, (): ()| Box::new(yield_now(caller)))?;
    linker
        .func_wrap(MODULE, "proc_exit", |status: u32| -> Result<()> { Err(Stop::Status(status).into()) })?;
    io::link(linker)?;
    paths::link(linker)?;
    poll::link(linker)?;
    sockets::link(linker)?;
    stubs::link(linker)?;
    link_unsupported(linker)
}

async fn read_clock(mut caller: Caller<'_, Guest>, clock: u32, out: u32) -> Result<u32> {
    caller.data().thread().count_polls(1).await;
    finish(enter(&mut caller, |kernel, memory| {
        let time = kernel.read_clock();
        let reading = if clock == REALTIME { time.wall_ns } else { time.monotonic_ns };
        Ok(memory.write(out, &reading.to_le_bytes())?)
    }))
}

async fn yield_now(caller: Caller<'_, Guest>) -> Result<u32> {
    let thread = caller.data().thread();
    thread.kernel().check_starvation()?;
    thread.yield_now().await;
    thread.count_polls(IDLE_CALL).await;
    Ok(0)
}

fn write_sizes(memory: &mut Memory<'_>, strings: &[String], count: u32, bytes: u32) -> CallResult {
    memory.write_size(count, strings.len())?;
    Ok(memory.write_size(bytes, strings.iter().map(|string| string.len() + 1).sum())?)
}

fn write_strings(
    memory: &mut Memory<'_>,
    strings: &[String],
    mut pointers: u32,
    mut buffer: u32,
) -> CallResult {
    for string in strings {
        memory.write(pointers, &buffer.to_le_bytes())?;
        memory.write(buffer, &[string.as_bytes(), &[0]].concat())?;
        pointers = pointers.checked_add(4).ok_or(Errno::FAULT)?;
        buffer = buffer.checked_add(string.len() as u32 + 1).ok_or(Errno::FAULT)?;
    }
    Ok(())
}

/// Standard libraries import these even if the program never calls them. A call ends the run without a verdict.
fn link_unsupported(linker: &mut Linker<Guest>) -> Result<()> {
    let functions = [
        ("sock_accept", 3, "sockets"),
        ("sock_recv", 6, "sockets"),
        ("sock_send", 5, "sockets"),
        ("sock_shutdown", 2, "sockets"),
        ("proc_raise", 1, "signals"),
        ("path_link", 7, "hard links"),
        ("path_symlink", 5, "symbolic links"),
    ];
    for (name, parameters, feature) in functions {
        let ty = FuncType::new(linker.engine(), vec![ValType::I32; parameters], [ValType::I32]);
        linker.func_new(MODULE, name, ty, move |_, _, _| Err(Stop::missing(feature).into()))?;
    }
    Ok(())
}
