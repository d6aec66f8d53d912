//! Finds the work that the state and the start hook would not bring back, by comparing a copy of the running instance with a reloaded one.
//!
//! A comparison is expensive, so its finding holds until there is a sign that the work has ended.

use glomers_protocol::json;

use super::super::Node;
use super::super::core::{Core, VirtualWorld};
use super::super::environment::Environment;
use super::copies::{INIT_AHEAD_NS, Instance};
use super::drain::Occasion;
use super::forecast::{Changes, Counts, Forecast, STEPS, changes, count};
use super::obstacle::{LostWork, Obstacle, summarize};
use crate::guest::{Plugin, Saved, Work};

/// A reloaded copy may be in another phase of its loops, so it runs longer. Its control runs longer still, which shows counters.
const RELOADED_STEPS: u32 = 32;
const CONTROL_STEPS: u32 = 40;

/// The first interval between comparisons: after a sign that the work has ended, without such a sign, and if
/// the list of tasks is expected to give one.
const SHORT_INTERVAL_NS: u64 = 50_000_000;
const INTERVAL_NS: u64 = 1_000_000_000;
const LONG_INTERVAL_NS: u64 = 8_000_000_000;

/// Doubles the interval between comparisons each time that one finds lost work.
#[derive(Clone, Copy)]
struct Backoff {
    since_ns: u64,
    doublings: u32,
}

impl Backoff {
    const MAX_DOUBLINGS: u32 = 5;
    /// Bounds the delay of a swap whose work has ended without any sign.
    const MAX_INTERVAL_NS: u64 = 32_000_000_000;

    fn new(since_ns: u64) -> Backoff {
        Backoff { since_ns, doublings: 0 }
    }

    fn doubled(self, since_ns: u64) -> Backoff {
        Backoff { since_ns, doublings: Self::MAX_DOUBLINGS.min(self.doublings + 1) }
    }

    fn has_elapsed(self, first_interval_ns: u64, now_ns: u64) -> bool {
        now_ns.saturating_sub(self.since_ns) >= Self::MAX_INTERVAL_NS.min(first_interval_ns << self.doublings)
    }
}

pub(super) struct Finding {
    pub work: LostWork,
    /// Names the tasks that may hold it.
    names: Option<String>,
    /// The tasks of which the running instance has more than a reloaded one, each with the number that comes back.
    suspects: Counts,
    /// By how many it had more in the comparison, and when they were last listed.
    surplus: usize,
    last_surplus: usize,
    /// Whether there are suspects, and the running copy repeats the missing message.
    pub is_retried: bool,
    /// Whether the suspects also come and go, so that they are the tasks that retry. The list of tasks then
    /// shows when the work has ended, which costs much less than a comparison.
    has_retrying_tasks: bool,
    /// Whether the work may end while requests wait.
    may_end_soon: bool,
    /// Whether the guest has sent a message like the missing one, or that message is for an unreachable peer.
    has_sent: bool,
    backoff: Backoff,
    /// When the tasks were last listed while the peer was unreachable.
    unreachable_ns: Option<u64>,
}

impl Finding {
    pub fn obstacle(&self) -> Obstacle {
        Obstacle::Lost(self.work.clone(), self.names.clone())
    }

    /// Whether holding requests can help. While calls are open, only a hold leads to the next comparison.
    pub fn may_end_soon<E>(&self, core: &Core<E>, has_calls: bool) -> bool {
        has_calls && self.has_expired(core) || self.may_end_soon && !self.is_for_unreachable(core)
    }

    fn has_expired<E>(&self, core: &Core<E>) -> bool {
        // Tasks that retry are unlikely to end before their peer is back, and the list shows if they do.
        let is_listed = self.has_retrying_tasks || self.surplus > 0 && self.is_for_unreachable(core);
        self.backoff.has_elapsed(if is_listed { LONG_INTERVAL_NS } else { INTERVAL_NS }, core.now_ns)
    }

