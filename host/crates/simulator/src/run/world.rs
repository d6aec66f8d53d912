//! The environment of clients and nodes: the clock, the event queue, the network, the services and the
//! journal. It refers to nodes and clients only by name.

use glomers_protocol::{Body, is_client};
use glomers_services::Services;
use glomers_traffic::segment::{Segment, node_of_client};
use glomers_traffic::shape;
use smol_str::SmolStr;

use super::Event;
use super::loops::throttle::Throttle;
use super::recovery::Growth;
use super::rounds::Director;
use super::services::{Outages, imitates_cluster};
use crate::Test;
use crate::decisions::Decisions;
use crate::decisions::planner::Observation;
use crate::inspection::visits::Moment;
use crate::journal::{Journal, MessageId};
use crate::network::{DropReason, HeadOfLine, Network, Receiver};
use crate::outcome::{Measurements, Observations};
use crate::random::Probability;
use crate::scheduler::Scheduler;

pub(super) struct World {
    pub now_ns: u64,
    /// When the load began, on the run's clock. This is 0 during preparation.
    pub load_began_ns: u64,
    pub decisions: Decisions,
    pub network: Network,
    pub journal: Journal,
    pub observed: Observations,
    pub measured: Measurements,
    pub growth: Growth,
    pub scheduler: Scheduler<Event>,
    /// Controls the load and the deferred messages while a hunt's rounds are in progress.
    pub director: Option<Director>,
    /// Slows down long chains of messages, if the test enables that.
    pub throttle: Option<Throttle>,
    /// Whether nodes can open sockets, and whether they have client programs.
    pub has_sockets: bool,
    pub has_clients: bool,
    /// Whether any segment of a simulated socket has been sent.
    pub has_segments: bool,
    /// The segments whose senders have not yet been told that they were lost.
    pub lost_segments: Vec<MessageId>,
    pub services: Services,
    /// The state of the `service` fault. Present only while service calls can fail.
    pub outages: Option<Outages>,
    /// Whether the services have the limits of a real cluster.
    pub has_real_limits: bool,
    has_adversary: bool,
    /// Whether the adversary has started to watch messages for targeted faults.
    is_ambushing: bool,
    /// Whether the load has begun in a run with swaps.
    varies_swaps: bool,
    has_shapes: bool,
    /// A structural hash of each message, by ID. Empty unless the adversary, coverage or rounds need it.
    pub shapes: Vec<u64>,
    /// How many times the run has switched to another seed.
    pub forks: u32,
    /// Each receiver's message queue, if the test models Maelstrom's head-of-line blocking.
    queues: Option<HeadOfLine<(MessageId, u32)>>,
}

impl World {
    pub fn new(test: &Test) -> World {
        let mut decisions = Decisions::new(test);
        let flawed = decisions.flawed_links(test.network.one_way_cuts, test.network.slow_links);
        // A schedule that covers the whole run already contains every fault, so it needs no adversary.
        let has_adversary =
            test.adversary.ambushes != Probability::NEVER && decisions.scripted_until_ns() < u64::MAX;
        World {
            now_ns: 0,
            load_began_ns: 0,
            network: Network::new(test.network.clone(), &test.options.nodes, flawed)
                .with_fakes(&test.options.fakes)
                .keeping_in_flight(test.variation.keeps_in_flight)
                .with_links(test.variation.links),
            director: None,
            throttle: test.slows_loops().then(|| Throttle::new(test.options.nodes.len())),
            has_sockets: false,
            has_clients: false,
            has_segments: false,
            lost_segments: Vec::new(),
            decisions,
            journal: Journal::default(),
            observed: Observations {
                single_message: test.variation.target.as_ref().map(|target| target.coverage.clone()),
                ..Observations::default()
            },
            measured: Measurements::default(),
            growth: Growth::default(),
            scheduler: Scheduler::default(),
            forks: 0,
            has_adversary,
            is_ambushing: false,
            varies_swaps: false,
            has_shapes: has_adversary || test.inspection.covers || test.variation.rounds.is_some(),
            shapes: Vec::new(),
            services: Services::new(test.lww_replicas, test.lww_merge),
            outages: Outages::of(test),
            has_real_limits: imitates_cluster(test),
            queues: test.network.head_of_line.then(HeadOfLine::default),
        }
    }

