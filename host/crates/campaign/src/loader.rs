//! Resolves the plugin, program and workload names in a request. The default methods treat these names as
//! paths.

use std::path::{Path, PathBuf};

use anyhow::{Result, anyhow, bail};
use glomers_runtime::guest::{Limits, Plugin};
use glomers_simulator::workload::Definition;
use glomers_toolchains::program as toolchain;
use glomers_toolchains::program::Native;

use crate::subject::program;
use crate::targets::Target;
use crate::trial::load;
use crate::trial::spec::{TestSpec, stored};

/// Finds and builds the plugins, programs and workloads that a plan needs. A front end overrides methods to
/// add a search path, a cache or progress output.
pub trait Loader {
    /// Loads the built-in workload or the workload component called `name`.
    fn workload(&self, name: &str, limits: Limits) -> Result<Definition> {
        match Definition::named(name) {
            Ok(built_in) => Ok(built_in),
            Err(_) if Path::new(name).is_file() => load::workload(name.as_ref(), limits),
            Err(unknown) => Err(anyhow!("{unknown}; name a workload component by its path")),
        }
    }

    /// Returns the path of the plugin called `name`.
    fn find_plugin(&self, name: &str) -> Result<PathBuf> {
        Ok(name.into())
    }

    /// Compiles a plugin that was read from `path`.
    fn compile_plugin(&self, path: &Path, wasm: &[u8]) -> Result<Plugin> {
        load::tiered_plugin(path, wasm)
    }

    /// Builds a program for the simulator. If the program cannot be simulated, the error gives the cause,
    /// followed by the sentence that `advice` returns.
    fn build_program(&self, path: &Path, advice: &dyn Fn(&Native) -> String) -> Result<toolchain::Program> {
        toolchain::build(path).map_err(|error| program::explain_unsupported(error, path, advice))
    }

    /// Like [`Loader::build_program`], for the Go package with the import path `package`. The import path is
    /// resolved from `directory`.
    fn build_go_package(
        &self,
        directory: &Path,
        package: &str,
        advice: &dyn Fn(&Native) -> String,
    ) -> Result<toolchain::Program> {
        let built = toolchain::build_go_package(directory, package);
        built.map_err(|error| program::explain_unsupported(error, Path::new(package), advice))
    }

    /// The command that starts a node of a real-time test.
    fn process(&self) -> Result<glomers_processes::Program> {
        bail!("tests in real time need the command line")
    }

    /// Prepares the plugin files for a real-time test that swaps its plugin for `successor`. The files are
    /// precompiled, so that nodes load them quickly.
    fn swap_files(&self, _successor: &str) -> Result<glomers_processes::SwapFiles> {
        bail!("tests in real time need the command line")
    }

    /// Parses the `test` string of a scenario into its options and targets.
    fn scenario_spec(&self, flags: &str) -> Result<(TestSpec, Vec<Target>)> {
        Ok(stored::spec_of(flags)?)
    }

    /// Receives a note or a warning for the user.
    fn note(&self, _text: &str) {}

    /// Calls `work` exactly once. The work may take a long time, so a front end can display `activity` as a
    /// progress message.
    fn show_activity(&self, _activity: &str, work: &mut dyn FnMut()) {
        work();
    }
}

impl dyn Loader + '_ {
    /// Like [`Loader::show_activity`], for work that has a result.
    pub fn during<T>(&self, activity: &str, work: impl FnOnce() -> T) -> T {
        let (mut work, mut result) = (Some(work), None);
        self.show_activity(activity, &mut || result = work.take().map(|work| work()));
        result.expect("the loader calls the work once")
    }
}

/// The default loader, which treats plugin and program names as file paths.
pub struct Files;

impl Loader for Files {}
