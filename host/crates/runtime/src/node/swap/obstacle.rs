//! The reasons why a guest cannot be replaced yet, and the checks that need no copy of it.

use std::fmt;

use glomers_protocol::quote;

use super::super::Node;
use super::super::environment::Environment;
use super::super::event::Event;
use super::copies::Instance;
use super::drain::{Occasion, PATIENCE_NS};
use super::finding::Validity;
use super::forecast::{Forecast, STEPS, count, count_tasks};
use super::saving::Readiness;
use super::traffic::without_id;
use crate::guest::{Guest, Trap, Work};

/// The number of tasks that a message names.
const MAX_NAMED: usize = 3;

/// A peer's request never expires. After this time, its handler is judged like any other task.
const MAX_REQUEST_AGE_NS: u64 = 5_000_000_000;

const START_HOOK: &str = "start that work in the start hook, which also runs after a swap";

pub(super) enum Obstacle {
    /// A write, a sync or a call to a reachable peer is open. Its effect may have happened, and the state does not show that yet.
    Calls(String),
    /// These handlers have not replied.
    Handlers(String),
    /// A guest without `handover` declines to save.
    Busy,
    /// A reloaded instance lacks this work, which these tasks may hold.
    Lost(LostWork, Option<String>),
    /// A task has crashed, and the state may show only a part of its update.
    HalfUpdate,
}

#[derive(Clone)]
pub(super) enum LostWork {
    /// Only the running copy sends or writes this.
    Message { dest: String, body: String },
    /// Only the running copy changes the state at this path.
    Change(String),
    /// Only the reloaded copy erases the value at this path.
    Erasure(String),
    /// Only the running copy has some tasks, whose effects are unknown.
    Tasks,
    /// Only the running copy has some tasks, which never end.
    EndlessTasks,
}

impl Obstacle {
    /// What the plugin's author can do about it.
    pub fn remedy(&self) -> String {
        match self {
            Obstacle::Calls(_) | Obstacle::Handlers(_) | Obstacle::HalfUpdate => String::new(),
            Obstacle::Busy => format!("; if that never ends, {START_HOOK}"),
            Obstacle::Lost(LostWork::Tasks | LostWork::EndlessTasks, _) => format!("; {START_HOOK}"),
            Obstacle::Lost(LostWork::Erasure(_), _) => {
                "; initialize a value only in `init`, and keep unsent data in the state".to_owned()
            }
            Obstacle::Lost(..) => format!("; keep its data in the state, and {START_HOOK}"),
        }
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (work, names) = match self {
            Obstacle::Calls(calls) => return write!(f, "is still waiting for {calls}"),
            Obstacle::Handlers(names) => return write!(f, "has not finished {names}"),
            Obstacle::Busy => return write!(f, "was still busy after {} s", PATIENCE_NS / 1_000_000_000),
            Obstacle::HalfUpdate => {
                return write!(
                    f,
                    "crashed in the middle of an update, so its state may show only half of it"
                );
            }
            Obstacle::Lost(work, names) => (work, names.as_deref().unwrap_or("a timer or a call")),
        };
        let place = |path: &str| {
            path.strip_prefix('.').map_or("the state".to_owned(), |it| format!("`{}`", quote(it)))
        };
        let lost = format!("has work that would not come back: {names}");
        match work {
            LostWork::Message { dest, body } => {
                write!(f, "{lost}, which has yet to send {} to {}", quote(&without_id(body)), quote(dest))
            }
            LostWork::Change(path) => write!(f, "{lost}, which has yet to change {}", place(path)),
            LostWork::Erasure(path) => write!(f, "would erase {} soon after a swap", place(path)),
            LostWork::Tasks | LostWork::EndlessTasks => write!(f, "{lost}"),
        }
    }
}

