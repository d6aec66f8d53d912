//! Runs a temporary instance ahead, and notes what it does. Its timers fire, its syncs complete, and its
//! calls time out unless their replies are known.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::traffic::Traffic;
use crate::guest::{Plugin, Saved, Trap, Work};
use crate::node::calls::{Due, is_service};
use crate::node::core::VirtualWorld;
use crate::node::runner::Runner;
use crate::node::runner::copies::{Instance, NoCopy, RunningCopy, saved_bytes, snapshot};
use crate::node::swap::diff::{container, differences, is_permutation};
use crate::node::task_names::{Counts, count_tasks, summarize};
use crate::node::{Environment, Event};

/// The number of time steps for which the running copy is simulated. Each is four times as long as the last,
/// up to an hour, so that both short deadlines and long leases expire.
pub const STEPS: u32 = 12;
const FIRST_STEP_NS: u64 = 250_000_000;
const MAX_STEP_NS: u64 = 3_600_000_000_000;

/// The number of steps that take about as long as the node queues client requests in one hold.
const SHORT_STEPS: u32 = 2;

/// The budget of the running copy, which stops after the step that exceeds either limit. Other copies get
/// four times as much.
const MAX_EVENTS: usize = 2048;
const MAX_BYTES: usize = 2 << 20;

/// A timer ID that is never assigned. It is small enough for JavaScript's numbers.
const UNKNOWN_TIMER: u64 = 1 << 52;

/// How a state has changed, by path.
pub type Changes = BTreeMap<String, Change>;

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Change {
    pub is_erasure: bool,
    /// Describes the old and the new value. It is empty if values were only added, or if the state is not
    /// JSON.
    pub description: String,
}

#[derive(Default, Serialize, Deserialize)]
pub struct Forecast {
    pub traffic: Traffic,
    pub changes: Changes,
    /// The copy's last report of its variables, if that was requested.
    pub variables: Option<String>,
    /// The copy's tasks at the start, after [`SHORT_STEPS`], and after [`STEPS`].
    pub tasks: [Counts; 3],
    /// The names of the tasks that have waited for a call.
    pub callers: BTreeSet<String>,
    /// The destinations of the calls that have timed out.
    unanswered: BTreeSet<String>,
    has_called_outside: bool,
    pub keeps_timers: bool,
    pub has_trapped: bool,
    pub step: u32,
    events: usize,
    budget: usize,
    polls_timers: bool,
}

impl Forecast {
    pub fn new(plugin: &Plugin) -> Forecast {
        Forecast { polls_timers: plugin.polls_timers(), budget: 4, ..Forecast::default() }
    }

    /// Builds a forecast from the task list alone, for when no copy is run. It assumes that the tasks never
    /// end.
    pub fn of_work(work: &[Work], has_timers: bool) -> Forecast {
        let mut forecast = Forecast { keeps_timers: has_timers, has_trapped: true, ..Forecast::default() };
        forecast.note_work(0, work);
        forecast
    }

    /// The tasks with which the copy started.
    pub fn first_tasks(&self) -> &Counts {
        &self.tasks[0]
    }

    pub fn is_complete(&self) -> bool {
        !self.has_trapped && self.step >= STEPS
    }

    /// Whether a task has stopped at a call to a service, which would have replied.
    pub fn has_called_service(&self) -> bool {
        self.has_called_outside || self.unanswered.iter().any(|name| is_service(name))
    }

    /// Describes, for the log, the work that this forecast could not observe.
    pub fn unchecked(&self) -> Option<String> {
        let replies = summarize(self.unanswered.iter().map(String::as_str));
        let replies = replies.map(|names| format!("the work that follows a reply from {names}"));
        let cause =
            if self.has_trapped { "crashed or hung" } else { "reached its limit of events or output" };
        let rest =
            (!self.is_complete()).then(|| format!("later work, because its copy of the plugin {cause}"));
        replies.into_iter().chain(rest).reduce(|one, other| format!("{one}, or {other}"))
    }

