//! The kinds of code that a test can run. Each kind is one module with a [`Source`], which a front end puts in a request, and the
//! [`Subject`] that it loads. Other code asks a subject for its [`Capabilities`], and never for its kind.

mod admission;
mod capabilities;
mod optimizer;
pub mod plugin;
pub mod process;
pub mod program;
pub mod server;
mod stack_traces;

use std::fmt::Debug;
use std::panic::RefUnwindSafe;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use std::time::Instant;

use anyhow::{Result, bail};
use glomers_runtime::sandbox::shortage::Watch;

pub use self::capabilities::{Capabilities, Transport};
pub use self::optimizer::Optimizer;
use self::optimizer::TimeLimit;
use glomers_checker::checker::Valid;
use glomers_simulator::cluster::Cluster;
use glomers_simulator::inspection::budget::Allowance;
use glomers_simulator::readiness::{Aborted, Failure};
use glomers_simulator::results::Results;
use glomers_simulator::server_profile::measure_refusals;
use glomers_simulator::workload::Workload;
use glomers_simulator::{Progress, Run, Test, failed_start, single_message};
use glomers_toolchains::coverage::Probes;

use crate::trial::scenario::PluginName;
use crate::trial::spec::TestSpec;
use crate::trial::{Keeping, Outcome};
use crate::{Loader, Request};

/// The code that nodes run, before it is loaded.
pub trait Source: Debug + Send + Sync + RefUnwindSafe {
    /// What the subject will be able to do. A request is validated against this before anything is built.
    fn capabilities(&self) -> Capabilities;

    /// The flag that selects this kind of source, and the name or path that was given.
    fn flag(&self) -> (&'static str, &Path);

    /// The options that the source brings along. The request's own override them, and a replay has those of its schedule instead.
    fn defaults(&self) -> Option<&TestSpec> {
        None
    }

    /// Adds the options that a schedule must record. A replay gets the values that are implied where its schedule names none.
    fn complete(&self, _spec: &mut TestSpec, _is_replay: bool) {}

    /// Builds or loads the code for `test`, which `spec` describes. Other versions of the code go into the test.
    fn load(
        &self,
        request: &Request,
        spec: &TestSpec,
        test: &mut Test,
        loader: &dyn Loader,
    ) -> Result<Arc<dyn Subject>>;
}

/// The code that nodes run, ready to start.
pub trait Subject: Send + Sync + 'static {
    /// What it can do in a run.
    fn capabilities(&self) -> Capabilities;

    /// The nodes of a test, none of them started.
    fn cluster<'a>(&'a self, test: &'a Test) -> Box<dyn Cluster + 'a>;

    /// How the runs of `spec` are stored, with what a replay needs to find this subject again.
    fn keeping(&self, request: &Request, spec: &TestSpec) -> Keeping;

    /// The name and hash of the code, if it runs in the simulator.
    fn name(&self) -> Option<&PluginName> {
        None
    }

    /// A hash of all the code that nodes run, if that and the options of a test determine each run.
    fn fingerprint(&self) -> Option<String> {
        None
    }

    /// A sentence with the command that runs the same test on native processes, if there is one.
    fn native_advice(&self) -> Option<&str> {
        None
    }

    /// The error for a test that reads node state, if the nodes expose none.
    fn why_no_state(&self) -> String {
        "--inspect, invariants and workloads that watch node state need a plugin, or a program that sends its \
         state to `operator` in a `declare` message after `init`"
            .to_owned()
    }

    /// The other versions of the code that nodes may run in `test`, each as a subject of its own.
    fn other_versions(&self, _test: &Test) -> Vec<Arc<dyn Subject>> {
        Vec::new()
    }

    /// Whether its nodes expose their state.
    fn can_inspect(&self) -> bool {
        false
    }

    /// How much node state a failing run records by default.
    fn state_allowance(&self) -> Allowance {
        Allowance::COMPILED
    }

    /// Whether the nodes' code can open sockets.
    fn has_sockets(&self) -> bool {
        false
    }

    /// Whether the nodes are servers, whose requests come from client programs.
    fn has_clients(&self) -> bool {
        false
    }

