//! Runs a node's tasks on its one thread. There is no reactor: a task that waits is woken when the event it
//! waits for is delivered, and `run` polls until every task waits.

use std::collections::VecDeque;
use std::panic::Location;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Wake, Waker};

/// The boxed future of a handler or a spawned task.
pub(crate) type Task = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Locks a mutex that no other thread holds. Each node runs on one thread; the mutexes are there to make its
/// futures `Send`, which lets the compiler reject a state guard held across an `await`.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// How `migrate.save` treats a task. With `handover`, the host decides from its [`Lineage`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lifetime {
    /// `migrate.save` declines until the task has finished.
    Transient,
    /// A swap may drop the task at any `await`.
    Resident,
    /// A resident task that the start hook spawned, and so spawns again after a swap.
    FromStart,
}

/// A location in the plugin's source code.
pub(crate) type Source = &'static Location<'static>;

/// The origin of a task, which the host uses to decide whether a swap must wait for it.
#[derive(Clone, Copy, Default)]
#[cfg_attr(not(target_arch = "wasm32"), allow(dead_code, reason = "only a component lists its tasks"))]
pub(crate) struct Lineage {
    /// The call that spawned the task, or `None` for a message handler.
    pub(crate) spawn: Option<Spawn>,
    /// Whether the start hook spawned the task, directly or through other tasks.
    pub(crate) is_from_start: bool,
    /// The request that this task, or the handler that spawned it, handles. It is `None` for a resident task.
    pub(crate) request: Option<u64>,
    /// The protected job that the task is running or was spawned in, or 0.
    pub(crate) job: u64,
}

/// The call that spawned a task.
#[derive(Clone, Copy)]
#[cfg_attr(not(target_arch = "wasm32"), allow(dead_code, reason = "only a component lists its tasks"))]
pub(crate) struct Spawn {
    pub(crate) source: Source,
    /// The type name of the task's future.
    pub(crate) future: &'static str,
}

/// All tasks of a node, polled in the order in which they were woken.
#[derive(Default)]
pub(crate) struct Executor {
    slots: Mutex<Slots>,
    ready: Arc<ReadyQueue>,
}

#[derive(Default)]
struct Slots {
    all: Vec<Slot>,
    free: Vec<usize>,
    /// The number of non-resident tasks. `migrate.save` declines until these have finished.
    transient: usize,
    /// The slot whose task is being polled.
    current: Option<usize>,
}

/// Holds one task. The waker stays with the slot, so that starting a task allocates nothing but its future. A
/// waker left over from an earlier task causes a needless poll of the present one, which every future has to
/// tolerate.
struct Slot {
    task: Option<Task>,
    lifetime: Lifetime,
    lineage: Lineage,
    /// The task's waker. `poll` takes it out while the task runs.
    waker: Option<Waker>,
    queued: Arc<SlotWaker>,
}

type ReadyQueue = Mutex<VecDeque<usize>>;

struct SlotWaker {
    slot: usize,
    queued: AtomicBool,
    ready: Arc<ReadyQueue>,
}

impl Wake for SlotWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if !self.queued.swap(true, Ordering::Relaxed) {
            lock(&self.ready).push_back(self.slot);
        }
    }
}

impl Executor {
    /// Adds a task, to be polled by the next [`run`](Self::run) or by the one in progress.
    #[track_caller]
    pub(crate) fn spawn<F: Future<Output = ()> + Send + 'static>(&self, task: F, lifetime: Lifetime) {
        let spawn = Spawn { source: Location::caller(), future: std::any::type_name::<F>() };
        self.add(Box::pin(task), lifetime, spawn);
    }

    fn add(&self, task: Task, lifetime: Lifetime, spawn: Spawn) {
        let parent = self.lineage();
        let mut slots = lock(&self.slots);
        let lineage = Lineage {
            spawn: Some(spawn),
            is_from_start: parent.is_from_start || lifetime == Lifetime::FromStart,
            request: parent.request.filter(|_| lifetime == Lifetime::Transient),
            job: parent.job,
        };
        let index = slots.reserve(&self.ready, lifetime, lineage);
        let slot = &mut slots.all[index];
        slot.task = Some(task);
        slot.queued.wake_by_ref();
    }

    /// Adds a handler's task and polls it at once. Then polls woken tasks until none is left.
    pub(crate) fn run_with(&self, task: Task, request: Option<u64>) {
        let lineage = Lineage { request, ..Lineage::default() };
        let index = lock(&self.slots).reserve(&self.ready, Lifetime::Transient, lineage);
        self.poll(index, task);
        self.run();
    }

    /// Polls woken tasks until none is left.
    pub(crate) fn run(&self) {
        while let Some(index) = self.next_ready() {
            if let Some(task) = self.take(index) {
                self.poll(index, task);
            }
        }
    }

    /// Polls a task, and returns it to its slot unless it finishes. No lock is held meanwhile, so the task
    /// can spawn others.
    fn poll(&self, index: usize, mut task: Task) {
        let waker = {
            let mut slots = lock(&self.slots);
            slots.current = Some(index);
            slots.all[index].waker.take().expect("a task does not poll itself")
        };
        let finished = task.as_mut().poll(&mut Context::from_waker(&waker)).is_ready();
        let mut slots = lock(&self.slots);
        slots.current = None;
        slots.all[index].waker = Some(waker);
        if finished {
            slots.transient -= usize::from(slots.all[index].lifetime == Lifetime::Transient);
            slots.free.push(index);
        } else {
            slots.all[index].task = Some(task);
        }
    }

    /// The slot of the task that is being polled.
    pub(crate) fn current(&self) -> Option<usize> {
        lock(&self.slots).current
    }

    /// The lineage of the task that is being polled.
    pub(crate) fn lineage(&self) -> Lineage {
        let slots = lock(&self.slots);
        slots.current.map(|index| slots.all[index].lineage).unwrap_or_default()
    }

    /// Sets the job of the task that is being polled, and returns its previous one.
    pub(crate) fn replace_job(&self, job: u64) -> u64 {
        let mut slots = lock(&self.slots);
        slots.current.map_or(0, |index| std::mem::replace(&mut slots.all[index].lineage.job, job))
    }

    /// Lists the slot and the lineage of each waiting task that something can still wake.
    #[cfg(target_arch = "wasm32")]
    pub(crate) fn wakeable(&self) -> Vec<(usize, Lineage)> {
        let slots = lock(&self.slots);
        // The slot holds two references to its waker, so a third means that something can wake the task.
        let wakeable =
            slots.all.iter().filter(|slot| slot.task.is_some() && Arc::strong_count(&slot.queued) > 2);
        wakeable.map(|slot| (slot.queued.slot, slot.lineage)).collect()
    }

    /// Whether all handlers and other non-resident tasks have finished.
    pub(crate) fn is_at_rest(&self) -> bool {
        lock(&self.slots).transient == 0
    }

    /// Drops every task, and with them the handles to the node that they hold.
    pub(crate) fn clear(&self) {
        let slots = std::mem::take(&mut *lock(&self.slots));
        drop(slots);
    }

    fn next_ready(&self) -> Option<usize> {
        lock(&self.ready).pop_front()
    }

    /// Takes a woken task out of its slot.
    fn take(&self, index: usize) -> Option<Task> {
        let mut slots = lock(&self.slots);
        let slot = slots.all.get_mut(index)?;
        slot.queued.queued.store(false, Ordering::Relaxed);
        slot.task.take()
    }
}

