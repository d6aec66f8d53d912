//! The deterministic simulator: a cluster under a workload, with Maelstrom's network, services, clients and faults (spec §4–§12).
//! The same event loop runs plugins in virtual time, where one seed decides everything, and processes in real time.
//!
//! A client, node or service posts a message. The journal records it, the network decides when it is due, and the scheduler
//! delivers it at that time.

mod clients;
pub mod cluster;
pub mod compat;
pub mod decisions;
pub mod disks;
pub mod inspection;
pub mod journal;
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
pub mod run_model;
pub mod schedule;
mod scheduler;
pub mod server_profile;
#[cfg(feature = "wasm")]
pub mod simulated;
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
use self::nemesis::{Episode, Faults};
use self::network::Latency;
use self::offence::Offence;
use self::operator::Declaration;
use self::outcome::{Limitation, LocalRefusal};
use self::random::Seed;
use self::schedule::{Entry, Operation, Scripted};
use self::strategies::{MessageLoops, Strategies, Variation};
use crate::workload::Invocation;

pub use self::readiness::Aborted;

/// What makes a run invalid that Maelstrom's checkers let pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Strict {
    /// Answers that no correct system gives.
    Answers,
    /// Those, and what Maelstrom would stop listening to a node for.
    All,
}

/// What is to be tested, and how (spec §2).
#[derive(Clone, Debug)]
pub struct Test {
    /// What clients do.
    pub workload: workload::Definition,
    /// What the workload wants to know; the nodes and the number of clients among it.
    pub options: workload::Options,
    /// What is wrong with the network all the time.
    pub network: network::Options,
    /// What goes wrong now and then.
    pub faults: Faults,
    /// Mean time between nemesis operations.
    pub nemesis_interval_ns: u64,
    /// What goes wrong by intent.
    pub adversary: adversary::Options,
    /// Mean operations per second of all clients together.
    pub rate: f64,
    /// Length of the main phase.
    pub time_limit_ns: u64,
    /// What fraction of operations must succeed.
    pub availability: Option<Availability>,
    /// How long a node's disk takes to sync.
    pub sync_latency: Latency,
    /// Replicas behind `lww-kv`.
    pub lww_replicas: NonZeroUsize,
    /// Nodes are started one by one, each at a time drawn uniformly from this long. Maelstrom starts them side by side, so
    /// that one may be initialised before another is there (spec §4.1, §19.1).
    pub start_spread_ns: u64,
    /// A node that has something to do gets its turn after a time drawn uniformly from below this, as on a machine with
    /// more to do than processors to do it.
    pub scheduling_jitter_ns: u64,
    /// What is invalid besides what Maelstrom calls so.
    pub strict: Option<Strict>,
    /// What is looked at inside nodes.
    pub inspection: Inspection,
    /// Whether they learn from each other. In Maelstrom they do not (spec §19.9).
    pub lww_merge: bool,
    /// After so many events the run is ended, wherever it is. A plugin that talks without end would fill the memory.
    pub max_events: u64,
    /// Whether it is ended when a node dies by itself: for those who want to hear of that soon.
    pub ends_at_crash: bool,
    /// Set as soon as nobody waits for the run any more. Then it is ended, and worth nothing.
    pub given_up: Arc<AtomicBool>,
    /// What everything is drawn from.
    pub seed: Seed,
    /// What is decided by a schedule and not drawn, if anything is.
    pub script: Option<Arc<Scripted>>,
    /// What the cluster must do once faults have ended.
    pub liveness: Liveness,
    /// The search strategies that the run may use.
    pub strategies: Strategies,
    /// How the run's nodes and faults differ from the usual ones.
    pub variation: Variation,
}

impl Test {
    /// A second with ten operations in which nothing goes wrong: what other tests differ from.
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

    /// Messages after which nobody believes that nodes will ever fall silent. Their number grows with what is asked of them, and with
    /// what each may tell each other by itself.
    fn endless_messages(&self) -> f64 {
        let seconds = self.time_limit_ns as f64 / 1e9;
        let (operations, links) = (self.rate * seconds, (self.options.nodes.len() as f64).powi(2));
        2e6 + 500.0 * operations + links * (10.0 * operations + 500.0 * seconds)
    }

    /// Whether the run stops at the first evidence of a message loop. A schedule must ask for that, because an earlier release may
    /// have run it to a verdict.
    #[doc(hidden)]
    pub fn stops_loops(&self) -> bool {
        self.variation.message_loops.map_or(self.script.is_none(), |loops| loops == MessageLoops::Stop)
    }

    /// Whether long chains of messages are slowed down. By default only a search does that, unless it demands availability.
    pub(crate) fn slows_loops(&self) -> bool {
        let is_default = self.is_search() && self.script.is_none() && self.availability.is_none();
        self.variation.message_loops.map_or(is_default, |loops| loops == MessageLoops::Slow)
    }

    /// Whether the run uses search strategies, as a hunt does. Only such runs may differ from those of earlier releases.
    #[doc(hidden)]
    pub fn is_search(&self) -> bool {
        self.strategies != Strategies::default()
    }

    /// Whether the run has the further swaps of swap model 3.
    pub(crate) fn varies_swaps(&self) -> bool {
        self.variation.varies_swaps && self.faults.successor().is_some()
    }

    /// Whether the verdict depends on the replies that Maelstrom's checkers ignore.
    pub(crate) fn checks_ignored_replies(&self) -> bool {
        self.strict.is_some() && self.variation.model.uses_all_evidence()
    }

