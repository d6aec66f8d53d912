//! The deterministic simulator: a cluster under a workload, with Maelstrom's network, services, clients and
//! faults (spec §4–§12). The same event loop runs plugins in virtual time, where one seed decides everything,
//! and processes in real time.
//!
//! A client, node or service posts a message. The journal records it, the network decides when it is due, and
//! the scheduler delivers it at that time.

mod clients;
pub mod cluster;
pub mod decisions;
pub mod disks;
pub mod failed_start;
pub mod inspection;
pub mod journal;
pub mod lifecycle;
pub mod livelock;
pub mod liveness;
pub mod log;
pub mod machines;
pub mod nemesis;
pub mod network;
pub mod offence;
pub mod operator;
mod outcome;
pub mod payload;
#[cfg(feature = "wasm")]
pub mod programs;
pub mod random;
pub mod readiness;
pub mod rejection;
pub mod results;
mod run;
pub mod schedule;
mod scheduler;
pub mod server_profile;
#[cfg(feature = "wasm")]
pub mod simulated;
pub mod single_message;
pub mod stdio;
pub mod strategies;
#[cfg(feature = "wasm")]
pub mod versions;
pub mod workload;

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use glomers_checker::checker::availability::Availability;
use glomers_checker::history::{History, Process};
use glomers_protocol::interface::TrapCause;
use serde::{Deserialize, Serialize};

use self::cluster::{Cluster, Death};
use self::decisions::adversary;
use self::disks::Loss;
use self::inspection::assertions::Assertions;
use self::inspection::coverage::Coverage;
use self::inspection::turns::Turn;
use self::inspection::{Breach, Inspection};
use self::journal::{Journal, MessageId};
use self::liveness::{Liveness, Recovery};
use self::log::Log;
use self::nemesis::{FaultEpisode, Faults};
use self::network::Latency;
use self::offence::Offence;
use self::operator::Declaration;
use self::outcome::{Limitation, LocalRefusal, Observations};
use self::random::Seed;
use self::schedule::{Entry, Operation, Scripted};
use self::strategies::{MessageLoops, Strategies, Variation};
use crate::workload::Invocation;

pub use self::outcome::Measurements;
pub use self::readiness::Aborted;
pub use self::run::live;
pub use self::run::notes::of_entries as notes_of_entries;

/// The values of `--strict`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Strict {
    /// Rejects replies that no correct system gives, as every test does.
    Answers,
    /// Like `Answers`, and also rejects output after which Maelstrom would stop reading a node.
    All,
}

/// The configuration of a run: its workload, network, faults and checks (spec §2).
#[derive(Clone, Debug)]
pub struct Test {
    /// The workload, which generates and checks the clients' operations.
    pub workload: workload::Definition,
    /// The workload's options, including the node names and the number of clients.
    pub options: workload::Options,
    /// The network's latency, and its faults that last for the whole run.
    pub network: network::Options,
    /// The kinds of fault that the nemesis injects.
    pub faults: Faults,
    /// Mean time between nemesis operations.
    pub nemesis_interval_ns: u64,
    /// The targeted faults that the adversary injects.
    pub adversary: adversary::Options,
    /// Mean operations per second of all clients together.
    pub rate: f64,
    /// Length of the main phase.
    pub time_limit_ns: u64,
    /// The fraction of operations that must succeed.
    pub availability: Option<Availability>,
    /// How long a node's disk takes to sync.
    pub sync_latency: Latency,
    /// The number of replicas of the `lww-kv` service.
    pub lww_replicas: NonZeroUsize,
    /// Each node starts after a delay drawn uniformly from below this bound. Maelstrom starts nodes
    /// concurrently, so one may be initialised before another exists (spec §4.1, §19.1).
    pub start_spread_ns: u64,
    /// A runnable node waits for a time drawn uniformly from below this bound, as on an overloaded machine.
    pub scheduling_jitter_ns: u64,
    /// Whether the run also fails on output after which Maelstrom would stop reading a node.
    pub strict: Option<Strict>,
    /// Whether node states are recorded, and which invariants they must satisfy.
    pub inspection: Inspection,
    /// Whether the replicas of `lww-kv` merge their states. In Maelstrom they do not (spec §19.9).
    pub lww_merge: bool,
    /// The number of events after which the run is stopped. Without a limit, a plugin that never stops
    /// sending would exhaust the memory.
    pub max_events: u64,
    /// Whether the run stops as soon as a node crashes by itself, so that the crash is reported early.
    pub ends_at_crash: bool,
    /// Setting this flag cancels the run. Its result must then be discarded.
    pub given_up: Arc<AtomicBool>,
    /// The seed of all random decisions.
    pub seed: Seed,
    /// The schedule whose decisions replace random draws, if any.
    pub script: Option<Arc<Scripted>>,
    /// The checks that the cluster must pass once faults have ended.
    pub liveness: Liveness,
    /// The search strategies that the run may use.
    pub strategies: Strategies,
    /// Further options that vary the run's nodes and faults.
    pub variation: Variation,
}

