//! The reasons why a guest cannot be replaced yet, and their wording in the log.

use std::fmt;

use glomers_protocol::quote;
use serde::{Deserialize, Serialize};

use super::lost_work::finding::{Finding, LostWork};
use super::lost_work::traffic::without_id;
use super::schedule::{MAX_WAIT_NS, Polling};

const START_HOOK: &str = "start that work in the start hook, which also runs after a swap";

#[derive(Clone, Serialize, Deserialize)]
pub enum Obstacle {
    /// A write, a sync or a call to a reachable peer is open. Its effect may have happened, and the state
    /// does not show that yet.
    Calls(String),
    /// These handlers have not replied.
    Handlers(String),
    /// These protected jobs have not ended.
    Jobs(String),
    /// A guest without `handover` declines to save.
    Busy,
    /// Work that the state lacks.
    Lost(Box<Finding>),
    /// A task has crashed, and the state may show only a part of its update.
    HalfUpdate,
    /// A task has crashed, and has left the state whole.
    CrashedTask,
}

impl Obstacle {
    pub fn is_endless(&self) -> bool {
        matches!(self, Obstacle::Lost(finding) if finding.is_endless())
    }

    /// Whether a crashed task alone can explain the obstacle: it stays listed, and may block handlers.
    pub fn may_follow_crash(&self) -> bool {
        matches!(self, Obstacle::Handlers(_))
            || matches!(self, Obstacle::Lost(it) if matches!(it.work, LostWork::Tasks | LostWork::EndlessTasks))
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
    pub fn explain(&self, tasks: Option<&str>) -> String {
        match (self, tasks) {
            (Obstacle::Busy, Some(names)) => format!("{self} with {names}"),
            (Obstacle::Calls(_) | Obstacle::HalfUpdate, Some(names)) => format!("{self}, in {names}"),
            (Obstacle::Lost(finding), Some(names)) if finding.names.is_none() => {
                describe(&finding.work, names)
            }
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
                "; `uninterrupted` should enclose one job that ends and awaits no other job, and not its loop"
                    .to_owned()
            }
            Obstacle::Handlers(_) | Obstacle::HalfUpdate | Obstacle::CrashedTask => String::new(),
            Obstacle::Busy => format!("; if that never ends, {START_HOOK}"),
            Obstacle::Lost(finding) => match finding.work {
                LostWork::Tasks | LostWork::EndlessTasks => format!("; {START_HOOK}"),
                LostWork::Erasure(_) => {
                    "; initialize a value only in `init`, and keep unsent data in the state".to_owned()
                }
                _ => format!("; keep its data in the state, and {START_HOOK}"),
            },
        }
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Obstacle::Calls(calls) => write!(f, "is still waiting for {calls}"),
            Obstacle::Handlers(names) | Obstacle::Jobs(names) => write!(f, "has not finished {names}"),
            Obstacle::Busy => write!(f, "was still busy after {} s", MAX_WAIT_NS / 1_000_000_000),
            Obstacle::HalfUpdate => {
                write!(f, "crashed in the middle of an update, so its state may show only half of it")
            }
            Obstacle::CrashedTask => write!(f, "has a task that crashed"),
            Obstacle::Lost(it) => {
                f.write_str(&describe(&it.work, it.names.as_deref().unwrap_or("a timer or a call")))
            }
        }
    }
}

fn describe(work: &LostWork, names: &str) -> String {
    let place =
        |path: &str| path.strip_prefix('.').map_or("the state".to_owned(), |it| format!("`{}`", quote(it)));
    let lost = format!("has work that would not come back: {names}");
    match work {
        LostWork::Message { dest, body } => {
            format!("{lost}, which has yet to send {} to {}", quote(&without_id(body)), quote(dest))
        }
        LostWork::Change(path) => format!("{lost}, which has yet to change {}", place(path)),
        LostWork::Variable => format!("{lost}, which may have yet to reset a top-level variable"),
        LostWork::Erasure(path) => format!("would erase {} soon after a swap", place(path)),
        LostWork::Tasks | LostWork::EndlessTasks => lost,
    }
}
