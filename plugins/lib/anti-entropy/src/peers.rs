//! Sends batches and identifies their senders. A peer is identified by its index in the cluster's node list.

use guest_sdk::{Error, ErrorCode, Node, Origin, Result};
use serde::Serialize;

/// Wraps a batch in a message body of type `batch`.
#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Gossip<'b, B> {
    Batch(&'b B),
}

/// Sends a batch, or defers it if the current event has reached its output limit.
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

/// The index of a batch's sender. Fails if the sender is not another node of this cluster.
pub(crate) fn sender<S>(node: &Node<S>, origin: &Origin) -> Result<usize> {
    let peer = node.index_of(origin.src()).filter(|_| origin.src() != node.id());
    peer.ok_or_else(|| {
        Error::new(ErrorCode::MalformedRequest, "the sender of this batch is not a node of this cluster")
    })
}
