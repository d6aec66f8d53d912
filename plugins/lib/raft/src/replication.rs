//! Log replication (§5.3 of the paper), the commit rule (§5.4.2), and membership changes (dissertation,
//! chapter 4).

use guest_sdk::assert;

use crate::core::{Raft, Role};
use crate::leader::{Follower, LeaderState};
use crate::log::{Entry, Index, Log, Payload, Position, Term};
use crate::machine::StateMachine;
use crate::members::{Incarnation, Slot};
use crate::message::{Ack, Append, Body, Grant, Lead, Outcome, Snapshot};
use crate::timing::smoothed;

// These methods run on the leader.
impl<M: StateMachine> Raft<M> {
    /// Runs after every input. A leader advances its commit index, confirms reads, and sends the messages
    /// that are due.
    pub(crate) fn step_leader(&mut self) {
        if !self.is_leader() {
            return;
        }
        self.advance_commit();
        self.change_members();
        self.confirm_reads();
        self.send_batch();
        self.send_commit_updates();
    }

    /// Handles a leader's timeouts: steps down without a quorum, retransmits overdue entries, and sends
    /// heartbeats.
    pub(crate) fn tick_leader(&mut self) {
        let (now, me, election) = (self.now, self.me, self.timing.election_timeout());
        let (last, commit, overdue) = (self.log.last().index, self.commit, self.timing.retransmit_timeout());
        let (quorum, absent_ms) = (self.log.members().quorum(), self.absent_ms());
        let Role::Leader(leadership) = &mut self.role else { return };
        let is_heard = |(slot, follower): (Slot, &Follower)| {
            slot == me || now - follower.heard_at < self.timing.check_quorum_timeout()
        };
        let heard = leadership.followers.iter().enumerate().map(is_heard).filter(|heard| *heard).count();
        if heard < quorum {
            self.leader_heard_at = None;
            self.become_follower(None);
            return;
        }
        for follower in leadership.followers.iter_mut().filter(|follower| follower.is_absent(now, absent_ms))
        {
            assert::sometimes!(follower.upload.is_some(), "a snapshot for a silent follower is abandoned");
            follower.upload = None;
        }
        if commit == last && leadership.reads.is_empty() {
            leadership.progress_at = now;
        } else if now - leadership.progress_at >= overdue {
            leadership.progress_at = now;
            leadership.send_to_all_until = now + election;
            self.retransmit();
        }
        self.update_rtt();
        self.send_heartbeats();
    }

    fn update_rtt(&mut self) {
        let Role::Leader(leadership) = &self.role else { return };
        if let Some(rtt_ms) = self.quorum_rtt(leadership) {
            self.timing.set_rtt(rtt_ms);
        }
    }

    /// The round trip to the nearest majority.
    pub(crate) fn quorum_rtt(&self, leadership: &LeaderState) -> Option<u64> {
        let mut measured: Vec<u64> =
            leadership.followers.iter().filter_map(|follower| follower.rtt_ms).collect();
        measured.sort_unstable();
        measured.get(self.log.members().quorum().checked_sub(2)?).copied()
    }

    fn send_heartbeats(&mut self) {
        let (now, heartbeat) = (self.now, self.timing.heartbeat_interval());
        self.send_to_all(|leadership, slot| now - leadership.followers[slot].asked_at >= heartbeat);
    }

    /// Resends each follower's entries from the first unacknowledged one.
    fn retransmit(&mut self) {
        assert::reachable!("a leader sends again what was not confirmed");
        let Role::Leader(leadership) = &mut self.role else { return };
        for follower in &mut leadership.followers {
            let is_bulk =
                self.log.bytes_between(follower.matched, follower.next - 1) > self.limits.bulk_bytes;
            assert::sometimes!(is_bulk, "too much is in flight to send it all again");
            if follower.upload.is_some() || is_bulk {
                continue;
            }
            follower.next = follower.matched + 1;
            follower.rewound_in = leadership.round + 1;
        }
        self.broadcast_append();
    }

    /// Sends `AppendEntries` to every follower, and requests a reply.
    pub(crate) fn broadcast_append(&mut self) {
        self.send_to_all(|_, _| true);
    }

    fn send_to_all(&mut self, wanted: impl Fn(&LeaderState, Slot) -> bool) {
        for slot in 0..self.slots() {
            let Role::Leader(leadership) = &self.role else { return };
            if slot != self.me && wanted(leadership, slot) {
                self.send_append(slot, true);
            }
        }
    }

    /// Replicates new entries and confirms pending reads with a majority, at most once per batch interval.
    fn send_batch(&mut self) {
        let Role::Leader(leadership) = &mut self.role else { return };
        if !leadership.dirty || self.now < leadership.next_batch_at {
            return;
        }
        leadership.dirty = false;
        leadership.next_batch_at = self.now + self.timing.batch_interval();
        if self.now < leadership.send_to_all_until {
            return self.broadcast_append();
        }
        for slot in self.nearest_majority() {
            self.send_append(slot, true);
        }
    }

