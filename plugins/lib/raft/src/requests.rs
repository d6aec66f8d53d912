//! The requests of a server's own clients, each kept until it is answered.

use std::collections::BTreeMap;

use guest_sdk::assert;
use guest_sdk::size::{Budget, json_bytes};
use serde::{Deserialize, Serialize};

use crate::interface::{Refusal, Ticket};
use crate::limits::Limits;
use crate::log::Index;
use crate::machine::StateMachine;
use crate::message::Forward;
use crate::timing::Millis;

/// How long a request waits for a leader. It is just under one second, the shortest timeout of Maelstrom's
/// clients.
const LEADER_WAIT_MS: Millis = 800;
/// How long a forwarded request waits for its outcome. This is the longest that the SDK lets a client wait.
const OUTCOME_WAIT_MS: Millis = guest_sdk::PATIENCE.as_millis() as Millis;
/// A retry is delayed by one millisecond per this many queued bytes, since large commands take longer to
/// commit.
const BYTES_PER_MS: usize = 8 << 10;

/// The range of sequence numbers reserved for each start. A busy server would need years to exhaust it.
const SEQS_PER_START: u64 = 1 << 40;

/// The pending requests of this server's clients.
#[derive(Serialize, Deserialize)]
#[serde(bound(serialize = "", deserialize = ""))]
pub(crate) struct Requests<M: StateMachine> {
    next_seq: u64,
    commands: BTreeMap<u64, Waiting<M::Command>>,
    reads: BTreeMap<u64, Waiting<Read<M::Query>>>,
    /// The earliest time for forwarding the next batch.
    pub(crate) next_batch_at: Millis,
}

#[derive(Debug, Serialize, Deserialize)]
struct Waiting<T> {
    ticket: Ticket,
    what: T,
    since: Millis,
    /// Whether the request has been forwarded at least once.
    sent: bool,
    /// When to forward or retry the request.
    due_at: Millis,
    /// The size of a command as JSON.
    #[serde(default)]
    bytes: usize,
    /// How much a command will add to the state.
    #[serde(skip)]
    added_bytes: usize,
}

#[derive(Debug, Serialize, Deserialize)]
struct Read<Q> {
    query: Q,
    /// The read index, once granted. The read is answered when the log is applied up to it.
    index: Option<Index>,
}

impl<M: StateMachine> Default for Requests<M> {
    fn default() -> Self {
        Requests { next_seq: 0, commands: BTreeMap::new(), reads: BTreeMap::new(), next_batch_at: 0 }
    }
}

impl<T> Waiting<T> {
    fn new(ticket: Ticket, what: T, now: Millis) -> Self {
        Waiting { ticket, what, since: now, sent: false, due_at: now, bytes: 0, added_bytes: 0 }
    }

    /// Returns whether the request is due for forwarding. If so, marks it as sent and schedules its retry.
    fn mark_sent_if_due(&mut self, now: Millis, next_due_at: Millis) -> bool {
        let due = now >= self.due_at;
        if due {
            self.sent = true;
            self.due_at = next_due_at;
        }
        due
    }
}

impl<M: StateMachine> Requests<M> {
    /// Starts the sequence numbers in the range reserved for this restart. A disk restored from a backup can
    /// repeat the restart count, so a random offset makes it unlikely that the numbers repeat too.
    pub(crate) fn number_from(&mut self, start: u64, random: u64) {
        self.next_seq = start * SEQS_PER_START + random % (SEQS_PER_START / 2);
    }

    /// The sequence number of the latest request.
    pub(crate) fn last_seq(&self) -> u64 {
        self.next_seq
    }

