//! The options of a test, each with its flag and default. Workload-specific options are in the workloads' files.

use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::sync::LazyLock;
use std::time::Duration;

use bytesize::ByteSize;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{ArgAction, ArgMatches, Args, ValueEnum};
use glomers_checker::checker::availability::Availability;
use glomers_simulator::nemesis::{Fault, Faults};
use glomers_simulator::network::{Distribution, LinkMode};
use glomers_simulator::random::Probability;
use glomers_simulator::rejection::ProtocolViolations;
use glomers_simulator::strategies::{Delay, MessageLoops, Strategies};
use glomers_simulator::{Strict, workload};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::notation::{self, Notation};
use super::option_set::{OptionSet, Options, Schema};
use super::units::{duration, duration_or_zero, milliseconds, seconds};
use crate::trial::swarm::{DEFAULT_STRATEGIES, Parts};

/// The fields of a [`TestSpec`](super::TestSpec).
#[derive(Args, Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct TestOptions {
    /// Workload that generates and checks client operations.
    ///
    /// Takes the name of a built-in workload, or a workload component: a path, or a name such as `lock` for
    /// `plugins/lock-workload.wasm`.
    #[arg(short, long, value_name = "NAME", default_value = "lin-kv")]
    pub workload: String,

    /// Number of nodes (5 by default).
    ///
    /// With this flag, the nodes are named n0, n1 and so on. It overrides --nodes.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=10_000), help_heading = "Cluster")]
    pub node_count: Option<u32>,

    /// Comma-separated node names.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', help_heading = "Cluster")]
    pub nodes: Vec<String>,

    /// Add a node with this name. Can be repeated.
    ///
    /// By default, the nodes are n1 to n5.
    #[arg(short, long, value_name = "NAME", help_heading = "Cluster")]
    pub node: Vec<String>,

    /// Read node names from FILE, one per line.
    #[arg(long, value_name = "FILE", help_heading = "Cluster")]
    #[serde(with = "notation")]
    pub nodes_file: Option<PathBuf>,

    /// Start each node at a random time within MS milliseconds.
    ///
    /// With 0, all nodes start at the same time.
    #[arg(long, value_name = "MS", default_value = "200", value_parser = milliseconds, help_heading = "Cluster")]
    pub start_spread: u64,

    /// Delay nodes at random, as on a busy machine.
    ///
    /// Each delay is shorter than MS milliseconds.
    #[arg(long, value_name = "MS", default_value = "0", value_parser = milliseconds, help_heading = "Cluster")]
    pub scheduling_jitter: u64,

    /// Pass a setting to the plugin. Can be repeated.
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = setting, help_heading = "Cluster")]
    #[serde(rename = "set")]
    pub settings: Vec<(String, String)>,

    /// Run a different plugin on one node, such as `n2=v1.wasm`.
    ///
    /// Use it to test a cluster of mixed versions. Can be repeated.
    #[arg(long, value_name = "NODE=PLUGIN", value_parser = node_plugin, help_heading = "Cluster")]
    pub node_plugin: Vec<(String, String)>,

    /// Let a plugin play the service NAME, such as `payments=./fake`. Can be repeated.
    ///
    /// It stands in for `host serve --service`. `--nemesis service` makes calls to it fail.
    #[arg(long, value_name = "NAME=PLUGIN", value_parser = fake, help_heading = "Cluster")]
    pub service: Vec<(String, String)>,

    /// Start the timers of all nodes before the load.
    ///
    /// By default, a plugin's timers and the calls of its `init` wait for its first message, as they do under
    /// Maelstrom. With this flag, the load waits for those calls. `host hunt` always enables it.
    #[arg(long, help_heading = "Cluster")]
    pub start_timers: bool,

    /// Set an environment variable for --program. Can be repeated.
    #[arg(long, value_name = "KEY=VALUE", value_parser = setting, help_heading = "Cluster")]
    pub env: Vec<(String, String)>,

    /// Memory limit for each node.
    ///
    /// With --program, the default is 1GiB.
    #[arg(long, value_name = "SIZE", default_value = "256MiB", help_heading = "Cluster")]
    #[serde(with = "notation")]
    pub max_memory: ByteSize,

    /// CPU time limit for one event, such as `500ms` or `5s`.
    ///
    /// The limit also applies to each call into a workload component. The call that checks a history may take
    /// twelve times as long.
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = duration, help_heading = "Cluster")]
    #[serde(with = "notation")]
    pub event_timeout: Duration,

    /// Time to queue a node's outgoing messages after init.
    ///
    /// Messages to other nodes and to services are queued until this time has passed, or until an incoming
    /// message shows that the cluster is up. `0s` disables the queue.
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = duration_or_zero, help_heading = "Cluster")]
    #[serde(with = "notation")]
    pub cluster_wait: Duration,

    /// Time after which a client request expires.
    ///
    /// A later reply is dropped. `0s` disables the timeout.
    #[arg(long, value_name = "TIME", default_value = "4900ms", value_parser = duration_or_zero, help_heading = "Cluster")]
    #[serde(with = "notation")]
    pub request_timeout: Duration,

    /// Number of concurrent clients.
    ///
    /// Takes a number, or a multiple of the node count such as `2n`. The default for lin-kv is `2n`.
    #[arg(long, value_name = "N", default_value = "1n", help_heading = "Load")]
    #[serde(with = "notation")]
    pub concurrency: Concurrency,

    /// Mean operations per second, over all clients.
    #[arg(long, allow_negative_numbers = true, value_name = "R", default_value_t = 5.0, value_parser = rate, help_heading = "Load")]
    pub rate: f64,

    /// Duration of the load, in seconds.
    #[arg(long, allow_negative_numbers = true, value_name = "S", default_value = "60", value_parser = positive, help_heading = "Load")]
    pub time_limit: f64,

    /// Workload-specific options.
    #[command(flatten)]
    #[serde(flatten)]
    pub workload_flags: workload::Flags,

    /// Mean one-way latency between nodes, in milliseconds.
    #[arg(long, allow_negative_numbers = true, value_name = "MS", default_value = "0", value_parser = milliseconds, help_heading = "Network")]
    pub latency: u64,

    /// Distribution of network and disk latencies.
    #[arg(long, value_name = "D", default_value = "constant", value_parser = distribution(), help_heading = "Network")]
    pub latency_dist: Distribution,

    /// Probability that a message between nodes is lost (0 to 1).
    #[arg(long, value_name = "P", default_value = "0", help_heading = "Network")]
    #[serde(with = "notation")]
    pub loss: Probability,

    /// Probability that a message between nodes is delivered twice (0 to 1).
    #[arg(long, value_name = "P", default_value = "0", help_heading = "Network")]
    #[serde(with = "notation")]
    pub duplicate: Probability,

    /// Probability that a one-way link is slow (0 to 1).
    ///
    /// A slow link has ten times the latency for the whole run.
    #[arg(long, value_name = "P", default_value = "0", help_heading = "Network")]
    #[serde(with = "notation")]
    pub slow_links: Probability,

    /// Probability that a pair of nodes is connected in only one direction (0 to 1).
    ///
    /// The other direction is cut for the whole run.
    #[arg(long, value_name = "P", default_value = "0", help_heading = "Network")]
    #[serde(with = "notation")]
    pub one_way_cuts: Probability,

    /// Delivery guarantees of the links between nodes.
    ///
    /// `ordered` links behave like TCP. They never reorder or duplicate messages, and a fault or a lost
    /// message drops all traffic until the nodes reconnect. `connections` also sends `disconnected` and
    /// `reconnected` messages to both nodes.
    #[arg(long, value_name = "MODE", default_value = "unordered", value_parser = links(), help_heading = "Network")]
    pub links: LinkMode,

    /// Reproduce Maelstrom's head-of-line blocking.
    ///
    /// A message can then be delayed by another message to the same receiver that is due later.
    #[arg(long, help_heading = "Network")]
    pub head_of_line: bool,

    /// Number of replicas of the lww-kv service.
    #[arg(long, value_name = "N", default_value = "2", value_parser = replicas, help_heading = "Network")]
    pub lww_replicas: NonZeroUsize,

    /// Merge the replicas of lww-kv, so that they eventually converge.
    ///
    /// In Maelstrom, they never do.
    #[arg(long, help_heading = "Network")]
    pub lww_merge: bool,

    /// Mean latency of a disk sync, in milliseconds.
    ///
    /// It follows the distribution of --latency-dist.
    #[arg(long, value_name = "MS", default_value = "2", value_parser = milliseconds, help_heading = "Cluster")]
    pub sync_latency: u64,

    /// Capacity of each node's disk.
    #[arg(long, value_name = "SIZE", default_value = "1GiB", help_heading = "Cluster")]
    #[serde(with = "notation")]
    pub max_disk: ByteSize,

    /// Maximum size of one value on a node's disk.
    #[arg(long, value_name = "SIZE", default_value = "64MiB", help_heading = "Cluster")]
    #[serde(with = "notation")]
    pub max_value: ByteSize,

    /// Faults to inject, such as `partition,kill,pause`.
    #[arg(long, value_name = "F,F", action = ArgAction::Append, long_help = faults(), help_heading = "Faults")]
    #[serde(with = "notation")]
    pub nemesis: Option<Faults>,

    /// Let the wall clocks of the nodes differ by up to TIME, such as `50ms`.
    ///
    /// Pass the largest difference that your design allows, or `0s`. Monotonic clocks are not affected. This
    /// flag replaces the fault `skew`. Without --nemesis, `host hunt` uses `4m`.
    #[arg(long, value_name = "TIME", value_parser = duration_or_zero, help_heading = "Faults")]
    #[serde(with = "notation")]
    pub(crate) max_skew: Option<Duration>,

    /// Operator actions to send to the nodes.
    ///
    /// Takes `none`, or a comma-separated list of `add-node`, `remove-node`, `transfer-leadership`, `compact`
    /// and any other action that the nodes handle. `host hunt` defaults to the actions that the plugin
    /// declares.
    #[arg(long, value_name = "LIST", value_delimiter = ',', help_heading = "Faults")]
    pub actions: Vec<String>,

    /// Mean time between nemesis operations, in seconds.
    ///
    /// Each operation starts or ends a fault.
    #[arg(long, allow_negative_numbers = true, value_name = "S", default_value = "10", value_parser = positive, help_heading = "Faults")]
    pub nemesis_interval: f64,

    /// Randomize the configuration for each seed (swarm testing).
    ///
    /// PARTS is a comma-separated subset of the following. The default is all of them.
    ///
    /// `configurations` enables a random subset of the faults, and randomizes every cluster, load and network
    /// option that you did not set.
    ///
    /// `delays` makes links temporarily slow.
    ///
    /// `bursts` temporarily sends all requests to one node, or pauses the clients.
    ///
    /// `ambushes` aims faults at the busiest node, or at one that has just sent a rare message.
    #[arg(long, value_name = "PARTS", num_args = 0..=1, require_equals = true,
        default_missing_value = "configurations,delays,bursts,ambushes", help_heading = "Faults")]
    #[serde(with = "notation")]
    pub swarm: Option<Parts>,

    /// Enable search strategies that expose rare bugs.
    ///
    /// LIST is `none`, or a comma-separated subset of the following. The default is all of them.
    ///
    /// `rounds` injects one fault after another, without healing and under sparse load.
    ///
    /// `triggers` ends a round on a rare message, a disk sync, an acknowledgement or an assertion.
    ///
    /// `restarts` restarts nodes instantly, so that they receive messages that were in flight. Some runs
    /// crash a node during a sync, let it write, and crash it again.
    ///
    /// `holds` delays messages and their duplicates until a round ends.
    ///
    /// `continuations` lets a hunt repeat a run up to a rare situation, and continue from there with other
    /// seeds.
    ///
    /// `overlaps` slows down one node's disk or links while others are crashed or cut off.
    ///
    /// `requests` sends requests during a disk sync, and right after an acknowledgement or a fault.
    ///
    /// `clients` makes some clients give up early, and some send a failed request again.
    ///
    /// `outages` gives some runs one outage of up to eight minutes. Others cut a node off its peers and
    /// services until the rest have taken over, and set a wall clock meanwhile.
    ///
    /// `messages` adds quiet runs in which one message is lost, late or repeated, or its sender or receiver stops.
    #[arg(long, value_name = "LIST", num_args = 0..=1, require_equals = true,
        default_missing_value = DEFAULT_STRATEGIES, help_heading = "Faults")]
    #[serde(with = "notation")]
    pub strategies: Option<Strategies>,

    /// Switch to SEED at this time after the load starts.
    ///
    /// SEED chooses the remaining faults of the `rounds` strategy. A hunt prints this flag in the command
    /// that reproduces a run which it continued with another seed. Can be repeated.
    #[arg(long, value_name = "NANOSECONDS=SEED", value_parser = branch, hide = true)]
    pub branch: Vec<(u64, u64)>,

    /// Choose the value of a setting at random for each seed.
    ///
    /// For example, `batch-size=1,4,1000` gives each run one of three values. KEY is a plugin setting, or an
    /// environment variable with --program. `settings=declared` varies every setting that the nodes declare,
    /// as a hunt does. Can be repeated.
    #[arg(long, value_name = "KEY=V1,V2", value_parser = choices, help_heading = "Cluster")]
    pub vary: Vec<(String, String)>,

    /// Deliver in-flight messages to a node that has restarted.
    ///
    /// Replies to calls that the node made before the restart are still lost.
    #[arg(long, hide = true)]
    pub keep_in_flight: bool,

    /// Make a node's timers take FACTOR times as long.
    ///
    /// The node's clock is not affected. Like other faults, the slowdown ends before the final reads. Can be
    /// repeated.
    #[arg(long, value_name = "NODE=FACTOR", value_parser = slow_timers, hide = true)]
    pub slow_timers: Vec<(String, u32)>,

    /// Reduce these delays to at most 1 ms when the faults end.
    ///
    /// Without LIST, all three delays are reduced. A hunt chooses random values for the delays that you did
    /// not set, and adds those delays to this list.
    #[arg(long, value_name = "LIST", value_delimiter = ',', num_args = 0..=1, require_equals = true,
        default_missing_value = "latency,scheduling-jitter,sync-latency", hide = true)]
    pub(crate) transient_delays: Vec<Delay>,

    /// Use scattered integers as keys and values, instead of consecutive ones.
    ///
    /// Maelstrom uses 0, 1, 2 and so on, which can hide a bug that confuses values with list positions.
    #[arg(long, help_heading = "Load")]
    pub(crate) scattered_values: bool,

    /// Swap even if the state cannot be migrated.
    ///
    /// Applies to `--nemesis swap=FILE`. The new plugin then starts without the old plugin's state.
    #[arg(long, help_heading = "Faults")]
    pub swap_fresh: bool,

    /// Minimum fraction of operations that must succeed.
    ///
    /// Takes a number from 0 to 1, or `total`.
    #[arg(long, value_name = "X", value_parser = Availability::read, help_heading = "Verdict")]
    #[serde(with = "notation")]
    pub availability: Option<Availability>,

    /// Fail on any output that makes Maelstrom stop reading from a node.
    ///
    /// That is a line that is not a message, a wrong `src`, or a message to an unknown destination, to a node
    /// that has not started, or to a client that has gone. `--strict=answers` is the default: it fails only
    /// wrong results.
    #[arg(long, value_parser = strict(), value_name = "WHAT", num_args = 0..=1, require_equals = true, default_missing_value = "all",
        help_heading = "Verdict")]
    pub strict: Option<Strict>,

    /// Whether output that Maelstrom would reject makes a run invalid.
    ///
    /// Maelstrom stops reading from a node after a line that is not a message, or that has an unknown `src`
    /// or `dest`. It discards a reply with a wrong `in_reply_to`. The default is `auto`. When
    /// replaying a schedule that does not record this flag, the default is `warn`. `host challenges` and
    /// `host dev` use `fail`.
    #[arg(long, value_name = "WHAT", help_heading = "Verdict")]
    pub protocol_violations: Option<ProtocolViolations>,

    /// What to do when nodes seem to send messages in an endless loop.
    ///
    /// By default, a simulated run stops when it detects a loop. A hunt also slows down long chains of
    /// messages that it cannot identify as loops. A replay handles loops in the same way as the recorded run.
    #[arg(long, value_name = "WHAT", help_heading = "Verdict")]
    pub message_loops: Option<MessageLoops>,

    /// Check an invariant over all node states after every event.
    ///
    /// EXPRESSION is written in the Common Expression Language (cel.dev). It can use `nodes`, a list of
    /// objects with `id` and `state`, and `time`, in seconds. The plugin must export `inspect`. The word
    /// `declared` stands for the invariants that the nodes declare, which a hunt checks unless you pass
    /// others or `none`. Can be repeated.
    ///
    /// Example: `nodes.filter(n, n.state.role == "leader").size() <= 1`
    #[arg(long, value_name = "EXPRESSION", help_heading = "Verdict")]
    pub invariant: Vec<String>,

    /// Read named invariants from a TOML file.
    ///
    /// Each line has the form `"name" = 'expression'`.
    #[arg(long, value_name = "FILE", help_heading = "Verdict")]
    #[serde(with = "notation")]
    pub invariants: Option<PathBuf>,

    /// Check that the cluster recovers after the faults end.
    ///
    /// After the load, the test ends all faults. Every node must then complete requests again, and the
    /// replicas must converge. A value that arrives after the final reads counts as late, not as lost.
    /// `host hunt` enables this check unless you pass `--liveness=off`.
    #[arg(long, value_enum, value_name = "MODE", num_args = 0..=1, require_equals = true, default_missing_value = "all",
        help_heading = "Verdict")]
    pub liveness: Option<LivenessMode>,

    /// Time limit for each stage of --liveness and --final-invariant.
    #[arg(long, value_name = "TIME", default_value = "5m", value_parser = duration, help_heading = "Verdict")]
    #[serde(with = "notation")]
    pub recovery_time: Duration,

    /// Marks a run of `host shell`. Such a run does not fail merely because few operations succeeded.
    #[arg(long, hide = true)]
    pub(crate) shell: bool,

    /// The plugin builds that the `swap-to` entries of a schedule refer to.
    #[arg(long, hide = true, value_name = "FILE")]
    pub(crate) build: Vec<String>,

    /// How long the cluster takes to serve requests again after it loses a node.
    ///
    /// A hunt makes its faults and its runs longer in proportion to this value. For a plugin, or a
    /// program that uses sockets, a hunt measures the value unless you pass this flag.
    #[arg(long, value_name = "TIME", default_value = "1s", value_parser = duration, help_heading = "Verdict")]
    #[serde(with = "notation")]
    pub failover_time: Duration,

    /// The failover time after a crash, in whole seconds. A hunt sets this flag if that time is much shorter
    /// than --failover-time, and then scales most runs to the shorter time.
    #[arg(long, value_name = "SECONDS", hide = true, value_parser = clap::value_parser!(u16).range(1..=600))]
    pub(crate) crash_failover: Option<u16>,

    /// Check that an invariant eventually holds after the faults end.
    ///
    /// Takes the same expressions as --invariant. Can be repeated.
    #[arg(long, value_name = "EXPRESSION", help_heading = "Verdict")]
    pub final_invariant: Vec<String>,
}