impl Test {
    /// A baseline test to customize: one second at ten operations per second, without faults.
    pub fn plain(workload: workload::Definition, options: workload::Options) -> Test {
        Test {
            workload,
            options,
            network: network::Options::default(),
            faults: Faults::default(),
            adversary: adversary::Options::default(),
            nemesis_interval_ns: 1_000_000_000,
            rate: 10.0,
            time_limit_ns: 1_000_000_000,
            availability: None,
            lww_replicas: NonZeroUsize::MIN,
            start_spread_ns: 0,
            scheduling_jitter_ns: 0,
            strict: None,
            lww_merge: false,
            sync_latency: Latency::default(),
            inspection: Inspection::default(),
            max_events: u64::MAX,
            ends_at_crash: false,
            given_up: Arc::default(),
            seed: Seed(1),
            script: None,
            liveness: Liveness::default(),
            strategies: Strategies::default(),
            variation: Variation::default(),
        }
    }

    /// The message count at which the run is assumed to be in a loop. It grows with the number of operations,
    /// and with the background traffic that each link may carry.
    fn endless_messages(&self) -> f64 {
        let seconds = self.time_limit_ns as f64 / 1e9;
        let (operations, links) = (self.rate * seconds, (self.options.nodes.len() as f64).powi(2));
        2e6 + 500.0 * operations + links * (10.0 * operations + 500.0 * seconds)
    }

    /// Whether the run stops at the first evidence of a message loop. This is off by default for a schedule,
    /// which must keep the verdict that an earlier release gave it.
    pub fn stops_loops(&self) -> bool {
        self.variation.message_loops.map_or(self.script.is_none(), |loops| loops == MessageLoops::Stop)
    }

    /// Whether long chains of messages are slowed down. By default only a search does that, unless it demands
    /// availability.
    pub(crate) fn slows_loops(&self) -> bool {
        let is_default = self.is_search() && self.script.is_none() && self.availability.is_none();
        self.variation.message_loops.map_or(is_default, |loops| loops == MessageLoops::Slow)
    }

    /// Whether the run uses search strategies, as a hunt does. Only such runs may differ from those of
    /// earlier releases.
    pub fn is_search(&self) -> bool {
        self.strategies != Strategies::default()
    }

    /// All kinds of fault that the nemesis or the adversary may inject.
    pub fn all_faults(&self) -> Faults {
        self.faults.and(&self.adversary.faults)
    }
}

