//! Describes the settings that a swarm chose for one run, which its replay command does not show.

use glomers_report::findings::counted;
use glomers_simulator::Test;

use super::NS_PER_MS;

/// The settings in which `test` differs from `base`, which has only the user's flags, as one line.
pub fn randomized_settings(base: &Test, test: &Test) -> Option<String> {
    let fixed = settings(base);
    let chosen: Vec<String> = settings(test).into_iter().filter(|setting| !fixed.contains(setting)).collect();
    (!chosen.is_empty()).then(|| chosen.join(", "))
}

fn settings(test: &Test) -> Vec<String> {
    let Test { options, network, variation, .. } = test;
    let mut all = vec![counted(options.nodes.len(), "node"), counted(options.concurrency, "client")];
    let load = if variation.rounds.is_some() {
        "sparse load".to_owned()
    } else {
        format!("{:.0} requests/s", test.rate)
    };
    all.push(format!("{load} for {:.1} s", test.time_limit_ns as f64 / 1e9));
    if network.latency.mean_ms > 0 {
        all.push(format!("latency {} ms ({})", network.latency.mean_ms, network.latency.distribution));
    }
    all.push(format!("scheduling jitter {} ms", test.scheduling_jitter_ns / NS_PER_MS));
    all.push(format!("sync latency {} ms", test.sync_latency.mean_ms));
    for (name, share) in [("loss", network.loss), ("duplication", network.duplication)] {
        all.push(format!("{:.0}% {name}", 100.0 * share.get()));
    }
    all.extend((test.adversary.delays.get() > 0.0).then(|| "delayed links".to_owned()));
    all.extend(
        variation.slow_timers.iter().map(|(node, factor)| format!("timers of {node} {factor} times slower")),
    );
    all.extend(variation.keeps_in_flight.then(|| "messages outlive restarts".to_owned()));
    all.extend(
        variation.settings.iter().chain(&variation.environment).map(|(key, value)| format!("{key}={value}")),
    );
    all
}

#[cfg(test)]
mod tests {
    use glomers_simulator::random::Seed;
    use glomers_simulator::workload::Definition;

    use super::super::{Parts, Swarm};
    use super::*;
    use crate::trial::spec::TestSpec;

    #[test]
    fn only_a_chosen_latency_is_shown_and_ends_with_the_faults() {
        for (flags, is_chosen) in [("", true), ("--latency 100 --latency-dist constant", false)] {
            let mut spec: TestSpec = format!("-w echo {flags}").parse().unwrap();
            crate::hunt_defaults::add_flags(&mut spec);
            let base = spec.test(Definition::named("echo").unwrap(), Seed(0)).unwrap();
            let mut tests = (1..1000).map(|seed| Swarm::of(Parts::ALL, &spec, &base).test(&base, Seed(seed)));
            let slow = tests.find(|test| test.network.latency.mean_ms == 100).unwrap();
            assert_eq!(randomized_settings(&base, &slow).unwrap().contains("latency 100 ms"), is_chosen);
            assert_eq!(slow.variation.has_transient_delays, is_chosen);
            assert_eq!(spec.for_schedule(&slow).to_string().contains("--transient-delays"), is_chosen);
        }
    }
}
