//! Workloads: the operations that clients perform, their requests and replies, and the check of their history
//! (spec §9). A workload has no clock and no network: the simulator asks it for operations, delivers its
//! requests and returns the replies.
//!
//! [`Workload`] is the counterpart of `wit/workload.wit`, and both built-in workloads and components
//! implement it. A built-in workload also has a [`Descriptor`], which holds what that interface cannot
//! express, such as its liveness probes.

mod awkward;
mod broadcast;
#[cfg(feature = "wasm")]
pub mod component;
mod counter;
mod definition;
mod descriptor;
mod echo;
pub(crate) mod errors;
mod final_reads;
mod g_set;
mod kafka;
mod lin_kv;
pub mod monitor;
pub mod none;
mod operation;
mod options;
pub(crate) mod probes;
pub(crate) mod recent_keys;
mod reply;
#[cfg(test)]
mod simulation;
mod strict;
mod topology;
mod txn;
mod txn_list_append;
mod txn_rw_register;
pub mod typed;
mod unique_ids;
pub(crate) mod unlucky;

use glomers_checker::checker::availability::{self, Availability, AvailabilityResult};
use glomers_checker::checker::stats::{self, StatsResult};
use glomers_checker::checker::verdict::Finding;
use glomers_checker::history::{History, Op, Process, Value};
use glomers_protocol::interface::Trap;
use glomers_protocol::quote;
use monitor::{Watched, Watcher};

pub use awkward::ValueKind;
pub use definition::{Definition, of_test};
pub use descriptor::Descriptor;
pub use errors::Errors;
pub use lin_kv::RegisterLevel;
pub use operation::{Clients, Draws, Final, Invocation, OperationKind, Step};
pub use options::{Flags, KafkaStart, Options};
pub use reply::{Malformed, Schema, Type, said, told_error};
pub use strict::apply_strict_checks;
pub use topology::Topology;
pub use unlucky::{MIN_TRIES, unlucky_operations};

use glomers_checker::checker::Checked;

/// The built-in workloads (spec §2.1).
pub(crate) const BUILT_IN: &[&Descriptor] = &[
    &broadcast::DESCRIPTOR,
    &echo::DESCRIPTOR,
    &counter::GROW_ONLY,
    &g_set::DESCRIPTOR,
    &kafka::DESCRIPTOR,
    &lin_kv::DESCRIPTOR,
    &counter::POSITIVE_NEGATIVE,
    &txn_list_append::DESCRIPTOR,
    &txn_rw_register::DESCRIPTOR,
    &unique_ids::DESCRIPTOR,
];

/// Counts the outcomes of operations. Each kind must succeed at least once, unless the workload marks it
/// `may_always_fail`.
pub fn stats(workload: &dyn Workload, history: &History) -> StatsResult {
    stats_without(workload, history, &[])
}

/// Like [`stats()`], but also exempts the operations in `left_out`, which the server does not support.
pub fn stats_without(workload: &dyn Workload, history: &History, left_out: &[&str]) -> StatsResult {
    let exempt = workload.operations().iter().filter(|kind| kind.may_always_fail).map(|kind| &*kind.name);
    stats::check(history, &exempt.chain(left_out.iter().copied()).collect::<Vec<_>>())
}

/// Whether [`stats`] requires a success of the operation `f`.
pub(crate) fn must_succeed(workload: &dyn Workload, f: &str) -> bool {
    !workload.operation(f).is_some_and(|kind| kind.may_always_fail)
}

/// The share of the operations that succeeded, apart from those in `left_out`.
pub fn availability_without(
    history: &History,
    wanted: Option<Availability>,
    left_out: &[&str],
) -> AvailabilityResult {
    // The checker ignores nemesis records, so relabel the excluded operations. Removing them would shift the
    // indices in findings.
    let process = |op: &Op| if left_out.contains(&&*op.f) { Process::Nemesis } else { op.process };
    let others = || history.ops().iter().map(|op| Op { process: process(op), ..op.clone() }).collect();
    let others = (!left_out.is_empty()).then(|| history.derive(others()).ok()).flatten();
    availability::check(others.as_ref().unwrap_or(history), wanted)
}

#[cfg(test)]
use simulation::named;

/// How long a client waits for a reply, unless the workload says otherwise (spec §18).
pub(crate) const RPC_TIMEOUT_MS: u64 = 5_000;
pub(crate) const RPC_TIMEOUT_NS: u64 = RPC_TIMEOUT_MS * 1_000_000;

/// Generates operations, translates them into requests and checks their history. Workers are numbered below
/// [`Options::concurrency`], and each has at most one operation in flight.
pub trait Workload {
    /// The kinds of operation in this workload.
    fn operations(&self) -> &[OperationKind];

    /// The timeout and error handling of this workload's clients.
    fn clients(&self) -> Clients;

    /// Checks that [`begin`](Workload::begin) can perform an externally supplied operation, such as one from
    /// a schedule.
    fn accept(&self, invocation: &Invocation) -> Result<(), String> {
        let _ = invocation;
        Ok(())
    }

    /// A request that each node must answer before the load begins, a body without `msg_id`.
    fn setup(&self, node: &str) -> Option<String> {
        let _ = node;
        None
    }

    /// Validates a node's reply to the [`setup`](Workload::setup) request.
    fn set_up(&self, node: &str, reply: &Value) -> Result<(), Malformed> {
        let _ = (node, reply);
        Ok(())
    }

    /// The next operation for a free worker; `None` if there is nothing for it. `elapsed_ms` counts from the
    /// beginning of the load.
    fn next(&mut self, worker: usize, elapsed_ms: u64, draws: &mut Draws) -> Option<Invocation>;

