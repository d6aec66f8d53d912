//! Finds the work that the state and the start hook would not bring back, by comparing the forecasts of the
//! running copy and a reloaded copy.
//!
//! - The **running copy** has the guest's memory. A **reloaded copy** has only loaded the saved state, as a
//!   successor would.
//! - A **comparison** of their forecasts may yield a **finding**: work that only the running copy does.
//! - A **suspect** is a task that may hold that work, because the reloaded copy has fewer tasks of its name.
//! - A **control** is a further reloaded copy with other clocks and random numbers. It shows which differences
//!   arise anyway.

pub(super) mod finding;
pub(super) mod forecast;
pub(super) mod traffic;

use serde::{Deserialize, Serialize};

use self::finding::{Finding, LostWork};
use self::forecast::{Ahead, Changes, Forecast, STEPS, changes};
use super::schedule::Peers;
use crate::guest::{Plugin, Saved, Work};
use crate::node::core::{Core, VirtualWorld};
use crate::node::environment::Environment;
use crate::node::runner::Runner;
use crate::node::runner::copies::{INIT_AHEAD_NS, Instance, NoCopy};
use crate::node::task_names::{Counts, count, count_of, count_tasks};

/// A reloaded copy runs for more steps than the running copy, because its loops may be in another phase. The
/// control copy runs longer still, which reveals the message fields that are counters.
const RELOADED_STEPS: u32 = 32;
const CONTROL_STEPS: u32 = 40;

/// The result of a comparison of copies.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Comparison {
    pub finding: Option<Finding>,
    /// What the running copy changed in its state. The start hook of a successor may do the same.
    pub changes: Changes,
    /// Describes any work that the comparison could not observe, for the log.
    pub unchecked: Option<String>,
    /// Whether the node has no means to copy the guest, so that only its task list was examined.
    pub lacks_copy: bool,
    pub variables: Option<Outlook>,
}

/// What will become of the running guest's changed variables.
#[derive(Serialize, Deserialize)]
pub(super) struct Outlook {
    /// The running copy's last report, unless the copy has stopped at a call to a service.
    pub report: Option<String>,
    /// The finding to wait for, if the variables may return to their first values.
    pub finding: Finding,
}

/// The tasks that have crashed in the running instance. It still lists them.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum Crashed {
    #[default]
    Nothing,
    OnlyHandlers,
    Background,
}

/// How a reloaded copy of one version compares with the running copy.
enum Reloaded {
    /// The version cannot load the state.
    Fails,
    KeepsAllWork,
    Loses(Finding),
}

/// The state and the tasks of the running instance, and the forecast of its copy.
struct Running<'a> {
    saved: &'a Saved,
    work: &'a [Work],
    crashed: Crashed,
    forecast: Forecast,
    world: VirtualWorld,
}

/// Looks for work that would be lost if `incoming` took over with this state.
pub(super) fn compare_copies<E: Environment>(
    runner: &mut Runner<E>,
    incoming: &Plugin,
    saved: &Saved,
    mut work: Vec<Work>,
    crashed: Crashed,
    earlier: Option<&Finding>,
    run_ahead: impl FnOnce(&mut Runner<E>) -> Ahead,
) -> Comparison {
    let outgoing = runner.plugin.clone();
    // Ignore the handlers whose requests have failed. They block the swap only if they have effects in the
    // copy.
    let core = runner.core();
    work.retain(|work| {
        work.request.is_none_or(|it| core.requests.get(it).is_some() || !core.is_unanswered(it))
    });
    let work = &work[..];
    let has_timers = runner.core().calls.has_timers();
    // A plugin without `handover` may have hidden work: it does not list its runtime's timers, and its
    // `load` may repeat the calls of `init`.
    let is_opaque = !outgoing.has_handover();
    runner.core().state_bytes = saved.bytes.len();
    let ahead = can_act(runner, work).then(|| run_ahead(runner));
    let world = ahead.as_ref().map_or_else(|| runner.core().present(), |ahead| ahead.world);
    let copy = ahead.map(|ahead| ahead.forecast(runner, saved));
    let lacks_copy = matches!(copy, Some(Err(NoCopy::Impossible)));
    let unchecked =
        copy.as_ref().and_then(|copy| copy.as_ref().unwrap_or(&Forecast::of_work(&[], false)).unchecked());
    let copy = copy.and_then(Result::ok);
    // If no copy could run, assume that an open call belongs to work that would be lost.
    let is_unknown = copy.is_none() && runner.core().calls.has_calls();
    let forecast = copy.unwrap_or_else(|| Forecast::of_work(work, has_timers));
    let needs_reload = forecast.traffic.bytes > 0
        || !forecast.changes.is_empty()
        || work.iter().any(|work| !work.is_from_start)
        || is_opaque && (forecast.keeps_timers || runner.has_called_in_init());
    let running = Running { saved, work, crashed, forecast, world };
    let reload =
        if needs_reload { compare_with(runner, &outgoing, &running) } else { Reloaded::KeepsAllWork };
    let finding = match reload {
        Reloaded::Loses(finding) => Some(finding).filter(|_| !is_restarted_by(runner, incoming, &running)),
        Reloaded::KeepsAllWork => None,
        Reloaded::Fails => match compare_with(runner, incoming, &running) {
            Reloaded::Loses(finding) => Some(finding),
            // The handover refuses a version that fails.
            Reloaded::KeepsAllWork | Reloaded::Fails => None,
        },
    };
    let finding = finding
        .or_else(|| is_unknown.then(|| running.finding(LostWork::Tasks, &running.forecast, runner.core())));
    // The node does not serve during a comparison. Delay the next one, so that comparisons take at most a
    // tenth of its time.
    let rest_ns = 10 * runner.core().environment.now_ns().saturating_sub(world.now_ns);
    let since_ns = runner.core().now_ns + rest_ns;
    let finding = finding.map(|finding| finding.valid_from(since_ns, earlier));
    let own = &running.forecast;
    let variables = own.variables.clone().map(|report| Outlook {
        report: Some(report).filter(|_| !own.has_called_service()),
        finding: running.finding(LostWork::Variable, own, runner.core()).valid_from(since_ns, earlier),
    });
    Comparison { finding, changes: running.forecast.changes, unchecked, lacks_copy, variables }
}

