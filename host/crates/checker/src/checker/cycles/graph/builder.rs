//! Builds a dependency graph from single dependencies, dependencies between whole sets of operations, process order and
//! real-time order.

use rustc_hash::FxHashMap;

use super::{Dependency, Edge, Graph, PASSAGE, Relations};
use crate::checker::cycles::search::{Found, Naming, find_cycles};
use crate::history::{History, Kind, Op, Process};

/// Collects dependencies between the operations of one history.
pub struct GraphBuilder<'h> {
    history: &'h History,
    edges: Vec<Edge>,
    node_count: usize,
}

impl<'h> GraphBuilder<'h> {
    /// Creates a builder without any dependencies.
    pub fn new(history: &'h History) -> GraphBuilder<'h> {
        GraphBuilder { history, edges: Vec::new(), node_count: history.ops().len() }
    }

    /// Adds a dependency: the completion at index `from` must precede the completion at index `to`. An edge from an
    /// operation to itself is ignored.
    pub fn add(&mut self, from: usize, to: usize, dependency: Dependency) {
        if from != to {
            self.push(from, to, Relations::of(&[dependency]));
        }
    }

    /// Adds a dependency from every operation in `from` to every different operation in `to`. Both lists must be in
    /// ascending order.
    pub fn add_all(&mut self, from: &[usize], to: &[usize], dependency: Dependency) {
        if from.len() * to.len() <= PAIRS_PER_OPERATION * (from.len() + to.len()) {
            for &before in from {
                for &after in to {
                    self.add(before, after, dependency);
                }
            }
            return;
        }
        self.add_all_by_passages(from, to, Relations::of(&[dependency]));
    }

    /// Like `add_all`, but uses auxiliary nodes, so that the number of edges is linear in the number of operations.
    fn add_all_by_passages(&mut self, from: &[usize], to: &[usize], relations: Relations) {
        let split = |these: &[usize], others: &[usize]| -> (Vec<usize>, Vec<usize>) {
            these.iter().partition(|op| others.binary_search(op).is_ok())
        };
        let (both, only_from) = split(from, to);
        let (_, only_to) = split(to, &both);
        let others = self.add_passage(&only_to);
        // An operation that is in both `from` and `to` must not get a path to itself. One chain of auxiliary nodes
        // links it to the earlier operations that are in both lists, and a second chain links it to the later ones.
        let upward = self.add_chain(both.iter().copied());
        let downward = self.add_chain(both.iter().rev().copied());
        for (place, &op) in both.iter().enumerate() {
            let before = place.checked_sub(1).map(|at| upward[at]);
            let after = (both.len() - 1 - place).checked_sub(1).map(|at| downward[at]);
            for target in [Some(others), before, after].into_iter().flatten() {
                self.push(op, target, relations);
            }
        }
        let all: Vec<usize> = std::iter::once(others).chain(upward.last().copied()).collect();
        let all = self.add_passage(&all);
        for op in only_from {
            self.push(op, all, relations);
        }
    }

    /// Adds an auxiliary node with an edge to each node in `to`.
    fn add_passage(&mut self, to: &[usize]) -> usize {
        let node = self.node_count;
        self.node_count += 1;
        for &after in to {
            self.push(node, after, PASSAGE);
        }
        node
    }

    /// Adds an auxiliary node for each operation in `ops`. Each such node reaches its own operation and all earlier
    /// operations in `ops`.
    fn add_chain(&mut self, ops: impl Iterator<Item = usize>) -> Vec<usize> {
        let mut chain: Vec<usize> = Vec::new();
        for op in ops {
            let to: Vec<usize> = std::iter::once(op).chain(chain.last().copied()).collect();
            let node = self.add_passage(&to);
            chain.push(node);
        }
        chain
    }

    fn push(&mut self, from: usize, to: usize, relations: Relations) {
        self.edges.push(Edge { from: from as u32, to: to as u32, relations });
    }

    /// Whether the graph has no edges yet.
    pub fn is_empty(&self) -> bool {
        self.edges.is_empty()
    }

    /// Adds process order: each `ok` operation precedes the next `ok` operation of the same process.
    pub fn add_process_order(&mut self) {
        let mut last_of: FxHashMap<Process, usize> = FxHashMap::default();
        for op in self.history.completions().filter(|op| op.kind == Kind::Ok) {
            if let Some(last) = last_of.insert(op.process, op.index) {
                self.add(last, op.index, Dependency::Process);
            }
        }
    }

    /// Adds real-time order: an `ok` operation A precedes an operation B if B was invoked after A ended and B has a
    /// completion of any type. A crashed operation may still take effect at any time, so it precedes nothing.
    ///
    /// To keep the graph small, completions link to an auxiliary node that represents a point in time. That node links
    /// to the node for the next point in time, and to the operations that were invoked between the two points.
    pub fn add_realtime_order(&mut self) {
        self.add_realtime_order_of(|_| true);
    }

    /// Like `add_realtime_order`, but only between the operations for which `counts` returns true.
    pub fn add_realtime_order_of(&mut self, counts: impl Fn(&Op) -> bool) {
        let mut moment = None;
        let mut ended = Vec::new();
        for op in self.history.client_ops().filter(|op| counts(op)) {
            match op.kind {
                Kind::Ok => ended.push(op.index),
                Kind::Invoke => {
                    // An operation without a completion gets no edge. Otherwise, such edges could make a history that
                    // proves nothing appear to have dependencies.
                    let Some(completion) = self.history.completion_of(op.index) else { continue };
                    if !ended.is_empty() {
                        moment = Some(self.add_moment(moment, &ended));
                        ended.clear();
                    }
                    if let Some(moment) = moment {
                        self.push(moment, completion.index, PASSAGE);
                    }
                }
                Kind::Fail | Kind::Info => {}
            }
        }
    }

    fn add_moment(&mut self, previous: Option<usize>, ended: &[usize]) -> usize {
        let moment = self.add_passage(&[]);
        for &op in ended {
            self.push(op, moment, Relations::of(&[Dependency::Realtime]));
        }
        if let Some(previous) = previous {
            self.push(previous, moment, PASSAGE);
        }
        moment
    }

    /// Builds the graph and searches it for cycles. If the history is a view that selects some operations of a larger
    /// history, only the selected operations get nodes.
    pub(crate) fn find_cycles(mut self, naming: Naming) -> Found {
        let Some(part) = self.history.part() else { return find_cycles(&self.build(), naming) };
        let others = self.history.len() - part.len();
        let node = |index: u32| {
            part.binary_search(&(index as usize)).unwrap_or_else(|_| index as usize - others) as u32
        };
        for edge in &mut self.edges {
            (edge.from, edge.to) = (node(edge.from), node(edge.to));
        }
        let mut found =
            find_cycles(&Graph::from_edges(self.node_count - others, part.len(), self.edges), naming);
        let in_cycles = found.cycles.iter_mut().flat_map(|cycle| &mut cycle.ops);
        in_cycles
            .chain(found.existing.iter_mut().flat_map(|cycle| &mut cycle.scc))
            .for_each(|op| *op = part[*op]);
        found
    }

    /// Builds the graph from the added dependencies.
    pub fn build(self) -> Graph {
        Graph::from_edges(self.node_count, self.history.ops().len(), self.edges)
    }
}

/// The maximum average number of direct edges per operation that [`GraphBuilder::add_all`] adds. If more are needed, it
/// uses auxiliary nodes instead. By default, Maelstrom writes each key 16 times.
const PAIRS_PER_OPERATION: usize = 16;
