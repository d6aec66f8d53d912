//! A cluster in virtual time on a network that loses, duplicates, delays and reorders. After every step it
//! asserts the properties of figure 3 of the paper, and at every answer that the history is linearizable.

use std::collections::{BTreeMap, BTreeSet};

use guest_sdk::Random;
use serde::{Deserialize, Serialize};

use crate::log::{Entry, Index, Term};
use crate::tests::disk::Disk;
use crate::{Incarnation, Input, Message, Millis, Output, Raft, Refusal, Slot, StateMachine, Ticket};

const TICK_MS: Millis = 10;

/// A state machine that records its commands in order, so that tests can check the whole history.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Journal(pub Vec<u64>);

impl StateMachine for Journal {
    type Command = u64;
    type Query = ();
    /// The length of the journal after the operation.
    type Answer = usize;

    fn apply(&mut self, command: &u64) -> usize {
        self.0.push(*command);
        self.0.len()
    }

    fn query(&self, (): &()) -> usize {
        self.0.len()
    }
}

/// The delays and faults of the simulated network.
#[derive(Clone, Copy, Debug, Default)]
pub struct Network {
    /// The minimum delay of a message.
    pub min_delay_ms: Millis,
    /// The maximum delay of a message.
    pub max_delay_ms: Millis,
    pub loss_percent: u64,
    pub duplicate_percent: u64,
}

enum Event {
    Tick(Slot),
    Deliver { from: Slot, to: Slot, message: Message<Journal> },
}

/// A client request in flight.
struct Request {
    slot: Slot,
    /// The longest journal that any client had seen when this request began. A shorter result would be stale.
    floor: usize,
    command: Option<u64>,
}

pub struct Simulation {
    pub servers: Vec<Raft<Journal>>,
    pub disks: Vec<Disk>,
    /// The probability, in thousandths, that a server crashes while it handles an input.
    pub killed_permille: u64,
    pub now: Millis,
    pub network: Network,
    /// The links that drop all messages, as `(from, to)`.
    pub cut: BTreeSet<(Slot, Slot)>,
    /// The paused servers. Messages to them are delayed until they resume.
    pub paused: BTreeSet<Slot>,
    pub messages_sent: u64,
    random: Random,
    events: BTreeMap<(Millis, u64), Event>,
    next_event: u64,
    next_ticket: Ticket,
    requests: BTreeMap<Ticket, Request>,
    /// The longest journal that any client has seen.
    floor: usize,
    /// Each acknowledged command, with the journal index that its client was given.
    pub acknowledged: BTreeMap<u64, usize>,
    /// The commands that failed definitely, and so must never be applied.
    pub refused: BTreeSet<u64>,
    pub reads_answered: usize,
    leaders: BTreeMap<Term, (Slot, Incarnation)>,
    /// The entry committed at each index.
    committed: BTreeMap<Index, Entry<u64>>,
    checked: Vec<Index>,
    most_kept: usize,
}

impl Simulation {
    pub fn new(slots: usize, network: Network, seed: u64) -> Self {
        let mut simulation = Simulation {
            servers: Vec::new(),
            disks: (0..slots).map(|_| Disk::default()).collect(),
            killed_permille: 0,
            now: 0,
            network,
            cut: BTreeSet::new(),
            paused: BTreeSet::new(),
            messages_sent: 0,
            random: Random::new(seed),
            events: BTreeMap::new(),
            next_event: 0,
            next_ticket: 0,
            requests: BTreeMap::new(),
            floor: 0,
            acknowledged: BTreeMap::new(),
            refused: BTreeSet::new(),
            reads_answered: 0,
            leaders: BTreeMap::new(),
            committed: BTreeMap::new(),
            checked: vec![0; slots],
            most_kept: 0,
        };
        for slot in 0..slots {
            let server = simulation.new_server(slot, slots);
            simulation.servers.push(server);
            simulation.schedule(TICK_MS, Event::Tick(slot));
        }
        simulation
    }

    fn new_server(&mut self, slot: Slot, slots: usize) -> Raft<Journal> {
        let mut server = Raft::new(slot, slots);
        let (incarnation, seed) = (self.random(), self.random());
        server.begin(incarnation, seed);
        server
    }

    pub fn random(&mut self) -> u64 {
        self.random.draw()
    }

    pub fn below(&mut self, limit: usize) -> usize {
        usize::try_from(self.random.below(limit as u64)).expect("small")
    }

    fn happens(&mut self, percent: u64) -> bool {
        self.random.below(100) < percent
    }

    fn schedule(&mut self, after: Millis, event: Event) {
        self.events.insert((self.now + after, self.next_event), event);
        self.next_event += 1;
    }

