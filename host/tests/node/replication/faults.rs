//! Runs a replicated node on three machines through seeded faults, and checks what its clients saw. Each machine
//! has a NATS server. `GLOMERS_TEST_SEEDS` selects other seeds.
//!
//! | without this rule | this fault shows it |
//! |---|---|
//! | the fence | [`Fault::Isolate`] |
//! | the gate, for reads | [`Fault::Isolate`] |
//! | the queue group | [`Fault::DelayRoutes`] |

use std::fs;
use std::process::Command;
use std::thread::{self, sleep};
use std::time::Duration;

use glomers_nats::status::{self, Report};
use glomers_test_support::plugins::component;
use glomers_test_support::process::{Process, eventually};
use glomers_test_support::servers::Servers;
use glomers_test_support::tools::with_nats;
use glomers_toolchains::Found;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use rustix::process::Signal;
use serde_json::json;

use super::links::{Link, Rule};
use super::load::{Load, Record};
use super::{Hosts, Site, run, version};

#[derive(Clone, Copy, Debug)]
enum Fault {
    Kill,
    KillStandby,
    Terminate,
    /// The active process stops until it has a successor.
    Pause,
    /// The active process loses all messages until it has a successor. It then gets requests again before it
    /// reaches the stream.
    Isolate,
    /// Every process loses some messages, such as the acknowledgements of its appends.
    Lose,
    KillLeader,
    PauseLeader,
    /// Requests are delayed between the servers while the node changes hands.
    DelayRoutes,
    /// The active process is killed amid large commits and trims.
    KillInTrim,
    Upgrade,
    /// A new version crashes and is rolled back, and then the active process is killed.
    RollBack,
}

use Fault::*;

/// The faults that work with any plugin of `lin-kv`.
const GENERAL: [Fault; 9] =
    [Kill, KillStandby, Terminate, Pause, Isolate, Lose, KillLeader, PauseLeader, DelayRoutes];

struct Run {
    site: Site,
    load: Load,
    random: ChaCha8Rng,
    processes: [Option<Process>; 3],
    /// For each machine, the link between its process and its server, and the URL that leads through it.
    links: [(Link, String); 3],
    routes: Link,
    /// The version of `registers` that must run.
    letter: char,
}

/// The number of a process's machine, which is that of its server.
fn machine_of(server: &str) -> usize {
    server[1..].parse::<usize>().unwrap() - 1
}

fn active_among(reports: &[Report]) -> Option<usize> {
    reports.iter().find(|it| it.is_active()).map(|it| machine_of(&it.status.server))
}

impl Run {
    fn new(program: Found, plugin: &[u8], seed: u64, has_sales: bool) -> Run {
        let settings = "cluster {\n  advertise: $NATS_ROUTE_PROXY\n  no_advertise: true\n";
        let (config, routes) = (include_str!("../../../docs/cluster/nats.conf"), Link::default());
        let servers =
            Servers::with_routes(program, 3, &config.replace("cluster {\n", settings), |it| routes.proxy(it));
        let site = Site::new(servers);
        eventually("a cluster of three servers", || {
            let trial = json!({"name": "trial", "num_replicas": 3});
            site.client.request("$JS.API.STREAM.CREATE.trial", &trial)["config"].is_object()
        });
        let links = [0, 1, 2].map(|machine| {
            site.install(machine, plugin);
            let (link, port) =
                (Link::default(), site.servers.urls()[machine].rsplit(':').next().unwrap().parse());
            let url = format!("nats://127.0.0.1:{}", link.proxy(port.unwrap()));
            (link, url)
        });
        let (load, random) =
            (Load::start(&site.servers.urls(), seed, has_sales), ChaCha8Rng::seed_from_u64(seed));
        Run { site, load, random, processes: [None, None, None], links, routes, letter: 'A' }
    }

    fn signal(&self, machine: usize, signal: Signal) {
        self.processes[machine].as_ref().unwrap().signal(signal);
    }

    fn stop(&mut self, machine: usize, signal: Signal) {
        self.signal(machine, signal);
        let ended = self.processes[machine].take().unwrap().wait();
        assert!(signal == Signal::KILL || ended.status.success(), "{}", ended.stderr);
    }

