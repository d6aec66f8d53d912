//! Swaps a plugin at every event of a short simulated run, and crashes its new version at every event. The workload's checker
//! judges each run.

use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;

use glomers_campaign::trial::load;
use glomers_campaign::trial::spec::TestSpec;
use glomers_campaign::{Files, Loader};
use glomers_checker::checker::Valid;
use glomers_protocol::json;
use glomers_runtime::guest::Plugin;
use glomers_search::Outcome;
use glomers_search::shrink::Candidate;
use glomers_simulator::Test;
use glomers_simulator::cluster::{Cluster, Delivery, Output, SwapIncident, Written};
use glomers_simulator::disks::SimulatedDisk;
use glomers_simulator::log::Log;
use glomers_simulator::nemesis::{FaultAction, FaultEpisode, Skew};
use glomers_simulator::network::Links;
use glomers_simulator::random::Seed;
use glomers_simulator::results::Results;
use glomers_simulator::schedule::{Entry, Schedule, Scripted};
use glomers_simulator::simulated::SimulatedCluster;
use glomers_test_support::crashing::{Events, crashing_on, ignoring_selectors};

use crate::support::hide_interface;

/// The flags of every run. A plugin's own flags replace them.
const FLAGS: &str = "--node-count 3 --rate 40 --time-limit 1 --latency 10";

/// What became of the swaps of a sweep.
#[derive(Default)]
pub struct Tally {
    pub runs: usize,
    /// The runs that ended with a swap pending or a node degraded. Only the outcome of a longer rerun counts for them.
    pub reruns: usize,
    pub requested: usize,
    pub completed: usize,
    /// A swap that is refused for being busy may complete later.
    pub refused: usize,
    pub rolled_back: usize,
    pub still_degraded: usize,
    pub violations: Vec<String>,
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Tally { runs, reruns, requested, completed, refused, rolled_back, still_degraded, violations } =
            self;
        write!(
            f,
            "{runs} runs, {reruns} reruns, {completed} of {requested} swaps completed, {refused} refused, \
             {rolled_back} rolled back, {still_degraded} still degraded, {} violations",
            violations.len()
        )?;
        violations.iter().take(3).try_for_each(|violation| write!(f, "\n    {violation}"))
    }
}

/// A run without swaps, and two versions of its plugin that differ only in that the second can be made to crash.
pub struct Sweep {
    versions: [Plugin; 2],
    spec: TestSpec,
    test: Test,
    entries: Vec<Entry>,
    /// How long a run with swaps continues after its load.
    tail_ns: u64,
}

/// The time of an event since the load began, and its node.
type Event = (u64, usize);

impl Sweep {
    pub fn new(plugin: &Path, flags: &str) -> Sweep {
        let wasm = load::read(plugin).unwrap();
        let versions = [ignoring_selectors(&wasm), crashing_on(&wasm, Events::NONE)]
            .map(|it| load::plugin(plugin, &it).unwrap());
        let spec = FLAGS.parse::<TestSpec>().unwrap().overlay(&flags.parse().unwrap()).unwrap();
        let test = spec.test(Files.workload(&spec.workload, spec.setup().limits).unwrap(), Seed(1)).unwrap();
        let mut sweep = Sweep { versions, spec, test, entries: Vec::new(), tail_ns: 0 };
        let (outcome, _) = sweep.run(&sweep.test, None);
        assert_ne!(outcome.results.valid, Valid::False, "{flags}: {}", summary(&outcome.results));
        sweep.entries = Candidate::of(&sweep.test, &outcome).entries;
        sweep.test.faults = "swap=next".parse().unwrap();
        sweep
    }

    /// Makes each swap lose the state: the second version cannot load one, and starts without it.
    pub fn without_state(mut self, plugin: &Path) -> Sweep {
        let mut wasm = load::read(plugin).unwrap();
        ["migrate", "handover"].into_iter().for_each(|interface| hide_interface(&mut wasm, interface));
        self.versions[1] = load::plugin(plugin, &wasm).unwrap();
        self.spec = self.spec.overlay(&"--swap-fresh".parse().unwrap()).unwrap();
        self
    }

