//! The arguments of `host test`: a [`TestSpec`], and options that select the subject, the seeds and the output.

use std::ffi::OsString;
use std::ops::{Deref, DerefMut};
use std::path::PathBuf;
use std::sync::LazyLock;

use clap::{ArgGroup, Args, ValueEnum};
use serde::{Deserialize, Serialize};

use crate::bench::random::Seed;
use crate::cli::plugin::LogLevel;
use crate::cli::report;
use crate::cli::workload::WorkloadName;
use crate::trial::spec::{OptionSet, Options, Schema, TestSpec, notation};

/// Test a plugin, or any node program, as Maelstrom does.
///
/// Runs a cluster of nodes under a workload, injects faults, and judges what the clients saw. Flags, their defaults and
/// units are Maelstrom's. Both --plugin and --program run in virtual time: fast, and the same for the same seed. Exit status: 0 valid,
/// 1 invalid, 2 unknown, 254 bad arguments, 255 error; 130 if Ctrl-C ended it, as it does with `--seeds`, too, after which it is said
/// what was found so far.
#[derive(Args, Clone, Debug, Default)]
#[group(skip)]
#[command(group = ArgGroup::new("node_program").args(["bin", "program"]))]
#[command(mut_arg("workload", |flag| flag.value_parser(WorkloadName)))]
pub(in crate::cli) struct Arguments {
    #[command(flatten)]
    pub spec: TestSpec,

    #[command(flatten)]
    pub run: OptionSet<RunOptions>,

    /// Report which functions and lines of your Rust or Go code never ran, and write them to FILE in lcov format [default:
    /// coverage.lcov in the store]. Repeats each run on a second build that has probes.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["bin", "real_time", "on", "schedule"], help_heading = "Output")]
    pub coverage: Option<Option<PathBuf>>,

    /// Arguments for the node program.
    #[arg(last = true, value_name = "ARGS", requires = "node_program")]
    pub program_arguments: Vec<OsString>,
}

impl Deref for Arguments {
    type Target = RunOptions;

    fn deref(&self) -> &RunOptions {
        &self.run
    }
}

impl DerefMut for Arguments {
    fn deref_mut(&mut self) -> &mut RunOptions {
        &mut self.run
    }
}

