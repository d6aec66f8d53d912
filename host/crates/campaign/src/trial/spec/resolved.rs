//! Derives the spec of the test that actually ran, after swarm testing or shrinking changed its options.

use std::time::Duration;

use glomers_simulator::nemesis::Faults;
use glomers_simulator::strategies::{MessageLoops, Plot};
use glomers_simulator::workload::Descriptor;
use glomers_simulator::{Strict, Test};
use serde_json::{Map, Value, json};

use super::{Concurrency, TestOptions, TestSpec};

impl TestOptions {
    /// Resets the options whose only purpose is to control random choices. They have no effect in a replay,
    /// where the schedule makes those choices.
    pub fn reset_random_choices(&mut self, default: TestOptions) {
        self.rate = default.rate;
        self.start_spread = default.start_spread;
        self.latency_dist = default.latency_dist;
        self.loss = default.loss;
        self.duplicate = default.duplicate;
        self.slow_links = default.slow_links;
        self.one_way_cuts = default.one_way_cuts;
        self.nemesis_interval = default.nemesis_interval;
        self.actions = default.actions;
        self.max_skew = default.max_skew;
    }

    pub(super) fn clear_node_names(&mut self) {
        (self.nodes, self.node, self.nodes_file) = Default::default();
    }
}

fn non_empty(faults: Faults) -> Option<Faults> {
    (faults != Faults::default()).then_some(faults)
}

impl TestSpec {
    /// Returns this spec with the option values that `test` actually used. The node names and the concurrency
    /// are left unset.
    fn resolved(&self, test: &Test) -> TestSpec {
        let default = TestOptions::default();
        let mut options = TestOptions {
            node_count: None,
            concurrency: default.concurrency,
            swarm: None,
            strategies: None,
            crash_failover: None,
            vary: Vec::new(),
            branch: Vec::new(),
            settings: [&self.settings[..], &test.variation.settings].concat(),
            env: [&self.env[..], &test.variation.environment].concat(),
            keep_in_flight: test.variation.keeps_in_flight,
            slow_timers: test.variation.slow_timers.clone(),
            start_timers: test.variation.starts_timers,
            actions: test.variation.actions.clone(),
            max_skew: self.max_skew.filter(|_| test.variation.max_skew_ms > 0),
            recovery_time: Duration::from_nanos(test.liveness.recovery_time_ns),
            sync_latency: test.sync_latency.mean_ms,
            rate: test.rate,
            time_limit: test.time_limit_ns as f64 / 1e9,
            scheduling_jitter: test.scheduling_jitter_ns / 1_000_000,
            latency: test.network.latency.mean_ms,
            latency_dist: test.network.latency.distribution,
            loss: test.network.loss,
            duplicate: test.network.duplication,
            nemesis: non_empty(test.all_faults()),
            nemesis_interval: test.nemesis_interval_ns as f64 / 1e9,
            ..TestOptions::clone(self)
        };
        options.clear_node_names();
        if test.variation.message_loops == Some(MessageLoops::Slow) {
            options.message_loops = Some(MessageLoops::Slow);
        }
        options.slow_timers.retain(|(node, _)| test.options.nodes.contains(node));
        options.node_plugin.retain(|(node, _)| test.options.nodes.contains(node));
        if test.liveness.scope.is_some() {
            // Keep the test's workload flags, because the liveness check uses them to generate its probe
            // requests.
            options.workload_flags = test.options.flags.clone();
        } else if test.script.is_some() && options.liveness.take().is_some() && !self.waits_without_liveness()
        {
            options.recovery_time = default.recovery_time;
        }
        if test.script.is_some() {
            options.reset_random_choices(default);
            // Remove all faults, but keep the plugin files of `swap=FILE` and `upgrade=FILE`. A schedule
            // records when to swap or upgrade, but not to which plugin.
            options.nemesis = options.nemesis.take().and_then(|faults| non_empty(faults.only(|_| false)));
        }
        let mut spec = TestSpec::from(options);
        spec.pin("time-limit");
        spec
    }