    /// Cuts the first node off twice, while the load lasts.
    pub fn with_partitions(mut self) -> Sweep {
        let cut = Links::such_that(self.test.options.nodes.len(), |src, dest| (src == 0) != (dest == 0));
        for (from_ms, until_ms) in [(100, 550), (700, 950)] {
            let (from_ns, until_ns) = (from_ms * 1_000_000, Some(until_ms * 1_000_000));
            self.entries.push(Entry::Fault(FaultEpisode {
                from_ns,
                until_ns,
                action: FaultAction::StartPartition(None, cut.clone()),
            }));
        }
        // This workload has no final phase, so its run would end before a lost call has timed out and been retried.
        if self.spec.workload == "txn-rw-register" {
            self.tail_ns = 2_000_000_000;
        }
        self
    }

    /// Swaps the node of each event directly after it, and then all nodes.
    pub fn swap_at_every_event(&self) -> Tally {
        let (mut tally, events) = (Tally::default(), self.events(&[]));
        for (at_ns, node) in &events {
            self.try_once(&mut tally, &[(at_ns + 1, *node)], None);
        }
        for at_ns in events.iter().map(|(at_ns, _)| at_ns + 1).collect::<BTreeSet<_>>() {
            self.try_once(&mut tally, &self.all_at(at_ns), None);
        }
        tally
    }

    /// Swaps all nodes as the load begins, and crashes the new version on each later event.
    pub fn crash_at_every_event(&self) -> Tally {
        let (mut tally, swaps) = (Tally::default(), self.all_at(1));
        for crash in self.events(&swaps) {
            self.try_once(&mut tally, &swaps, Some(crash));
        }
        tally
    }

    fn all_at(&self, at_ns: u64) -> Vec<Event> {
        (0..self.test.options.nodes.len()).map(|node| (at_ns, node)).collect()
    }

    fn events(&self, swaps: &[Event]) -> BTreeSet<Event> {
        let (Outcome { run, .. }, seen) = self.run(&self.with(swaps), None);
        let since_load = seen
            .events
            .iter()
            .filter_map(|(at_ns, node)| Some((at_ns.checked_sub(run.load_began_ns)?, *node)));
        since_load.filter(|(at_ns, _)| at_ns + 1 < self.test.time_limit_ns).collect()
    }

    fn with(&self, swaps: &[Event]) -> Test {
        let swap = |&(from_ns, node): &Event| {
            Entry::Fault(FaultEpisode { from_ns, until_ns: None, action: FaultAction::Swap(node) })
        };
        let entries = self.entries.iter().cloned().chain(swaps.iter().map(swap)).collect();
        let mut test = self.test.clone();
        test.script = Some(Scripted { schedule: Schedule { entries }, fork: None }.into());
        test
    }

    fn try_once(&self, tally: &mut Tally, swaps: &[Event], crash: Option<Event>) {
        let mut test = self.with(swaps);
        test.time_limit_ns += self.tail_ns;
        let (mut outcome, mut seen) = self.run(&test, crash);
        // A node releases its clients while it waits for a retry, so a run without a final phase can end first.
        if outcome.results.valid != Valid::False
            && (outcome.run.swaps.len() < swaps.len() || !seen.degraded.is_empty())
        {
            tally.reruns += 1;
            test.time_limit_ns += 4_000_000_000;
            (outcome, seen) = self.run(&test, crash);
        }
        let Outcome { run, results, .. } = outcome;
        if results.valid == Valid::False && !results.is_merely_undone()
            || run.aborted.is_some()
            || seen.warnings > 0
        {
            tally.violations.push(format!("swaps {swaps:?}, crash {crash:?}: {}", summary(&results)));
        }
        tally.runs += 1;
        tally.requested += swaps.len();
        tally.completed += run.swaps.iter().filter(|swap| swap.outcome.is_ok()).count();
        tally.refused += run.swaps.iter().filter(|swap| swap.outcome.is_err()).count();
        tally.rolled_back += seen.rollbacks;
        tally.still_degraded += seen.degraded.len();
    }

    fn run(&self, test: &Test, crash: Option<Event>) -> (Outcome, Observations) {
        let [first, next] = &self.versions;
        let cluster = SimulatedCluster::new(first, test.options.nodes.len(), self.spec.setup(), test.seed);
        let mut cluster = Observer {
            cluster: cluster.with_successor(Some(next)),
            names: &test.options.nodes,
            crash,
            first_swap_ns: None,
            seen: Observations::default(),
        };
        let mut workload = test.workload.begin(&test.options).unwrap();
        let run = glomers_simulator::run(test, &mut *workload, &mut cluster, &mut |_| {});
        let results = Results::of(test, &*workload, &run);
        (Outcome { run, results, wall: Default::default() }, cluster.seen)
    }
}

