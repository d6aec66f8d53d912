//! Chooses a hunt's defaults for the options that the user has not set.
//!
//! A hunt enables the liveness check, swarm testing, search strategies and a standard set of
//! faults. It also uses the operator actions, settings, faults and invariants that the nodes declare.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use anyhow::Result;
use clap::ValueEnum;
use glomers_services as services;
use glomers_simulator::nemesis::Fault;
use glomers_simulator::network::LinkMode;
use glomers_simulator::operator::Declaration;
use glomers_simulator::random::Seed;
use glomers_simulator::strategies::Delay;
use glomers_simulator::{Run, Test};

use crate::Loader;
use crate::trial::Trial;
use crate::trial::declared::{DECLARED, declared_settings};
use crate::trial::spec::{LivenessMode, TestSpec};
use crate::trial::swarm::{DEFAULT_STRATEGIES, Parts};

/// The maximum virtual duration of the trial runs that detect whether nodes use their disk or a service.
const GLANCE: Duration = Duration::from_secs(5);

/// The event limit of the trial runs that detect service calls and a plugin's failover. It keeps them short
/// if nodes send very many messages.
const GLANCE_EVENTS: u64 = 20_000;

/// The faults that a hunt injects unless the user passes `--nemesis`.
const USUAL: [Fault; 6] =
    [Fault::Partition, Fault::OneWay, Fault::Pause, Fault::Loss, Fault::Duplicate, Fault::Slow];

/// The additional default faults for nodes that write to their disk.
const USUAL_WITH_DISK: [Fault; 2] = [Fault::Kill, Fault::SlowDisk];

/// The additional default faults for nodes that use sockets. Nodes that also use their disk get
/// `USUAL_WITH_BOTH` too.
const USUAL_WITH_SOCKETS: [Fault; 1] = [Fault::Reset];
const USUAL_WITH_BOTH: [Fault; 1] = [Fault::KillProcess];

/// The default for the maximum difference between wall clocks. If a node's clock jumps back this far and the
/// node waits for it to catch up, the node still recovers within the default recovery time.
const USUAL_SKEW: Duration = Duration::from_secs(240);

/// The maximum time to wait for recovery when measuring the failover time.
const MAX_FAILOVER: Duration = Duration::from_secs(60);

/// A threshold for the ratio of the failover time after a partition to the failover time after a crash. At or
/// above it, most runs take their length from the shorter time, and only a few from the longer time.
const SLOW_FAILOVER_RATIO: u64 = 4;

/// Adds the defaults that do not depend on the subject.
pub(crate) fn add_flags(spec: &mut TestSpec) {
    spec.liveness.get_or_insert(LivenessMode::All);
    if spec.swarm.is_none() {
        spec.swarm = Some(Parts::ALL);
        spec.strategies.get_or_insert_with(|| DEFAULT_STRATEGIES.parse().expect("the strategies exist"));
    }
    // When the faults end, also end the delays that the hunt chose. A node cannot be expected to recover on a
    // network that is slower than its timeouts. Delays that the user set stay in effect.
    let chooses_delays = spec.strategies.is_some() || spec.swarm.is_some_and(|parts| parts.configurations);
    if chooses_delays && spec.transient_delays.is_empty() {
        let is_free =
            |delay: &&Delay| delay.to_possible_value().is_some_and(|flag| !spec.is_set(flag.get_name()));
        spec.transient_delays = Delay::value_variants().iter().filter(is_free).copied().collect();
    }
}