    fn is_for_unreachable<E>(&self, core: &Core<E>) -> bool {
        matches!(&self.work, LostWork::Message { dest, .. } if core.calls.is_unreachable(dest, core.now_ns))
    }

    /// Returns true if the guest has just sent a message like the missing one. A batch is empty at that moment.
    pub fn note_output<E>(&mut self, core: &Core<E>) -> bool {
        let LostWork::Message { dest, body } = &self.work else { return false };
        let is_alike =
            |(to, sent): (&str, &str)| to == dest && json::field(sent, "type") == json::field(body, "type");
        let is_new = !self.has_sent && core.outbox.messages().any(is_alike);
        self.has_sent |= is_new;
        is_new
    }

    /// Whether even a list of the tasks would be wasted, because they retry to a peer that is still unreachable.
    pub fn is_recent<E>(&self, core: &Core<E>) -> bool {
        self.is_for_unreachable(core) && self.unreachable_ns.is_some_and(|it| core.now_ns < it + INTERVAL_NS)
    }

    pub fn still_holds<E>(&mut self, core: &Core<E>, work: &[Work], occasion: Occasion) -> bool {
        let surplus = surplus(&self.suspects, work);
        // Retries never end in a copy, which has no network. They show themselves by coming and going.
        self.may_end_soon |= surplus != self.surplus && matches!(self.work, LostWork::Message { .. });
        let is_reachable = !self.is_for_unreachable(core);
        let has_changed = std::mem::replace(&mut self.last_surplus, surplus) != surplus;
        if !is_reachable {
            self.unreachable_ns = Some(core.now_ns);
        } else if self.unreachable_ns.take().is_some() {
            // The retries need a moment after their peer is back.
            self.backoff = Backoff::new(core.now_ns);
        } else {
            // During an outage, the callbacks of lost calls would change the number too.
            self.has_retrying_tasks |= self.is_retried && has_changed;
        }
        // Some suspects may be harmless and last, such as the callbacks of lost calls.
        let has_one_ended = self.suspects.keys().any(|name| work.iter().all(|work| work.name != *name));
        let is_batch = self.surplus == 0 && is_reachable;
        match occasion {
            _ if self.surplus > 0 && surplus == 0 => false,
            Occasion::EndOfHold if is_batch => false,
            _ if is_batch && self.has_sent || is_reachable && has_one_ended => {
                self.backoff.doublings > 0 && !self.backoff.has_elapsed(SHORT_INTERVAL_NS, core.now_ns)
            }
            _ => !self.has_expired(core),
        }
    }
}

fn surplus(suspects: &Counts, work: &[Work]) -> usize {
    let counts = count(work.iter().map(|work| &*work.name));
    suspects.iter().map(|(name, restarted)| number(&counts, name).saturating_sub(*restarted)).sum()
}

fn number(counts: &Counts, name: &str) -> usize {
    counts.get(name).copied().unwrap_or(0)
}

/// The running instance, and its copy.
struct Running<'a> {
    saved: &'a Saved,
    work: &'a [Work],
    forecast: Forecast,
    world: VirtualWorld,
}

