//! The third-party adapters compile against this SDK, and their scenarios and plain tests still have the expected results.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use glomers_test_support::root;
use glomers_test_support::{host_executable, scratch};

glomers_test_support::prepare_process!();

/// The adapters that are built here. The others take too long to compile.
const REPLAYED: [&str; 2] = ["raft-rs", "omnipaxos"];

/// Scenarios in which replicas diverge, each with a declared invariant that notices it.
const DIVERGENCES: [(&str, &str, &str); 8] = [
    ("raft-rs", "wiped-majority", "one leader per term"),
    ("raft-rs", "sole-voter-reuses-term", "all nodes apply the same commands"),
    ("raft-rs", "batched-append-with-gap", "a leader has every entry that was committed before its term"),
    ("omnipaxos", "skipped-entry", "all nodes apply the same commands"),
    ("omnipaxos", "delta-snapshot", "all nodes apply the same commands"),
    ("omnipaxos", "stop-sign-stuck", "a follower's log is no longer than its leader's"),
    ("omnipaxos", "stop-sign-lost-write", "a leader has every entry that was decided up to its ballot"),
    ("omnipaxos", "stop-sign-lost-write", "compacted <= decided <= accepted"),
];

fn adapters() -> PathBuf {
    root().join("plugins/third-party")
}

/// Copies sources, so that an unoptimised test build does not replace a developer's own.
fn copy_sources(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let (name, path) = (entry.file_name(), entry.path());
        if name == "Cargo.toml" {
            let sdk = format!("{:?}", root().join("guest-sdk"));
            let manifest = fs::read_to_string(path).unwrap().replace(r#""../../../guest-sdk""#, &sdk);
            fs::write(to.join(name), manifest).unwrap();
        } else if path.is_file() {
            fs::copy(path, to.join(name)).unwrap();
        } else if !["target", "store", "corpus", "plugins"].iter().any(|output| name == *output) {
            copy_sources(&path, &to.join(name));
        }
    }
}

/// Runs a command in an adapter's copy, and returns its standard output. A failure returns all its output.
fn run(directory: &Path, program: &str, arguments: &[&str]) -> Result<String, String> {
    let output = Command::new(program)
        .args(arguments)
        .current_dir(directory)
        .env("CARGO_TARGET_DIR", directory.with_file_name("target"))
        .envs([("CARGO_PROFILE_PLUGIN_OPT_LEVEL", "0"), ("CARGO_PROFILE_PLUGIN_LTO", "off")])
        .env("CARGO_PROFILE_PLUGIN_CODEGEN_UNITS", "16")
        .env_remove("GLOMERS_PLUGINS")
        .output()
        .unwrap();
    let [stdout, stderr] =
        [output.stdout, output.stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
    let command = format!("{}$ {program} {}", directory.display(), arguments.join(" "));
    if output.status.success() { Ok(stdout) } else { Err(format!("{command}\n{stdout}{stderr}")) }
}

/// Copies a workspace and downloads its crates.
fn prepare(name: &str, target: &str) -> PathBuf {
    let copy = scratch().join("adapters").join(name);
    if copy.exists() {
        fs::remove_dir_all(&copy).unwrap();
    }
    copy_sources(&adapters().join(name), &copy);
    run(&copy, env!("CARGO"), &["fetch", "--target", target]).unwrap_or_else(|error| panic!("{error}"));
    let lock_file = |directory: &Path| fs::read_to_string(directory.join("Cargo.lock")).unwrap();
    let is_current = lock_file(&copy).lines().eq(lock_file(&adapters().join(name)).lines());
    assert!(is_current, "plugins/third-party/{name}/Cargo.lock is out of date; run `cargo fetch` there");
    copy
}

#[test]
#[ignore = "suite: adapters"]
fn the_scenarios_of_raft_rs_and_omnipaxos_have_their_expected_results() {
    let host = host_executable();
    for name in REPLAYED {
        let copy = prepare(name, "wasm32-wasip2");
        let host = |arguments: &[&str]| run(&copy, host, arguments).unwrap_or_else(|error| panic!("{error}"));
        let mut build = vec!["build", "."];
        build.extend(copy.join("minimal").is_dir().then_some("minimal"));
        host(&build);
        host(&["test", "--no-report", "--schedule", "scenarios/*.json"]);

        // The valid scenarios break no invariant.
        let checked = ["test", "--no-report", "--invariant", "declared", "--schedule"];
        host(&[&checked[..], &["scenarios/*.json"]].concat());
        for (_, scenario, invariant) in DIVERGENCES.iter().filter(|(adapter, ..)| *adapter == name) {
            let output = host(&[&checked[..], &[&format!("scenarios/{scenario}.json"), "--json"]].concat());
            let results: serde_json::Value = serde_json::from_str(&output).unwrap();
            let breaches = results["invariants"]["breaches"].as_array().expect(scenario);
            assert!(
                breaches.iter().any(|breach| breach["invariant"] == *invariant),
                "{scenario}: {breaches:?}"
            );
        }
    }
}

#[test]
#[ignore = "suite: adapters"]
fn the_plain_tests_of_raft_rs_and_omnipaxos_reproduce_their_bugs() {
    let copy = prepare("reproducers", "host-tuple");
    let arguments = ["test", "--package", "raft-rs-bugs", "--package", "omnipaxos-bugs"];
    let output = run(&copy, env!("CARGO"), &arguments).unwrap_or_else(|error| panic!("{error}"));
    for name in REPLAYED {
        for file in fs::read_dir(copy.join(name).join("src")).unwrap().map(|entry| entry.unwrap().path()) {
            let module = file.file_stem().unwrap().to_str().unwrap();
            assert!(
                module == "lib" || output.contains(&format!("test {module}::")),
                "{module} did not run:\n{output}"
            );
        }
    }
}

#[test]
fn every_bug_on_the_page_has_a_scenario_that_expects_an_anomaly() {
    let page = fs::read_to_string(adapters().join("diagnoses.md")).unwrap();
    let sections: Vec<_> = page.split("\n### ").skip(1).collect();
    assert!(!sections.is_empty());
    for section in sections {
        let (library, _) = section.split_once(':').expect("a heading starts with the adapter's name");
        let replay = section.lines().find(|line| line.starts_with("- **Replay:**")).expect(section);
        let file = replay.split([' ', '`']).find(|word| word.ends_with(".json")).expect(replay);
        let places = [adapters(), adapters().join("servers")].map(|place| place.join(library).join(file));
        let text = places.iter().find_map(|path| fs::read_to_string(path).ok()).expect(replay);
        let scenario: serde_json::Value = serde_json::from_str(&text).unwrap();
        assert!(scenario["expect"].as_str().is_some_and(|anomaly| anomaly != "valid"), "{replay}");
    }
}

#[test]
fn every_safety_bug_in_a_current_release_links_to_a_plain_test() {
    let page = fs::read_to_string(adapters().join("diagnoses.md")).unwrap();
    let is_safety_bug = |section: &&str| {
        let violates = section.lines().find(|line| line.starts_with("- **Violates:**")).expect(section);
        ["linearizability", "agreement", "durability", "convergence", "log matching"]
            .iter()
            .any(|property| violates.contains(property))
    };
    let sections: Vec<_> = page.split("\n### ").skip(1).filter(is_safety_bug).collect();
    assert!(!sections.is_empty());
    for section in sections.iter().filter(|section| !section.contains("old-release/scenarios")) {
        let line = section.lines().find(|line| line.starts_with("- **Plain test:**")).expect(section);
        let target = line.split(['(', ')']).nth(1).expect(line);
        assert!(adapters().join(target).is_file(), "{line}");
    }
}
