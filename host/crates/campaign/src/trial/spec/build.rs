//! Builds a runnable test from a spec: reads the files it names and converts its units.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use bytesize::ByteSize;
use glomers_runtime::guest::{Level, Limits};
use glomers_runtime::node::disk::DiskLimits;
use glomers_runtime::node::{Otherwise, Timeouts};
use glomers_services as services;
use glomers_simulator::inspection::Inspection;
use glomers_simulator::liveness::{Liveness, Scope};
use glomers_simulator::nemesis::{Fault, Faults};
use glomers_simulator::network::{self, Latency, LinkMode};
use glomers_simulator::operator::{self, Declaration, NO_ACTIONS};
use glomers_simulator::random::Seed;
use glomers_simulator::simulated::Setup;
use glomers_simulator::strategies::{Branch, Strategies, Variation};
use glomers_simulator::{Test, workload};

use super::invariants::invariant;
use super::{Concurrency, LivenessMode, TestSpec};
use crate::subject::{Capabilities, Subject};
use crate::trial::Trial;
use crate::trial::declared::declared_settings;
use crate::trial::swarm::{Parts, Swarm};

const NS_PER_MS: u64 = 1_000_000;

impl TestSpec {
    /// Creates a trial from a subject and a [test](Self::test) that was built from this spec. Swarm testing
    /// varies only the options that the spec does not set.
    pub fn trial_on(&self, test: Test, subject: Arc<dyn Subject>) -> Result<Trial> {
        self.trial_with_declaration(test, subject, None)
    }

    /// Like [`Self::trial_on`]. If the caller already has the nodes' `declaration`, passing it saves the run
    /// that would obtain it.
    pub(crate) fn trial_with_declaration(
        &self,
        mut test: Test,
        subject: Arc<dyn Subject>,
        declaration: Option<Declaration>,
    ) -> Result<Trial> {
        ensure!(
            !self.mixes_versions() || test.variation.versions != Default::default(),
            "--node-plugin and --nemesis upgrade=FILE need --plugin and virtual time"
        );
        let Capabilities { virtual_time, swaps, .. } = subject.capabilities();
        ensure!(
            self.service.is_empty() || virtual_time && swaps,
            "--service needs --plugin and virtual time"
        );
        test.strategies = self.strategies_for(&*subject)?;
        let is_varied = self.strategies.is_some() || !self.vary.is_empty();
        let parts = self.swarm.or(is_varied.then_some(Parts::NONE));
        let mut trial = Trial::new(test, subject)?;
        trial.apply_declaration(self, declaration)?;
        trial.swarm = parts.map(|parts| Swarm::of(parts, self, &trial.test));
        Ok(trial)
    }

    /// Builds the test for one seed. `workload` must be the workload that this spec names, already loaded by
    /// the caller.
    pub fn test(&self, workload: workload::Definition, seed: Seed) -> Result<Test> {
        self.check_ranges()?;
        ensure!(self.shell || self.workload != workload::none::NAME, "a test needs a workload; pass -w");
        let nodes = self.node_names()?;
        let concurrency = match self.concurrency {
            Concurrency::Workers(count) => count,
            Concurrency::PerNode(count) => count.saturating_mul(nodes.len()),
        };
        let fakes = Vec::from_iter(self.service.iter().map(|(name, _)| name.clone()));
        services::check_outside(&fakes, &nodes).map_err(anyhow::Error::msg)?;
        let mut options = workload::Options {
            nodes,
            fakes,
            concurrency,
            latency_ms: self.latency,
            flags: self.workload_flags.clone(),
        };
        if !self.is_set("concurrency") && workload.begin(&options).is_err() {
            // If the workload rejects the default concurrency, double it: some workloads need two workers per
            // node.
            options.concurrency *= 2;
        }
        let watches_states = workload.watches().states;
        Ok(Test {
            liveness: self.liveness()?,
            strategies: self.strategies()?,
            variation: self.variation(&options.nodes)?,
            workload,
            options,
            network: network::Options {
                latency: Latency { mean_ms: self.latency, distribution: self.latency_dist },
                loss: self.loss,
                duplication: self.duplicate,
                slow_links: self.slow_links,
                one_way_cuts: self.one_way_cuts,
                head_of_line: self.head_of_line,
                ..network::Options::default()
            },
            faults: self.without_unbounded_skew(self.nemesis.clone().unwrap_or_default()),
            adversary: Default::default(),
            nemesis_interval_ns: (self.nemesis_interval * 1e9) as u64,
            rate: self.rate,
            time_limit_ns: (self.time_limit * 1e9) as u64,
            availability: self.availability,
            lww_replicas: self.lww_replicas,
            start_spread_ns: self.start_spread.saturating_mul(NS_PER_MS),
            scheduling_jitter_ns: self.scheduling_jitter.saturating_mul(NS_PER_MS),
            strict: self.strict,
            lww_merge: self.lww_merge,
            sync_latency: Latency { mean_ms: self.sync_latency, distribution: self.latency_dist },
            inspection: Inspection {
                remembers: watches_states,
                covers: false,
                omits_states: false,
                invariants: self.invariants()?.into(),
            },
            script: None,
            max_events: u64::MAX,
            ends_at_crash: false,
            given_up: Arc::default(),
            seed,
        })
    }

