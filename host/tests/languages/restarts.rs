//! After any sequence of writes, swaps, conversions, crashes, rollbacks and kills, a restart has every
//! acknowledged write, or the operator has forced a loss that the node named.

use std::collections::BTreeMap;
use std::time::Duration;

use glomers_runtime::guest::Plugin;
use glomers_runtime::node::{Otherwise, SwapOptions, Timeouts, check_swap_invariants, require_restartable};
use glomers_test_support::driver::Driver;
use glomers_toolchains::Language;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::json;

use super::support::{load_text, read_source};

/// The format that a version writes, those that it reads, how it converts the disk, and its state's version.
const VERSIONS: [&str; 8] = [
    "['a', 'a', '', 1]",
    "['a', 'ab', '', 1]",
    "['b', 'ab', 'move', 1]",
    "['b', 'ab', 'copy', 1]",
    "['b', 'b', '', 1]",
    "['c', 'ac', 'copy', 1]",
    "['b', 'b', '', 2]",
    "['b', '', 'move', 1]",
];
const FIRST: usize = 0;
const READS_BOTH: usize = 1;
const MOVES: usize = 2;
const COPIES: usize = 3;
const FORGETS: usize = 4;
const REWRITES: usize = 5;
const FORGETS_IN_VERSION_2: usize = 6;
const MOVES_AND_LOADS_NOTHING: usize = 7;

struct Store<'a> {
    plugins: &'a [Plugin],
    /// When the plugin loads its data.
    load: &'a str,
    otherwise: Otherwise,
    driver: Driver,
    acknowledged: BTreeMap<String, u64>,
    /// Whether a change of version that happened has named a loss of data.
    has_warned: bool,
}

impl<'a> Store<'a> {
    fn new(plugins: &'a [Plugin], load: &'a str, otherwise: Otherwise) -> Self {
        let driver = Driver::new(&plugins[FIRST], Timeouts::default(), &[]);
        let mut store =
            Store { plugins, load, otherwise, driver, acknowledged: BTreeMap::new(), has_warned: false };
        store.kill().write(0).write(1);
        store
    }

    fn running(&self) -> usize {
        self.plugins.iter().position(|it| it.version() == self.driver.node.running_version()).unwrap()
    }

    fn settle(&mut self) -> &mut Self {
        self.driver.pass_ms(2000);
        check_swap_invariants(&mut self.driver.node).unwrap();
        let log = self.driver.log();
        assert!(!log.contains("discarding"));
        let names_loss = |line: &&str| line.contains("after a restart") && line.contains("would lose");
        self.has_warned |= log.lines().filter(names_loss).any(|line| line.contains("it was forced"));
        self
    }

    fn kill(&mut self) -> &mut Self {
        let timeouts = Timeouts { cluster_wait: Duration::ZERO, ..Timeouts::default() };
        let mut next: Driver = Driver::new(&self.plugins[self.running()], timeouts, &[("load", self.load)]);
        next.world().disk = std::mem::take(&mut self.driver.world().disk);
        next.world().log = self.driver.log();
        require_restartable(&mut next.node);
        next.init(&["n1"]);
        self.driver = next;
        self.settle()
    }

    fn write(&mut self, key: u64) -> &mut Self {
        let (key, value) = (format!("k{key}"), self.acknowledged.values().max().unwrap_or(&100) + 1);
        let request = self.driver.request(json!({"type": "write", "key": key, "value": value}));
        self.driver.pass_ms(1);
        assert_eq!(self.driver.reply_to(request)["type"], "write_ok");
        self.acknowledged.insert(key, value);
        self
    }

    fn swap(&mut self, version: usize, options: SwapOptions) -> &mut Self {
        let (plugin, otherwise) = (&self.plugins[version], self.otherwise);
        self.driver.drive(|node, now_ns| node.swap_with(now_ns, plugin, otherwise, options)).unwrap();
        self.settle()
    }

    fn crash(&mut self) -> &mut Self {
        if self.driver.node.is_on_probation() {
            self.driver.request(json!({"type": "crash", "version": VERSIONS[self.running()]}));
        }
        self.settle()
    }

    /// The running version, whether it has warned, and whether it recovers all writes.
    fn outcome(&mut self) -> (usize, bool, bool) {
        let is_whole = self.kill().driver.ask("read")["values"] == json!(self.acknowledged);
        (self.running(), self.has_warned, is_whole)
    }
}

fn upgrade() -> SwapOptions {
    let mut options = SwapOptions::default();
    options.is_upgrade = true;
    options
}

