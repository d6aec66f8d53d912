//! The input and the result of a handover, as data.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::guest::{Level, Plugin, Saved, Work};
use crate::node::swap::lost_work::Crashed;
use crate::node::swap::lost_work::finding::Finding;
use crate::node::swap::obstacle::Obstacle;
use crate::node::swap::outcome::Handover;
use crate::node::swap::polls::Polls;
use crate::node::swap::refusal::{Data, Loss};

/// Returns what the new version saves after it has loaded a state, or after `init`. It returns `None` if that
/// version fails, or reports a loss.
pub type Reload<'a> = dyn FnMut(Option<&Saved>) -> Option<Saved> + 'a;

/// Replaces the state that a swap hands over, or refuses the swap.
pub type StateEditor = Arc<dyn Fn(Saved, &mut Reload<'_>) -> Result<Saved, String> + Send + Sync>;

pub struct Plan {
    pub plugin: Plugin,
    pub source: Source,
    pub purpose: Purpose,
    /// Whether `plugin` is a fallback. It may then drop newer fields that still have their default values.
    pub is_return: bool,
    pub survey: Survey,
    /// Whether unfinished work counts as a loss, instead of a reason to wait.
    pub is_overdue: bool,
    pub accepts: Accepts,
    /// Whether a rehearsal has checked the disk, apart from the keys that were written since.
    pub is_rehearsed: bool,
    /// In a rollback, see [`Installation::baseline`].
    pub baseline: Option<Baseline>,
    pub editor: Option<StateEditor>,
    pub crashed: Crashed,
    /// The result of the last search for lost work.
    pub finding: Option<Box<Finding>>,
    pub polls: Polls,
}

/// What a successor starts with.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Source {
    /// The state that the running guest saves.
    State,
    /// The recorded events. It thus gets the running guest's tasks too, including those that have crashed.
    Replay,
    /// The state from before the last swap, because the running version has handled no event.
    Original,
    /// `init`. The state and the open requests, calls and timers are discarded.
    Fresh,
    /// Nothing, because the node has not received `init`.
    Nothing,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    Swap,
    /// Make every check of a swap, and then discard the successor.
    DryRun,
    Rollback,
}

/// What the node has found out about the guest's work without saving its state.
#[derive(Clone, Default)]
pub struct Survey {
    pub obstacle: Option<Obstacle>,
    pub work: Vec<Work>,
    /// In a rollback, a description and the hashes of the open calls that may be long polls.
    pub long_polls: Option<(String, Vec<u64>)>,
}

/// The losses that do not stop a handover.
#[derive(Clone)]
pub enum Accepts {
    Nothing,
    /// The work that a crash has ended already.
    CrashedTasks,
    /// Any work, and these kinds of data.
    Forced(Vec<Data>),
    Everything,
}

/// A handover that has passed its checks.
#[derive(Serialize, Deserialize)]
pub struct Installation {
    pub state: Handover,
    pub accepted: Vec<Loss>,
    /// What the operator should know, although correct plugins cause it too.
    pub notes: Vec<Note>,
    /// The successor's first state, if it has sent nothing while it started. While it still saves that state, a
    /// rollback can use the original one.
    pub baseline: Option<Baseline>,
}

/// The hashes of a state's data, and of the white space behind it, which holds its types (`wit/state.md`).
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Baseline {
    pub data: [u8; 32],
    pub types: [u8; 32],
}

impl Baseline {
    pub fn of(saved: &Saved) -> Baseline {
        let (data, types) = saved.bytes.split_at(saved.bytes.trim_ascii_end().len());
        let data = blake3::Hasher::new().update(&saved.version.to_le_bytes()).update(data).finalize();
        Baseline { data: data.into(), types: blake3::hash(types).into() }
    }
}

#[derive(Serialize, Deserialize)]
pub struct Note {
    pub is_warning: bool,
    pub text: String,
}

impl Note {
    pub fn level(&self) -> Level {
        if self.is_warning { Level::Warn } else { Level::Info }
    }
}

impl Plan {
    pub fn new(plugin: &Plugin) -> Plan {
        Plan {
            plugin: plugin.clone(),
            source: Source::State,
            purpose: Purpose::Swap,
            is_return: false,
            survey: Survey::default(),
            is_overdue: false,
            accepts: Accepts::Nothing,
            is_rehearsed: false,
            baseline: None,
            editor: None,
            crashed: Crashed::Nothing,
            finding: None,
            polls: Polls::default(),
        }
    }
}

impl Accepts {
    pub fn obstacle(&self, obstacle: &Obstacle) -> bool {
        match self {
            Accepts::Nothing => false,
            Accepts::CrashedTasks => obstacle.may_follow_crash(),
            Accepts::Forced(_) | Accepts::Everything => true,
        }
    }

    pub fn loss(&self, loss: &Loss) -> bool {
        match (self, loss) {
            (_, Loss::Work(obstacle, _)) => self.obstacle(obstacle),
            (Accepts::Forced(named), Loss::Data(data, _)) => named.contains(data),
            (accepts, _) => matches!(accepts, Accepts::Forced(_) | Accepts::Everything),
        }
    }
}
