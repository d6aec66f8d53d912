//! Tests that a spec is unchanged by a round trip through flags or JSON.

use clap::{Args, Command};
use glomers_simulator::random::Seed;
use glomers_simulator::workload::Definition;
use rand::RngExt;
use rand::seq::IndexedRandom;
use serde_json::json;

use super::shell::quoted;
use super::*;

fn spec(flags: &str) -> TestSpec {
    flags.parse().unwrap_or_else(|error| panic!("{flags}: {error}"))
}

/// Returns valid sample arguments for each flag. The flags are taken from the parser, so new options are
/// covered automatically.
fn samples() -> Vec<Vec<String>> {
    let values =
        "0|1|5|0.125|1048577|3n|1500ms|3MiB|total|a,b|-k=it's \"$x\" = é|kill,swap=a b|none|delays|n1=3|5=7|";
    let command = TestSpec::augment_args(Command::new("test"));
    let uses = |flag: &clap::Arg| {
        let (name, choices) = (flag.get_long().unwrap(), flag.get_possible_values());
        let values = values.split('|').chain(choices.iter().map(|choice| choice.get_name()));
        let uses = values.map(|value| quoted(&format!("--{name}={value}"))).chain([format!("--{name}")]);
        let uses: Vec<_> = uses.filter(|text| text.parse::<TestSpec>().is_ok()).collect();
        assert!(!uses.is_empty(), "add a sample value for --{name}");
        uses
    };
    command.get_arguments().map(uses).collect()
}

#[test]
fn specs_round_trip_and_overlay_like_concatenated_flags() {
    let (samples, mut rng) = (samples(), Seed(1).stream("spec", 0));
    let mut random_flags = || {
        let count = rng.random_range(0..30);
        let flags = (0..count).map(|_| samples.choose(&mut rng).unwrap().choose(&mut rng).unwrap().as_str());
        flags.collect::<Vec<_>>().join(" ")
    };
    for _ in 0..100 {
        let (first, second) = (random_flags(), random_flags());
        let original = spec(&format!("{first} {second}"));
        for copy in [
            spec(&format!("{original}")),
            spec(&format!("{original:#}")),
            serde_json::from_str(&serde_json::to_string(&original).unwrap()).unwrap(),
            spec(&first).overlay(&spec(&second)).unwrap(),
        ] {
            assert_eq!(copy, original);
            // Compare the fields too: equality of specs would not detect a lossy serialization.
            assert_eq!(format!("{:?}", *copy), format!("{:?}", *original));
        }
    }
}

#[test]
fn an_explicit_default_stays_set() {
    assert_eq!(spec("--latency 0").to_string(), "--latency 0");
    assert_eq!(spec("--latency 9").overlay(&spec("--latency 0")).unwrap().latency, 0);
}

#[test]
fn invalid_input_is_rejected() {
    assert_eq!("--set 'a".parse::<TestSpec>(), Err(SpecError::UnterminatedQuote));
    for json in [json!({"latncy": 1}), json!({"loss": 2}), json!({"max-disk": null})] {
        assert!(serde_json::from_value::<TestSpec>(json).is_err());
    }
    let mut negative = TestSpec::default();
    negative.rate = -1.0;
    assert!(negative.test(Definition::BuiltIn("echo"), Seed(1)).is_err());
}

#[test]
fn the_report_lists_the_options_that_shaped_the_run() {
    let spec = spec("-w echo --sync-latency 77 --strict=answers --max-disk 2MiB --set a=b --topology line");
    let test = spec.test(Definition::BuiltIn("echo"), Seed(1)).unwrap();
    let expected = json!({
        "rate": 5.0, "time-limit": 60.0, "latency": 0,
        "sync-latency": 77, "strict": "answers", "max-disk": "2MiB", "set a": "b",
    });
    assert_eq!(json!(spec.report_options(&test)), expected);
}