/// Whether the guest, which has these tasks, can do anything without a further message.
pub(super) fn can_act<E: Environment>(runner: &mut Runner<E>, work: &[Work]) -> bool {
    let has_own_timers = runner.plugin.polls_timers() && (!runner.plugin.has_handover() || !work.is_empty());
    has_own_timers || runner.core().calls.has_timers() || runner.core().calls.has_calls()
}

/// Whether `incoming` restarts the work that the running version would not.
fn is_restarted_by<E: Environment>(runner: &mut Runner<E>, incoming: &Plugin, running: &Running<'_>) -> bool {
    !runner.runs(incoming) && matches!(compare_with(runner, incoming, running), Reloaded::KeepsAllWork)
}

fn compare_with<E: Environment>(runner: &mut Runner<E>, plugin: &Plugin, running: &Running<'_>) -> Reloaded {
    let copy =
        runner.with_reloaded(plugin, running.saved, running.world, |it| running.run_reloaded(plugin, it));
    let Some((reloaded, mut erased)) = copy else { return Reloaded::Fails };
    if !erased.is_empty()
        && let Some(started) = forecast::started_state(runner, plugin, running.saved)
    {
        // Ignore the changes that `load` and the start hook make immediately, because the verification
        // checks those. After a crash, ignore all erasures: the running copy may lack them only because
        // its task has stopped.
        let at_once = changes(running.saved, &started);
        erased.retain(|path, _| !at_once.contains_key(path) && running.crashed == Crashed::Nothing);
    }
    let unexplained = running.forecast.changes.keys().find(|path| !reloaded.changes.contains_key(*path));
    let work = missing_message(runner, plugin, running, &reloaded)
        .or_else(|| unexplained.cloned().map(LostWork::Change))
        .or_else(|| lost_tasks(runner, running, &reloaded))
        .or_else(|| erased.into_keys().next().map(LostWork::Erasure));
    work.map_or(Reloaded::KeepsAllWork, |work| {
        Reloaded::Loses(running.finding(work, &reloaded, runner.core()))
    })
}

fn missing_message<E: Environment>(
    runner: &mut Runner<E>,
    plugin: &Plugin,
    running: &Running<'_>,
    reloaded: &Forecast,
) -> Option<LostWork> {
    let traffic = &running.forecast.traffic;
    traffic.first_missing(&reloaded.traffic, None)?;
    let mut control = Forecast::new(plugin);
    if reloaded.traffic.bytes > 0 {
        runner.with_reloaded(plugin, running.saved, running.world.after(INIT_AHEAD_NS), |it| {
            control.run_until(it, CONTROL_STEPS)
        });
    }
    let (dest, body) = traffic.first_missing(&reloaded.traffic, Some((&control.traffic, reloaded.step)))?;
    Some(LostWork::Message { dest: dest.to_owned(), body: body.to_owned() })
}

