//! Why a successor does not take over, and the wording of that in the log.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::obstacle::Obstacle;
use crate::guest::Trap;

/// The texts are only for the user.
#[derive(Serialize, Deserialize)]
pub enum Refusal {
    /// The running version has work, and the handover may succeed when that has ended.
    Busy(Obstacle),
    /// The handover would succeed, at this cost. Only force accepts it.
    Loses(Vec<Loss>),
    CannotSave(String),
    /// The incoming version has rejected the state.
    CannotLoad(String),
    CannotStart(String),
    /// The incoming version must not have the stored data, whatever happens to the state.
    CannotRead(String),
    /// The system has kept a check from running. That shows nothing about either version.
    CannotCheck(String),
    HasCrashed,
    WasRolledBack,
    ShuttingDown,
}

/// A known cost of a handover.
#[derive(Serialize, Deserialize)]
pub enum Loss {
    /// The work that it would end, and the names of the tasks.
    Work(Obstacle, Option<String>),
    Data(Data, String),
    /// A check that cannot be made for these versions.
    Unchecked(String),
}

/// Where data would be lost.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Data {
    State,
    Conversion,
    Variables,
    Disk,
}

/// What has kept a requested version from running.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Hindrance {
    /// Work that will end, after which the node swaps.
    Wait,
    /// The version does not fit the state.
    State,
    /// The version has failed at its start.
    Start,
    /// Anything else, or nothing.
    #[default]
    Other,
}

/// Why a step has stopped.
pub enum Stop {
    Refused(Refusal),
    /// The running guest has trapped and cannot be rebuilt, so the node ends.
    Fatal(Trap),
}

impl From<Refusal> for Stop {
    fn from(refusal: Refusal) -> Stop {
        Stop::Refused(refusal)
    }
}

impl From<Trap> for Stop {
    fn from(trap: Trap) -> Stop {
        Stop::Fatal(trap)
    }
}

impl Stop {
    pub fn refusal(self) -> Result<Refusal, Trap> {
        match self {
            Stop::Refused(refusal) => Ok(refusal),
            Stop::Fatal(trap) => Err(trap),
        }
    }
}

impl Refusal {
    pub fn losses(&self) -> &[Loss] {
        if let Refusal::Loses(losses) = self { losses } else { &[] }
    }

    /// The kinds of data that the handover would lose.
    pub fn lost_data(&self) -> Vec<Data> {
        let kind = |loss: &Loss| if let Loss::Data(data, _) = loss { Some(*data) } else { None };
        self.losses().iter().filter_map(kind).collect()
    }

    pub fn obstacle(&self) -> Option<&Obstacle> {
        match (self, self.losses()) {
            (Refusal::Busy(obstacle), _) | (_, [Loss::Work(obstacle, _), ..]) => Some(obstacle),
            _ => None,
        }
    }

    /// Whether the state cannot pass between the two versions, so that `--swap-fresh` may discard it.
    pub fn is_of_state(&self) -> bool {
        matches!(self, Refusal::CannotSave(_) | Refusal::CannotLoad(_) | Refusal::CannotStart(_))
            || self.lost_data().contains(&Data::State)
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Refusal::Busy(obstacle) => write!(f, "the running plugin {obstacle}{}", obstacle.remedy()),
            Refusal::Loses(losses) => {
                write!(f, "{}", Vec::from_iter(losses.iter().map(Loss::to_string)).join(". Also, "))
            }
            Refusal::CannotSave(text)
            | Refusal::CannotLoad(text)
            | Refusal::CannotStart(text)
            | Refusal::CannotRead(text) => {
                write!(f, "{text}")
            }
            Refusal::CannotCheck(text) => write!(f, "the host could not check the swap: {text}. Try again"),
            Refusal::HasCrashed => write!(f, "this file has crashed; correct the plugin, and build it again"),
            Refusal::WasRolledBack => {
                write!(f, "this file crashed and was rolled back; fix the plugin and build it again")
            }
            Refusal::ShuttingDown => write!(f, "the node is shutting down"),
        }
    }
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Loss::Work(obstacle, tasks) => {
                write!(f, "the running plugin {}{}", obstacle.explain(tasks.as_deref()), obstacle.remedy())
            }
            Loss::Data(_, text) | Loss::Unchecked(text) => write!(f, "{text}"),
        }
    }
}
