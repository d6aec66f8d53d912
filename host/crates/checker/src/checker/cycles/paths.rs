//! Shortest paths in a dependency graph. Length is counted in operations, so a path through auxiliary nodes is one
//! step. Every search is limited by a step budget instead of a timeout, so that the verdict depends only on the
//! history.

use std::collections::VecDeque;

use super::graph::Graph;

/// The number of edges that a search may still examine.
#[derive(Debug)]
pub(super) struct Budget(u64);

impl Budget {
    /// Creates a budget for examining this many edges.
    pub(super) fn of(edges: u64) -> Budget {
        Budget(edges)
    }

    /// Reduces the remaining budget to at most `edges`.
    pub(super) fn limit(&mut self, edges: u64) {
        self.0 = self.0.min(edges);
    }

    /// Whether the budget is exhausted.
    pub(super) fn is_spent(&self) -> bool {
        self.0 == 0
    }

    /// Spends one step. Returns false if the budget was already exhausted.
    pub(super) fn spend(&mut self) -> bool {
        let had_one = self.0 > 0;
        self.0 = self.0.saturating_sub(1);
        had_one
    }
}

const UNREACHED: u32 = u32::MAX;

/// Breadth-first search that reuses its tables.
pub(super) struct ShortestPaths {
    distance_to: Vec<u32>,
    came_from: Vec<u32>,
    reached: Vec<u32>,
    open: VecDeque<u32>,
}

impl ShortestPaths {
    /// Allocates tables for graphs of at most `node_count` nodes.
    pub(super) fn new(node_count: usize) -> ShortestPaths {
        ShortestPaths {
            distance_to: vec![UNREACHED; node_count],
            came_from: vec![UNREACHED; node_count],
            reached: Vec::new(),
            open: VecDeque::new(),
        }
    }

    /// Finds a shortest path from `from` to `to`, and returns its nodes (including both ends) and its number of steps.
    /// The path visits only nodes that `may_pass` accepts, and has at most `longest` steps. Returns `None` if there is
    /// no such path, or if the budget runs out.
    pub(super) fn find(
        &mut self,
        graph: &Graph,
        (from, to): (u32, u32),
        longest: u32,
        may_pass: impl Fn(u32) -> bool,
        budget: &mut Budget,
    ) -> Option<(Vec<u32>, u32)> {
        self.forget();
        self.reach(from, from, 0);
        self.open.push_back(from);
        while let Some(node) = self.open.pop_front() {
            if node == to {
                return Some((self.path(from, to), self.distance_to[to as usize]));
            }
            if !self.expand(graph, node, longest, &may_pass, budget) {
                return None;
            }
        }
        None
    }

    /// Enqueues the successors of a node. Edges out of an auxiliary node cost nothing, so their targets go to the front
    /// of the queue. Returns false if the budget runs out.
    fn expand(
        &mut self,
        graph: &Graph,
        node: u32,
        longest: u32,
        may_pass: impl Fn(u32) -> bool,
        budget: &mut Budget,
    ) -> bool {
        let cost = u32::from(!graph.is_auxiliary(node));
        let distance = self.distance_to[node as usize] + cost;
        if distance > longest {
            return true;
        }
        for &(next, _) in graph.after(node) {
            if !budget.spend() {
                return false;
            }
            if distance < self.distance_to[next as usize] && may_pass(next) {
                self.reach(next, node, distance);
                if cost == 0 { self.open.push_front(next) } else { self.open.push_back(next) }
            }
        }
        true
    }

    fn reach(&mut self, node: u32, from: u32, distance: u32) {
        self.distance_to[node as usize] = distance;
        self.came_from[node as usize] = from;
        self.reached.push(node);
    }

    fn forget(&mut self) {
        for node in self.reached.drain(..) {
            self.distance_to[node as usize] = UNREACHED;
        }
        self.open.clear();
    }

    fn path(&self, from: u32, to: u32) -> Vec<u32> {
        let mut path = vec![to];
        let mut node = to;
        while node != from {
            node = self.came_from[node as usize];
            path.push(node);
        }
        path.reverse();
        path
    }
}
