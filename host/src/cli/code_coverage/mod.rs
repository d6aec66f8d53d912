//! `--coverage`: prints which functions and lines of the user's code ran, and writes the lcov file.

mod summary;

use anyhow::Result;
use glomers_campaign::code_coverage::{CoverageMeter, Measurement, lcov};
use glomers_campaign::trial::{Outcome, Trial};
use glomers_simulator::Test;

use super::host_test::Arguments;
use super::output_file::{Format, OutputFile};
use super::terminal::{note, print_line};

/// The name of the lcov file in the store.
const DEFAULT_FILE: &str = "coverage.lcov";

const FORMAT: Format = Format {
    flag: "--coverage",
    name: "an lcov file",
    extensions: &["lcov", "info"],
    matches: |head| head.starts_with("tn:") || head.starts_with("sf:"),
};

/// A code coverage measurement in progress, with its output file.
pub(super) struct CodeCoverage {
    meter: CoverageMeter,
    lcov: OutputFile,
    is_quiet: bool,
}

impl CodeCoverage {
    /// Makes an instrumented build of the code under test, if `--coverage` was given.
    pub fn prepare(arguments: &Arguments, trial: &Trial) -> Result<Option<CodeCoverage>> {
        let Some(file) = &arguments.coverage else { return Ok(None) };
        let lcov = file.clone().unwrap_or_else(|| arguments.store.join(DEFAULT_FILE));
        let lcov = OutputFile::open(&lcov, &FORMAT)?;
        let meter = CoverageMeter::new(trial, arguments)?;
        Ok(Some(CodeCoverage { meter, lcov, is_quiet: arguments.quiet || arguments.json }))
    }

    /// Reruns `test` on the instrumented build. `ordinary` is its outcome on the normal build, for
    /// comparison.
    pub fn measure(&self, test: &Test, ordinary: &Outcome) {
        self.meter.measure(test, ordinary);
    }

    /// Writes the lcov file and prints the summary.
    pub fn report(&self, arguments: &Arguments) -> Result<()> {
        let Measurement { files, runs, diverged, failed } = self.meter.measurement();
        if !self.is_quiet {
            print_line(&format!("\n{}", summary::text(&files, runs)))?;
        }
        self.lcov.write(lcov::text(&files).as_bytes(), &|| arguments.inputs())?;
        if !self.is_quiet {
            print_line(&format!("  lcov file: {}", self.lcov.path().display()))?;
        }
        if diverged > 0 {
            note(format_args!(
                "note: {diverged} of {runs} runs went differently on the build with probes, and the coverage describes that build's \
                 runs. This is normal for Go, where probes shift goroutine timing, and for a plugin that is older than its source"
            ));
        }
        if failed > 0 {
            note(format_args!(
                "warning: {failed} of {runs} runs were invalid only on the build with probes. If the ordinary build is up to date, \
                 this may be a rare bug: try more seeds"
            ));
        }
        Ok(())
    }
}
