//! A new version writes, with or without a change of the disk's format, and then crashes. No acknowledged write may
//! be lost or revived, either at once or after a restart. The settings choose the design and the edit.

use std::collections::BTreeMap;
use std::task::Poll;
use std::time::Duration;

use glomers_runtime::guest::{Limits, Plugin};
use glomers_runtime::node::{
    FailedRestart, Node, Timeouts, check_swap_invariants, require_restartable, try_restart,
};
use glomers_test_support::driver::Driver;
use glomers_toolchains::Language;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::json;

use super::support::{load_text, read_source};

const DESIGNS: [&str; 4] = ["records", "log", "tombstones", "on-demand"];
const CHANGES: [&str; 4] = ["prefix", "nesting", "marker", "conversion"];
const EDITS: [&str; 9] = ["none", "log", "timer", "call", "read", "pause", "cache", "sync", "reply"];
const KEYS: u64 = 5;

struct Store<'a> {
    plugins: &'a [Plugin],
    settings: Vec<(String, String)>,
    driver: Driver,
    acknowledged: BTreeMap<u64, Option<u64>>,
}

impl<'a> Store<'a> {
    fn new(plugins: &'a [Plugin], settings: &[(&str, &str)]) -> Self {
        let settings = settings.iter().map(|&(key, value)| (key.to_owned(), value.to_owned())).collect();
        let driver = Driver::new(&plugins[0], Timeouts::default(), &[]);
        let mut store = Store { plugins, settings, driver, acknowledged: BTreeMap::new() };
        store.restart(&plugins[0]).unwrap();
        store
    }

    fn restart(&mut self, plugin: &Plugin) -> Result<(), String> {
        let timeouts = Timeouts { cluster_wait: Duration::ZERO, ..Timeouts::default() };
        let node = Node::new(plugin, Default::default(), Limits::default(), timeouts, self.settings.clone());
        let mut next: Driver = Driver::from_node(node.unwrap());
        next.world().disk = std::mem::take(&mut self.driver.world().disk);
        require_restartable(&mut next.node);
        self.driver = next;
        let init = json!({"type": "init", "msg_id": 0, "node_id": "n1", "node_ids": ["n1", "n2"]});
        let line = json!({"src": "c1", "dest": "n1", "body": init}).to_string();
        self.driver.try_say(&line).map_err(|trap| trap.reason)
    }

    fn running(&self) -> usize {
        self.plugins.iter().position(|it| it.version() == self.driver.node.running_version()).unwrap()
    }

    fn write(&mut self, key: u64, value: Option<u64>) -> &mut Self {
        let request = self.driver.request(json!({"type": "write", "key": format!("k{key}"), "value": value}));
        self.driver.pass_ms(12);
        assert_eq!(self.driver.reply_to(request)["type"], "write_ok");
        self.acknowledged.insert(key, value);
        self
    }

    fn write_some(&mut self, random: &mut ChaCha8Rng) -> &mut Self {
        for _ in 0..random.random_range(1..6) {
            let value = random.random_bool(0.7).then(|| random.random_range(2..1000));
            self.write(random.random_range(0..KEYS), value).is_whole();
        }
        self
    }

    fn swap(&mut self, generation: usize) -> &mut Self {
        assert_eq!(self.driver.try_swap(&self.plugins[generation], false), Ok(()), "{:?}", self.settings);
        self
    }

    fn crash(&mut self) -> &mut Self {
        let generation = self.running();
        self.driver.request(json!({"type": "crash", "generation": generation}));
        self.driver.pass_ms(1500);
        check_swap_invariants(&mut self.driver.node).unwrap();
        self
    }

    fn is_whole(&mut self) -> bool {
        self.acknowledged.clone().into_iter().all(|(key, value)| {
            let request = self.driver.request(json!({"type": "read", "key": format!("k{key}")}));
            self.driver.reply_to(request)["value"] == json!(value)
        })
    }

    /// Whether the node has every write now, and after a restart with the version that it runs.
    fn survives(&mut self) -> bool {
        let (plugins, running) = (self.plugins, self.running());
        self.is_whole() && self.restart(&plugins[running]).is_ok() && self.is_whole()
    }
}

