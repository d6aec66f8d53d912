//! One node, sans I/O: `(now, message or alarm) → messages`. The node numbers requests, matches replies to
//! calls, times out calls, runs timers and key-value operations, and passes everything else to the guest. It
//! has no thread, clock or random source. A driver supplies the clock and the randomness as an
//! [`Environment`], so the same code runs under `stdio` in real time and in the simulator in virtual time.

mod batch;
mod calls;
mod cluster_wait;
mod core;
mod environment;
mod event;
mod inbox;
mod init;
mod inspection;
mod outbox;
mod recorder;
mod requests;
mod runner;
mod settle;
mod swap;
mod swap_api;
mod task_names;
#[cfg(test)]
mod tests;

use std::time::Duration;

use glomers_protocol::{Body, Envelope, ErrorCode, MsgId, Stamp, json};

use self::batch::Batch;
use self::calls::Due;
use self::cluster_wait::{ClusterWait, InitRequest};
use self::core::Core;
pub use self::core::disk_format::DiskFormat;
pub use self::environment::{Environment, Timeouts};
use self::event::Event;
use self::inbox::{Inbox, QueuedMessage};
use self::init::{Init, intern_node_ids, with_context};
pub use self::inspection::{SHOWING, declared_problem};
use self::outbox::Mark;
pub use self::outbox::{Outbox, drop_late_replies};
use self::recorder::Recorder;
pub use self::runner::CopyMethod;
use self::runner::Runner;
use self::runner::background::Background;
pub use self::runner::observer::{is_changed_by_inspection, isolate_inspection};
pub use self::runner::subprocess::{BackgroundTask, Child, CopyError, Subprocess, Task, TaskOutput, Tick};
use self::swap::Swap;
pub use self::swap::disk::watched::FailedRestart;
use self::swap::disk::watched::Watched;
use self::swap::recovery::{contained, probation};
use self::swap::state::Input;
pub use self::swap::{Handover, Otherwise, SwapEvent, SwapOptions, Swapped};
pub use self::swap_api::{
    check_swap_invariants, final_state_warnings, has_pending_upgrade, replace_request, require_restartable,
    shell, try_restart, withdraw_rehearsal, withdraw_upgrade,
};
use crate::guest::{Guest, Level, Limits, Origin, Plugin, Trap};
pub use glomers_protocol::interface::{DropCause, DroppedReply, OPERATOR, disk, is_declaration, log_prefix};

/// A node of a cluster: a guest and the bookkeeping around it.
pub struct Node<E: Environment> {
    runner: Runner<E>,
    cluster_wait: Duration,
    phase: Phase,
    /// Messages to deliver to the guest in one call.
    batch: Batch,
    /// Only `settle` and `swap_api` use it.
    swap: Swap,
    /// The running check of a restart, with the version that it checks.
    restart_check: Option<([u8; 32], Background<Watched>)>,
    /// Whether the guest's state exceeded the size limit of `inspect`. Finding that out is slow, so it is not
    /// retried.
    is_too_large: bool,
    is_start_refused: bool,
}

enum Phase {
    /// The node has not received `init`. Earlier messages are queued here.
    Waiting(Inbox),
    /// The node is initialised. Its messages to other nodes and services are delayed here until the cluster is
    /// up.
    AwaitingCluster(Box<ClusterWait>),
    Running,
}

/// Like [`Node::new`], but the caller chooses how the node copies its guest. The simulator and the drivers
/// use it.
pub fn new_node<E: Environment>(
    plugin: &Plugin,
    environment: E,
    limits: Limits,
    timeouts: Timeouts,
    settings: Vec<(String, String)>,
    copy_method: CopyMethod,
) -> Result<Node<E>, Trap> {
    let Timeouts { cluster_wait, request_timeout } = timeouts;
    let core = Core::new(environment, request_timeout);
    Ok(Node {
        runner: Runner::new(plugin, core, limits, settings, copy_method)?,
        cluster_wait,
        phase: Phase::Waiting(Inbox::default()),
        batch: Batch::default(),
        swap: Swap::default(),
        restart_check: None,
        is_too_large: false,
        is_start_refused: false,
    })
}

