//! `host --plugin FILE` and `host --program PATH`: one node on standard input and output.

mod quick_start;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Once;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use bytesize::ByteSize;
use clap::Args;
use glomers_campaign::subject::program::{DEFAULT_MEMORY, command_line};
use glomers_drivers::process::{Data, End, Log, LogFormat, Options, Reload, warn_unless_swappable};
use glomers_drivers::stdio;
use glomers_protocol::HOST;
use glomers_runtime::guest::{Cache, Level, Limits, Origin, Plugin, Sandbox, draft};
use glomers_runtime::node::disk::DiskLimits;
use glomers_runtime::node::{Otherwise, Timeouts};
use glomers_runtime::program::{Exit, Stop};
use glomers_runtime::sandbox::shortage;

use super::plugin::{self, LogLevel, setting};
use super::program;
use super::units::{duration, duration_or_zero};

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
    /// Plugin to run: a path, or a name such as `broadcast`.
    ///
    /// The name `broadcast` stands for `plugins/broadcast.wasm`. The search order is $PWD (except for `host
    /// serve`), the working directory, $GLOMERS_PLUGINS, the parent directories of the first two (only for a
    /// name, or a path that starts with `plugins`), and each directory above this executable. A path into
    /// your own `plugins` directory skips the last step. Finally, a name selects a plugin that an installed
    /// executable carries. In a checkout, a bundled plugin is built on its first use.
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
    #[arg(long, value_name = "TIME", default_value = "4900ms", value_parser = duration_or_zero)]
    request_timeout: Duration,

    /// Store the node's disk in DIR.
    ///
    /// Each node uses a subdirectory with its own name, so nodes can share DIR. Clusters can share it too,
    /// because `host serve` adds a directory level for the cluster name. The default is $GLOMERS_DATA. If
    /// that is unset, the disk is in memory and is lost when the process exits.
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

    /// Hot swap the plugin whenever its file changes.
    ///
    /// The old version hands its state to the new one. If the new version rejects the state or would lose
    /// part of it, the old one keeps running. If it crashes soon after the swap, the node rolls back. SIGHUP
    /// triggers a swap with or without this flag, and SIGUSR2 overrides a refusal.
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

    /// Compiles the plugin for `host serve`, and sets up hot swaps from its file.
    pub fn load(self, cluster_wait: Duration, shell_dir: Option<&Path>) -> Result<Loaded> {
        self.load_with(cluster_wait, shell_dir, false)
    }

    /// Loads the plugin. With `is_stdio`, a large plugin may start unoptimized to meet Maelstrom's `init`
    /// timeout.
    fn load_with(self, cluster_wait: Duration, shell_dir: Option<&Path>, is_stdio: bool) -> Result<Loaded> {
        let path = plugin::find_from(self.plugin.as_deref().unwrap_or_default(), shell_dir)?;
        let wasm = plugin::read(&path)?;
        let sandbox =
            Sandbox::new().map_err(|error| anyhow!("cannot start the WebAssembly engine: {error:#}"))?;
        let log = Log { level: self.log_level.into(), format: self.log_format };
        let absolute = std::path::absolute(&path)?;
        let warn = |text: &str| log.write("", Level::Warn, Origin::Host, text);
        let quick = is_stdio.then(|| quick_start::load(&sandbox, &absolute, &wasm, warn)).flatten();
        let draft_warning = Once::new();
        let log_loaded = move |wasm: &[u8]| {
            let text = format!("loaded the plugin {} (BLAKE3 {})", absolute.display(), blake3::hash(wasm));
            log.write("", Level::Info, Origin::Host, &text);
            if draft::is_draft(wasm) {
                let text = format!("this plugin is a draft, which runs slower; use `{HOST} build --release`");
                draft_warning.call_once(|| log.write("", Level::Warn, Origin::Host, &text));
            }
        };
        let quick = quick.inspect(|_| log_loaded(&wasm));
        let load = Box::new(move |wasm: &[u8]| -> Result<Plugin> {
            glomers_runtime::sandbox::cache::release();
            Ok(draft::load_for_node(&sandbox, &Cache::for_user(), wasm).inspect(|_| log_loaded(wasm))?)
        });
        let plugin = quick.map_or_else(|| load(&wasm), Ok);
        let plugin = plugin.with_context(|| format!("cannot use {}", path.display()))?;
        let otherwise = if self.swap_fresh { Otherwise::StartCold } else { Otherwise::Refuse };
        let reload = if self.watch {
            Reload::watch(&path, &wasm, load, otherwise)?
        } else {
            Reload::on_hangup(&path, &wasm, load, otherwise)?
        };
        let options = Options {
            limits: self.limits(Limits::default().memory_bytes),
            timeouts: Timeouts { cluster_wait, request_timeout: self.request_timeout },
            settings: self.settings,
            data: Data {
                directory: self.data.or_else(|| std::env::var_os(glomers_processes::DATA).map(PathBuf::from)),
                limits: DiskLimits { bytes: bytes(self.max_disk), value_bytes: bytes(self.max_value) },
            },
            log,
            reload,
        };
        if self.watch {
            warn_unless_swappable(&plugin, &options);
        }
        Ok(Loaded { path, wasm, plugin, options })
    }
}

pub(super) fn run(node: Running, flags: &Stdio) -> Result<ExitCode> {
    // Maelstrom starts nodes in the temporary directory, but leaves $PWD as the user's shell set it.
    let shell_dir = std::env::var_os("PWD").map(PathBuf::from).filter(|dir| dir.is_absolute());
    if let Some(path) = &flags.program {
        let in_shell_dir = shell_dir.map(|dir| dir.join(path)).filter(|path| path.exists());
        return run_program(in_shell_dir.as_deref().unwrap_or(path), &node, flags);
    }
    let Loaded { plugin, options, .. } = node.load_with(flags.cluster_wait, shell_dir.as_deref(), true)?;
    exit_status(|| stdio::run(&plugin, options).context("cannot read or write messages"))
}

fn run_program(path: &Path, node: &Running, flags: &Stdio) -> Result<ExitCode> {
    const ADVICE: &str = "Pass the native executable to Maelstrom instead";
    let built = program::build(path, |_| ADVICE.to_owned())?;
    let options = glomers_runtime::program::Options {
        arguments: command_line(&flags.arguments),
        environment: flags.env.clone(),
        limits: node.limits(DEFAULT_MEMORY),
        disk: DiskLimits { bytes: bytes(node.max_disk), ..DiskLimits::default() },
        ..Default::default()
    };
    let exit = glomers_drivers::program::run(&built.executable, &options, getrandom::u64()?);
    let Exit { stop, frames } = exit.context("cannot read or write messages")?;
    let frames: String = frames.iter().map(|frame| format!("\n    at {frame}")).collect();
    match stop {
        Stop::Status(status) => Ok(ExitCode::from(u8::try_from(status).unwrap_or(u8::MAX))),
        _ if stop.is_limitation() => bail!("the program {stop}. {ADVICE}{frames}"),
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