/// Shows that the sequences can find a loss: an operator restarts the node with the previous version.
fn a_return_without_evidence_loses_writes(plugins: &[Plugin]) {
    let loses = |change| {
        let settings = [("design", "records"), ("change", change), ("edit", "none"), ("declares", "no")];
        let mut store = Store::new(plugins, &settings);
        store.write(0, Some(2)).swap(1).write(1, Some(3));
        store.restart(&plugins[0]).is_ok() && !store.is_whole()
    };
    assert!(!loses("none") && CHANGES.into_iter().any(loses));
}

/// Returns whether the node kept every write, and whether it was degraded.
fn run_sequence(plugins: &[Plugin], seed: u64) -> (bool, bool) {
    let random = &mut ChaCha8Rng::seed_from_u64(seed);
    let change = if seed % 5 < 2 { "none" } else { CHANGES.choose(random).unwrap() };
    let declares = if seed.is_multiple_of(7) { "yes" } else { "no" };
    let (design, edit) = (DESIGNS[seed as usize % 4], *EDITS.choose(random).unwrap());
    let settings = [("design", design), ("change", change), ("edit", edit), ("declares", declares)];
    let mut store = Store::new(plugins, &settings);
    store.write_some(random).swap(1).write_some(random);
    // A second version may crash first, so that the first one begins a new recording.
    let is_chained = random.random_bool(0.25);
    if is_chained {
        assert_eq!(store.swap(2).write_some(random).crash().running(), 1, "{seed}: {}", store.driver.log());
    }
    let is_degraded = store.crash().driver.node.degradation().is_some();
    let must_roll_back = change == "none" && !is_chained || change != "none" && declares == "yes";
    assert!(!(is_degraded && must_roll_back), "{seed}, {settings:?}: {}", store.driver.log());
    assert_eq!(store.running(), usize::from(is_degraded), "{seed}");
    (store.is_whole() && store.write_some(random).survives(), is_degraded)
}

