//! How a batch gets to a peer, and from which peer one has come. Peers go by their place in the cluster's list of nodes.

use guest_sdk::{Error, ErrorCode, Node, Origin, Result};
use serde::Serialize;

/// What nodes send each other.
#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Gossip<'b, B> {
    Batch(&'b B),
}

/// Sends a batch, in a later event if this one has sent too much already.
pub(crate) fn send<S: Send + 'static, B: Serialize + Send + 'static>(node: &Node<S>, peer: usize, batch: B) {
    if node.is_writable() {
        return node.send(&node.nodes()[peer], &Gossip::Batch(&batch));
    }
    let node = node.clone();
    node.clone().spawn(async move {
        node.writable().await;
        node.send(&node.nodes()[peer], &Gossip::Batch(&batch));
    });
}

/// Who has sent a batch. An error if that is not another node of this cluster.
pub(crate) fn sender<S>(node: &Node<S>, origin: &Origin) -> Result<usize> {
    let peer = node.index_of(origin.src()).filter(|_| origin.src() != node.id());
    peer.ok_or_else(|| {
        Error::new(ErrorCode::MalformedRequest, "the sender of this batch is not a node of this cluster")
    })
}