/// The record of a finished run.
pub struct Run {
    /// The history of the clients' operations.
    pub history: History,
    /// Every message, with its delivery or loss.
    pub journal: Journal,
    /// The clients' requests and their replies in send order, each with its operation's invocation index.
    pub exchanges: Arc<Vec<(MessageId, u32)>>,
    /// The injected faults, ordered by start time.
    pub faults: Vec<nemesis::Span>,
    /// The effect of each kill on its node's disk, keyed by nanoseconds since the load began and node index.
    pub disks: BTreeMap<(u64, usize), DiskCrash>,
    /// Whether a node wrote something to its disk.
    pub has_written: bool,
    /// The node crashes that no fault injected.
    pub crashes: Vec<Crash>,
    /// The protocol violations of nodes and services.
    pub offences: Vec<Offence>,
    /// The decisions that differ from the defaults, except the load's operations, which are in the history.
    pub decided: Vec<Entry>,
    /// The indices of the schedule entries that had no effect.
    pub idle: Vec<usize>,
    /// The plugin swaps, both completed and refused.
    pub swaps: Vec<Swap>,
    /// The crashes, restarts and outcomes of swaps, in order.
    pub lifecycle: Vec<lifecycle::Change>,
    /// The outcomes of the plugins' assertions.
    pub assertions: Assertions,
    /// Invariants that did not hold.
    pub breaches: Vec<Breach>,
    /// Each node event with its messages and its state change. Empty unless the test records them.
    pub turns: Vec<Turn>,
    /// The behaviours that the run covered. Empty unless the test measures coverage.
    pub coverage: Coverage,
    /// The log of each node, and then that of each fake.
    pub logs: Vec<Log>,
    /// The services that plugins played.
    pub fakes: Vec<String>,
    /// When the load began, on the run's clock; the history counts from here.
    pub load_began_ns: u64,
    /// When the load stopped starting operations and faults, in nanoseconds since it began.
    pub load_ended_ns: u64,
    /// When the run ended, on its own clock.
    pub ended_ns: u64,
    /// The number of events that the simulator processed.
    pub events: u64,
    /// Why the run was aborted, if it was. An aborted run has no verdict.
    pub aborted: Option<Aborted>,
    /// The result of the liveness check, if there was one.
    pub recovery: Option<Recovery>,
    /// The operator actions and settings that the nodes declared.
    pub declaration: Declaration,
    /// The data that searches and reports read.
    pub measured: Measurements,
    pub(crate) observed: Observations,
}

impl Run {
    /// The first crash with this cause.
    pub fn crash_by(&self, cause: TrapCause) -> Option<&Crash> {
        self.crashes.iter().find(|crash| crash.death.cause == Some(cause))
    }

    /// Marks a failed run as aborted if a limitation of the simulator may be the cause. Returns whether it
    /// changed the run.
    pub fn excuse_failure(&mut self) -> bool {
        // If any operation succeeded, the cluster does not depend on the missing localhost service.
        let has_served =
            self.history.completed().any(|(_, end)| end.kind == glomers_checker::history::Kind::Ok);
        let mut refusal = self.observed.local_refusal.take_if(|_| !has_served);
        let is_misconfigured = self.observed.is_misconfigured;
        // A refused connection is only a possible cause, so it must not replace one that the run has
        // established.
        let has_refusal = refusal.is_some();
        if let Some(aborted) = &mut self.aborted
            && (is_misconfigured
                || matches!(
                    aborted.failure,
                    readiness::Failure::Unsupported { .. } | readiness::Failure::Workload { .. }
                ))
        {
            aborted
                .details
                .extend(refusal.take().map(|refusal| format!("{} also {}", refusal.node, refusal.reason)));
        }
        let refusal = refusal.map(|LocalRefusal { node, reason, advice }| Limitation {
            node,
            reason: format!("{reason}. The run then failed, which that may explain. {advice}"),
        });
        let Some(Limitation { node, reason }) = self.observed.limitation.take().or(refusal) else {
            return has_refusal;
        };
        let earlier = self.aborted.as_ref().map(|aborted| (aborted.reason(), &aborted.details));
        let crash = self
            .crashes
            .first()
            .map(|crash| (format!("{}: {}", crash.node, crash.death.reason), &crash.death.details));
        let details =
            earlier.or(crash).map(|(first, rest)| [&[first], &rest[..]].concat()).unwrap_or_default();
        let failure = readiness::Failure::Unsupported { reason };
        self.aborted = Some(Aborted { node, time_ns: self.ended_ns, failure, details });
        true
    }

