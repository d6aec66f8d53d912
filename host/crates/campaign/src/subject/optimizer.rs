//! Recompiles a subject's code with the optimizing compiler, either before a run or during a run that turns
//! out to be long.
//!
//! A running instance cannot switch to the optimized code, so the run then restarts. Runs are deterministic,
//! so the restart does not change the result.

use std::mem;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use glomers_programs::Executable;
use glomers_runtime::guest::{Plugin, draft};
use glomers_runtime::sandbox::upgrade::{SAVED_SHARE, Upgrade, thread_time};
use glomers_simulator::{Progress, Test};

/// How much virtual time of the load to observe before forecasting a run's CPU time. If the load is shorter
/// than ten times this value, a tenth of the load is observed instead.
const SAMPLE_NS: u64 = 1_000_000_000;

/// The minimum CPU time between two forecasts.
const FORECAST_INTERVAL: Duration = Duration::from_millis(100);

/// A program or a plugin.
enum Code {
    Program(Executable),
    Plugin(Plugin),
}

impl Code {
    fn pending_upgrade(&self) -> Option<&Upgrade> {
        match self {
            Code::Program(program) => program.pending_upgrade(),
            Code::Plugin(plugin) => draft::pending_upgrade(plugin),
        }
    }
}

/// Decides when to recompile a subject's programs or plugins with the optimizing compiler.
pub struct Optimizer {
    /// The programs or plugins. Only the first is optimized in the middle of a long run.
    code: Vec<Code>,
    /// The time by which all runs must end, if there is a limit.
    end: Mutex<Option<Instant>>,
}

/// A guard that restores the optimizer's previous time limit when it is dropped.
pub(crate) struct TimeLimit<'o> {
    optimizer: &'o Optimizer,
    previous: Option<Instant>,
}

impl Optimizer {
    pub(super) fn new(program: &Executable, client: Option<&Executable>) -> Optimizer {
        let code = [program].into_iter().chain(client).cloned().map(Code::Program).collect();
        Optimizer { code, end: Mutex::default() }
    }

    /// Creates an optimizer for the plugins that still run baseline code. Returns `None` if all are already
    /// optimized.
    pub(super) fn of_plugins<'a>(plugins: impl Iterator<Item = &'a Plugin>) -> Option<Optimizer> {
        let code = plugins.cloned().map(Code::Plugin);
        let code: Vec<_> = code.filter(|code| code.pending_upgrade().is_some()).collect();
        (!code.is_empty()).then(|| Optimizer { code, end: Mutex::default() })
    }

    pub(super) fn limit(&self, remaining: Duration) -> TimeLimit<'_> {
        TimeLimit { optimizer: self, previous: self.replace_end(Instant::now().checked_add(remaining)) }
    }

    fn replace_end(&self, end: Option<Instant>) -> Option<Instant> {
        mem::replace(&mut self.end.lock().unwrap_or_else(PoisonError::into_inner), end)
    }

    /// The maximum CPU time left for further runs: the remaining real time, multiplied by the number of
    /// threads.
    fn available(&self) -> Duration {
        let end = *self.end.lock().unwrap_or_else(PoisonError::into_inner);
        let remaining = end.map_or(Duration::MAX, |end| end.saturating_duration_since(Instant::now()));
        remaining.saturating_mul(rayon::current_num_threads() as u32)
    }

    fn upgrades(&self) -> Vec<&Upgrade> {
        self.code.iter().filter_map(Code::pending_upgrade).collect()
    }

    /// Adds a run's CPU time to each unoptimized plugin's total, which decides when optimizing pays off.
    /// Programs are skipped, because their cluster records their times itself.
    fn record(&self, time: Duration) {
        let plugins = self.code.iter().filter(|code| matches!(code, Code::Plugin(_)));
        plugins.filter_map(Code::pending_upgrade).for_each(|upgrade| upgrade.record(time));
    }

    /// Runs `test` by calling `attempt`. If optimization becomes worthwhile during the run, optimizes the
    /// code and calls `attempt` again. `attempt` receives a progress callback, which returns false when the
    /// run should stop.
    pub(super) fn run<T>(
        &self,
        test: &Test,
        mut attempt: impl FnMut(&mut dyn FnMut(Progress) -> bool) -> T,
    ) -> T {
        let mut due = self.upgrades();
        due.retain(|upgrade| upgrade.pays(Duration::ZERO, self.available()));
        loop {
            due.iter().for_each(|upgrade| upgrade.apply(&test.given_up));
            let is_cancelled = !due.drain(..).all(Upgrade::is_done);
            let (baseline, main) = (self.upgrades(), self.code[0].pending_upgrade());
            if is_cancelled || baseline.is_empty() {
                return attempt(&mut |_| true);
            }
            let mut forecast = Forecast::new(test.time_limit_ns, thread_time());
            let result = attempt(&mut |progress| {
                if let Some(rest) = forecast.long_rest(progress.time_ns, thread_time()) {
                    due.extend(
                        main.filter(|upgrade| upgrade.is_done() || upgrade.pays(rest, self.available())),
                    );
                }
                due.is_empty()
            });
            self.record(thread_time().saturating_sub(forecast.began));
            due.extend(baseline.into_iter().filter(|upgrade| upgrade.is_required()));
            if due.is_empty() {
                return result;
            }
        }
    }
}