    /// Runs the simulation for `duration` of virtual time.
    pub fn advance(&mut self, duration: Millis) {
        let until = self.now + duration;
        while let Some(next) = self.events.first_entry().filter(|next| next.key().0 <= until) {
            self.now = next.key().0;
            match next.remove() {
                Event::Tick(slot) => {
                    self.step(slot, Input::Tick);
                    self.schedule(TICK_MS, Event::Tick(slot));
                }
                Event::Deliver { from, to, message } if self.paused.contains(&to) => {
                    self.schedule(TICK_MS, Event::Deliver { from, to, message });
                }
                Event::Deliver { from, to, message } => self.step(to, Input::Receive(from, message)),
            }
        }
        self.now = until;
    }

    fn step(&mut self, slot: Slot, input: Input<Journal>) {
        if self.paused.contains(&slot) {
            return;
        }
        let server = &mut self.servers[slot];
        let is_skippable = matches!(input, Input::Tick) && self.now < server.now + server.idle_ms();
        let outputs = server.step(self.now, input);
        assert!(
            !is_skippable || outputs.is_empty(),
            "a server would sleep through a tick that has an effect"
        );
        if self.killed_permille > 0 && self.random.below(1000) < self.killed_permille {
            return self.kill(slot);
        }
        if let Some(changes) = self.servers[slot].take_changes() {
            self.disks[slot].save(changes);
        }
        for output in outputs {
            match output {
                Output::Send(to, message) => self.post(slot, to, message),
                Output::Answer(ticket, length) => self.answered(ticket, length),
                Output::Refuse(ticket, refusal) => self.refused(ticket, refusal),
            }
        }
        self.check(slot);
    }

    fn post(&mut self, from: Slot, to: Slot, message: Message<Journal>) {
        self.messages_sent += 1;
        let copies = if self.happens(self.network.duplicate_percent) { 2 } else { 1 };
        for _ in 0..copies {
            if self.cut.contains(&(from, to)) || self.happens(self.network.loss_percent) {
                continue;
            }
            let spread = self.network.max_delay_ms - self.network.min_delay_ms + 1;
            let delay = self.network.min_delay_ms + self.random.below(spread);
            self.schedule(delay, Event::Deliver { from, to, message: message.clone() });
        }
    }

    /// Submits a client's command to a server.
    pub fn propose(&mut self, slot: Slot, command: u64) {
        let ticket = self.begin(slot, Some(command));
        self.step(slot, Input::Propose(ticket, command));
    }

    /// Submits a client's read to a server.
    pub fn read(&mut self, slot: Slot) {
        let ticket = self.begin(slot, None);
        self.step(slot, Input::Query(ticket, ()));
    }

    fn begin(&mut self, slot: Slot, command: Option<u64>) -> Ticket {
        self.next_ticket += 1;
        let request = Request { slot, floor: self.floor, command };
        self.requests.insert(self.next_ticket, request);
        self.next_ticket
    }

    fn answered(&mut self, ticket: Ticket, length: usize) {
        let request = self.requests.remove(&ticket).expect("an answer to a request that waits");
        let least = request.floor + usize::from(request.command.is_some());
        assert!(length >= least, "an answer of {length} after one of {}", request.floor);
        self.floor = self.floor.max(length);
        match request.command {
            Some(command) => drop(self.acknowledged.insert(command, length - 1)),
            None => self.reads_answered += 1,
        }
    }

    fn refused(&mut self, ticket: Ticket, refusal: Refusal) {
        let request = self.requests.remove(&ticket).expect("a refusal of a request that waits");
        if let (Some(command), Refusal::Unavailable) = (request.command, refusal) {
            self.refused.insert(command);
        }
    }

    /// Cuts all links between two groups.
    pub fn partition(&mut self, minority: &[Slot]) {
        let sides: Vec<bool> = (0..self.servers.len()).map(|slot| minority.contains(&slot)).collect();
        for (from, to) in self.links() {
            if sides[from] != sides[to] {
                self.cut.insert((from, to));
            }
        }
    }

    /// All links, in both directions.
    pub fn links(&self) -> Vec<(Slot, Slot)> {
        let slots = self.servers.len();
        (0..slots * slots).map(|pair| (pair / slots, pair % slots)).filter(|(from, to)| from != to).collect()
    }

    /// Kills a server and starts it again with what is on its disk.
    pub fn kill(&mut self, slot: Slot) {
        let mut server = self.new_server(slot, self.servers.len());
        if let Some(saved) = self.disks[slot].read() {
            server = Raft::new(slot, self.servers.len());
            server.resume(saved, self.random());
        }
        self.replace(slot, server);
    }

