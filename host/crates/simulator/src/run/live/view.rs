//! Reads the logs, messages, states and metrics of a live run.

use glomers_checker::history::{Kind, Process, Value};
use rustc_hash::FxHashMap;

use super::{Call, Live};
use crate::cluster::Condition;
use crate::inspection::Breach;
use crate::inspection::turns::Cause;
use crate::journal::{Journal, MessageId, Moment};
use crate::log::Line;
use crate::offence::Offence;
use crate::run::Life;
use crate::{Crash, Swap};

/// The events between two calls of [`Live::news`].
pub struct News {
    /// The log lines of each node in turn, with times since the load began. Those of the start-up have 0.
    pub logs: Vec<Line>,
    /// The events of messages, if they were requested, with times since the load began.
    pub moments: Vec<Moment>,
    /// The outcomes of swaps.
    pub swaps: Vec<Swap>,
    /// The nodes whose checks of a swap have passed.
    pub passed_checks: Vec<usize>,
    /// The nodes whose state a swap has reset, each with a description of the fields.
    pub resets: Vec<(String, String)>,
    /// The operations that did not succeed.
    pub failures: Vec<Failure>,
    /// The first protocol violation of each kind and node.
    pub offences: Vec<Offence>,
    /// The crashes after which a node stays down.
    pub deaths: Vec<Crash>,
    /// The violations of invariants.
    pub breaches: Vec<Breach>,
    /// The work that the cluster did.
    pub activity: Activity,
}

/// An operation that did not succeed.
pub struct Failure {
    /// The node that got the request.
    pub node: usize,
    /// The type of the operation's last request.
    pub operation: String,
    /// Whether the user has typed the request.
    pub is_typed: bool,
    /// The error that the history has for it.
    pub error: String,
    /// The reply, or `None` after a timeout.
    pub reply: Option<String>,
}

/// The work of a cluster in some period.
#[derive(Default, PartialEq, Eq)]
pub struct Activity {
    /// The number of operations that ended, with any outcome.
    pub operations: usize,
    /// The latency of each operation that succeeded.
    pub latencies_ns: Vec<u64>,
    /// The number of messages between nodes and services.
    pub messages: usize,
}

/// How much of each of the run's lists the caller has seen.
#[derive(Default)]
pub(super) struct Cursor {
    logs: Vec<usize>,
    moments: usize,
    last_message: MessageId,
    server_messages: usize,
    swaps: usize,
    checks: usize,
    resets: usize,
    offences: usize,
    crashes: usize,
    breaches: usize,
    records: usize,
    /// The time and the index of each process's open operation.
    invoked: FxHashMap<u64, (u64, usize)>,
}

fn unseen<T: Clone>(list: &[T], seen: &mut usize) -> Vec<T> {
    list.get(std::mem::replace(seen, list.len())..).unwrap_or_default().to_vec()
}

