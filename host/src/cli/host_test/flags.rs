//! The arguments of `host test`: a [`TestSpec`], and options that select the subject, the seeds and the
//! output.

use std::ffi::OsString;
use std::ops::{Deref, DerefMut};
use std::path::PathBuf;
use std::sync::LazyLock;

use clap::{ArgGroup, Args, ValueEnum};
use glomers_campaign::targets::Target;
use glomers_campaign::trial::spec::{OptionSet, Options, Schema, TestSpec, notation};
use glomers_simulator::random::Seed;
use serde::{Deserialize, Serialize};

use crate::cli::plugin::{LogLevel, Rebuild};
use crate::cli::report;
use crate::cli::workload::WorkloadName;

/// Run a cluster under load and faults, and check the history.
///
/// Runs a cluster of your nodes under a workload, injects faults, and checks the history of client operations
/// for violations. Flags, defaults and units match those of `maelstrom test`.
///
/// With --plugin or --program, the cluster runs in a deterministic simulator. Time is virtual, so a test is
/// fast, and the same seed reproduces the same run. With --bin, the nodes are native processes that run in
/// real time.
///
/// Exit status: 0 valid, 1 invalid, 2 unproven or unknown, 254 bad arguments, 255 error, 130 interrupted by Ctrl-C. If
/// you interrupt --seeds, the results so far are printed first.
#[derive(Args, Clone, Debug, Default)]
#[group(skip)]
#[command(group = ArgGroup::new("node_program").args(["bin", "program"]))]
#[command(mut_arg("workload", |flag| flag.value_parser(WorkloadName)))]
pub(in crate::cli) struct Arguments {
    /// Test your solution to this challenge, such as `3c`.
    ///
    /// The test uses the challenge's flags, and any flag that you pass overrides them. If you name no
    /// challenge, plugin, program or executable, the command runs the first test in host.toml. If host.toml
    /// has no test, the command runs the challenge for which host.toml pins a solution.
    ///
    /// With --program or --bin, write `--challenge 3c`, because every other word is an argument of the program.
    #[arg(value_name = "CHALLENGE", value_parser = challenge, conflicts_with = "schedule")]
    pub challenge: Option<String>,

    #[command(flatten)]
    pub spec: TestSpec,

    #[command(flatten)]
    pub run: OptionSet<RunOptions>,

    /// Report the functions and lines that never ran.
    ///
    /// Supports Rust and Go. Repeats each run on an instrumented build, and writes the result to FILE in lcov
    /// format. The default is coverage.lcov in the --store directory.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["bin", "real_time", "on", "schedule"], help_heading = "Output")]
    pub coverage: Option<Option<PathBuf>>,

    /// Arguments to pass to the program under test.
    #[arg(last = true, value_name = "ARGS", requires = "node_program")]
    pub program_arguments: Vec<OsString>,

    /// When the plugins and the workload are built.
    #[arg(skip)]
    pub rebuild: Rebuild,

    /// The component that a stored run has kept. It replaces the current build of `plugin`.
    #[arg(skip)]
    pub recorded: Option<PathBuf>,
}

