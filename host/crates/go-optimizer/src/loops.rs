//! Finds the loops of a control-flow graph, and an order of its nodes in which every other edge leads
//! forward.

/// The deepest nesting of loops that is handled.
const MAX_DEPTH: usize = 64;

/// A node or a loop, in the order of emission.
pub(super) enum Item {
    Node(usize),
    /// The first item is the loop's header. Edges back to it are the only ones that lead backwards at this
    /// level.
    Loop(Vec<Item>),
}

impl Item {
    /// The node itself, or the header of a loop.
    pub fn first(&self) -> usize {
        match self {
            Item::Node(node) => *node,
            Item::Loop(items) => items[0].first(),
        }
    }

    /// All nodes in this item.
    pub fn nodes(&self) -> Vec<usize> {
        match self {
            Item::Node(node) => vec![*node],
            Item::Loop(items) => items.iter().flat_map(Item::nodes).collect(),
        }
    }
}

pub(super) struct Graph {
    successors: Vec<Vec<usize>>,
    /// The predecessors of each node, excluding those unreachable from any entry point.
    pub predecessors: Vec<Vec<usize>>,
    /// The reachable nodes in reverse postorder.
    order: Vec<usize>,
}

impl Graph {
    pub fn new(successors: Vec<Vec<usize>>, entries: impl Iterator<Item = usize>) -> Graph {
        let mut predecessors = vec![Vec::new(); successors.len()];
        let (mut is_seen, mut order) = (vec![false; successors.len()], Vec::new());
        for entry in entries {
            let mut stack =
                Vec::from_iter((!std::mem::replace(&mut is_seen[entry], true)).then_some((entry, 0)));
            while let Some((node, visited)) = stack.pop() {
                let Some(&next) = successors[node].get(visited) else {
                    order.push(node);
                    continue;
                };
                predecessors[next].push(node);
                stack.push((node, visited + 1));
                stack.extend((!std::mem::replace(&mut is_seen[next], true)).then_some((next, 0)));
            }
        }
        order.reverse();
        Graph { successors, predecessors, order }
    }

    /// The reachable nodes, grouped into loops. Returns `None` if the loops nest too deeply.
    pub fn items(&self) -> Option<Vec<Item>> {
        self.group(&self.order, 0, &mut vec![None; self.successors.len()])
    }

    /// Groups `nodes`, which are in reverse postorder, into strongly connected components by Kosaraju's
    /// algorithm. `waiting[node]` is the current nesting depth until the node is assigned to a component.
    fn group(&self, nodes: &[usize], depth: usize, waiting: &mut [Option<usize>]) -> Option<Vec<Item>> {
        if depth > MAX_DEPTH {
            return None;
        }
        nodes.iter().for_each(|node| waiting[*node] = Some(depth));
        let mut items = Vec::new();
        for (place, &header) in nodes.iter().enumerate() {
            if waiting[header] != Some(depth) {
                continue;
            }
            let (mut stack, mut size) = (vec![header], 0);
            waiting[header] = None;
            while let Some(node) = stack.pop() {
                for &earlier in &self.predecessors[node] {
                    if waiting[earlier] == Some(depth) {
                        waiting[earlier] = Some(depth + 1);
                        stack.push(earlier);
                        size += 1;
                    }
                }
            }
            if size == 0 && !self.successors[header].contains(&header) {
                items.push(Item::Node(header));
                continue;
            }
            let is_member = |node: &usize| waiting[*node] == Some(depth + 1);
            let members: Vec<_> = nodes[place + 1..].iter().copied().filter(is_member).take(size).collect();
            let body = self.group(&members, depth + 1, waiting)?;
            items.push(Item::Loop([Item::Node(header)].into_iter().chain(body).collect()));
        }
        Some(items)
    }
}
