//! The Gossip Glomers challenges: fly.io's flags and targets (spec §15), and the runs that grade a solution.

use glomers_campaign::targets::{Figure, Target};
use glomers_campaign::trial::spec::TestSpec;
use glomers_checker::checker::Anomaly;
use glomers_simulator::nemesis::{Fault, Faults};
use glomers_simulator::results::Results;

use super::partitions::Pattern;

/// A challenge: the runs that must be valid, and the targets that they must meet.
pub struct Challenge {
    /// The workload's number, followed by a letter if the workload has several parts.
    pub id: &'static str,
    /// The challenge's title on fly.io.
    pub title: &'static str,
    /// The name of the bundled plugin that solves the challenge.
    pub plugin: &'static str,
    /// The settings of the bundled solution, each as `KEY=VALUE`.
    pub settings: &'static [&'static str],
    /// fly.io's flags, which `host test` and Maelstrom both accept.
    pub flags: &'static str,
    /// fly.io's targets. No other limit may fail a solution.
    pub targets: &'static [Target],
    /// Metrics that are shown and have no target.
    pub metrics: &'static [Figure],
    /// The pattern of network partitions that the main run's seed must produce.
    pub(super) pattern: Pattern,
    /// Short runs that precede the main run, because they find a common bug at a small part of its cost.
    pub(super) first: &'static [Series],
    /// The runs that follow the main run. They must be valid, and their metrics do not count.
    pub(super) further: &'static [Series],
}

/// Runs of a challenge that differ only in their seeds.
#[derive(Clone, Copy)]
pub(super) struct Series {
    /// A phrase that follows "failed" in a report, such as " under partitions".
    pub circumstances: &'static str,
    /// Flags that replace or extend those of the challenge.
    pub flags: &'static str,
    /// The pattern of network partitions that each run's seed must produce.
    pub pattern: Pattern,
    pub seeds: u64,
    /// Whether the challenge's targets are measured.
    pub has_targets: bool,
    /// Which failures of these runs fail the challenge.
    pub demand: Demand,
    /// If set, this series runs only after another series has warned about the given anomaly.
    pub suspicion: Option<Anomaly>,
}

/// The pass criterion for the runs of a series.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Demand {
    /// The run must be valid, and not unproven.
    Proof,
    /// The run must have no wrong result, and no node may stop serving permanently. Operations may fail,
    /// because the run is too short or too harsh for some correct designs.
    NoAnomaly,
    /// Like `NoAnomaly`, but native solutions also run every seed instead of a fraction.
    NoAnomalyInAllSeeds,
    /// Like `NoAnomaly`, but messages may remain unread, because a poll may return arbitrarily few.
    NoAnomalyInPolls,
    /// The nodes must neither lose nor invent a value. They may fail, because Maelstrom never sends such requests.
    NoWrongValue,
}

/// The factor by which a bug search's number of seeds is reduced for native solutions.
const SEEDS_PER_REAL_TIME_RUN: u64 = 4;

impl Series {
    /// Whether a run that did not pass fails the challenge.
    pub fn is_failed_by(&self, results: &Results) -> bool {
        use Anomaly::{
            EmptyTransactionGraph, ErrorReply, NetTimeout, NoSuccess, NothingJudged, TooLate, Unseen,
        };
        let is_wrong = |kind| match kind {
            NoSuccess | NothingJudged | EmptyTransactionGraph | ErrorReply | NetTimeout | TooLate => false,
            Unseen => self.demand != Demand::NoAnomalyInPolls,
            _ => true,
        };
        self.demand == Demand::Proof
            || results.aborted.is_some()
            || results.violations.iter().any(|finding| is_wrong(finding.kind))
    }

    /// Reduces the number of seeds for native processes, which wait ten real seconds before their final
    /// reads.
    pub fn in_real_time(self) -> Series {
        let divisor = if matches!(self.demand, Demand::Proof | Demand::NoAnomalyInAllSeeds) {
            1
        } else {
            SEEDS_PER_REAL_TIME_RUN
        };
        Series { seeds: self.seeds / divisor, ..self }
    }
}

/// A run with the challenge's own flags.
pub(super) const MAIN: Series = Series {
    circumstances: "",
    flags: "",
    pattern: Pattern::None,
    seeds: 1,
    has_targets: true,
    demand: Demand::Proof,
    suspicion: None,
};

/// A series with scheduling jitter, which delays nodes as a busy machine does (spec §19.7).
pub(super) const BUSY: Series =
    Series { circumstances: " on a busy machine", flags: "--scheduling-jitter 50", ..MAIN };

/// A series with a partition. It demands no success, because all of its few writes may fall inside the
/// partition or the back-off that follows it.
const PARTITIONED: Series = Series {
    circumstances: " under partitions",
    pattern: Pattern::Long,
    has_targets: false,
    demand: Demand::NoAnomalyInAllSeeds,
    ..MAIN
};

