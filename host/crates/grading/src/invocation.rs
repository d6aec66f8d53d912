//! One test of a solution, and its plan.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Result;
use glomers_campaign::subject::plugin::PluginSource;
use glomers_campaign::subject::process::ProcessSource;
use glomers_campaign::subject::{Source, program};
use glomers_campaign::targets::Target;
use glomers_campaign::trial::spec::TestSpec;
use glomers_campaign::{Goal, Plan, Request};
use glomers_simulator::random::Seed;

use crate::Frontend;

/// The default store directory of `host test`. A `Request` requires one, although this crate stores no runs.
const STORE: &str = "store";

/// The `host test` arguments for one test of a solution. All other options have that command's defaults.
#[derive(Clone)]
pub struct Invocation {
    /// The code that the nodes run.
    pub code: Code,
    /// The arguments of a program or an executable.
    pub arguments: Vec<OsString>,
    /// The options of the test.
    pub spec: TestSpec,
    /// The seed, once it is chosen.
    pub seed: Option<Seed>,
    /// The limits on the test's metrics.
    pub targets: Vec<Target>,
}

/// The code that the nodes of a test run.
#[derive(Clone)]
pub enum Code {
    /// A plugin in the simulator, by its name or path.
    Plugin(String),
    /// A program in the simulator.
    Program(PathBuf),
    /// A native executable in real time.
    Executable(PathBuf),
}

impl Invocation {
    /// Validates the test and loads its code.
    pub(crate) fn plan(&self, frontend: &dyn Frontend) -> Result<Plan> {
        let source: Arc<dyn Source> = match self.code.clone() {
            Code::Plugin(name) => Arc::new(PluginSource(name)),
            Code::Program(path) => program::source_of(path)?,
            Code::Executable(file) => Arc::new(ProcessSource::Executable(file)),
        };
        let mut request = Request::new(source, self.spec.clone(), Path::new(STORE));
        request.arguments.clone_from(&self.arguments);
        request.targets.clone_from(&self.targets);
        request.seed = self.seed;
        Plan::new(request, Goal::Test, &*frontend.loader_for(self))
    }
}
