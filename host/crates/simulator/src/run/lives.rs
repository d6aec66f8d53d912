//! The node lifecycle: startup, timers, scheduling delays and crashes. Also reports nodes that stop replying.

use std::mem;

use glomers_checker::checker::verdict::seconds;
use glomers_protocol::interface::{DroppedReply, Origin, TrapCause};
use glomers_protocol::{json, quote};

use super::world::World;
use super::{Event, INIT_TIMEOUT_NS, Life, Loop, NS_PER_MS, Phase, notes};
use crate::clients::{self, Owner};
use crate::cluster::{Death, Written};
use crate::inspection::turns::Cause;
use crate::lifecycle::{Change, Kind};
use crate::network::{CALM_MS, DropReason};
use crate::offence::Kind as Offending;
use crate::outcome::Waiting;
use crate::readiness::{self, Aborted, Asked, Failure};
use crate::strategies::Delay;

/// How long a native process on a busy machine may take to react to a message.
const NATIVE_DELAY_NS: u64 = 100 * NS_PER_MS;

impl Loop<'_> {
    /// Starts a node and sends it `init` from a new client.
    pub(super) fn start_node(&mut self, node: usize) {
        let is_restart = self.nodes.all[node].life != Life::Absent;
        // A client program outlives its server, and is initialised only once.
        let is_ready = self.world.has_clients && is_restart;
        self.nodes.all[node].enter(Life::Up, self.world.now_ns);
        self.nodes.all[node].is_ready = is_ready;
        self.bring_up(node, is_restart);
        if is_ready {
            return;
        }
        let client = self.clients.open(Owner::Init(node));
        let name = serde_json::to_string(&self.nodes.names[node]).expect("strings can be written");
        let body = format!(r#"{{"type":"init","node_id":{name},"node_ids":{}}}"#, self.nodes.names_as_json);
        self.request(client, node, &body, INIT_TIMEOUT_NS);
    }

    /// Connects a node to the network, and starts its process.
    pub(super) fn bring_up(&mut self, node: usize, is_restart: bool) {
        // The restart precedes a death that its turn records, but only that turn chooses the plugin.
        let place = self.incidents.lifecycle.len();
        self.world.network.bring_up(node);
        self.turn(node, Cause::Start, |cluster, world| cluster.start(node, world.now_ns));
        if is_restart {
            let (cause, plugin) = (Some(Cause::Start), self.nodes.cluster.running_plugin(node));
            let restart = Change { cause, plugin, ..Change::new(self.world.now_ns, node, Kind::Restart) };
            self.incidents.lifecycle.insert(place, restart);
        }
    }

    pub(super) fn plan_alarm(&mut self, node: usize) {
        let Some(wanted_ns) = self.nodes.cluster.next_alarm_ns(node) else { return };
        let state = &mut self.nodes.all[node];
        if state.alarm_ns.is_some() && wanted_ns >= state.wanted_alarm_ns {
            return;
        }
        let name = &self.nodes.names[node];
        let slowness = if self.has_slow_timers { self.test.variation.timer_slowness(name) } else { 1 };
        let alarm_ns = wanted_ns
            .saturating_add(wanted_ns.saturating_sub(self.world.now_ns).saturating_mul(slowness - 1));
        if state.alarm_ns.is_none_or(|planned_ns| alarm_ns < planned_ns) {
            (state.alarm_ns, state.wanted_alarm_ns) = (Some(alarm_ns), wanted_ns);
            let requested_ns =
                self.nodes.cluster.requested_sleep_ns(node, wanted_ns.saturating_sub(self.world.now_ns));
            self.loops.note_alarm(node, self.world.now_ns, alarm_ns, requested_ns);
            self.world.plan(alarm_ns, Event::Alarm { node });
        }
    }

    /// Lets all timers run at normal speed, including those that are already delayed.
    pub(super) fn end_slow_timers(&mut self) {
        if !std::mem::take(&mut self.has_slow_timers) {
            return;
        }
        for (node, state) in self.nodes.all.iter_mut().enumerate() {
            let due_ns = state.wanted_alarm_ns.max(self.world.now_ns);
            if state.alarm_ns.is_some_and(|alarm_ns| due_ns < alarm_ns) {
                state.alarm_ns = Some(due_ns);
                self.world.plan(due_ns, Event::Alarm { node });
            }
        }
    }

    pub(super) fn wake(&mut self, node: usize) {
        let state = &mut self.nodes.all[node];
        if state.alarm_ns.is_some_and(|alarm_ns| alarm_ns <= self.world.now_ns) {
            state.alarm_ns = None;
        }
        if !state.is_up() {
            return;
        }
        if self.has_turns() {
            return self.plan_turn(node);
        }
        self.fire(node);
    }

    fn fire(&mut self, node: usize) {
        self.turn(node, Cause::Timer, |cluster, world| cluster.fire(node, world.now_ns));
        self.note_timeouts(node);
    }

    /// Whether scheduling jitter is enabled, so that a node waits before it handles its events.
    pub(super) fn has_turns(&self) -> bool {
        self.test.scheduling_jitter_ns > 0
    }

    /// Whether the servers' scheduling and disk delays are currently capped. A server cannot be expected to
    /// work on a machine that is slower than its timeouts.
    pub(super) fn are_machines_calm(&mut self) -> bool {
        self.world.network.is_calm
            && self.nodes.cluster.machines().is_some_and(|machines| machines.has_sockets())
    }

    pub(super) fn plan_turn(&mut self, node: usize) {
        if self.nodes.all[node].turn_ns.is_some() {
            return;
        }
        // Test for actual use of sockets. Many Maelstrom programs link a network package without using it,
        // and that must not change their scheduling.
        let uses_sockets = self.world.has_clients || self.world.has_segments;
        let is_calm = self.has_ended(Delay::SchedulingJitter) || uses_sockets && self.are_machines_calm();
        let limit_ns = if is_calm { CALM_MS * NS_PER_MS } else { u64::MAX };
        let mean_ns = self.test.scheduling_jitter_ns.min(limit_ns) / 2;
        let wait_ns = self.world.decisions.turn_after_ns(node, mean_ns);
        self.world.measured.turns.extend(self.test.script.is_some().then_some((node, self.world.now_ns)));
        if wait_ns > 0 {
            self.note(node, |name| notes::scheduling_delay(name, wait_ns));
        }
        let turn_ns = self.world.now_ns + wait_ns;
        self.nodes.all[node].turn_ns = Some(turn_ns);
        self.world.plan(turn_ns, Event::Turn { node });
    }

    /// Runs a node whose scheduling delay has elapsed, with all its queued messages, syncs and timers.
    pub(super) fn take_turn(&mut self, node: usize) {
        if self.nodes.all[node].turn_ns != Some(self.world.now_ns) || !self.nodes.all[node].is_up() {
            return;
        }
        self.nodes.all[node].turn_ns = None;
        self.run_node(node);
    }

    pub(super) fn run_node(&mut self, node: usize) {
        let mut held = mem::take(&mut self.nodes.all[node].held);
        while let Some(message) = held.pop_front() {
            if !held.is_empty() {
                self.nodes.cluster.expect_more(node);
            }
            self.deliver(node, message);
        }
        for sync in mem::take(&mut self.nodes.all[node].synced) {
            self.notify_synced(node, sync);
        }
        if self.nodes.all[node].is_up() {
            self.fire(node);
        }
    }

    pub(super) fn record_death(&mut self, node: usize, cause: Cause, death: Death) {
        let change = Change::new(self.world.now_ns, node, Kind::Death);
        self.incidents.lifecycle.push(Change { cause: Some(cause), text: death.reason.clone(), ..change });
        let state = &mut self.nodes.all[node];
        (state.life, state.declared_state) = (Life::Dead, None);
        for message in state.held.drain(..) {
            self.world.lose(message, DropReason::Down);
        }
        if death.cause == Some(TrapCause::Unsupported) {
            let (node, time_ns) = (self.nodes.names[node].clone(), self.world.now_ns);
            let failure = Failure::Unsupported { reason: death.reason };
            self.incidents.aborted.get_or_insert(Aborted { node, time_ns, failure, details: death.details });
            return;
        }
        if state.damages > 0 {
            // Exiting is a correct response to a damaged file, so it is not recorded as a crash.
            self.on_machines(|machines| machines.end_process(node));
            return self.add_note(format!(
                "{}, which has a damaged file, stops: {}",
                self.nodes.names[node], death.reason
            ));
        }
        if !state.is_ready && self.phase == Phase::Preparation {
            let mut details = death.details.clone();
            if details.is_empty() {
                details = self.nodes.cluster.written(node).tail;
                details.retain(|line| !line.contains(&death.reason));
            }
            self.fail_to_begin(node, Failure::Died { reason: death.reason.clone() }, details);
        }
        self.incidents.crashed(&self.nodes.names[node], self.world.now_ns, death);
        self.on_machines(|machines| machines.end_process(node));
    }

    /// Reports a restarted node that is killed, or whose run ends, while its `init` is still pending.
    /// Although `init` has not timed out, the node must have answered other requests or run for several
    /// seconds.
    pub(super) fn report_if_unready(&mut self, node: usize) {
        let (now_ns, latencies_ns) = (self.world.now_ns, 10 * self.test.options.latency_ms * NS_PER_MS);
        let state = &self.nodes.all[node];
        let has_time = now_ns - state.began_ns < INIT_TIMEOUT_NS;
        if state.is_ready || !state.is_up() || !has_time || self.phase == Phase::Preparation {
            return;
        }
        // Allow for an `init_ok` that later replies have overtaken on the network.
        let others_ns = state.began_ns + 500 * NS_PER_MS + latencies_ns;
        let has_answered = state.answers.last_ns.is_some_and(|last_ns| last_ns > others_ns);
        let is_slow = state.has_run_since(now_ns.saturating_sub(3_000 * NS_PER_MS + latencies_ns));
        let what = match (has_answered, is_slow) {
            (true, _) => "has replied to other requests since, but not to `init`",
            (false, true) => "has not replied to `init` since",
            (false, false) => return,
        };
        let since = seconds(state.began_ns.saturating_sub(self.world.load_began_ns));
        let text = || format!("it was restarted at {since}, and {what}");
        self.incidents.offences.note(&self.nodes.names[node], now_ns, Offending::NotRestarted, text);
    }

    /// Whether a node runs in virtual time, and not as a native process.
    pub(super) fn is_simulated(&mut self, node: usize) -> bool {
        self.nodes.cluster.disk(node).is_some() || self.nodes.cluster.written(node).pipe.is_none()
    }

    /// Records each node's timers and blocked tasks, to explain a hang. Skipped for socket servers and
    /// brokers, because the journal does not show their calls.
    pub(super) fn record_waiting(&mut self) {
        if !self.nodes.has_timeouts || self.world.has_clients || self.nodes.cluster.carrier().is_some() {
            return;
        }
        for node in 0..self.nodes.len() {
            if !self.nodes.all[node].is_up() {
                continue;
            }
            // The timers of a native process cannot be seen.
            let (is_simulated, cluster) = (self.is_simulated(node), &mut *self.nodes.cluster);
            let is_idle = is_simulated && cluster.next_alarm_ns(node).is_none();
            let max_delay_ns =
                if is_simulated { 4 * self.test.scheduling_jitter_ns } else { NATIVE_DELAY_NS };
            let waiting = Waiting { is_idle, max_delay_ns, tasks: cluster.blocked_tasks(node) };
            self.world.observed.waiting.insert(self.nodes.names[node].clone(), waiting);
        }
    }

    /// Reports each live node whose last requests all timed out, regardless of its other findings.
    pub(super) fn report_unresponsive_nodes(&mut self) {
        let mut has_looked = false;
        for (index, (node, name)) in self.nodes.all.iter().zip(self.nodes.names).enumerate() {
            let count = node.answers.unanswered;
            if count == 0 || matches!(node.life, Life::Killed | Life::Dead) {
                continue;
            }
            let since_load = |time_ns: u64| seconds(time_ns.saturating_sub(self.world.load_began_ns));
            let (since_ns, since) = match node.answers.last_ns {
                Some(last_ns) if last_ns >= node.began_ns => {
                    (last_ns, format!("after {}", since_load(last_ns)))
                }
                _ if node.began_ns > self.world.load_began_ns => {
                    (node.began_ns, format!("after it was restarted at {}", since_load(node.began_ns)))
                }
                _ => (self.world.load_began_ns, "to any client".to_owned()),
            };
            let requests = if count == 1 { "1 request" } else { &*format!("{count} requests") };
            let written = self.nodes.cluster.written(index);
            let partial = written.pipe.as_ref().and_then(|pipe| pipe.partial.clone());
            let text = format!("it sent no reply {since}: {requests} timed out");
            // Only a node that wrote nothing can be suspected of not flushing its output.
            let cause = self.why_unanswered(index, &written);
            let is_silent = matches!(cause, Some(readiness::Cause::Nothing(..)));
            // Test only the first silent node. Closing its input takes time, and the others run the same
            // code.
            let is_looked_at = is_silent && !has_looked;
            has_looked |= is_silent;
            let mut held_back = || readiness::held_back(self.nodes.cluster, index, &written);
            let said = if let Some(partial) = partial {
                (format!("{text}; it has written {partial}"), Some(partial.begin))
            } else if let Some(line) = is_looked_at.then(&mut held_back).flatten() {
                let why = "it wrote output only after its input was closed; flush standard output after each message";
                (format!("{text}; {why}"), Some(quote(&line)))
            } else {
                let cause = cause.filter(|cause| !is_refuted(cause, name, &self.world));
                (text + &explain_silence(cause, &written, self.nodes.cluster.dropped_reply(index)), None)
            };
            self.incidents.offences.note_quoting(name, since_ns, Offending::Mute, || said);
        }
    }

    /// Diagnoses why a process did not reply to the first client that timed out. Returns `None` for a plugin,
    /// which cannot misaddress a reply.
    fn why_unanswered(&self, node: usize, written: &Written) -> Option<readiness::Cause> {
        let client = clients::id(self.nodes.all[node].answers.asked_by.filter(|_| written.pipe.is_some())?);
        let asked = Asked { node: &self.nodes.names[node], client: &client, nodes: self.nodes.names };
        Some(readiness::why_unanswered(&self.world.journal, asked, written))
    }
}

