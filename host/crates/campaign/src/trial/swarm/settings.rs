//! Describes the options that swarm testing chose for one run. The run's replay command shows only the seed,
//! not these options.

use glomers_report::findings::counted;
use glomers_simulator::Test;
use serde_json::Value;

use crate::trial::spec::{TestSpec, argument_text};

/// Lists in one line the options that swarm testing changed, by comparing `test` with `base`. `base` is the
/// unrandomized test of `spec`. Returns `None` if nothing was changed.
pub fn randomized_settings(spec: &TestSpec, base: &Test, test: &Test) -> Option<String> {
    let fixed = settings(spec, base);
    let mut chosen = settings(spec, test);
    chosen.retain(|setting| !fixed.contains(setting));
    (!chosen.is_empty()).then(|| chosen.join(", "))
}

/// Describes the cluster, and every option that the run's report lists.
fn settings(spec: &TestSpec, test: &Test) -> Vec<String> {
    let mut options = spec.report_options(test);
    if test.network.latency.mean_ms == 0 {
        options.shift_remove("latency-dist");
    }
    let cluster = [counted(test.options.nodes.len(), "node"), counted(test.options.concurrency, "client")];
    // List the plugin's settings last. There can be many, and they would otherwise bury the latency and the
    // faults.
    let mut options: Vec<_> = options.iter().collect();
    options.sort_by_key(|(name, _)| node_setting(name).is_some());
    cluster.into_iter().chain(options.into_iter().map(|(name, value)| describe(name, value))).collect()
}

/// If the option `name` is a plugin setting or an environment variable, returns its key without the `set` or
/// `env` prefix.
fn node_setting(name: &str) -> Option<&str> {
    name.strip_prefix("set ").or_else(|| name.strip_prefix("env "))
}

/// Formats an option as its flag name, value and unit. An option without a flag is described by a short
/// phrase.
fn describe(name: &str, value: &Value) -> String {
    if let Some(key) = node_setting(name) {
        return format!("{key}={}", text(value));
    }
    let unit = match name {
        "rounds-ms" => return format!("sparse load in rounds of {value} ms"),
        "long-outage" => return "sparse load with a long outage".to_owned(),
        "takeovers" => return "sparse load with isolations that outlast a failover".to_owned(),
        "double-crashes" => return "sparse load with pairs of crashes".to_owned(),
        "single-message" => return "sparse load with a fault at one message".to_owned(),
        "final-crash" => return "two late crashes of all nodes".to_owned(),
        "clients-give-up" => return "clients that give up early".to_owned(),
        "clients-retry" => return "clients that retry".to_owned(),
        "delays" => return "delayed links".to_owned(),
        "ambushes" => return "targeted faults".to_owned(),
        "bursts" => return "bursts of requests".to_owned(),
        _ if *value == true => return name.to_owned(),
        "rate" => "/s",
        "time-limit" | "nemesis-interval" => " s",
        "latency" | "scheduling-jitter" | "sync-latency" => " ms",
        _ => "",
    };
    format!("{name} {}{unit}", text(value))
}

fn text(value: &Value) -> String {
    match value {
        Value::Array(items) => items.iter().map(argument_text).collect::<Vec<_>>().join(","),
        _ => argument_text(value),
    }
}

#[cfg(test)]
mod tests {
    use glomers_simulator::random::Seed;
    use glomers_simulator::workload::Definition;

    use super::super::{Parts, Swarm};
    use super::*;

    /// Finds the first test of a hunt that `is_wanted` accepts. Returns the description of its randomized
    /// settings, and the flags that its schedule would record.
    fn describe_run(flags: &str, is_wanted: impl Fn(&Test) -> bool) -> (String, String) {
        let mut spec: TestSpec = flags.parse().unwrap();
        crate::hunt_defaults::add_flags(&mut spec);
        let base = spec.test(Definition::named(&spec.workload).unwrap(), Seed(0)).unwrap();
        let mut tests = (1..1000).map(|seed| Swarm::of(Parts::ALL, &spec, &base).test(&base, Seed(seed)));
        let test = tests.find(is_wanted).unwrap();
        (randomized_settings(&spec, &base, &test).unwrap(), spec.for_schedule(&test).to_string())
    }

    #[test]
    fn only_a_chosen_delay_is_shown_and_ends_with_the_faults() {
        for (flags, is_shown, transient) in [
            ("", true, "latency,scheduling-jitter,sync-latency "),
            ("--latency 100", false, "scheduling-jitter,sync-latency "),
            ("--sync-latency 2 --scheduling-jitter 9", true, "latency "),
        ] {
            let is_slow = |test: &Test| test.network.latency.mean_ms == 100;
            let (settings, schedule) = describe_run(&format!("-w echo {flags}"), is_slow);
            assert_eq!(settings.contains("latency 100 ms"), is_shown, "{settings}");
            assert!(schedule.contains(&format!("--transient-delays={transient}")), "{schedule}");
        }
    }

    #[test]
    fn the_faults_and_the_options_of_the_workload_are_shown() {
        let has_only_kills = |test: &Test| {
            test.variation.rounds.is_none()
                && test.all_faults() == "kill".parse().unwrap()
                && test.options.flags.txn.key_count == 2
        };
        let (settings, _) = describe_run("-w kafka --nemesis kill,pause", has_only_kills);
        for expected in ["nemesis kill", "nemesis-interval ", "key-count 2", "rate "] {
            assert!(settings.contains(expected), "{settings}");
        }
        assert!(!settings.contains("values") && !settings.contains("pause"), "{settings}");
        let (settings, _) =
            describe_run("-w lin-kv --vary batch=7,7", |test| test.variation.rounds.is_some());
        assert!(settings.contains("values 1000") && settings.contains("sparse load"), "{settings}");
        assert!(settings.ends_with(", batch=7"), "{settings}");
        assert!(!settings.contains("rate") && !settings.contains("key-count"), "{settings}");
    }
}