impl Slots {
    /// Reserves a slot for a task, and returns its index.
    fn reserve(&mut self, ready: &Arc<ReadyQueue>, lifetime: Lifetime, lineage: Lineage) -> usize {
        self.transient += usize::from(lifetime == Lifetime::Transient);
        if let Some(index) = self.free.pop() {
            (self.all[index].lifetime, self.all[index].lineage) = (lifetime, lineage);
            return index;
        }
        let slot = self.all.len();
        let queued = Arc::new(SlotWaker { slot, queued: AtomicBool::new(false), ready: ready.clone() });
        self.all.push(Slot { task: None, lifetime, lineage, waker: Some(queued.clone().into()), queued });
        slot
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicUsize;
    use std::task::Poll;

    use super::*;

    #[test]
    fn tasks_interleave_only_where_they_await() {
        let executor = Executor::default();
        let trace = Arc::new(Mutex::new(String::new()));
        for name in ["a", "b"] {
            let trace = trace.clone();
            executor.spawn(
                Box::pin(async move {
                    for step in 1..=2 {
                        lock(&trace).push_str(&format!("{name}{step} "));
                        lock(&trace).push_str(&format!("{name}{step}' "));
                        yield_once().await;
                    }
                }),
                Lifetime::Transient,
            );
        }
        executor.run();
        assert_eq!(*lock(&trace), "a1 a1' b1 b1' a2 a2' b2 b2' ");
    }

    #[test]
    fn a_task_that_is_run_at_once_comes_before_those_that_wait_and_may_wait_itself() {
        let executor = Executor::default();
        let trace = Arc::new(Mutex::new(String::new()));
        let step = |name: &'static str| {
            let trace = trace.clone();
            Box::pin(async move {
                lock(&trace).push_str(name);
                yield_once().await;
                lock(&trace).push_str(name);
            })
        };
        executor.spawn(step("a"), Lifetime::Transient);
        executor.run_with(step("b"), None);
        assert_eq!(*lock(&trace), "baba");
        assert!(executor.is_at_rest());
    }

    #[test]
    fn a_task_woken_twice_is_polled_once() {
        let executor = Executor::default();
        let polls = Arc::new(AtomicUsize::new(0));
        let counted = polls.clone();
        executor.spawn(
            Box::pin(std::future::poll_fn(move |cx| {
                cx.waker().wake_by_ref();
                cx.waker().wake_by_ref();
                if counted.fetch_add(1, Ordering::Relaxed) == 1 { Poll::Ready(()) } else { Poll::Pending }
            })),
            Lifetime::Transient,
        );
        executor.run();
        assert_eq!(polls.load(Ordering::Relaxed), 2);
    }

    #[test]
    fn a_waker_that_outlives_its_task_does_no_harm() {
        let executor = Executor::default();
        let kept = Arc::new(Mutex::new(None));
        let keep = kept.clone();
        executor.spawn(
            Box::pin(std::future::poll_fn(move |cx| {
                *lock(&keep) = Some(cx.waker().clone());
                Poll::Ready(())
            })),
            Lifetime::Transient,
        );
        executor.run();
        lock(&kept).take().expect("the task kept its waker").wake();
        executor.run();
        executor.clear();
    }

    async fn yield_once() {
        let mut yielded = false;
        std::future::poll_fn(|cx| {
            if std::mem::replace(&mut yielded, true) {
                return Poll::Ready(());
            }
            cx.waker().wake_by_ref();
            Poll::Pending
        })
        .await;
    }
}