    /// Rejects values that the simulator cannot run. The flag parsers check these ranges too, but a spec that
    /// is built in code or read from JSON bypasses them.
    fn check_ranges(&self) -> Result<()> {
        let is_positive = |seconds: f64| seconds > 0.0 && seconds <= 1e9;
        ensure!((0.0..=1e9).contains(&self.rate), "--rate must be from 0 to 10^9");
        ensure!(is_positive(self.time_limit), "--time-limit must be greater than 0 and at most 10^9");
        ensure!(
            is_positive(self.nemesis_interval),
            "--nemesis-interval must be greater than 0 and at most 10^9"
        );
        ensure!(self.node_count.is_none_or(|count| count <= 10_000), "--node-count must be at most 10000");
        ensure!(self.max_skew.is_none_or(|skew| skew.as_secs() <= 86_400), "--max-skew must be at most 24h");
        ensure!(
            self.nemesis.as_ref().is_none_or(|faults| !faults.has_rollback() || faults.upgrade().is_some()),
            "--nemesis: `rollback` undoes an upgrade; add upgrade=FILE"
        );
        ensure!(self.workload_flags.lin_kv.values > 0, "--values must be at least 1");
        Ok(())
    }

    /// Removes the `skew` fault from `faults` if `--max-skew` is set, because that flag replaces the fault.
    pub(crate) fn without_unbounded_skew(&self, faults: Faults) -> Faults {
        faults.only(|fault| fault != Fault::Skew || self.max_skew.is_none())
    }

    /// The plugin that `--nemesis swap=FILE` swaps in.
    pub fn successor(&self) -> Option<&str> {
        self.nemesis.as_ref()?.successor()
    }

    fn liveness(&self) -> Result<Liveness> {
        let mut liveness = Liveness::default();
        liveness.scope = match self.liveness {
            None | Some(LivenessMode::Off) => None,
            Some(LivenessMode::All) => Some(Scope::All),
            Some(LivenessMode::Majority) => Some(Scope::Majority),
        };
        ensure!(self.recovery_time.as_secs() <= 86_400, "--recovery-time must be at most 24h");
        // A node may wait until its wall clock has caught up after a step backwards.
        let skew = self.max_skew.filter(|_| !self.is_set("recovery-time")).unwrap_or_default();
        let least = (skew + skew / 4).min(Duration::from_secs(86_400));
        liveness.recovery_time_ns = self.recovery_time.max(least).as_nanos() as u64;
        let invariants = self.final_invariant.iter().map(|expression| invariant(expression, expression));
        liveness.invariants = invariants.collect::<Result<_>>()?;
        Ok(liveness)
    }

    /// Returns the search strategies for `subject`. The values of `--vary` become settings for a plugin, and
    /// environment variables for a program.
    fn strategies_for(&self, subject: &dyn Subject) -> Result<Strategies> {
        let mut strategies = self.strategies()?;
        if subject.capabilities().environment {
            strategies.environment = std::mem::take(&mut strategies.settings);
        }
        Ok(strategies)
    }