/// Whether the run contradicts a suspected missing handler: the node has blocked tasks, or some node has
/// answered or forwarded a request of that type.
fn is_refuted(cause: &readiness::Cause, node: &str, World { journal, observed, .. }: &World) -> bool {
    let readiness::Cause::Nothing(_, kind) = cause else { return false };
    let mut sent = journal.messages().filter(|message| !glomers_protocol::is_client(journal.src(*message)));
    observed.waiting.get(node).is_some_and(|waiting| !waiting.tasks.is_empty())
        || sent.any(|message| journal.kind(message).trim_end_matches("_ok") == kind)
}

/// A clause that suggests why a node did not reply: a misaddressed reply, its last line on standard error, or
/// else advice.
fn explain_silence(
    cause: Option<readiness::Cause>,
    written: &Written,
    dropped: Option<DroppedReply>,
) -> String {
    if let Some(readiness::Cause::OtherDest(sent, dest, client)) = &cause {
        let kind = json::field(&sent.body, "type").unwrap_or("a reply");
        format!("; its {kind} to {client} went to {dest}")
    } else if let Some(complaint) = written.lines_from(Origin::Stderr).next_back() {
        format!("; its last line on standard error: {}", quote(complaint))
    } else {
        let silence = cause.filter(|cause| matches!(cause, readiness::Cause::Nothing(..)));
        let hint = dropped.map(|reply| reply.to_string()).or_else(|| silence?.advice());
        hint.map_or_else(String::new, |hint| format!("; {hint}"))
    }
}