    /// Returns the spec to store with the schedule of `test`. `test` must be derived from this spec and
    /// follow a schedule.
    pub fn for_schedule(&self, test: &Test) -> TestSpec {
        let mut spec = self.resolved(test);
        spec.pin("workload");
        spec.nodes.clone_from(&test.options.nodes);
        if test.options.concurrency != spec.nodes.len() {
            spec.concurrency = Concurrency::Workers(test.options.concurrency);
        }
        spec
    }

    /// Returns the `options` object of `test.json`. It lists every non-default option that affected the run.
    /// The most important options are listed even if they have their default values.
    pub(in crate::trial) fn report_options(&self, test: &Test) -> Map<String, Value> {
        let mut spec = self.resolved(test);
        spec.workload = test.workload.name().to_owned();
        spec.workload_flags = test.options.flags.clone();
        spec.latency_dist = test.network.latency.distribution;
        let is_random = test.script.is_none();
        let is_steady = is_random && test.variation.rounds.is_none();
        if !is_steady {
            let default = TestOptions::default();
            (spec.rate, spec.nemesis_interval) = (default.rate, default.nemesis_interval);
        }
        for (name, is_relevant) in [
            ("rate", is_steady),
            ("latency", true),
            ("latency-dist", spec.latency > 0),
            ("nemesis-interval", is_steady && spec.nemesis.is_some()),
        ] {
            if is_relevant {
                spec.pin(name);
            }
        }
        for name in Descriptor::named(&spec.workload).into_iter().flat_map(|workload| workload.recorded_flags)
        {
            spec.pin(name);
        }
        let (ignored, mut options) = (spec.ignored(), Map::new());
        for (name, value) in spec.to_map() {
            // Skip ignored options, and skip the workload, which has its own key in `test.json`.
            if name == "workload" || ignored.iter().any(|ignored| ignored.option == name) {
                continue;
            }
            match serde_json::from_value::<Vec<(String, Value)>>(value.clone()) {
                Ok(pairs) => {
                    options.extend(pairs.into_iter().map(|(key, value)| (format!("{name} {key}"), value)))
                }
                Err(_) => options.extend([(name, value)]),
            }
        }
        // Programs that read `test.json` expect `true` for a plain `--strict`.
        if test.strict == Some(Strict::All) {
            options.insert("strict".to_owned(), json!(true));
        }
        if is_random {
            options.extend(adversary_options(test));
        }
        options
    }
}

/// Returns the fault parameters that swarm testing chose and that have no command-line flag, such as the
/// probability of targeted faults.
fn adversary_options(test: &Test) -> impl Iterator<Item = (String, Value)> {
    let adversary = &test.adversary;
    [("delays", adversary.delays.get()), ("ambushes", adversary.ambushes.get())]
        .into_iter()
        .filter(|(_, probability)| *probability > 0.0)
        .map(|(name, probability)| (name.to_owned(), json!(probability)))
        .chain(adversary.bursts.then(|| ("bursts".to_owned(), json!(true))))
        .chain(test.variation.rounds.map(|scale_ms| match test.variation.plot {
            Some(Plot::Outage { .. }) => ("long-outage".to_owned(), json!(true)),
            Some(Plot::SingleMessage { .. }) => ("single-message".to_owned(), json!(true)),
            Some(Plot::Takeovers { .. }) => ("takeovers".to_owned(), json!(true)),
            Some(Plot::Crashes) => ("double-crashes".to_owned(), json!(true)),
            None => ("rounds-ms".to_owned(), json!(scale_ms)),
        }))
        .chain(test.variation.final_crash.map(|_| ("final-crash".to_owned(), json!(true))))
        .chain(test.variation.clients_give_up.then(|| ("clients-give-up".to_owned(), json!(true))))
        .chain(test.variation.clients_retry.then(|| ("clients-retry".to_owned(), json!(true))))
}