    /// Whether `--set` or `--env` gives this key a value.
    pub(crate) fn has_value_for(&self, key: &str) -> bool {
        self.settings.iter().chain(&self.env).any(|(other, _)| other == key)
    }

    fn strategies(&self) -> Result<Strategies> {
        let mut strategies = self.strategies.clone().unwrap_or_default();
        for (key, values) in self.vary.iter().filter(|varied| **varied != declared_settings()) {
            ensure!(
                !self.has_value_for(key),
                "`{key}` is both set and varied; remove it from --vary, or from --set or --env"
            );
            strategies.settings.push((key.clone(), values.split(',').map(str::to_owned).collect()));
        }
        Ok(strategies)
    }

    fn variation(&self, nodes: &[String]) -> Result<Variation> {
        for (node, _) in &self.slow_timers {
            ensure!(
                nodes.contains(node),
                "--slow-timers: there is no node {node}; the nodes are {}",
                nodes.join(", ")
            );
        }
        ensure!(
            self.links == LinkMode::Unordered || !self.head_of_line,
            "--head-of-line models Maelstrom's unordered network; it cannot be used with --links"
        );
        let mut variation = Variation::default();
        if self.actions != [NO_ACTIONS] {
            operator::check_actions(&self.actions).map_err(|reason| anyhow!("--actions: {reason}"))?;
            variation.actions.clone_from(&self.actions);
        }
        (variation.links, variation.starts_timers) = (self.links, self.start_timers);
        variation.message_loops = self.message_loops;
        variation.protocol_violations = self.protocol_violations;
        ensure!(self.failover_time.as_secs() <= 600, "--failover-time must be at most 10m");
        variation.crash_failover_ns = self.crash_failover.map(|seconds| u64::from(seconds) * 1_000_000_000);
        if self.is_set("failover-time") {
            variation.failover_ns = self.failover_time.as_nanos() as u64;
        }
        variation
            .branches
            .extend(self.branch.iter().map(|&(at_ns, seed)| Branch { at_ns, seed: Seed(seed) }));
        variation.branches.sort_by_key(|branch| branch.at_ns);
        variation.transient_delays = self.transient_delays.clone();
        variation.is_shell = self.shell;
        variation.max_skew_ms = self.max_skew.map_or(0, |skew| skew.as_millis() as u64);
        variation.scatters_values = self.scattered_values;
        variation.keeps_in_flight = self.keep_in_flight;
        variation.slow_timers.clone_from(&self.slow_timers);
        Ok(variation)
    }

    fn node_names(&self) -> Result<Vec<String>> {
        if let Some(count) = self.node_count {
            return Ok((0..count).map(|node| format!("n{node}")).collect());
        }
        let mut names = [self.nodes.clone(), self.node.clone()].concat();
        if let Some(file) = &self.nodes_file {
            let text = glomers_checker::input::read_text(file)
                .with_context(|| format!("cannot read {}", file.display()))?;
            ensure!(
                !text.trim().is_empty(),
                "{} contains no node names; write one name per line",
                file.display()
            );
            names.extend(text.split_whitespace().map(str::to_owned));
        }
        if names.is_empty() {
            names = (1..=5).map(|node| format!("n{node}")).collect();
        }
        services::check_nodes(&names).map_err(anyhow::Error::msg)?;
        Ok(names)
    }

    /// Returns the configuration of each simulated node. The log level is always `Info`.
    pub fn setup(&self) -> Setup {
        let bytes = |size: ByteSize| usize::try_from(size.as_u64()).unwrap_or(usize::MAX);
        Setup {
            limits: Limits { memory_bytes: bytes(self.max_memory), event_timeout: self.event_timeout },
            timeouts: Timeouts { cluster_wait: self.cluster_wait, request_timeout: self.request_timeout },
            settings: self.settings.clone(),
            log_level: Level::Info,
            disk: DiskLimits { bytes: bytes(self.max_disk), value_bytes: bytes(self.max_value) },
            otherwise: if self.swap_fresh { Otherwise::StartCold } else { Otherwise::Refuse },
        }
    }
}
