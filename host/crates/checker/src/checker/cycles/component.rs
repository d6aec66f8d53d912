//! One strongly connected component of a dependency graph, and the cycles that are found in it.

use super::graph::{Dependency, Graph, Relations};
use super::isolation::{CycleClass, Strength};
use super::paths::ShortestPaths;
use crate::checker::Anomaly;

/// The priority order for choosing a label for an edge that has several data dependencies.
pub type Naming = [Dependency; 3];

/// Prefers the label that gives the most severe anomaly, as Elle does for list-append.
pub const WRITES_FIRST: Naming = [Dependency::Ww, Dependency::Wr, Dependency::Rw];

/// Prefers `wr`, as Elle does for rw-register. In that workload, every `ww` edge is inferred from a transaction that
/// also read the value it overwrote. A write cycle is therefore also a cycle of information flow, and is reported as
/// G1c.
pub const READS_FIRST: Naming = [Dependency::Wr, Dependency::Ww, Dependency::Rw];

/// The data dependencies, as opposed to process order and real-time order.
pub(super) const DATA: Relations = Relations::of(&[Dependency::Ww, Dependency::Wr, Dependency::Rw]);

/// A dependency cycle: each operation must precede the next, and the last must precede the first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FoundCycle {
    /// The anomaly class of the cycle.
    pub anomaly: Anomaly,
    /// The completion indices of the operations in the cycle. There are at least two, and they are distinct.
    pub ops: Vec<usize>,
    /// `by[i]` is the dependency from `ops[i]` to `ops[i + 1]`. The last entry leads back to `ops[0]`.
    pub by: Vec<Dependency>,
}

/// Classifies a cycle by the dependency types of its edges.
pub fn classify(by: &[Dependency]) -> Anomaly {
    let has = |dependency| by.contains(&dependency);
    let mut neighbours = by.iter().zip(by.iter().cycle().skip(1));
    let class = match by.iter().filter(|dependency| **dependency == Dependency::Rw).count() {
        0 if has(Dependency::Wr) => CycleClass::G1c,
        0 => CycleClass::G0,
        1 => CycleClass::GSingleItem,
        _ if neighbours.any(|pair| pair == (&Dependency::Rw, &Dependency::Rw)) => CycleClass::G2Item,
        _ => CycleClass::GNonadjacentItem,
    };
    let strength = if has(Dependency::Realtime) {
        Strength::Realtime
    } else if has(Dependency::Process) {
        Strength::Process
    } else {
        Strength::Data
    };
    Anomaly::of_cycle(class, strength)
}

/// One strongly connected component. An edge with several data dependencies keeps only the one that `naming` prefers.
pub(super) struct Component<'c> {
    pub(super) named: Graph,
    members: &'c [u32],
    naming: Naming,
    pub(super) paths: ShortestPaths,
}

impl<'c> Component<'c> {
    pub(super) fn new(component: &Graph, members: &'c [u32], naming: Naming) -> Component<'c> {
        let named = component.map_edges(|relations| {
            let name = naming.into_iter().find(|dependency| relations.contains(*dependency));
            relations.without(DATA).union(name.map_or(Relations::default(), |name| Relations::of(&[name])))
        });
        // The search for nonadjacent anti-dependencies visits each node in two states: reached by an anti-dependency,
        // or reached by another edge.
        let paths = ShortestPaths::new(2 * named.node_count());
        Component { named, members, naming, paths }
    }

    /// Chooses an edge's label from the dependencies in `followed`. Data dependencies take priority, then process
    /// order, then real time.
    pub(super) fn name_of(&self, from: u32, to: u32, followed: Relations) -> Dependency {
        let relations = self.named.between(from, to).intersection(followed);
        let [first, second, third] = self.naming;
        let order = [first, second, third, Dependency::Process];
        order.into_iter().find(|dependency| relations.contains(*dependency)).unwrap_or(Dependency::Realtime)
    }

    /// Builds the cycle through these nodes, omitting auxiliary nodes. A path through auxiliary nodes becomes one edge,
    /// with the label of the path's first edge.
    pub(super) fn cycle_of(&self, nodes: &[u32], name: impl Fn(u32, u32) -> Dependency) -> FoundCycle {
        let edges = nodes.iter().zip(nodes.iter().cycle().skip(1));
        let of_ops = edges.filter(|(node, _)| !self.named.is_auxiliary(**node));
        let (ops, by): (Vec<_>, Vec<_>) =
            of_ops.map(|(&node, &next)| (self.members[node as usize] as usize, name(node, next))).unzip();
        FoundCycle { anomaly: classify(&by), ops, by }
    }
}

/// Iterates over the edges that have the dependency `kind`, as `(from, to)` pairs.
pub(super) fn edges_of(graph: &Graph, kind: Dependency) -> impl Iterator<Item = (u32, u32)> {
    (0..graph.node_count() as u32).flat_map(move |from| {
        let of_kind = graph.after(from).iter().filter(move |(_, relations)| relations.contains(kind));
        of_kind.map(move |(to, _)| (from, *to))
    })
}
