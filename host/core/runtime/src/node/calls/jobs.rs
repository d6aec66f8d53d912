//! The guest's protected jobs, and the tasks that wait to begin one (`jobs` in `wit/node.wit`).
//!
//! A job takes its ID from those of timers, so that the two can be ordered.
//! A task waits on a timer that has no deadline until the node admits it.

use std::collections::BTreeMap;

use glomers_protocol::Names;

use super::{Alarm, Calls, MAX_OUTSTANDING, UNSENT_NS};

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
    /// When a job last ended, or was admitted alone.
    pub progress_ns: u64,
    names: Names,
}

impl Jobs {
    pub fn oldest(&self) -> Option<u64> {
        self.open.keys().next().copied()
    }

    pub fn open_names(&self) -> impl Iterator<Item = &str> {
        self.open.values().map(|name| name.map_or("a job", |index| &self.names.all()[index as usize]))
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