    /// Moves the sequence numbers to the next reserved range above `used`, and returns the restart count for
    /// that range. A forwarded command keeps its number, because it could otherwise take effect twice.
    pub(crate) fn renumber_above(&mut self, used: u64) -> u64 {
        let start = used / SEQS_PER_START + 1;
        self.number_from(start, self.next_seq);
        let unsent: Vec<_> = self.commands.extract_if(.., |_, waiting| !waiting.sent).collect();
        for (_, waiting) in unsent {
            self.next_seq += 1;
            self.commands.insert(self.next_seq, waiting);
        }
        for waiting in std::mem::take(&mut self.reads).into_values() {
            self.next_seq += 1;
            self.reads.insert(self.next_seq, waiting);
        }
        start
    }

    /// Queues a command, or refuses it if the queue is full.
    pub(crate) fn add_command(
        &mut self,
        ticket: Ticket,
        command: M::Command,
        added_bytes: usize,
        now: Millis,
        limits: &Limits,
    ) -> Result<(), Refusal> {
        let bytes = json_bytes(&command);
        if !self.commands.is_empty() && self.waiting_bytes() + bytes > limits.waiting_bytes {
            assert::reachable!("a command is refused because too many bytes wait");
            return Err(Refusal::Unavailable);
        }
        let seq = self.next_seq(limits)?;
        self.commands.insert(seq, Waiting { bytes, added_bytes, ..Waiting::new(ticket, command, now) });
        Ok(())
    }

    /// Queues a read, or refuses it if the queue is full.
    pub(crate) fn add_read(
        &mut self,
        ticket: Ticket,
        query: M::Query,
        now: Millis,
        limits: &Limits,
    ) -> Result<(), Refusal> {
        let seq = self.next_seq(limits)?;
        self.reads.insert(seq, Waiting::new(ticket, Read { query, index: None }, now));
        Ok(())
    }

    /// How many requests wait.
    pub(crate) fn waiting(&self) -> usize {
        self.commands.len() + self.reads.len()
    }

    pub(crate) fn waiting_bytes(&self) -> usize {
        self.commands.values().map(|waiting| waiting.bytes).sum()
    }

    /// How much the waiting commands will add to the state.
    pub(crate) fn reserved_bytes(&self) -> usize {
        self.commands.values().map(|waiting| waiting.added_bytes).sum()
    }

    /// The refusal for a request that has missed its deadline. A command that was never forwarded is
    /// withdrawn.
    pub(crate) fn time_out(&mut self, ticket: Ticket) -> Refusal {
        let is_withdrawn = self
            .commands
            .extract_if(.., |_, waiting| waiting.ticket == ticket && !waiting.sent)
            .next()
            .is_some();
        let is_read = self.reads.values().any(|waiting| waiting.ticket == ticket);
        if is_withdrawn || is_read { Refusal::Unavailable } else { Refusal::Unknown }
    }

    fn next_seq(&mut self, limits: &Limits) -> Result<u64, Refusal> {
        if self.waiting() >= limits.waiting_requests {
            assert::reachable!("a request is refused because too many wait");
            return Err(Refusal::Unavailable);
        }
        self.next_seq += 1;
        Ok(self.next_seq)
    }

    /// Sets the read index of the reads numbered up to `upto`.
    pub(crate) fn grant(&mut self, upto: u64, index: Index) {
        if upto > self.next_seq {
            // Ignore a grant for reads that were never issued. It was requested before the disk was restored.
            return;
        }
        for waiting in self.reads.range_mut(..=upto).map(|(_, waiting)| waiting) {
            waiting.what.index.get_or_insert(index);
        }
    }

    /// Makes every request due for forwarding, after a change of leader.
    pub(crate) fn resend_all(&mut self, now: Millis) {
        self.commands.values_mut().for_each(|waiting| waiting.due_at = now);
        self.reads.values_mut().for_each(|waiting| waiting.due_at = now);
    }

