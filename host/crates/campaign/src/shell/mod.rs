//! `host shell`: a simulated cluster that executes typed commands, and hot-swaps to each new build of the
//! plugin.
//!
//! Each session drives one live run of the simulator on its own thread. When the session ends, the thread
//! first hands the [`Console`] back, and only then finishes, checks and stores the run. The next session can
//! therefore start at once.

mod command;
mod conclusion;
mod failures;
mod lines;
mod news;
mod rollout;
mod session;
mod stacks;
mod status;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, TryRecvError, channel};
use std::thread::{self, JoinHandle};
use std::{fs, panic};

use anyhow::{Context, Result, bail, ensure};
use glomers_runtime::guest::{Limits, Plugin};
use glomers_simulator::live::{Live, MAX_TIME_NS};
use glomers_simulator::nemesis::Fault;
use glomers_simulator::prober_of;
use glomers_simulator::random::Seed;
use glomers_simulator::strategies::MessageLoops;
use glomers_simulator::versions::Version;
use glomers_simulator::workload::{self, Definition};

use self::command::swap_arguments;
pub use self::command::verbs;
pub use self::conclusion::Conclusion;
pub use self::lines::{continues_body, has_open_body, split_commands};
use self::session::{Session, Sources};
use crate::debug::commands::split_word;
use crate::subject::plugin::PluginSource;
use crate::trial::{builds, load};
use crate::{Goal, Loader, Plan, Request};

/// The flags of `host test` that the shell rejects, because its user chooses the faults and requests.
pub const UNSUPPORTED_FLAGS: &[&str] = &[
    "time-limit",
    "nemesis",
    "nemesis-interval",
    "actions",
    "swarm",
    "strategies",
    "branch",
    "vary",
    "env",
    "node-plugin",
    "awkward-values",
    "scattered-values",
    "transient-delays",
    "message-loops",
];

/// The stack size of a session's thread. It equals the usual stack size of a main thread.
const STACK_BYTES: usize = 8 << 20;

/// An event from outside the cluster.
pub enum Input {
    /// A command that the user entered.
    Line(String),
    /// A source file was saved, and the plugin was rebuilt with this result.
    Built(Result<Version>),
    /// The project's `host.toml` was saved, and was reloaded with this result.
    Configured(Result<Arc<Shell>>),
    /// The user has cancelled the current command.
    Interrupt,
    /// The shell must end.
    End,
}

/// The front end of a shell.
pub trait Console: Send + 'static {
    /// Whether the user types the commands at a terminal. If so, virtual time advances with real time.
    fn is_interactive(&self) -> bool;

    /// Returns the next input, if any. Command lines are returned only if `is_idle` is true, and stay queued
    /// otherwise.
    ///
    /// An interactive console waits for a fraction of a second at most. A non-interactive console blocks only
    /// to wait for the next command line.
    fn input(&mut self, is_idle: bool) -> Option<Input>;

    /// Prints lines of data as they are, without word wrapping.
    fn print(&mut self, lines: &[String]);

    /// Prints an informational message for the user.
    fn inform(&mut self, text: &str);

    /// Reports a command that has failed.
    fn reject(&mut self, error: &anyhow::Error);

    /// Replaces the status line.
    fn show_status(&mut self, status: &str);

    /// Starts building a plugin in the background. The channel receives the build, as [`keep_build`] returns
    /// it.
    fn build(&mut self, plugin: &str) -> Receiver<Result<Version>>;

    /// Waits for a fraction of a second, and returns whether the user has pressed Ctrl-C. Other input stays queued.
    fn is_cancelled(&mut self) -> bool;
}

/// A callback that prints the verdict of a run and stores the run. Its `bool` argument is true if the next
/// run has already begun.
pub type Concluder = Arc<dyn Fn(Result<Conclusion>, bool) + Send + Sync>;

/// Compiles a component, and copies its file into `scratch`, because the next build overwrites the original.
///
/// The returned version is named after the copy's path. That path contains the file's hash, so identical
/// builds have the same name.
pub fn keep_build(component: &Path, scratch: &Path) -> Result<Version> {
    let wasm = load::read(component)?;
    let plugin = load::live_plugin(component, &wasm)?;
    let directory = scratch.join(builds::DIRECTORY).join(&blake3::hash(&wasm).to_hex()[..16]);
    let copy = directory.join(component.file_name().unwrap_or_default());
    if !copy.exists() {
        let written = fs::create_dir_all(&directory).and_then(|()| fs::write(&copy, &wasm));
        written.with_context(|| format!("cannot write {}", copy.display()))?;
    }
    Ok(Version { name: copy.display().to_string(), plugin })
}

