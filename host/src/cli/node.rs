//! `host --plugin FILE` and `host --program PATH`: one node on standard input and output.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use bytesize::ByteSize;
use clap::Args;

use crate::bench::processes;
use crate::guest::{Cache, Level, Limits, Origin, Plugin, Sandbox};
use crate::node::disk::DiskLimits;
use crate::node::{Otherwise, Timeouts};
use crate::process::{Data, End, Log, LogFormat, Options, Reload};
use crate::program::{Exit, Stop};
use crate::stdio;

use super::plugin::{self, LogLevel, setting};
use super::program;
use super::units::{duration, duration_or_zero};

/// What only matters under Maelstrom.
#[derive(Args)]
pub(super) struct Stdio {
    /// How long after init to hold back what the plugin sends to nodes and services, unless a message comes first: it shows
    /// that the cluster is up. Maelstrom stops reading a node for good once it has written to one that has not started yet.
    /// 0s: hold nothing back.
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = duration_or_zero)]
    cluster_wait: Duration,

    /// Run an ordinary Maelstrom program in the sandbox instead of a plugin: a source directory, a source file or a WASI command.
    /// Its files stay in memory.
    #[arg(long, value_name = "PATH",
        conflicts_with_all = ["plugin", "data", "settings", "watch", "swap_fresh", "cluster_wait", "request_timeout", "max_value",
            "log_level", "log_format"])]
    program: Option<PathBuf>,

    /// An environment variable for the program. May be repeated.
    #[arg(long, value_name = "KEY=VALUE", value_parser = setting, requires = "program", conflicts_with = "plugin")]
    env: Vec<(String, String)>,

    /// Arguments for the program.
    #[arg(last = true, value_name = "ARGS", requires = "program", conflicts_with = "plugin")]
    arguments: Vec<OsString>,
}

/// What can be said of every node that runs in a process of its own.
#[derive(Args)]
pub(super) struct Running {
    /// The component to run: a path, or a bare name (`broadcast` for `plugins/broadcast.wasm`). Looked up in $PWD
    /// (except by `host serve`), in the working directory, in $GLOMERS_PLUGINS, and in each directory above this program.
    #[arg(long, value_name = "FILE", required = true)]
    plugin: Option<String>,

    /// Memory the node may use. The default is 256MiB for a plugin and 1GiB for a program.
    #[arg(long, value_name = "SIZE")]
    max_memory: Option<ByteSize>,

    /// CPU time one event may take, such as 500ms or 5s.
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = duration)]
    event_timeout: Duration,

    /// How long a client's request may wait for its answer. Then it is forgotten, and a later answer is dropped: Maelstrom's
    /// clients give up after 5s, and it stops reading a node for good once it has written to a client that is gone. 0s: for
    /// ever.
    #[arg(long, value_name = "TIME", default_value = "4900ms", value_parser = duration_or_zero)]
    request_timeout: Duration,

    /// Where nodes keep what their plugins write to the disk: each in a directory of its own, named like the node. Many nodes
    /// may share it, and so may clusters, for each of which `host serve` makes a directory around them. Without this, and without
    /// $GLOMERS_DATA, the disk is in memory, and gone with the process.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,

    /// How much a node's disk holds.
    #[arg(long, value_name = "SIZE", default_value = "1GiB")]
    max_disk: ByteSize,

    /// How long a value on the disk may be.
    #[arg(long, value_name = "SIZE", default_value = "64MiB")]
    max_value: ByteSize,

    /// The least important log lines to write to standard error.
    #[arg(long, value_name = "LEVEL", default_value = "info")]
    log_level: LogLevel,

    /// How log lines are written: for people, or as JSON objects with time, level, node, origin and text.
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    log_format: LogFormat,

    /// A setting for the plugin, delivered with init. May be repeated.
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = setting)]
    settings: Vec<(String, String)>,

    /// Switch to the new version of the plugin whenever its file changes. The old version hands over its state, so nothing is
    /// lost; if the new one does not fit or does not accept the state, the old one keeps running. SIGHUP does the same at
    /// once, with or without this flag.
    #[arg(long)]
    watch: bool,

    /// If the state cannot be handed over, start the new version without it.
    #[arg(long)]
    swap_fresh: bool,
}

/// A plugin that is ready to run, and how.
pub(super) struct Loaded {
    /// Where its file is.
    pub path: PathBuf,
    /// What was in it.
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

    /// Compiles the plugin, and follows its file from now on.
    pub fn load(self, cluster_wait: Duration, shell_dir: Option<&Path>) -> Result<Loaded> {
        let path = plugin::find_from(self.plugin.as_deref().unwrap_or_default(), shell_dir)?;
        let wasm = plugin::read(&path)?;
        let sandbox =
            Sandbox::new().map_err(|error| anyhow!("cannot start the WebAssembly engine: {error:#}"))?;
        let log = Log { level: self.log_level.into(), format: self.log_format };
        let absolute = std::path::absolute(&path)?;
        let load = Box::new(move |wasm: &[u8]| -> Result<Plugin> {
            let plugin = Plugin::load(&sandbox, &Cache::for_user(), wasm)?;
            let text = format!("loaded the plugin {} (BLAKE3 {})", absolute.display(), blake3::hash(wasm));
            log.write("", Level::Info, Origin::Host, &text);
            Ok(plugin)
        });
        let plugin = load(&wasm).with_context(|| format!("cannot use {}", path.display()));
        let plugin = plugin.map_err(|error| program::suggest_flag(error, &path))?;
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
                directory: self.data.or_else(|| std::env::var_os(processes::DATA).map(PathBuf::from)),
                limits: DiskLimits { bytes: bytes(self.max_disk), value_bytes: bytes(self.max_value) },
            },
            log,
            reload,
        };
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
    let Loaded { plugin, options, .. } = node.load(flags.cluster_wait, shell_dir.as_deref())?;
    Ok(ended(&stdio::run(&plugin, options).context("cannot read or write messages")?))
}

fn run_program(path: &Path, node: &Running, flags: &Stdio) -> Result<ExitCode> {
    const ADVICE: &str = "Give Maelstrom the native program instead";
    let built = program::build(path, |_| ADVICE.to_owned())?;
    let options = crate::program::Options {
        arguments: program::command_line(&flags.arguments),
        environment: flags.env.clone(),
        limits: node.limits(program::DEFAULT_MEMORY),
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

/// The exit status of a node.
pub(super) fn ended(end: &End) -> ExitCode {
    match end {
        End::Finished => ExitCode::SUCCESS,
        End::Trapped => ExitCode::FAILURE,
    }
}