/// A series with the longest partition, which exposes a node that stops retrying. Its load is longer, so that
/// an exponential back-off has time to recover.
const LONGEST_PARTITION: Series = Series {
    circumstances: " after a long partition",
    flags: "--rate 10 --time-limit 32",
    pattern: Pattern::Longest,
    ..PARTITIONED
};

/// A series whose partition lasts until the load ends. It exposes nodes that repair a loss only when a new
/// value arrives. At this rate, the load often ends with a quiet second.
const LATE_PARTITION: Series = Series {
    circumstances: " after a late partition",
    flags: "--rate 2 --time-limit 8",
    pattern: Pattern::Late,
    seeds: 4,
    ..PARTITIONED
};

/// A series with one-way partitions, which lose replies and so expose retries that are not idempotent.
const LOST_REPLIES: Series =
    Series { flags: "--time-limit 8", pattern: Pattern::OneWay, demand: Demand::NoAnomalyInAllSeeds, ..MAIN };

/// A series of many short runs, which exposes stale final reads. It needs many because only the final reads
/// are checked, and staleness is random.
const FINAL_READS: Series =
    Series { flags: "--time-limit 0.5", seeds: 24, demand: Demand::NoAnomalyInAllSeeds, ..MAIN };

/// The defaults of the series that search for bugs which only some seeds trigger. A bug that fails a quarter
/// of the seeds needs the equivalent of 16 runs to be missed in only about 1% of gradings. To keep that
/// cheap, each series provokes one kind of bug with few operations.
const SEARCH: Series = Series { has_targets: false, demand: Demand::NoAnomaly, ..MAIN };

/// A series of many short runs. It cheaply exposes races with `init` and values that are never flushed,
/// because these bugs show only at the start or end of a run. The challenge's other runs add further trials.
const SHORT: Series = Series { circumstances: " in a short run", seeds: 12, ..SEARCH };

/// A series with a high request rate, which makes requests overlap and so exposes races between them.
const DENSE: Series = Series { circumstances: " under a dense load", ..SEARCH };

/// A series with latency, which widens the window between an RPC and its reply. A round trip takes at most 40
/// ms, which is below the usual timeouts. The load is long enough for a slow timer, and small enough for a
/// node that stores one value at a time.
const SLOW_NETWORK: Series = Series {
    circumstances: " with 10 ms of latency",
    flags: "--latency 10 --latency-dist uniform --time-limit 5",
    ..SEARCH
};

/// A series with frequent partitions, which exposes mistakes at their start and end. A back-off that doubles
/// for 8 s still retries before the final reads.
const FLAPPING: Series = Series {
    circumstances: " under frequent partitions",
    flags: "--latency 10 --latency-dist uniform --time-limit 8 --rate 20 --nemesis-interval 1",
    pattern: Pattern::Any,
    seeds: 4,
    ..SEARCH
};

/// A series that starts under a partition. It exposes a limit on retries, and a node that needs its peers in
/// order to start.
const ISOLATED_START: Series = Series { demand: Demand::NoAnomaly, ..LONGEST_PARTITION };

/// A series with non-consecutive values. It exposes a node that confuses a value with its position in a list,
/// or with its offset in a log.
const SCATTERED: Series = Series {
    circumstances: " with values that are not 0, 1, 2 and so on",
    flags: "--scattered-values --rate 20 --time-limit 1",
    demand: Demand::NoWrongValue,
    ..SEARCH
};

const SHORT_BROADCAST: Series = Series { flags: "--time-limit 1", ..SHORT };

const SLOW_BROADCAST: Series = Series {
    flags: "--latency 10 --latency-dist uniform --time-limit 5 --rate 60",
    seeds: 4,
    ..SLOW_NETWORK
};

/// The further runs of 3d and 3e. A cluster of 25 nodes is expensive to start, so there are fewer short runs;
/// the other runs test startup too.
const EFFICIENT_BROADCAST: &[Series] = &[
    LATE_PARTITION,
    // This rate gives more values than any run with the challenge's own flags, which exposes a fixed-size
    // buffer that only some seeds fill.
    Series { flags: "--rate 108", ..PARTITIONED },
    LONGEST_PARTITION,
    Series { flags: "--time-limit 0.3", seeds: 6, ..SHORT },
];

/// A series in which sends and polls contend for one key. With the default flags, most polls are for keys
/// that no client writes any more.
const BUSY_LOG: Series = Series {
    circumstances: " when all clients use one key",
    flags: "--key-count 1 --max-writes-per-key 200 --time-limit 2.5",
    seeds: 2,
    demand: Demand::NoAnomalyInPolls,
    ..SEARCH
};