fn summary(results: &Results) -> String {
    results.violations.iter().map(|finding| finding.text.clone()).collect::<Vec<_>>().join("; ")
}

#[derive(Default)]
struct Observations {
    /// On the clock of the run.
    events: Vec<Event>,
    rollbacks: usize,
    degraded: BTreeSet<usize>,
    warnings: usize,
}

/// Lists the events of a cluster, plants a crash, and keeps that crash out of the verdict.
struct Observer<'p> {
    cluster: SimulatedCluster<'p>,
    names: &'p [String],
    crash: Option<Event>,
    /// A run with a crash swaps 1 ns after its load has begun.
    first_swap_ns: Option<u64>,
    seen: Observations,
}

impl Observer<'_> {
    /// Runs an event of this kind. If it is the chosen one, the new version crashes on that kind until the event is over.
    fn event(&mut self, node: usize, now_ns: u64, kind: Events, run: impl FnOnce(&mut SimulatedCluster<'_>)) {
        self.seen.events.push((now_ns, node));
        let since_load_ns = self.first_swap_ns.map(|swap_ns| now_ns + 1 - swap_ns);
        if self.crash.take_if(|(at_ns, victim)| *victim == node && since_load_ns >= Some(*at_ns)).is_none() {
            return run(&mut self.cluster);
        }
        self.crash_on(node, now_ns, kind);
        run(&mut self.cluster);
        self.crash_on(node, now_ns, Events::NONE);
    }

    fn crash_on(&mut self, node: usize, now_ns: u64, events: Events) {
        let message = Delivery { id: 0, src: &events.selector(), dest: &self.names[node], body: "{}" };
        self.cluster.deliver(node, now_ns, message);
    }
}

macro_rules! forward {
    ($($method:ident($($argument:ident: $type:ty),*) $(-> $result:ty)?;)*) => {$(
        fn $method(&mut self, $($argument: $type),*) $(-> $result)? {
            self.cluster.$method($($argument),*)
        }
    )*};
}

impl Cluster for Observer<'_> {
    /// It ignores the swap of the remaining nodes at the end of the load.
    fn swap(&mut self, node: usize, again: bool, now_ns: u64) {
        if again {
            self.first_swap_ns.get_or_insert(now_ns);
            self.cluster.swap(node, again, now_ns);
        }
    }

    fn deliver(&mut self, node: usize, now_ns: u64, message: Delivery<'_>) {
        let is_reply = json::field(message.body, "in_reply_to").is_some();
        let kind = if is_reply { Events::OUTCOMES } else { Events::MESSAGES };
        self.event(node, now_ns, kind, |cluster| cluster.deliver(node, now_ns, message));
    }

    fn fire(&mut self, node: usize, now_ns: u64) {
        self.event(node, now_ns, Events::ALARMS, |cluster| cluster.fire(node, now_ns));
    }

    fn synced(&mut self, node: usize, now_ns: u64, call: u64) {
        self.event(node, now_ns, Events::OUTCOMES, |cluster| cluster.synced(node, now_ns, call));
    }

    fn take_swap_incidents(&mut self) -> Vec<(usize, SwapIncident)> {
        for (node, incident) in self.cluster.take_swap_incidents() {
            match incident {
                SwapIncident::RolledBack(..) => {
                    self.seen.rollbacks += 1;
                    self.seen.degraded.remove(&node);
                }
                SwapIncident::Degraded(..) | SwapIncident::Stopped(..) | SwapIncident::KeepsCrashing(..) => {
                    self.seen.degraded.insert(node);
                }
                _ => self.seen.warnings += 1,
            }
        }
        Vec::new()
    }

    forward! {
        start(node: usize, now_ns: u64);
        kill(node: usize);
        pause(node: usize, paused: bool);
        skew(node: usize, skew: Option<Skew>, now_ns: u64);
        next_alarm_ns(node: usize) -> Option<u64>;
        drain(take: &mut dyn FnMut(usize, Output<'_>));
        wait(until_ns: u64) -> u64;
        start_timers(node: usize, now_ns: u64);
        disk(node: usize) -> Option<&mut SimulatedDisk>;
        inspect(node: usize, now_ns: u64) -> Option<String>;
        written(node: usize) -> Written;
        stop() -> Vec<Log>;
    }
}
