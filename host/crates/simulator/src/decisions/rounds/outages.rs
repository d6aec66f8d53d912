//! Plans a run with one long outage, during which back-offs end, peers are declared dead and caches expire.
//! Clients send few requests, so the run costs little more than the nodes' own timers. If those are expensive,
//! a budget of events ends the outage early.

use std::mem;

use rand::RngExt;

use super::faults::Disruption;
use super::style::Style;
use super::{Arrangement, NS_PER_MS, Rounds, one_of};
use crate::Test;
use crate::decisions::planner::{Observation, Step};
use crate::nemesis::Fault;
use crate::random::log_uniform;
use crate::strategies::Plot;

/// The budgets of events from which a run draws. A run of rounds has a few thousand events.
const BUDGETS: [u64; 4] = [8_000, 12_000, 20_000, 60_000];

/// The numbers of the planner's timers.
const BEGIN: u32 = 0;
const STOP_HOLDING: u32 = 1;
const END: u32 = 2;

const NS_PER_SECOND: u64 = 1_000 * NS_PER_MS;

/// The long outage of one run.
#[derive(Debug)]
pub(super) struct LongOutage {
    length_ns: u64,
    budget: u64,
    /// What the outage may do to its victim. Duplicates make a disruption more likely.
    disruptions: Vec<Disruption>,
    has_ended: bool,
}

impl LongOutage {
    pub fn draw(test: &Test, length_ms: u64, style: &Style) -> LongOutage {
        let can_cut = test.faults.has(Fault::Partition);
        let single = |fault: Fault, weight| (Disruption::Fault(fault), test.faults.has(fault), weight);
        let offered = [
            (Disruption::Isolate, can_cut, 6),
            (Disruption::CutLink, can_cut, 1),
            (Disruption::Shatter, can_cut, 1),
            (Disruption::Hold, style.can_hold && can_cut, 2),
            single(Fault::OneWay, 2),
            single(Fault::Pause, 2),
            single(Fault::Kill, 3),
            single(Fault::KillProcess, 1),
            single(Fault::Service, 3),
            // A long time without requests is enough for some entries to expire.
            (Disruption::None, true, 1),
        ];
        let allowed = offered.into_iter().filter(|(_, is_allowed, _)| *is_allowed);
        LongOutage {
            length_ns: length_ms * NS_PER_MS,
            budget: one_of(&BUDGETS, &mut test.seed.stream("rounds/budget", 0)),
            disruptions: allowed.flat_map(|(disruption, _, weight)| vec![disruption; weight]).collect(),
            has_ended: false,
        }
    }
}

impl Rounds {
    /// The number of events after which the run's long outage ends, if it has one.
    pub fn load_budget(&self) -> Option<u64> {
        if let Arrangement::Outage(outage) = &self.arrangement { Some(outage.budget) } else { None }
    }

    pub(super) fn observe_in_outage(&mut self, now_ns: u64, observation: Observation) {
        let Arrangement::Outage(outage) = &mut self.arrangement else { return };
        let lead_ns = Plot::ROUNDS * self.style.scale_ns;
        if matches!(observation, Observation::Timer(_) | Observation::OverBudget) {
            self.cursor_ns = self.cursor_ns.max(now_ns);
        }
        match observation {
            Observation::Start => {
                let (disruptions, length_ns) =
                    (outage.disruptions.clone(), self.rng.random_range(lead_ns / 8..lead_ns));
                self.wake_nodes();
                self.scatter(2 * self.nodes as u32, 0, length_ns, true);
                self.plan_brief_outage(&disruptions, length_ns);
                self.after(length_ns, Step::Timer(BEGIN));
            }
            Observation::Message { node, .. } => self.round.traffic.count(node),
            Observation::Timer(BEGIN) => {
                let (disruption, length_ns) = (one_of(&outage.disruptions, &mut self.rng), outage.length_ns);
                self.begin_outage(disruption, length_ns);
            }
            Observation::Timer(STOP_HOLDING) => self.round.disruption = Disruption::None,
            Observation::Timer(END) if !mem::replace(&mut outage.has_ended, true) => {
                let disruptions = outage.disruptions.clone();
                self.end_outage(&disruptions);
            }
            // The outage may not have begun yet.
            Observation::OverBudget => self.after((lead_ns * 4 / 3).saturating_sub(now_ns), Step::Timer(END)),
            _ => {}
        }
    }

    fn begin_outage(&mut self, disruption: Disruption, length_ns: u64) {
        let (scale_ns, any) = (self.style.scale_ns, self.rng.random_range(0..self.nodes));
        let victim = if self.percent(40) { self.round.traffic.busiest() } else { any };
        self.round.faults = disruption.actions(&[victim], self.nodes, &mut self.rng);
        (self.round.disruption, self.round.victims, self.round.began_ns) =
            (disruption, vec![victim], self.cursor_ns);
        self.round.faults.clone().into_iter().for_each(|fault| self.at_once(Step::Act(fault)));
        for node in 0..self.nodes {
            if self.percent(60) {
                let after_ns = self.moment_in(scale_ns);
                self.after(after_ns, Step::Operation { node, is_write: true });
            }
        }
        // A later write may repair the damage, so many runs have none. Others have writes at every scale of time.
        for _ in 0..one_of(&[0, 0, 2, 6], &mut self.rng) {
            let after_ns = log_uniform(&mut self.rng, scale_ns.min(length_ns), length_ns);
            self.scatter(1, after_ns / 2, after_ns / 2, true);
        }
        // Only the first messages are held, so they arrive when the cluster has long moved on.
        let holding_ns = self.rng.random_range(0..2 * scale_ns);
        self.after(holding_ns, Step::Timer(STOP_HOLDING));
        self.after(length_ns, Step::Timer(END));
    }

    fn end_outage(&mut self, disruptions: &[Disruption]) {
        let (scale_ns, may_write) = (self.style.scale_ns, self.percent(60));
        self.round.disruption = Disruption::None;
        mem::take(&mut self.round.faults).into_iter().for_each(|fault| self.at_once(Step::End(fault)));
        self.at_once(Step::Release);
        if self.style.can_repeat && self.percent(50) {
            let node = self.rng.random_range(0..self.nodes);
            self.repeat_past(node, self.round.began_ns + scale_ns);
        }
        self.read_everywhere(0, scale_ns / 4);
        self.scatter(2 * self.nodes as u32, 0, 2 * scale_ns, may_write);
        self.plan_brief_outage(disruptions, scale_ns);
        self.read_everywhere(2 * scale_ns, scale_ns / 2);
        // A schedule stores the length of its load in seconds, and a whole number of them is exact.
        let at_ns = (self.cursor_ns + Plot::ROUNDS * scale_ns).next_multiple_of(NS_PER_SECOND);
        self.at_once(Step::EndLoad { at_ns });
    }

    /// In some runs, plans an outage of at least a few milliseconds, which lies within the next `within_ns`.
    fn plan_brief_outage(&mut self, disruptions: &[Disruption], within_ns: u64) {
        if !self.percent(40) {
            return;
        }
        let length_ns = log_uniform(&mut self.rng, 2 * NS_PER_MS, within_ns / 2);
        let (after_ns, victim) = (self.moment_in(within_ns / 2), self.rng.random_range(0..self.nodes));
        self.scatter(2, after_ns, length_ns, true);
        for fault in one_of(disruptions, &mut self.rng).actions(&[victim], self.nodes, &mut self.rng) {
            self.after(after_ns, Step::Act(fault.clone()));
            self.after(after_ns + length_ns, Step::End(fault));
        }
    }
}
