//! Pairs the requests of a journal with their replies. It knows no protocol beyond `msg_id` and
//! `in_reply_to`.

use glomers_protocol::{is_client, json, kind};
use rustc_hash::FxHashMap;
use smol_str::SmolStr;

use super::{Happening, Journal, MessageId};

/// A message with a `msg_id` that is not itself a reply. Times are on the run's clock.
pub(crate) struct Call<'j> {
    pub message: MessageId,
    pub src: &'j str,
    pub dest: &'j str,
    pub kind: SmolStr,
    pub sent_ns: u64,
    pub delivery: Option<Arrival>,
    /// Whether the destination did not exist.
    pub is_misaddressed: bool,
    /// Whether the network dropped the request.
    pub is_dropped: bool,
    pub reply: Option<MessageId>,
    pub replied_ns: Option<u64>,
    pub reply_delivery: Option<Arrival>,
}

/// The delivery of a message.
#[derive(Clone, Copy)]
pub(crate) struct Arrival {
    pub time_ns: u64,
    /// The ID of the first message sent after the delivery. It orders events that have the same time.
    pub next: MessageId,
}

/// The calls since message `first`, in the order in which they were sent.
pub(crate) fn since(journal: &Journal, first: MessageId) -> Vec<Call<'_>> {
    let mut calls: Vec<Call<'_>> = Vec::new();
    // A retry may reuse the ID of its call, and one reply then answers both.
    let mut open: FxHashMap<_, Vec<usize>> = FxHashMap::default();
    let (mut in_flight, mut next) = (FxHashMap::<MessageId, usize>::default(), first);
    for page in journal.pages_since(first) {
        for moment in page.moments.iter().filter(|moment| moment.message >= first) {
            let (message, time_ns) = (moment.message, moment.time_ns);
            if moment.happening != Happening::Sent {
                let Some(call) = in_flight.remove(&message).map(|at| &mut calls[at]) else { continue };
                let arrival = (moment.happening == Happening::Received).then_some(Arrival { time_ns, next });
                if call.message == message {
                    (call.delivery, call.is_misaddressed) =
                        (arrival, journal.is_misaddressed_drop(moment.happening));
                    call.is_dropped = arrival.is_none() && !call.is_misaddressed;
                } else {
                    // A reply to a closed client is dropped, but still shows how long the node took.
                    call.reply_delivery =
                        arrival.or(is_client(call.src).then_some(Arrival { time_ns, next }));
                }
                continue;
            }
            next = message + 1;
            let (ends, body) = (page.message(message), page.body(message));
            let [src, dest] = [ends.src, ends.dest].map(|name| journal.names()[name as usize].as_str());
            let id = |name| json::field(body, name).filter(|id| *id != "null");
            if let Some(answered) = id("in_reply_to").and_then(|id| open.remove(&key(dest, src, id))) {
                answered.iter().for_each(|at| {
                    (calls[*at].reply, calls[*at].replied_ns) = (Some(message), Some(time_ns))
                });
                in_flight.insert(message, answered[0]);
                continue;
            }
            // Go structs serialize an unset `in_reply_to` as 0, so that value does not mark a reply.
            let kind = SmolStr::from(kind(body).unwrap_or_default());
            let is_reply = id("in_reply_to").is_some_and(|id| id != "0") || kind.ends_with("_ok");
            if let Some(id) = id("msg_id").filter(|_| !is_reply && !is_client(dest)) {
                open.entry(key(src, dest, id)).or_default().push(calls.len());
                in_flight.insert(message, calls.len());
                let (delivery, is_misaddressed, reply, replied_ns, reply_delivery) = Default::default();
                let sent_ns = time_ns;
                calls.push(Call {
                    message,
                    src,
                    dest,
                    kind,
                    sent_ns,
                    delivery,
                    is_misaddressed,
                    is_dropped: false,
                    reply,
                    replied_ns,
                    reply_delivery,
                });
            }
        }
    }
    calls
}

/// The longest time that a node took to answer a client, even if the client had given up.
pub(crate) fn longest_latency_ns(calls: &[Call<'_>]) -> u64 {
    let requests = calls.iter().filter(|call| is_client(call.src));
    requests
        .filter_map(|call| Some(call.reply_delivery?.time_ns.saturating_sub(call.sent_ns)))
        .max()
        .unwrap_or(0)
}

/// The key that matches a reply to its call. A client's key omits the callee, because a client accepts its
/// reply from any node.
fn key<'j>(caller: &'j str, callee: &'j str, id: &str) -> (&'j str, Option<&'j str>, SmolStr) {
    (caller, (!is_client(caller)).then_some(callee), id.into())
}

/// The send time of the first undelivered message between servers. Misaddressed messages do not count.
pub(crate) fn first_loss_ns(journal: &Journal) -> Option<u64> {
    let mut missing = FxHashMap::default();
    for moment in journal.moments() {
        match moment.happening {
            Happening::Sent => {
                let (src, dest) = journal.ends(moment.message);
                missing.extend(
                    (!is_client(src) && !is_client(dest)).then_some((moment.message, moment.time_ns)),
                );
            }
            Happening::Lost(_) if !journal.is_misaddressed_drop(moment.happening) => {}
            Happening::Lost(_) | Happening::Received => _ = missing.remove(&moment.message),
        }
    }
    missing.into_values().min()
}
