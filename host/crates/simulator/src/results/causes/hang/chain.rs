//! Follows the first request that a client never got a reply to, from node to node.
//!
//! The journal does not say which call a handler waits for. Many programs give every message a `msg_id` and
//! never expect a reply, so a call joins the chain only if the rest of the run fits a sender that waits for
//! it.

use std::collections::{BTreeMap, BTreeSet};

use glomers_protocol::is_client;
use glomers_services as services;

use crate::journal::calls::{Arrival, Call};

/// A call counts as caused by a delivery if the node sends it within this time.
const REACTION_NS: u64 = 10_000_000;

/// How long a handler may pause before its call, for example until the next batch.
const PAUSE_NS: u64 = 250_000_000;

/// A chain of unanswered requests. Each was sent by the receiver of the one before it, and the first by a
/// client.
pub(super) struct Chain<'c> {
    pub links: Vec<&'c Call<'c>>,
    /// The last answered call that the chain's final receiver made while handling its request.
    pub last_answered: Option<&'c Call<'c>>,
    /// Whether every call of the chain was caused by an unanswered request. If not, one may be background
    /// work.
    pub is_caused_by_requests: bool,
    /// Whether every call's type gets replies elsewhere in the run. If not, a call may be one-way.
    pub expects_replies: bool,
    /// How the chain's final receiver treated later client requests.
    pub progress: Progress,
    /// The time after a delivery within which a sent message counted as caused by that delivery.
    pub reaction_ns: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Progress {
    /// The node answered a later request of the hanging type, or sent messages for most such requests.
    Continues,
    /// The node left later requests unanswered, mostly without sending any message for them.
    Stopped,
    /// No later request shows whether the node still makes progress.
    Unknown,
}

impl<'c> Chain<'c> {
    /// Builds the chain behind an unanswered client request. `max_delay_ns` is the longest scheduling delay
    /// of a node.
    pub fn behind(root: &'c Call<'c>, calls: &'c [Call<'c>], max_delay_ns: u64) -> Chain<'c> {
        let reaction_ns = REACTION_NS + max_delay_ns;
        let search = Search::new(calls, root, reaction_ns);
        let mut chain = Chain {
            links: vec![root],
            last_answered: None,
            is_caused_by_requests: true,
            expects_replies: true,
            progress: Progress::Unknown,
            reaction_ns,
        };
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
            chain.is_caused_by_requests &= search.follows_unanswered_request(next);
            chain.expects_replies &= search.usage[next.kind.as_str()].is_ever_answered;
            chain.links.push(next);
        }
        chain
    }

    pub fn last(&self) -> &'c Call<'c> {
        self.links[self.links.len() - 1]
    }

    /// The index of the link sent by the chain's final receiver, if the chain forms a cycle.
    pub fn start_of_cycle(&self) -> Option<usize> {
        self.links.iter().position(|link| link.src == self.last().dest)
    }
}

/// How nodes use one type of call in the whole run.
struct Usage {
    is_ever_answered: bool,
    /// Whether nodes send this type from a timer, so that a call can follow a request by chance.
    is_background: bool,
    first_ns: u64,
    last_ns: u64,
}

