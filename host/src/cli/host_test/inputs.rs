//! Lists the files that a test reads, so that no output replaces one of them.

use std::path::PathBuf;

use glomers_campaign::trial::scenario;
use glomers_toolchains::program::inputs_of;
use glomers_toolchains::{Inputs, source_of};

use super::Arguments;
use crate::cli::plugin::{self, Rebuild};

impl Arguments {
    /// The files that the flags name, and those that the subject was built from.
    pub(in crate::cli) fn inputs(&self) -> Vec<PathBuf> {
        let mut files = scenario::paths(&self.schedule).unwrap_or_default();
        files.extend([&self.program, &self.bin, &self.spec.invariants].into_iter().flatten().cloned());
        files.extend(self.program_arguments.iter().map(PathBuf::from));
        files.extend(self.plugin.as_ref().and_then(|name| plugin::find(name, Rebuild::Never).ok()));
        files.extend(self.build_inputs().iter().flat_map(Inputs::files).map(PathBuf::from));
        files
    }

    /// The files that the latest build of the subject read.
    pub(in crate::cli) fn build_inputs(&self) -> Option<Inputs> {
        match &self.program {
            Some(program) => inputs_of(program),
            None => {
                let component = plugin::find(self.plugin.as_ref()?, Rebuild::Never).ok()?;
                Inputs::recorded(&dunce::canonicalize(source_of(&component)?).ok()?)
            }
        }
    }
}