impl Live<'_> {
    /// The events since the last call.
    pub fn news(&mut self, with_moments: bool) -> News {
        let (moments, (activity, failures)) = (self.new_moments(with_moments), self.new_activity());
        let Live { run, cursor, .. } = self;
        let mut logs = Vec::new();
        cursor.logs.resize(run.nodes.all.len() + run.test.options.fakes.len(), 0);
        for (node, seen) in cursor.logs.iter_mut().enumerate() {
            logs.extend(unseen(run.nodes.cluster.log(node), seen));
        }
        logs.iter_mut()
            .for_each(|line| line.time_ns = (line.time_ns - run.world.load_began_ns as i64).max(0));
        let swaps = unseen(&run.incidents.swaps, &mut cursor.swaps);
        let passed_checks = unseen(&run.incidents.passed_checks, &mut cursor.checks);
        let resets = unseen(&run.world.observed.resets, &mut cursor.resets);
        let offences = unseen(run.incidents.offences.all(), &mut cursor.offences);
        let breaches = unseen(&run.inside.breaches, &mut cursor.breaches);
        let mut deaths = unseen(&run.incidents.crashes, &mut cursor.crashes);
        deaths.retain(|it| self.run.world.network.node(&it.node).is_none_or(|node| self.has_crashed(node)));
        News { logs, moments, swaps, passed_checks, resets, failures, offences, deaths, breaches, activity }
    }

    fn new_moments(&mut self, are_wanted: bool) -> Vec<Moment> {
        let (world, cursor, mut moments) = (&self.run.world, &mut self.cursor, Vec::new());
        let count = world.journal.happened() - cursor.moments;
        if are_wanted && count > 0 {
            let pages = world.journal.pages_since(cursor.last_message);
            pages.for_each(|page| moments.extend_from_slice(&page.moments));
            moments.drain(..moments.len().saturating_sub(count));
            moments.iter_mut().for_each(|it| it.time_ns = it.time_ns.saturating_sub(world.load_began_ns));
        }
        cursor.moments += count;
        cursor.last_message = world.journal.messages().end.saturating_sub(1);
        moments
    }

    fn new_activity(&mut self) -> (Activity, Vec<Failure>) {
        let (records, cursor) = (&self.run.operations.records, &mut self.cursor);
        let messages = self.run.world.journal.server_messages() - cursor.server_messages;
        let (mut activity, mut failed) = (Activity { messages, ..Activity::default() }, Vec::new());
        for op in (cursor.records..records.len()).filter_map(|index| records.outline(index)) {
            let Process::Client(process) = op.process else { continue };
            if let Some((invoked_ns, invocation)) = cursor.invoked.remove(&process) {
                activity.operations += 1;
                activity.latencies_ns.extend((op.kind == Kind::Ok).then(|| op.time_ns - invoked_ns));
                failed.extend((op.kind != Kind::Ok).then_some((process, invocation, op.index)));
            } else {
                cursor.invoked.insert(process, (op.time_ns, op.index));
            }
        }
        (cursor.records, cursor.server_messages) = (records.len(), cursor.server_messages + messages);
        (activity, failed.into_iter().filter_map(|failed| self.failure(failed)).collect())
    }

    /// Returns `None` for a client's planned crash, which is no failure of a node.
    fn failure(&self, (process, invocation, completion): (u64, usize, usize)) -> Option<Failure> {
        let op = self.run.operations.records.op(completion)?;
        let text = |part: &Value| part.as_str().map_or_else(|| part.to_string(), str::to_owned);
        let error = match &**op.error.as_ref()? {
            Value::List(parts) => {
                Vec::from_iter(parts.iter().filter(|it| !it.is_null()).map(text)).join(": ")
            }
            error => text(error),
        };
        let (journal, mut exchanges) = (self.journal(), self.run.operations.exchanges.iter());
        let request = exchanges
            .rfind(|(it, op)| *op as usize == invocation && glomers_protocol::is_client(journal.src(*it)));
        Some(Failure {
            node: self.run.node_of(self.run.test.options.worker_of(process)),
            operation: request.map_or_else(|| op.f.to_string(), |(message, _)| journal.kind(*message)),
            is_typed: matches!(self.call, Some(Call::Operation { index, .. }) if index == invocation),
            error,
            reply: self.reply_to(invocation),
        })
    }

    /// The last message of an operation, if that is a reply.
    pub(super) fn reply_to(&self, invocation: usize) -> Option<String> {
        let (message, _) =
            self.run.operations.exchanges.iter().rfind(|(_, it)| *it as usize == invocation)?;
        let journal = self.journal();
        glomers_protocol::is_client(journal.dest(*message)).then(|| (*journal.body(*message)).to_owned())
    }

    /// The messages so far.
    pub fn journal(&self) -> &Journal {
        &self.run.world.journal
    }

    /// The labels of the active faults.
    pub fn faults(&self) -> Vec<String> {
        self.faults.iter().map(|fault| fault.label.clone()).collect()
    }

    /// A node's state as JSON, unless the node is down or exposes none.
    pub fn state(&mut self, node: usize) -> Option<String> {
        let state = self.run.nodes.state(node, self.run.world.now_ns);
        self.run.collect_outputs(Cause::Timer);
        state
    }

    /// Whether a node is neither down nor paused.
    pub fn is_running(&self, node: usize) -> bool {
        self.run.nodes.all[node].is_up()
    }

    /// Whether a node is down because of its own crash.
    pub fn has_crashed(&self, node: usize) -> bool {
        self.run.nodes.all[node].life == Life::Dead
    }

    /// Whether a running node has yet to complete or refuse a swap.
    pub fn is_swapping(&self) -> bool {
        self.run.nodes.all.iter().any(|node| node.is_up() && node.swap_order.is_some())
    }

    /// A node's version and health.
    pub fn condition(&self, node: usize) -> Condition {
        self.run.nodes.cluster.condition(node)
    }

    /// Starts a copy of a build beside a running node, and returns the warnings about its state, or why it cannot
    /// save it. `None` if it does not start.
    pub fn try_fresh(&mut self, node: usize, build: usize) -> Option<Result<Vec<String>, String>> {
        self.run.nodes.cluster.try_fresh(node, build)
    }

    /// A service's data as JSON, unless it has none.
    pub fn service_state(&self, service: &str) -> Option<String> {
        self.run.world.services.contents(service)
    }

    /// A clause about the handlers that a node has not ended, or about a reply that it has dropped.
    pub fn why_unanswered(&mut self, node: usize) -> Option<String> {
        let handlers = self.run.nodes.cluster.open_handlers(node, self.run.world.now_ns);
        self.run.collect_outputs(Cause::Timer);
        let dropped = || self.run.nodes.cluster.dropped_reply(node).map(|reply| reply.to_string());
        handlers.map(|names| format!("still open: {names}")).or_else(dropped)
    }
}
