//! Watches generated upgrades of three nodes, in virtual time.

use std::time::Instant;

use glomers_protocol::ErrorCode;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::json;

use super::super::outcomes::ErrorReply;
use super::super::request_types::RequestTypes;
use super::*;

/// The error of a node in a second, and its share.
type Behaviour<'a> = &'a dyn Fn(usize, u64) -> (u32, f64);

const LATE_AFTER: Duration = Duration::from_secs(1);

const HEALTHY: Behaviour<'_> = &|_, _| (0, 0.0);

struct Cluster {
    nodes: [RequestTypes; 3],
    now: Instant,
    swapped: Option<Instant>,
    /// The requests to each node in a second.
    rate: u64,
    /// The second of an upgrade in which the clients stop.
    stop: u64,
    is_forced: bool,
    random: ChaCha8Rng,
}

impl Cluster {
    fn new(seed: u64) -> Cluster {
        let (random, rate) = (ChaCha8Rng::seed_from_u64(seed), [4, 10, 40][seed as usize % 3]);
        Cluster {
            nodes: Default::default(),
            now: Instant::now(),
            swapped: None,
            rate,
            stop: u64::MAX,
            is_forced: false,
            random,
        }
    }

    fn serve(&mut self, seconds: std::ops::Range<u64>, behaviour: Behaviour<'_>) -> &mut Cluster {
        for second in seconds {
            for (index, node) in self.nodes.iter_mut().enumerate().filter(|_| second < self.stop) {
                let (code, share) = behaviour(index, second);
                let error = ErrorReply { code: ErrorCode(code), text: String::new() };
                for _ in 0..self.rate {
                    node.open(self.now, "c1", r#"{"type":"write","msg_id":1}"#);
                    node.close(self.now, ("c1", "1"), self.random.random_bool(share).then_some(&error));
                }
            }
            self.now += Duration::from_secs(1);
        }
        self
    }

    fn reports(&self, with_history: bool) -> Vec<Report> {
        let report = |(index, node): (usize, &RequestTypes)| {
            let fields = json!({
                "node": format!("n{index}"), "nodes": [], "plugin": "p", "version": "v", "up": 1, "server": "s",
                "messages": [0, 0, 0], "memory": 0, "requests": node.counters(self.now, with_history),
                "file": {"version": "v"}, "version_age_ms": self.swapped.map(|at| (self.now - at).as_millis()),
            });
            Report::parse(fields.to_string().as_bytes()).unwrap()
        };
        self.nodes.iter().enumerate().map(report).collect()
    }

    /// Watches for at least ten seconds, and returns whether a rise was found.
    fn fails(&mut self, behaviour: Behaviour<'_>) -> bool {
        let mut rises = Rises::new(&self.reports(true), LATE_AFTER);
        rises.accepts_data_errors = self.is_forced;
        self.swapped.get_or_insert(self.now);
        rises.restart();
        for second in 0..60 {
            let (time, period) =
                (Duration::from_secs(second), if second < 10 { Period::Running } else { Period::Over });
            rises.update(&self.serve(second..second + 1, behaviour).reports(false), time, period);
            let is_found = !rises.found(time).is_empty();
            if is_found || second >= 9 && !rises.is_undecided(time) {
                return is_found;
            }
        }
        panic!("the watch never ends");
    }
}

#[test]
fn a_rise_from_none_to_a_fifth_is_found_in_each_run_of_the_command() {
    for seed in 0..56 {
        let (code, share) = (
            [0, 10, 11, 13, 14, 20, 22, 1000][seed as usize % 8],
            [0.2, 0.2, 0.2, 0.5, 0.9][seed as usize % 5],
        );
        let mut cluster = Cluster::new(seed);
        cluster.serve(0..10, HEALTHY).stop = if seed % 7 == 0 { 9 } else { u64::MAX };
        assert!(cluster.fails(&|_, _| (code, share)), "seed {seed}");
        assert!(cluster.fails(&|_, _| (code, share)), "seed {seed}, repeated");
    }
}

#[test]
fn neither_an_old_outage_nor_healthy_nodes_nor_usual_errors_hide_a_rise() {
    for seed in 0..6 {
        let outage = |_, second| (13, f64::from((1..100).contains(&second)));
        assert!(Cluster::new(seed).serve(0..200, &outage).fails(&|_, _| (13, 0.2)), "seed {seed}");
        assert!(Cluster::new(seed).serve(0..10, HEALTHY).fails(&|node, _| (14, [0.3, 0.0, 0.0][node])));
        assert!(Cluster::new(seed).serve(0..10, &|_, _| (20, 0.3)).fails(&|_, _| (20, 1.0)), "seed {seed}");
    }
}

#[test]
fn a_few_earlier_errors_do_not_hide_a_rise() {
    for (usual, risen) in [(0.01, 0.25), (0.04, 0.3), (0.1, 0.45)] {
        let fails =
            |seed: &u64| Cluster::new(*seed).serve(0..10, &|_, _| (11, usual)).fails(&|_, _| (11, risen));
        let found = (0..40).filter(fails).count();
        assert!(found >= 36, "{usual}: {found} of 40");
    }
}

#[test]
fn bursts_several_codes_and_a_crash_in_place_of_a_missing_key_are_found() {
    for seed in 0..6 {
        assert!(Cluster::new(seed).serve(0..10, HEALTHY).fails(&|_, second| (11, f64::from(second % 9 < 3))));
        assert!(Cluster::new(seed).serve(0..10, HEALTHY).fails(&|_, second| (1000 + second as u32 % 9, 0.2)));
        assert!(Cluster::new(seed).serve(0..10, &|_, _| (20, 0.4)).fails(&|_, _| (13, 0.4)), "seed {seed}");
    }
}

#[test]
fn force_accepts_only_errors_that_describe_the_data() {
    for (code, is_found) in [(20, false), (21, false), (22, false), (30, false), (11, true), (13, true)] {
        let [plain, forced] = [false, true].map(|is_forced| {
            Cluster { is_forced, ..Cluster::new(1) }.serve(0..10, HEALTHY).fails(&|_, _| (code, 0.9))
        });
        assert_eq!((plain, forced), (true, is_found), "{code}");
    }
}

#[test]
fn a_short_baseline_does_not_excuse_a_new_failure() {
    // Each of the three nodes gets `rate` requests before the upgrade.
    for (rate, code, is_found) in [(5, 11, true), (4, 11, false), (5, 22, false), (1, 13, true)] {
        let mut cluster = Cluster { rate, ..Cluster::new(0) };
        cluster.serve(0..1, HEALTHY).rate = 40;
        assert_eq!(cluster.fails(&|_, _| (code, 0.2)), is_found, "{rate}, {code}");
    }
}

#[test]
fn contention_elections_and_a_new_leader_are_no_rise() {
    for seed in 0..40 {
        let (code, usual) =
            ([11, 14, 22, 30][seed as usize % 4], [0.02, 0.1, 0.3, 0.6, 0.9][seed as usize % 5]);
        let led_by = |leader| move |node, _| (code, if node == leader { usual / 4.0 } else { usual });
        let election = |node, second| if second < seed % 9 { (11, 1.0) } else { led_by(1)(node, second) };
        assert!(!Cluster::new(seed).serve(0..10, &led_by(0)).fails(&election), "seed {seed}");
    }
}

#[test]
fn a_new_code_for_an_old_error_and_contention_after_a_bulk_load_are_no_rise() {
    for seed in 0..6 {
        assert!(!Cluster::new(seed).serve(0..20, &|_, _| (0, 0.4)).fails(&|_, _| (11, 0.4)), "seed {seed}");
        let contention = &|_, _| (22, 0.6);
        assert!(
            !Cluster::new(seed).serve(0..60, HEALTHY).serve(0..2, contention).fails(contention),
            "{seed}"
        );
    }
}

#[test]
fn the_summary_has_the_counts_or_says_that_there_were_no_requests() {
    let mut cluster = Cluster::new(0);
    let mut rises = Rises::new(&cluster.serve(0..1, HEALTHY).reports(true), LATE_AFTER);
    assert!(rises.summary()[1].starts_with("no requests were seen"));
    let reports = cluster.serve(0..1, &|node, _| (20, f64::from(node == 0))).reports(false);
    rises.update(&reports, Duration::ZERO, Period::Running);
    assert_eq!(rises.summary(), [r#""write" before: 12 ok; since: 8 ok, 4 with error 20"#]);
}

#[test]
fn an_error_that_only_changes_its_node_is_no_rise() {
    for (seed, code) in [11, 22, 30, 1000, 13, 20].into_iter().enumerate() {
        let won_by_n0 = |node, _| (code, f64::from(node != 0));
        let shared = |_, _| (code, 0.67);
        assert!(!Cluster::new(seed as u64).serve(0..30, &shared).fails(&won_by_n0), "{code}");
        assert!(Cluster::new(seed as u64).serve(0..30, &shared).fails(&|_, _| (code, 1.0)), "{code}");
    }
}

#[test]
fn conflicts_that_one_node_begins_to_win_are_no_rise() {
    let fails = |seed, code, first_share| {
        let mut cluster = Cluster { rate: 40, ..Cluster::new(seed) };
        cluster.serve(0..30, &|node, _| (code, [0.5, 0.4, 0.4][node]));
        cluster.fails(&|node, _| (code, [first_share, 0.95, 0.95][node]))
    };
    for seed in 0..6 {
        assert!(!fails(seed, 22, 0.1), "seed {seed}");
        assert!(fails(seed, 22, 0.5) && fails(seed, 11, 0.1), "seed {seed}");
    }
}
