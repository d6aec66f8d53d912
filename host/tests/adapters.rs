//! The third-party adapters compile against this SDK, and their scenarios still have the expected results.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

/// The adapters that are built here. The others take too long to compile.
const REPLAYED: [&str; 2] = ["raft-rs", "omnipaxos"];

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the workspace")
}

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

/// Runs a command in an adapter's copy. A failure returns its output.
fn run(directory: &Path, program: &str, arguments: &[&str]) -> Result<(), String> {
    let output = Command::new(program)
        .args(arguments)
        .current_dir(directory)
        .env("CARGO_TARGET_DIR", directory.with_file_name("target"))
        .envs([("CARGO_PROFILE_PLUGIN_OPT_LEVEL", "0"), ("CARGO_PROFILE_PLUGIN_LTO", "off")])
        .env("CARGO_PROFILE_PLUGIN_CODEGEN_UNITS", "16")
        .env_remove("GLOMERS_PLUGINS")
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    let command = format!("{}$ {program} {}", directory.display(), arguments.join(" "));
    output.status.success().then_some(()).ok_or(format!("{command}\n{text}"))
}

#[test]
fn the_scenarios_of_raft_rs_and_omnipaxos_have_their_expected_results() {
    let host = env!("CARGO_BIN_EXE_host");
    for name in REPLAYED {
        let copy = Path::new(env!("CARGO_TARGET_TMPDIR")).join("adapters").join(name);
        if copy.exists() {
            fs::remove_dir_all(&copy).unwrap();
        }
        copy_sources(&adapters().join(name), &copy);
        if let Err(error) = run(&copy, env!("CARGO"), &["fetch", "--target", "wasm32-wasip2"]) {
            assert!(env::var_os("CI").is_none(), "{error}");
            // The test harness would hide `eprintln!`.
            writeln!(std::io::stderr(), "skipped: cannot download the crates of {name}: {error}").unwrap();
            continue;
        }
        let lock_file = |directory: &Path| fs::read_to_string(directory.join("Cargo.lock")).unwrap();
        let is_current = lock_file(&copy).lines().eq(lock_file(&adapters().join(name)).lines());
        assert!(is_current, "plugins/third-party/{name}/Cargo.lock is out of date; run `cargo fetch` there");
        let mut build = vec!["build", "."];
        build.extend(copy.join("minimal").is_dir().then_some("minimal"));
        for arguments in [&build[..], &["test", "--no-report", "--schedule", "scenarios/*.json"]] {
            run(&copy, host, arguments).unwrap_or_else(|error| panic!("{error}"));
        }
    }
}

#[test]
fn every_bug_on_the_page_has_a_scenario_that_expects_an_anomaly() {
    let page = fs::read_to_string(root().join("host/docs/bugs-found.md")).unwrap();
    let sections: Vec<_> = page.split("\n### ").skip(1).collect();
    assert!(!sections.is_empty());
    for section in sections {
        let (library, _) = section.split_once(':').expect("a heading starts with the adapter's name");
        let replay = section.lines().find(|line| line.starts_with("- **Replay:**")).expect(section);
        let file = replay.split([' ', '`']).find(|word| word.ends_with(".json")).expect(replay);
        let text = fs::read_to_string(adapters().join(library).join(file)).expect(replay);
        let scenario: serde_json::Value = serde_json::from_str(&text).unwrap();
        assert!(scenario["expect"].as_str().is_some_and(|anomaly| anomaly != "valid"), "{replay}");
    }
}
