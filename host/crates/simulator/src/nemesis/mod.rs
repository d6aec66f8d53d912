//! The nemesis, which plans when faults begin and end (spec §10). The event loop applies its actions to the
//! network, nodes and clocks, and records them.

mod action;
mod backup;
mod description;
mod faults;
mod operator;
mod service;
mod skew;
mod span;
mod table;
mod targets;

use std::collections::VecDeque;

use rand::seq::{IndexedMutRandom, IndexedRandom, SliceRandom};

use super::network::Partition;
use super::random::{Probability, Seed, Stream, uniform};

pub use action::{FaultAction, FileDamage, SwapMode, SwapOrder};
pub(crate) use action::{REQUEST, SWAP_BACK, SWAP_TO};
pub use backup::Backup;
pub(crate) use description::Start;
pub use description::{Command, Description, Phrases, Requirement, Storage};
pub use faults::Faults;
pub(crate) use operator::Operator;
pub use service::{CallFailure, Outage};
pub use skew::Skew;
pub(crate) use span::Spans;
pub use span::{FaultEpisode, Span};
pub use table::{Fault, TABLE, describe, describe_named};
pub use targets::{Share, Targets};

/// The probability that a message is lost during a `loss` fault.
pub const LOSS: Probability = Probability::percent(30);

/// The probability that a message arrives twice during a `duplicate` fault.
pub const DUPLICATION: Probability = Probability::percent(20);

/// The shortest mean gap between actions, so that the number of actions in a run is bounded.
const MIN_INTERVAL_NS: u64 = 1_000_000;

const OPERATOR_STREAM: &str = "nemesis/operator";

/// An endless fault plan. It yields actions in chronological order, each with its time in nanoseconds since
/// the load began.
///
/// Each family of faults has its own schedule and random stream, so families are independent. Partitions and
/// one-way cuts form one family, which draws each cut from the shapes of both. Kills and pauses form another,
/// in which each step starts or stops one of the two at random. Swaps begin after an initial delay, and visit
/// all nodes in rounds, with a new random order in each round.
#[derive(Debug)]
pub struct Nemesis {
    nodes: usize,
    interval_ns: u64,
    schedules: Vec<Schedule>,
    /// The pending ends of faults that an earlier plan began and this plan does not generate, in
    /// chronological order.
    inherited: VecDeque<(u64, FaultAction)>,
    /// The operator, if there is one: when it acts next, and its random stream.
    operator: Option<(Operator, u64, Stream)>,
}

/// The timetable of one family of faults, whose next action is due at `at_ns`.
#[derive(Debug)]
struct Schedule {
    family: &'static str,
    at_ns: u64,
    cycles: Vec<Cycle>,
    rng: Stream,
}

/// A fault that alternately starts and stops.
#[derive(Debug)]
struct Cycle {
    kind: Kind,
    is_active: bool,
}

#[derive(Debug)]
enum Kind {
    /// Faults that share a stop action. Each start picks one of them.
    Faults(Vec<&'static Description>),
    /// The nodes that have not yet been swapped in this round.
    Swap(Vec<usize>),
}

impl Nemesis {
    /// Creates the plan for a cluster of `nodes` nodes. `interval_ns` is the mean time between two actions of
    /// a family, and is raised to at least a millisecond.
    pub fn new(faults: &Faults, interval_ns: u64, nodes: usize, seed: Seed) -> Nemesis {
        let interval_ns = interval_ns.max(MIN_INTERVAL_NS);
        let schedule = |(family, kinds): (&'static str, Vec<Kind>)| {
            let mut rng = seed.stream(&format!("nemesis/{family}"), 0);
            let is_swap = matches!(kinds[..], [Kind::Swap(_)]);
            let at_ns = if is_swap { uniform(&mut rng, interval_ns) } else { 0 };
            let cycles = kinds.into_iter().map(|kind| Cycle { kind, is_active: false }).collect();
            Schedule { family, at_ns, cycles, rng }
        };
        let schedules = families(faults).into_iter().map(schedule).collect();
        Nemesis { nodes, interval_ns, schedules, inherited: VecDeque::new(), operator: None }
    }

    /// Adds an operator's actions to the plan, on an independent schedule.
    pub(crate) fn with_operator(self, operator: Option<Operator>, seed: Seed) -> Nemesis {
        let mut rng = seed.stream(OPERATOR_STREAM, 0);
        let at_ns = uniform(&mut rng, self.interval_ns);
        Nemesis { operator: operator.map(|operator| (operator, at_ns, rng)), ..self }
    }

