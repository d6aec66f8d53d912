//! `poll_oneoff`, through which programs sleep and wait for input. This is where virtual time passes.

use wasmtime::{Caller, Linker, Result};

use super::errno::{CallResult, Errno, finish};
use super::{MODULE, REALTIME};
use crate::descriptors::{Descriptor, Target};
use crate::goroutines;
use crate::kernel::{IDLE_CALL, Kernel, Thread};
use crate::memory::{Guest, Memory, enter};
use crate::scheduler::Wait;
use crate::sockets::SocketId;

/// The sizes of a `subscription` and an `event`.
const SUBSCRIPTION: u32 = 48;
const EVENT: usize = 32;

/// WASI's `eventtype`.
const CLOCK: u8 = 0;
const FD_READ: u8 = 1;

/// The user data of mio's timeout. mio has no waker on WASI, so no thread can interrupt tokio's I/O driver. The scheduler ends
/// that poll whenever another thread has run.
const MIO_TIMEOUT: u64 = u64::MAX;

struct Subscription {
    user_data: u64,
    kind: u8,
    condition: Condition,
}

enum Condition {
    Time { until_ns: u64 },
    Input,
    Socket(SocketId),
    Ready(Errno),
}

pub(super) fn link(linker: &mut Linker<Guest>) -> Result<()> {
    linker.func_wrap_async(
        MODULE,
        "poll_oneoff",
        |caller, (list, events, count, out): (u32, u32, u32, u32)| {
            Box::new(async move { finish(poll(caller, list, events, count, out).await) })
        },
    )?;
    Ok(())
}

async fn poll(mut caller: Caller<'_, Guest>, list: u32, events: u32, count: u32, out: u32) -> CallResult {
    let subscriptions = enter(&mut caller, |kernel, memory| read(kernel, memory, list, count))?;
    let wait = wait_for(&subscriptions);
    let thread = caller.data().thread();
    let is_ready = |thread: &Thread| {
        let kernel = thread.kernel();
        subscriptions.iter().any(|subscription| subscription.event(&kernel).is_some())
    };
    if is_ready(thread) {
        thread.count_polls(IDLE_CALL).await;
    }
    let is_interrupted = wait.activity && thread.kernel().scheduler.take_missed_activity(thread.id);
    // Another thread may take the input before this one runs.
    while !is_interrupted && !is_ready(caller.data().thread()) {
        goroutines::block(&mut caller, wait).await;
        if wait.activity {
            break;
        }
    }
    enter(&mut caller, |kernel, memory| {
        let ready: Vec<_> =
            subscriptions.iter().filter_map(|subscription| subscription.event(kernel)).collect();
        memory.write(events, ready.as_flattened())?;
        Ok(memory.write_size(out, ready.len())?)
    })
}

fn read(
    kernel: &mut Kernel,
    memory: &mut Memory<'_>,
    list: u32,
    count: u32,
) -> CallResult<Vec<Subscription>> {
    kernel.goroutines.own_sleep_ns = None;
    let bytes = memory.bytes(list, count.checked_mul(SUBSCRIPTION).ok_or(Errno::FAULT)?)?;
    Ok(bytes.chunks_exact(SUBSCRIPTION as usize).map(|bytes| Subscription::read(kernel, bytes)).collect())
}

fn wait_for(subscriptions: &[Subscription]) -> Wait {
    let times = subscriptions.iter().filter_map(|subscription| match subscription.condition {
        Condition::Time { until_ns } => Some(until_ns),
        _ => None,
    });
    Wait {
        until_ns: times.min(),
        input: subscriptions
            .iter()
            .any(|subscription| matches!(subscription.condition, Condition::Input | Condition::Socket(_))),
        activity: subscriptions.iter().all(|subscription| subscription.user_data == MIO_TIMEOUT),
        ..Wait::default()
    }
}

impl Subscription {
    fn read(kernel: &mut Kernel, bytes: &[u8]) -> Subscription {
        let word =
            |index: usize| u64::from_le_bytes(bytes[8 * index..][..8].try_into().expect("eight bytes"));
        let (kind, id) = (word(1) as u8, word(2) as u32);
        let condition = if kind == CLOCK {
            let now = kernel.now();
            let is_absolute = word(5) & 1 != 0;
            let reading = if id == REALTIME { now.wall_ns } else { now.monotonic_ns };
            match word(3).saturating_sub(if is_absolute { reading } else { 0 }) {
                0 => Condition::Ready(Errno(0)),
                duration_ns => {
                    kernel.goroutines.note_sleep(now.monotonic_ns, duration_ns);
                    Condition::Time { until_ns: kernel.after(duration_ns) }
                }
            }
        } else {
            match kernel.descriptors.get(id) {
                Some(open) if open.target == Target::Stdin && kind == FD_READ => Condition::Input,
                Some(&mut Descriptor { target: Target::Socket(id), .. }) => Condition::Socket(id),
                Some(_) => Condition::Ready(Errno(0)),
                None => Condition::Ready(Errno::BADF),
            }
        };
        Subscription { user_data: word(0), kind, condition }
    }

    /// The `event` record, if the condition holds.
    fn event(&self, kernel: &Kernel) -> Option<[u8; EVENT]> {
        let (Errno(errno), bytes, has_hung_up) = match self.condition {
            Condition::Time { until_ns } if until_ns <= kernel.now().monotonic_ns => (Errno(0), 0, false),
            Condition::Input if kernel.is_input_ready() => {
                (Errno(0), kernel.input.len(), kernel.input.is_empty())
            }
            Condition::Socket(id) if kernel.is_socket_ready(id, self.kind == FD_READ) => (Errno(0), 1, false),
            Condition::Ready(errno) => (errno, 1, false),
            Condition::Time { .. } | Condition::Input | Condition::Socket(_) => return None,
        };
        let words =
            [self.user_data, u64::from(errno) | u64::from(self.kind) << 16, bytes as u64, has_hung_up.into()];
        words.map(u64::to_le_bytes).as_flattened().try_into().ok()
    }
}