/// Whether some node sent its first call of this type to a peer without a trigger: a request other than those
/// of the set-up, or a reply. Later calls are not examined, because a handler retries from a timer too.
fn is_background(kind: &str, calls: &[Call<'_>], reaction_ns: u64) -> bool {
    let triggers = |earlier: &Call<'_>, call: &Call<'_>| {
        let is_request = earlier.dest == call.src && !matches!(earlier.kind.as_str(), "init" | "topology");
        let reply = earlier.reply_delivery.filter(|_| earlier.src == call.src);
        let arrival = if is_request { earlier.delivery } else { reply };
        arrival.is_some_and(|it| it.next <= call.message && call.sent_ns <= it.time_ns + reaction_ns)
    };
    let mut senders = BTreeSet::new();
    let is_to_peer = |call: &Call<'_>| !is_client(call.src) && !services::NAMES.contains(&call.dest);
    let of_kind = calls.iter().enumerate().filter(|(_, call)| call.kind == kind && is_to_peer(call));
    let mut firsts = of_kind.filter(|(_, call)| senders.insert(call.src));
    firsts.any(|(at, call)| !calls[..at].iter().rev().any(|earlier| triggers(earlier, call)))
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
            let usage = usage.entry(call.kind.as_str()).or_insert_with(|| Usage {
                is_ever_answered: false,
                is_background: is_background(&call.kind, calls, reaction_ns),
                first_ns: call.sent_ns,
                last_ns: 0,
            });
            usage.is_ever_answered |= call.reply.is_some();
            usage.last_ns = call.sent_ns;
        }
        Search { calls, root, usage, reaction_ns }
    }

    fn client_requests(&self, node: &str) -> impl Iterator<Item = (&'c Call<'c>, Arrival)> {
        let requests = self.calls.iter().filter(move |call| call.dest == node && is_client(call.src));
        requests.filter_map(|call| Some((call, call.delivery?)))
    }

    /// The calls that a node sent just after a delivery, apart from background traffic.
    fn reactions(&self, node: &str, arrival: Arrival) -> impl Iterator<Item = &'c Call<'c>> {
        let later = &self.calls[self.calls.partition_point(|call| call.message < arrival.next)..];
        let prompt = later.iter().take_while(move |call| call.sent_ns <= arrival.time_ns + self.reaction_ns);
        prompt.filter(move |call| call.src == node && !self.usage[call.kind.as_str()].is_background)
    }

    /// Follows a handler's consecutive calls, and returns the first unanswered one, or else the last.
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

    /// Whether the handler of a request that never got a reply made this call.
    fn follows_unanswered_request(&self, call: &Call<'_>) -> bool {
        let earlier = self.calls.iter().take_while(|request| request.message < call.message);
        let requests = earlier.filter(|request| request.dest == call.src && request.reply.is_none());
        requests
            .filter_map(|request| self.last_effect(call.src, request.delivery?))
            .any(|it| it.message == call.message)
    }

    /// Whether a background task that waits for `call` may be blocking its node. The task must have made the
    /// call before the node stopped answering, and no call of that type afterwards.
    fn may_block(&self, call: &Call<'_>) -> bool {
        let is_ignored = |request: &Call<'_>| {
            let expects_reply = is_client(request.src) || self.usage[request.kind.as_str()].is_ever_answered;
            request.dest == call.src
                && expects_reply
                && request.reply.is_none()
                && request.delivery.is_some_and(|arrival| arrival.time_ns + self.reaction_ns < call.sent_ns)
        };
        let is_next = |other: &Call<'_>| {
            other.src == call.src
                && other.kind == call.kind
                && other.sent_ns > call.sent_ns + self.reaction_ns
        };
        // A type that first appears after the request may come from a handler that paused before its call.
        let is_new = self.usage[call.kind.as_str()].first_ns >= self.root.sent_ns;
        !self.calls.iter().any(|other| is_next(other) || !is_new && is_ignored(other))
    }

    /// Whether calls of this type get no replies, and did not keep any earlier client waiting.
    fn is_one_way(&self, call: &Call<'_>) -> bool {
        let usage = &self.usage[call.kind.as_str()];
        !usage.is_ever_answered && usage.first_ns < self.root.sent_ns
    }

    /// Finds another task's unanswered call that may be blocking a request to which the node did not react.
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
            // Calls that continue although none is ever answered are gossip, unless a stuck handler retries
            // them.
            let usage = &self.usage[call.kind.as_str()];
            let is_awaited = usage.is_ever_answered || usage.last_ns <= call.sent_ns + PAUSE_NS;
            alike <= Some(call.message)
                && (is_awaited || of_stuck == Some(call.message))
                && (!usage.is_background || self.may_block(call))
        })
    }

    fn progress(&self, node: &str, since: Arrival) -> Progress {
        let later = || {
            let requests = self.client_requests(node);
            requests.filter(|(_, arrival)| arrival.time_ns > since.time_ns + self.reaction_ns)
        };
        let (mut unanswered, mut with_effect) = (0, 0);
        for (request, arrival) in later().filter(|(request, _)| request.kind == self.root.kind) {
            if request.reply.is_some() {
                return Progress::Continues;
            }
            unanswered += 1;
            with_effect += usize::from(self.reactions(node, arrival).any(|call| !self.is_one_way(call)));
        }
        if 2 * with_effect > unanswered {
            Progress::Continues
        } else if later().any(|(request, _)| request.reply.is_none()) {
            Progress::Stopped
        } else {
            Progress::Unknown
        }
    }
}