    /// Whether final operations follow after a quiet period.
    fn has_final_phase(&self) -> bool {
        false
    }

    /// The next final operation for a worker. `elapsed_ms` counts from the beginning of the final phase.
    fn next_final(&mut self, worker: usize, elapsed_ms: u64) -> Final {
        let _ = (worker, elapsed_ms);
        Final::Done
    }

    /// Starts an operation on a worker, and returns the client's first step.
    fn begin(&mut self, worker: usize, invocation: &Invocation) -> Step;

    /// Handles a reply that is not an error, and returns the client's next step. A reply with missing or
    /// extra fields is malformed (spec §3.3).
    fn reply(&mut self, worker: usize, invocation: &Invocation, body: Value) -> Result<Step, Malformed>;

    /// Handles an error reply. Returning `None` completes the operation according to the error code
    /// (spec §7).
    fn refuse(&mut self, worker: usize, invocation: &Invocation, code: i64, text: &str) -> Option<Step> {
        let _ = (worker, invocation, code, text);
        None
    }

    /// Called after each completion, with any outcome, so that a generator can adapt to the results.
    fn observe(&mut self, worker: usize, completion: &Op) {
        let _ = (worker, completion);
    }

    /// Called when a worker gets a new client, to discard the old client's state.
    fn reconnect(&mut self, worker: usize) {
        let _ = worker;
    }

    /// Checks the history, and returns the workload's verdict.
    fn check(&self, history: &History) -> Checked;

    /// Checks the replies that [`check`](Workload::check) ignores. It is called only after
    /// `check` has found no violation. Returns warnings, of which those marked strict become violations.
    fn check_ignored_replies(&self, history: &History) -> Vec<Finding> {
        let _ = history;
        Vec::new()
    }

    /// The internal events that the workload's monitor observes.
    fn watches(&self) -> Watched {
        Watched::default()
    }

    /// Runs the workload's monitor. `tell` feeds the run's events, in order, to the watcher that it is given.
    fn watch(&self, tell: &mut dyn FnMut(&mut Watcher<'_>)) -> Checked {
        let _ = tell;
        Checked::unknown()
    }

    /// The workload's own failure, if any. A failed workload does nothing further, and its run has no
    /// verdict.
    fn failure(&self) -> Option<Trap> {
        None
    }
}

impl dyn Workload + '_ {
    /// The kind of operation of this name.
    pub fn operation(&self, f: &str) -> Option<&OperationKind> {
        self.operations().iter().find(|kind| kind.name == f)
    }

    /// Validates an externally supplied operation, such as one from a schedule, and builds its invocation.
    pub fn invocation(&self, f: &str, value: Value, seek_to_beginning: bool) -> Result<Invocation, String> {
        let argument = self.operation(f).and_then(|kind| Some((kind, kind.argument?)));
        let Some((kind, argument)) = argument else {
            let begun = self.operations().iter().filter(|kind| kind.argument.is_some());
            let names: Vec<_> = begun.map(|kind| &*kind.name).collect();
            return Err(format!("unknown operation {}; expected one of: {}", quote(f), names.join(", ")));
        };
        if let Some(fault) = argument.fault_of("value", &value) {
            return Err(format!("{f}: {fault}"));
        }
        let invocation = Invocation { f: kind.name.clone(), value, seek_to_beginning };
        self.accept(&invocation).map_err(|fault| format!("{f}: {fault}"))?;
        Ok(invocation)
    }
}

#[cfg(test)]
mod tests {
    use super::simulation::{Answer, Simulation, options};
    use super::*;

    fn requests(name: &str, seed: u64) -> Vec<String> {
        Simulation::with(name, options(), seed).run(300, |_, _| Answer::Error).requests
    }

    #[test]
    fn the_seed_determines_the_requests() {
        for name in Descriptor::names() {
            assert_eq!(requests(name, 7), requests(name, 7), "{name}");
            assert!(name == "unique-ids" || requests(name, 7) != requests(name, 8), "{name}");
        }
    }

    #[test]
    fn every_request_is_an_object_with_its_type_first_and_no_message_id() {
        for request in Descriptor::names().flat_map(|name| requests(name, 0)) {
            let body = Value::from_json(&request).unwrap();
            assert!(request.starts_with(r#"{"type":""#) && body.get("msg_id").is_none(), "{request}");
        }
    }

    #[test]
    fn every_checker_gives_a_result_when_all_requests_fail() {
        for name in Descriptor::names() {
            let checked = Simulation::of(name).run(50, |_, _| Answer::Error).check();
            assert!(checked.result.get().starts_with(r#"{"valid?":"#), "{name}: {}", checked.result.get());
        }
    }

    #[test]
    fn an_unknown_workload_is_refused_with_the_known_ones() {
        let error = named("paxos", &options()).err().unwrap();
        assert!(error.starts_with("unknown workload paxos; expected one of: broadcast, echo,"), "{error}");
    }

    #[test]
    fn options_that_leave_nothing_to_do_are_refused() {
        let error = |options: Options| named("kafka", &options).err().unwrap();
        assert_eq!(error(Options { nodes: Vec::new(), ..options() }), "--nodes must be at least 1");
        assert_eq!(error(Options { concurrency: 0, ..options() }), "--concurrency must be at least 1");
        let mut no_keys = options();
        no_keys.flags.txn.key_count = 0;
        assert_eq!(error(no_keys), "--key-count must be at least 1");
        let mut no_writes = options();
        no_writes.flags.txn.max_writes_per_key = 0;
        assert_eq!(error(no_writes), "--max-writes-per-key must be at least 1");
    }
}