    /// Builds the next batch to forward, and marks its requests as sent.
    pub(crate) fn due(
        &mut self,
        now: Millis,
        next_due_at: Millis,
        include_commands: bool,
        mut budget: Budget,
    ) -> Forward<M::Command> {
        let low = self.commands.keys().next().copied().unwrap_or(self.next_seq + 1);
        let (mut commands, mut queued_bytes) = (Vec::new(), 0);
        for (&seq, waiting) in self.commands.iter_mut().filter(|_| include_commands) {
            queued_bytes += waiting.bytes;
            if now >= waiting.due_at && budget.admit(waiting.bytes) {
                waiting.mark_sent_if_due(now, next_due_at + (queued_bytes / BYTES_PER_MS) as Millis);
                commands.push((seq, waiting.what.clone()));
            } else if now >= waiting.due_at {
                assert::reachable!("a command waits for the next batch");
            }
        }
        let ungranted = self.reads.iter_mut().filter(|(_, waiting)| waiting.what.index.is_none());
        let reads = ungranted
            .filter_map(|(&seq, waiting)| waiting.mark_sent_if_due(now, next_due_at).then_some(seq))
            .last();
        Forward { low, commands, reads }
    }

    /// The earliest time at which a request can expire or must be forwarded. `forward_from` is `None` without
    /// a leader.
    pub(crate) fn next_due(&self, forward_from: Option<Millis>) -> Millis {
        let forward_at = |due_at: Millis| forward_from.map_or(Millis::MAX, |from| from.max(due_at));
        let commands = self.commands.values().map(|waiting| {
            forward_at(waiting.due_at)
                .min(waiting.since + if waiting.sent { OUTCOME_WAIT_MS } else { LEADER_WAIT_MS })
        });
        let timeout_ms = if forward_from.is_some() { OUTCOME_WAIT_MS } else { LEADER_WAIT_MS };
        let reads = self.reads.values().map(|waiting| match waiting.what.index {
            Some(_) => waiting.since + timeout_ms,
            None => forward_at(waiting.due_at).min(waiting.since + timeout_ms),
        });
        commands.chain(reads).min().unwrap_or(Millis::MAX)
    }

    /// Removes an applied command from the queue, and returns its ticket.
    pub(crate) fn take_command(&mut self, seq: u64) -> Option<Ticket> {
        self.commands.remove(&seq).map(|waiting| waiting.ticket)
    }

    /// Removes the commands whose sequence numbers satisfy `is_settled`, and returns their tickets.
    pub(crate) fn take_settled(&mut self, is_settled: impl Fn(u64) -> bool) -> impl Iterator<Item = Ticket> {
        let settled = self.commands.extract_if(.., move |&seq, _| is_settled(seq));
        settled.map(|(_, waiting)| waiting.ticket)
    }

    /// Removes and returns the reads whose read index is at most `applied`.
    pub(crate) fn take_reads(&mut self, applied: Index) -> impl Iterator<Item = (Ticket, M::Query)> {
        let ready = self
            .reads
            .extract_if(.., move |_, waiting| waiting.what.index.is_some_and(|index| index <= applied));
        ready.map(|(_, waiting)| (waiting.ticket, waiting.what.query))
    }

    /// Removes the requests that have timed out. Only a forwarded command has an unknown outcome; the others
    /// definitely had no effect.
    pub(crate) fn take_expired(
        &mut self,
        now: Millis,
        is_leaderless: bool,
    ) -> impl Iterator<Item = (Ticket, Refusal)> {
        let commands = self.commands.extract_if(.., move |_, waiting| {
            now - waiting.since >= if waiting.sent { OUTCOME_WAIT_MS } else { LEADER_WAIT_MS }
        });
        let reads = self.reads.extract_if(.., move |_, waiting| {
            now - waiting.since >= if is_leaderless { LEADER_WAIT_MS } else { OUTCOME_WAIT_MS }
        });
        let commands = commands.map(|(_, waiting)| {
            (waiting.ticket, if waiting.sent { Refusal::Unknown } else { Refusal::Unavailable })
        });
        commands.chain(reads.map(|(_, waiting)| (waiting.ticket, Refusal::Unavailable)))
    }
}