    /// Starts a process on the machine's directory, on an empty one, or on a copy from an earlier start.
    fn start(&mut self, machine: usize) {
        let (data, copy) = (self.site.data(machine), self.site.data(machine + 10));
        match self.random.random_range(0..3) {
            0 => drop(fs::remove_dir_all(&data)),
            1 if copy.exists() => {
                fs::remove_dir_all(&data).unwrap();
                fs::rename(&copy, &data).unwrap();
            }
            _ if !copy.exists() => drop(run(Command::new("cp").arg("-R").args([&data, &copy]))),
            _ => {}
        }
        let mut command = self.site.replicated(machine);
        self.processes[machine] = Some(Process::start(command.env("NATS_URL", &self.links[machine].1)));
    }

    fn restart(&mut self, machine: usize, signal: Signal) {
        self.stop(machine, signal);
        self.start(machine);
    }

    /// Waits until all running processes follow the log with one version, and returns the active machine.
    fn settle(&self) -> usize {
        let (running, mut active) = (self.processes.iter().flatten().count(), None);
        eventually("a healthy node", || {
            let reports = self.site.reports();
            active = active_among(&reports);
            let is_current = |it: &Report| {
                it.replica.as_ref().unwrap().lag_ms < 1000 && it.status.version == reports[0].status.version
            };
            reports.len() == running
                && status::problems(&reports).is_empty()
                && reports.iter().all(is_current)
        });
        active.unwrap()
    }

    /// Waits until another machine than this one is active, and has changed the rarely written keys.
    fn await_successor(&self, earlier: usize) -> usize {
        let mut active = None;
        eventually("a successor", || {
            active = active_among(&self.site.reports()).filter(|machine| *machine != earlier);
            active.is_some()
        });
        self.load.write_rare_keys(&self.site.client);
        active.unwrap()
    }

    fn install(&self, letter: char) {
        (0..3).for_each(|machine| self.site.install(machine, &version(letter)));
    }

    fn inject(&mut self, fault: Fault) {
        let active = self.settle();
        let standby = (active + self.random.random_range(1..3)) % 3;
        match fault {
            Kill => self.restart(active, Signal::KILL),
            KillStandby => self.restart(standby, Signal::KILL),
            Terminate => self.restart(active, Signal::TERM),
            Pause => {
                self.signal(active, Signal::STOP);
                self.await_successor(active);
                self.signal(active, Signal::CONT);
            }
            Isolate => {
                self.links[active].0.set(Rule::Drop(1.0));
                self.await_successor(active);
                self.links[active].0.set(Rule::DropJetStream);
                self.load.await_replies(60);
                self.links[active].0.set(Rule::Pass);
            }
            Lose => {
                self.links.iter().for_each(|(link, _)| link.set(Rule::Drop(0.15)));
                sleep(Duration::from_secs(2));
                self.links.iter().for_each(|(link, _)| link.set(Rule::Pass));
            }
            KillLeader | PauseLeader => self.lose_leader(matches!(fault, KillLeader)),
            DelayRoutes => self.delay_routes(active, standby),
            KillInTrim => self.kill_in_trim(active),
            Upgrade => {
                self.letter = if self.letter == 'A' { 'B' } else { 'A' };
                self.install(self.letter);
                let mut upgrade = self.site.servers.host(&["cluster", "upgrade", "--watch-for", "0s"]);
                eventually("an upgrade", || run(&mut upgrade).0);
            }
            RollBack => {
                self.install('C');
                self.signal(active, Signal::HUP);
                eventually("the swap", || self.site.letter() == "C");
                self.settle();
                self.site.insist(json!({"type": "crash"}));
                eventually("the rollback", || self.site.letter() != "C");
                self.stop(active, Signal::KILL);
                assert_eq!(self.site.letter(), self.letter.to_string());
                self.install(self.letter);
                self.start(active);
            }
        }
        self.load.await_replies(20);
    }

    fn lose_leader(&mut self, is_killed: bool) {
        let mut leader = None;
        eventually("a leader", || {
            leader = self.site.stream("INFO", json!({}))["cluster"]["leader"].as_str().map(machine_of);
            leader.is_some()
        });
        let (leader, server) = (leader.unwrap(), self.site.servers.take(leader.unwrap()));
        server.signal(if is_killed { Signal::KILL } else { Signal::STOP });
        self.load.await_replies(40);
        if !is_killed {
            // A leader that does not know of its successor replies for a moment.
            server.signal(Signal::CONT);
            self.load.await_replies(40);
        }
        drop(server);
        self.site.servers.run(leader);
    }