    /// The fastest responsive followers that form a bare majority together with the leader.
    fn nearest_majority(&self) -> Vec<Slot> {
        let Role::Leader(leadership) = &self.role else { return Vec::new() };
        let members = self.log.members();
        let is_member = |slot: Slot| {
            leadership.followers[slot]
                .incarnation
                .is_none_or(|incarnation| members.contains(slot, incarnation))
        };
        let mut slots: Vec<Slot> =
            (0..members.slots()).filter(|&slot| slot != self.me && is_member(slot)).collect();
        let silent_after = 2 * self.timing.heartbeat_interval();
        slots.sort_by_key(|&slot| {
            let follower = &leadership.followers[slot];
            (self.now - follower.heard_at > silent_after, follower.rtt_ms.unwrap_or(u64::MAX))
        });
        slots.truncate(members.quorum() - 1);
        slots
    }

    /// Sends the commit index and any read index to the followers whose clients are waiting for them.
    fn send_commit_updates(&mut self) {
        for slot in 0..self.slots() {
            let Role::Leader(leadership) = &self.role else { return };
            if leadership.followers[slot].needs_commit_update {
                self.send_append(slot, false);
            }
        }
    }

    /// Sends entries from the follower's next index, or a snapshot if they are compacted. The next index
    /// advances without waiting for the reply, so that batches are pipelined.
    fn send_append(&mut self, slot: Slot, ack: bool) {
        let (last, is_state_large) = (self.log.last().index, self.is_state_large());
        let Role::Leader(leadership) = &mut self.role else { return };
        let follower = &mut leadership.followers[slot];
        if follower.upload.is_some() || (is_state_large && follower.next <= self.log.base().index) {
            // An empty append makes the follower report where its log ends.
            follower.next = last + 1;
        }
        let prev = follower.next - 1;
        let Some(term) = self.log.term(prev) else { return self.send_snapshot(slot, ack) };
        let is_window_full = self.log.bytes_between(follower.matched, prev) >= self.limits.window_bytes;
        let entries = if is_window_full { Vec::new() } else { self.log.batch_after(prev, &self.limits) };
        follower.next += entries.len() as u64;
        follower.has_backlog = follower.next <= last;
        if follower.has_backlog {
            assert::sometimes!(is_window_full, "a full window holds entries back");
            assert::sometimes!(!is_window_full, "a full batch holds entries back");
        }
        let ack = ack || follower.has_backlog;
        let Some(lead) = self.next_round(slot, ack) else { return };
        self.send(slot, Body::Append(Append { lead, prev: Position { term, index: prev }, entries, ack }));
    }

    /// Sends the whole state in one message.
    pub(crate) fn send_snapshot(&mut self, slot: Slot, ack: bool) {
        let Role::Leader(leadership) = &mut self.role else { return };
        leadership.followers[slot].next = self.commit + 1;
        let Some(lead) = self.next_round(slot, ack) else { return };
        self.send(slot, Body::Snapshot(Snapshot { lead, last: self.applied(), state: self.state.clone() }));
    }

    /// The header of the next message to a follower.
    pub(crate) fn next_round(&mut self, slot: Slot, ack: bool) -> Option<Lead> {
        let Role::Leader(leadership) = &mut self.role else { return None };
        leadership.round += 1;
        let follower = &mut leadership.followers[slot];
        let grant = follower.grant.take();
        follower.needs_commit_update = false;
        if ack {
            follower.asked_at = self.now;
        }
        Some(Lead {
            round: leadership.round,
            at: self.now,
            commit: self.commit,
            rtt: self.timing.rtt(),
            grant,
        })
    }

    /// Sends entries that were held back, as far as the window allows.
    fn send_backlog(&mut self, slot: Slot) {
        while let Role::Leader(leadership) = &self.role {
            let Follower { has_backlog, matched, next, .. } = leadership.followers[slot];
            if !has_backlog || self.log.bytes_between(matched, next - 1) >= self.limits.window_bytes {
                return;
            }
            self.send_append(slot, true);
        }
    }

