//! The Gossip Glomers challenges: fly.io's flags and targets (spec §15), and the runs that grade a solution.

use glomers_campaign::targets::{Figure, Target};
use glomers_campaign::trial::spec::TestSpec;

use super::partitions::Pattern;

/// A challenge: the runs that must be valid, and the targets that they must meet.
pub struct Challenge {
    /// The workload's number, followed by a letter if the workload has several parts.
    pub id: &'static str,
    /// Its title on fly.io.
    pub title: &'static str,
    /// The bundled solution.
    pub plugin: &'static str,
    /// The settings of the bundled solution, each as `KEY=VALUE`.
    pub settings: &'static [&'static str],
    /// fly.io's flags, which `host test` and Maelstrom both accept.
    pub flags: &'static str,
    /// Whether it fails results that Maelstrom only tolerates, with `--strict=answers`.
    is_strict: bool,
    /// fly.io's targets. No other limit may fail a solution.
    pub targets: &'static [Target],
    /// Metrics that are shown and have no target.
    pub metrics: &'static [Figure],
    /// The partitions of the main run.
    pub(super) pattern: Pattern,
    /// The runs that follow the main run. They must be valid, and their metrics do not count.
    pub(super) further: &'static [Series],
}

/// Runs of a challenge that differ only in their seeds.
#[derive(Clone, Copy)]
pub(super) struct Series {
    /// What sets these runs apart, as words that follow "failed".
    pub circumstances: &'static str,
    /// Flags that replace or extend those of the challenge.
    pub flags: &'static str,
    /// The partitions that the runs have.
    pub pattern: Pattern,
    pub seeds: u64,
    /// Whether the challenge's targets are measured.
    pub has_targets: bool,
}

/// A run with the challenge's own flags.
pub(super) const MAIN: Series =
    Series { circumstances: "", flags: "", pattern: Pattern::None, seeds: 1, has_targets: true };

/// Delays nodes as a busy machine does (spec §19.7).
pub(super) const BUSY: Series =
    Series { circumstances: " on a busy machine", flags: "--scheduling-jitter 50", ..MAIN };

const PARTITIONED: Series =
    Series { circumstances: " under partitions", pattern: Pattern::Long, has_targets: false, ..MAIN };

/// Exposes a limit on retries. The longer load gives an exponential back-off the time to recover.
const LONGEST_PARTITION: Series = Series {
    circumstances: " after a long partition",
    flags: "--rate 10 --time-limit 32",
    pattern: Pattern::Longest,
    ..PARTITIONED
};

/// Exposes nodes that repair a loss only when something new arrives. At this rate, the load often ends with a quiet second.
const LATE_PARTITION: Series = Series {
    circumstances: " after a late partition",
    flags: "--rate 2 --time-limit 8",
    pattern: Pattern::Late,
    seeds: 4,
    ..PARTITIONED
};

/// Exposes retries that are not idempotent.
const LOST_REPLIES: Series = Series { flags: "--time-limit 8", pattern: Pattern::OneWay, ..MAIN };

/// Only final reads are checked, and a stale one is a matter of chance. Many short runs give many final reads.
const FINAL_READS: Series = Series { flags: "--time-limit 0.5", seeds: 24, ..MAIN };

impl Challenge {
    /// The flags of `host test` that run it in the simulator. Where fly.io sets no latency, messages take about a millisecond:
    /// between real processes some overtake others, and in virtual time none would.
    pub fn spec(&self) -> TestSpec {
        let exact = self.exact_spec();
        let has_races = exact.latency == 0 && exact.node_count > Some(1);
        if has_races { self.spec_with("--latency 1 --latency-dist exponential") } else { exact }
    }

    /// The flags that run it as Maelstrom does. Latency targets were set with its head-of-line blocking, which lowers the measured
    /// latency (spec §19.4).
    pub fn exact_spec(&self) -> TestSpec {
        self.spec_with(if self.is_timed() { "--head-of-line" } else { "" })
    }

    fn spec_with(&self, more: &str) -> TestSpec {
        let strict = if self.is_strict { "--strict=answers" } else { "" };
        format!("{} {strict} {more}", self.flags).parse().expect("the flags of a challenge are valid")
    }

    /// The number that all parts of a workload share: 3 for `3c`.
    pub fn number(&self) -> u8 {
        self.id.as_bytes()[0] - b'0'
    }

    /// The letter of its part: `c` for `3c`.
    pub fn part(&self) -> Option<char> {
        self.id.chars().nth(1)
    }

    /// Whether it has a latency target, which a busy machine can make a solution miss.
    pub fn is_timed(&self) -> bool {
        self.targets.iter().any(|target| target.figure.is_time())
    }
}

/// The challenges that a name selects: one for `3c`, and all its parts for `3`.
pub fn named(name: &str) -> impl Iterator<Item = &'static Challenge> {
    CHALLENGES.iter().filter(move |challenge| challenge.id == name || &challenge.id[..1] == name)
}

/// All names that select a challenge.
pub fn names() -> Vec<&'static str> {
    let mut names: Vec<_> =
        CHALLENGES.iter().flat_map(|challenge| [&challenge.id[..1], challenge.id]).collect();
    names.sort_unstable();
    names.dedup();
    names
}

const fn target(figure: Figure, below: f64) -> Target {
    Target { figure, below }
}

