//! Plans a run in which one node after another is cut off until the others have taken over its work. Its
//! clients can still reach it, so a node that believes in an expired lease gives them stale data.

use rand::RngExt;

use super::faults::Disruption;
use super::{Arrangement, NS_PER_MS, Rounds, one_of};
use crate::Test;
use crate::decisions::planner::{Observation, Step};
use crate::nemesis::{CallFailure, Fault, FaultAction, Outage, Skew, Targets};

/// How often the clients of both sides send requests during one isolation.
const VISITS: u64 = 6;

/// The isolations of one run.
#[derive(Clone, Copy, Debug)]
pub(super) struct Takeovers {
    length_ns: u64,
    can_cut_peers: bool,
    can_cut_services: bool,
    max_skew_ms: u64,
}

impl Takeovers {
    pub fn of(test: &Test, length_ms: u64) -> Takeovers {
        Takeovers {
            length_ns: length_ms * NS_PER_MS,
            can_cut_peers: test.faults.has(Fault::Partition),
            can_cut_services: test.faults.has(Fault::Service),
            max_skew_ms: test.variation.max_skew_ms,
        }
    }
}

impl Rounds {
    pub(super) fn observe_in_takeovers(&mut self, now_ns: u64, observation: Observation) {
        let Arrangement::Takeovers(takeovers) = self.arrangement else { return };
        match observation {
            Observation::Start => {
                self.wake_nodes();
                self.plan_calm(0);
            }
            Observation::Message { node, .. } => self.round.traffic.count(node),
            Observation::Timer(_) => {
                self.cursor_ns = self.cursor_ns.max(now_ns);
                self.plan_takeover(takeovers);
            }
            _ => {}
        }
    }

    /// Plans the requests before the next isolation, from `after_ns` on.
    fn plan_calm(&mut self, after_ns: u64) {
        let length_ns = self.rng.random_range(self.style.scale_ns / 2..2 * self.style.scale_ns);
        self.scatter(self.nodes as u32, after_ns, length_ns, true);
        self.after(after_ns + length_ns, Step::Timer(0));
    }

    fn plan_takeover(&mut self, takeovers: Takeovers) {
        let (any, length_ns) = (self.rng.random_range(0..self.nodes), takeovers.length_ns);
        let victim = if self.percent(50) { self.round.traffic.busiest() } else { any };
        self.round.traffic.decay();
        // A node may take its lease, or fill its cache, only when it gets a request.
        let pause_ns = 8 * self.style.hop_ns;
        self.after(0, Step::TimedOperation { node: victim, is_write: true });
        self.after(pause_ns, Step::TimedOperation { node: victim, is_write: false });
        let from_ns =
            one_of(&[self.rng.random_range(0..pause_ns), 2 * pause_ns, 2 * pause_ns], &mut self.rng);
        let until_ns = from_ns + length_ns;
        for fault in self.isolation(victim, takeovers) {
            self.after(from_ns, Step::Act(fault.clone()));
            self.after(until_ns, Step::End(fault));
        }
        if let Some((late_ns, step)) = self.clock_step(victim, takeovers) {
            self.after(from_ns + late_ns, Step::Act(step.clone()));
            self.after(until_ns, Step::End(step));
        }
        let gap_ns = length_ns / VISITS;
        for at_ns in (0..VISITS).map(|visit| from_ns + visit * gap_ns) {
            let other = (victim + self.rng.random_range(1..self.nodes.max(2))) % self.nodes;
            self.after(at_ns + gap_ns / 4, Step::TimedOperation { node: other, is_write: true });
            let is_write = self.percent(20);
            self.after(at_ns + gap_ns * 7 / 8, Step::TimedOperation { node: victim, is_write });
        }
        self.read_everywhere(until_ns, self.style.scale_ns / 4);
        self.plan_calm(until_ns);
    }

    /// The faults that cut a node off. Some leave it its peers, which may then forward requests to it.
    fn isolation(&mut self, victim: usize, takeovers: Takeovers) -> Vec<FaultAction> {
        let cuts_peers = takeovers.can_cut_peers && (!takeovers.can_cut_services || self.percent(75));
        let disruption = if cuts_peers { Disruption::Isolate } else { Disruption::None };
        let mut faults = disruption.actions(&[victim], self.nodes, &mut self.rng);
        if takeovers.can_cut_services {
            let failure = one_of(&[CallFailure::LostRequest, CallFailure::Unavailable], &mut self.rng);
            let targets = Targets { share: None, nodes: vec![victim] };
            faults.push(FaultAction::FailServices(targets, Outage::Total(failure)));
        }
        faults
    }

    /// Sets the wall clock of the victim, or those of the other nodes, by more than the isolation lasts if
    /// the test allows that. Returns the time of the step within the isolation, and the step.
    fn clock_step(&mut self, victim: usize, takeovers: Takeovers) -> Option<(u64, FaultAction)> {
        let Takeovers { length_ns, max_skew_ms, .. } = takeovers;
        let (is_at_victim, sign) =
            one_of(&[(true, -1), (true, -1), (true, -1), (false, 1), (false, 1), (true, 1)], &mut self.rng);
        let size_ms = self.rng.random_range(max_skew_ms.min(length_ns / NS_PER_MS)..=max_skew_ms);
        let skew = Skew { offset_ms: sign * size_ms as i64, gain_ppm: 0 };
        let nodes = (0..self.nodes).filter(|node| (*node == victim) == is_at_victim);
        let step = FaultAction::StartSkew(nodes.map(|node| (node, skew)).collect());
        // The victim must not have seen its lease end. The others must have begun to wait for that.
        let is_prompt = is_at_victim && self.percent(60);
        let late_ns =
            if is_prompt { 0 } else { self.rng.random_range(length_ns / VISITS / 3..length_ns / 2) };
        (skew.offset_ms != 0).then_some((late_ns, step))
    }
}