/// The user's choice after a run ends: quit, or start again with fresh nodes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Sequel {
    Quit,
    Fresh,
}

/// The configuration of a shell's runs.
pub struct Shell {
    request: Request,
    workload: Definition,
    /// The names of the nodes.
    pub nodes: Vec<String>,
    scratch: PathBuf,
}

impl Shell {
    /// Validates the options, and adds the shell's defaults. `scratch` is a directory for temporary files.
    pub fn new(mut request: Request, scratch: &Path, loader: &dyn Loader) -> Result<Shell> {
        let spec = &mut request.spec;
        if let Some(flag) = UNSUPPORTED_FLAGS.iter().find(|flag| spec.is_set(flag)) {
            bail!("--{flag} does not apply to a shell, in which you type the faults and requests; remove it");
        }
        if !["node-count", "nodes", "node", "nodes-file"].iter().any(|flag| spec.is_set(flag)) {
            spec.nodes = ["n1", "n2", "n3"].map(str::to_owned).into();
        }
        if !spec.is_set("workload") {
            ensure!(!spec.is_set("rate"), "--rate needs a workload; pass -w, as in `-w broadcast`");
            workload::none::NAME.clone_into(&mut spec.workload);
        }
        (spec.shell, spec.start_timers, spec.build) = (true, true, Vec::new());
        spec.protocol_violations.get_or_insert_default();
        for (_, plugin) in &mut spec.service {
            *plugin = loader.find_plugin(plugin)?.display().to_string();
        }
        let workload = loader.workload(&spec.workload, spec.setup().limits)?;
        let nodes = spec.test(workload.clone(), Seed(0))?.options.nodes;
        Ok(Shell { request, workload, nodes, scratch: scratch.to_owned() })
    }

    /// Runs the shell until the user quits. `own` is the initial build of `--plugin`. If it is `None`, the
    /// shell first waits for a successful build. Returns false if the user cancels while a run is being
    /// checked.
    pub fn run<C: Console>(self, own: Option<Version>, mut console: C, conclude: &Concluder) -> Result<bool> {
        let mut shell = Arc::new(self);
        let Some(latest) = own.clone().or_else(|| Shell::await_fix(&mut shell, None, &mut console)) else {
            return Ok(true);
        };
        let (mut sources, mut previous) = (Sources { shell, latest, own }, None);
        loop {
            let (thread, sequel);
            (thread, (console, sources, sequel)) =
                Shell::run_cluster(console, sources, previous.take(), conclude)?;
            if sequel == Some(Sequel::Fresh) && console.is_interactive() {
                previous = Some(thread);
                continue;
            }
            console.show_status("checking the run");
            while !thread.is_finished() {
                if console.is_cancelled() {
                    console.inform("cancelled, so the run was not checked or stored");
                    return Ok(false);
                }
            }
            join(thread);
            let Sources { shell, latest, .. } = &mut sources;
            let next = match sequel {
                Some(Sequel::Fresh) => continue,
                None if console.is_interactive() => Shell::await_fix(shell, Some(latest), &mut console),
                _ => None,
            };
            let Some(next) = next else { return Ok(true) };
            *latest = next;
        }
    }

