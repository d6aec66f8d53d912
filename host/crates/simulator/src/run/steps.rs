//! Passes observations to the planners, and carries out the steps that they return.

use super::{Event, Loop, Phase, World};
use crate::decisions::planner::{Observation, Step};
use crate::nemesis::FaultAction;

impl World {
    /// Starts the planners, when the load begins or after a fork.
    pub(super) fn start_planners(&mut self) {
        self.begin_rounds();
        self.notice(Observation::Start);
    }

    pub(super) fn notice(&mut self, observation: Observation) {
        for (at_ns, step) in self.decisions.observe(self.since_load_ns(), observation) {
            let event = Event::Step { step: Box::new(step), forks: self.forks };
            self.plan(self.load_began_ns.saturating_add(at_ns), event);
        }
    }
}

impl Loop<'_> {
    /// Carries out a step that was planned after `forks` forks, unless the load has ended or a later fork has cancelled it.
    pub(super) fn take_step(&mut self, step: Step, forks: u32) {
        // Skip steps of fault rounds at or after the time limit. Only a schedule may end a fault exactly at
        // that limit.
        let is_late = self.world.has_rounds() && self.world.since_load_ns() >= self.load_ns;
        if self.phase != Phase::Load || is_late || forks != self.world.forks {
            return;
        }
        match step {
            Step::Act(action) if self.is_void(&action) => {}
            Step::Act(action) => self.act(action),
            Step::Next(action) => {
                // Faults that a schedule ends at the same time may have ended together already.
                if self.incidents.faults.is_applicable(&action) && !self.is_void(&action) {
                    self.act(action);
                }
                self.world.notice(Observation::Advanced);
            }
            Step::End(fault) => self.end_fault(fault),
            Step::Operation { node, is_write } => self.operate(node, is_write),
            Step::TimedOperation { node, is_write } => self.operate_on_recent_keys(node, is_write),
            Step::Retry { node } => self.retry_failed(node),
            Step::EndLoad { at_ns } => self.load_ns = self.load_ns.min(at_ns),
            Step::Release => self.world.release(),
            Step::Repeat { node, before_ns, count } => self.world.repeat(node, before_ns, count),
            Step::Timer(number) => self.world.notice(Observation::Timer(number)),
        }
    }

    /// Whether an action starts or ends a random partition that cuts no link. One in a schedule keeps its
    /// records in the history, so that a stored run replays with the same indices.
    fn is_void(&self, action: &FaultAction) -> bool {
        let cuts_nothing = match action {
            FaultAction::StartPartition(_, cut) => cut.pairs().next().is_none(),
            FaultAction::StopPartition => !self.incidents.faults.is_applicable(action),
            _ => false,
        };
        cuts_nothing && self.world.since_load_ns() >= self.world.decisions.scripted_until_ns()
    }
}
