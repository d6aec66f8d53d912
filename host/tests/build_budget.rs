//! Limits on what `cargo demo` and `cargo test` compile. They come from Cargo's unit graph, so they need no clock and compile nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::PathBuf;
use std::process::Command;
use std::{env, fs};

use glomers_test_support::root;
use serde::Deserialize;
use serde_json::Value;

glomers_test_support::prepare_process!();

/// The most libraries, build scripts and executables that `cargo test` may compile. Before you raise it, measure the new ones.
const MAX_UNITS: usize = 488;

/// The libraries that macros or build scripts need with other features than the host. Each takes a few seconds at most, and the host's
/// features would make the macros slower or pull in more crates.
const COMPILED_TWICE: [&str; 6] =
    ["cranelift_bitset", "proc_macro2", "pulley_interpreter", "quote", "syn", "wasmtime_internal_core"];

/// The part of `cargo demo` that builds the host.
const DEMO: [&str; 3] = ["build", "--package", "host"];

#[derive(Deserialize)]
struct Graph {
    units: Vec<Unit>,
}

/// One call of the compiler or of a build script.
#[derive(Deserialize)]
struct Unit {
    pkg_id: String,
    target: Target,
    mode: String,
    features: Vec<String>,
    profile: BTreeMap<String, Value>,
    dependencies: Vec<Dependency>,
}

#[derive(Deserialize)]
struct Target {
    name: String,
    kind: Vec<String>,
    src_path: PathBuf,
}

#[derive(Deserialize)]
struct Dependency {
    index: usize,
}

impl Graph {
    fn of(arguments: &[&str]) -> Graph {
        let mut cargo = Command::new(env::var_os("CARGO").unwrap_or_else(|| env!("CARGO").into()));
        cargo.args(arguments).args(["--locked", "-Zunstable-options", "--unit-graph"]);
        // A developer's own settings are not the project's.
        for (name, _) in
            env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("CARGO_PROFILE_"))
        {
            cargo.env_remove(name);
        }
        let output = cargo.env("RUSTC_BOOTSTRAP", "1").current_dir(root()).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        serde_json::from_slice(&output.stdout).unwrap()
    }

    /// For each unit, a hash of everything that would make Cargo compile it again.
    fn fingerprints(&self) -> Vec<u64> {
        let mut known = vec![None; self.units.len()];
        (0..self.units.len()).map(|index| self.fingerprint(index, &mut known)).collect()
    }

    fn fingerprint(&self, index: usize, known: &mut [Option<u64>]) -> u64 {
        if let Some(hash) = known[index] {
            return hash;
        }
        let unit = &self.units[index];
        let dependencies: BTreeSet<_> =
            unit.dependencies.iter().map(|it| self.fingerprint(it.index, known)).collect();
        let settings: Vec<_> = unit.profile.iter().filter(|(key, _)| *key != "name").collect();
        let mut hasher = DefaultHasher::new();
        (&unit.pkg_id, &unit.target.src_path, &unit.mode, &unit.features, settings, dependencies)
            .hash(&mut hasher);
        *known[index].insert(hasher.finish())
    }

    /// The names of the units that `later` would compile again.
    fn rebuilt_by(&self, later: &Graph) -> BTreeSet<&str> {
        let reused = BTreeSet::from_iter(later.fingerprints());
        let units = self.units.iter().zip(self.fingerprints());
        units.filter(|(_, hash)| !reused.contains(hash)).map(|(unit, _)| &*unit.target.name).collect()
    }

    fn libraries_compiled_twice(&self) -> BTreeSet<&str> {
        let mut variants: BTreeMap<_, BTreeSet<u64>> = BTreeMap::new();
        for (unit, hash) in self.units.iter().zip(self.fingerprints()) {
            if unit.mode == "build" && unit.target.kind != ["custom-build"] {
                variants.entry((&unit.target.src_path, &*unit.target.name)).or_default().insert(hash);
            }
        }
        variants.into_iter().filter(|(_, hashes)| hashes.len() > 1).map(|((_, name), _)| name).collect()
    }

    fn optimized_tests_and_macros(&self) -> BTreeSet<&str> {
        let units =
            self.units.iter().filter(|unit| unit.mode == "test" || unit.target.kind == ["proc-macro"]);
        units.filter(|unit| unit.profile["opt_level"] != "0").map(|unit| &*unit.target.name).collect()
    }
}

