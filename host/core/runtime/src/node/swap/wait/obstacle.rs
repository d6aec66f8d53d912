//! The reasons why a guest cannot be replaced yet, and their wording in the log.

use std::fmt;

use glomers_protocol::quote;
use serde::{Deserialize, Serialize};

use super::schedule::{MAX_WAIT_NS, Polling};
use crate::guest::Work;
use crate::node::swap::lost_work::traffic::without_id;
use crate::node::task_names::summarize;

const START_HOOK: &str = "start that work in the start hook, which also runs after a swap";

pub(in crate::node::swap) enum Obstacle {
    /// A write, a sync or a call to a reachable peer is open. Its effect may have happened, and the state
    /// does not show that yet.
    Calls(String),
    /// These handlers have not replied.
    Handlers(String),
    /// These protected jobs have not ended.
    Jobs(String),
    /// A guest without `handover` declines to save.
    Busy,
    /// A swap would lose this work. The text names the tasks that may hold it.
    Lost(LostWork, Option<String>),
    /// A task has crashed, and the state may show only a part of its update.
    HalfUpdate,
}

#[derive(Clone, Serialize, Deserialize)]
pub(in crate::node::swap) enum LostWork {
    /// Only the running copy sends this message or makes this disk write.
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
    pub fn is_endless(&self) -> bool {
        matches!(self, Obstacle::Lost(LostWork::EndlessTasks, _))
    }

    /// How often to check whether the obstacle has ended. Only calls and jobs are cheap enough to check
    /// after each event, because that does not run the guest.
    pub fn polling(&self) -> Polling {
        if matches!(self, Obstacle::Calls(_) | Obstacle::Jobs(_)) {
            Polling::AfterEachEvent
        } else {
            Polling::AtIntervals
        }
    }

    /// Describes the obstacle, with the tasks that may cause it.
    pub fn explain(&self, work: &[Work]) -> String {
        let relevant = work.iter().filter(|work| !work.is_from_start || work.is_calling);
        match (self, summarize(relevant.map(|work| &*work.name))) {
            (Obstacle::Busy, Some(names)) => format!("{self} with {names}"),
            (Obstacle::Calls(_) | Obstacle::HalfUpdate, Some(names)) => format!("{self}, in {names}"),
            (Obstacle::Lost(work, None), names) => Obstacle::Lost(work.clone(), names).to_string(),
            _ => self.to_string(),
        }
    }

    /// Advice for the plugin's author, to append to the refusal. It may be empty.
    pub fn remedy(&self) -> String {
        match self {
            Obstacle::Calls(_) => {
                "; if a loop never stops calling, add a short sleep between its jobs".to_owned()
            }
            Obstacle::Jobs(_) => {
                "; `uninterrupted` should enclose one job that ends, and not its loop".to_owned()
            }
            Obstacle::Handlers(_) | Obstacle::HalfUpdate => String::new(),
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
            Obstacle::Handlers(names) | Obstacle::Jobs(names) => {
                return write!(f, "has not finished {names}");
            }
            Obstacle::Busy => return write!(f, "was still busy after {} s", MAX_WAIT_NS / 1_000_000_000),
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

/// Obstacles for the rows of table tests.
#[cfg(test)]
pub(in crate::node::swap) mod examples {
    use super::{LostWork, Obstacle};

    pub const CALLS: Obstacle = Obstacle::Calls(String::new());
    pub const HANDLERS: Obstacle = Obstacle::Handlers(String::new());
    pub const MESSAGE: Obstacle =
        Obstacle::Lost(LostWork::Message { dest: String::new(), body: String::new() }, None);
    pub const TASKS: Obstacle = Obstacle::Lost(LostWork::Tasks, None);
    pub const ENDLESS: Obstacle = Obstacle::Lost(LostWork::EndlessTasks, None);
}