    /// Runs a session on a new thread, with nodes that start on the latest build, and returns when the
    /// session ends. The returned thread goes on to check the run, and reports the verdict after the
    /// `previous` thread has finished.
    fn run_cluster<C: Console>(
        mut console: C,
        mut sources: Sources,
        previous: Option<JoinHandle<()>>,
        conclude: &Concluder,
    ) -> Result<(JoinHandle<()>, Handback<C>)> {
        let (shell, build, conclude) = (Arc::clone(&sources.shell), &sources.latest, Arc::clone(conclude));
        let loader = Loaded { workload: &shell.workload, builds: vec![build.clone()] };
        let request = Request { source: Arc::new(PluginSource(build.name.clone())), ..shell.request.clone() };
        let plan = Plan::new(request, Goal::Test, &loader)?;
        plan.keeping.prepare()?;
        let mut test = plan.trial.test.clone();
        (test.time_limit_ns, test.variation.message_loops) = (MAX_TIME_NS, Some(MessageLoops::Allow));
        test.faults = [Fault::Service, Fault::Restore].into_iter().collect();
        let (sender, receiver) = channel();
        let thread =
            thread::Builder::new().name("session".into()).stack_size(STACK_BYTES).spawn(move || {
                let mut workload = match workload::of_test(&test) {
                    Ok(workload) => workload,
                    Err(error) => return drop(sender.send(Err(anyhow::Error::msg(error)))),
                };
                let (mut cluster, mut prober, mut progress) =
                    (plan.trial.subject.cluster(&test), prober_of(&test), |_| true);
                let prober = prober.as_mut().map(|prober| &mut **prober as &mut dyn workload::Workload);
                let live = Live::start(&test, (&mut *workload, prober), &mut *cluster, &mut progress);
                let (live, sequel) = Session::new(&shell, &plan, live, &mut sources, &mut console).run();
                let is_previous = sequel == Some(Sequel::Fresh) && console.is_interactive();
                drop(sender.send(Ok((console, sources, sequel))));
                let finished = conclusion::finish(&shell, &plan, live);
                let conclusion = finished.map(|(replay, run)| Conclusion::of(replay, &*workload, run));
                previous.into_iter().for_each(join);
                conclude(conclusion, is_previous);
            })?;
        match receiver.recv() {
            Ok(handback) => Ok((thread, handback?)),
            Err(_) => {
                join(thread);
                bail!("the session has ended without a result")
            }
        }
    }

    /// Waits for a plugin build with which to start the nodes. Returns `None` if the user quits.
    fn await_fix(
        shell: &mut Arc<Shell>,
        latest: Option<&Version>,
        console: &mut dyn Console,
    ) -> Option<Version> {
        const ADVICE: &str = "no node is running; save a fix, or type `swap PLUGIN` or `quit`";
        console.inform(ADVICE);
        loop {
            console.show_status("waiting for a fix");
            let built = match console.input(true) {
                None | Some(Input::Interrupt) => continue,
                Some(Input::End) => return None,
                Some(Input::Built(built)) => built,
                Some(Input::Configured(Err(error))) => Err(error),
                Some(Input::Configured(Ok(configured))) => {
                    console.inform("host.toml has changed, and applies when the nodes start");
                    *shell = configured;
                    continue;
                }
                Some(Input::Line(line)) => match split_word(&line) {
                    ("", _) => continue,
                    ("quit" | "q" | "exit", _) => return None,
                    ("swap", rest) => swap_arguments(rest, &shell.nodes).and_then(|(plugin, ..)| {
                        let build = console.build(&plugin);
                        loop {
                            match build.try_recv() {
                                Err(TryRecvError::Empty) => ensure!(!console.is_cancelled(), ADVICE),
                                built => return built?,
                            }
                        }
                    }),
                    (verb, _) => latest.filter(|_| verb == "fresh").cloned().context(ADVICE),
                },
            };
            match built {
                Ok(build) => return Some(build),
                Err(error) => console.reject(&error),
            }
        }
    }
}

/// The values that a session hands back when it ends. The `Sequel` is `None` if the run ended because its
/// nodes could not continue.
type Handback<C> = (C, Sources, Option<Sequel>);

fn join(thread: JoinHandle<()>) {
    thread.join().unwrap_or_else(|payload| panic::resume_unwind(payload));
}

/// A loader that reuses the shell's workload and its already compiled builds.
struct Loaded<'a> {
    workload: &'a Definition,
    builds: Vec<Version>,
}

impl Loader for Loaded<'_> {
    fn workload(&self, _: &str, _: Limits) -> Result<Definition> {
        Ok(self.workload.clone())
    }

    fn compile_plugin(&self, path: &Path, wasm: &[u8]) -> Result<Plugin> {
        let known = self.builds.iter().find(|build| Path::new(&build.name) == path);
        known.map_or_else(|| load::live_plugin(path, wasm), |build| Ok(build.plugin.clone()))
    }
}
