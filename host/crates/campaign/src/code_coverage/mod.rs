//! Measures which functions and lines of the user's code ran.
//!
//! Each run is repeated on a second build that has coverage probes. The second build is used for nothing
//! else: verdicts, stored runs and replay commands come from the ordinary build.

pub mod lcov;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use anyhow::{Context, Result};
use glomers_checker::checker::Valid;
use glomers_runtime::coverage::was_hit;
use glomers_simulator::Test;
use glomers_toolchains::coverage::{Probes, SourceFile};

use crate::Loader;
use crate::trial::{self, Outcome, Trial};

/// The progress message that a front end shows while the subject is built with coverage probes.
pub(crate) const BUILD_ACTIVITY: &str = "building with coverage probes";

/// Measures the code coverage of runs. Several threads can use one meter at the same time.
pub struct CoverageMeter {
    instrumented: Trial,
    probes: Probes,
    runs: AtomicU64,
    diverged: AtomicU64,
    failed: AtomicU64,
}

/// The code coverage of the runs so far.
pub struct Measurement<'a> {
    /// The coverage of each source file.
    pub files: Vec<FileCoverage<'a>>,
    /// The number of runs that were measured.
    pub runs: u64,
    /// The number of runs whose events differed between the ordinary build and the build with probes.
    pub diverged: u64,
    /// The number of runs that were invalid on the build with probes, but not on the ordinary build.
    pub failed: u64,
}

/// The function and line coverage of one source file.
pub struct FileCoverage<'a> {
    /// The source file.
    pub path: &'a Path,
    /// The line number and name of each function, and whether the function ran. Sorted by line number.
    pub functions: Vec<(u32, &'a str, bool)>,
    /// Whether each line of code ran.
    pub lines: BTreeMap<u32, bool>,
}

impl CoverageMeter {
    /// Builds the subject of `trial` with probes.
    pub fn new(trial: &Trial, loader: &dyn Loader) -> Result<CoverageMeter> {
        let (subject, probes) =
            trial.subject.instrumented(&trial.test, loader).context("cannot measure --coverage")?;
        for path in &probes.skipped {
            loader.note(&format!(
                "note: coverage leaves out {}, which is not a whole Rust module",
                path.display()
            ));
        }
        Ok(CoverageMeter {
            instrumented: Trial::new(trial.test.clone(), subject)?,
            probes,
            runs: AtomicU64::new(0),
            diverged: AtomicU64::new(0),
            failed: AtomicU64::new(0),
        })
    }

    /// Runs `test` again on the build with probes to record its coverage. `ordinary` is the outcome of the
    /// same test on the ordinary build.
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

    /// Returns the coverage of all runs measured so far.
    pub fn measurement(&self) -> Measurement<'_> {
        Measurement {
            files: self.probes.files.iter().map(FileCoverage::of).collect(),
            runs: self.runs.load(Relaxed),
            diverged: self.diverged.load(Relaxed),
            failed: self.failed.load(Relaxed),
        }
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

    /// The number of lines that ran.
    pub fn lines_run(&self) -> usize {
        self.lines.values().filter(|has_run| **has_run).count()
    }

    /// The number of functions that ran.
    pub fn functions_run(&self) -> usize {
        self.functions.iter().filter(|(.., has_run)| *has_run).count()
    }
}