/// Adds the defaults that can only be chosen by running the subject, and returns the updated trial.
pub(crate) fn choose(spec: &mut TestSpec, mut trial: Trial, loader: &dyn Loader) -> Result<Trial> {
    if trial.subject.capabilities().node_state {
        (spec.start_timers, trial.test.variation.starts_timers) = (true, true);
    }
    let declaration = trial.declaration().unwrap_or_default();
    if !declaration.invariants.is_empty() && spec.invariant.is_empty() && spec.invariants.is_none() {
        spec.invariant.push(DECLARED.to_owned());
    }
    let is_varied = spec.swarm != Some(Parts::NONE) || spec.strategies.is_some();
    if is_varied && !spec.free_settings(&declaration).is_empty() && !spec.vary.contains(&declared_settings())
    {
        spec.vary.push(declared_settings());
    }
    let mut trial = spec.trial_with_declaration(trial.test, trial.subject, Some(declaration.clone()))?;
    if !is_varied {
        return Ok(trial);
    }
    let Declaration { actions, faults, .. } = declaration;
    if spec.actions.is_empty() {
        (spec.actions, trial.test.variation.actions) = (actions.clone(), actions);
    }
    // Service faults apply only to plugins, because only plugins run on NATS. A program uses Maelstrom's
    // services, which never fail.
    let is_plugin = trial.subject.capabilities().settings;
    let has_services = match &spec.nemesis {
        Some(faults) => faults.has(Fault::Service),
        None => is_plugin && !is_cancelled(&trial) && uses_services(&trial),
    };
    let measure = |trial: &Trial, fault| {
        loader.during("measuring the failover time", || measure_failover(trial, fault))
    };
    let is_measurable = is_plugin && trial.subject.capabilities().node_state;
    let measured = ((is_measurable || trial.subject.has_sockets()) && !is_cancelled(&trial))
        .then(|| measure(&trial, has_services.then_some(Fault::Service)));
    let has_sockets = measured.is_some_and(|failover| failover.has_segments);
    let failover = measured.filter(|_| is_measurable || has_sockets).map(|failover| failover.time);
    if let Some(time) = failover.filter(|time| *time > spec.failover_time && !spec.is_set("failover-time")) {
        (spec.failover_time, trial.test.variation.failover_ns) = (time, time.as_nanos() as u64);
        let most = time.as_secs() / SLOW_FAILOVER_RATIO;
        let after_crash = (has_sockets && most > 0).then(|| measure(&trial, Some(Fault::KillProcess)).time);
        if let Some(short) = after_crash.filter(|short| !short.is_zero() && short.as_secs() <= most) {
            keep_most_runs_short(spec, &mut trial, short.as_secs().max(1));
            loader.note(&format!(
                "note: failover takes {time:?} if a node is cut off, but {short:?} if it crashes; look for a call to a peer without a \
                 timeout. Most runs use the shorter time, unless you pass --failover-time"
            ));
        } else if !has_sockets {
            // The time may only be the timeout of a call, and most bugs of a plugin need no failover.
            keep_most_runs_short(spec, &mut trial, 1);
        }
    }
    if spec.nemesis.is_none() {
        let has_disk = !is_cancelled(&trial) && remembers(&trial);
        let groups: [(bool, &[Fault]); 5] = [
            (true, &USUAL),
            (has_disk, &USUAL_WITH_DISK),
            (has_sockets, &USUAL_WITH_SOCKETS),
            (has_disk && has_sockets, &USUAL_WITH_BOTH),
            (has_services, &[Fault::Service]),
        ];
        let usual =
            groups.into_iter().filter(|(applies, _)| *applies).flat_map(|(_, faults)| faults.iter().copied());
        if spec.max_skew.is_none() && !faults.has(Fault::Skew) {
            (spec.max_skew, trial.test.variation.max_skew_ms) =
                (Some(USUAL_SKEW), USUAL_SKEW.as_millis() as u64);
        }
        let is_possible = |fault: Fault| fault != Fault::Duplicate || spec.links == LinkMode::Unordered;
        trial.test.faults = spec.without_unbounded_skew(faults.and(&usual.collect()).only(is_possible));
        spec.nemesis = Some(trial.test.faults.clone());
    }
    Ok(trial)
}

/// Whether the hunt's deadline has cancelled the trial.
fn is_cancelled(trial: &Trial) -> bool {
    trial.test.given_up.load(Relaxed)
}

/// Scales most runs to a failover of `seconds`, and only a few to the measured one.
fn keep_most_runs_short(spec: &mut TestSpec, trial: &mut Trial, seconds: u64) {
    (spec.crash_failover, trial.test.variation.crash_failover_ns) =
        (Some(seconds as u16), Some(seconds * 1_000_000_000));
}

/// What the loss of a node has shown.
#[derive(Clone, Copy)]
struct Failover {
    /// How long the cluster took to recover, rounded up to 100 ms.
    time: Duration,
    /// Whether the nodes sent TCP segments.
    has_segments: bool,
}

/// Takes out one node after another. `kill-process` stops the node. Otherwise it is partitioned from the
/// others, and `service` cuts it off its services too.
fn measure_failover(trial: &Trial, fault: Option<Fault>) -> Failover {
    let mut test = Test::plain(trial.test.workload.clone(), trial.test.options.clone());
    test.faults = fault.into_iter().collect();
    test.given_up = trial.test.given_up.clone();
    if !trial.subject.has_sockets() {
        test.max_events = GLANCE_EVENTS;
    }
    (test.variation.measures_failover, test.liveness.recovery_time_ns) =
        (true, MAX_FAILOVER.as_nanos() as u64);
    let run = trial.subject.run(&test, &mut |_| {}).run;
    Failover {
        time: Duration::from_millis(run.measured.failover_ns.div_ceil(100_000_000) * 100),
        has_segments: run.journal.has_segments(),
    }
}

/// Runs a short test to detect whether the nodes write to their disk.
fn remembers(trial: &Trial) -> bool {
    trial.subject.uses_disk(&short_test(trial))
}

/// Runs a short test to detect whether the nodes call a service.
fn uses_services(trial: &Trial) -> bool {
    let test = Test { max_events: GLANCE_EVENTS, inspection: Default::default(), ..short_test(trial) };
    has_service_calls(&trial.subject.run(&test, &mut |_| {}).run)
}

pub(crate) fn has_service_calls(run: &Run) -> bool {
    run.journal
        .names()
        .iter()
        .any(|name| services::NAMES.contains(&name.as_str()) || run.fakes.contains(name))
}

fn short_test(trial: &Trial) -> Test {
    let time_limit_ns = trial.test.time_limit_ns.min(GLANCE.as_nanos() as u64);
    Test { time_limit_ns, seed: Seed(1), liveness: Default::default(), ..trial.test.clone() }
}