/// Parses the name of a challenge.
pub(in crate::cli) fn challenge(word: &str) -> Result<String, String> {
    match glomers_grading::list::named(word).next() {
        Some(_) => Ok(word.to_owned()),
        None => Err(
            "this is no challenge such as `3c`; name code with --plugin or --program, and a workload with -w"
                .to_owned(),
        ),
    }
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
    /// Plugin to test: a name, a directory or a component.
    ///
    /// A name such as `broadcast` selects your repository's plugin, or else a bundled one. A name or a
    /// project's directory is built first. A .wasm file is used as it is.
    #[arg(long, value_name = "FILE", conflicts_with = "bin")]
    pub plugin: Option<String>,

    /// Test an ordinary Maelstrom program in the simulator.
    ///
    /// PATH is a source directory or file in Go, Rust, Python or JavaScript, or a WASI command (.wasm). Pass
    /// the program's arguments after `--`. PATH can also be a TOML file whose `[server]` table describes a Go
    /// server and its client. Without --program or --plugin, the command uses the `[server]` table of
    /// `host.toml`.
    ///
    /// `PATH@a,b` builds the program with exactly these Cargo features, or with these Go build tags.
    #[arg(long, value_name = "PATH", conflicts_with_all = ["plugin", "bin", "real_time", "on", "inspect"])]
    #[serde(with = "notation")]
    pub program: Option<PathBuf>,

    /// Test a native executable in real time.
    ///
    /// Such runs are not deterministic. Pass the executable's arguments after `--`.
    #[arg(long, value_name = "FILE")]
    #[serde(with = "notation")]
    pub bin: Option<PathBuf>,

    /// Start the nodes of --bin in the working directory.
    ///
    /// By default they start in the temporary directory, as under Maelstrom.
    #[arg(long, requires = "bin", help_heading = "Run")]
    pub run_here: bool,

    /// Run the test up to N times, and stop at the first failure.
    ///
    /// Each run uses a different seed.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..), help_heading = "Run")]
    pub test_count: u64,

    /// Run N seeds in parallel, and report those that fail.
    ///
    /// The first seed is --seed, or 1 by default. Uses all CPU cores, and stores only the runs that fail.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..), help_heading = "Run",
        conflicts_with_all = ["bin", "real_time", "on", "test_count", "check_determinism", "json", "open", "log_stderr",
            "log_net_send", "log_net_recv"])]
    pub seeds: Option<u64>,

    /// Include node state in the report, even if the run is valid.
    ///
    /// Without this flag, only the report of an invalid run includes node state, and that report omits the
    /// states in the middle of the run if they are large.
    #[arg(long, conflicts_with_all = ["bin", "real_time", "on"], help_heading = "Output")]
    pub inspect: bool,

    /// Replay a stored run or a scenario.
    ///
    /// FILE is the directory or the schedule.json of a stored run, or a scenario that you wrote. Several files, or a pattern
    /// such as `'scenarios/*.json'`, run in order, and each is checked against its expected result.
    /// A replay runs your current code.
    #[arg(long, value_name = "FILE", num_args = 1.., help_heading = "Run", conflicts_with_all = ["seeds", "test_count"])]
    pub schedule: Vec<String>,

    /// Shrink an invalid run to a minimal counterexample.
    ///
    /// Searches for the smallest run with the same anomaly, as `host shrink` does.
    #[arg(long, conflicts_with_all = ["bin", "real_time", "on", "json", "seeds"], help_heading = "Run")]
    pub shrink: bool,

    /// Do not shrink a failure.
    ///
    /// By default, --seeds shrinks the clearest failure. It chooses a run with wrong data over a run with
    /// missing replies, and a short run over a long run.
    #[arg(long, overrides_with = "shrink", help_heading = "Run")]
    pub no_shrink: bool,

    /// Seed for all random choices.
    ///
    /// Without this flag, a test prints the seed that it has chosen, and a hunt starts from seed 1.
    #[arg(long, value_name = "N", help_heading = "Run")]
    pub seed: Option<Seed>,

    /// Run the plugin in real time, with one process per node.
    #[arg(long, help_heading = "Run")]
    pub real_time: bool,

    /// Run the plugin in real time over a real transport.
    ///
    /// Starts NATS servers and one `host serve` process per node, all on this machine. Traffic between them
    /// passes through proxies, so partitions cut real connections.
    #[arg(long, value_name = "ENGINE", conflicts_with_all = ["bin", "real_time"], help_heading = "Run")]
    pub on: Option<Engine>,

    /// Number of NATS servers to start for --on nats.
    ///
    /// A NATS cluster needs at least three.
    #[arg(long, value_name = "N", default_value = "1", value_parser = ["1", "3", "5"], requires = "on", help_heading = "Run")]
    pub nats_servers: String,

    /// Use these running NATS servers for --on nats.
    ///
    /// No servers are started, so faults can affect only the nodes.
    #[arg(
        long,
        value_name = "URL,URL",
        value_delimiter = ',',
        requires = "on",
        conflicts_with = "nats_servers",
        help_heading = "Run"
    )]
    pub nats: Vec<String>,

    /// Run the test twice, and report the first event that differs.
    #[arg(long, conflicts_with_all = ["bin", "real_time", "on"], help_heading = "Run")]
    pub check_determinism: bool,

    /// Fail a valid run unless these metrics are below their limits.
    ///
    /// Takes a comma-separated list, such as `msgs-per-op=20,stable-median-ms=1000`. The metrics are
    /// msgs-per-op, stable-median-ms, stable-max-ms, slowest-ms and OPERATION-max-ms. A run that misses a
    /// target explains why, and exits with status 1.
    #[arg(long = "target", value_name = "METRIC=LIMIT", value_delimiter = ',', help_heading = "Run")]
    #[serde(rename = "target")]
    pub targets: Vec<Target>,

    /// Directory in which to store runs.
    #[arg(long, value_name = "DIR", default_value = "store", help_heading = "Output")]
    #[serde(with = "notation")]
    pub store: PathBuf,

    /// Print only the verdict line and the result of --shrink.
    #[arg(short, long, help_heading = "Output")]
    pub quiet: bool,

    /// Print only the results, as JSON.
    #[arg(long, conflicts_with = "trace", help_heading = "Output")]
    pub json: bool,

    /// Also write the results to FILE as JUnit XML.
    #[arg(long, value_name = "FILE", help_heading = "Output")]
    #[serde(with = "notation")]
    pub junit: Option<PathBuf>,

    /// Minimum level of node log lines to keep.
    #[arg(long, value_name = "LEVEL", default_value = "info", help_heading = "Output")]
    pub log_level: LogLevel,

    /// Do not write report.html.
    ///
    /// `host report` can generate it later.
    #[arg(long, conflicts_with = "open", help_heading = "Output")]
    pub no_report: bool,

    /// Open the report in the browser.
    #[arg(long, help_heading = "Output")]
    pub open: bool,

    #[command(flatten)]
    #[serde(flatten)]
    pub trace: report::TraceArguments,

    /// Trace only messages from or to these nodes or clients.
    ///
    /// Takes a comma-separated list. Do not confuse it with --node, which adds a node to the cluster.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', requires = "trace", help_heading = "Trace")]
    pub trace_node: Vec<String>,

    /// Print the nodes' log lines.
    #[arg(long, help_heading = "Output")]
    pub log_stderr: bool,

    /// Print each message when it is sent.
    #[arg(long, help_heading = "Output")]
    pub log_net_send: bool,

    /// Print each message when it is received.
    #[arg(long, help_heading = "Output")]
    pub log_net_recv: bool,
}

impl Options for RunOptions {
    fn schema() -> &'static Schema<Self> {
        static SCHEMA: LazyLock<Schema<RunOptions>> = LazyLock::new(Schema::default);
        &SCHEMA
    }
}

/// The real transports that `--on` can select.
#[derive(Clone, Copy, Debug, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(in crate::cli) enum Engine {
    /// NATS servers with JetStream.
    Nats,
}