fn each_kind_of_change_has_its_outcome(plugins: &[Plugin], load: &str, otherwise: Otherwise) {
    let (store, plain) = (|| Store::new(plugins, load, otherwise), SwapOptions::default());
    for version in [MOVES, COPIES] {
        let mut store = store();
        store.swap(version, upgrade()).write(0).crash();
        assert!(store.driver.node.degradation().unwrap().contains("Do not restore the old file"));
        assert_eq!(store.outcome(), (version, false, true));
    }
    // The previous version could read this disk, but only a declaration would show that. See `disk_formats`.
    let undeclared = store().swap(READS_BOTH, upgrade()).swap(MOVES, upgrade()).write(0).crash().outcome();
    assert_eq!(undeclared, (MOVES, false, true));
    assert_eq!(store().swap(READS_BOTH, upgrade()).write(0).crash().outcome(), (FIRST, false, true));
    let mut blind = store();
    blind
        .swap(MOVES_AND_LOADS_NOTHING, plain)
        .swap(MOVES_AND_LOADS_NOTHING, plain.forced(true))
        .write(0)
        .crash();
    assert!(blind.driver.node.degradation().unwrap().contains("Do not restore the old file"));
    for version in [FORGETS, FORGETS_IN_VERSION_2] {
        for options in [plain, upgrade(), plain.forced(true)] {
            let mut refused = store();
            assert!(refused.swap(version, options).driver.log().contains(r#"keys ("a/k0", "a/k1")"#));
            assert_eq!(refused.outcome(), (FIRST, false, true));
            assert_eq!(
                store().swap(version, options).swap(version, options.forced(true)).outcome(),
                (version, true, false)
            );
        }
    }
    assert_eq!(store().swap(REWRITES, upgrade()).crash().outcome(), (REWRITES, false, true));
}

fn a_waiting_rollback_sees_later_writes(plugins: &[Plugin]) {
    let mut store = Store::new(plugins, "at-once", Otherwise::Refuse);
    store.swap(READS_BOTH, upgrade()).write(0).driver.ask("revert");
    store.crash().driver.pass_ms(4000);
    assert!(!store.driver.node.degradation().unwrap().contains("Do not restore the old file"));
    store.driver.pass_ms(10_000);
    assert_eq!(store.outcome(), (FIRST, false, true));
    // This version's job writes a key that the previous version would not.
    let mut store = Store::new(plugins, "at-once", Otherwise::Refuse);
    store.swap(READS_BOTH, upgrade()).driver.request(json!({"type": "revert", "stamps": true}));
    store.crash().driver.pass_ms(14_000);
    assert!(store.driver.node.degradation().unwrap().contains(r#"key "reads""#));
    assert_eq!(store.outcome(), (READS_BOTH, false, true));
}

/// Returns whether the node has warned, and whether it has all writes.
fn run_sequence(plugins: &[Plugin], load: &str, seed: u64) -> (bool, bool) {
    let (mut store, mut random) =
        (Store::new(plugins, load, Otherwise::Refuse), ChaCha8Rng::seed_from_u64(seed));
    for _ in 0..random.random_range(3..12) {
        match random.random_range(0..9) {
            0..3 => store.write(random.random_range(0..5)),
            3 => {
                let (version, plain) = (random.random_range(FIRST..=REWRITES), SwapOptions::default());
                store.swap(version, plain).swap(version, plain.forced(true))
            }
            4 | 5 => store.swap(random.random_range(FIRST..=REWRITES), upgrade()),
            6 | 7 => store.crash(),
            _ => store.kill(),
        };
    }
    let (_, has_warned, is_whole) = store.outcome();
    assert!(is_whole || has_warned || load == "on-demand", "seed {seed}");
    (has_warned, is_whole)
}

fn check(language: &Language) {
    let source = read_source("restarts", language);
    let plugins = VERSIONS.map(|version| load_text(language, &source.replace(VERSIONS[FIRST], version)));
    each_kind_of_change_has_its_outcome(&plugins, "at-once", Otherwise::StartCold);
    each_kind_of_change_has_its_outcome(&plugins, "late", Otherwise::Refuse);
    a_waiting_rollback_sees_later_writes(&plugins);
    let outcomes: Vec<_> =
        (0..200).map(|seed| run_sequence(&plugins, ["at-once", "late"][seed as usize % 2], seed)).collect();
    let count = |outcome| outcomes.iter().filter(|it| **it == outcome).count();
    let (quiet, named) = (count((false, true)), count((true, false)));
    println!("{quiet} sequences lost nothing and had no warning, and {named} had a named loss");
    assert!(quiet >= 100 && named >= 10);
    // A known limit, which the manual states: a trial start gets no requests.
    assert!((0..200).any(|seed| run_sequence(&plugins, "on-demand", seed) == (false, false)));
}

crate::each_language!(@test check js #[ignore = "suite: js-workers"]);
