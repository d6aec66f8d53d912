//! The dependency graph. Its nodes are operations, identified by their indices in the history. An edge records that one
//! operation must precede another, and why. Checkers add the dependencies that they infer, and
//! [`search`](super::search) looks for cycles.
//!
//! ```
//! use glomers_checker::checker::cycles::graph::{Dependency, GraphBuilder};
//! use glomers_checker::checker::cycles::search::{WRITES_FIRST, find_cycles};
//! use glomers_checker::history::History;
//!
//! fn has_cycle(history: &History, writer: usize, reader: usize) -> bool {
//!     let mut dependencies = GraphBuilder::new(history);
//!     dependencies.add(writer, reader, Dependency::Wr);
//!     dependencies.add_realtime_order();
//!     !find_cycles(&dependencies.build(), WRITES_FIRST).cycles.is_empty()
//! }
//! # assert!(!has_cycle(&History::default(), 0, 0));
//! ```
//!
//! If every operation in one large set precedes every operation in another, direct edges would be quadratic in number.
//! Such edges are routed through *auxiliary* nodes instead, so that the graph stays linear in the size of the history.
//! Only the edge that enters the first auxiliary node carries the dependency type.

mod builder;
mod components;

use rustc_hash::FxHashMap;

pub use builder::GraphBuilder;
pub(super) use components::ACYCLIC;

/// The reason why one operation must precede another: a data dependency from Adya's thesis, process order or real-time
/// order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Dependency {
    /// The second operation overwrote a value that the first operation wrote.
    Ww,
    /// The second operation read a value that the first operation wrote.
    Wr,
    /// The second operation overwrote a value that the first operation read (an anti-dependency).
    Rw,
    /// The same process executed the first operation before the second.
    Process,
    /// The first operation ended before the second began.
    Realtime,
}

impl Dependency {
    /// The dependency's name in Elle, such as `ww`.
    pub fn name(self) -> &'static str {
        match self {
            Dependency::Ww => "ww",
            Dependency::Wr => "wr",
            Dependency::Rw => "rw",
            Dependency::Process => "process",
            Dependency::Realtime => "realtime",
        }
    }
}

/// A set of dependency types, such as the types of one edge or the types that a search may follow.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Relations(u8);

impl Relations {
    /// Creates the set of these dependency types.
    pub const fn of(dependencies: &[Dependency]) -> Relations {
        let mut bits = 0;
        let mut at = 0;
        while at < dependencies.len() {
            bits |= 1 << dependencies[at] as u8;
            at += 1;
        }
        Relations(bits)
    }

    /// Whether the set contains `dependency`.
    pub fn contains(self, dependency: Dependency) -> bool {
        self.0 & (1 << dependency as u8) != 0
    }

    /// Whether the set is empty.
    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// The union of the two sets.
    pub const fn union(self, other: Relations) -> Relations {
        Relations(self.0 | other.0)
    }

    /// The intersection of the two sets.
    pub const fn intersection(self, other: Relations) -> Relations {
        Relations(self.0 & other.0)
    }

    /// The members of this set that are not in `other`.
    pub const fn without(self, other: Relations) -> Relations {
        Relations(self.0 & !other.0)
    }
}

/// The type of the edges that leave auxiliary nodes. Every search may follow them, because they only continue an edge
/// that has a real dependency type.
pub(super) const PASSAGE: Relations = Relations(1 << 7);

#[derive(Clone, Copy)]
struct Edge {
    from: u32,
    to: u32,
    relations: Relations,
}

/// A dependency graph, with its edges sorted by source node.
pub struct Graph {
    /// The outgoing edges of node `n` are `edges[starts[n]..starts[n + 1]]`.
    starts: Vec<u32>,
    edges: Vec<(u32, Relations)>,
    /// The number of operations. Nodes with lower numbers are operations, and the rest are auxiliary.
    op_count: usize,
}

impl Graph {
    fn from_edges(node_count: usize, op_count: usize, edges: Vec<Edge>) -> Graph {
        // Counting sort by source node. `ends[n]` starts as the position of node `n`'s first edge, and advances to the
        // end of its edges.
        let mut ends = vec![0; node_count + 1];
        edges.iter().for_each(|edge| ends[edge.from as usize + 1] += 1);
        (0..node_count).for_each(|node| ends[node + 1] += ends[node]);
        let mut sorted = vec![(0, Relations::default()); edges.len()];
        for Edge { from, to, relations } in edges {
            let end = &mut ends[from as usize];
            sorted[*end as usize] = (to, relations);
            *end += 1;
        }
        let (mut starts, mut kept, mut next) = (Vec::with_capacity(node_count + 1), 0, 0);
        starts.push(0);
        for end in &ends[..node_count] {
            let first = kept;
            sorted[next..*end as usize].sort_unstable_by_key(|(to, _)| *to);
            for at in next..*end as usize {
                let (to, relations) = sorted[at];
                match sorted[first..kept].last_mut() {
                    Some((last, all)) if *last == to => *all = all.union(relations),
                    _ => {
                        sorted[kept] = (to, relations);
                        kept += 1;
                    }
                }
            }
            next = *end as usize;
            starts.push(kept as u32);
        }
        sorted.truncate(kept);
        Graph { starts, edges: sorted, op_count }
    }

