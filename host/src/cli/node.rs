//! `host --plugin FILE` and `host --program PATH`: one node on standard input and output.

mod callers;
mod deadline;
mod load;
mod program_driver;
mod saves;
mod trial_swap;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use bytesize::ByteSize;
use clap::Args;
use glomers_campaign::subject::program::{DEFAULT_MEMORY, command_line};
use glomers_campaign::trial::spec::shell::quoted_path;
use glomers_programs::{Exit, Stop};
use glomers_protocol::{HOST, watch};
use glomers_runtime::guest::{Level, Limits, Origin, Plugin};
use glomers_runtime::node::disk::DiskLimits;
use glomers_runtime::node::{Otherwise, Timeouts};
use glomers_runtime::sandbox::shortage;
use glomers_stdio as stdio;
use glomers_stdio::process::{Data, End, Log, LogFormat, Options, Reload};
use glomers_toolchains::program::{Program, Variant, is_program};
use glomers_toolchains::{Purpose, mark_watched, source_of};

use self::callers::Caller;
use self::deadline::Deadline;
use super::build_log::{self, BuildLog};
use super::plugin::{self, Location, LogLevel, Rebuild, Resolved, from_here, setting};
use super::units::{duration, duration_or_zero};
use super::{bundled, program};

/// Just below the 5 s for which Maelstrom's clients wait.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(4900);

const NATIVE_ADVICE: &str = "Pass the native executable to Maelstrom instead";

/// The options that apply only to a node on standard input and output.
#[derive(Args)]
pub(super) struct Stdio {
    /// Time to queue the plugin's outgoing messages after init.
    ///
    /// Maelstrom permanently stops reading from a node that writes to a node that has not started yet.
    /// Messages to other nodes and to services are therefore queued until this time has passed, or until an
    /// incoming message shows that the cluster is up. `0s` disables the queue.
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = duration_or_zero)]
    cluster_wait: Duration,

    /// Run an ordinary Maelstrom program in the sandbox.
    ///
    /// PATH is a source directory, a source file or a WASI command. Pass the program's arguments after `--`.
    /// Files that it writes stay in memory.
    #[arg(long, value_name = "PATH",
        conflicts_with_all = ["plugin", "data", "settings", "watch", "swap_fresh", "cluster_wait", "request_timeout", "max_value",
            "log_level", "log_format"])]
    program: Option<PathBuf>,

    /// Write the outcome of each swap to standard output, for `host test --real-time`.
    #[arg(long, hide = true, conflicts_with = "program")]
    report_swaps: bool,

    /// Set an environment variable for --program. Can be repeated.
    #[arg(long, value_name = "KEY=VALUE", value_parser = setting, requires = "program", conflicts_with = "plugin")]
    env: Vec<(String, String)>,

    /// Arguments for the program.
    #[arg(last = true, value_name = "ARGS", requires = "program", conflicts_with = "plugin")]
    arguments: Vec<OsString>,
}

/// The options for any node that runs as its own process.
#[derive(Args)]
pub(super) struct Running {
    /// Plugin to run: a name, a directory or a component.
    ///
    /// If you pass a project's directory, the host builds the plugin first. If you pass a name such as
    /// `broadcast`, the host runs that plugin's existing component without a build, and fails if the
    /// component is older than its sources.
    ///
    /// A name is looked up in your directory, in $GLOMERS_PLUGINS, in your repository, and then among the
    /// bundled plugins. Under Maelstrom, your directory is the one in which you started the test.
    #[arg(long, value_name = "FILE", required = true)]
    plugin: Option<String>,

    /// Memory limit for the node.
    ///
    /// The default is 256MiB for a plugin and 1GiB for a program.
    #[arg(long, value_name = "SIZE")]
    max_memory: Option<ByteSize>,

    /// CPU time limit for one event, such as `500ms` or `5s`.
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = duration)]
    event_timeout: Duration,

    /// Time after which a client request expires.
    ///
    /// A later reply is dropped. Maelstrom's clients time out after 5 seconds, and Maelstrom permanently
    /// stops reading from a node that writes to a client that has gone. `0s` disables the timeout.
    ///
    /// The default is 4900ms. The time that a request waits in the input pipe counts towards the timeout only
    /// under Maelstrom, or if you pass this flag.
    #[arg(long, value_name = "TIME", value_parser = duration_or_zero)]
    request_timeout: Option<Duration>,

    /// Store the node's disk in DIR.
    ///
    /// Each node uses a subdirectory with its own name, so nodes can share DIR. Clusters can share DIR too,
    /// because `host serve` adds a directory level for the cluster name. The default is $GLOMERS_DATA. If
    /// that variable is unset, `host serve` refuses a plugin that uses the disk, and other nodes keep the
    /// disk in memory.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,

    /// Capacity of the node's disk.
    #[arg(long, value_name = "SIZE", default_value = "1GiB")]
    max_disk: ByteSize,

    /// Maximum size of one value on the disk.
    #[arg(long, value_name = "SIZE", default_value = "64MiB")]
    max_value: ByteSize,

    /// Minimum level of log lines written to standard error.
    #[arg(long, value_name = "LEVEL", default_value = "info")]
    log_level: LogLevel,

    /// Format of log lines.
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    log_format: LogFormat,

    /// Pass a setting to the plugin. Can be repeated.
    ///
    /// The plugin receives its settings with init.
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = setting)]
    settings: Vec<(String, String)>,

    /// Hot swap the plugin whenever it changes.
    ///
    /// With a project's directory, the node builds the plugin after each save, and logs any compile error.
    /// With a name or a component, the node watches the component's file.
    ///
    /// The old version hands its state to the new one. If the new version rejects the state or would lose
    /// part of it, the old version keeps running. If the new version crashes soon after the swap, the node
    /// returns to the old version. SIGHUP triggers a swap with or without this flag, and SIGUSR2 forces a
    /// swap that the node has refused.
    #[arg(long)]
    watch: bool,

    /// Swap even if the state cannot be migrated.
    ///
    /// The new version then starts without the old version's state.
    #[arg(long)]
    swap_fresh: bool,
}