fn a_declared_format_keeps_an_old_file_away(plugins: &[Plugin], undeclared: &Plugin) {
    let settings = [("design", "on-demand"), ("change", "prefix"), ("declares", "yes")];
    let mut store = Store::new(plugins, &settings);
    assert_eq!(store.write(0, Some(5)).driver.try_swap(undeclared, false), Ok(()));
    store.swap(1).write(1, Some(6));
    for _ in ["with the new version", "after its rollback"] {
        for is_forced in [false, true] {
            let refusal = store.driver.try_swap(undeclared, is_forced).unwrap_err();
            assert!(
                refusal.contains("does not read format 2") && refusal.contains(r#""reads": [2]"#),
                "{refusal}"
            );
        }
        assert!(store.restart(undeclared).unwrap_err().contains("does not read format 2"));
        store.restart(&plugins[0]).unwrap();
        assert_eq!(store.swap(1).write(2, Some(7)).crash().write(1, Some(8)).running(), 0);
    }
    assert!(store.survives());
}

fn a_trial_start_finds_writes_that_a_version_cannot_read(plugins: &[Plugin]) {
    for design in ["records", "log", "tombstones"] {
        for (change, value) in [("prefix", Some(9)), ("nesting", Some(9)), ("marker", None)] {
            for (forgets, is_empty) in [("yes", false), ("no", false), ("yes", true), ("no", true)] {
                let settings = [("design", design), ("change", change), ("forgets", forgets)];
                let mut store = Store::new(plugins, &settings);
                // An empty collection does not show at the swap that the plugin stores it.
                if is_empty {
                    store.swap(1).write(0, Some(5)).write(1, Some(6)).write(1, value);
                } else {
                    store.write(0, Some(5)).write(1, Some(6)).swap(1).write(1, value);
                }
                let Poll::Ready(failure) = try_restart(&mut store.driver.node) else {
                    panic!("it cannot fork")
                };
                let is_found = matches!(failure, Some(FailedRestart::Loss(text)) if text.contains("alues"));
                let expected = (forgets == "yes", forgets == "no");
                assert_eq!((is_found, store.survives()), expected, "{settings:?}, {is_empty}");
            }
        }
    }
}

fn a_trial_start_finds_a_version_that_loads_nothing(plugins: &[Plugin]) {
    let settings = [("design", "records"), ("change", "none"), ("edit", "blind")];
    let mut store = Store::new(plugins, &settings);
    store.swap(1).write(0, Some(5));
    assert!(matches!(try_restart(&mut store.driver.node), Poll::Ready(Some(FailedRestart::Loss(_)))));
    assert!(!store.survives());
}

fn a_change_may_wait_two_seconds_for_its_write(plugins: &[Plugin]) {
    for (edit, passes) in [("batch", true), ("slow-batch", false)] {
        for value in [Some(7), None] {
            let settings = [("design", "records"), ("change", "none"), ("edit", edit)];
            let mut store = Store::new(plugins, &settings);
            store.write(0, Some(5)).write(1, Some(6)).swap(1);
            let request = store.driver.request(json!({"type": "write", "key": "k1", "value": value}));
            store.driver.pass_ms(12);
            let disk = store.driver.world().disk.bytes();
            let Poll::Ready(failure) = try_restart(&mut store.driver.node) else { panic!("it cannot fork") };
            assert_eq!(failure.is_none(), passes, "{edit}, {value:?}");
            // Only a copy has run ahead.
            assert_eq!(store.driver.world().disk.bytes(), disk);
            store.driver.pass_ms(2500);
            assert_eq!(store.driver.reply_to(request)["type"], "write_ok");
            store.acknowledged.insert(1, value);
            assert!(store.survives(), "{edit}, {value:?}");
        }
    }
}

/// No edit of a correct version causes a finding, whether or not the disk had data at the swap.
fn a_trial_start_accepts_correct_versions(plugins: &[Plugin]) {
    for seed in 0..60 {
        let random = &mut ChaCha8Rng::seed_from_u64(seed);
        let change = if seed % 5 == 0 { "none" } else { CHANGES.choose(random).unwrap() };
        let (design, edit) = (DESIGNS[seed as usize % 4], *EDITS.choose(random).unwrap());
        let settings = [("design", design), ("change", change), ("edit", edit)];
        let mut store = Store::new(plugins, &settings);
        if seed % 3 == 0 {
            store.write_some(random);
        }
        store.swap(1).write_some(random);
        assert!(matches!(try_restart(&mut store.driver.node), Poll::Ready(None)), "{seed}, {settings:?}");
        assert!(store.write_some(random).survives(), "{seed}, {settings:?}");
    }
}

fn a_cache_may_differ_from_a_restart(plugins: &[Plugin]) {
    let settings = [("design", "records"), ("change", "none"), ("edit", "evict")];
    let mut store = Store::new(plugins, &settings);
    store.write(0, Some(5)).write(1, Some(6)).swap(1).write(2, Some(7));
    assert!(matches!(try_restart(&mut store.driver.node), Poll::Ready(None)));
    store.restart(&plugins[1]).unwrap();
    assert!(store.is_whole());
}

fn a_conversion_in_init_is_refused(plugins: &[Plugin]) {
    let settings = [("design", "records"), ("change", "conversion"), ("edit", "early"), ("declares", "yes")];
    let mut store = Store::new(plugins, &settings);
    let refusal = store.write(0, Some(5)).driver.try_swap(&plugins[1], false).unwrap_err();
    assert!(refusal.contains("convert in the start hook") && store.survives(), "{refusal}");
}

fn check(language: &Language) {
    let source = read_source("disk_formats", language);
    let build = |generation: &str| load_text(language, &source.replace("GENERATION = 0", generation));
    let plugins = ["GENERATION = 0", "GENERATION = 1", "GENERATION = 2"].map(build);
    a_declared_format_keeps_an_old_file_away(
        &plugins,
        &load_text(language, &source.replace("declares", "never")),
    );
    a_trial_start_finds_writes_that_a_version_cannot_read(&plugins);
    a_trial_start_finds_a_version_that_loads_nothing(&plugins);
    a_change_may_wait_two_seconds_for_its_write(&plugins);
    a_trial_start_accepts_correct_versions(&plugins);
    a_cache_may_differ_from_a_restart(&plugins);
    a_conversion_in_init_is_refused(&plugins);
    let mut degraded = 0;
    for seed in 0..200 {
        let (is_whole, is_degraded) = run_sequence(&plugins, seed);
        assert!(is_whole, "seed {seed}");
        degraded += usize::from(is_degraded);
    }
    println!("{degraded} of 200 nodes were degraded");
    a_return_without_evidence_loses_writes(&plugins);
}

crate::each_language!(@test check js #[ignore = "suite: js-workers"]);
crate::each_language!(@test check go #[ignore = "suite: go-workers"]);
