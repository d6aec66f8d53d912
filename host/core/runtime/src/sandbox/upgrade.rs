//! Decides when baseline code is optimized, and optimizes it in a way that the caller can abandon.
//!
//! Code is optimized when its further runs will save more time than the compilation takes. The number of further runs is unknown,
//! so the rule assumes as much work again as there has been, besides the work that is certain.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::thread;
use std::time::Duration;

use cpu_time::ThreadTime;

use super::cache::Counter;
use super::compilation::Compilation;

/// The share of a run's CPU time that optimized code saves.
pub const SAVED_SHARE: f64 = 0.4;

/// How often a thread that waits for the compiler checks whether it is cancelled.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

type Job = Box<dyn FnOnce() + Send>;

/// The optimization of code that runs on the baseline tier.
pub struct Upgrade {
    compilation: Compilation,
    /// The CPU time of the runs in this process.
    spent_ns: AtomicU64,
    /// The same for all processes, if they count.
    stored_ns: Option<Counter>,
    is_required: AtomicBool,
    /// `None` once it has started.
    job: Mutex<Option<Job>>,
    done: Arc<OnceLock<()>>,
}

/// The CPU time of the calling thread, in which runs are measured.
pub fn thread_time() -> Duration {
    ThreadTime::try_now().map_or(Duration::ZERO, |time| time.as_duration())
}

impl Upgrade {
    pub(super) fn new(compilation: Compilation, stored_ns: Option<Counter>, job: Job) -> Upgrade {
        let (spent_ns, is_required, done) = Default::default();
        Upgrade { compilation, spent_ns, stored_ns, is_required, job: Mutex::new(Some(job)), done }
    }

    /// Records the CPU time of a run.
    pub fn record(&self, time: Duration) {
        let time_ns = time.as_nanos() as u64;
        self.spent_ns.fetch_add(time_ns, Relaxed);
        self.stored_ns.iter().for_each(|counter| counter.add(time_ns));
    }

    /// The CPU time of baseline runs that repays the compilation.
    pub fn break_even(&self) -> Duration {
        self.compilation.cpu_time().div_f64(SAVED_SHARE)
    }

    /// Whether to optimize now. The further runs would take at least `least` and at most `most` CPU time on baseline code.
    pub fn pays(&self, least: Duration, most: Duration) -> bool {
        let spent_ns = self.spent_ns.load(Relaxed).max(self.stored_ns.as_ref().map_or(0, Counter::get));
        Duration::from_nanos(spent_ns).saturating_add(least).min(most) >= self.break_even()
    }

    /// Notes that a process has exhausted its stack or its CPU time, which optimized code might not have.
    pub(super) fn require(&self) {
        self.is_required.store(true, Relaxed);
    }

    /// Whether a process has reached a limit that depends on the tier.
    pub fn is_required(&self) -> bool {
        self.is_required.load(Relaxed)
    }

    /// Whether the compilation has ended or was given up.
    pub fn is_done(&self) -> bool {
        self.done.get().is_some()
    }

    /// Optimizes the code, or waits for the thread that does. Once `cancelled` is set, it returns and leaves the compiler running.
    pub fn apply(&self, cancelled: &AtomicBool) {
        let is_over = || self.is_done() || cancelled.load(Relaxed);
        let wait = || {
            while !is_over() {
                thread::sleep(POLL_INTERVAL);
            }
        };
        let job = self.job.lock().unwrap_or_else(PoisonError::into_inner).take_if(|_| !is_over());
        let Some(job) = job else { return wait() };
        // The compiler takes its number of threads from the pool that it starts in.
        let pool = rayon::ThreadPoolBuilder::new().num_threads(rayon::current_num_threads()).build();
        let done = self.done.clone();
        let finish = move || _ = done.set(());
        let Some(pool) = pool.ok().filter(|_| self.compilation.fits_memory()) else { return finish() };
        pool.spawn(move || {
            job();
            finish();
        });
        self.compilation.show(wait);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;
    use crate::sandbox::Tier;

    fn upgrade(megabytes: usize, job: impl FnOnce() + Send + 'static) -> Upgrade {
        Upgrade::new(Compilation { code_bytes: megabytes << 20, tier: Tier::Optimized }, None, Box::new(job))
    }

    #[test]
    fn the_same_work_repays_a_solution_but_not_a_server() {
        let work = Duration::from_secs(15);
        for (megabytes, pays) in [(2, true), (12, false)] {
            let upgrade = upgrade(megabytes, || {});
            assert!(!upgrade.pays(Duration::ZERO, Duration::MAX));
            assert_eq!(upgrade.pays(work, Duration::MAX), pays);
            upgrade.record(work);
            assert_eq!(upgrade.pays(Duration::ZERO, Duration::MAX), pays);
            assert!(!upgrade.pays(work, Duration::from_secs(3)), "too little time is left");
        }
    }

    #[test]
    fn a_cancelled_caller_does_not_wait_for_the_compiler() {
        let (cancelled, (release, released)) = (Arc::new(AtomicBool::new(false)), mpsc::channel());
        let flag = cancelled.clone();
        let upgrade = upgrade(1, move || {
            flag.store(true, Relaxed);
            released.recv().unwrap()
        });
        upgrade.apply(&cancelled);
        assert!(!upgrade.is_done());
        release.send(()).unwrap();
        upgrade.apply(&AtomicBool::new(false));
        assert!(upgrade.is_done());
    }
}