    /// Reseeds the plan at `now_ns` after the start of the load. Each active fault still ends: at a random
    /// time if this plan generates its kind, or else at its time in `ends`, which comes from the old plan.
    pub(super) fn go_on_with(
        &mut self,
        seed: Seed,
        now_ns: u64,
        lasting: &[FaultAction],
        ends: impl IntoIterator<Item = (u64, FaultAction)>,
    ) {
        if let Some((_, at_ns, rng)) = &mut self.operator {
            *rng = seed.stream(OPERATOR_STREAM, 0);
            *at_ns = now_ns.saturating_add(uniform(rng, self.interval_ns));
        }
        let mut open: Vec<&FaultAction> = lasting.iter().collect();
        for schedule in &mut self.schedules {
            schedule.rng = seed.stream(&format!("nemesis/{}", schedule.family), 0);
            // At time 0, start as a new plan does: only swaps have an initial delay.
            let is_begun = now_ns > 0 || schedule.family == "swap";
            let gap_ns = if is_begun { uniform(&mut schedule.rng, self.interval_ns) } else { 0 };
            schedule.at_ns = now_ns.saturating_add(gap_ns);
            for cycle in &mut schedule.cycles {
                let (stop, count) = (cycle.kind.stop(), open.len());
                open.retain(|fault| !stop.ends(fault));
                cycle.is_active = open.len() < count;
            }
        }
        for (at_ns, end) in ends {
            let count = open.len();
            open.retain(|fault| !end.ends(fault));
            if open.len() < count {
                self.inherited.push_back((at_ns, end));
            }
        }
    }

    /// The actions that heal the cluster: a stop for each kind of fault in the plan, whether or not it is
    /// active.
    pub(crate) fn healing(&self) -> Vec<FaultAction> {
        self.schedules.iter().flat_map(|schedule| &schedule.cycles).map(|cycle| cycle.kind.stop()).collect()
    }
}

impl Iterator for Nemesis {
    type Item = (u64, FaultAction);

    /// The next action and its time; `None` only if there are no faults.
    fn next(&mut self) -> Option<(u64, FaultAction)> {
        let operator_ns = self.operator.as_ref().map(|(_, at_ns, _)| *at_ns);
        let next_ns = self.schedules.iter().map(|schedule| schedule.at_ns).chain(operator_ns).min();
        if let Some(end) = self.inherited.pop_front_if(|(at_ns, _)| next_ns.is_none_or(|next| *at_ns <= next))
        {
            return Some(end);
        }
        if let Some((operator, at_ns, rng)) = self.operator.as_mut().filter(|_| operator_ns == next_ns) {
            let action = (*at_ns, operator.next(None, rng));
            *at_ns = at_ns.saturating_add(uniform(rng, self.interval_ns));
            return Some(action);
        }
        let schedule = self.schedules.iter_mut().min_by_key(|schedule| schedule.at_ns)?;
        let at_ns = schedule.at_ns;
        let action = schedule.step(self.nodes);
        schedule.at_ns = at_ns.saturating_add(uniform(&mut schedule.rng, self.interval_ns));
        Some((at_ns, action))
    }
}

/// Groups the enabled faults by family, in the order of the fault table. Swaps form the last family.
fn families(faults: &Faults) -> Vec<(&'static str, Vec<Kind>)> {
    let rows: Vec<_> = TABLE.iter().filter(|row| faults.has(row.fault)).collect();
    let families = rows.chunk_by(|one, other| one.family == other.family).map(|family| {
        let kinds = family.chunk_by(|one, other| one.stop == other.stop);
        (family[0].family, kinds.map(|rows| Kind::Faults(rows.to_vec())).collect())
    });
    families.chain(faults.successor().map(|_| ("swap", vec![Kind::Swap(Vec::new())]))).collect()
}

impl Schedule {
    fn step(&mut self, nodes: usize) -> FaultAction {
        let cycle = self.cycles.choose_mut(&mut self.rng).expect("a family is not empty");
        match &mut cycle.kind {
            Kind::Swap(turns) => FaultAction::Swap(next_turn(turns, nodes, &mut self.rng)),
            Kind::Faults(rows) => {
                cycle.is_active = !cycle.is_active;
                if cycle.is_active { start_one(rows, nodes, &mut self.rng) } else { cycle.kind.stop() }
            }
        }
    }
}

/// Starts one of these faults on random victims.
fn start_one(rows: &[&'static Description], nodes: usize, rng: &mut Stream) -> FaultAction {
    let shapes: Vec<Partition> = rows.iter().flat_map(|row| row.shapes()).copied().collect();
    // Faults that cut links differ only in their shapes, all of which are equally likely.
    let has_choice = rows.len() > 1 && shapes.is_empty();
    let row = if has_choice { rows.choose(rng).expect("a family is not empty") } else { rows[0] };
    let cut = |rng: &mut Stream| {
        let shape = *shapes.choose(rng).expect("a cut has a shape");
        (Some(shape), shape.draw(nodes, rng))
    };
    row.start(rng, |rng| Targets::draw(nodes, rng), cut)
}

/// Returns the next node to swap. Once every node has been swapped, a new round begins in a random order.
fn next_turn(turns: &mut Vec<usize>, nodes: usize, rng: &mut Stream) -> usize {
    if turns.is_empty() {
        turns.extend(0..nodes);
        turns.shuffle(rng);
    }
    turns.pop().expect("a cluster has nodes")
}

impl Kind {
    fn stop(&self) -> FaultAction {
        match self {
            Kind::Faults(rows) => rows[0].stop.clone(),
            Kind::Swap(_) => FaultAction::FinishSwap,
        }
    }
}

#[cfg(test)]
mod tests;
