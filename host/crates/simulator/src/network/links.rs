//! A set of directed links between nodes, used for cut links and for slow links.

/// A set of directed links between nodes, which are identified by index. It never contains a link from a node
/// to itself.
#[derive(Clone, Debug)]
pub struct Links {
    nodes: usize,
    /// A bitset of senders for each receiver. It is allocated on first use, because most receivers in a large
    /// cluster have no link in the set.
    sources: Vec<Vec<u64>>,
}

impl PartialEq for Links {
    fn eq(&self, other: &Links) -> bool {
        self.nodes == other.nodes && self.pairs().eq(other.pairs())
    }
}

impl Eq for Links {}

impl Links {
    /// Creates an empty set for a cluster of `nodes` nodes.
    pub fn none(nodes: usize) -> Links {
        Links { nodes, sources: vec![Vec::new(); nodes] }
    }

    /// Creates the set of links for which `is_chosen(src, dest)` is true.
    pub fn such_that(nodes: usize, mut is_chosen: impl FnMut(usize, usize) -> bool) -> Links {
        let mut links = Links::none(nodes);
        for (dest, src) in (0..nodes).flat_map(|dest| (0..nodes).map(move |src| (dest, src))) {
            if is_chosen(src, dest) {
                links.insert(src, dest);
            }
        }
        links
    }

    /// Adds the link that carries messages from `src` to `dest`.
    pub fn insert(&mut self, src: usize, dest: usize) {
        if src == dest {
            return;
        }
        let sources = &mut self.sources[dest];
        sources.resize(self.nodes.div_ceil(64), 0);
        sources[src / 64] |= 1 << (src % 64);
    }

    /// Removes the link from `src` to `dest`.
    pub fn remove(&mut self, src: usize, dest: usize) {
        if let Some(bits) = self.sources[dest].get_mut(src / 64) {
            *bits &= !(1 << (src % 64));
        }
    }

    /// Whether the set contains the link from `src` to `dest`.
    pub fn contains(&self, src: usize, dest: usize) -> bool {
        self.sources[dest].get(src / 64).is_some_and(|bits| bits >> (src % 64) & 1 == 1)
    }

    /// The senders of the links that lead to `dest`, in ascending order.
    pub fn sources_of(&self, dest: usize) -> impl Iterator<Item = usize> {
        let end = if self.sources[dest].is_empty() { 0 } else { self.nodes };
        (0..end).filter(move |&src| self.contains(src, dest))
    }

    /// All links as `(src, dest)`, ordered by `dest`.
    pub fn pairs(&self) -> impl Iterator<Item = (usize, usize)> {
        (0..self.nodes).flat_map(|dest| self.sources_of(dest).map(move |src| (src, dest)))
    }

    /// The distinct receivers of the links in the set, in ascending order.
    pub fn destinations(&self) -> impl Iterator<Item = usize> {
        (0..self.nodes).filter(|&dest| self.sources_of(dest).next().is_some())
    }
}