    /// Nanoseconds since the load began. During preparation, this is the time since the run began.
    pub fn since_load_ns(&self) -> u64 {
        self.now_ns.saturating_sub(self.load_began_ns)
    }

    pub fn moment(&self) -> Moment {
        (self.since_load_ns(), self.planned())
    }

    /// Schedules an event `after_ns` nanoseconds from now.
    pub fn plan_after(&mut self, after_ns: u64, event: Event) {
        self.plan(self.now_ns.saturating_add(after_ns), event);
    }

    pub fn plan(&mut self, at_ns: u64, event: Event) {
        self.scheduler.plan(at_ns, event);
    }

    /// Like `plan_after`, but the event precedes all ordinary events with the same time.
    pub fn plan_first(&mut self, rank: u8, after_ns: u64, event: Event) {
        self.scheduler.plan_first(rank, self.now_ns.saturating_add(after_ns), event);
    }

    /// When the next event is due.
    pub fn next_ns(&self) -> Option<u64> {
        self.scheduler.next_ns()
    }

    /// Removes and returns the next event, if it is due by both the current time and `until_ns`.
    pub fn pop_due(&mut self, until_ns: u64) -> Option<Event> {
        self.scheduler.pop_due(self.now_ns.min(until_ns))
    }

    /// How many events have been planned so far.
    pub fn planned(&self) -> u64 {
        self.scheduler.planned()
    }

    /// The number of events scheduled so far, plus an estimate of those that throttling has avoided.
    pub fn unthrottled_events(&self) -> u64 {
        self.planned() + self.throttle.as_ref().map_or(0, |throttle| throttle.saved_events)
    }

    /// Records a message in the journal and schedules its delivery.
    pub fn post(&mut self, src: &str, dest: &str, body: &str) -> MessageId {
        self.post_after(0, src, dest, body)
    }

    /// Like `post`, but the message enters the network `after_ns` nanoseconds from now.
    pub fn post_after(&mut self, after_ns: u64, src: &str, dest: &str, body: &str) -> MessageId {
        let message = self.accept(src, dest, body);
        self.notice_message(src, dest, message);
        self.decisions.begin_message(message);
        let receiver = self.receiver(dest, body);
        self.has_segments |= receiver == Receiver::Machine;
        let sent_ns = self.now_ns + after_ns + self.delay_ns(dest, receiver);
        match self.network.send_to(receiver, sent_ns, (src, dest), &mut self.decisions) {
            Err(reason) => self.lose(message, reason),
            Ok(transit)
                if self.has_rounds()
                    && self.intercept(message, sent_ns + receiver.overhead_ns(), transit) => {}
            Ok(transit) => {
                self.dispatch(dest, transit.due_ns, message, transit.incarnation);
                if let Some(due_ns) = transit.duplicate_due_ns {
                    self.dispatch(dest, due_ns, message, transit.incarnation);
                }
            }
        }
        if self.outages.is_some() {
            self.decide_call(message, src, dest);
        }
        message
    }

    /// How long the throttle holds back the latest message.
    fn delay_ns(&mut self, dest: &str, receiver: Receiver) -> u64 {
        let Some(throttle) = self.throttle.as_mut().filter(|_| !is_client(dest)) else { return 0 };
        let delay_ns = throttle.delay_ns(self.network.latency(receiver).mean_ms);
        self.observed.delayed += u64::from(delay_ns > 0);
        delay_ns
    }

    #[inline]
    pub fn on_throttle(&mut self, act: impl FnOnce(&mut Throttle)) {
        if let Some(throttle) = &mut self.throttle {
            act(throttle);
        }
    }

    /// Whether a message is for a node's process, its network stack or its client program.
    #[inline]
    pub fn receiver(&self, dest: &str, body: &str) -> Receiver {
        match self.has_sockets.then(|| self.machine_of(dest)).flatten() {
            None => Receiver::Process,
            Some(_) if self.has_clients && (node_of_client(dest).is_some() || !Segment::is_one(body)) => {
                Receiver::Client
            }
            Some(_) if Segment::is_one(body) => Receiver::Machine,
            Some(_) => Receiver::Process,
        }
    }

