//! The options of a test, each with its flag and default. Workload-specific options are in the workloads' files.

use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::sync::LazyLock;
use std::time::Duration;

use bytesize::ByteSize;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, ValueEnum};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::notation::{self, Notation};
use super::option_set::{OptionSet, Options, Schema};
use super::units::{duration, duration_or_zero, milliseconds, seconds};
use crate::bench::Strict;
use crate::bench::nemesis::{Fault, Faults};
use crate::bench::network::{Distribution, LinkMode};
use crate::bench::random::Probability;
use crate::bench::strategies::Strategies;
use crate::checker::availability::Availability;
use crate::trial::swarm::Parts;
use crate::workload;

/// The fields of a [`TestSpec`](super::TestSpec).
#[derive(Args, Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct TestOptions {
    /// The workload: what clients ask of the nodes. A name, or a component that is one: a path, or `lock` for
    /// `plugins/lock-workload.wasm`.
    #[arg(short, long, value_name = "NAME", default_value = "lin-kv")]
    pub workload: String,

    /// Number of nodes, n0 to n(N-1). Overrides --nodes.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=10_000), help_heading = "Cluster")]
    pub node_count: Option<u32>,

    /// Node names, comma separated.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', help_heading = "Cluster")]
    pub nodes: Vec<String>,

    /// A node's name; may be repeated. Without any: n1 to n5.
    #[arg(short, long, value_name = "NAME", help_heading = "Cluster")]
    pub node: Vec<String>,

    /// A file with node names, one a line.
    #[arg(long, value_name = "FILE", help_heading = "Cluster")]
    #[serde(with = "notation")]
    pub nodes_file: Option<PathBuf>,

    /// Start the nodes one after another, each at a random time within this many milliseconds. 0: all at once.
    #[arg(long, value_name = "MS", default_value = "200", value_parser = milliseconds, help_heading = "Cluster")]
    pub start_spread: u64,

    /// Make nodes wait for the processor, each time for a random while of less than this many milliseconds, as on a busy
    /// machine.
    #[arg(long, value_name = "MS", default_value = "0", value_parser = milliseconds, help_heading = "Cluster")]
    pub scheduling_jitter: u64,

    /// A setting for the plugin. May be repeated.
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = setting, help_heading = "Cluster")]
    #[serde(rename = "set")]
    pub settings: Vec<(String, String)>,

    /// Run this plugin on one node instead of --plugin, such as n2=v1.wasm. May be repeated.
    #[arg(long, value_name = "NODE=PLUGIN", value_parser = node_plugin, help_heading = "Cluster")]
    pub node_plugin: Vec<(String, String)>,

    /// Start the timers of all nodes when the load starts. By default, a plugin's timers wait for its first message, as under
    /// Maelstrom. Hunts always pass this flag.
    #[arg(long, help_heading = "Cluster")]
    pub start_timers: bool,

    /// An environment variable for the program of --program. May be repeated.
    #[arg(long, value_name = "KEY=VALUE", value_parser = setting, help_heading = "Cluster")]
    pub env: Vec<(String, String)>,

    /// Memory each node may use. With --program the default is 1GiB.
    #[arg(long, value_name = "SIZE", default_value = "256MiB", help_heading = "Cluster")]
    #[serde(with = "notation")]
    pub max_memory: ByteSize,

    /// Wall-clock time one event may take. A workload of your own has the same for a call, and twelve times as long to judge a
    /// history.
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = duration, help_heading = "Cluster")]
    #[serde(with = "notation")]
    pub event_timeout: Duration,

    /// How long after init a node holds back what its plugin sends to nodes and services, unless a message comes first: it
    /// shows that the cluster is up. 0s: hold nothing back.
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = duration_or_zero, help_heading = "Cluster")]
    #[serde(with = "notation")]
    pub cluster_wait: Duration,

    /// How long a client's request may wait for its answer. Then it is forgotten, and a later answer is dropped. 0s: for
    /// ever.
    #[arg(long, value_name = "TIME", default_value = "4900ms", value_parser = duration_or_zero, help_heading = "Cluster")]
    #[serde(with = "notation")]
    pub request_timeout: Duration,

    /// Number of client workers: a number, or a multiple of the number of nodes such as 2n, the default for lin-kv.
    #[arg(long, value_name = "N", default_value = "1n", help_heading = "Load")]
    #[serde(with = "notation")]
    pub concurrency: Concurrency,

    /// Mean operations per second of all clients together.
    #[arg(long, allow_negative_numbers = true, value_name = "R", default_value_t = 5.0, value_parser = rate, help_heading = "Load")]
    pub rate: f64,

    /// Length of the main phase in seconds.
    #[arg(long, allow_negative_numbers = true, value_name = "S", default_value = "60", value_parser = positive, help_heading = "Load")]
    pub time_limit: f64,

    /// Workload-specific options.
    #[command(flatten)]
    #[serde(flatten)]
    pub workload_flags: workload::Flags,

    /// Mean one-way latency between servers, in milliseconds.
    #[arg(long, allow_negative_numbers = true, value_name = "MS", default_value = "0", value_parser = milliseconds, help_heading = "Network")]
    pub latency: u64,

    /// How latencies vary.
    #[arg(long, value_name = "D", default_value = "constant", value_parser = distribution(), help_heading = "Network")]
    pub latency_dist: Distribution,

    /// How likely a message between nodes is lost, from 0 to 1.
    #[arg(long, value_name = "P", default_value = "0", help_heading = "Network")]
    #[serde(with = "notation")]
    pub loss: Probability,

    /// How likely a message between nodes arrives twice, from 0 to 1.
    #[arg(long, value_name = "P", default_value = "0", help_heading = "Network")]
    #[serde(with = "notation")]
    pub duplicate: Probability,

    /// How likely a link in one direction is slow for good (ten times the latency), from 0 to 1.
    #[arg(long, value_name = "P", default_value = "0", help_heading = "Network")]
    #[serde(with = "notation")]
    pub slow_links: Probability,

    /// How likely a pair of nodes can talk in one direction only, for good, from 0 to 1.
    #[arg(long, value_name = "P", default_value = "0", help_heading = "Network")]
    #[serde(with = "notation")]
    pub one_way_cuts: Probability,

    /// What the links between nodes guarantee. `ordered` links behave like TCP: they never reorder or duplicate, and a fault or
    /// a lost message drops everything until the nodes reconnect. `connections` also sends `disconnected` and `reconnected` to
    /// both nodes.
    #[arg(long, value_name = "MODE", default_value = "unordered", value_parser = links(), help_heading = "Network")]
    pub links: LinkMode,

    /// Deliver as Maelstrom does: a message can be held up by another one to the same receiver that is due later.
    #[arg(long, help_heading = "Network")]
    pub head_of_line: bool,

    /// Replicas behind lww-kv.
    #[arg(long, value_name = "N", default_value = "2", value_parser = replicas, help_heading = "Network")]
    pub lww_replicas: NonZeroUsize,

    /// Let the replicas behind lww-kv learn from each other, so that they agree in the end. In Maelstrom they never do.
    #[arg(long, help_heading = "Network")]
    pub lww_merge: bool,

    /// Mean time that a node's disk takes to sync, in milliseconds; it varies as --latency-dist says.
    #[arg(long, value_name = "MS", default_value = "2", value_parser = milliseconds, help_heading = "Cluster")]
    pub sync_latency: u64,

    /// How much a node's disk holds.
    #[arg(long, value_name = "SIZE", default_value = "1GiB", help_heading = "Cluster")]
    #[serde(with = "notation")]
    pub max_disk: ByteSize,

    /// How long a value on a node's disk may be.
    #[arg(long, value_name = "SIZE", default_value = "64MiB", help_heading = "Cluster")]
    #[serde(with = "notation")]
    pub max_value: ByteSize,

    /// Faults to inject.
    #[arg(long, value_name = "F,F", help = faults(), help_heading = "Faults")]
    #[serde(with = "notation")]
    pub nemesis: Option<Faults>,

    /// Operator actions to send to the nodes, comma separated: add-node, remove-node, transfer-leadership, compact, any other
    /// that the nodes handle, or none. A hunt defaults to the actions that the plugin declares.
    #[arg(long, value_name = "LIST", value_delimiter = ',', help_heading = "Faults")]
    pub actions: Vec<String>,

    /// Mean seconds between nemesis operations.
    #[arg(long, allow_negative_numbers = true, value_name = "S", default_value = "10", value_parser = positive, help_heading = "Faults")]
    pub nemesis_interval: f64,

    /// Give each seed a configuration of its own: of the faults some, of what is not said here (cluster, load, network)
    /// anything; links that are slow for a while; clients that all speak to one node for a while, or to none; and faults that hit
    /// who matters when it matters. Single parts can be named: configurations, delays, bursts, ambushes.
    #[arg(long, value_name = "PARTS", num_args = 0..=1, require_equals = true,
        default_missing_value = "configurations,delays,bursts,ambushes", help_heading = "Faults")]
    #[serde(with = "notation")]
    pub swarm: Option<Parts>,

    /// Let each seed use these search strategies: rounds (one fault after another without healing, under sparse load), triggers
    /// (a round ends on a rare message, a sync, an acknowledgement or an assertion), restarts (instant, and in-flight messages survive), holds
    /// (messages and copies arrive when a round ends), timers (one node's are slow), or none. Without a list, all of them.
    #[arg(long, value_name = "LIST", num_args = 0..=1, require_equals = true,
        default_missing_value = "rounds,triggers,restarts,holds,timers", help_heading = "Faults")]
    #[serde(with = "notation")]
    pub strategies: Option<Strategies>,

    /// Let each seed choose one of these values for a plugin setting, such as batch-size=1,4,1000. May be repeated.
    #[arg(long, value_name = "KEY=V1,V2", value_parser = choices, help_heading = "Cluster")]
    pub vary: Vec<(String, String)>,

    /// Deliver a message between nodes even if its receiver restarted while it was in flight. Replies to the previous
    /// incarnation's calls are still lost.
    #[arg(long, help_heading = "Faults")]
    pub keep_in_flight: bool,

    /// Make a node's timers take FACTOR times as long. Its clock stays right. May be repeated.
    #[arg(long, value_name = "NODE=FACTOR", value_parser = slow_timers, help_heading = "Faults")]
    pub slow_timers: Vec<(String, u32)>,

    /// With swap=FILE: where what a plugin knows cannot be handed over, start FILE from nothing.
    #[arg(long, help_heading = "Faults")]
    pub swap_fresh: bool,

    /// What fraction of operations must succeed: `total`, or a number from 0 to 1.
    #[arg(long, value_name = "X", value_parser = Availability::read, help_heading = "Verdict")]
    #[serde(with = "notation")]
    pub availability: Option<Availability>,

    /// Treat as violations what is otherwise only a warning: what makes Maelstrom stop reading a node (a line that is not a
    /// message, a wrong source, a message to somebody unknown, to a node that has not started yet or to a client that is
    /// gone), and what no correct system shows (a value that nobody wrote, a counter without a final read, nothing found where
    /// something was written, an element that only some of the final reads have). With =answers only what no correct system
    /// shows.
    #[arg(long, value_parser = strict(), value_name = "WHAT", num_args = 0..=1, require_equals = true, default_missing_value = "all",
        help_heading = "Verdict")]
    pub strict: Option<Strict>,

    /// What must hold over the states of all nodes after every event, in the Common Expression Language (cel.dev), with
    /// `nodes` (each with `id` and `state`) and `time` (in seconds), for instance
    /// 'nodes.filter(n, n.state.role == "leader").size() <= 1'. The plugin must export `inspect`. May be repeated.
    #[arg(long, value_name = "EXPRESSION", help_heading = "Verdict")]
    pub invariant: Vec<String>,

    /// A TOML file with invariants: "name" = 'expression', one a line.
    #[arg(long, value_name = "FILE", help_heading = "Verdict")]
    #[serde(with = "notation")]
    pub invariants: Option<PathBuf>,

    /// After the load, end all faults and require that every node completes requests again and that replicas converge. With
    /// =majority, first end only the faults within a majority, which must make progress alone. `host hunt` has this on unless
    /// you pass =off.
    #[arg(long, value_enum, value_name = "MODE", num_args = 0..=1, require_equals = true, default_missing_value = "all",
        help_heading = "Verdict")]
    pub liveness: Option<LivenessMode>,

    /// How long each stage of --liveness and --final-invariant waits before it reports a failure.
    #[arg(long, value_name = "TIME", default_value = "5m", value_parser = duration, help_heading = "Verdict")]
    #[serde(with = "notation")]
    pub recovery_time: Duration,

    /// Like --invariant, but it only has to become true after all faults have ended. May be repeated.
    #[arg(long, value_name = "EXPRESSION", help_heading = "Verdict")]
    pub final_invariant: Vec<String>,
}

