//! The subject of a test with `--program`.

use std::path::Path;

use anyhow::{Result, bail, ensure};

use super::Arguments;
use crate::bench::Test;
use crate::bench::programs::SimulatedProgram;
use crate::cli::program::{self, DEFAULT_MEMORY};
use crate::program::Options;
use crate::trial::Subject;
use crate::trial::scenario::PluginName;

impl Arguments {
    /// Builds the program, after checking that the test needs nothing that only a plugin has.
    pub(super) fn simulated_program(&self, path: &Path, test: &Test) -> Result<Subject> {
        ensure!(
            test.faults.successor().is_none(),
            "--nemesis swap needs a plugin: a program cannot hand over its state"
        );
        if test.inspection.looks() {
            bail!(
                "--inspect, invariants and workloads that watch node state need a plugin: a program does not expose its state"
            );
        }
        let advice = |native: &_| program::native_test(native, &self.spec, &self.program_arguments);
        let built = program::build(path, advice)?;
        let setup = self.spec.setup();
        let mut options = Options {
            arguments: program::command_line(&self.program_arguments),
            environment: self.spec.env.clone(),
            limits: setup.limits,
            disk: setup.disk,
            ..Options::default()
        };
        if !self.spec.is_set("max-memory") {
            options.limits.memory_bytes = DEFAULT_MEMORY;
        }
        let name = PluginName { name: path.display().to_string(), hash: Some(built.hash) };
        let program =
            SimulatedProgram { executable: built.executable, options, fallback: advice(&built.native) };
        Ok(Subject::SimulatedProgram { name, program: Box::new(program) })
    }
}
