//! Tests of rules that matter only in rare schedules. Each drives one server with scripted messages.

use crate::log::{Entry, Payload, Position, Term};
use crate::members::{Incarnation, Members};
use crate::message::{Ack, Append, Body, Lead, Message, Outcome};
use crate::tests::disk::Disk;
use crate::tests::simulation::Journal;
use crate::{Input, Output, Raft, Slot};

const MY_INCARNATION: Incarnation = 10;

fn server() -> Raft<Journal> {
    let mut server = Raft::new(0, 3);
    server.begin(MY_INCARNATION, 7);
    server
}

/// The default incarnation of the node in `slot`.
fn incarnation_of(slot: Slot) -> Incarnation {
    MY_INCARNATION + slot as u64
}

fn receive(
    server: &mut Raft<Journal>,
    from: Slot,
    incarnation: Incarnation,
    term: Term,
    payload: Body<Journal>,
) -> Vec<Output<Journal>> {
    server.step(
        server.now,
        Input::Receive(from, Message { incarnation, term, payload, term_ids: Default::default() }),
    )
}

fn vote(server: &mut Raft<Journal>, incarnation: Incarnation, pre: bool) {
    let (term, at) = (server.term, server.now);
    receive(server, 1, incarnation, term, Body::Vote { pre, granted: true, at, cluster_exists: false });
}

fn tick(server: &mut Raft<Journal>) {
    server.step(server.now + 10, Input::Tick);
}

/// Appends `entries` entries of term 1. The first makes all three nodes members.
fn fill_log(server: &mut Raft<Journal>, entries: usize) {
    let mut members = Members::nobody(3);
    (0..3).for_each(|slot| members.admit(slot, incarnation_of(slot)));
    server.log.push(Entry { term: 1, payload: Payload::Members(members) });
    (1..entries).for_each(|_| server.log.push(Entry { term: 1, payload: Payload::Noop }));
    server.term = 1;
}

#[test]
fn a_bootstrap_election_counts_only_incarnations_from_its_pre_vote() {
    let mut server = server();
    tick(&mut server);
    vote(&mut server, incarnation_of(1), true);
    tick(&mut server);
    vote(&mut server, 99, false);
    tick(&mut server);
    assert!(!server.is_leader() && server.term == 1);
    vote(&mut server, incarnation_of(1), false);
    tick(&mut server);
    assert!(server.is_leader());
}

/// The scenario of figure 8 in the Raft paper.
#[test]
fn an_entry_of_an_earlier_term_is_committed_only_with_one_of_the_leaders_own() {
    let mut server = server();
    fill_log(&mut server, 3);
    tick(&mut server);
    vote(&mut server, incarnation_of(1), true);
    vote(&mut server, incarnation_of(1), false);
    assert!(server.is_leader() && server.term == 2 && server.log.last().index == 4);
    for (matched, committed) in [(3, 0), (4, 4)] {
        let ack = Ack { round: 1, at: server.now, outcome: Outcome::Matched(matched), accepts_chunks: false };
        receive(&mut server, 1, incarnation_of(1), 2, Body::Ack(ack));
        assert_eq!(server.commit, committed);
    }
}

#[test]
fn an_acknowledgement_from_a_non_member_does_not_count() {
    let mut server = server();
    fill_log(&mut server, 1);
    tick(&mut server);
    vote(&mut server, incarnation_of(1), true);
    vote(&mut server, incarnation_of(1), false);
    for (incarnation, committed) in [(99, 0), (incarnation_of(1), 2)] {
        let ack = Ack { round: 1, at: server.now, outcome: Outcome::Matched(2), accepts_chunks: false };
        receive(&mut server, 1, incarnation, 2, Body::Ack(ack));
        assert_eq!(server.commit, committed);
    }
}

#[test]
fn a_follower_commits_no_further_than_its_log_is_known_to_agree() {
    let mut server = server();
    fill_log(&mut server, 5);
    let lead = Lead { round: 1, at: 0, commit: 5, rtt: 0, grant: None };
    let prev = Position { term: 1, index: 2 };
    receive(
        &mut server,
        1,
        incarnation_of(1),
        2,
        Body::Append(Append { lead, prev, entries: Vec::new(), ack: true }),
    );
    assert_eq!(server.commit, 2);
}

#[test]
fn a_rejection_confirms_no_read_even_if_it_echoes_a_round() {
    let mut server = server();
    fill_log(&mut server, 1);
    tick(&mut server);
    vote(&mut server, incarnation_of(1), true);
    vote(&mut server, incarnation_of(1), false);
    let is_answered = |server: &mut Raft<Journal>, round, matched| {
        let ack = Ack { round, at: server.now, outcome: Outcome::Matched(matched), accepts_chunks: false };
        let outputs = receive(server, 1, incarnation_of(1), 2, Body::Ack(ack));
        outputs.iter().any(|output| matches!(output, Output::Answer(..)))
    };
    assert!(!is_answered(&mut server, 1, 2));
    server.step(server.now, Input::Query(1, ()));
    assert!(!is_answered(&mut server, 3, 0));
    assert!(is_answered(&mut server, 3, 2));
}

#[test]
fn a_rejection_names_no_round_that_an_older_leader_could_count() {
    let mut server = server();
    server.term = 2;
    let lead = Lead { round: 7, at: 0, commit: 0, rtt: 0, grant: None };
    let append = Append { lead, prev: Position::default(), entries: Vec::new(), ack: true };
    assert!(matches!(
        receive(&mut server, 1, incarnation_of(1), 1, Body::Append(append))[..],
        [Output::Send(1, Message { term: 2, payload: Body::Ack(Ack { round: 0, .. }), .. })]
    ));
}

#[test]
fn a_bootstrap_election_ends_only_if_a_peer_shows_a_log() {
    let refusal = |cluster_exists| Body::Vote { pre: true, granted: false, at: 0, cluster_exists };
    let request = |index| Body::AskVote { pre: true, last: Position { term: index, index }, at: 0 };
    for (message, wins) in
        [(refusal(false), true), (refusal(true), false), (request(0), true), (request(1), false)]
    {
        let mut server = server();
        for pre in [true, false] {
            tick(&mut server);
            vote(&mut server, incarnation_of(1), pre);
        }
        receive(&mut server, 2, incarnation_of(2), 1, message);
        tick(&mut server);
        assert_eq!(server.is_leader(), wins);
    }
}

/// Restarts a server with this commit index, and sends it the first entry of another cluster.
fn meet_another_cluster(commit: u64) -> Raft<Journal> {
    let (mut before, mut after, mut disk) = (server(), server(), Disk::default());
    fill_log(&mut before, 3);
    before.commit_to(commit);
    disk.save(before.take_changes().expect("the log has changed"));
    after.resume(disk.read().expect("it was saved"), 7);
    let lead = Lead { round: 1, at: 0, commit: 0, rtt: 0, grant: None };
    let entries = vec![Entry { term: 2, payload: Payload::Members(Members::nobody(3)) }];
    receive(
        &mut after,
        1,
        99,
        2,
        Body::Append(Append { lead, prev: Position::default(), entries, ack: true }),
    );
    after
}

#[test]
#[should_panic = "a leader has all that is committed"]
fn a_restarted_server_notices_that_another_cluster_would_erase_its_commits() {
    meet_another_cluster(2);
}

#[test]
fn a_bootstrap_that_never_committed_is_replaced() {
    assert_eq!(meet_another_cluster(0).log.last(), Position { term: 2, index: 1 });
}