    /// Every kind of fault that there may be.
    pub fn all_faults(&self) -> Faults {
        self.faults.and(&self.adversary.faults)
    }
}

/// What happened in a run.
pub struct Run {
    /// What the clients saw.
    pub history: History,
    /// Every message.
    pub journal: Journal,
    /// Which messages belong to which operations, in the order in which they were sent: requests of its client and the
    /// answers to them. An operation goes by the index of its invocation.
    pub exchanges: Arc<Vec<(MessageId, u32)>>,
    /// What the nemesis did, in the order in which it began.
    pub faults: Vec<nemesis::Span>,
    /// Disks whose nodes were killed, by that moment, in nanoseconds since the load began, and by the node.
    pub disks: BTreeMap<(u64, usize), DiskCrash>,
    /// Whether a node wrote something to its disk.
    pub has_written: bool,
    /// Nodes that died by themselves.
    pub crashes: Vec<Crash>,
    /// What nodes and services did that they should not.
    pub offences: Vec<Offence>,
    /// What was decided and is not plain, but for the load's operations, which are in the history.
    pub decided: Vec<Entry>,
    /// The entries of the schedule that decided nothing, by their places.
    pub idle: Vec<usize>,
    /// Swaps of plugins, done and refused.
    pub swaps: Vec<Swap>,
    /// What plugins asserted.
    pub assertions: Assertions,
    /// Invariants that did not hold.
    pub breaches: Vec<Breach>,
    /// What nodes did and held, event by event; none if nobody wanted to know.
    pub turns: Vec<Turn>,
    /// What the run has been through; nothing if nobody wanted to know.
    pub coverage: Coverage,
    /// What each node logged.
    pub logs: Vec<Log>,
    /// When the load began, on the run's clock; the history counts from here.
    pub load_began_ns: u64,
    /// When nothing new began any more, in nanoseconds since the load began.
    pub load_ended_ns: u64,
    /// When the run ended, on its own clock.
    pub ended_ns: u64,
    /// How many events the run took.
    pub events: u64,
    /// Why the run could not begin, if it could not: then there is no load, and nothing to be judged.
    pub aborted: Option<Aborted>,
    /// What the liveness check observed, if there was one.
    pub recovery: Option<Recovery>,
    /// The operator actions and settings that the nodes declared.
    pub declaration: Declaration,
}

impl Run {
    /// The first crash with this cause.
    pub fn crash_by(&self, cause: TrapCause) -> Option<&Crash> {
        self.crashes.get(self.observed().crash_causes.iter().position(|other| *other == Some(cause))?)
    }

    /// Takes away the verdict of a run that has failed, if a limitation of the simulator may be the cause.
    /// Returns whether it changed the run.
    #[doc(hidden)]
    pub fn excuse_failure(&mut self) -> bool {
        // A cluster that has served does not depend on an absent local service.
        let has_served =
            self.history.completed().any(|(_, end)| end.kind == glomers_checker::history::Kind::Ok);
        let mut refusal = self.observed_mut().local_refusal.take_if(|_| !has_served);
        let is_misconfigured = self.observed().is_misconfigured;
        // A refused connection is only a guess. It must not replace a cause that the run has established.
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
        let Some(Limitation { node, reason }) = self.observed_mut().limitation.take().or(refusal) else {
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

    /// Everything that was decided in the run: first what holds from the beginning, then operations and faults in order of
    /// time, then what became of messages and turns.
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
        // What makes everything work again after the load belongs to every run, and is not decided.
        let load_ended_ns = self.load_ended_ns;
        let mut faults = self.decided.iter().filter_map(move |entry| match entry {
            Entry::Fault(fault) if fault.from_ns < load_ended_ns => {
                let until_ns = fault.until_ns.filter(|until_ns| *until_ns < load_ended_ns);
                Some(Episode { until_ns, ..fault.clone() })
            }
            _ => None,
        });
        let mut next_fault = faults.next();
        // Final reads that were repeated have lost their mark, but do not belong to the load.
        let end = self.observed().repetition.map_or(usize::MAX, |repetition| repetition.first_final);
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

/// A node that died by itself.
#[derive(Clone, Debug)]
pub struct Crash {
    /// Its name.
    pub node: String,
    /// When, on the run's clock.
    pub time_ns: u64,
    /// How.
    pub death: Death,
}

/// What became of a disk when its node was killed.
#[derive(Clone, Debug, Default)]
pub struct DiskCrash {
    /// When each write was made that had not been synced, on the run's clock.
    pub unsynced_ns: Vec<u64>,
    /// What is gone.
    pub loss: Loss,
}

/// A node's plugin that was to be swapped for its successor.
#[derive(Clone, Debug)]
pub struct Swap {
    /// The node's name.
    pub node: String,
    /// When it was done or refused, on the run's clock.
    pub time_ns: u64,
    /// A description of the swap, or the reason why it was refused.
    pub outcome: Result<String, String>,
}

/// How far a run has come.
#[derive(Clone, Copy, Debug)]
pub struct Progress {
    /// Nanoseconds since the load began.
    pub time_ns: u64,
    /// Operations completed.
    pub ops: usize,
    /// Faults that last.
    pub faults: usize,
}

/// Runs a test on a cluster. If a node does not answer `init` or the workload's set-up in time, the run ends there.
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
    // Probes have a workload of their own, so that they are the same in a drawn run and in its replay.
    let mut prober = test.liveness.scope.and_then(|_| workload::of_test(test).ok());
    let prober = prober.as_mut().map(|prober| &mut **prober as &mut dyn workload::Workload);
    run::Loop::new(test, workload, cluster, progress).probing_with(prober).run()
}