impl Options for TestOptions {
    fn schema() -> &'static Schema<Self> {
        static SCHEMA: LazyLock<Schema<TestOptions>> = LazyLock::new(Schema::default);
        &SCHEMA
    }

    fn combine_repeated(&mut self, matches: &ArgMatches) {
        let lists = matches.get_many::<Faults>("nemesis").into_iter().flatten().cloned();
        self.nemesis = lists.reduce(|all, later| all.followed_by(&later)).or(self.nemesis.take());
    }
}

impl Default for TestOptions {
    fn default() -> Self {
        Self::clone(&OptionSet::<Self>::default())
    }
}

/// `--liveness`: which faults end before the cluster has to make progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LivenessMode {
    /// End all faults at once.
    All,
    /// First end only the faults among a majority of the nodes, which must then make progress without the
    /// others.
    Majority,
    /// Do not check liveness.
    Off,
}

/// `--concurrency`: a number, or a multiple of the number of nodes.
#[derive(Clone, Copy, Debug)]
pub enum Concurrency {
    /// A total number of workers.
    Workers(usize),
    /// A number of workers per node.
    PerNode(usize),
}

impl std::str::FromStr for Concurrency {
    type Err = String;

    fn from_str(text: &str) -> Result<Concurrency, String> {
        let (digits, make): (_, fn(usize) -> Concurrency) = match text.strip_suffix('n') {
            Some(digits) => (digits, Concurrency::PerNode),
            None => (text, Concurrency::Workers),
        };
        match digits.parse() {
            Ok(count @ 1..) => Ok(make(count)),
            _ => Err("must be a positive integer, or a multiple of the node count such as 2n".to_owned()),
        }
    }
}

