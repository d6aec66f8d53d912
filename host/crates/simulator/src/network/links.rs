//! A set of directed links between nodes: those that are cut, those that are slow.

/// Directed links between the nodes of a cluster, which go by their index in its list. A node's link to
/// itself is never among them.
#[derive(Clone, Debug)]
pub struct Links {
    nodes: usize,
    /// For each receiver the senders, a bit each; nothing for one without links, as most are in a large cluster.
    sources: Vec<Vec<u64>>,
}

impl PartialEq for Links {
    fn eq(&self, other: &Links) -> bool {
        self.nodes == other.nodes && self.pairs().eq(other.pairs())
    }
}

impl Eq for Links {}

impl Links {
    /// No links of a cluster of so many nodes.
    pub fn none(nodes: usize) -> Links {
        Links { nodes, sources: vec![Vec::new(); nodes] }
    }

    /// The links, each given by its sender and its receiver, that `is_chosen` approves of.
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

    /// Takes away the link from `src` to `dest`.
    pub fn remove(&mut self, src: usize, dest: usize) {
        if let Some(bits) = self.sources[dest].get_mut(src / 64) {
            *bits &= !(1 << (src % 64));
        }
    }

    /// Whether the link from `src` to `dest` is one of these.
    pub fn contains(&self, src: usize, dest: usize) -> bool {
        self.sources[dest].get(src / 64).is_some_and(|bits| bits >> (src % 64) & 1 == 1)
    }

    /// The senders of the links that lead to `dest`, in ascending order.
    pub fn sources_of(&self, dest: usize) -> impl Iterator<Item = usize> {
        let end = if self.sources[dest].is_empty() { 0 } else { self.nodes };
        (0..end).filter(move |&src| self.contains(src, dest))
    }

    /// All of them, each as its sender and its receiver, in the order of receivers.
    pub fn pairs(&self) -> impl Iterator<Item = (usize, usize)> {
        (0..self.nodes).flat_map(|dest| self.sources_of(dest).map(move |src| (src, dest)))
    }

    /// Every node that such a link leads to, in ascending order.
    pub fn destinations(&self) -> impl Iterator<Item = usize> {
        (0..self.nodes).filter(|&dest| self.sources_of(dest).next().is_some())
    }
}
