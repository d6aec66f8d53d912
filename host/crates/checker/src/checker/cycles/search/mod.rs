//! Finds and classifies the cycles in a dependency graph (spec 13.3; Adya's thesis; the Elle paper). The search reports
//! at most one cycle per class and strongly connected component. It tries the most severe classes first, and skips a
//! class that an earlier result implies.
//!
//! Before the search, [`existence`] determines in linear time which models are violated. The search budget therefore
//! affects which specific cycles are reported, but not which models are ruled out. The exceptions are consistent-view
//! and repeatable-read, which [`existence`] does not test. An unfinished search may leave those two models undecided,
//! and then reports `cycle-search-timeout`.
//!
//! The order of the classes makes this search complete, unlike Elle's. For example, G1c-process is searched only if
//! neither G1c nor G0-process was found. *Any* cycle of ww, wr and process edges in the component must then have both a
//! wr edge and a process edge, so a shortest cycle suffices. The same argument holds for every class except
//! G-nonadjacent-item; see `nonadjacent`.

use super::component::{Component, DATA, edges_of};
use super::existence::{self, CycleExists};
use super::graph::{Dependency, Graph, Relations};
use super::isolation::{AnomalySet, CycleClass, Strength};
use super::nonadjacent;
use super::paths::Budget;
use crate::checker::Anomaly;

pub use super::component::{FoundCycle, Naming, READS_FIRST, WRITES_FIRST, classify};

/// The maximum number of edges examined for one class in one component. This takes about a tenth of a second.
const STEPS_PER_CLASS: u64 = 10_000_000;
/// The maximum number of edges examined to find a shorter cycle, after one cycle has been found.
const STEPS_TO_SHORTEN: u64 = 200_000;

const READS_AND_WRITES: Relations = Relations::of(&[Dependency::Ww, Dependency::Wr]);

/// A search for one class in one component that reached its step limit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CutShort {
    /// The anomaly that was being searched for.
    pub sought: Anomaly,
    /// The number of operations in the component.
    pub scc_size: usize,
}

/// The result of searching a graph for cycles.
#[derive(Debug, Default)]
pub struct Found {
    /// The cycles found: at most one per class and component.
    pub cycles: Vec<FoundCycle>,
    /// The subgraphs of each component that contain a cycle, whether or not the search found a specific cycle.
    pub existing: Vec<CycleExists>,
    /// The searches that reached their step limit.
    pub cut_short: Vec<CutShort>,
}

/// Searches every strongly connected component for every class of cycle.
pub fn find_cycles(graph: &Graph, naming: Naming) -> Found {
    let mut found = Found::default();
    for members in graph.components() {
        let component = graph.induced(&members);
        existence::find(&component, &members, &mut found.existing);
        Component::new(&component, &members, naming).search(&mut found);
    }
    found
}

impl Component<'_> {
    fn search(mut self, found: &mut Found) {
        let present = self.named.relations();
        let mut settled = AnomalySet::default();
        for strength in Strength::ALL {
            let Some(order) = order_for(strength, present) else { continue };
            for class in CycleClass::ALL {
                let sought = Anomaly::of_cycle(class, strength);
                if settled.contains(sought) {
                    continue;
                }
                let mut budget = Budget::of(STEPS_PER_CLASS);
                if let Some(cycle) = self.find(class, order, &mut budget) {
                    settled = settled.union(sought.implied()).union(cycle.anomaly.implied());
                    found.cycles.push(cycle);
                } else if budget.is_spent() {
                    let scc_size = self.named.op_count();
                    found.cut_short.push(CutShort { sought, scc_size });
                }
            }
        }
    }

    fn find(&mut self, class: CycleClass, order: Relations, budget: &mut Budget) -> Option<FoundCycle> {
        let (closing, others) = match class {
            CycleClass::G0 => (Dependency::Ww, Relations::of(&[Dependency::Ww])),
            CycleClass::G1c => (Dependency::Wr, READS_AND_WRITES),
            CycleClass::GSingleItem => (Dependency::Rw, READS_AND_WRITES),
            CycleClass::G2Item => (Dependency::Rw, DATA),
            CycleClass::GNonadjacentItem => {
                return nonadjacent::find(self, READS_AND_WRITES.union(order), budget);
            }
        };
        let others = others.union(order);
        let candidates = match class {
            CycleClass::GSingleItem => nonadjacent::candidates(&self.named, others),
            _ => edges_of(&self.named, closing).collect(),
        };
        self.shortest_cycle((closing, &candidates), others, budget)
    }

    /// Finds the shortest cycle that starts with one of the candidate edges. The first edge has the type `closing`, and
    /// the remaining edges have types in `others`.
    fn shortest_cycle(
        &mut self,
        (closing, candidates): (Dependency, &[(u32, u32)]),
        others: Relations,
        budget: &mut Budget,
    ) -> Option<FoundCycle> {
        let ways = self.named.restricted(others);
        let places = ways.places();
        let mut best: Option<Vec<u32>> = None;
        let mut longest = u32::MAX;
        for &(from, to) in candidates {
            let latest = places[from as usize];
            let within = |node: u32| places[node as usize] <= latest;
            if longest == 0 || !within(to) {
                continue;
            }
            let Some((path, steps)) = self.paths.find(&ways, (to, from), longest, within, budget) else {
                continue;
            };
            budget.limit(STEPS_TO_SHORTEN);
            best = Some(path);
            longest = steps - 1;
        }
        let mut nodes = best?;
        nodes.rotate_right(1);
        let opening = (nodes[0], nodes[1]);
        Some(self.cycle_of(&nodes, |from, to| match (from, to) == opening {
            true => closing,
            false => self.name_of(from, to, others),
        }))
    }
}

/// The ordering edge types that cycles of this strength may use in addition to data dependencies. `None` if the graph
/// has no edge of the required type.
fn order_for(strength: Strength, present: Relations) -> Option<Relations> {
    match strength {
        Strength::Data => Some(Relations::default()),
        Strength::Process => {
            present.contains(Dependency::Process).then_some(Relations::of(&[Dependency::Process]))
        }
        Strength::Realtime => present
            .contains(Dependency::Realtime)
            .then_some(Relations::of(&[Dependency::Process, Dependency::Realtime])),
    }
}

#[cfg(test)]
mod tests;
