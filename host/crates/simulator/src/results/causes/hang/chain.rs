//! Follows the first request that a client never got a reply to, from node to node.
//!
//! The journal does not say which call a handler waits for. Many programs give every message a `msg_id` and never
//! expect a reply, so a call joins the chain only if the rest of the run fits a sender that waits for it.

use std::collections::BTreeMap;

use glomers_protocol::{is_client, services};

use crate::journal::calls::{Arrival, Call};

/// A call that a node sends this soon after a delivery counts as its effect.
const REACTION_NS: u64 = 10_000_000;

/// A handler may also pause before its call, for example until the next batch.
const PAUSE_NS: u64 = 250_000_000;

/// Requests without a reply. Each was sent by the receiver of the one before it, and the first by a client.
pub(super) struct Chain<'c> {
    pub links: Vec<&'c Call<'c>>,
    /// The last answered call that the receiver of the last link made for it.
    pub last_answered: Option<&'c Call<'c>>,
    /// What that receiver did with later requests of clients.
    pub progress: Progress,
    /// How long after a delivery a message counted as its effect.
    pub reaction_ns: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Progress {
    /// It answered requests like the chain's first, or it sent messages for most of the unanswered ones.
    Continues,
    /// It showed no reaction to those that it left unanswered.
    Stopped,
    /// No later request shows either.
    Unknown,
}

impl<'c> Chain<'c> {
    /// `max_delay_ns` is how long nodes may have waited for a processor.
    pub fn find(calls: &'c [Call<'c>], max_delay_ns: u64) -> Option<Chain<'c>> {
        let root = calls
            .iter()
            .find(|call| is_client(call.src) && call.delivery.is_some() && call.reply.is_none())?;
        let reaction_ns = REACTION_NS + max_delay_ns;
        let search = Search::new(calls, root, reaction_ns);
        let mut chain =
            Chain { links: vec![root], last_answered: None, progress: Progress::Unknown, reaction_ns };
        while let Some(arrival) =
            chain.last().delivery.filter(|_| !services::NAMES.contains(&chain.last().dest))
        {
            let node = chain.last().dest;
            chain.progress = search.progress(node, arrival);
            if chain.start_of_cycle().is_some() {
                break;
            }
            let effect = search.last_effect(node, arrival);
            let blocker =
                || (chain.progress != Progress::Continues).then(|| search.blocker(node, arrival))?;
            let Some(next) = effect.filter(|call| call.reply.is_none()).or_else(blocker) else {
                chain.last_answered = effect;
                break;
            };
            chain.links.push(next);
        }
        Some(chain)
    }

    pub fn last(&self) -> &'c Call<'c> {
        self.links[self.links.len() - 1]
    }

    /// The link that the receiver of the last link has sent itself.
    pub fn start_of_cycle(&self) -> Option<usize> {
        self.links.iter().position(|link| link.src == self.last().dest)
    }
}

/// How nodes use one type of call in the whole run.
struct Usage {
    is_ever_answered: bool,
    first_ns: u64,
    last_ns: u64,
}

struct Search<'c> {
    calls: &'c [Call<'c>],
    root: &'c Call<'c>,
    usage: BTreeMap<&'c str, Usage>,
    reaction_ns: u64,
}

impl<'c> Search<'c> {
    fn new(calls: &'c [Call<'c>], root: &'c Call<'c>, reaction_ns: u64) -> Search<'c> {
        let mut usage = BTreeMap::new();
        for call in calls.iter().filter(|call| !is_client(call.src)) {
            let first = Usage { is_ever_answered: false, first_ns: call.sent_ns, last_ns: 0 };
            let usage = usage.entry(call.kind.as_str()).or_insert(first);
            usage.is_ever_answered |= call.reply.is_some();
            usage.last_ns = call.sent_ns;
        }
        Search { calls, root, usage, reaction_ns }
    }

    fn client_requests(&self, node: &str) -> impl Iterator<Item = (&'c Call<'c>, Arrival)> {
        let requests = self.calls.iter().filter(move |call| call.dest == node && is_client(call.src));
        requests.filter_map(|call| Some((call, call.delivery?)))
    }

    /// The calls that a node sent just after a delivery.
    fn reactions(&self, node: &str, arrival: Arrival) -> impl Iterator<Item = &'c Call<'c>> {
        let later = &self.calls[self.calls.partition_point(|call| call.message < arrival.next)..];
        let prompt = later.iter().take_while(move |call| call.sent_ns <= arrival.time_ns + self.reaction_ns);
        prompt.filter(move |call| call.src == node)
    }

    /// Follows a handler from one call to the next, up to an unanswered one or to its last.
    fn last_effect(&self, node: &str, mut arrival: Arrival) -> Option<&'c Call<'c>> {
        let mut last = None;
        loop {
            let is_awaited = |call: &&Call<'_>| call.reply.is_none() && !self.is_one_way(call);
            if let Some(call) = self.reactions(node, arrival).find(is_awaited) {
                return Some(call);
            }
            let answered =
                self.reactions(node, arrival).filter_map(|call| Some((call, call.reply_delivery?)));
            let Some((call, reply)) = answered.max_by_key(|(_, reply)| reply.next) else { return last };
            (last, arrival) = (Some(call), reply);
        }
    }

    /// Whether calls of this type get no replies, and did not keep any earlier client waiting.
    fn is_one_way(&self, call: &Call<'_>) -> bool {
        let usage = &self.usage[call.kind.as_str()];
        !usage.is_ever_answered && usage.first_ns < self.root.sent_ns
    }

    /// The unanswered call of another task, behind which a request that had no effect may be queued.
    fn blocker(&self, node: &str, arrival: Arrival) -> Option<&'c Call<'c>> {
        let served = self.client_requests(node).filter(|(request, _)| request.reply.is_some());
        let alike = served
            .filter(|(request, _)| request.kind == self.root.kind)
            .map(|(_, arrival)| arrival.next)
            .max();
        let stuck = self.client_requests(node).find(|(request, _)| request.reply.is_none());
        let of_stuck =
            stuck.and_then(|(_, arrival)| self.last_effect(node, arrival)).map(|call| call.message);
        let earlier = self.calls.iter().take_while(|call| call.sent_ns <= arrival.time_ns + PAUSE_NS);
        earlier.filter(|call| call.src == node && call.reply.is_none()).find(|call| {
            // Calls that continue although none is ever answered are gossip, unless a stuck handler retries them.
            let usage = &self.usage[call.kind.as_str()];
            let is_awaited = usage.is_ever_answered || usage.last_ns <= call.sent_ns + PAUSE_NS;
            alike <= Some(call.message) && (is_awaited || of_stuck == Some(call.message))
        })
    }

    fn progress(&self, node: &str, since: Arrival) -> Progress {
        let (mut unanswered, mut with_effect) = (0, 0);
        let later = self
            .client_requests(node)
            .filter(|(_, arrival)| arrival.time_ns > since.time_ns + self.reaction_ns);
        for (request, arrival) in later {
            if request.reply.is_none() {
                unanswered += 1;
                with_effect += usize::from(self.reactions(node, arrival).any(|call| !self.is_one_way(call)));
            } else if request.kind == self.root.kind {
                return Progress::Continues;
            }
        }
        match unanswered {
            0 => Progress::Unknown,
            _ if 2 * with_effect > unanswered => Progress::Continues,
            _ => Progress::Stopped,
        }
    }
}
