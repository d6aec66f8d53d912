//! Rejects a request that needs a capability which its subject lacks.

use anyhow::{Result, bail, ensure};
use glomers_runtime::guest::Level;
use glomers_simulator::nemesis::{Fault, Faults, Requirement, describe};
use glomers_simulator::{Test, workload};

use super::{Goal, Loader, Request, load_limit};
use crate::subject::{Capabilities, Transport};
use crate::trial::spec::{TestOptions, TestSpec};

/// Validates the parts of a request that can be checked before its subject is loaded.
pub(super) fn check(request: &Request, goal: Goal<'_>, loader: &dyn Loader) -> Result<()> {
    let (spec, capabilities) = (&request.spec, request.source.capabilities());
    let faults = spec.nemesis.clone().unwrap_or_default();
    ensure!(
        capabilities.virtual_time || !matches!(goal, Goal::Hunt),
        "a hunt needs virtual time, because real time allows too few runs; pass --plugin, or --program with the source of a program"
    );
    if let Goal::Replay(scenario) = goal {
        // A replay skips the option checks below, because a scenario lists its own operations and faults, and
        // may have been recorded on another kind of subject.
        scenario.check_expectation()?;
    } else {
        load_limit::check(request, loader)?;
        ensure!(
            capabilities.environment || spec.env.is_empty(),
            "--env needs --program; a plugin takes --set, and a --bin program inherits the environment"
        );
        request.check_plugin_options()?;
        for fault in requiring(&[Requirement::Programs]) {
            ensure!(capabilities.environment || !faults.has(fault), "--nemesis {fault} needs --program");
        }
        for fault in requiring(&[Requirement::Servers]) {
            let has_servers = capabilities.transport != Transport::Simulated;
            ensure!(has_servers || !faults.has(fault), "--nemesis {fault} needs --on nats");
        }
    }
    if !capabilities.virtual_time {
        check_real_time(spec, &faults)?;
    }
    ensure!(
        capabilities.swaps || faults.successor().is_none(),
        "--nemesis swap needs a plugin: a program cannot hand over its state"
    );
    ensure!(
        !capabilities.settings || request.arguments.is_empty(),
        "only a program takes arguments; a plugin takes --set"
    );
    check_transport(spec, &faults, capabilities.transport)
}

/// Rejects a test that reads node state if the subject does not run in virtual time.
pub(super) fn check_inspection(test: &Test, capabilities: Capabilities) -> Result<()> {
    let workload = &test.workload;
    ensure!(
        capabilities.virtual_time || !workload.watches().states,
        "{workload} watches node state, which needs a plugin in virtual time"
    );
    ensure!(
        capabilities.virtual_time || !test.inspection.looks(),
        "--inspect needs a plugin: a native program does not expose its state"
    );
    Ok(())
}

impl Request {
    /// Rejects plugin-only options if the subject is not a plugin.
    ///
    /// The options stored in a scenario are not checked, so that a program can replay a plugin's schedule.
    /// For a replay, the front end calls this method on only the options that the user passed.
    pub fn check_plugin_options(&self) -> Result<()> {
        let Capabilities { settings, virtual_time, .. } = self.source.capabilities();
        if settings {
            return Ok(());
        }
        let mut options = self.spec.changed_by(|spec, default| {
            spec.settings.clear();
            spec.swap_fresh = false;
            spec.cluster_wait = default.cluster_wait;
            spec.request_timeout = default.request_timeout;
            if virtual_time {
                spec.max_value = default.max_value;
                return;
            }
            spec.vary.clear();
            // The memory limit and the event timeout also apply to workload components. Reject them only if
            // the workload is built in.
            if workload::Descriptor::named(&spec.workload).is_some() {
                spec.max_memory = default.max_memory;
                spec.event_timeout = default.event_timeout;
            }
            reset_disk(spec, default);
        });
        options.extend((self.log_level != Level::Info).then(|| "log-level".to_owned()));
        match options.first() {
            Some(name) if virtual_time => {
                bail!("--{name} is for plugins; a program takes --env KEY=VALUE, and arguments after `--`")
            }
            Some(name) => bail!("--{name} is for plugins; pass arguments to a --bin program after `--`"),
            None => Ok(()),
        }
    }
}

/// Resets the options of the simulated disk.
pub fn reset_disk(spec: &mut TestOptions, default: TestOptions) {
    spec.sync_latency = default.sync_latency;
    spec.max_disk = default.max_disk;
    spec.max_value = default.max_value;
}

/// Rejects the options and faults that need virtual time.
fn check_real_time(spec: &TestSpec, faults: &Faults) -> Result<()> {
    let options = spec.changed_by(|spec, _| {
        (spec.scheduling_jitter, spec.swarm, spec.invariant, spec.invariants) = Default::default();
        (spec.strategies, spec.vary, spec.slow_timers, spec.final_invariant) = Default::default();
        spec.max_skew = None;
    });
    if let Some(name) = options.first() {
        bail!("--{name} cannot be used with --bin, --real-time or --on: it needs virtual time");
    }
    for fault in requiring(&[Requirement::VirtualTime]) {
        ensure!(
            !faults.has(fault),
            "--nemesis {fault} needs virtual time: --program, or --plugin without --real-time"
        );
    }
    Ok(())
}

/// Rejects the faults and network options that the given transport does not support.
fn check_transport(spec: &TestSpec, faults: &Faults, transport: Transport) -> Result<()> {
    if transport == Transport::Simulated {
        return Ok(());
    }
    for fault in requiring(&[Requirement::SimulatedNetwork]) {
        ensure!(!faults.has(fault), "--nemesis {fault} needs the simulated network; remove --on nats");
    }
    for fault in requiring(&[Requirement::Links, Requirement::Servers]) {
        ensure!(
            transport == Transport::OwnServers || !faults.has(fault),
            "--nemesis {fault} needs NATS servers that the test starts itself; remove --nats"
        );
    }
    ensure!(
        faults.successor().is_none(),
        "--nemesis swap needs the simulated network; replace --on nats with --real-time"
    );
    ensure!(
        spec.actions.is_empty() && spec.links == Default::default(),
        "--actions and --links need the simulator's network; remove --on nats"
    );
    let always = [spec.loss, spec.duplicate, spec.slow_links, spec.one_way_cuts];
    ensure!(
        spec.latency == 0 && always.iter().all(|probability| probability.get() == 0.0),
        "--latency, --loss and the other network flags need the simulated network; remove --on nats"
    );
    Ok(())
}

/// Returns the faults that have any of the given requirements.
fn requiring(requirements: &[Requirement]) -> impl Iterator<Item = Fault> {
    Fault::all().filter(|fault| requirements.contains(&describe(*fault).requires))
}
