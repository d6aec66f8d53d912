//! Converts between the engine's actions and the released ones.

use super::{Action, Episode, carrier};
use crate::nemesis::{FaultAction, FaultEpisode};

impl FaultAction {
    /// Converts a released [`Action`] to the engine's type.
    pub fn from_released(action: &Action) -> FaultAction {
        match action {
            Action::StartPartition(shape, cut) => FaultAction::StartPartition(*shape, cut.clone()),
            Action::StopPartition => FaultAction::StopPartition,
            Action::Kill(targets) => FaultAction::Kill(targets.clone()),
            Action::Wipe(targets) => FaultAction::Wipe(targets.clone()),
            Action::Corrupt(targets, key) => FaultAction::Corrupt(targets.clone(), *key),
            Action::Restart => FaultAction::Restart,
            Action::Pause(targets) => FaultAction::Pause(targets.clone()),
            Action::Resume => FaultAction::Resume,
            Action::KillServers(targets) => FaultAction::KillServers(targets.clone()),
            Action::RestartServers => FaultAction::RestartServers,
            Action::PauseServers(targets) => FaultAction::PauseServers(targets.clone()),
            Action::ResumeServers => FaultAction::ResumeServers,
            Action::StartLoss(probability) => FaultAction::StartLoss(*probability),
            Action::StopLoss => FaultAction::StopLoss,
            Action::StartDuplicate(probability) => FaultAction::StartDuplicate(*probability),
            Action::StopDuplicate => FaultAction::StopDuplicate,
            Action::StartSlow(targets) => FaultAction::StartSlow(targets.clone()),
            Action::StopSlow => FaultAction::StopSlow,
            Action::StartSlowDisk(targets) => FaultAction::StartSlowDisk(targets.clone()),
            Action::StopSlowDisk => FaultAction::StopSlowDisk,
            Action::StartSkew(skews) => FaultAction::StartSkew(skews.clone()),
            Action::StopSkew => FaultAction::StopSkew,
            Action::Swap(node) => FaultAction::Swap(*node),
            Action::FinishSwap => FaultAction::FinishSwap,
            Action::End(fault) => FaultAction::End(Box::new(FaultAction::from_released(fault))),
            Action::Upgrade(targets) => FaultAction::Upgrade(targets.clone()),
            Action::Rollback(targets) => FaultAction::Rollback(targets.clone()),
            Action::Operator(name, targets) => carrier::decode(name, targets)
                .unwrap_or_else(|| FaultAction::Operator(name.clone(), targets.clone())),
        }
    }

    /// Converts this action to the released type.
    pub fn to_released(&self) -> Action {
        match self {
            FaultAction::StartPartition(shape, cut) => Action::StartPartition(*shape, cut.clone()),
            FaultAction::StopPartition => Action::StopPartition,
            FaultAction::Kill(targets) => Action::Kill(targets.clone()),
            FaultAction::Wipe(targets) => Action::Wipe(targets.clone()),
            FaultAction::Corrupt(targets, key) => Action::Corrupt(targets.clone(), *key),
            FaultAction::Restart => Action::Restart,
            FaultAction::Pause(targets) => Action::Pause(targets.clone()),
            FaultAction::Resume => Action::Resume,
            FaultAction::KillServers(targets) => Action::KillServers(targets.clone()),
            FaultAction::RestartServers => Action::RestartServers,
            FaultAction::PauseServers(targets) => Action::PauseServers(targets.clone()),
            FaultAction::ResumeServers => Action::ResumeServers,
            FaultAction::StartLoss(probability) => Action::StartLoss(*probability),
            FaultAction::StopLoss => Action::StopLoss,
            FaultAction::StartDuplicate(probability) => Action::StartDuplicate(*probability),
            FaultAction::StopDuplicate => Action::StopDuplicate,
            FaultAction::StartSlow(targets) => Action::StartSlow(targets.clone()),
            FaultAction::StopSlow => Action::StopSlow,
            FaultAction::StartSlowDisk(targets) => Action::StartSlowDisk(targets.clone()),
            FaultAction::StopSlowDisk => Action::StopSlowDisk,
            FaultAction::StartSkew(skews) => Action::StartSkew(skews.clone()),
            FaultAction::StopSkew => Action::StopSkew,
            FaultAction::Swap(node) => Action::Swap(*node),
            FaultAction::FinishSwap => Action::FinishSwap,
            FaultAction::End(fault) => Action::End(Box::new(fault.to_released())),
            FaultAction::Upgrade(targets) => Action::Upgrade(targets.clone()),
            FaultAction::Rollback(targets) => Action::Rollback(targets.clone()),
            FaultAction::Operator(name, targets) => Action::Operator(name.clone(), targets.clone()),
            FaultAction::KillProcess(_)
            | FaultAction::DamageFile(..)
            | FaultAction::Reset(_)
            | FaultAction::SwapBack(_)
            | FaultAction::SwapTo(..)
            | FaultAction::Request(..)
            | FaultAction::FailServices(..)
            | FaultAction::HealServices
            | FaultAction::Restore(..)
            | FaultAction::GiveUp(..)
            | FaultAction::StopGiveUp
            | FaultAction::StopReset => carrier::encode(self),
        }
    }
}

impl FaultEpisode {
    /// Converts a released [`Episode`] to the engine's type.
    pub fn from_released(Episode { from_ns, until_ns, action }: &Episode) -> FaultEpisode {
        FaultEpisode { from_ns: *from_ns, until_ns: *until_ns, action: FaultAction::from_released(action) }
    }

    /// Converts this episode to the released type.
    pub fn to_released(&self) -> Episode {
        Episode { from_ns: self.from_ns, until_ns: self.until_ns, action: self.action.to_released() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::nemesis::{TABLE, Targets};
    use crate::network::Links;
    use crate::random::Seed;

    #[test]
    fn every_fault_survives_the_released_type() {
        let rng = &mut Seed(1).stream("test", 0);
        for row in TABLE {
            let start =
                row.start(rng, |_| Targets { share: None, nodes: vec![1] }, |_| (None, Links::none(2)));
            for action in [FaultAction::End(Box::new(start.clone())), start, row.stop.clone()] {
                assert_eq!(FaultAction::from_released(&action.to_released()), action);
                assert_eq!(action.to_released().hit(), action.hit());
            }
        }
    }
}