impl Notation for Concurrency {
    fn write(&self) -> Value {
        match *self {
            Concurrency::Workers(count) => count.into(),
            Concurrency::PerNode(count) => format!("{count}n").into(),
        }
    }

    fn read(text: &str) -> Result<Self, String> {
        text.parse()
    }
}

/// Parses a setting of the form `KEY=VALUE`.
pub fn setting(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("must have the form KEY=VALUE")?;
    Ok((key.to_owned(), value.to_owned()))
}

fn choices(text: &str) -> Result<(String, String), String> {
    setting(text)
        .ok()
        .filter(|(key, values)| !key.is_empty() && !values.is_empty())
        .ok_or_else(|| "must have the form KEY=V1,V2, such as batch-size=1,4,1000".to_owned())
}

fn node_plugin(text: &str) -> Result<(String, String), String> {
    setting(text)
        .ok()
        .filter(|(node, plugin)| !node.is_empty() && !plugin.is_empty())
        .ok_or_else(|| "must have the form NODE=PLUGIN, such as n2=v1.wasm".to_owned())
}

fn fake(text: &str) -> Result<(String, String), String> {
    let parsed = setting(text)
        .ok()
        .filter(|(name, plugin)| glomers_protocol::file_name(name) == *name && !plugin.is_empty());
    match parsed.ok_or("must have the form NAME=PLUGIN, such as payments=./fake")? {
        (_, plugin) if plugin.starts_with("nats:") || plugin.contains("://") => {
            Err("a test cannot call a real address; pass a plugin that plays the service, such as ./fake"
                .to_owned())
        }
        fake => Ok(fake),
    }
}

