//! `host shell`: a simulated cluster that follows typed commands, and swaps to each new build.
//!
//! A session drives a live run of the simulator. When it ends, its schedule is replayed like any scenario, and
//! that replay is checked and stored. All input and output goes through a [`Console`].

mod command;
mod news;
mod replay;
mod session;
mod status;

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context, Result, bail, ensure};
use glomers_runtime::guest::{Limits, Plugin};
use glomers_simulator::Strict;
use glomers_simulator::live::{Live, MAX_TIME_NS};
use glomers_simulator::nemesis::Fault;
use glomers_simulator::random::Seed;
use glomers_simulator::strategies::MessageLoops;
use glomers_simulator::versions::Version;
use glomers_simulator::workload::{self, Definition};

use self::command::swap_arguments;
pub use self::command::verbs;
pub use self::replay::Conclusion;
use self::session::{Plugins, Session};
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

/// An event from outside the cluster.
pub enum Input {
    /// A command.
    Line(String),
    /// A source file was saved, with this result.
    Built(Result<Version>),
    /// The user has cancelled the current command.
    Interrupt,
    /// The shell must end.
    End,
}

/// The front end of a shell.
pub trait Console {
    /// Whether a person is typing. Virtual time then follows the clock.
    fn is_interactive(&self) -> bool;

    /// The next input. Lines stay queued unless the shell `is_idle`. An interactive console waits for a fraction
    /// of a second, and any other waits only for a line.
    fn input(&mut self, is_idle: bool) -> Option<Input>;

    /// Prints lines of data, which must not be wrapped.
    fn print(&mut self, lines: &[String]);

    /// Prints a sentence.
    fn inform(&mut self, text: &str);

    /// Reports a command that has failed.
    fn reject(&mut self, error: &anyhow::Error);

    /// Replaces the status line.
    fn show_status(&mut self, status: &str);

    /// Builds a plugin, and returns the result of [`keep_build`].
    fn build(&mut self, plugin: &str) -> Result<Version>;

    /// Prints the verdict of a run, and stores it.
    fn conclude(&mut self, conclusion: Conclusion) -> Result<()>;
}

/// Compiles a component, and copies it into `scratch`, because the next build overwrites the original. The
/// version's name is the path of the copy, so equal builds have equal names.
pub fn keep_build(component: &Path, nodes: usize, scratch: &Path) -> Result<Version> {
    let wasm = load::read(component)?;
    let plugin = load::tiered_plugin(component, &wasm, nodes)?;
    let directory = scratch.join(builds::DIRECTORY).join(&blake3::hash(&wasm).to_hex()[..16]);
    let copy = directory.join(component.file_name().unwrap_or_default());
    if !copy.exists() {
        let written = fs::create_dir_all(&directory).and_then(|()| fs::write(&copy, &wasm));
        written.with_context(|| format!("cannot write {}", copy.display()))?;
    }
    Ok(Version { name: copy.display().to_string(), plugin })
}

/// What follows a run.
enum Sequel {
    Quit,
    Fresh,
}

/// The configuration that all runs of a shell share.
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
        // With few operations, Maelstrom's checks let the order of the final reads decide whether a value is lost.
        spec.strict.get_or_insert(Strict::Answers);
        spec.protocol_violations.get_or_insert_default();
        let workload = loader.workload(&spec.workload, spec.setup().limits)?;
        let nodes = spec.test(workload.clone(), Seed(0))?.options.nodes;
        Ok(Shell { request, workload, nodes, scratch: scratch.to_owned() })
    }

    /// Runs until the user quits. Without a first build, it waits for one.
    pub fn run(&self, own: Option<Version>, console: &mut dyn Console) -> Result<()> {
        let Some(latest) = own.clone().or_else(|| self.await_fix(None, console)) else { return Ok(()) };
        let mut plugins = Plugins { latest, own, is_mixed: false };
        while let Some(next) = self.run_cluster(&mut plugins, console)? {
            (plugins.latest, plugins.is_mixed) = (next, false);
        }
        Ok(())
    }

    /// Runs nodes that start with the latest build. Returns the build of the next run, unless the user quits.
    fn run_cluster(&self, plugins: &mut Plugins, console: &mut dyn Console) -> Result<Option<Version>> {
        let build = &plugins.latest;
        let loader = Loaded { workload: &self.workload, builds: vec![build.clone()] };
        let request = Request { source: Arc::new(PluginSource(build.name.clone())), ..self.request.clone() };
        let plan = Plan::new(request, Goal::Test, &loader)?;
        plan.keeping.prepare()?;
        let mut test = plan.trial.test.clone();
        (test.time_limit_ns, test.variation.message_loops) = (MAX_TIME_NS, Some(MessageLoops::Allow));
        test.faults = [Fault::Service, Fault::Restore].into_iter().collect();
        let mut workload = workload::of_test(&test).map_err(anyhow::Error::msg)?;
        let (mut cluster, mut progress) = (plan.trial.subject.cluster(&test), |_| true);
        let live = Live::start(&test, &mut *workload, &mut *cluster, &mut progress);
        let (plan, reporter, clock) = (&plan, news::Reporter::default(), Instant::now());
        Session { shell: self, plan, live, plugins, console, reporter, clock, sequel: None }.run()
    }

    /// Waits for a build with which to start the nodes, unless the user quits.
    fn await_fix(&self, latest: Option<&Version>, console: &mut dyn Console) -> Option<Version> {
        const ADVICE: &str = "no node is running; save a fix, or type `swap PLUGIN` or `quit`";
        console.inform(ADVICE);
        loop {
            console.show_status("waiting for a fix");
            let built = match console.input(true) {
                None | Some(Input::Interrupt) => continue,
                Some(Input::End) => return None,
                Some(Input::Built(built)) => built,
                Some(Input::Line(line)) => match split_word(&line) {
                    ("", _) => continue,
                    ("quit" | "q" | "exit", _) => return None,
                    ("swap", rest) => swap_arguments(rest, &self.nodes).and_then(|it| console.build(&it.0)),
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

/// Gives a plan the workload and the builds that are already compiled.
struct Loaded<'a> {
    workload: &'a Definition,
    builds: Vec<Version>,
}

impl Loader for Loaded<'_> {
    fn workload(&self, _: &str, _: Limits) -> Result<Definition> {
        Ok(self.workload.clone())
    }

    fn compile_plugin(&self, path: &Path, wasm: &[u8], nodes: usize) -> Result<Plugin> {
        let known = self.builds.iter().find(|build| Path::new(&build.name) == path);
        known.map_or_else(|| load::tiered_plugin(path, wasm, nodes), |build| Ok(build.plugin.clone()))
    }
}