    /// Handles a follower's response. A different incarnation means that the follower has lost its disk,
    /// unless the response is for an earlier round and so merely delayed.
    pub(crate) fn handle_append_response(
        &mut self,
        (slot, incarnation): (Slot, Incarnation),
        term: Term,
        ack: Ack,
    ) {
        if ack.is_rejection() {
            return;
        }
        let (now, last) = (self.now, self.log.last().index);
        let Role::Leader(leadership) = &mut self.role else { return };
        let follower = &mut leadership.followers[slot];
        let is_new = follower.incarnation != Some(incarnation);
        if term != self.term || ack.round > leadership.round || (is_new && ack.round < follower.acked) {
            return;
        }
        if is_new {
            follower.reset_for(incarnation, ack.round);
        }
        follower.acked = follower.acked.max(ack.round);
        follower.heard_at = now;
        follower.rtt_ms = Some(smoothed(follower.rtt_ms, now.saturating_sub(ack.at)));
        follower.check_for_restore(&ack, leadership.round);
        match ack.outcome {
            Outcome::Matched(index) => {
                follower.confirm(index.min(last));
                self.send_backlog(slot);
            }
            Outcome::Conflict(hint) if ack.round >= follower.rewound_in => {
                self.rewind(slot, hint, ack.accepts_chunks)
            }
            Outcome::Conflict(_) => {}
            Outcome::Received { transfer, chunks } => {
                if let Some(upload) = follower.upload.as_mut().filter(|upload| upload.id == transfer) {
                    upload.received = chunks;
                    self.send_chunks(slot);
                }
            }
        }
    }

    /// Resends from the last entry that a follower's log may share with this one.
    fn rewind(&mut self, slot: Slot, hint: Position, accepts_chunks: bool) {
        let (base, is_state_large) = (self.log.base(), self.is_state_large());
        let Role::Leader(leadership) = &mut self.role else { return };
        let follower = &mut leadership.followers[slot];
        // If the follower's term is older than that of the last compacted entry, the logs diverge in the
        // compacted prefix. The follower then needs a snapshot, however long its log is.
        let common = if hint.term < base.term { 0 } else { self.log.last_not_after(hint.index, hint.term) };
        follower.next = common.max(follower.matched) + 1;
        follower.rewound_in = leadership.round + 1;
        if follower.next > base.index || !is_state_large {
            follower.upload = None;
            self.send_append(slot, true);
        } else if accepts_chunks {
            self.upload(slot);
        } else {
            follower.upload = None;
            self.upload_whole(slot);
        }
    }

    /// Commits the highest index that a majority stores, if its entry is from the current term. Older entries
    /// commit only indirectly, because a later leader could still overwrite them (figure 8 of the paper).
    fn advance_commit(&mut self) {
        let Role::Leader(leadership) = &self.role else { return };
        let members = self.log.members();
        let matched = |slot: Slot| match &leadership.followers[slot] {
            _ if slot == self.me => self.log.last().index,
            follower
                if follower.incarnation.is_some_and(|incarnation| members.contains(slot, incarnation)) =>
            {
                follower.matched
            }
            _ => 0,
        };
        let mut match_indexes: Vec<Index> = (0..members.slots()).map(matched).collect();
        match_indexes.sort_unstable_by(|a, b| b.cmp(a));
        let quorum_index = match_indexes[members.quorum() - 1];
        let is_current_term = self.log.term(quorum_index) == Some(self.term);
        assert::sometimes!(
            quorum_index > self.commit && !is_current_term,
            "an entry of an earlier term is not committed by itself"
        );
        if quorum_index <= self.commit || !is_current_term {
            return;
        }
        let origins = self.commit_to(quorum_index);
        let Role::Leader(leadership) = &mut self.role else { return };
        leadership.progress_at = self.now;
        for slot in origins.into_keys() {
            leadership.followers[slot].needs_commit_update = true;
        }
    }

    /// Appends a membership change if a follower replies with an incarnation that is not a member. Only one
    /// change may be uncommitted, and none starts before an entry of this term commits (Ongaro's correction
    /// to §4.1 of the dissertation).
    fn change_members(&mut self) {
        let Role::Leader(leadership) = &mut self.role else { return };
        if self.commit < leadership.first || self.commit < self.log.members_since() {
            return;
        }
        let seen = |slot: Slot| match slot == self.me {
            true => Some(self.incarnation),
            false => leadership.followers[slot].incarnation,
        };
        if let Some(next) = self.log.members().step_towards(seen) {
            self.log.push(Entry { term: self.term, payload: Payload::Members(next) });
            leadership.dirty = true;
        }
    }

    /// Confirms the read index of pending reads, once a majority has acknowledged a message that was sent
    /// after they arrived. That proves that no newer leader existed at their arrival.
    fn confirm_reads(&mut self) {
        loop {
            let Role::Leader(leadership) = &mut self.role else { return };
            let Some(reads) = leadership.reads.front() else { return };
            let followers = &leadership.followers;
            let confirmed = self.log.members().is_quorum(|slot| match &followers[slot] {
                _ if slot == self.me => Some(self.incarnation),
                follower if follower.acked >= reads.confirmed_by => follower.incarnation,
                _ => None,
            });
            if !confirmed || self.commit < reads.grant.index {
                return;
            }
            leadership.progress_at = self.now;
            let Some(reads) = leadership.reads.pop_front() else { return };
            if reads.slot == self.me {
                self.handle_read_grant(Some(reads.grant));
            } else {
                let follower = &mut leadership.followers[reads.slot];
                follower.grant = Some(reads.grant);
                follower.needs_commit_update = true;
            }
        }
    }
}

