//! The guest's protected jobs, and the tasks that wait to begin one (`jobs` in `wit/node.wit`).
//!
//! A job takes its ID from those of timers, so that a recording can attribute it to a handler in the same
//! way. A task waits on a timer that has no deadline until the node admits it.

use std::collections::{BTreeMap, HashSet};

use glomers_protocol::Names;

use super::{Alarm, Calls, MAX_OUTSTANDING, UNSENT_NS, Wakeup};
use crate::node::recorder::Import;

/// The limits on the names of jobs: their number, and the length of each. Further jobs have no name.
const MAX_NAMES: usize = 1024;
const MAX_NAME_BYTES: usize = 256;

/// The deadline of a timer on which a task waits for admission.
const WAITING_NS: u64 = UNSENT_NS;

/// The index of a job's interned name.
pub(in crate::node) type JobName = Option<u32>;

#[derive(Clone, Debug, Default)]
pub(in crate::node) struct Jobs {
    pub open: BTreeMap<u64, JobName>,
    /// The open jobs that the pending swap does not wait for, because their tasks have crashed.
    pub abandoned: Vec<u64>,
    /// When a job last ended, or was admitted alone.
    pub progress_ns: u64,
    /// Whether the last refusal found an open job that was waiting for a new one.
    pub are_dependent: bool,
    names: Names,
}

impl Jobs {
    /// The jobs that a swap waits for, oldest first.
    pub fn awaited(&self) -> impl Iterator<Item = u64> {
        self.open.keys().copied().filter(|job| !self.abandoned.contains(job))
    }

    pub fn oldest(&self) -> Option<u64> {
        self.awaited().next()
    }

    pub fn open_names(&self) -> impl Iterator<Item = &str> {
        self.awaited().filter_map(|job| self.name(job))
    }

    pub fn abandoned_names(&self) -> impl Iterator<Item = &str> {
        self.abandoned.iter().filter_map(|job| self.name(*job))
    }

    fn name(&self, job: u64) -> Option<&str> {
        Some(self.open.get(&job)?.map_or("a job", |index| &self.names.all()[index as usize]))
    }

    /// The open jobs that these imports have begun.
    pub fn begun_by(&self, imports: &[Import]) -> Vec<u64> {
        imports.iter().filter_map(|import| self.open_job(import.wakeup()?)).collect()
    }

    /// The open job that these imports began last before one of `own`. A wakeup of `others` between the two
    /// rules the job out, because it may be waiting for that instead.
    pub fn begun_before(
        &self,
        imports: &[Import],
        own: &HashSet<Wakeup>,
        others: &HashSet<Wakeup>,
    ) -> Option<u64> {
        let earlier = imports.iter().rev().filter_map(Import::wakeup).skip_while(|it| !own.contains(it));
        earlier.skip(1).take_while(|it| !others.contains(it)).find_map(|it| self.open_job(it))
    }

    /// The wakeups for which the open jobs of these imports first waited, except for the jobs in `ended`.
    pub fn first_wakeups(&self, imports: &[Import], ended: &[u64]) -> Vec<Wakeup> {
        let wakeups: Vec<_> = imports.iter().filter_map(Import::wakeup).collect();
        let is_running = |wakeup| self.open_job(wakeup).is_some_and(|job| !ended.contains(&job));
        wakeups.windows(2).filter(|pair| is_running(pair[0])).map(|pair| pair[1]).collect()
    }

    fn open_job(&self, wakeup: Wakeup) -> Option<u64> {
        let Wakeup::Timer(id) = wakeup else { return None };
        self.open.contains_key(&id).then_some(id)
    }
}

impl Calls {
    pub fn begin_job(&mut self, name: &str) -> wasmtime::Result<u64> {
        let Jobs { open, names, .. } = &mut self.jobs;
        if open.len() >= MAX_OUTSTANDING {
            wasmtime::bail!("the plugin reached the limit of {MAX_OUTSTANDING} open jobs");
        }
        let name = &name[..name.floor_char_boundary(MAX_NAME_BYTES)];
        let name = if names.all().len() < MAX_NAMES { Some(names.number(name)) } else { names.known(name) };
        self.last_timer_id += 1;
        open.insert(self.last_timer_id, name);
        Ok(self.last_timer_id)
    }

    /// Sets a timer that fires after the next [`Calls::admit_jobs`].
    pub fn wait_for_admission(&mut self) -> wasmtime::Result<u64> {
        self.set_timer(WAITING_NS, 0)
    }

    pub fn has_waiting_jobs(&self) -> bool {
        self.first_waiting().is_some()
    }

    /// Wakes the tasks that wait to begin a job, in the order of their arrival.
    pub fn admit_jobs(&mut self, now_ns: u64) {
        while let Some(timer) = self.first_waiting() {
            self.cancel_timer(timer);
            self.put_timer(timer, now_ns);
        }
    }

    /// Wakes the task that has waited longest, if only another job can let the open ones continue: the guest
    /// has no call or timer, and no job has ended for `quiet_ns`. Waking all tasks would recreate the
    /// dependency.
    pub fn admit_job_if_stuck(&mut self, now_ns: u64, quiet_ns: u64) {
        let is_idle = !self.has_calls() && self.first_timer_ns() >= Some(WAITING_NS);
        let is_stuck = is_idle && self.jobs.oldest().is_some() && now_ns >= self.jobs.progress_ns + quiet_ns;
        if let Some(timer) = self.first_waiting().filter(|_| is_stuck) {
            self.cancel_timer(timer);
            self.put_timer(timer, now_ns);
            self.jobs.progress_ns = now_ns;
        }
    }

    fn first_waiting(&self) -> Option<u64> {
        let mut alarms = self.alarms.range((WAITING_NS, Alarm::Timer(0))..);
        alarms.find_map(|(_, alarm)| if let Alarm::Timer(timer) = alarm { Some(*timer) } else { None })
    }
}