const PLAIN: Challenge = Challenge {
    id: "",
    title: "",
    plugin: "",
    settings: &[],
    flags: "",
    is_strict: false,
    targets: &[],
    metrics: &[],
    pattern: Pattern::None,
    further: &[],
};

/// All challenges, in fly.io's order.
pub const CHALLENGES: &[Challenge] = &[
    Challenge {
        id: "1",
        title: "Echo",
        plugin: "echo",
        flags: "-w echo --node-count 1 --time-limit 10",
        // Maelstrom accepts a node that leaves requests unanswered.
        is_strict: true,
        ..PLAIN
    },
    Challenge {
        id: "2",
        title: "Unique ID Generation",
        plugin: "unique-ids",
        flags: "-w unique-ids --time-limit 30 --rate 1000 --node-count 3 --availability total --nemesis partition",
        pattern: Pattern::Middle,
        ..PLAIN
    },
    Challenge {
        id: "3a",
        title: "Single-Node Broadcast",
        plugin: "broadcast",
        flags: "-w broadcast --node-count 1 --time-limit 20 --rate 10",
        ..PLAIN
    },
    Challenge {
        id: "3b",
        title: "Multi-Node Broadcast",
        plugin: "broadcast",
        flags: "-w broadcast --node-count 5 --time-limit 20 --rate 10",
        metrics: &[Figure::MsgsPerOp],
        ..PLAIN
    },
    Challenge {
        id: "3c",
        title: "Fault Tolerant Broadcast",
        plugin: "broadcast",
        flags: "-w broadcast --node-count 5 --time-limit 20 --rate 10 --nemesis partition",
        metrics: &[Figure::MsgsPerOp],
        pattern: Pattern::Long,
        further: &[Series { seeds: 12, ..LATE_PARTITION }, LONGEST_PARTITION],
        ..PLAIN
    },
    Challenge {
        id: "3d",
        title: "Efficient Broadcast, Part I",
        plugin: "broadcast",
        flags: "-w broadcast --node-count 25 --time-limit 20 --rate 100 --latency 100",
        targets: &[
            target(Figure::MsgsPerOp, 30.0),
            target(Figure::StableMedianMs, 400.0),
            target(Figure::StableMaxMs, 600.0),
        ],
        metrics: &[Figure::LatencyMaxMs("broadcast")],
        further: &[LATE_PARTITION, PARTITIONED, LONGEST_PARTITION],
        ..PLAIN
    },
    Challenge {
        id: "3e",
        title: "Efficient Broadcast, Part II",
        plugin: "broadcast",
        settings: &["interval-ms=500"],
        flags: "-w broadcast --node-count 25 --time-limit 20 --rate 100 --latency 100",
        targets: &[
            target(Figure::MsgsPerOp, 20.0),
            target(Figure::StableMedianMs, 1000.0),
            target(Figure::StableMaxMs, 2000.0),
        ],
        metrics: &[Figure::LatencyMaxMs("broadcast")],
        further: &[LATE_PARTITION, PARTITIONED, LONGEST_PARTITION],
        ..PLAIN
    },
    Challenge {
        id: "4",
        title: "Grow-Only Counter",
        plugin: "g-counter",
        flags: "-w g-counter --node-count 3 --rate 100 --time-limit 20 --nemesis partition",
        metrics: &[Figure::MsgsPerOp],
        pattern: Pattern::Long,
        further: &[FINAL_READS, LATE_PARTITION, LOST_REPLIES],
        ..PLAIN
    },
    Challenge {
        id: "5a",
        title: "Single-Node Kafka-Style Log",
        plugin: "kafka",
        flags: "-w kafka --node-count 1 --concurrency 2n --time-limit 20 --rate 1000",
        ..PLAIN
    },
    Challenge {
        id: "5b",
        title: "Multi-Node Kafka-Style Log",
        plugin: "kafka-lin-kv",
        flags: "-w kafka --node-count 2 --concurrency 2n --time-limit 20 --rate 1000",
        metrics: &[Figure::MsgsPerOp, Figure::LatencyMaxMs("send")],
        ..PLAIN
    },
    Challenge {
        id: "5c",
        title: "Efficient Kafka-Style Log",
        plugin: "kafka",
        flags: "-w kafka --node-count 2 --concurrency 2n --time-limit 20 --rate 1000",
        metrics: &[Figure::MsgsPerOp, Figure::LatencyMaxMs("send")],
        ..PLAIN
    },
    Challenge {
        id: "6a",
        title: "Single-Node, Totally-Available Transactions",
        plugin: "txn-rw-register",
        flags: "-w txn-rw-register --node-count 1 --time-limit 20 --rate 1000 --concurrency 2n --consistency-models read-uncommitted --availability total",
        ..PLAIN
    },
    Challenge {
        id: "6b",
        title: "Totally-Available, Read Uncommitted",
        plugin: "txn-rw-register",
        flags: "-w txn-rw-register --node-count 2 --time-limit 20 --rate 1000 --concurrency 2n --consistency-models read-uncommitted --availability total --nemesis partition",
        pattern: Pattern::Middle,
        ..PLAIN
    },
    Challenge {
        id: "6c",
        title: "Totally-Available, Read Committed",
        plugin: "txn-rw-register",
        flags: "-w txn-rw-register --node-count 2 --time-limit 20 --rate 1000 --concurrency 2n --consistency-models read-committed --availability total --nemesis partition",
        pattern: Pattern::Middle,
        ..PLAIN
    },
];