impl<E: Environment> Node<E> {
    /// Instantiates a plugin. The node waits for `init`.
    ///
    /// If the plugin exports `migrate`, the node records its events, so that it can rebuild the instance. The
    /// recording restarts with each swap and ends at 64 MiB. Without it, a crash in `save` ends the node.
    pub fn new(
        plugin: &Plugin,
        environment: E,
        limits: Limits,
        timeouts: Timeouts,
        settings: Vec<(String, String)>,
    ) -> Result<Node<E>, Trap> {
        // A swap needs a copy of the running instance. A library must not fork its caller's process, so the
        // node makes that copy by replay.
        new_node(plugin, environment, limits, timeouts, settings, CopyMethod::Replay)
    }

    fn core(&mut self) -> &mut Core<E> {
        self.runner.core()
    }

    /// The node's name; empty before `init`.
    pub fn id(&mut self) -> &str {
        &self.core().id
    }

    /// Messages this node has sent. The driver transmits them and clears the outbox.
    pub fn outbox(&mut self) -> &mut Outbox {
        &mut self.core().outbox
    }

    /// The environment that the driver supplied.
    pub fn environment(&mut self) -> &mut E {
        &mut self.core().environment
    }

    /// How much linear memory the guest has.
    pub fn memory_bytes(&mut self) -> usize {
        self.runner.guest.memory_bytes()
    }

    /// Whether a client is waiting for a reply from this node.
    pub fn is_awaited(&mut self) -> bool {
        self.core().requests.oldest_client_arrival_ns().is_some()
    }

    /// Rejects a request with error 11 because the node is shutting down.
    pub fn turn_away(&mut self, request: &Envelope<'_>) {
        let text = format!("{} is shutting down", self.core().id);
        self.reply_unavailable(request, &text);
    }

    /// Replies to a request with error 11, without passing it to the plugin.
    pub fn reply_unavailable(&mut self, request: &Envelope<'_>, reason: &str) {
        let Some(msg_id) = request.fields.msg_id.clone() else { return };
        self.refuse(&request.src, Some(msg_id), ErrorCode::TEMPORARILY_UNAVAILABLE, reason);
    }

    /// Writes a message from the host to this node's log.
    pub fn log(&mut self, level: Level, text: &str) {
        self.core().log_line(level, Origin::Host, text);
    }

    /// The guest's most recent reply that the node dropped, because it was late or a duplicate.
    pub fn dropped_reply(&mut self) -> Option<&DroppedReply> {
        self.core().last_dropped.as_ref()
    }

    /// The number of messages that are queued because `init` has not arrived.
    pub fn uninitialised(&self) -> usize {
        match &self.phase {
            Phase::Waiting(inbox) => inbox.len(),
            _ => 0,
        }
    }

    /// The next time at which [`Node::fire`] has work to do, on the same clock as its `now_ns` argument.
    pub fn next_alarm_ns(&mut self) -> Option<u64> {
        let with_timers = !self.defers_timers();
        let core = self.runner.core();
        let alarm_ns = match &self.phase {
            Phase::AwaitingCluster(wait) => Some(wait.next_alarm_ns()),
            _ => core.calls.next_alarm_ns(with_timers).into_iter().chain(core.next_expiry_ns()).min(),
        };
        self.next_swap_alarm_ns().into_iter().chain(alarm_ns).min()
    }

    /// Handles one message. After a trap, the outbox holds an error 13 for every pending request, and the
    /// node must not be used again.
    pub fn receive(&mut self, now_ns: u64, message: &Envelope<'_>) -> Result<(), Trap> {
        self.set_now(now_ns);
        let fields = message.fields.clone();
        match &self.phase {
            Phase::Running => {}
            Phase::Waiting(_) => {
                self.receive_early(message, fields)?;
                return self.settle(now_ns);
            }
            // A second `init` does not show that the cluster is up, because every node receives an `init`.
            Phase::AwaitingCluster(_) if fields.is("init") => {}
            Phase::AwaitingCluster(wait) if wait.expects(&message.src) => {
                return self.receive_from_service(now_ns, message);
            }
            Phase::AwaitingCluster(_) => self.end_cluster_wait(now_ns),
        }
        if self.intercept(message) {
            self.check_invariants();
            return Ok(());
        }
        self.dispatch(&message.src, message.body, fields, now_ns);
        self.settle(now_ns)
    }

    /// Completes this call of `disk.sync`: the writes that preceded it are now durable.
    pub fn synced(&mut self, now_ns: u64, call: u64) -> Result<(), Trap> {
        self.set_now(now_ns);
        let core = self.core();
        core.calls.synced(core.now_ns, call);
        self.fire(now_ns)
    }