const SINGLE_LOG: &[Series] = &[
    Series { flags: "--time-limit 0.03", ..SHORT },
    Series {
        flags: "--key-count 1 --max-writes-per-key 200 --rate 20000 --time-limit 0.1",
        seeds: 1,
        ..BUSY_LOG
    },
];

const SHARED_LOG: &[Series] = &[Series { flags: "--time-limit 0.03", ..SHORT }, BUSY_LOG];

/// A series of long transactions that conflict on a few keys, which exposes isolation anomalies.
const CONFLICTS: Series =
    Series { flags: "--key-count 2 --max-txn-length 8 --rate 20000 --time-limit 0.06", ..DENSE };

const REPLICATED_TRANSACTIONS: &[Series] = &[
    Series { flags: "--time-limit 0.01", ..SHORT },
    CONFLICTS,
    // The high limit on writes per key keeps the keys in use, so that writes which arrive late are still
    // read.
    Series {
        flags: "--latency 10 --latency-dist uniform --time-limit 8 --rate 60 --nemesis-interval 1 --max-txn-length 8 --max-writes-per-key 10000",
        seeds: 2,
        ..FLAPPING
    },
    ISOLATED_START,
];

/// The challenges, sorted by the CPU time that published Go solutions take. The parts of a workload must stay
/// in their order, because the verdict on one can decide whether the next is tested.
const CHEAPEST_FIRST: [&str; 14] =
    ["1", "3a", "4", "3b", "2", "3c", "6a", "6b", "6c", "5a", "5b", "5c", "3d", "3e"];

impl Challenge {
    /// The flags of `host test` that run the challenge in the simulator. Where fly.io sets no latency,
    /// messages take about a millisecond: between real processes some overtake others, and in virtual time
    /// none would.
    pub fn spec(&self) -> TestSpec {
        let exact = self.exact_spec();
        let has_races = exact.latency == 0 && exact.node_count > Some(1);
        if has_races { self.spec_with("--latency 1 --latency-dist exponential") } else { exact }
    }

    /// The flags that run the challenge as Maelstrom does. Latency targets were set with Maelstrom's
    /// head-of-line blocking, which lowers the measured latency (spec §19.4).
    pub fn exact_spec(&self) -> TestSpec {
        self.spec_with(if self.is_timed() { "--head-of-line" } else { "" })
    }

    fn spec_with(&self, more: &str) -> TestSpec {
        format!("{} {more}", self.flags).parse().expect("the flags of a challenge are valid")
    }

    /// The faults that a solution must tolerate.
    pub fn faults(&self) -> Faults {
        let has_partitions = self.further.iter().any(|series| series.pattern != Pattern::None);
        has_partitions.then_some(Fault::Partition).into_iter().collect()
    }

    /// Whether this is another part with the same runs, so that a solution of one may meet the targets of the other.
    pub(super) fn has_runs_of(&self, other: &Challenge) -> bool {
        self.flags == other.flags && !self.targets.is_empty()
    }

    /// The number that all parts of a workload share: 3 for `3c`.
    pub fn number(&self) -> u8 {
        self.id.as_bytes()[0] - b'0'
    }

    /// The letter of the challenge's part: `c` for `3c`.
    pub fn part(&self) -> Option<char> {
        self.id.chars().nth(1)
    }

    /// The series that replaces consecutive values with scattered ones, if this workload's values are
    /// consecutive.
    pub(super) fn scattered(&self) -> Option<Series> {
        matches!(self.number(), 3 | 5 | 6).then_some(SCATTERED)
    }

    /// The challenge's position in the grading order.
    pub(super) fn rank(&self) -> usize {
        CHEAPEST_FIRST.iter().position(|id| *id == self.id).expect("every challenge has a rank")
    }

    /// Whether the challenge has a latency target, which a busy machine can make a solution miss.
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
    targets: &[],
    metrics: &[],
    pattern: Pattern::None,
    first: &[],
    further: &[],
};