/// A compiled plugin, with the options for running it.
pub(super) struct Loaded {
    /// The path of the plugin's file.
    pub path: PathBuf,
    /// The contents of the plugin's file when it was loaded.
    pub wasm: Vec<u8>,
    pub plugin: Plugin,
    pub options: Options,
}

fn bytes(size: ByteSize) -> usize {
    usize::try_from(size.as_u64()).unwrap_or(usize::MAX)
}

impl Running {
    fn limits(&self, default_memory: usize) -> Limits {
        Limits {
            memory_bytes: self.max_memory.map_or(default_memory, bytes),
            event_timeout: self.event_timeout,
        }
    }

    fn log(&self) -> Log {
        Log { level: self.log_level.into(), format: self.log_format }
    }

    /// Compiles the plugin for `host serve`, and sets up hot swaps from its file.
    pub fn load(self) -> Result<Loaded> {
        // Unlike Maelstrom, NATS tolerates messages to a node that has not started, so there is no need to
        // wait for the cluster.
        self.load_with(Duration::ZERO, None)
    }

    /// Finds the plugin, and builds it if it was given by its directory. Returns that directory too. A user's
    /// plugin that was given by its name is never built, because a node may be anywhere, and should start at once.
    fn resolve(&self, deadline: Option<&Deadline>) -> Result<(Resolved, Option<PathBuf>)> {
        let (name, began) = (self.plugin.as_deref().unwrap_or_default(), watch::now());
        let location = plugin::locate(name)?;
        let path = dunce::canonicalize(location.path())?;
        if let Some(deadline) = deadline {
            deadline.set_cause("building its plugin", &format!("{HOST} build {}", quoted_path(&path)));
        }
        match location {
            Location::Directory(_) => Ok((plugin::build(&path, Purpose::Node(began))?, Some(path))),
            Location::Named { component: Some(component), .. } => {
                match plugin::staleness(&path, &component) {
                    None => Ok((Resolved { component, caveat: None }, None)),
                    Some(_) if bundled::is_source(&path) => {
                        Ok((plugin::build(&path, Purpose::Node(began))?, None))
                    }
                    Some(problem) => bail!(problem),
                }
            }
            Location::Named { source, .. } if !bundled::is_source(&path) => {
                Err(plugin::not_built(name, &source))
            }
            _ => Ok((plugin::resolve(&location, Rebuild::Never)?, None)),
        }
    }

    /// Loads the plugin. Only a node on standard input and output has a `deadline`.
    fn load_with(self, cluster_wait: Duration, deadline: Option<Deadline>) -> Result<Loaded> {
        let (resolved, BuildLog { warnings, inputs }) =
            build_log::collect(|| self.resolve(deadline.as_ref()));
        warnings.iter().for_each(|text| self.log().write("", Level::Warn, Origin::Host, text));
        let (Resolved { component: path, caveat }, project) = resolved?;
        let (wasm, absolute, log) = (plugin::read(&path)?, std::path::absolute(&path)?, self.log());
        if let Some(deadline) = &deadline {
            deadline.set_cause("compiling its plugin", &format!("{HOST} inspect {}", quoted_path(&absolute)));
        }
        let tries_swap = self.watch && !(deadline.is_some() && stdio::has_piped_input());
        let load = load::loader(absolute, log, deadline.is_some())?;
        let plugin = load(&wasm).with_context(|| format!("cannot use {}", path.display()))?;
        drop(deadline);
        if let Some(text) = caveat {
            log.write(
                "",
                Level::Warn,
                Origin::Host,
                &callers::for_user(text.trim_start_matches("warning: ")),
            );
        }
        let otherwise = if self.swap_fresh { Otherwise::StartCold } else { Otherwise::Refuse };
        let reload = if self.watch {
            Reload::watch(&path, &wasm, load, otherwise)?
        } else {
            Reload::on_hangup(&path, &wasm, load, otherwise)?
        };
        let options = Options {
            limits: self.limits(Limits::default().memory_bytes),
            timeouts: Timeouts {
                cluster_wait,
                request_timeout: self.request_timeout.unwrap_or(REQUEST_TIMEOUT),
            },
            settings: self.settings,
            data: Data {
                directory: self.data.or_else(|| std::env::var_os(glomers_processes::DATA).map(PathBuf::from)),
                limits: DiskLimits { bytes: bytes(self.max_disk), value_bytes: bytes(self.max_value) },
            },
            log,
            reload,
        };
        if tries_swap {
            trial_swap::trial_swap(&plugin, &options)();
        }
        if self.watch {
            project.clone().or_else(|| source_of(&path)).iter().for_each(|source| mark_watched(source));
            let watched = project.map(|source| saves::watch(source, path.clone(), inputs, log));
            watched.transpose().context("cannot watch the plugin's sources")?;
        }
        Ok(Loaded { path, wasm, plugin, options })
    }
}

