//! Lists the files that a test reads, so that no output replaces one of them.

use std::path::PathBuf;

use glomers_campaign::trial::scenario;
use glomers_toolchains::program::inputs_of;
use glomers_toolchains::source_of;

use super::Arguments;
use crate::cli::plugin;

impl Arguments {
    /// The files that the flags name, and those that the subject was built from.
    pub(in crate::cli) fn inputs(&self) -> Vec<PathBuf> {
        let mut files = scenario::paths(&self.schedule).unwrap_or_default();
        files.extend([&self.program, &self.bin, &self.spec.invariants].into_iter().flatten().cloned());
        files.extend(self.program_arguments.iter().map(PathBuf::from));
        let component = self.plugin.as_ref().and_then(|name| plugin::find(name, self.rebuild).ok());
        let source = self.program.clone().or_else(|| source_of(component.as_ref()?));
        let inputs = source.and_then(|source| inputs_of(&source)).unwrap_or_default();
        files.extend(inputs.files().map(PathBuf::from).chain(component));
        files
    }
}
