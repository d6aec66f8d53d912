//! The kinds of code that a test can run, called subjects.
//!
//! Each kind has a module with two types: a [`Source`], which a front end puts in a request, and the
//! [`Subject`] that the source loads. Other code tests a subject's [`Capabilities`], never its concrete type.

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
    /// The capabilities that the loaded subject will have. A request is validated against them before
    /// anything is built.
    fn capabilities(&self) -> Capabilities;

    /// The flag that selects this kind of source, and the name or path that was given.
    fn flag(&self) -> (&'static str, &Path);

    /// The default options that the source defines. The request's options override them. A replay ignores
    /// them, and uses its schedule's options.
    fn defaults(&self) -> Option<&TestSpec> {
        None
    }

    /// Builds or loads the code for `test`, which was built from `spec`. If the spec names other versions of
    /// the code, they are loaded and stored in `test`.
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
    /// The features that this subject supports.
    fn capabilities(&self) -> Capabilities;

    /// Creates the cluster for `test`. Its nodes are not started yet.
    fn cluster<'a>(&'a self, test: &'a Test) -> Box<dyn Cluster + 'a>;

    /// Returns the settings for storing runs of `spec`. They include the names that a replay needs to find
    /// this subject again.
    fn keeping(&self, request: &Request, spec: &TestSpec) -> Keeping;

    /// The name and hash of the code, if it runs in the simulator.
    fn name(&self) -> Option<&PluginName> {
        None
    }

    /// A hash of all the code that the nodes run. `None` unless this code and the test's options fully
    /// determine each run.
    fn fingerprint(&self) -> Option<String> {
        None
    }

    /// A sentence for the user with the command that runs the same test on native processes. `None` if the
    /// subject cannot run natively.
    fn native_advice(&self) -> Option<&str> {
        None
    }

    /// The error message for a test that needs node state when the nodes do not expose any.
    fn why_no_state(&self) -> String {
        "--inspect, invariants and workloads that watch node state need a plugin, or a program that sends its \
         state to `operator` in a `declare` message after `init`"
            .to_owned()
    }

    /// The other versions of the code that nodes may run in `test`, each as a separate subject.
    fn other_versions(&self, _test: &Test) -> Vec<Arc<dyn Subject>> {
        Vec::new()
    }

    /// Whether the subject's nodes expose their state.
    fn can_inspect(&self) -> bool {
        false
    }

    /// The default limit on the amount of node state that is recorded for a failing run.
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

    /// The factor by which the default time limits for hunting and shrinking are multiplied. It is above 1
    /// for a subject whose runs are slow.
    fn time_factor(&self) -> u32 {
        1
    }

    /// A hunt postpones runs that have this many operations or more, because they are slow. `None` if no run
    /// is postponed.
    ///
    /// For comparison, a run with the `rounds` strategy has about 50 operations. Steady-load runs below the
    /// threshold are not postponed, so that even a short hunt includes some of them.
    fn expensive_operations(&self) -> Option<u64> {
        None
    }

    /// The optimizer that recompiles the subject's code, if that code starts on the baseline compiler tier.
    fn optimizer(&self) -> Option<&Optimizer> {
        None
    }

    /// Runs `test` to detect whether the nodes store data that is meant to survive a crash.
    fn uses_disk(&self, _test: &Test) -> bool {
        false
    }

    /// Builds the same code with coverage probes, for runs of `test`. Returns the new subject and its probes.
    fn instrumented(&self, _test: &Test, _loader: &dyn Loader) -> Result<(Arc<dyn Subject>, Probes)> {
        bail!("it needs virtual time: --program, or --plugin without --real-time")
    }
}

impl dyn Subject {
    /// Tells the optimizer that only `remaining` time is left, so that it skips optimizations that would cost
    /// more time than they save. The limit applies until the returned guard is dropped.
    pub(crate) fn limit_optimization(&self, remaining: Duration) -> Option<TimeLimit<'_>> {
        self.optimizer().map(|optimizer| optimizer.limit(remaining))
    }

    /// Whether the same seed or schedule always produces the same run.
    pub fn is_deterministic(&self) -> bool {
        self.capabilities().virtual_time
    }

    /// Runs `test` and checks the run. The workload must support the options of `test`.
    pub fn run(&self, test: &Test, progress: &mut dyn FnMut(Progress)) -> Outcome {
        let began = Instant::now();
        let mut simulate = || {
            let shortage = Watch::start();
            if self.has_clients() {
                measure_refusals(test, |plain| Some(self.simulate(plain, &mut |_| {}).ok()?.1));
            }
            let aimed = single_message::aim(test, |census| Some(self.simulate(census, &mut |_| {}).ok()?.1));
            let (workload, mut run) = self.simulate(aimed.as_ref().unwrap_or(test), progress)?;
            // If memory ran out, the run may have continued without one of its workload instances, such as
            // the instance for liveness probes. Mark the run as aborted.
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

    /// If the nodes of `run` failed to start, tries other seeds, and records in `run` whether the nodes start
    /// with one of them.
    pub(crate) fn retry_failed_start(&self, test: &Test, run: &mut Run) {
        if self.is_deterministic() {
            failed_start::try_other_seeds(test, run, |other| {
                failed_start::starts(other, &mut *self.cluster(other))
            });
        }
    }

    /// Runs a test without checking the run. Fails if the workload cannot start.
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

/// Checks a run. If the run failed and a limitation of the simulator may be the cause, the run gets no
/// verdict.
pub(crate) fn check(test: &Test, workload: &dyn Workload, run: &mut Run) -> Results {
    let results = Results::of(test, workload, run);
    let is_excused = (results.valid == Valid::False || run.aborted.is_some()) && run.excuse_failure();
    if is_excused { Results::of(test, workload, run) } else { results }
}