impl Drop for TimeLimit<'_> {
    fn drop(&mut self) {
        self.optimizer.replace_end(self.previous);
    }
}

/// Estimates the CPU time that the rest of a run's load will take. All `Duration` fields are readings of the
/// thread's CPU clock.
struct Forecast {
    load_ns: u64,
    began: Duration,
    /// The virtual time and the CPU clock at the first reading during the load. Earlier readings are ignored,
    /// because the cost of starting the nodes does not predict the cost of the load.
    first: Option<(u64, Duration)>,
    latest: Duration,
}

impl Forecast {
    fn new(load_ns: u64, now: Duration) -> Forecast {
        Forecast { load_ns, began: now, first: None, latest: now }
    }

    /// Returns the estimated CPU time of the remaining load, but only if restarting the run on optimized code
    /// would finish sooner than continuing.
    fn long_rest(&mut self, time_ns: u64, now: Duration) -> Option<Duration> {
        let rest_ns = self.load_ns.checked_sub(time_ns).filter(|_| time_ns > 0)?;
        let (first_ns, first) = *self.first.get_or_insert((time_ns, now));
        let sample_ns = time_ns.saturating_sub(first_ns);
        if sample_ns <= SAMPLE_NS.min(self.load_ns / 10) || now < self.latest + FORECAST_INTERVAL {
            return None;
        }
        self.latest = now;
        let rest = now.saturating_sub(first).mul_f64(rest_ns as f64 / sample_ns as f64);
        (rest.mul_f64(SAVED_SHARE) > now.saturating_sub(self.began).mul_f64(1.0 - SAVED_SHARE))
            .then_some(rest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates a 20-second load. `cpu_seconds` maps each virtual second to the CPU time used so far.
    /// Returns each second at which a restart is advised, with the estimated remaining CPU seconds.
    fn forecasts(cpu_seconds: impl Fn(u64) -> u64) -> Vec<(u64, u64)> {
        let mut forecast = Forecast::new(20 * SAMPLE_NS, Duration::ZERO);
        let rest = |second| {
            let rest = forecast.long_rest(second * SAMPLE_NS, Duration::from_secs(cpu_seconds(second)))?;
            Some((second, rest.as_secs_f64().round() as u64))
        };
        (0..30).filter_map(rest).collect()
    }

    #[test]
    fn only_the_early_part_of_a_costly_load_is_worth_repeating() {
        assert_eq!(forecasts(|second| second), [(3, 17), (4, 16), (5, 15), (6, 14), (7, 13)]);
        assert_eq!(forecasts(|_| 5), [], "only the start of the nodes is costly");
        assert_eq!(forecasts(|second| second.saturating_sub(15)), [], "only the end is costly");
    }

    /// Simulates a run whose first three seconds are CPU-heavy, after previous runs that took `earlier` in
    /// total. Returns for each attempt whether it ran optimized code.
    #[cfg(target_arch = "x86_64")]
    fn attempts(earlier: Duration, remaining: Duration) -> Vec<bool> {
        use glomers_runtime::sandbox::Cache;
        use glomers_simulator::workload::{Definition, Flags, Options};

        let directory = tempfile::tempdir().unwrap();
        let wasm =
            wat::parse_str(r#"(module (memory (export "memory") 1) (func (export "_start")))"#).unwrap();
        let program = Executable::command(&Cache::at(directory.path(), u64::MAX), &wasm).unwrap();
        program.pending_upgrade().unwrap().record(earlier);
        let options = Options {
            fakes: Vec::new(),
            nodes: vec!["n0".to_owned()],
            concurrency: 1,
            latency_ms: 0,
            flags: Flags::default(),
        };
        let test = Test {
            time_limit_ns: 1_000 * SAMPLE_NS,
            ..Test::plain(Definition::named("echo").unwrap(), options)
        };
        let (optimizer, mut attempts) = (Optimizer::new(&program, None), Vec::new());
        let _limit = optimizer.limit(remaining);
        let is_complete = optimizer.run(&test, |continues| {
            attempts.push(program.pending_upgrade().is_none());
            (1..=3).all(|second| {
                let end = thread_time() + FORECAST_INTERVAL / 2;
                while thread_time() < end {}
                continues(Progress { time_ns: second * SAMPLE_NS, ops: 0, faults: 0 })
            })
        });
        assert!(is_complete);
        attempts
    }

    #[cfg(target_arch = "x86_64")]
    #[test]
    fn a_long_run_starts_again_on_optimized_code_unless_no_time_is_left() {
        let hour = Duration::from_secs(3_600);
        assert_eq!(attempts(Duration::ZERO, Duration::MAX), [false, true]);
        assert_eq!(attempts(hour, Duration::MAX), [true]);
        assert_eq!(attempts(hour, Duration::ZERO), [false]);
    }
}