impl<E: Environment> Node<E> {
    /// The work that would be lost if `incoming` took over with this state.
    pub(super) fn lost_work(
        &mut self,
        incoming: &Plugin,
        saved: &Saved,
        mut work: Vec<Work>,
    ) -> Option<Obstacle> {
        let (outgoing, world) = (self.versions.running.clone(), self.core().present());
        // A handler whose request has failed or expired is judged only by what its copy does.
        let core = self.core();
        work.retain(|work| {
            work.request.is_none_or(|it| core.requests.get(it).is_some() || !core.is_unanswered(it))
        });
        let work = &work[..];
        let has_timers = self.core().calls.has_timers();
        // Without `handover`, a runtime's own timers are not listed, and `load` may repeat `init` with its calls.
        let is_opaque = !outgoing.has_handover();
        let can_act = has_timers
            || self.core().calls.has_calls()
            || outgoing.polls_timers() && (is_opaque || !work.is_empty());
        let copy = if can_act { self.forecast_running(saved, world) } else { None };
        // Without a copy, nothing shows what an open call holds.
        let is_unknown = copy.is_none() && self.core().calls.has_calls();
        let forecast = copy.unwrap_or_else(|| Forecast::of_work(work, has_timers));
        let needs_reload = forecast.traffic.bytes > 0
            || !forecast.changes.is_empty()
            || work.iter().any(|work| !work.is_from_start)
            || is_opaque && (forecast.keeps_timers || self.has_called_in_init());
        let running = Running { saved, work, forecast, world };
        let mut finding = if needs_reload { self.compare_with(&outgoing, &running).flatten() } else { None };
        // The new version may be the first to restart this work.
        finding.take_if(|_| {
            incoming.digest != outgoing.digest && matches!(self.compare_with(incoming, &running), Some(None))
        });
        let finding = finding
            .or_else(|| is_unknown.then(|| running.finding(LostWork::Tasks, &running.forecast, self.core())));
        // The node does not serve during a comparison, so it spends at most a tenth of its time on them.
        let rest_ns = 10 * self.environment().now_ns().saturating_sub(world.now_ns);
        let since_ns = self.core().now_ns + rest_ns;
        let pending = self.versions.pending.as_mut()?;
        let backoff = pending
            .finding
            .as_ref()
            .map_or(Backoff::new(since_ns), |earlier| earlier.backoff.doubled(since_ns));
        pending.finding = finding.map(|it| Finding { backoff, ..it });
        pending.changes = running.forecast.changes;
        pending.finding.as_ref().map(Finding::obstacle)
    }

    /// Returns `None` if `plugin` cannot load the state.
    fn compare_with(&mut self, plugin: &Plugin, running: &Running<'_>) -> Option<Option<Finding>> {
        let (reloaded, mut erased) =
            self.with_reloaded(plugin, running.saved, running.world, |it| running.run_reloaded(plugin, it))?;
        if !erased.is_empty()
            && let Some(started) = self.started_state(plugin, Some(running.saved))
        {
            // The verification judges what `load` and the start hook change at once. A task that has crashed changes nothing any more.
            let at_once = changes(running.saved, &started);
            erased.retain(|path, _| !at_once.contains_key(path) && self.crashed_tasks().is_empty());
        }
        let unexplained = running.forecast.changes.keys().find(|path| !reloaded.changes.contains_key(*path));
        let work = self
            .missing_message(plugin, running, &reloaded)
            .or_else(|| unexplained.cloned().map(LostWork::Change))
            .or_else(|| self.lost_tasks(running, &reloaded))
            .or_else(|| erased.into_keys().next().map(LostWork::Erasure));
        Some(work.map(|work| running.finding(work, &reloaded, self.core())))
    }

    fn missing_message(
        &mut self,
        plugin: &Plugin,
        running: &Running<'_>,
        reloaded: &Forecast,
    ) -> Option<LostWork> {
        let traffic = &running.forecast.traffic;
        traffic.first_missing(&reloaded.traffic, None)?;
        let mut control = Forecast::new(plugin);
        if reloaded.traffic.bytes > 0 {
            self.with_reloaded(plugin, running.saved, running.world.after(INIT_AHEAD_NS), |it| {
                control.run_until(it, CONTROL_STEPS)
            });
        }
        let (dest, body) =
            traffic.first_missing(&reloaded.traffic, Some((&control.traffic, reloaded.step)))?;
        Some(LostWork::Message { dest: dest.to_owned(), body: body.to_owned() })
    }