impl<E: Environment> Node<E> {
    /// Returns the guest's work, or an obstacle that is known without its state.
    pub(super) fn work_or_obstacle(
        &mut self,
        occasion: Occasion,
    ) -> Result<Result<Vec<Work>, Obstacle>, Trap> {
        let core = self.runner.core();
        let finding = self.versions.pending.as_ref().and_then(|pending| pending.finding.as_ref());
        if let Some(finding) =
            finding.filter(|finding| finding.is_recent(finding.work.peers(core), core.now_ns))
        {
            return Ok(Err(finding.obstacle()));
        }
        let awaited = core.calls.oldest_awaited(core.now_ns, occasion >= Occasion::EndOfHold);
        if let Some(calls) = awaited.and_then(|(awaited, _)| core.calls.describe(|call| call == awaited)) {
            return Ok(Err(Obstacle::Calls(calls)));
        }
        let work = self.work()?;
        let core = self.runner.core();
        if let Some(finding) = self.versions.pending.as_mut().and_then(|pending| pending.finding.as_mut()) {
            let (tasks, peers) = (count_tasks(&work), finding.work.peers(core));
            finding.note_tasks(&tasks, peers, core.now_ns);
            if finding.validity(&tasks, peers, occasion, core.now_ns) == Validity::Holds {
                return Ok(Err(finding.obstacle()));
            }
        }
        Ok(match self.open_handlers(&work) {
            Some(names) if !self.hands_over_requests(&work)? => Err(Obstacle::Handlers(names)),
            _ => Ok(work),
        })
    }

    /// Whether the state holds the handlers' requests, so that a reloaded instance answers them. The first "no" stands for the whole swap.
    fn hands_over_requests(&mut self, work: &[Work]) -> Result<bool, Trap> {
        let may_ask =
            self.versions.pending.as_ref().is_some_and(|it| !it.awaits_handlers && it.rollback.is_none());
        if !may_ask || work.iter().any(|work| work.request.is_some() && work.is_calling) {
            return Ok(false);
        }
        // Unlike `snapshot`, `save` declines at no cost while a handler's stack holds its request.
        let readiness = self.save_with(Event::Save, Guest::save_with_headroom)?;
        let (plugin, world) = (self.runner.plugin.clone(), self.core().present());
        let answers_all = |copy: &mut Instance<E>| {
            Forecast::new(&plugin).run_until(copy, STEPS);
            work.iter().filter_map(|work| work.request).all(|it| copy.host().core.requests.get(it).is_none())
        };
        let hands_over = match readiness {
            Readiness::With(saved) => {
                self.runner.with_reloaded(&plugin, &saved, world, answers_all) == Some(true)
            }
            _ => false,
        };
        self.pending_since(world.now_ns).awaits_handlers = !hands_over;
        Ok(hands_over)
    }

    pub(super) fn work(&mut self) -> Result<Vec<Work>, Trap> {
        self.list(Event::ListWork, Guest::work)
    }

    /// Names the handlers whose replies are awaited.
    pub(super) fn open_handlers(&mut self, work: &[Work]) -> Option<String> {
        let core = self.core();
        let is_open = |request| {
            core.requests
                .get(request)
                .is_some_and(|it| core.now_ns.saturating_sub(it.arrived_ns) < MAX_REQUEST_AGE_NS)
        };
        summarize(work.iter().filter(|work| work.request.is_some_and(is_open)).map(|work| &*work.name))
    }

    /// Describes an obstacle, with the tasks that cause it.
    pub(super) fn explain(&mut self, obstacle: &Obstacle) -> Result<String, Trap> {
        let work = self.work()?;
        let names = summarize(
            work.iter().filter(|work| !work.is_from_start || work.is_calling).map(|work| &*work.name),
        );
        Ok(match (obstacle, names) {
            (Obstacle::Busy, Some(names)) => format!("{obstacle} with {names}"),
            (Obstacle::Calls(_) | Obstacle::HalfUpdate, Some(names)) => format!("{obstacle}, in {names}"),
            (Obstacle::Lost(work, None), names) => Obstacle::Lost(work.clone(), names).to_string(),
            _ => obstacle.to_string(),
        })
    }
}

/// Lists the first few names, if there are any.
pub(super) fn summarize<'a>(names: impl Iterator<Item = &'a str>) -> Option<String> {
    let counts = count(names);
    let describe = |(name, count): (&String, &usize)| match count {
        1 => quote(name),
        _ => format!("{} ({count} times)", quote(name)),
    };
    let mut names: Vec<String> = counts.iter().take(MAX_NAMED).map(describe).collect();
    names.extend((counts.len() > MAX_NAMED).then(|| "and more".to_owned()));
    (!names.is_empty()).then(|| names.join(", "))
}