pub(super) fn run(node: Running, flags: &Stdio) -> Result<ExitCode> {
    let caller = Caller::get();
    if caller.is_remote {
        glomers_toolchains::show_absolute_paths();
    }
    let for_user = |error: anyhow::Error| anyhow!(callers::for_user(&format!("{error:#}")));
    let deadline = Deadline::start(node.log());
    if let Some(path) = &flags.program {
        let path = find_program(path, caller);
        let command = format!("{HOST} --program {} </dev/null", quoted_path(from_here(&path)));
        deadline.set_cause("building its program", &command);
        let built = program::build(&path, None, |_| NATIVE_ADVICE.to_owned()).map_err(for_user)?;
        drop(deadline);
        return run_program(&built, &node, flags);
    }
    plugin::search_from(caller.directories.clone());
    let mode = stdio::Mode {
        ages_requests: caller.is_maelstrom || node.request_timeout.is_some(),
        reports_swaps: flags.report_swaps,
    };
    // A program that writes the input is waiting for `init_ok`.
    let tries_swap = node.watch && stdio::has_piped_input();
    let Loaded { plugin, options, .. } =
        node.load_with(flags.cluster_wait, Some(deadline)).map_err(for_user)?;
    let trial = tries_swap.then(|| trial_swap::trial_swap(&plugin, &options));
    exit_status(|| stdio::run_with(&plugin, options, mode, trial).context("cannot read or write messages"))
}

/// Keeps signals from ending the process silently, also while a node still compiles its plugin.
pub(super) fn handle_signals() {
    let words = Vec::from_iter(std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned()));
    if words.first().is_some_and(|word| word == "serve" || word.starts_with('-'))
        && words.iter().any(|word| word.starts_with("--plugin"))
    {
        // These fail only for a signal that cannot be handled.
        let _ = (stdio::process::survive_file_size_limit(), stdio::process::hold_reload_signals());
    }
}

/// What to do if Maelstrom has started this executable without arguments.
pub(super) fn advice_without_arguments() -> Option<&'static str> {
    Caller::get()
        .is_maelstrom
        .then_some("this node has no plugin; end the test's command with: -- --plugin NAME")
}

/// Resolves the path of `--program` against the user's directories.
fn find_program(path: &Path, caller: &Caller) -> PathBuf {
    // Every directory has `.`, but not a program in it.
    let is_meant = |found: &PathBuf| {
        if path.file_name().is_some() { Variant::find(found).is_ok() } else { is_program(found) }
    };
    let mut candidates = caller.directories.iter().map(|dir| dir.join(path));
    candidates.clone().find(is_meant).or_else(|| candidates.find(|it| it.exists())).unwrap_or(path.to_owned())
}

fn run_program(built: &Program, node: &Running, flags: &Stdio) -> Result<ExitCode> {
    let options = glomers_programs::Options {
        arguments: command_line(&flags.arguments),
        environment: flags.env.clone(),
        limits: node.limits(DEFAULT_MEMORY),
        disk: DiskLimits { bytes: bytes(node.max_disk), ..DiskLimits::default() },
        ..Default::default()
    };
    let exit = program_driver::run(&built.executable, &options, getrandom::u64()?);
    let Exit { stop, frames } = exit.context("cannot read or write messages")?;
    let frames: String = frames.iter().map(|frame| format!("\n    at {frame}")).collect();
    match stop {
        Stop::Status(status) => Ok(ExitCode::from(u8::try_from(status).unwrap_or(u8::MAX))),
        _ if stop.is_limitation() => bail!("the program {stop}. {NATIVE_ADVICE}{frames}"),
        _ => bail!("the program {stop}{frames}"),
    }
}

/// Runs a node, and returns its exit status.
pub(super) fn exit_status(run: impl FnOnce() -> Result<End>) -> Result<ExitCode> {
    let shortage = shortage::Watch::start();
    Ok(match run()? {
        End::Finished => ExitCode::SUCCESS,
        End::Trapped if shortage.refusal().is_some() => ExitCode::from(shortage::EXIT_STATUS),
        End::Trapped => ExitCode::FAILURE,
    })
}