    /// The tasks whose loss does not show in messages or in the state.
    fn lost_tasks(&self, running: &Running<'_>, reloaded: &Forecast) -> Option<LostWork> {
        let (own, crashed) = (&running.forecast, self.crashed_tasks());
        if !self.guest.lists_tasks() {
            return (own.keeps_timers && !reloaded.keeps_timers).then_some(LostWork::EndlessTasks);
        }
        // The calls and timers of a handler that has crashed stay on the list, but its request has failed.
        if !crashed.is_empty() && crashed.iter().all(|task| task.request.is_some()) {
            return None;
        }
        let most = |forecast: &Forecast, name: &str| {
            forecast.tasks.iter().map(|it| number(it, name)).max().unwrap_or(0)
        };
        // A task that calls is judged by its messages, unless it has crashed before it could send them.
        let is_caller = |name: &&String| {
            crashed.is_empty() && (own.callers.contains(*name) || reloaded.callers.contains(*name))
        };
        // The start hook may restart a task under another name, so only the totals of the unmatched tasks count.
        let has_more = |unmatched: &dyn Fn(&Forecast, &Forecast, &str) -> usize| {
            let lost: usize = running
                .own_tasks()
                .keys()
                .filter(|it| !is_caller(it))
                .map(|it| unmatched(own, reloaded, it))
                .sum();
            lost > reloaded.tasks[0]
                .keys()
                .filter(|it| !is_caller(it))
                .map(|it| unmatched(reloaded, own, it))
                .sum()
        };
        if has_more(&|one, other, name| {
            number(&one.tasks[0], name).min(number(&one.tasks[2], name)).saturating_sub(most(other, name))
        }) {
            return Some(if own.is_complete() { LostWork::EndlessTasks } else { LostWork::Tasks });
        }
        // A loop that changes the same values would hide what such a task changes.
        let may_hide = !own.changes.is_empty();
        (may_hide
            && has_more(&|one, other, name| {
                if most(other, name) == 0 { number(&one.tasks[0], name) } else { 0 }
            }))
        .then_some(LostWork::Tasks)
    }
}

impl Running<'_> {
    /// The tasks that no start begins by itself.
    fn own_tasks(&self) -> Counts {
        count(self.work.iter().filter(|work| !work.is_from_start).map(|work| &*work.name))
    }

    /// Runs a reloaded copy for as long as that may explain something. Also returns the values that only it erases after a call.
    fn run_reloaded<E: Environment>(
        &self,
        plugin: &Plugin,
        instance: &mut Instance<E>,
    ) -> (Forecast, Changes) {
        let (own, mut reloaded) = (&self.forecast, Forecast::new(plugin));
        let mut erased: Option<Changes> = None;
        // A value may come and go with the phase of a loop, so a difference must show in several steps.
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
        let [first, soon, _] = &self.forecast.tasks;
        // A loop of the start hook may spawn the tasks that retry.
        let is_unreachable =
            matches!(&work, LostWork::Message { dest, .. } if core.calls.is_unreachable(dest, core.now_ns));
        let candidates = if is_unreachable { first.clone() } else { self.own_tasks() };
        let restarted = candidates.into_keys().map(|name| (number(&reloaded.tasks[0], &name), name));
        let suspects: Counts = restarted
            .filter(|(count, name)| number(first, name) > *count)
            .map(|(count, name)| (name, count))
            .collect();
        let names = first.iter().flat_map(|(name, count)| std::iter::repeat_n(&**name, *count));
        let is_brief = |(name, count): (&String, &usize)| {
            number(soon, name) <= *count || self.forecast.callers.contains(name)
        };
        let surplus = surplus(&suspects, self.work);
        let is_repeated =
            matches!(&work, LostWork::Message { dest, body } if self.forecast.traffic.repeats(dest, body));
        Finding {
            names: summarize(names.filter(|name| suspects.is_empty() || suspects.contains_key(*name))),
            surplus,
            last_surplus: surplus,
            is_retried: surplus > 0 && is_repeated,
            has_retrying_tasks: false,
            may_end_soon: !matches!(work, LostWork::EndlessTasks) && suspects.iter().all(is_brief),
            work,
            suspects,
            has_sent: is_unreachable,
            backoff: Backoff::new(core.now_ns),
            unreachable_ns: None,
        }
    }
}