    pub fn changes_now<E: Environment>(&self, instance: &mut Instance<E>, saved: &Saved) -> Option<Changes> {
        if self.has_trapped { None } else { Some(changes(saved, &snapshot(instance)?)) }
    }

    pub fn run_until<E: Environment>(&mut self, instance: &mut Instance<E>, last_step: u32) {
        if self.step == 0 {
            self.observe(instance);
        }
        while self.step < last_step
            && !self.has_trapped
            && self.events < self.budget * MAX_EVENTS
            && self.traffic.bytes < self.budget * MAX_BYTES
        {
            self.has_trapped = self.advance(instance).is_err();
            self.observe(instance);
        }
    }

    /// Runs the events of the next step.
    pub fn advance<E: Environment>(&mut self, instance: &mut Instance<E>) -> Result<(), Trap> {
        let step_ns = FIRST_STEP_NS.saturating_mul(4u64.saturating_pow(self.step)).min(MAX_STEP_NS);
        self.step += 1;
        let core = &mut instance.host().core;
        let timeout = core.copy_timeout();
        (core.now_ns, core.world) =
            (core.now_ns.saturating_add(step_ns), core.world.map(|it| it.after(step_ns)));
        let mut poll = self.polls_timers.then_some(Event::Timer(UNKNOWN_TIMER));
        // Limit the number of events. Syncs complete at once, so a loop of them would never let the step end.
        for _ in 0..core.calls.wakeups().len() + MAX_EVENTS {
            let core = &mut instance.host().core;
            let due = core.calls.pop_due(core.now_ns, true).map(|due| match due {
                Due::Timer(timer) => Event::Timer(timer),
                Due::Synced(call) => Event::Synced(call),
                Due::TimedOut(call, identity) => {
                    let reply = core.replies.answer(call, identity.digest).filter(|_| core.uses_replies);
                    reply.unwrap_or_else(|| {
                        let name = core.calls.destination(identity);
                        self.has_called_outside |= core.environment.is_outside_service(name);
                        self.unanswered.insert(name.to_owned());
                        Event::timeout(call)
                    })
                }
            });
            let Some(event) = due.or(poll.take()) else { break };
            self.events += 1;
            instance.within(timeout, |copy| event.deliver(copy))?;
        }
        Ok(())
    }

    fn observe<E: Environment>(&mut self, instance: &mut Instance<E>) {
        let core = &mut instance.host().core;
        core.outbox.messages().for_each(|(dest, body)| self.traffic.add(self.step, dest, body));
        core.outbox.clear();
        for change in core.scratch_disk.iter_mut().flat_map(|disk| disk.log.drain(..)) {
            self.traffic.add_write(self.step, &change);
        }
        if self.has_trapped || self.step > STEPS {
            return;
        }
        self.keeps_timers = core.calls.next_alarm_ns(true).is_some();
        if let Some(sample) = [0, SHORT_STEPS, STEPS].iter().position(|step| *step == self.step) {
            match instance.work() {
                Ok(work) => self.note_work(sample, &work),
                Err(_) => self.has_trapped = true,
            }
        }
    }

    /// Stores a sample of the task list. It also fills the later samples, in case the copy stops before they
    /// are taken.
    fn note_work(&mut self, sample: usize, work: &[Work]) {
        self.tasks[sample..].fill(count_tasks(work));
        self.callers.extend(work.iter().filter(|work| work.is_calling).map(|work| work.name.clone()));
    }
}

/// Starts a temporary instance of `plugin` from `saved`, and returns the first state that it saves.
pub fn started_state<E: Environment>(
    runner: &mut Runner<E>,
    plugin: &Plugin,
    saved: &Saved,
) -> Option<Saved> {
    let world = runner.core().present();
    runner.with_reloaded(plugin, saved, world, |instance| {
        let mut forecast = Forecast::new(plugin);
        (1..=STEPS).find_map(|step| {
            snapshot(instance).or_else(|| {
                forecast.run_until(instance, step);
                None
            })
        })
    })?
}