    /// Kills a server and restarts it with an empty disk.
    pub fn wipe(&mut self, slot: Slot) {
        self.disks[slot] = Disk::default();
        let server = self.new_server(slot, self.servers.len());
        self.replace(slot, server);
    }

    /// Kills a server and restarts it with an unreadable disk.
    pub fn corrupt(&mut self, slot: Slot) {
        self.disks[slot] = Disk::default();
        let mut server = Raft::new(slot, self.servers.len());
        server.succeed(self.random(), self.random());
        self.replace(slot, server);
    }

    fn replace(&mut self, slot: Slot, server: Raft<Journal>) {
        self.servers[slot] = server;
        self.servers[slot].now = self.now;
        self.checked[slot] = 0;
        self.requests.retain(|_, request| request.slot != slot);
    }

    /// Whether one more disk can be wiped within the crate's guarantees.
    pub fn may_wipe(&self) -> bool {
        let most_advanced = self.servers.iter().max_by_key(|server| server.commit).expect("a server");
        let members = &most_advanced.state.members;
        let is_in = |server: &&Raft<Journal>| {
            members.contains(server.me, server.incarnation) && !server.log.is_empty()
        };
        let out = self.servers.len() - self.servers.iter().filter(is_in).count();
        !self.committed.is_empty() && out + 1 < members.quorum()
    }

    /// The server that leads in the latest term, if there is one.
    pub fn leader(&self) -> Option<Slot> {
        let leaders = (0..self.servers.len()).filter(|&slot| self.servers[slot].is_leader());
        leaders.max_by_key(|&slot| self.servers[slot].term)
    }

    /// The number of terms that had a leader.
    pub fn terms_led(&self) -> usize {
        self.leaders.len()
    }

    /// The most entries that any server has kept at any time.
    pub fn most_kept(&self) -> usize {
        self.most_kept
    }

    fn check(&mut self, slot: Slot) {
        self.most_kept = self.most_kept.max(self.servers[slot].kept_entries());
        self.check_election(slot);
        self.check_committed(slot);
    }

    /// Checks Election Safety (one leader per term) and Leader Completeness (a new leader has every committed
    /// entry).
    fn check_election(&mut self, slot: Slot) {
        let server = &self.servers[slot];
        if !server.is_leader() {
            return;
        }
        let is_new = !self.leaders.contains_key(&server.term);
        let leader = *self.leaders.entry(server.term).or_insert((slot, server.incarnation));
        assert_eq!(leader, (slot, server.incarnation), "two leaders in term {}", server.term);
        for (&index, entry) in self.committed.iter().filter(|(_, entry)| is_new && entry.term < server.term) {
            let term = server.log.term(index);
            let is_compacted = index < server.log.base().index;
            assert!(is_compacted || term == Some(entry.term), "the leader lacks {index}: {term:?}");
        }
    }

    /// Checks State Machine Safety: no two servers apply different entries at the same index.
    fn check_committed(&mut self, slot: Slot) {
        let server = &self.servers[slot];
        for index in self.checked[slot] + 1..=server.commit {
            let Some(entry) = server.log.entry(index) else { continue };
            let first = self.committed.entry(index).or_insert_with(|| entry.clone());
            assert_eq!(first, entry, "server {slot} applies something else at {index}");
        }
        self.checked[slot] = server.commit;
    }

    /// Log matching: logs that agree at an index agree before it.
    pub fn check_logs_match(&self) {
        for (a, b) in self.links().into_iter().map(|(a, b)| (&self.servers[a].log, &self.servers[b].log)) {
            let common = a.base().index.max(b.base().index) + 1..=a.last().index.min(b.last().index);
            let agree = |index: &Index| a.term(*index) == b.term(*index);
            let Some(last) = common.clone().rev().find(agree) else { continue };
            for index in *common.start()..=last {
                assert_eq!(a.entry(index), b.entry(index), "logs that agree at {last} differ at {index}");
            }
        }
    }

    /// Checks the replies against the journal. Each acknowledged command must appear once, at its reported
    /// index, and no refused command may appear.
    pub fn check_outcomes(&self) {
        let longest =
            self.servers.iter().map(|server| &server.machine().0).max_by_key(|journal| journal.len());
        let journal = longest.expect("a server");
        for (command, &place) in &self.acknowledged {
            assert_eq!(journal.get(place), Some(command), "an acknowledged command is not in its place");
        }
        let distinct: BTreeSet<u64> = journal.iter().copied().collect();
        assert_eq!(distinct.len(), journal.len(), "a command was applied twice");
        assert!(self.refused.is_disjoint(&distinct), "a refused command was applied");
    }
}
