//! Decides whether a version may run, given the formats of the services' data and of the other nodes. A node
//! asks before it starts, and before a swap that changes its declared formats.
//!
//! This refuses a version before it can disturb the cluster. The [services](crate::services) also compare the
//! formats on each call, so a start need not wait for a bucket or a node that is unreachable.

use std::collections::BTreeSet;
use std::time::Duration;

use async_nats::{Client, Request, RequestErrorKind, Subscriber};
use futures_util::StreamExt;
use futures_util::future::join_all;
use glomers_runtime::node::DiskFormat;
use serde::{Deserialize, Serialize};

use super::Member;
use super::names::Names;
use super::services::{Contents, Services};

/// The body of a status request that asks only for a [`Peer`].
pub(super) const REQUEST: &str = "formats";

/// How long to wait for a node whose silence refuses the version, and for any other node.
const REQUIRED_TIMEOUT: Duration = Duration::from_secs(5);
const OPTIONAL_TIMEOUT: Duration = Duration::from_secs(1);

/// A node's reply to [`REQUEST`]. An earlier release replies with its status, which has only the version.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Peer {
    format: Option<DiskFormat>,
    uses_services: bool,
    #[serde(skip_serializing)]
    version: String,
}

/// Why a node has not replied.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Silence {
    /// No reachable server knows it, so it has stopped or is cut off.
    Absent,
    Unresponsive,
}

/// Replies to the other nodes' requests. This is a separate task, because the event loop may be busy with its
/// own start or swap.
pub(super) async fn reply_to_peers(
    client: Client,
    names: Names,
    mut requests: Subscriber,
    services: Services,
) {
    while let Some(request) = requests.next().await {
        let Some(inbox) = request.reply.filter(|it| request.payload == REQUEST && names.may_reply_to(it))
        else {
            continue;
        };
        let format = Some(services.running_format());
        let own = Peer { format, uses_services: services.are_used(), ..Peer::default() };
        // If the reply cannot be sent, the requester times out.
        let _ = client.publish(inbox, serde_json::to_vec(&own).expect("it is JSON").into()).await;
    }
}

/// The check of one version on one node.
pub(super) struct Admission {
    pub client: Client,
    pub member: Member,
    pub services: Services,
    /// The version that the node runs. At a start, that is the candidate.
    pub running_version: String,
    /// The format of the version that the candidate would replace, or `None` at a start.
    pub replaced: Option<DiskFormat>,
    pub candidate: DiskFormat,
}

impl Admission {
    /// Whether the candidate's formats can make a difference. If not, a swap needs no network, and so also works
    /// during a partition.
    pub fn is_needed(&self) -> bool {
        self.writes_another_format() || self.drops_a_format()
    }

    fn writes_another_format(&self) -> bool {
        self.replaced.as_ref().is_none_or(|replaced| replaced.writes != self.candidate.writes)
    }

    fn drops_a_format(&self) -> bool {
        self.replaced.iter().flat_map(DiskFormat::readable).any(|format| !self.candidate.reads(format))
    }

    /// Fails if the candidate must not run. The text lacks its subject.
    pub async fn check(self) -> Result<(), String> {
        let buckets = self.services.survey().await;
        if buckets.is_empty() {
            return Ok(());
        }
        buckets.iter().flatten().try_for_each(|contents| self.check_bucket(contents))?;
        let listed: BTreeSet<_> = buckets.iter().flatten().flat_map(|it| &it.listed).collect();
        // A node that does not read a listed format is cut off from that bucket already, and must be able to follow.
        let adds_format = self.writes_another_format() && !listed.contains(&self.candidate.writes);
        let is_swap = self.replaced.is_some();
        let needs_replies = self.drops_a_format() || adds_format && (is_swap || !listed.is_empty());
        let peers = self.ask_peers(if needs_replies { REQUIRED_TIMEOUT } else { OPTIONAL_TIMEOUT }).await;
        let replies = || peers.iter().filter_map(|(node, peer)| Some((node, peer.as_ref().ok()?)));
        // A cluster that uses no service needs no JetStream.
        let has_bucket = buckets.iter().any(Result::is_ok) || self.services.are_used();
        if !has_bucket && !replies().any(|(_, peer)| peer.uses_services) {
            return Ok(());
        }
        replies().try_for_each(|(node, peer)| self.check_peer(node, peer, adds_format))?;
        let unread = buckets.into_iter().find_map(Result::err).filter(|_| is_swap);
        // The nodes of a cluster start one after the other, so an absent one does not prevent a start.
        let is_missed = |silence| needs_replies && (is_swap || silence == Silence::Unresponsive);
        let silent = peers.iter().find(|(_, peer)| peer.as_ref().is_err_and(|it| is_missed(*it)));
        match unread.or_else(|| silent.map(|(node, _)| format!("{node} does not respond"))) {
            Some(obstacle) => Err(format!(
                "declares other formats, and they could not be checked, because {obstacle}. Try again when that is \
                 corrected"
            )),
            None => Ok(()),
        }
    }

    fn check_bucket(&self, Contents { bucket, listed, assumed }: &Contents) -> Result<(), String> {
        let Some(format) = listed.iter().chain(assumed).rfind(|it| !self.candidate.reads(**it)) else {
            return Ok(());
        };
        Err(self.candidate.describe_unread(*format, &format!("the bucket {bucket}")))
    }

    fn check_peer(&self, node: &str, peer: &Peer, adds_format: bool) -> Result<(), String> {
        let (format, remark) = match &peer.format {
            Some(format) => (format, ""),
            None if peer.version == self.running_version => {
                (self.replaced.as_ref().unwrap_or(&self.candidate), "")
            }
            None => {
                (&DiskFormat::FIRST, " (its release of `host` reports no formats, so it counts as format 1)")
            }
        };
        let writes = self.candidate.writes;
        if adds_format && !format.reads(writes) {
            return Err(format!(
                "writes format {writes}, which {node} does not read{remark}, and the nodes share the key-value \
                 services. First upgrade all nodes to a version that declares {{\"writes\": {}, \"reads\": \
                 [{writes}]}}",
                format.writes
            ));
        }
        if !self.candidate.reads(format.writes) {
            let place = format!("{node}'s writes to the key-value services{remark}");
            return Err(self.candidate.describe_unread(format.writes, &place));
        }
        Ok(())
    }

    async fn ask_peers(&self, timeout: Duration) -> Vec<(String, Result<Peer, Silence>)> {
        let peers = self.member.nodes.iter().filter(|node| **node != self.member.node);
        let asked: Vec<_> = peers.map(|node| self.ask(node, timeout)).collect();
        join_all(asked).await
    }

    async fn ask(&self, node: &str, timeout: Duration) -> (String, Result<Peer, Silence>) {
        let request = Request::new().payload(REQUEST.into()).timeout(Some(timeout));
        let peer =
            match self.client.send_request(Names::new(&self.member.cluster).status(node), request).await {
                Ok(reply) => serde_json::from_slice(&reply.payload).map_err(|_| Silence::Unresponsive),
                Err(error) if error.kind() == RequestErrorKind::NoResponders => Err(Silence::Absent),
                Err(_) => Err(Silence::Unresponsive),
            };
        (node.to_owned(), peer)
    }
}