    /// The factor by which a search or a shrink gets more time than usual, because its runs are expensive.
    fn time_factor(&self) -> u32 {
        1
    }

    /// The number of operations from which a run takes long enough to delay a hunt. A run of rounds has about 50. Smaller runs under
    /// steady load are not postponed, so that a short hunt still has some.
    fn expensive_operations(&self) -> Option<u64> {
        None
    }

    /// What optimizes its code, if that starts on the baseline tier.
    fn optimizer(&self) -> Option<&Optimizer> {
        None
    }

    /// Whether nodes store data that is meant to survive a crash, as a run of `test` shows.
    fn uses_disk(&self, _test: &Test) -> bool {
        false
    }

    /// The same code, built with probes that measure its coverage in runs of `test`.
    fn instrumented(&self, _test: &Test, _loader: &dyn Loader) -> Result<(Arc<dyn Subject>, Probes)> {
        bail!("it needs virtual time: --program, or --plugin without --real-time")
    }
}

impl dyn Subject {
    /// While the result lives, prevents optimizations that the runs of the `remaining` time cannot repay.
    pub(crate) fn limit_optimization(&self, remaining: Duration) -> Option<TimeLimit<'_>> {
        self.optimizer().map(|optimizer| optimizer.limit(remaining))
    }

    /// Whether the same decisions always give the same run.
    pub fn is_deterministic(&self) -> bool {
        self.capabilities().virtual_time
    }

    /// Runs a test, whose options suit its workload, and checks it.
    pub fn run(&self, test: &Test, progress: &mut dyn FnMut(Progress)) -> Outcome {
        let began = Instant::now();
        let mut simulate = || {
            let shortage = Watch::start();
            if self.has_clients() {
                measure_refusals(test, |plain| Some(self.simulate(plain, &mut |_| {}).ok()?.1));
            }
            let aimed = single_message::aim(test, |census| Some(self.simulate(census, &mut |_| {}).ok()?.1));
            let (workload, mut run) = self.simulate(aimed.as_ref().unwrap_or(test), progress)?;
            // The run has continued without an instance of the workload, such as that of the liveness probes.
            if let Some(reason) = shortage.refusal().filter(|_| run.aborted.is_none()) {
                let failure = Failure::Workload { reason };
                run.aborted = Some(Aborted { node: String::new(), time_ns: 0, failure, details: Vec::new() });
            }
            self.retry_failed_start(test, &mut run);
            Ok::<_, String>((workload, run))
        };
        let ended = match self.is_deterministic() {
            true => admission::admit(test.options.nodes.len(), simulate),
            false => simulate(),
        };
        let (workload, mut run) = ended.expect("the trial has started this workload with these options");
        let results = check(test, &*workload, &mut run);
        Outcome { run, results, wall: began.elapsed() }
    }

    /// Notes in a run whose nodes did not start whether they start with another seed.
    pub(crate) fn retry_failed_start(&self, test: &Test, run: &mut Run) {
        if self.is_deterministic() {
            failed_start::try_other_seeds(test, run, |other| {
                failed_start::starts(other, &mut *self.cluster(other))
            });
        }
    }

    /// Runs a test without checking it, unless its workload cannot begin.
    fn simulate(
        &self,
        test: &Test,
        progress: &mut dyn FnMut(Progress),
    ) -> Result<(Box<dyn Workload>, Run), String> {
        let mut attempt = |continues: &mut dyn FnMut(Progress) -> bool| {
            let mut workload = glomers_simulator::workload::of_test(test)?;
            let run =
                glomers_simulator::run_while(test, &mut *workload, &mut *self.cluster(test), &mut |now| {
                    progress(now);
                    continues(now)
                });
            Ok((workload, run))
        };
        match self.optimizer() {
            Some(optimizer) => optimizer.run(test, attempt),
            None => attempt(&mut |_| true),
        }
    }
}

/// Checks a run. If a limitation of the simulator may explain its failure, it has no verdict.
pub(crate) fn check(test: &Test, workload: &dyn Workload, run: &mut Run) -> Results {
    let results = Results::of(test, workload, run);
    let is_excused = (results.valid == Valid::False || run.aborted.is_some()) && run.excuse_failure();
    if is_excused { Results::of(test, workload, run) } else { results }
}