    /// Requests that were routed to a paused process arrive when another one has its place.
    fn delay_routes(&mut self, active: usize, standby: usize) {
        let third = 3 - active - standby;
        self.stop(third, Signal::KILL);
        self.signal(active, Signal::STOP);
        self.await_successor(active);
        self.routes.set(Rule::DelayRequests);
        self.load.sell(&self.site.client);
        self.load.await_replies(40);
        self.restart(active, Signal::KILL);
        self.stop(standby, Signal::TERM);
        eventually("a successor", || active_among(&self.site.reports()) == Some(active));
        self.routes.set(Rule::Pass);
        [standby, third].into_iter().for_each(|machine| self.start(machine));
    }

    fn kill_in_trim(&mut self, active: usize) {
        let (site, delay) = (&self.site, Duration::from_micros(self.random.random_range(0..80_000)));
        let fill = |byte: u8| json!({"type": "fill", "keys": 4, "bytes": 300_000, "byte": byte});
        let rounds = self.random.random_range(8..16);
        (0..rounds).for_each(|byte| _ = site.insist(fill(byte)));
        (rounds..rounds + 4).for_each(|byte| site.client.publish("glomers.n1", &fill(byte)));
        sleep(delay);
        self.restart(active, Signal::KILL);
        let fills = self.site.insist(json!({"type": "audit"}))["fills"].take();
        assert!(fills[1].is_null() && fills[0].as_u64().unwrap() >= u64::from(rounds) - 1, "{fills}");
    }

    /// Injects the faults in a random order, and checks the history.
    fn endure(mut self, mut faults: Vec<Fault>, has_sales: bool) {
        (0..3).for_each(|machine| self.start(machine));
        faults.shuffle(&mut self.random);
        for (index, fault) in faults.into_iter().enumerate() {
            println!("fault {index}: {fault:?}");
            self.inject(fault);
        }
        self.settle();
        let Record { history, sold, refused } = self.load.finish();
        let file = self.site.servers.data().join("history.jsonl");
        fs::write(&file, history.iter().map(|entry| format!("{entry}\n")).collect::<String>()).unwrap();
        let (is_valid, verdict) = run(self.site.servers.host(&["check", "-w", "lin-kv"]).arg(file));
        println!("{verdict}{} acknowledged sales", sold.len());
        assert!(is_valid);
        if has_sales {
            let sales = self.site.sales();
            let twice = Vec::from_iter(sales.windows(2).filter(|pair| pair[0] == pair[1]));
            let lost = Vec::from_iter(sold.iter().filter(|id| sales.binary_search(id).is_err()));
            let despite_refusal = Vec::from_iter(sales.iter().filter(|id| refused.contains(id)));
            assert!(!sold.is_empty());
            assert_eq!((twice, lost, despite_refusal), (vec![], vec![], vec![]));
        }
    }
}

impl Drop for Run {
    fn drop(&mut self) {
        for process in self.processes.iter().flatten().filter(|_| thread::panicking()) {
            println!("the log of a process:\n{}", process.logged());
        }
    }
}

fn seeds(default: &str) -> Vec<u64> {
    let seeds = std::env::var("GLOMERS_TEST_SEEDS").unwrap_or(default.to_owned());
    seeds.split(',').map(|seed| seed.parse().unwrap()).collect()
}

/// Runs each fault of `registers` twice, and the quick ones more often.
fn endure_30_faults(program: Found, default_seed: &str) {
    for seed in seeds(default_seed) {
        let own = [KillInTrim, Upgrade, RollBack, Kill, Terminate, Isolate];
        Run::new(program.clone(), &version('A'), seed, true)
            .endure([&GENERAL[..], &own].concat().repeat(2), true);
    }
}

#[test]
#[ignore = "suite: replication"]
fn no_fault_loses_or_repeats_a_write_1() {
    with_nats(|program| endure_30_faults(program, "1"));
}

#[test]
#[ignore = "suite: replication"]
fn no_fault_loses_or_repeats_a_write_2() {
    with_nats(|program| endure_30_faults(program, "2"));
}

#[test]
#[ignore = "suite: replication"]
fn no_fault_loses_or_repeats_a_write_3() {
    with_nats(|program| endure_30_faults(program, "3"));
}

#[test]
#[ignore = "suite: replication"]
fn the_bundled_raft_plugin_stays_linearizable() {
    with_nats(|program| {
        for seed in seeds("4") {
            Run::new(program.clone(), &component("lin-kv"), seed, false).endure(GENERAL.repeat(2), false);
        }
    });
}
