//! A server's profile lists its limits: operations that it lacks, and requests that some of its nodes refuse
//! even without faults. Maelstrom programs and plugins have no profile, because Maelstrom requires everything
//! of every node.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, PoisonError};

use crate::workload::probes::Data;
use crate::workload::{Flags, Options};
use crate::{Run, Test};

/// How long a cluster without faults has to serve a request at every node.
const PATIENCE_NS: u64 = 30_000_000_000;

/// The event limit of the measurement, for a cluster that never stops sending.
const MAX_EVENTS: u64 = 2_000_000;

/// The operations that a server lacks, and the requests that its nodes refuse by design.
#[derive(Debug, Default)]
pub(crate) struct ServerProfile {
    /// The operations that the server answered only with `not-supported`.
    pub lacking: Vec<String>,
    pub refusals: Refusals,
}

/// The nodes that do not serve a kind of request without faults, although another node does. Which nodes
/// these are may change with the leader, so the liveness check then accepts any one node.
#[derive(Clone, Debug, Default)]
pub(crate) struct Refusals {
    pub reads: Vec<String>,
    pub writes: Vec<String>,
}

/// The nodes and the environment variables of a test, which decide how its cluster starts.
type Configuration = (Vec<String>, Vec<(String, String)>);

/// A cache of the measured refusals of each configuration, shared by all tests derived from one test.
#[derive(Clone, Debug, Default)]
pub(crate) struct Baselines {
    known: Arc<Mutex<BTreeMap<Configuration, Refusals>>>,
    /// Whether the run only measures the refusals, instead of applying a load.
    pub is_measuring: bool,
}

fn configuration(test: &Test) -> Configuration {
    (test.options.nodes.clone(), test.variation.environment.clone())
}

impl Refusals {
    /// The refusals that [`measure_refusals`] has found for this test, or none.
    pub fn of(test: &Test) -> Refusals {
        let known = test.liveness.baselines.known.lock().unwrap_or_else(PoisonError::into_inner);
        known.get(&configuration(test)).cloned().unwrap_or_default()
    }
}

/// Measures which nodes of a server refuse requests, if `test` needs to know that and no related test has
/// measured it. `run` runs a test on the server.
pub fn measure_refusals(test: &Test, run: impl FnOnce(&Test) -> Option<Run>) {
    let has_probes =
        test.liveness.scope.is_some() || test.variation.measures_failover || Data::of(test).has_final_reads();
    if !has_probes || test.options.nodes.len() == 1 {
        return;
    }
    // Hold the lock during the measurement, so that concurrent runs wait for it instead of repeating it.
    let mut known = test.liveness.baselines.known.lock().unwrap_or_else(PoisonError::into_inner);
    if known.contains_key(&configuration(test)) {
        return;
    }
    let run = run(&without_faults(test));
    // Do not cache an aborted run: a start may fail for lack of memory, and succeed the next time.
    let run = run.filter(|run| run.aborted.is_none() && !test.given_up.load(Relaxed));
    if let Some(profile) = run.and_then(|mut run| run.observed.server.take()) {
        known.insert(configuration(test), profile.refusals);
    }
}

/// The test that measures the refusals. It must not depend on which of a hunt's runs comes first.
fn without_faults(test: &Test) -> Test {
    let nodes = test.options.nodes.clone();
    let usual = Options {
        concurrency: 2 * nodes.len(),
        nodes,
        fakes: test.options.fakes.clone(),
        latency_ms: 0,
        flags: Flags::default(),
    };
    let options = if test.workload.descriptor().is_some() { usual } else { test.options.clone() };
    let mut plain = Test::plain(test.workload.clone(), options);
    (plain.max_events, plain.given_up) = (MAX_EVENTS, test.given_up.clone());
    (plain.liveness.recovery_time_ns, plain.liveness.baselines.is_measuring) = (PATIENCE_NS, true);
    plain.variation.environment.clone_from(&test.variation.environment);
    plain
}