    /// Fires the timers, times out the calls and expires the requests that are due at `now_ns`.
    pub fn fire(&mut self, now_ns: u64) -> Result<(), Trap> {
        self.core().calls.timed_out.clear();
        if let Phase::AwaitingCluster(wait) = &self.phase
            && wait.until_ns <= now_ns
        {
            self.log(
                Level::Debug,
                "no message arrived within --cluster-wait; assuming that the cluster is up",
            );
            self.end_cluster_wait(now_ns);
        }
        self.set_now(now_ns);
        self.continue_init(now_ns)?;
        if matches!(self.phase, Phase::Running) {
            self.fire_alarms(now_ns)?;
        }
        self.settle(now_ns)
    }

    #[inline]
    fn check_invariants(&mut self) {
        #[cfg(test)]
        assert_eq!(check_swap_invariants(self), Ok(()));
    }

    fn fire_old_timer(&mut self, timer: u64) {
        let newest = self.core().calls.newest_timer();
        self.deliver(Event::Timer(timer));
        let is_renewed = self.core().calls.newest_timer() > newest;
        if is_renewed && !std::mem::replace(&mut self.runner.old_timers.were_renewed, true) {
            self.runner.log(Level::Warn, runner::old_timers::WARNING);
        }
    }

    /// Delivers the timers, syncs, timeouts and expiries that are due.
    fn fire_alarms(&mut self, now_ns: u64) -> Result<(), Trap> {
        loop {
            let with_timers = !self.defers_timers();
            match self.core().calls.pop_due(now_ns, with_timers) {
                Some(Due::Timer(timer)) if timer <= self.runner.old_timers.newest => {
                    self.fire_old_timer(timer)
                }
                Some(Due::Timer(timer)) => self.deliver(Event::Timer(timer)),
                Some(Due::Synced(call)) => self.deliver(Event::Synced(call)),
                Some(Due::TimedOut(call, identity)) => {
                    self.core().calls.timed_out.push(call);
                    let text = format!("no answer from {} in time", self.core().calls.destination(identity));
                    self.deliver_outcome(call, identity, Err(calls::failure(ErrorCode::TIMEOUT, &text)));
                }
                // Requests expire after the timers have fired, because a timer may still reply at the last moment.
                None => match self.core().pop_expired() {
                    Some(request) => self.deliver(Event::Expired(request)),
                    None => return Ok(()),
                },
            }
            if self.has_trapped() {
                self.settle(now_ns)?;
            }
        }
    }

    /// Handles `init`, or queues any other message until `init` arrives.
    fn receive_early(&mut self, message: &Envelope<'_>, fields: Body<'_>) -> Result<(), Trap> {
        if fields.is("init") {
            return self.init(message, fields);
        }
        let arrived_ns = self.core().now_ns;
        let Phase::Waiting(inbox) = &mut self.phase else { return Ok(()) };
        if inbox.keep(&message.src, message.body, arrived_ns) {
            return Ok(());
        }
        let text = format!(
            "dropped a message from {}: too many messages arrived before init, more than the limit of 64 MiB",
            message.src
        );
        self.log(Level::Warn, &text);
        Ok(())
    }

