//! Guests that are not Rust, swapped while their nodes run.

use std::fs;
use std::path::Path;

use glomers_test_support::root;
use glomers_test_support::tools::with_language;
use serde_json::Value;

use super::support::{build_source, g_counter, host};

/// The languages whose g-counter can be swapped.
const SWAPPABLE: [&str; 6] = ["c", "cpp", "go", "zig", "js", "python"];

/// The line of it that says which form its states have. Of JavaScript and Python `handover` knows.
const VERSIONS: [(&str, &str); 4] = [
    ("c", "enum { VERSION = 1 };"),
    ("cpp", "GLOMERS_HANDOVER(1, save, load)"),
    ("go", "s.Migrate(1, &s.lastKnown)"),
    ("zig", "pub const version = 1;"),
];

const VALID: &str = "Everything looks good";

/// Runs g-counter under load, every node of it swapped for `successor` again and again. Returns what became of each swap.
fn roll(place: &Path, plugin: &Path, successor: &Path, seed: u32, verdict: &str) -> Vec<Value> {
    let nemesis = format!("partition,swap={}", successor.display());
    let plugin = plugin.display().to_string();
    let mut words = vec!["test", "-w", "g-counter", "--plugin", &plugin, "--nemesis", &nemesis];
    words.extend("--node-count 3 --rate 50 --time-limit 15 --nemesis-interval 2 --latency 10".split(' '));
    let seed = seed.to_string();
    words.extend(["--seed", &seed]);
    swaps_of(place, &words, verdict)
}

/// Runs a test whose output must contain `verdict`. Returns what became of each swap.
fn swaps_of(place: &Path, words: &[&str], verdict: &str) -> Vec<Value> {
    let output = host(place, words);
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(text.contains(verdict) && output.status.success() == (verdict == VALID), "{text}");
    let results = fs::read_to_string(place.join("store/latest/results.json")).unwrap();
    let mut results: Value = serde_json::from_str(&results).unwrap();
    let Value::Array(swaps) = results["nodes"]["swaps"].take() else { panic!("no swaps in {results}") };
    swaps
}

#[test]
#[ignore = "suite: c cpp zig go js python"]
fn nothing_acknowledged_is_lost_under_load_and_partitions() {
    for language in SWAPPABLE {
        with_language(language, |language| {
            let place = tempfile::tempdir().unwrap();
            let plugin = g_counter(language.name);
            for seed in 1..=5 {
                let swaps = roll(place.path(), &plugin, &plugin, seed, VALID);
                let done = swaps.iter().filter(|swap| swap["done"] == true).count();
                assert!(done > 0, "{}, seed {seed}: {swaps:?}", language.title);
            }
        });
    }
}

#[test]
#[ignore = "suite: c cpp zig go js python"]
fn a_node_may_change_its_language() {
    with_language("c", |c| {
        for language in SWAPPABLE.into_iter().filter(|language| *language != "c") {
            with_language(language, |other| {
                let place = tempfile::tempdir().unwrap();
                let [c, other] = [c, other].map(|language| g_counter(language.name));
                for (from, to) in [(&c, &other), (&other, &c)] {
                    let swaps = roll(place.path(), from, to, 1, VALID);
                    assert!(
                        !swaps.is_empty() && swaps.iter().all(|swap| swap["done"] == true),
                        "{language}: {swaps:?}"
                    );
                }
            });
        }
    });
}

#[test]
#[ignore = "suite: c cpp zig go"]
fn a_state_from_the_future_is_refused_in_one_line_and_the_old_guest_goes_on() {
    for (language, line) in VERSIONS {
        with_language(language, |language| {
            let place = tempfile::tempdir().unwrap();
            let later = place.path().join("later");
            fs::create_dir(&later).unwrap();
            let mut changed = 0;
            for file in fs::read_dir(root().join(format!("plugins/lang/g-counter-{}", language.name)))
                .unwrap()
                .map(Result::unwrap)
            {
                let Ok(source) = fs::read_to_string(file.path()) else { continue };
                changed += source.matches(line).count();
                // The module of a Go plugin says where the SDK is.
                let source = source.replace("../../..", &root().display().to_string());
                let source = source.replace(line, &line.replace('1', "2"));
                fs::write(later.join(file.file_name()), source).unwrap();
            }
            assert_eq!(changed, 1, "{}", language.title);
            let later = glomers_toolchains::one(&later, Some(place.path())).expect("it compiles");
            let verdict = "inconclusive: no swap succeeded";
            let swaps = roll(place.path(), &later.wasm, &g_counter(language.name), 1, verdict);
            assert!(!swaps.is_empty());
            for swap in swaps {
                let text = swap.to_string();
                let reason = "its state has version 2; this plugin knows versions up to 1";
                assert!(swap["done"] == false && text.contains(reason), "{}: {text}", language.title);
            }
        });
    }
}

/// Echo forgives no lost request.
#[test]
#[ignore = "suite: cpp"]
fn requests_that_wait_for_an_answer_are_handed_over_in_cpp() {
    with_language("cpp", |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = place.path().join("debtor");
        fs::create_dir(&dir).unwrap();
        let source = root().join("host/tests/languages/debtor/plugin.cpp");
        fs::copy(source, dir.join("plugin.cpp")).unwrap();
        let built = glomers_toolchains::one(&dir, Some(place.path())).expect("it compiles");
        let (plugin, nemesis) = (built.wasm.display().to_string(), format!("swap={}", built.wasm.display()));
        let mut words = vec!["test", "-w", "echo", "--plugin", &plugin, "--nemesis", &nemesis];
        words.extend("--node-count 3 --rate 100 --time-limit 10 --nemesis-interval 1 --seed 1".split(' '));
        let swaps = swaps_of(place.path(), &words, VALID);
        assert!(swaps.iter().all(|swap| swap["done"] == true), "{swaps:?}");
        // An empty list has two bytes.
        assert!(
            swaps.iter().any(|swap| !swap["text"].as_str().unwrap().contains("with 2 bytes")),
            "{swaps:?}"
        );
    });
}

#[test]
#[ignore = "suite: js"]
fn a_schedule_does_not_pass_if_its_swap_never_happens() {
    with_language("js", |language| {
        let place = tempfile::tempdir().unwrap();
        // No start hook restarts an interval, so a swap waits for it until the run ends.
        for (timer, status) in [("setTimeout", 0), ("setInterval", 2)] {
            let source = format!(
                "import {{ node }} from 'glomers';
                const state = node.state({{ ticks: 0 }});
                node.on('echo', ({{ body }}) => ({timer}(() => state.ticks++, 100), {{ type: 'echo_ok', echo: body.echo }}));"
            );
            fs::copy(build_source(place.path(), "ticks", language, &source), place.path().join("ticks.wasm"))
                .unwrap();
            let schedule = r#"{"test": "-w echo --nodes n1 --time-limit 2 --nemesis swap=ticks.wasm", "schedule": [
                {"at": 0.5, "node": "n1", "f": "echo", "value": "a"}, {"at": 1, "fault": "swap", "nodes": ["n1"]}]}"#;
            fs::write(place.path().join("swap.json"), schedule).unwrap();
            let run = host(place.path(), &["test", "--schedule", "swap.json", "--plugin", "ticks.wasm"]);
            assert_eq!(run.status.code(), Some(status), "{run:?}");
        }
    });
}