/// All challenges, in fly.io's order.
pub const CHALLENGES: &[Challenge] = &[
    Challenge {
        id: "1",
        title: "Echo",
        plugin: "echo",
        flags: "-w echo --node-count 1 --time-limit 10",
        further: &[Series { flags: "--rate 1000 --time-limit 1", ..DENSE }],
        ..PLAIN
    },
    Challenge {
        id: "2",
        title: "Unique ID Generation",
        plugin: "unique-ids",
        flags: "-w unique-ids --time-limit 30 --rate 1000 --node-count 3 --availability total --nemesis partition",
        pattern: Pattern::Middle,
        further: &[
            Series { flags: "--time-limit 0.01", ..SHORT },
            Series { flags: "--rate 100000 --time-limit 0.03", ..DENSE },
            ISOLATED_START,
            // Four times as many random IDs make a collision about 16 times as likely.
            Series {
                circumstances: " with 120,000 IDs",
                flags: "--rate 10000 --time-limit 12",
                suspicion: Some(Anomaly::DuplicateId),
                ..SEARCH
            },
        ],
        ..PLAIN
    },
    Challenge {
        id: "3a",
        title: "Single-Node Broadcast",
        plugin: "broadcast",
        flags: "-w broadcast --node-count 1 --time-limit 20 --rate 10",
        further: &[SHORT_BROADCAST, Series { flags: "--rate 1000 --time-limit 0.3", seeds: 2, ..DENSE }],
        ..PLAIN
    },
    Challenge {
        id: "3b",
        title: "Multi-Node Broadcast",
        plugin: "broadcast",
        flags: "-w broadcast --node-count 5 --time-limit 20 --rate 10",
        metrics: &[Figure::MsgsPerOp],
        further: &[SHORT_BROADCAST, SLOW_BROADCAST],
        ..PLAIN
    },
    Challenge {
        id: "3c",
        title: "Fault Tolerant Broadcast",
        plugin: "broadcast",
        flags: "-w broadcast --node-count 5 --time-limit 20 --rate 10 --nemesis partition",
        metrics: &[Figure::MsgsPerOp],
        pattern: Pattern::Long,
        further: &[
            Series { seeds: 12, ..LATE_PARTITION },
            LONGEST_PARTITION,
            FLAPPING,
            SHORT_BROADCAST,
            SLOW_BROADCAST,
        ],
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
        further: EFFICIENT_BROADCAST,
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
        further: EFFICIENT_BROADCAST,
        ..PLAIN
    },
    Challenge {
        id: "4",
        title: "Grow-Only Counter",
        plugin: "g-counter",
        flags: "-w g-counter --node-count 3 --rate 100 --time-limit 20 --nemesis partition",
        metrics: &[Figure::MsgsPerOp],
        pattern: Pattern::Long,
        further: &[
            FINAL_READS,
            LATE_PARTITION,
            LOST_REPLIES,
            Series { seeds: 6, ..SLOW_NETWORK },
            FLAPPING,
            ISOLATED_START,
        ],
        ..PLAIN
    },
    Challenge {
        id: "5a",
        title: "Single-Node Kafka-Style Log",
        plugin: "kafka",
        flags: "-w kafka --node-count 1 --concurrency 2n --time-limit 20 --rate 1000",
        first: SINGLE_LOG,
        further: SINGLE_LOG,
        ..PLAIN
    },
    Challenge {
        id: "5b",
        title: "Multi-Node Kafka-Style Log",
        plugin: "kafka-lin-kv",
        flags: "-w kafka --node-count 2 --concurrency 2n --time-limit 20 --rate 1000",
        metrics: &[Figure::MsgsPerOp, Figure::LatencyMaxMs("send")],
        first: &[Series { seeds: 1, ..BUSY_LOG }],
        further: SHARED_LOG,
        ..PLAIN
    },
    Challenge {
        id: "5c",
        title: "Efficient Kafka-Style Log",
        plugin: "kafka",
        flags: "-w kafka --node-count 2 --concurrency 2n --time-limit 20 --rate 1000",
        metrics: &[Figure::MsgsPerOp, Figure::LatencyMaxMs("send")],
        first: &[Series { seeds: 1, ..BUSY_LOG }],
        further: SHARED_LOG,
        ..PLAIN
    },
    Challenge {
        id: "6a",
        title: "Single-Node, Totally-Available Transactions",
        plugin: "txn-rw-register",
        flags: "-w txn-rw-register --node-count 1 --time-limit 20 --rate 1000 --concurrency 2n --consistency-models read-uncommitted --availability total",
        further: &[Series { flags: "--time-limit 0.01", ..SHORT }, CONFLICTS],
        ..PLAIN
    },
    Challenge {
        id: "6b",
        title: "Totally-Available, Read Uncommitted",
        plugin: "txn-rw-register",
        flags: "-w txn-rw-register --node-count 2 --time-limit 20 --rate 1000 --concurrency 2n --consistency-models read-uncommitted --availability total --nemesis partition",
        pattern: Pattern::Middle,
        further: REPLICATED_TRANSACTIONS,
        ..PLAIN
    },
    Challenge {
        id: "6c",
        title: "Totally-Available, Read Committed",
        plugin: "txn-rw-register",
        flags: "-w txn-rw-register --node-count 2 --time-limit 20 --rate 1000 --concurrency 2n --consistency-models read-committed --availability total --nemesis partition",
        pattern: Pattern::Middle,
        further: REPLICATED_TRANSACTIONS,
        ..PLAIN
    },
];