impl Options for TestOptions {
    fn schema() -> &'static Schema<Self> {
        static SCHEMA: LazyLock<Schema<TestOptions>> = LazyLock::new(Schema::default);
        &SCHEMA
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
    /// All faults.
    All,
    /// First those within a majority, then all.
    Majority,
    /// Liveness is not checked.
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
            _ => Err("must be a positive number, or one followed by n".to_owned()),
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

/// A setting, as `KEY=VALUE`.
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

fn links() -> impl TypedValueParser<Value = LinkMode> {
    PossibleValuesParser::new(["unordered", "ordered", "connections"]).map(|name| match &*name {
        "ordered" => LinkMode::Ordered,
        "connections" => LinkMode::Connections,
        _ => LinkMode::Unordered,
    })
}

fn slow_timers(text: &str) -> Result<(String, u32), String> {
    let parsed =
        text.rsplit_once('=').and_then(|(node, factor)| Some((node.to_owned(), factor.parse().ok()?)));
    parsed.filter(|(_, factor)| (1..=1_000).contains(factor)).ok_or_else(|| {
        "must have the form NODE=FACTOR with a whole factor from 1 to 1000, such as n1=3".to_owned()
    })
}

/// What `--nemesis` takes, with every fault there is.
fn faults() -> String {
    let known = Fault::ALL.map(Fault::as_str).join(", ");
    format!(
        "Faults to inject, comma separated: {known}. swap=FILE hot-swaps each node's plugin for FILE. upgrade=FILE restarts \
         each node with FILE on the same disk, and rollback also restarts it with its first plugin"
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
        _ => Err("must be a number greater than 0, up to 10^9".to_owned()),
    }
}