    /// Sends a message from the simulator itself to a node, unless the node is down. The message arrives at
    /// `due_ns` or now, whichever is later.
    pub fn announce(&mut self, src: &str, dest: &str, body: &str, due_ns: u64) {
        if let Ok(incarnation) = self.network.receiver(dest) {
            let message = self.accept(src, dest, body);
            self.dispatch(dest, due_ns.max(self.now_ns), message, incarnation);
        }
    }

    /// Starts the load's clock and the faults.
    pub fn begin_load(&mut self, test: &Test) {
        self.decisions.begin_load();
        (self.load_began_ns, self.network.is_calm) = (self.now_ns, false);
        self.varies_swaps = test.faults.successor().is_some();
        self.is_ambushing = self.has_adversary;
    }

    /// Records a message in the journal without scheduling its delivery.
    pub fn accept(&mut self, src: &str, dest: &str, body: &str) -> MessageId {
        self.shapes.extend(self.has_shapes.then(|| shape(body)));
        if self.varies_swaps
            && let Some(node) = self.network.node(src)
        {
            let is_call = Body::scan(body).is_ok_and(|it| it.msg_id.is_some() && it.in_reply_to.is_none());
            self.notice(Observation::Output { node, is_call });
        }
        self.on_throttle(|throttle| throttle.add_message(is_client(src)));
        self.growth.add_message(self.now_ns, body);
        self.journal.send(self.now_ns, src, dest, body)
    }

    /// Reports a node's message to the planners, if fault rounds or the adversary need to observe it.
    fn notice_message(&mut self, src: &str, dest: &str, message: MessageId) {
        let is_wanted = self.has_rounds() || self.is_ambushing;
        if is_wanted && let Some(node) = self.network.node(src) {
            let is_to_server = self.network.ends(src, dest).is_some();
            let (dest, shape) = (self.network.node(dest), self.shapes[message as usize]);
            self.notice(Observation::Message { node, dest, is_to_server, shape });
        }
    }

    /// Records a message to a destination that does not exist, and drops it.
    pub fn drop_misaddressed(&mut self, src: &str, dest: &str, body: &str) {
        let message = self.accept(src, dest, body);
        self.lose(message, DropReason::Unknown);
    }

    /// Records that a message was dropped. A lost segment is also queued so that its sender is notified.
    pub fn lose(&mut self, message: MessageId, reason: DropReason) {
        self.journal.drop(self.now_ns, message, reason.as_str());
        if self.has_segments && Segment::is_one(&self.journal.body(message)) {
            self.lost_segments.push(message);
        }
    }

    /// Schedules the arrival of a recorded message, or adds it to its receiver's head-of-line queue.
    fn dispatch(&mut self, dest: &str, due_ns: u64, message: MessageId, incarnation: u32) {
        match &mut self.queues {
            None => self.scheduler.plan(due_ns, Event::Arrive { message, incarnation }),
            Some(queues) => {
                queues.put(dest, due_ns, (message, incarnation));
                self.take_from_queue(dest);
            }
        }
    }

    /// Schedules the next message in a receiver's queue. Messages whose link is currently cut are dropped.
    fn take_from_queue(&mut self, dest: &str) {
        while let Some((due_ns, (message, incarnation))) =
            self.queues.as_mut().and_then(|queues| queues.take(dest))
        {
            if self.network.may_pass(self.journal.src(message), dest) {
                self.scheduler.plan(due_ns.max(self.now_ns), Event::Arrive { message, incarnation });
                return;
            }
            self.lose(message, DropReason::Partition);
            self.queues.iter_mut().for_each(|queues| queues.done(dest));
        }
    }

    /// Unblocks the receiver's head-of-line queue after `message` has been delivered or dropped.
    pub fn delivered(&mut self, message: MessageId) {
        let Some(queues) = &mut self.queues else { return };
        let dest = SmolStr::new(self.journal.dest(message));
        queues.done(&dest);
        self.take_from_queue(&dest);
    }
}