    /// All decisions of the run as schedule entries: first node starts and permanent link faults, then
    /// operations and faults in time order, then messages, scheduling delays, syncs and crashes.
    pub fn decisions<'r>(
        &'r self,
        options: &'r workload::Options,
        workload: &'r dyn workload::Workload,
    ) -> impl Iterator<Item = Entry> {
        let of = |is_wanted: fn(&Entry) -> bool| {
            self.decided.iter().filter(move |entry| is_wanted(entry)).cloned()
        };
        let first = of(|entry| matches!(entry, Entry::Start { .. } | Entry::Link { .. }));
        let last = of(|entry| {
            use Entry::{Crash, Message, Sync, Turn};
            matches!(entry, Message(_) | Turn { .. } | Sync { .. } | Crash { .. })
        });
        // Every run heals its faults after the load, so those actions are not part of the schedule.
        let load_ended_ns = self.load_ended_ns;
        let mut faults = self.decided.iter().filter_map(move |entry| match entry {
            Entry::Fault(fault) if fault.from_ns < load_ended_ns => {
                let until_ns = fault.until_ns.filter(|until_ns| *until_ns < load_ended_ns);
                Some(FaultEpisode { until_ns, ..fault.clone() })
            }
            _ => None,
        });
        let mut next_fault = faults.next();
        // Final reads that a repetition replaced no longer have `is_final`, but are not part of the load.
        let end = self.observed.repetition.map_or(usize::MAX, |repetition| repetition.first_final);
        let mut operations =
            self.history.requests().filter(move |op| !op.is_final && op.index < end).peekable();
        let middle = std::iter::from_fn(move || {
            if let Some(fault) =
                next_fault.take_if(|fault| operations.peek().is_none_or(|op| fault.from_ns < op.time_ns))
            {
                next_fault = faults.next();
                return Some(Entry::Fault(fault));
            }
            let op = self.history.op(operations.next()?.index)?.into_owned();
            let f = workload.operation(&op.f)?.name.clone();
            let Process::Client(process) = op.process else { return None };
            Some(Entry::Operation(Operation {
                at_ns: op.time_ns,
                worker: options.worker_of(process),
                is_for_any: false,
                invocation: Invocation { f, value: op.value, seek_to_beginning: op.seek_to_beginning },
            }))
        });
        first.chain(middle).chain(last)
    }
}

/// A node crash that no fault injected.
#[derive(Clone, Debug)]
pub struct Crash {
    /// The node's name.
    pub node: String,
    /// The time of the crash, on the run's clock.
    pub time_ns: u64,
    /// The reason for the crash, with its details.
    pub death: Death,
}

/// The effect of a kill on a node's disk.
#[derive(Clone, Debug, Default)]
pub struct DiskCrash {
    /// The time of each unsynced write, on the run's clock.
    pub unsynced_ns: Vec<u64>,
    /// The data that the disk lost.
    pub loss: Loss,
}

/// An attempt to swap a node's plugin for its successor.
#[derive(Clone, Debug)]
pub struct Swap {
    /// The node's name.
    pub node: String,
    /// When the swap completed or was refused, on the run's clock.
    pub time_ns: u64,
    /// A description of the swap, or the reason why it was refused.
    pub outcome: Result<String, String>,
}

/// A progress report from a running test.
#[derive(Clone, Copy, Debug)]
pub struct Progress {
    /// Nanoseconds since the load began.
    pub time_ns: u64,
    /// The number of completed operations.
    pub ops: usize,
    /// The number of active faults.
    pub faults: usize,
}

/// Runs a test on a cluster. If a node does not answer `init` or the workload's set-up in time, the run ends
/// there.
pub fn run(
    test: &Test,
    workload: &mut dyn workload::Workload,
    cluster: &mut dyn Cluster,
    progress: &mut dyn FnMut(Progress),
) -> Run {
    run_while(test, workload, cluster, &mut |now| {
        progress(now);
        true
    })
}

/// Like [`run()`], but abandons the run when `progress` returns false. Its result is then meaningless.
pub fn run_while(
    test: &Test,
    workload: &mut dyn workload::Workload,
    cluster: &mut dyn Cluster,
    progress: &mut dyn FnMut(Progress) -> bool,
) -> Run {
    let mut prober = prober_of(test);
    let prober = prober.as_mut().map(|prober| &mut **prober as &mut dyn workload::Workload);
    run::Loop::new(test, workload, cluster, progress).probing_with(prober).run()
}

/// The workload instance for liveness probes. It is a separate one, so that they are identical in a seeded run and
/// in its replay.
pub fn prober_of(test: &Test) -> Option<Box<dyn workload::Workload>> {
    let may_probe = test.liveness.scope.is_some() || test.workload.descriptor().is_some();
    may_probe.then(|| workload::of_test(test).ok()).flatten()
}