/// A copy of the running instance that runs ahead. It does not need the saved state until it has ended.
pub struct Ahead {
    pub world: VirtualWorld,
    /// The flag says whether the copy has saved its last state.
    copy: RunningCopy<(Forecast, bool)>,
}

impl Ahead {
    pub fn start<E: Environment>(runner: &mut Runner<E>, with_variables: bool) -> Ahead {
        let (plugin, world) = (runner.plugin.clone(), runner.core().present());
        let copy = runner.start_running_copy(world, |copy| {
            let mut forecast = Forecast { budget: 1, ..Forecast::new(&plugin) };
            forecast.has_trapped = copy.set_probation(false).is_err();
            copy.host().core.send_withheld();
            copy.host().core.remove_barrier();
            forecast.run_until(copy, STEPS);
            let (has_state, state) =
                if forecast.has_trapped { Default::default() } else { saved_bytes(copy) };
            let variables =
                (with_variables && !forecast.has_trapped).then(|| copy.variables().ok()?).flatten();
            ((Forecast { variables, ..forecast }, has_state), state)
        });
        Ahead { world, copy }
    }

    /// Waits for the copy. Only the process that has started it can do that.
    pub fn joined<E: Environment>(self, runner: &mut Runner<E>) -> Ahead {
        Ahead { copy: RunningCopy::Finished(runner.join(self.copy)), ..self }
    }

    /// The copy's forecast, with its changes since the running instance has saved `saved`.
    pub fn forecast<E: Environment>(self, runner: &mut Runner<E>, saved: &Saved) -> Result<Forecast, NoCopy> {
        let ((forecast, has_state), bytes) = runner.join(self.copy)?;
        let changes = if has_state { changes(saved, &Saved { bytes, ..*saved }) } else { Changes::new() };
        Ok(Forecast { changes, ..forecast })
    }
}

/// Returns the differences between two states, by path. A change inside an array counts as a change of the
/// array, and a new entry as a change of its map.
pub fn changes(before: &Saved, after: &Saved) -> Changes {
    let (before, after, mut changes) = (&before.bytes, &after.bytes, Changes::new());
    if before == after {
        return changes;
    }
    let Some((lost, gained)) = differences(before, after).zip(differences(after, before)) else {
        return (!is_permutation(before, after)).then(Default::default).into_iter().collect();
    };
    for loss in lost {
        let change = changes.entry(container(&loss.path).to_owned()).or_default();
        change.is_erasure |= loss.is_erasure && !loss.clears_mark;
        change.description = loss.to_string();
    }
    for gain in gained {
        let path = container(&gain.path);
        let map =
            path.rsplit_once('.').filter(|(map, _)| !map.is_empty() && gain.is_dropped && path == gain.path);
        changes.entry(map.map_or(path, |(map, _)| map).to_owned()).or_default();
    }
    changes
}

#[cfg(test)]
mod tests {
    use super::{Saved, changes};

    #[test]
    fn a_value_that_moves_to_another_field_is_a_change() {
        for (before, after, paths) in [
            (r#"{"queue":[7],"done":[]}"#, r#"{"queue":[],"done":[7]}"#, ".done .queue"),
            (
                r#"{"held":{"a":1,"b":2},"done":{"c":3}}"#,
                r#"{"held":{"b":2},"done":{"a":1,"c":3}}"#,
                ".done .held.a",
            ),
            (r#"{"set":[1,2],"none":null}"#, r#"{"set":[2,1],"none":[]}"#, ""),
        ] {
            let [before, after] = [before, after].map(|it| Saved { version: 1, bytes: it.into() });
            assert_eq!(Vec::from_iter(changes(&before, &after).into_keys()).join(" "), paths);
        }
    }
}
