//! `--coverage`: which functions and lines of the user's code ran. Each run is repeated on a second build that has probes, so
//! verdicts, stored runs and replay commands come from the ordinary build alone.

mod lcov;
mod summary;

use std::any::Any;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use anyhow::{Context, Result, bail};
use glomers_campaign::subject::Subject;
use glomers_campaign::subject::plugin::PluginSubject;
use glomers_campaign::subject::program::ProgramSubject;
use glomers_campaign::trial::{self, Outcome, Trial};
use glomers_checker::checker::Valid;
use glomers_runtime::coverage::was_hit;
use glomers_runtime::guest::Cache;
use glomers_runtime::program::Executable;
use glomers_simulator::Test;
use glomers_simulator::programs::SimulatedProgram;
use glomers_toolchains::coverage::{self, Probes, SourceFile, program_for};

use super::host_test::Arguments;
use super::output_file::OutputFile;
use super::plugin;
use super::terminal::{note, say, while_saying};

/// The name of the lcov file in the store.
const DEFAULT_FILE: &str = "coverage.lcov";

/// Measures the code coverage of runs, from any thread.
pub(super) struct CodeCoverage {
    instrumented: Trial,
    probes: Probes,
    lcov: OutputFile,
    is_quiet: bool,
    runs: AtomicU64,
    /// Runs that went differently on the build with probes.
    diverged: AtomicU64,
    /// Runs that were invalid only on that build.
    failed: AtomicU64,
}

/// What ran in one file.
struct FileCoverage<'a> {
    path: &'a Path,
    /// The line and name of each function, and whether it ran, in the order of the file.
    functions: Vec<(u32, &'a str, bool)>,
    /// Whether each line of code ran.
    lines: BTreeMap<u32, bool>,
}

impl CodeCoverage {
    /// Builds the subject of `trial` with probes, if `--coverage` was given.
    pub fn prepare(arguments: &Arguments, trial: &Trial) -> Result<Option<CodeCoverage>> {
        let Some(file) = &arguments.coverage else { return Ok(None) };
        let lcov = file.clone().unwrap_or_else(|| arguments.store.join(DEFAULT_FILE));
        let lcov = OutputFile::open(&lcov, &lcov::FORMAT)?;
        let (subject, probes) = instrument(trial).context("cannot measure --coverage")?;
        for path in &probes.skipped {
            note(format_args!(
                "note: coverage leaves out {}, which is not a whole Rust module",
                path.display()
            ));
        }
        Ok(Some(CodeCoverage {
            instrumented: Trial::new(trial.test.clone(), subject)?,
            probes,
            lcov,
            is_quiet: arguments.quiet || arguments.json,
            runs: AtomicU64::new(0),
            diverged: AtomicU64::new(0),
            failed: AtomicU64::new(0),
        }))
    }

    /// Repeats `test`, whose outcome on the ordinary build is `ordinary`.
    pub fn measure(&self, test: &Test, ordinary: &Outcome) {
        let repeated = self.instrumented.run_as(test, &mut |_| {});
        if test.given_up.load(Relaxed) {
            return;
        }
        self.runs.fetch_add(1, Relaxed);
        self.diverged.fetch_add(trial::compare(&ordinary.run, &repeated.run).is_err().into(), Relaxed);
        let is_invalid = |outcome: &Outcome| outcome.results.valid == Valid::False;
        self.failed.fetch_add((is_invalid(&repeated) && !is_invalid(ordinary)).into(), Relaxed);
    }

    /// Writes the lcov file and prints the summary.
    pub fn report(&self, arguments: &Arguments) -> Result<()> {
        let files: Vec<_> = self.probes.files.iter().map(FileCoverage::of).collect();
        let (runs, diverged) = (self.runs.load(Relaxed), self.diverged.load(Relaxed));
        if !self.is_quiet {
            say(&format!("\n{}", summary::text(&files, runs)))?;
        }
        self.lcov.write(lcov::text(&files).as_bytes(), &|| arguments.inputs())?;
        if !self.is_quiet {
            say(&format!("  lcov file: {}", self.lcov.path().display()))?;
        }
        if diverged > 0 {
            note(format_args!(
                "note: {diverged} of {runs} runs went differently on the build with probes, and the coverage describes that build's \
                 runs. This is normal for Go, where probes shift goroutine timing, and for a plugin that is older than its source"
            ));
        }
        if let failed @ 1.. = self.failed.load(Relaxed) {
            note(format_args!(
                "warning: {failed} of {runs} runs were invalid only on the build with probes. If the ordinary build is up to date, \
                 this may be a rare bug: try more seeds"
            ));
        }
        Ok(())
    }
}

impl FileCoverage<'_> {
    fn of(file: &SourceFile) -> FileCoverage<'_> {
        let mut lines = BTreeMap::new();
        for line in &file.lines {
            *lines.entry(line.number).or_default() |= was_hit(line.probe);
        }
        let functions = file.functions.iter();
        let mut functions: Vec<_> = functions
            .map(|function| (function.entry.number, &*function.name, was_hit(function.entry.probe)))
            .collect();
        functions.sort_unstable();
        FileCoverage { path: &file.path, functions, lines }
    }

    fn lines_run(&self) -> usize {
        self.lines.values().filter(|has_run| **has_run).count()
    }

    fn functions_run(&self) -> usize {
        self.functions.iter().filter(|(.., has_run)| *has_run).count()
    }
}

/// The subject of `trial`, built with probes.
fn instrument(trial: &Trial) -> Result<(Arc<dyn Subject>, Probes)> {
    const ACTIVITY: &str = "building with coverage probes";
    let subject: &dyn Any = &*trial.subject;
    if let Some(subject) = subject.downcast_ref::<PluginSubject>() {
        let path = plugin::find(&subject.name.name)?;
        let built = while_saying(ACTIVITY, || coverage::plugin(&path))?;
        let plugin = plugin::compile(&path, &built.wasm, trial.test.options.nodes.len())?;
        return Ok((Arc::new(PluginSubject { plugin, ..subject.clone() }), built.probes));
    }
    let Some(ProgramSubject { name, program, server }) = subject.downcast_ref() else {
        bail!("it needs virtual time: --program, or --plugin without --real-time")
    };
    if server.is_some() {
        bail!("it cannot measure a server; remove --coverage");
    }
    let (executable, probes) = while_saying(ACTIVITY, || -> Result<_> {
        let model = program.executable.model();
        let built = program_for(Path::new(&name.name), model)?;
        Ok((Executable::command(&Cache::for_user(), &built.wasm)?.with_model(model), built.probes))
    })?;
    let program = SimulatedProgram { executable, ..program.clone() };
    Ok((Arc::new(ProgramSubject { name: name.clone(), program, server: None }), probes))
}
