//! Tests with messages that no correct server sends. They may violate a safety assertion, but must cause no
//! other panic.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use crate::log::{Entry, Numbered, Payload, Position};
use crate::members::Members;
use crate::message::{Ack, Append, Body, Forward, Grant, Lead, Message, Outcome, Snapshot};
use crate::replicated::Replicated;
use crate::tests::simulation::Journal;
use crate::{Input, Raft};

/// The largest term or index that a server accepts.
const LARGE: u64 = 1 << 53;
const MAX: u64 = u64::MAX;

fn leader() -> Raft<Journal> {
    let mut server = Raft::new(0, 1);
    server.begin(5, 7);
    (0..5).for_each(|tick| drop(server.step(tick * 10, Input::Tick)));
    assert!(server.is_leader());
    server
}

fn follower() -> Raft<Journal> {
    let mut server = Raft::new(0, 3);
    server.begin(5, 7);
    server
}

fn lead(round: u64) -> Lead {
    let grant = Some(Grant { incarnation: 5, upto: round, index: round });
    Lead { round, at: round, commit: round, rtt: round, grant }
}

fn malformed_bodies() -> Vec<Body<Journal>> {
    let mut bodies = Vec::new();
    let numbered = Numbered { slot: 99, incarnation: MAX, seq: MAX, low: MAX, command: 7 };
    let payloads = [Payload::Command(numbered), Payload::Members(Members::nobody(9)), Payload::Noop];
    for extreme in [0, 1, LARGE, MAX] {
        let position = Position { term: extreme, index: extreme };
        bodies.push(Body::AskVote { pre: true, last: position, at: extreme });
        bodies.push(Body::AskVote { pre: false, last: position, at: extreme });
        bodies.push(Body::Vote { pre: true, granted: true, at: extreme, cluster_exists: false });
        bodies.push(Body::Vote { pre: false, granted: true, at: extreme, cluster_exists: false });
        for outcome in [
            Outcome::Matched(extreme),
            Outcome::Conflict(position),
            Outcome::Received { transfer: extreme, chunks: usize::MAX },
        ] {
            bodies.push(Body::Ack(Ack { round: extreme, at: extreme, outcome, accepts_chunks: true }));
        }
        let commands = vec![(extreme, 1), (extreme, 2)];
        bodies.push(Body::Forward(Forward { low: extreme, commands, reads: Some(extreme) }));
        for slots in [0, 1, 3] {
            let state = Replicated::new(slots);
            bodies.push(Body::Snapshot(Snapshot { lead: lead(extreme), last: position, state }));
        }
        for payload in &payloads {
            let entries = vec![Entry { term: extreme, payload: payload.clone() }; 2];
            bodies.push(Body::Append(Append { lead: lead(extreme), prev: position, entries, ack: true }));
        }
    }
    bodies
}

/// Steps the server and ignores failed safety assertions, which panic only in native tests.
fn step(server: &mut Raft<Journal>, now: u64, input: Input<Journal>) {
    let Err(panic) = catch_unwind(AssertUnwindSafe(|| drop(server.step(now, input)))) else { return };
    if !panic.downcast_ref::<String>().is_some_and(|reason| reason.starts_with("broken assertion")) {
        resume_unwind(panic);
    }
}

#[test]
fn malformed_messages_never_panic() {
    for make in [leader, follower] {
        for term in [0, 1, 2, LARGE, MAX] {
            let mut server = make();
            for (number, payload) in malformed_bodies().into_iter().enumerate() {
                let message = Message { incarnation: 9, term, payload, term_ids: Default::default() };
                let now = 100 * number as u64;
                step(&mut server, now, Input::Receive(1 + number % 3, message));
                step(&mut server, now, Input::Tick);
            }
        }
    }
}