// These methods run on a follower.
impl<M: StateMachine> Raft<M> {
    /// Handles `AppendEntries` (figure 2 of the paper).
    pub(crate) fn handle_append_entries(&mut self, from: Slot, term: Term, append: Append<M::Command>) {
        let Append { lead, prev, entries, ack } = append;
        if !self.accept_leader(from, term, &lead) {
            return;
        }
        let Some(outcome) = self.try_append(prev, entries) else { return };
        if let Outcome::Matched(index) = outcome {
            self.commit_to(lead.commit.min(index));
        }
        if ack || matches!(outcome, Outcome::Conflict(_)) {
            self.send(from, Body::Ack(Ack::new(&lead, outcome)));
        }
        self.handle_read_grant(lead.grant);
    }

    /// Appends `entries` if the log contains `prev`. Only a conflict truncates the log, because the message
    /// may be a delayed one. Returns `None` for a message that no correct leader sends.
    fn try_append(&mut self, prev: Position, entries: Vec<Entry<M::Command>>) -> Option<Outcome> {
        let base = self.log.base();
        if prev.index >= base.index && self.log.term(prev.index) != Some(prev.term) {
            assert::always!(prev.index > self.commit, "a leader has all that is committed", {"prev": prev});
            let index = self.log.last_not_after(prev.index, prev.term);
            return Some(Outcome::Conflict(Position { term: self.log.term(index)?, index }));
        }
        let mut matched = prev.index;
        for entry in entries {
            matched += 1;
            if matched > base.index {
                self.append_entry(matched, entry)?;
            }
        }
        Some(Outcome::Matched(matched))
    }

    fn append_entry(&mut self, index: Index, entry: Entry<M::Command>) -> Option<()> {
        let is_valid = match &entry.payload {
            Payload::Members(members) => members.slots() == self.slots(),
            _ => true,
        };
        match self.log.term(index) {
            Some(term) if term == entry.term => {
                let is_same = self.log.entry(index).is_none_or(|known| known.payload.is_same(&entry.payload));
                assert::always!(is_same, "an index and a term name one entry", {"index": index, "term": term});
                return Some(());
            }
            Some(term) if index <= self.commit => {
                assert::unreachable!("a committed entry changes", {"index": index, "term": term, "new": entry.term});
                return None;
            }
            Some(_) => {
                assert::reachable!("a conflict truncates a log", {"index": index});
                self.log.truncate_from(index);
            }
            None => {}
        }
        is_valid.then(|| self.log.push(entry))
    }

    /// Handles `InstallSnapshot` (§7 of the paper). The snapshot replaces the log, unless the log already
    /// contains its last entry.
    pub(crate) fn handle_install_snapshot(&mut self, from: Slot, term: Term, snapshot: Snapshot<M>) {
        let Snapshot { lead, last, state } = snapshot;
        if !state.fits(self.slots()) || !self.accept_leader(from, term, &lead) {
            return;
        }
        if self.log.term(last.index) == Some(last.term) {
            self.commit_to(last.index);
        } else if last.index > self.commit {
            assert::reachable!("a snapshot is installed", {"index": last.index});
            self.log = Log::new(last, state.members.clone());
            self.state = state;
            self.commit = last.index;
            self.measure_state();
            self.skip_used_numbers();
            self.fail_settled_commands();
        }
        let outcome = Outcome::Matched(last.index.max(self.commit));
        self.send(from, Body::Ack(Ack::new(&lead, outcome)));
        self.handle_read_grant(lead.grant);
    }

    /// Follows the sender and resets the election timer, or returns false if it cannot be the leader. A stale
    /// leader gets a reply with the current term, so that it steps down.
    pub(crate) fn accept_leader(&mut self, from: Slot, term: Term, lead: &Lead) -> bool {
        if term < self.term {
            self.send(from, Body::Ack(Ack::rejection(lead)));
            return false;
        }
        let known = self.leader();
        assert::always!(known.is_none_or(|known| known == from), "a term has one leader", {
            "term": term,
            "leader": known,
            "other": from,
        });
        if self.is_leader() {
            return false;
        }
        self.become_follower(Some(from));
        self.reset_election_timer();
        self.leader_heard_at = Some(self.now);
        self.timing.set_rtt(lead.rtt);
        true
    }

    fn handle_read_grant(&mut self, grant: Option<Grant>) {
        let Some(grant) = grant else { return };
        if grant.incarnation == self.incarnation {
            self.requests.grant(grant.upto, grant.index);
            self.answer_reads();
        }
    }
}
