//! Turns the flags of `host test` into a plan, and loads the plugins, programs and workloads that they name.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use glomers_campaign::subject::plugin::PluginSource;
use glomers_campaign::subject::process::ProcessSource;
use glomers_campaign::subject::{Source, Transport, program};
use glomers_campaign::targets::{Figure, Target};
use glomers_campaign::trial::spec::{TestSpec, shell};
use glomers_campaign::{Goal, Loader, Plan, Request, project_file};
use glomers_processes::SwapFiles;
use glomers_runtime::guest::{Limits, Plugin};
use glomers_simulator::workload::Definition;
use glomers_toolchains::program::{Native, Program};

use super::Arguments;
use crate::cli::terminal::{note, with_spinner};
use crate::cli::{self, plugin, tested};

impl Arguments {
    /// The plan that the command line describes.
    pub(in crate::cli) fn plan(&self, goal: Goal<'_>) -> Result<Plan> {
        self.plan_within(goal, Some(Duration::MAX))
    }

    /// Like [`Self::plan`], with a hunt's time limit. `None` selects the default limit for the code under
    /// test.
    pub(in crate::cli) fn plan_within(&self, goal: Goal<'_>, hunt_budget: Option<Duration>) -> Result<Plan> {
        let counts_messages = self.targets.iter().any(|target| target.figure == Figure::MsgsPerOp);
        ensure!(
            !(counts_messages && self.on.is_some()),
            "--target msgs-per-op cannot count the messages that travel over NATS; remove --on nats"
        );
        let mut request = self.request()?;
        request.hunt_budget = hunt_budget;
        let mut plan = Plan::new(request, goal, self)?;
        plan.keeping.is_looked_at =
            self.log_stderr || self.log_net_send || self.log_net_recv || self.trace.trace;
        Ok(plan)
    }

    /// Whether a flag names the code under test.
    pub(in crate::cli) fn has_code(&self) -> bool {
        self.plugin.is_some() || self.program.is_some() || self.bin.is_some()
    }

    /// Whether the nodes run as real processes instead of in the simulator.
    pub(in crate::cli) fn is_real_time(&self) -> bool {
        self.bin.is_some() || self.real_time || self.on.is_some()
    }

    /// Converts the flags into a campaign request. Fails if they do not identify any code to test.
    pub(super) fn request(&self) -> Result<Request> {
        let transport = match self.on {
            None => Transport::Simulated,
            Some(_) if self.nats.is_empty() => Transport::OwnServers,
            Some(_) => Transport::ExternalServers,
        };
        let source: Arc<dyn Source> = match (self.program.clone(), self.bin.clone(), self.plugin.clone()) {
            (Some(path), ..) => program::source_of(path)?,
            (_, Some(file), _) => Arc::new(ProcessSource::Executable(file)),
            (.., Some(name)) if self.is_real_time() => Arc::new(ProcessSource::Plugin(name, transport)),
            (.., Some(name)) => Arc::new(PluginSource(name)),
            (None, None, None) => match project_file::server_here()? {
                Some(server) => Arc::new(server),
                None => bail!(
                    "nothing to test; pass --program PATH for the source of a Maelstrom program, --plugin \
                     NAME for a plugin, or --bin FILE for a native executable"
                ),
            },
        };
        let mut request = Request::new(source, self.spec.clone(), &self.store);
        request.arguments.clone_from(&self.program_arguments);
        request.targets.clone_from(&self.targets);
        (request.seed, request.log_level) = (self.seed, self.log_level.into());
        (request.inspect, request.has_report) = (self.inspect, !self.no_report);
        Ok(request)
    }
}

impl Loader for Arguments {
    fn workload(&self, name: &str, limits: Limits) -> Result<Definition> {
        cli::workload::load(name, limits, self.rebuild)
    }

    fn find_plugin(&self, name: &str) -> Result<PathBuf> {
        match self.recorded.as_ref().filter(|_| self.plugin.as_deref() == Some(name)) {
            Some(component) => {
                tested::add_recorded(name);
                Ok(component.clone())
            }
            None => plugin::find(name, self.rebuild),
        }
    }

    fn compile_plugin(&self, path: &Path, wasm: &[u8]) -> Result<Plugin> {
        plugin::compile(path, wasm)
    }

    fn build_program(&self, path: &Path, advice: &dyn Fn(&Native) -> String) -> Result<Program> {
        match self.recorded.as_ref().filter(|_| self.program.as_deref() == Some(path)) {
            Some(image) => cli::program::recorded(path, image),
            None => cli::program::build(path, None, advice),
        }
    }

    fn build_go_package(
        &self,
        directory: &Path,
        package: &str,
        advice: &dyn Fn(&Native) -> String,
    ) -> Result<Program> {
        cli::program::build(directory, Some(package), advice)
    }

    fn process(&self) -> Result<glomers_processes::Program> {
        match &self.bin {
            Some(file) => self.program(file),
            None => self.own_program(&self.find_plugin(self.plugin.as_deref().unwrap_or_default())?),
        }
    }

    fn swap_files(&self, successor: &str) -> Result<SwapFiles> {
        let compiled = |name: &str| -> Result<PathBuf> {
            let file = self.find_plugin(name)?;
            plugin::optimize(&file)?;
            Ok(dunce::canonicalize(file)?)
        };
        Ok(SwapFiles {
            first: compiled(self.plugin.as_deref().unwrap_or_default())?,
            successor: compiled(successor)?,
        })
    }

    fn scenario_spec(&self, flags: &str) -> Result<(TestSpec, Vec<Target>)> {
        let arguments: Arguments = shell::parse(flags)?;
        Ok((arguments.spec.clone(), arguments.targets.clone()))
    }

    fn note(&self, text: &str) {
        note(text);
    }

    fn show_activity(&self, activity: &str, work: &mut dyn FnMut()) {
        with_spinner(activity, work);
    }
}