/// How a test is started and reported.
#[derive(Args, Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(in crate::cli) struct RunOptions {
    /// The plugin to test: a path, or a bare name (`broadcast` for `plugins/broadcast.wasm`).
    #[arg(long, value_name = "FILE", conflicts_with = "bin")]
    pub plugin: Option<String>,

    /// An ordinary Maelstrom program to test in the simulator: a source directory or file (Go, Rust, Python, JavaScript), or a
    /// WASI command (.wasm). Its arguments come after `--`.
    #[arg(long, value_name = "PATH", conflicts_with_all = ["plugin", "bin", "real_time", "on", "inspect"])]
    #[serde(with = "notation")]
    pub program: Option<PathBuf>,

    /// A node program to test instead, in real time; its arguments come after `--`.
    #[arg(long, value_name = "FILE")]
    #[serde(with = "notation")]
    pub bin: Option<PathBuf>,

    /// Repeat the test, with other seeds, and stop at the first failure.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..), help_heading = "Run")]
    pub test_count: u64,

    /// Run N seeds, from --seed or 1 on, on all cores. Report those that fail, and keep only their files.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..), help_heading = "Run",
        conflicts_with_all = ["bin", "real_time", "on", "test_count", "check_determinism", "json", "open", "log_stderr",
            "log_net_send", "log_net_recv"])]
    pub seeds: Option<u64>,

    /// Show in the report what each node held at any time, also of a run that is valid. Invalid runs have it anyway.
    #[arg(long, conflicts_with_all = ["bin", "real_time", "on"], help_heading = "Output")]
    pub inspect: bool,

    /// Replay a schedule instead of drawing a run from a seed: the schedule.json of a stored run, or a scenario written by
    /// hand. Several files, or a pattern such as 'scenarios/*.json', run one after the other, and each is checked against
    /// what it expects.
    #[arg(long, value_name = "FILE", num_args = 1.., help_heading = "Run", conflicts_with_all = ["seeds", "test_count"])]
    pub schedule: Vec<String>,

    /// If the run is invalid, find the smallest run that shows the same anomaly, as `host shrink` does.
    #[arg(long, conflicts_with_all = ["bin", "real_time", "on", "json", "seeds"], help_heading = "Run")]
    pub shrink: bool,

    /// With --seeds: do not shrink the clearest failure: the shortest run, wrong data before missing answers.
    #[arg(long, requires = "seeds", help_heading = "Run")]
    pub no_shrink: bool,

    /// The seed of everything random. Without it a random one is used, and shown.
    #[arg(long, value_name = "N", help_heading = "Run")]
    pub seed: Option<Seed>,

    /// Run the plugin in real time, each node a process of its own.
    #[arg(long, help_heading = "Run")]
    pub real_time: bool,

    /// Run the plugin on a real engine, in real time: `host serve` processes whose messages go over NATS servers, all on this
    /// machine. Links between machines are ports of the bench, so that partitions are real.
    #[arg(long, value_name = "ENGINE", conflicts_with_all = ["bin", "real_time"], help_heading = "Run")]
    pub on: Option<Engine>,

    /// With --on nats: how many servers to start. A cluster of them needs three.
    #[arg(long, value_name = "N", default_value = "1", value_parser = ["1", "3", "5"], requires = "on", help_heading = "Run")]
    pub nats_servers: String,

    /// With --on nats: the servers of a cluster that runs already, instead of starting any. Only nodes can fail then.
    #[arg(
        long,
        value_name = "URL,URL",
        value_delimiter = ',',
        requires = "on",
        conflicts_with = "nats_servers",
        help_heading = "Run"
    )]
    pub nats: Vec<String>,

    /// Run twice and name the first event that differs.
    #[arg(long, conflicts_with_all = ["bin", "real_time", "on"], help_heading = "Run")]
    pub check_determinism: bool,

    /// Where results are kept.
    #[arg(long, value_name = "DIR", default_value = "store", help_heading = "Output")]
    #[serde(with = "notation")]
    pub store: PathBuf,

    /// Say nothing but the last line, and what --shrink finds.
    #[arg(short, long, help_heading = "Output")]
    pub quiet: bool,

    /// Print the results as JSON, and nothing else.
    #[arg(long, conflicts_with = "trace", help_heading = "Output")]
    pub json: bool,

    /// Also write the results to FILE as JUnit XML, for CI.
    #[arg(long, value_name = "FILE", help_heading = "Output")]
    #[serde(with = "notation")]
    pub junit: Option<PathBuf>,

    /// The least important log lines of nodes to keep.
    #[arg(long, value_name = "LEVEL", default_value = "info", help_heading = "Output")]
    pub log_level: LogLevel,

    /// Write no report.html; `host report` can make it later.
    #[arg(long, conflicts_with = "open", help_heading = "Output")]
    pub no_report: bool,

    /// Open the report in the browser.
    #[arg(long, help_heading = "Output")]
    pub open: bool,

    #[command(flatten)]
    #[serde(flatten)]
    pub trace: report::TraceArguments,

    /// Trace only what is sent or received by these, comma separated; `--node` names the nodes of the cluster.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', requires = "trace", help_heading = "Trace")]
    pub trace_node: Vec<String>,

    /// Show what nodes log.
    #[arg(long, help_heading = "Output")]
    pub log_stderr: bool,

    /// Show each message when it is sent.
    #[arg(long, help_heading = "Output")]
    pub log_net_send: bool,

    /// Show each message when it is received.
    #[arg(long, help_heading = "Output")]
    pub log_net_recv: bool,
}

impl Options for RunOptions {
    fn schema() -> &'static Schema<Self> {
        static SCHEMA: LazyLock<Schema<RunOptions>> = LazyLock::new(Schema::default);
        &SCHEMA
    }
}

/// What nodes can run on, apart from the bench itself.
#[derive(Clone, Copy, Debug, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(in crate::cli) enum Engine {
    /// NATS servers with JetStream.
    Nats,
}
