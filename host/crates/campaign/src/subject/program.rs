//! The subject for a stdio program that runs in the simulator. This module also suggests a native test for a
//! program that cannot be simulated.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result, anyhow, bail};
use glomers_programs::{Executable, Options};
use glomers_protocol::HOST;
use glomers_runtime::sandbox::Cache;
use glomers_simulator::Test;
use glomers_simulator::cluster::Cluster;
use glomers_simulator::nemesis::{Faults, Requirement, describe};
use glomers_simulator::programs::{ProgramCluster, Server, SimulatedProgram, cluster_keeps_state};
use glomers_toolchains::coverage::{self, Probes};
use glomers_toolchains::program::{Native, Unsupported};

use super::server::ServerSource;
use super::stack_traces::WithSourcePaths;
use super::{Capabilities, Optimizer, Source, Subject};
use crate::code_coverage::BUILD_ACTIVITY;
use crate::confirmation::NATIVE_FLAG;
use crate::trial::scenario::PluginName;
use crate::trial::spec::shell::quoted;
use crate::trial::spec::{TestOptions, TestSpec};
use crate::trial::{Keeping, components};
use crate::{Loader, Request};

pub(super) const CAPABILITIES: Capabilities =
    Capabilities { virtual_time: true, environment: true, ..Capabilities::NONE };

/// The default of `--max-memory` for programs. It is higher than for plugins, because a program's language
/// runtime and thread stacks need more memory.
pub const DEFAULT_MEMORY: usize = 1 << 30;

/// The factor by which servers get longer default time limits. A server takes a minute to optimize, and a
/// second or more for each run.
const SERVER_TIME_FACTOR: u32 = 5;

/// The source code of a program, or a WASI command.
#[derive(Debug)]
pub struct ProgramSource(pub PathBuf);

/// A program that is compiled to WebAssembly.
pub struct ProgramSubject {
    /// The program's path and the hash of its code.
    pub name: PluginName,
    /// The compiled program that the nodes run.
    pub program: SimulatedProgram,
    /// The server's client program and configuration, if the program is a server.
    pub server: Option<Server>,
    pub(super) optimizer: Optimizer,
}

impl ProgramSubject {
    /// Creates the subject for a program that speaks Maelstrom's protocol directly, without a client program.
    pub fn new(name: PluginName, program: SimulatedProgram) -> ProgramSubject {
        let optimizer = Optimizer::new(&program.executable, None);
        ProgramSubject { name, program, server: None, optimizer }
    }

    fn nodes(&self, test: &Test) -> ProgramCluster<'_> {
        ProgramCluster::new(&self.program, self.server.as_ref(), test)
    }
}

/// Returns the source for `--program PATH`. The path names either a program, or a TOML file that describes a
/// server.
pub fn source_of(path: PathBuf) -> Result<Arc<dyn Source>> {
    if path.extension().is_none_or(|extension| extension != "toml") || path.ends_with("Cargo.toml") {
        return Ok(Arc::new(ProgramSource(path)));
    }
    let missing =
        || format!("{} has no [server] table; add one, or pass the source of a program", path.display());
    Ok(Arc::new(ServerSource::read(&path)?.with_context(missing)?))
}

impl Source for ProgramSource {
    fn capabilities(&self) -> Capabilities {
        CAPABILITIES
    }

    fn flag(&self) -> (&'static str, &Path) {
        ("--program", &self.0)
    }

    fn load(
        &self,
        request: &Request,
        spec: &TestSpec,
        _: &mut Test,
        loader: &dyn Loader,
    ) -> Result<Arc<dyn Subject>> {
        let path = &self.0;
        let advice = |native: &_| native_test(native, spec, &request.arguments);
        let built = loader.build_program(path, &advice)?;
        components::remember(&built.hash, built.executable.image());
        let options = process_options(spec, &request.arguments);
        let name = PluginName { name: path.display().to_string(), hash: Some(built.hash) };
        let program =
            SimulatedProgram { executable: built.executable, options, fallback: advice(&built.native) };
        Ok(Arc::new(ProgramSubject::new(name, program)))
    }
}

/// Returns the arguments, environment and resource limits with which a test starts a simulated program.
pub(super) fn process_options(spec: &TestSpec, arguments: &[OsString]) -> Options {
    let setup = spec.setup();
    let mut options = Options {
        arguments: command_line(arguments),
        environment: spec.env.clone(),
        limits: setup.limits,
        disk: setup.disk,
        ..Options::default()
    };
    if !spec.is_set("max-memory") {
        options.limits.memory_bytes = DEFAULT_MEMORY;
    }
    options
}

impl Subject for ProgramSubject {
    fn capabilities(&self) -> Capabilities {
        CAPABILITIES
    }

    fn cluster<'a>(&'a self, test: &'a Test) -> Box<dyn Cluster + 'a> {
        Box::new(WithSourcePaths::new(self.nodes(test), Path::new(&self.name.name)))
    }