fn links() -> impl TypedValueParser<Value = LinkMode> {
    PossibleValuesParser::new(["unordered", "ordered", "connections"]).map(|name| match &*name {
        "ordered" => LinkMode::Ordered,
        "connections" => LinkMode::Connections,
        _ => LinkMode::Unordered,
    })
}

fn branch(text: &str) -> Result<(u64, u64), String> {
    let numbers = text.split_once('=').and_then(|(time, seed)| time.parse().ok().zip(seed.parse().ok()));
    let numbers = numbers.filter(|(time_ns, _)| *time_ns <= 10_u64.pow(18));
    numbers.ok_or_else(|| "expected two whole numbers, such as 1500000000=7".to_owned())
}

fn slow_timers(text: &str) -> Result<(String, u32), String> {
    let parsed =
        text.rsplit_once('=').and_then(|(node, factor)| Some((node.to_owned(), factor.parse().ok()?)));
    parsed.filter(|(_, factor)| (1..=1_000).contains(factor)).ok_or_else(|| {
        "must have the form NODE=FACTOR with a whole factor from 1 to 1000, such as n1=3".to_owned()
    })
}

/// Returns the long help of `--nemesis`, which lists all faults.
fn faults() -> String {
    let known = Fault::names().join(", ");
    format!(
        "Faults to inject, as a comma-separated list. Can be repeated.\n\nThe faults are: {known}. `none` removes the faults of a project's test.\n\n\
         `service` makes calls to lin-kv and the other services fail, as they can on NATS. `restore` restarts nodes on \
         older copies of their disks. `give-up` makes clients stop waiting for replies early.\n\n\
         `swap=FILE` hot swaps the plugin for FILE and back, on one node or on all.\n\n\
         `upgrade=FILE` restarts each node with the plugin FILE on the same disk. With `rollback`, nodes are also \
         restarted with their original plugin."
    )
}

fn strict() -> impl TypedValueParser<Value = Strict> {
    PossibleValuesParser::new(["answers", "all"])
        .map(|name| if name == "all" { Strict::All } else { Strict::Answers })
}

fn distribution() -> impl TypedValueParser<Value = Distribution> {
    let names = Distribution::ALL.map(Distribution::as_str);
    PossibleValuesParser::new(names).map(|name| name.parse().expect("it is one of the names"))
}

fn replicas(text: &str) -> Result<NonZeroUsize, String> {
    let count = text.parse().ok().filter(|count: &NonZeroUsize| count.get() <= 1_000);
    count.ok_or_else(|| "must be from 1 to 1000".to_owned())
}

fn rate(text: &str) -> Result<f64, String> {
    match text.parse() {
        Ok(rate) if (0.0..=1e9).contains(&rate) => Ok(rate),
        _ => Err("must be a number from 0 to 10^9".to_owned()),
    }
}

fn positive(text: &str) -> Result<f64, String> {
    match seconds(text)? {
        number if number > 0.0 && number <= 1e9 => Ok(number),
        _ => Err("must be greater than 0 and at most 10^9".to_owned()),
    }
}
