//! What a node knows of its peers. A leaf has to do with the hub alone, however large the cluster is, so there is nothing here
//! of peers with which it has never exchanged anything.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize, Serializer};

use super::link::Link;

/// Links by the peers' places in the cluster's list of nodes.
#[derive(Default, Deserialize)]
#[serde(from = "Vec<Link>")]
pub(crate) struct Links(BTreeMap<usize, Link>);

impl Links {
    /// What is known of a peer, if anything is.
    pub fn get(&self, peer: usize) -> Option<&Link> {
        self.0.get(&peer)
    }

    /// What is known of a peer, to be changed.
    pub fn get_or_insert(&mut self, peer: usize) -> &mut Link {
        self.0.entry(peer).or_default()
    }

    /// All that is known, in the order of the peers.
    pub fn iter(&self) -> impl Iterator<Item = (usize, &Link)> {
        self.0.iter().map(|(peer, link)| (*peer, link))
    }

    /// The first peer from a place on of which anything is known.
    pub fn first_from(&self, peer: usize) -> Option<usize> {
        self.0.range(peer..).next().map(|(peer, _)| *peer)
    }
}

impl From<Vec<Link>> for Links {
    fn from(links: Vec<Link>) -> Links {
        Links(links.into_iter().enumerate().collect())
    }
}

/// One link for each place up to the last one that is known.
impl Serialize for Links {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let unknown = Link::default();
        let places = self.0.last_key_value().map_or(0, |(last, _)| last + 1);
        serializer.collect_seq((0..places).map(|peer| self.get(peer).unwrap_or(&unknown)))
    }
}
