//! Chooses the one message that fails in a run of [`Plot::SingleMessage`].
//!
//! The run's load first runs without any fault, as a census of its messages. The simulator is deterministic,
//! so the real run has the same messages until the fault. A rare shape of message is likelier to be chosen
//! than a common one, because random faults seldom hit it.

use std::collections::{BTreeMap, BTreeSet};

use glomers_protocol::is_client;
use glomers_traffic::shape;
use rand::seq::IndexedRandom;

use crate::journal::{Happening, MessageId};
use crate::nemesis::{CallFailure, Fault};
use crate::network::LinkMode;
use crate::strategies::Plot;
use crate::{Run, Test};

const NS_PER_MS: u64 = 1_000_000;

/// A delay above this makes a run expensive. Only a late message or a late copy is worth it, because
/// [`Plot::Outage`] already stops nodes for so long.
pub const LONG_DELAY_MS: u64 = 8_000;

/// A message, and the fault that hits it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Target {
    pub message: MessageId,
    /// When the message is sent, in nanoseconds since the load began.
    pub sent_ns: u64,
    pub fault: MessageFault,
    pub coverage: Coverage,
}

/// What happens to the target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MessageFault {
    Lose,
    Delay,
    Repeat,
    /// The message is a call to a service, and fails in this way.
    FailCall(CallFailure),
    /// The fault kills or pauses the message's sender or receiver at this time since the load began.
    Stop {
        fault: Fault,
        node: usize,
        at_ns: u64,
    },
}

/// The types of message that a run could choose from, and the one that it chose.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Coverage {
    /// The types of all messages that a fault could have hit.
    pub seen: BTreeSet<String>,
    /// The type of the message that the fault hit.
    pub hit: String,
}

/// A message of the census.
struct Sent {
    message: MessageId,
    sent_ns: u64,
    received_ns: Option<u64>,
}

/// The coverage of a run in which a single message failed.
pub fn coverage(run: &Run) -> Option<&Coverage> {
    run.observed.single_message.as_ref()
}

/// Returns `test` with its target, if it needs one. `simulate` runs a test without checking it.
pub fn aim(test: &Test, simulate: impl FnOnce(&Test) -> Option<Run>) -> Option<Test> {
    let Some(Plot::SingleMessage { delay_ms }) = test.variation.plot.filter(|_| test.script.is_none()) else {
        return None;
    };
    let mut census = Test { liveness: Default::default(), inspection: Default::default(), ..test.clone() };
    census.time_limit_ns = test.time_limit_ns.min(Plot::ROUNDS * test.variation.rounds? * NS_PER_MS);
    census.variation.is_census = true;
    let target = choose(test, delay_ms, &simulate(&census)?)?;
    let mut aimed = test.clone();
    aimed.variation.target = Some(target);
    Some(aimed)
}

fn choose(test: &Test, delay_ms: u64, census: &Run) -> Option<Target> {
    let journal = &census.journal;
    let faults_of = |sent: &Sent| faults(test, delay_ms, journal.ends(sent.message), sent);
    let mut shapes = BTreeMap::<u64, Vec<Sent>>::new();
    for sent in messages(census).into_values().filter(|sent| !faults_of(sent).is_empty()) {
        shapes.entry(shape(&journal.body(sent.message))).or_default().push(sent);
    }
    let groups: Vec<Vec<Sent>> = shapes.into_values().collect();
    let weight = |group: &Vec<Sent>| {
        // Rounds already stop nodes right after their replies to clients.
        let importance = if is_client(journal.dest(group[0].message)) { 1_000 } else { 5_000 };
        importance / group.len().isqrt() as u32 + 1
    };
    let rng = &mut test.seed.stream("single-message", 0);
    let sent = groups.choose_weighted(rng, weight).ok()?.choose(rng)?;
    let fault = *faults_of(sent).choose(rng)?.choose(rng)?;
    let seen = groups.iter().map(|group| journal.kind(group[0].message)).collect();
    let coverage = Coverage { seen, hit: journal.kind(sent.message) };
    Some(Target { message: sent.message, sent_ns: sent.sent_ns, fault, coverage })
}

/// The messages that nodes and services sent during the load.
fn messages(census: &Run) -> BTreeMap<MessageId, Sent> {
    let mut messages = BTreeMap::new();
    for moment in census.journal.moments().filter(|moment| moment.time_ns > census.load_began_ns) {
        let (message, time_ns) = (moment.message, moment.time_ns - census.load_began_ns);
        match moment.happening {
            Happening::Sent if time_ns < census.load_ended_ns && !is_client(census.journal.src(message)) => {
                messages.insert(message, Sent { message, sent_ns: time_ns, received_ns: None });
            }
            Happening::Received => {
                messages.entry(message).and_modify(|sent: &mut Sent| sent.received_ns = Some(time_ns));
            }
            _ => {}
        }
    }
    messages
}

/// The faults that the test allows for a message. Each list holds the variants of one kind of fault.
fn faults(test: &Test, delay_ms: u64, (src, dest): (&str, &str), sent: &Sent) -> Vec<Vec<MessageFault>> {
    let index = |name: &str| test.options.nodes.iter().position(|node| node == name);
    let (sender, receiver, has) = (index(src), index(dest), |fault| test.faults.has(fault));
    let is_between_nodes = sender.is_some() && receiver.is_some() && sender != receiver;
    let is_service_call = receiver.is_none() && !is_client(dest);
    let (is_short, is_unordered) = (delay_ms <= LONG_DELAY_MS, test.variation.links == LinkMode::Unordered);
    let stops = |fault: Fault| {
        // The odd offsets keep the fault apart from other events, whose order a replay could not know.
        let around = |at_ns: u64| [at_ns.saturating_sub(701), at_ns + 701];
        let of_receiver =
            receiver.zip(sent.received_ns).map(|(node, at_ns)| around(at_ns).map(|ns| (node, ns)));
        let moments = sender
            .map(|node| (node, sent.sent_ns + 701))
            .into_iter()
            .chain(of_receiver.into_iter().flatten());
        moments.map(|(node, at_ns)| MessageFault::Stop { fault, node, at_ns }).collect()
    };
    let kinds = [
        (has(Fault::Loss) && is_between_nodes && is_short, vec![MessageFault::Lose]),
        (has(Fault::Slow) && !is_client(dest) && src != dest, vec![MessageFault::Delay]),
        (has(Fault::Duplicate) && is_between_nodes && is_unordered, vec![MessageFault::Repeat]),
        (
            has(Fault::Service) && is_service_call && is_short,
            CallFailure::ALL.map(MessageFault::FailCall).into(),
        ),
        (has(Fault::Kill) && is_short, stops(Fault::Kill)),
        (has(Fault::Pause) && !has(Fault::Kill) && is_short, stops(Fault::Pause)),
    ];
    let allowed = kinds.into_iter().filter(|(is_allowed, variants)| *is_allowed && !variants.is_empty());
    allowed.map(|(_, variants)| variants).collect()
}