    fn init(&mut self, message: &Envelope<'_>, fields: Body<'_>) -> Result<(), Trap> {
        let src = &*message.src;
        let init: Init<'_> = match serde_json::from_str(message.body) {
            Ok(init) => init,
            Err(error) => {
                self.log(Level::Warn, &format!("malformed init from {src}: {error}"));
                // The node has no ID yet, so the error uses the message's `dest` as its sender.
                let stamp = fields.msg_id.as_ref().map_or(Stamp::None, Stamp::Reply);
                let text = format!("malformed init: {error}");
                let refusal = calls::error_body(ErrorCode::MALFORMED_REQUEST.0, &text);
                let posted = self.core().outbox.post(&message.dest, src, &refusal, stamp);
                debug_assert!(posted.is_ok(), "an error body is an object");
                return Ok(());
            }
        };
        let core = self.core();
        core.id = init.node_id.as_str().into();
        let now_ns = core.now_ns;
        let request = core.open_request(src, fields.msg_id.clone(), now_ns);
        let before = core.outbox.mark();
        self.runner.node_ids =
            intern_node_ids(json::field(message.body, "node_ids").expect("it has just been read"));
        let readable = self.runner.check_format(&self.runner.plugin.clone());
        self.is_start_refused = readable.is_err();
        let settings = std::mem::take(&mut self.runner.settings);
        self.core().calls.begin_incarnation(src);
        let started = with_context(&init.node_id, &init.node_ids, &settings, |context| {
            self.call_guest(|guest| {
                readable.map_err(|reason| Trap::new(format!("the plugin {reason}")))?;
                let started = guest.init(context)?;
                started.map_err(|reason| guest.refusal(format!("the plugin refused to start: {reason}")))
            })
        });
        self.runner.settings = settings;
        started?;
        self.runner.note_init();
        self.runner.has_started = true;
        if let Some(tape) = &mut self.runner.guest.host().tape {
            tape.commit();
        }
        if self.runner.contains_crashes {
            probation::update_guest_flag(&self.swap, &mut self.runner);
        }
        let sent = self.core().outbox.split_off(before);
        let wait_ns = core::nanos(self.cluster_wait);
        let wait = Phase::AwaitingCluster(Box::new(ClusterWait::new(now_ns, wait_ns)));
        let Phase::Waiting(early) = std::mem::replace(&mut self.phase, wait) else {
            unreachable!("init is handled only while waiting");
        };
        // A single-node cluster has no peers to wait for.
        let is_alone = init.node_ids.0.iter().all(|name| name.0 == init.node_id);
        if is_alone || !early.is_empty() || wait_ns == 0 {
            self.phase = Phase::Running;
        }
        let request = InitRequest { client: src.to_owned(), msg_id: fields.msg_id, request };
        let is_postponed =
            matches!(self.phase, Phase::AwaitingCluster(_)) && self.init_awaits_service(&sent)?;
        match &mut self.phase {
            Phase::AwaitingCluster(wait) if is_postponed => {
                wait.postpone(request, init.node_ids.0.first().is_some_and(|name| name.0 == init.node_id));
            }
            _ => self.finish_init(request),
        }
        self.send_or_delay(&sent);
        self.continue_init(now_ns)?;
        self.swap.queue.extend(early.into_iter().map(Input::Request));
        Ok(())
    }

    fn dispatch(&mut self, src: &str, body: &str, fields: Body<'_>, arrived_ns: u64) {
        if let Some(call) = fields.in_reply_to {
            return self.deliver_reply(call, src, body, &fields);
        }
        if fields.is("init") {
            let reason = format!("this node is already initialised as {}", self.core().id);
            self.log(Level::Warn, &format!("second init from {src}: {reason}"));
            return self.refuse(src, fields.msg_id, ErrorCode::ABORT, &reason);
        }
        let request = self.core().open_request(src, fields.msg_id, arrived_ns);
        self.deliver(Event::Message { src: src.into(), request, body: body.into() });
    }

    /// Delivers a reply as the outcome of its call. Drops the reply if that call is not open.
    fn deliver_reply(&mut self, call: u64, src: &str, body: &str, fields: &Body<'_>) {
        let now_ns = self.core().now_ns;
        let Some((kind, identity)) = self.core().calls.close(call, now_ns) else {
            self.log(
                Level::Debug,
                &format!("dropped a late or unexpected reply from {src}: in_reply_to {call}"),
            );
            return;
        };
        self.deliver_outcome(call, identity, kind.outcome(body, fields));
    }

    /// Sets the time of the next event. The time does not advance in [`Phase::AwaitingCluster`].
    fn set_now(&mut self, now_ns: u64) {
        self.runner.core().now_ns = match &self.phase {
            Phase::AwaitingCluster(wait) => wait.since_ns,
            _ => now_ns,
        };
    }

    /// In [`Phase::AwaitingCluster`], delays the messages sent since `mark`, except those to clients.
    fn delay_since(&mut self, mark: Mark) {
        if matches!(self.phase, Phase::AwaitingCluster(_)) {
            let sent = self.core().outbox.split_off(mark);
            self.send_or_delay(&sent);
        }
    }

    /// Sends the guest's messages. In [`Phase::AwaitingCluster`], sends only those to clients and delays the others.
    fn send_or_delay(&mut self, sent: &Outbox) {
        let outbox = &mut self.runner.core().outbox;
        let Phase::AwaitingCluster(wait) = &mut self.phase else { return outbox.append(sent, |_| true) };
        if !wait.send_or_keep(sent, outbox) {
            self.log(
                Level::Warn,
                "dropping messages to other nodes: too many are queued until the cluster is up \
                 (--cluster-wait)",
            );
        }
    }

    /// Starts the timers and sends the delayed messages, as the first message after `init` would.
    pub fn start_timers(&mut self, now_ns: u64) {
        if matches!(self.phase, Phase::AwaitingCluster(_)) {
            self.end_cluster_wait(now_ns);
        }
    }

    /// Sends the delayed messages and resumes the guest's timers, because the cluster is up or the wait has
    /// timed out.
    fn end_cluster_wait(&mut self, now_ns: u64) {
        self.finish_postponed_init();
        let Phase::AwaitingCluster(wait) = std::mem::replace(&mut self.phase, Phase::Running) else { return };
        let core = self.core();
        core.now_ns = now_ns;
        core.calls.postpone(now_ns.saturating_sub(wait.since_ns));
        wait.release(&mut core.outbox);
    }

    /// Runs a call into the guest that is never rolled back.
    #[inline]
    fn call_guest(
        &mut self,
        call: impl FnOnce(&mut Guest<Recorder<E>>) -> Result<(), Trap>,
    ) -> Result<(), Trap> {
        let mark = self.core().begin_event();
        call(&mut self.runner.guest).map_err(|trap| self.die(mark, trap))
    }

    /// Ends the node. The event that began at `mark` has no effects, and every open request gets error 13.
    fn die(&mut self, mark: Mark, trap: Trap) -> Trap {
        // The reason may quote the data of another client.
        let reason =
            if self.runner.contains_crashes { "the plugin crashed before it replied" } else { &trap.reason };
        self.core().fail_pending(mark, reason);
        // Requests that were queued before `init` or during a swap get the error too.
        let early = match &mut self.phase {
            Phase::Waiting(inbox) => std::mem::take(inbox),
            _ => Inbox::default(),
        };
        let (held, core) = (self.swap.abort(), self.runner.core());
        for QueuedMessage { src, body, arrived_ns } in early.into_iter().chain(held) {
            core.open_request(&src, Body::scan(&body).ok().and_then(|fields| fields.msg_id), arrived_ns);
        }
        core.fail_pending(core.outbox.mark(), reason);
        trap
    }

    fn answer(&mut self, dest: &str, msg_id: Option<MsgId>, body: &str) {
        let stamp = msg_id.as_ref().map_or(Stamp::None, Stamp::Reply);
        self.core().post(dest, body, stamp).expect("the host's own bodies are objects");
    }

    fn refuse(&mut self, dest: &str, msg_id: Option<MsgId>, code: ErrorCode, text: &str) {
        let mark = self.core().outbox.mark();
        self.answer(dest, msg_id, &calls::error_body(code.0, text));
        let core = self.core();
        core.outbox.date_reply(mark, core.now_ns);
    }
}

