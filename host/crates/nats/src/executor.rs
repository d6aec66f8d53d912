//! Runs a node's event loop and its NATS connection on one thread, so that a request wakes no other.
//!
//! The thread alternates between a turn of the event loop and Tokio's tasks. During a long turn, a stand-in
//! thread runs those tasks, so the node still answers the server's pings and `/healthz`.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Wake, Waker};
use std::thread;
use std::time::Duration;

use anyhow::Result;
use futures_util::FutureExt;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::Notify;
use tokio::task::yield_now;

/// The stand-in takes over when it finds the same turn after this interval.
const CHECK_INTERVAL: Duration = Duration::from_millis(10);

struct Executor {
    runtime: Runtime,
    /// Counts the starts and the ends of turns, so it is odd during one.
    edges: AtomicU64,
    turn_ended: Notify,
}

/// The event loop's waker.
#[derive(Default)]
struct Wakeup(Notify);

impl Wake for Wakeup {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }
}

/// Runs `event_loop` to its end. It may block the thread.
pub(super) fn run<T>(event_loop: impl Future<Output = T>) -> Result<T> {
    let runtime = Builder::new_current_thread().enable_all().build()?;
    let executor = Arc::new(Executor { runtime, edges: AtomicU64::new(0), turn_ended: Notify::new() });
    let weak = Arc::downgrade(&executor);
    thread::Builder::new().name("nats".into()).spawn(move || stand_in(&weak))?;
    let (_entered, wakeup) = (executor.runtime.enter(), Arc::<Wakeup>::default());
    let (mut event_loop, waker) = (pin!(event_loop), Waker::from(Arc::clone(&wakeup)));
    loop {
        executor.edges.fetch_add(1, SeqCst);
        let turn = event_loop.as_mut().poll(&mut Context::from_waker(&waker));
        executor.edges.fetch_add(1, SeqCst);
        executor.turn_ended.notify_one();
        match turn {
            Poll::Ready(result) => return Ok(result),
            Poll::Pending if wakeup.0.notified().now_or_never().is_some() => {
                executor.runtime.block_on(yield_now())
            }
            Poll::Pending => executor.runtime.block_on(wakeup.0.notified()),
        }
    }
}

fn stand_in(executor: &Weak<Executor>) {
    let mut earlier = 0;
    while let Some(executor) = executor.upgrade() {
        let edges = executor.edges.load(SeqCst);
        if edges == earlier && edges % 2 == 1 {
            executor.runtime.block_on(async {
                while executor.edges.load(SeqCst) == edges {
                    executor.turn_ended.notified().await;
                }
            });
        }
        earlier = edges;
        drop(executor);
        thread::sleep(CHECK_INTERVAL);
    }
}

/// Awaits an input, and ends the turn even if it is ready. The messages that were sent before then leave.
pub(super) async fn in_next_turn<T>(input: impl Future<Output = T>) -> T {
    let (mut input, mut polls) = (pin!(input), 0);
    let result = poll_fn(|context| {
        polls += 1;
        input.as_mut().poll(context)
    })
    .await;
    if polls == 1 {
        yield_now().await;
    }
    result
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    #[test]
    fn tasks_run_while_the_event_loop_blocks() {
        let (sender, receiver) = mpsc::channel();
        let event_loop = async {
            let mut received = Vec::new();
            for number in 0..2 {
                let sender = sender.clone();
                tokio::spawn(async move { sender.send(number) });
                received.push(receiver.recv().unwrap());
                in_next_turn(async {}).await;
            }
            received
        };
        assert_eq!(run(event_loop).unwrap(), [0, 1]);
    }

    #[test]
    fn tasks_run_between_inputs_that_are_ready() {
        let event_loop = async {
            let task = tokio::spawn(async {});
            in_next_turn(async {}).await;
            task.is_finished()
        };
        assert!(run(event_loop).unwrap());
    }
}
