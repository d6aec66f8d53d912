//! A sparse table of per-peer state. A leaf normally talks only to the hub, so a link is created on first
//! use.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize, Serializer};

use super::link::Link;

/// The links, keyed by each peer's index in the cluster's node list.
#[derive(Default, Deserialize)]
#[serde(from = "Vec<Link>")]
pub(crate) struct Links(BTreeMap<usize, Link>);

impl Links {
    /// The link to `peer`, if there is one.
    pub fn get(&self, peer: usize) -> Option<&Link> {
        self.0.get(&peer)
    }

    /// The link to `peer`, which is created if necessary.
    pub fn get_or_insert(&mut self, peer: usize) -> &mut Link {
        self.0.entry(peer).or_default()
    }

    /// All links, ordered by peer index.
    pub fn iter(&self) -> impl Iterator<Item = (usize, &Link)> {
        self.0.iter().map(|(peer, link)| (*peer, link))
    }

    /// The lowest index at or after `peer` that has a link.
    pub fn first_from(&self, peer: usize) -> Option<usize> {
        self.0.range(peer..).next().map(|(peer, _)| *peer)
    }
}

impl From<Vec<Link>> for Links {
    fn from(links: Vec<Link>) -> Links {
        Links(links.into_iter().enumerate().collect())
    }
}

/// Serializes the links as an array indexed by peer, with default links in the gaps.
impl Serialize for Links {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let unknown = Link::default();
        let places = self.0.last_key_value().map_or(0, |(last, _)| last + 1);
        serializer.collect_seq((0..places).map(|peer| self.get(peer).unwrap_or(&unknown)))
    }
}