/// The `msg_id` of each call that timed out in the latest [`Node::fire`].
pub fn timed_out_calls<E: Environment>(node: &mut Node<E>) -> &[u64] {
    &node.core().calls.timed_out
}

/// Whether the node has ended at `init` because its plugin does not read the format of its disk.
pub fn is_start_refused<E: Environment>(node: &Node<E>) -> bool {
    node.is_start_refused
}

/// Tries a request in a copy of the guest, which has no effects. If that crashes, the request gets error 13.
/// Returns `None` during a swap or a probation, when a crash must start a rollback.
pub fn fails_in_copy<E: Environment>(
    node: &mut Node<E>,
    now_ns: u64,
    request: &Envelope<'_>,
) -> Option<bool> {
    node.set_now(now_ns);
    let is_ordinary = matches!(node.phase, Phase::Running) && node.swap.is_calm() && !node.is_on_probation();
    (is_ordinary && !request.fields.is("init"))
        .then(|| contained::fails_in_copy(&mut node.runner, now_ns, request))
}

/// The number of crashes that have failed only their requests; see [`Environment::contains_crashes`].
pub fn undone_crashes<E: Environment>(node: &Node<E>) -> u64 {
    node.runner.undone_crashes
}

/// The version that the node runs, or ran when it ended.
pub fn running_plugin<E: Environment>(node: &Node<E>) -> Plugin {
    node.runner.plugin.clone()
}

/// The number of successful replies that a node has dropped because their requests had timed out.
pub fn late_replies<E: Environment>(node: &mut Node<E>) -> u64 {
    node.core().late_successes
}

/// Changes [`Timeouts::request_timeout`], also for the requests that are pending.
pub fn set_request_timeout<E: Environment>(node: &mut Node<E>, timeout: Duration) {
    node.core().set_request_timeout(timeout);
}