#[test]
fn the_tests_reuse_all_that_the_demo_compiled() {
    let demo = Graph::of(&DEMO);
    let rebuilt = demo.rebuilt_by(&Graph::of(&["test"]));
    assert!(
        rebuilt.is_empty(),
        "give these the same features in both commands, in host/Cargo.toml: {rebuilt:?}"
    );

    let changed = Graph::of(&["test", "--config", "profile.test.package.zstd.opt-level=1"]);
    assert!(demo.rebuilt_by(&changed).is_superset(&["zstd", "glomers_checker"].into()));
}

#[test]
fn quick_builds_reuse_the_dependencies_and_optimize_no_crate_of_the_host() {
    let is_own = |unit: &Unit| unit.target.src_path.starts_with(root().join("host"));
    let is_slow = |unit: &Unit| unit.profile["opt_level"] != "0" || unit.profile["incremental"] != true;
    let has_slow_crate =
        |graph: &Graph| graph.units.iter().any(|unit| is_own(unit) && unit.mode == "build" && is_slow(unit));
    let (default, quick) = (Graph::of(&["test"]), Graph::of(&["quick", "test"]));
    assert!(has_slow_crate(&default));
    assert!(!has_slow_crate(&quick), "list each optimized crate of the host in .cargo/quick.toml");

    let compiled = BTreeSet::from_iter(default.fingerprints());
    for (unit, hash) in quick.units.iter().zip(quick.fingerprints()) {
        assert!(unit.pkg_id.starts_with("path+") || compiled.contains(&hash), "{} is rebuilt", unit.pkg_id);
    }
}

#[test]
fn no_library_is_compiled_twice() {
    let advice = "give it the same features as a build dependency and a dependency, in host/Cargo.toml";
    assert_eq!(Graph::of(&["test"]).libraries_compiled_twice(), COMPILED_TWICE.into(), "{advice}");

    let changed = Graph::of(&["test", "--config", "profile.dev.build-override.debug=true"]);
    assert!(changed.libraries_compiled_twice().contains("wit_parser"));
}

#[test]
fn no_test_and_no_macro_is_optimized() {
    let advice =
        "run an optimized crate's unit tests from host/tests/unit, and remove it from `default-members`";
    assert_eq!(Graph::of(&["test"]).optimized_tests_and_macros(), [].into(), "{advice}");

    let checker = Graph::of(&["test", "--package", "glomers-checker", "--lib"]);
    assert_eq!(checker.optimized_tests_and_macros(), ["glomers_checker"].into());
}

#[test]
fn the_tests_of_each_crate_of_the_host_are_in_the_first_tier() {
    let graph = Graph::of(&["test"]);
    let tests = graph.units.iter().filter(|unit| unit.mode == "test");
    let tested: BTreeSet<_> = tests.map(|unit| unit.target.src_path.canonicalize().unwrap()).collect();
    let crates = ["host/core", "host/crates"].map(|parent| fs::read_dir(root().join(parent)).unwrap());
    let crates = crates.into_iter().flatten().map(|entry| entry.unwrap().path());
    let sources = crates.flat_map(|path| {
        let tests = fs::read_dir(path.join("tests")).into_iter().flatten().map(|entry| entry.unwrap().path());
        tests.filter(|test| test.is_file()).chain([path.join("src/lib.rs")])
    });
    for source in sources.filter_map(|source| source.canonicalize().ok()) {
        assert!(tested.contains(&source), "add {} to `default-members` or host/tests/unit", source.display());
    }
}

#[test]
fn the_number_of_compiled_units_stays_within_its_limit() {
    let graph = Graph::of(&["test"]);
    let count = graph.units.iter().filter(|unit| unit.mode == "build" || unit.mode == "test").count();
    assert!(count <= MAX_UNITS, "`cargo test` compiles {count} units");
}
