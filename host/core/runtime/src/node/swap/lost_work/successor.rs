//! The comparison of a short pause. It runs the guest and its actual successor ahead in forked copies, and
//! compares their messages, disk writes and tasks. It saves no state, so it misses work that only changes the
//! state.

use super::forecast::{Forecast, STEPS};
use super::traffic::Fact;
use super::{CONTROL_STEPS, RELOADED_STEPS, can_act};
use crate::guest::{Plugin, Saved, Work};
use crate::node::Environment;
use crate::node::core::VirtualWorld;
use crate::node::outbox::Mark;
use crate::node::runner::Runner;
use crate::node::runner::copies::{INIT_AHEAD_NS, Instance};
use crate::node::task_names::{Counts, count, count_of};

/// What the running guest would do without further messages.
pub(in crate::node::swap) struct Expected {
    pub forecast: Forecast,
    /// Its tasks that do not come from the start hook.
    own_tasks: Counts,
    world: VirtualWorld,
}

impl Expected {
    /// Runs a copy of the guest, which has these tasks. Returns `None` if that copy fails.
    pub fn of<E: Environment>(runner: &mut Runner<E>, work: &[Work]) -> Option<Expected> {
        let (plugin, world) = (runner.plugin.clone(), runner.core().present());
        let forecast = if can_act(runner, work) {
            runner.with_running_copy(world, |copy| Forecast::of_running(&plugin, copy))?
        } else {
            let mut idle = Forecast::new(&plugin);
            idle.step = STEPS;
            idle
        };
        let own_tasks = count(work.iter().filter(|work| !work.is_from_start).map(|work| &*work.name));
        Some(Expected { forecast, own_tasks, world })
    }

    /// The facts that `plugin` leaves out when it has loaded `saved`. They come from the edit, if the complete
    /// search has found no lost work at this instant.
    pub fn edits<E: Environment>(
        &self,
        runner: &mut Runner<E>,
        plugin: &Plugin,
        saved: &Saved,
    ) -> Option<Vec<Fact>> {
        let (own, mut new) = (Some(&self.forecast.traffic).filter(|it| it.bytes > 0)?, Forecast::new(plugin));
        runner.with_reloaded(plugin, saved, self.world, |copy| new.run_until(copy, STEPS))?;
        own.lacking_in(&new.traffic)
    }

    /// Whether a successor does all that the guest would, apart from the `edited` facts. Its start has sent the
    /// messages since `mark`. Only a copy of the process takes the instance out of `successor`.
    pub fn is_met_by<E: Environment>(
        &self,
        runner: &mut Runner<E>,
        plugin: &Plugin,
        successor: &mut Option<Instance<E>>,
        (mark, edited): (Mark, &[Fact]),
    ) -> bool {
        let traffic = &self.forecast.traffic;
        if traffic.bytes == 0 && self.own_tasks.is_empty() {
            return true;
        }
        let mut run = |world, is_control: bool| {
            runner.in_subprocess(|runner, cpu_timer| {
                let mut forecast = forecast_of_start(runner, plugin, mark);
                forecast.traffic.edited = edited.to_vec();
                runner.with_replica(successor.take()?, world, |copy| {
                    copy.cpu_timer = Some(cpu_timer);
                    forecast.has_trapped = copy.set_probation(false).is_err();
                    forecast.run_until(copy, if is_control { CONTROL_STEPS } else { STEPS });
                    if traffic.first_missing(&forecast.traffic, None).is_some() {
                        forecast.run_until(copy, RELOADED_STEPS);
                    }
                });
                Some(forecast)
            })?
        };
        let Some(found) = run(self.world, false) else { return false };
        let mut has_same_data = || {
            let control = run(self.world.after(INIT_AHEAD_NS), true);
            control.is_some_and(|it| {
                traffic.first_missing(&found.traffic, Some((&it.traffic, found.step))).is_none()
            })
        };
        self.own_tasks
            .keys()
            .all(|it| count_of(found.first_tasks(), it) >= count_of(self.forecast.first_tasks(), it).max(1))
            && (traffic.first_missing(&found.traffic, None).is_none() || has_same_data())
    }
}

/// A forecast that has what a successor sent and wrote while it started.
fn forecast_of_start<E: Environment>(runner: &mut Runner<E>, plugin: &Plugin, mark: Mark) -> Forecast {
    let (mut forecast, core) = (Forecast::new(plugin), runner.core());
    core.outbox.split_off(mark).messages().for_each(|(dest, body)| forecast.traffic.add(0, dest, body));
    let staged = core.staged.clone().unwrap_or_default();
    staged.overlay.into_changes().iter().for_each(|change| forecast.traffic.add_write(0, change));
    staged.syncs.into_iter().for_each(|call| core.calls.synced(core.now_ns, call));
    forecast
}