/// Finds tasks that a swap would lose, although neither the messages nor the state show a difference.
fn lost_tasks<E: Environment>(
    runner: &Runner<E>,
    running: &Running<'_>,
    reloaded: &Forecast,
) -> Option<LostWork> {
    let (own, crashed) = (&running.forecast, running.crashed);
    if !runner.guest.has_handover() {
        return (own.keeps_timers && !reloaded.keeps_timers).then_some(LostWork::EndlessTasks);
    }
    // The guest still lists the calls and timers of a crashed handler. They are not lost work, because
    // its request has failed.
    if crashed == Crashed::OnlyHandlers {
        return None;
    }
    // Skip the tasks that make calls, because the comparison of messages covers them. That does not apply
    // after a crash, which may have kept a task from sending.
    let is_caller = |name: &&String| {
        crashed == Crashed::Nothing && (own.callers.contains(*name) || reloaded.callers.contains(*name))
    };
    // The start hook may restart a task under another name, so only the totals of the unmatched tasks
    // count.
    let has_more = |unmatched: fn(&Forecast, &Forecast, &str) -> usize| {
        let total = |tasks: &Counts, one, other| -> usize {
            tasks.keys().filter(|name| !is_caller(name)).map(|name| unmatched(one, other, name)).sum()
        };
        total(&running.own_tasks(), own, reloaded) > total(reloaded.first_tasks(), reloaded, own)
    };
    if has_more(lasting_surplus) {
        return Some(if own.is_complete() { LostWork::EndlessTasks } else { LostWork::Tasks });
    }
    // A short-lived task matters only if the state changes. A loop that changes the same values would
    // hide the task's changes.
    let may_hide = !own.changes.is_empty();
    (may_hide && has_more(exclusive_count)).then_some(LostWork::Tasks)
}

/// How many more tasks of this name `one` has from its start to its end than `other` ever has.
fn lasting_surplus(one: &Forecast, other: &Forecast, name: &str) -> usize {
    let [first, _, last] = &one.tasks;
    count_of(first, name).min(count_of(last, name)).saturating_sub(peak_count(other, name))
}

/// How many tasks of this name `one` starts with, if `other` never has such a task.
fn exclusive_count(one: &Forecast, other: &Forecast, name: &str) -> usize {
    if peak_count(other, name) == 0 { count_of(one.first_tasks(), name) } else { 0 }
}

fn peak_count(forecast: &Forecast, name: &str) -> usize {
    forecast.tasks.iter().map(|tasks| count_of(tasks, name)).max().unwrap_or(0)
}

impl Running<'_> {
    /// Counts the tasks that do not come from the start hook, so that a new instance may lack them.
    fn own_tasks(&self) -> Counts {
        count(self.work.iter().filter(|work| !work.is_from_start).map(|work| &*work.name))
    }

    /// Runs a reloaded copy until it has matched the running copy's changes and messages, or reaches its
    /// limit. If it makes calls, also returns the values that it erases and the running copy does not.
    fn run_reloaded<E: Environment>(
        &self,
        plugin: &Plugin,
        instance: &mut Instance<E>,
    ) -> (Forecast, Changes) {
        let (own, mut reloaded) = (&self.forecast, Forecast::new(plugin));
        let mut erased: Option<Changes> = None;
        // A loop may set and clear a value periodically, so an erasure counts only if it persists over
        // several steps.
        for step in STEPS..STEPS + 4 {
            reloaded.run_until(instance, step);
            let may_erase = reloaded.traffic.has_calls
                && (own.is_complete() || !own.keeps_timers)
                && erased.as_ref().is_none_or(|it| !it.is_empty());
            if !may_erase && own.changes.keys().all(|path| reloaded.changes.contains_key(path)) {
                break;
            }
            let changes = reloaded.changes_now(instance, self.saved).unwrap_or_default();
            let is_erased = |path: &String| {
                may_erase
                    && changes.get(path).is_some_and(|it| it.is_erasure)
                    && !own.changes.contains_key(path)
            };
            erased.get_or_insert_with(|| changes.clone()).retain(|path, _| is_erased(path));
            reloaded.changes.extend(changes);
        }
        if own.traffic.first_missing(&reloaded.traffic, None).is_some() {
            reloaded.run_until(instance, RELOADED_STEPS);
        }
        (reloaded, erased.unwrap_or_default())
    }

    fn finding<E>(&self, work: LostWork, reloaded: &Forecast, core: &Core<E>) -> Finding {
        let (first, peers) = (self.forecast.first_tasks(), work.peers(core));
        // During an outage, also suspect the start hook's tasks, because one of its loops may have spawned
        // the retries.
        let candidates = if peers == Peers::Unreachable { first.clone() } else { self.own_tasks() };
        let restarted = candidates.into_keys().map(|name| (count_of(reloaded.first_tasks(), &name), name));
        let suspects: Counts = restarted
            .filter(|(count, name)| count_of(first, name) > *count)
            .map(|(count, name)| (name, count))
            .collect();
        Finding::new(work, suspects, &count_tasks(self.work), &self.forecast, peers)
    }
}