    fn keeping(&self, request: &Request, spec: &TestSpec) -> Keeping {
        let mut program = command_line(&request.arguments);
        program[0].clone_from(&self.name.name);
        let (_, path) = request.source.flag();
        let file = path.canonicalize().unwrap_or_else(|_| path.to_owned());
        Keeping { program, ..Keeping::new(&request.store, spec, &file, Some(self.name.clone())) }
    }

    fn name(&self) -> Option<&PluginName> {
        Some(&self.name)
    }

    fn fingerprint(&self) -> Option<String> {
        self.server.is_none().then(|| self.program.executable.code_hash().to_string())
    }

    fn native_advice(&self) -> Option<&str> {
        self.server.is_none().then_some(&self.program.fallback)
    }

    fn has_sockets(&self) -> bool {
        self.program.executable.has_sockets()
    }

    fn has_clients(&self) -> bool {
        self.server.is_some()
    }

    fn time_factor(&self) -> u32 {
        if self.server.is_some() { SERVER_TIME_FACTOR } else { 1 }
    }

    fn expensive_operations(&self) -> Option<u64> {
        // A server has a lower threshold, because each operation passes through both the client program and
        // the server, and often opens a connection.
        Some(if self.server.is_some() { 350 } else { 1_000 })
    }

    fn optimizer(&self) -> Option<&Optimizer> {
        Some(&self.optimizer)
    }

    fn uses_disk(&self, test: &Test) -> bool {
        self.optimizer.run(test, |_| cluster_keeps_state(|| self.nodes(test), test))
    }

    fn instrumented(&self, _: &Test, loader: &dyn Loader) -> Result<(Arc<dyn Subject>, Probes)> {
        if self.server.is_some() {
            bail!("it cannot measure a server; remove --coverage");
        }
        let (executable, probes) = loader.during(BUILD_ACTIVITY, || -> Result<_> {
            let built = coverage::program(Path::new(&self.name.name))?;
            Ok((Executable::command(&Cache::for_user(), &built.wasm)?, built.probes))
        })?;
        let program = SimulatedProgram { executable, ..self.program.clone() };
        Ok((Arc::new(ProgramSubject::new(self.name.clone(), program)), probes))
    }
}

/// If a build error means that the simulator does not support the program, appends the text from `advice`.
/// Other errors are returned unchanged.
pub fn explain_unsupported(
    error: anyhow::Error,
    path: &Path,
    advice: impl FnOnce(&Native) -> String,
) -> anyhow::Error {
    match error.downcast::<Unsupported>() {
        Ok(Unsupported { cause, native }) => {
            anyhow!("cannot simulate {}: {cause}. {}", path.display(), advice(&native))
        }
        Err(error) => error,
    }
}

/// Returns the command line that a simulated program sees. The first word is always `program`, so that a run
/// does not depend on the source's path.
pub fn command_line(arguments: &[OsString]) -> Vec<String> {
    let arguments = arguments.iter().map(|word| word.to_string_lossy().into_owned());
    ["program".to_owned()].into_iter().chain(arguments).collect()
}

/// Returns a sentence for the user with the command that runs the same test on native processes.
fn native_test(native: &Native, spec: &TestSpec, arguments: &[OsString]) -> String {
    let variables = spec.env.iter().map(|(name, value)| format!("{name}={} ", quoted(value)));
    let flags = for_processes(spec).to_string();
    let (executable, own) = native.command.split_first().expect("a command has an executable");
    let given = arguments.iter().map(|word| quoted(&word.to_string_lossy()));
    let arguments: String = own.iter().cloned().chain(given).map(|word| format!(" {word}")).collect();
    format!(
        "To test it natively, in real time{}: {}{}{HOST} test {flags}{}{NATIVE_FLAG} {executable}{}{arguments}",
        if native.is_placeholder() { ", build an executable and run" } else { "" },
        native.build.as_ref().map_or_else(String::new, |build| format!("{build} && ")),
        variables.collect::<String>(),
        if flags.is_empty() { "" } else { " " },
        if arguments.is_empty() { "" } else { " --" },
    )
}

/// The spec without the options that need the simulator.
fn for_processes(spec: &TestSpec) -> TestSpec {
    let (mut options, default) = (TestOptions::clone(spec), TestOptions::default());
    (options.env, options.scheduling_jitter, options.swarm) = Default::default();
    (options.invariant, options.invariants, options.final_invariant) = Default::default();
    (options.strategies, options.vary, options.slow_timers) = Default::default();
    (options.max_memory, options.event_timeout) = (default.max_memory, default.event_timeout);
    (options.max_disk, options.sync_latency) = (default.max_disk, default.sync_latency);
    let is_possible =
        |fault| !matches!(describe(fault).requires, Requirement::VirtualTime | Requirement::Programs);
    let faults = options.nemesis.map(|faults| faults.only(is_possible));
    options.nemesis = faults.filter(|faults| *faults != Faults::default());
    options.into()
}