    /// Builds a graph from edges without dependency types, for finding strongly connected components. The nodes need
    /// not be operations.
    pub(in crate::checker) fn of_pairs(node_count: usize, pairs: &[(u32, u32)]) -> Graph {
        let edge = |&(from, to): &(u32, u32)| Edge { from, to, relations: Relations::default() };
        Graph::from_edges(node_count, node_count, pairs.iter().map(edge).collect())
    }

    /// The number of nodes, including auxiliary nodes.
    pub(super) fn node_count(&self) -> usize {
        self.starts.len() - 1
    }

    /// The number of nodes that are operations.
    pub(super) fn op_count(&self) -> usize {
        self.op_count
    }

    /// Whether a node is an auxiliary node instead of an operation.
    pub(super) fn is_auxiliary(&self, node: u32) -> bool {
        node as usize >= self.op_count
    }

    /// The successors of a node, each with the dependency types of the edge.
    pub(super) fn after(&self, node: u32) -> &[(u32, Relations)] {
        let node = node as usize;
        &self.edges[self.starts[node] as usize..self.starts[node + 1] as usize]
    }

    /// The dependency types of the edge from `from` to `to`. Empty if there is no such edge.
    pub(super) fn between(&self, from: u32, to: u32) -> Relations {
        let after = self.after(from);
        let found = after.binary_search_by_key(&to, |(node, _)| *node);
        found.map_or(Relations::default(), |at| after[at].1)
    }

    /// All dependency types that occur in the graph.
    pub(super) fn relations(&self) -> Relations {
        self.edges.iter().fold(Relations::default(), |all, (_, relations)| all.union(*relations))
    }

    /// A copy of the graph that keeps only the dependency types in `followed`, and the edges that leave auxiliary
    /// nodes.
    pub(super) fn restricted(&self, followed: Relations) -> Graph {
        self.map_edges(|relations| relations.intersection(followed.union(PASSAGE)))
    }

    /// A copy of the graph in which `keep` transforms each edge's dependency types. An edge is dropped if no type
    /// remains.
    pub(super) fn map_edges(&self, keep: impl Fn(Relations) -> Relations) -> Graph {
        let mut starts = Vec::with_capacity(self.starts.len());
        let mut edges = Vec::new();
        starts.push(0);
        for node in 0..self.node_count() as u32 {
            let kept = self.after(node).iter().map(|(to, relations)| (*to, keep(*relations)));
            edges.extend(kept.filter(|(_, relations)| !relations.is_empty()));
            starts.push(edges.len() as u32);
        }
        Graph { starts, edges, op_count: self.op_count }
    }

    /// The subgraph induced by `members`, which must be sorted. Node `i` of the subgraph is `members[i]`.
    pub(super) fn induced(&self, members: &[u32]) -> Graph {
        let place_of: FxHashMap<u32, u32> = members.iter().copied().zip(0..).collect();
        let mut starts = Vec::with_capacity(members.len() + 1);
        let mut edges = Vec::new();
        starts.push(0);
        for &member in members {
            let inside = self
                .after(member)
                .iter()
                .filter_map(|(to, relations)| Some((*place_of.get(to)?, *relations)));
            edges.extend(inside);
            starts.push(edges.len() as u32);
        }
        let op_count = members.partition_point(|member| !self.is_auxiliary(*member));
        Graph { starts, edges, op_count }
    }

    /// Builds a graph with two nodes, called states, for each node of this graph. State `2n` means that node `n` was
    /// reached by an edge in `others`, and state `2n + 1` means that it was reached by an anti-dependency. The walks in
    /// the new graph correspond exactly to the walks in this graph that use `others` and anti-dependencies, but never
    /// two anti-dependencies in a row.
    pub(super) fn without_adjacent_rw(&self, others: Relations) -> Graph {
        let mut starts = Vec::with_capacity(2 * self.node_count() + 1);
        let mut edges = Vec::new();
        starts.push(0);
        for state in 0..2 * self.node_count() as u32 {
            let came_by_rw = state % 2 == 1;
            for &(to, relations) in self.after(state / 2) {
                let plain = relations.intersection(others);
                if !plain.is_empty() {
                    edges.push((2 * to, plain));
                }
                if relations == PASSAGE {
                    edges.push((2 * to + state % 2, PASSAGE));
                }
                if !came_by_rw && relations.contains(Dependency::Rw) {
                    edges.push((2 * to + 1, Relations::of(&[Dependency::Rw])));
                }
            }
            starts.push(edges.len() as u32);
        }
        Graph { starts, edges, op_count: 2 * self.op_count }
    }
}

#[cfg(test)]
mod tests;
