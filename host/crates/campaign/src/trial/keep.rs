//! Writes a run's files and its HTML report to the store.

use std::io;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use glomers_checker::checker::Valid;
use glomers_report::recording::{About, Recording};
use glomers_report::targets::{Measurement, results_json};
use glomers_report::{page, store};
use glomers_simulator::random::Seed;
use glomers_simulator::readiness::Failure;
use glomers_simulator::rejection::has_muted_node;
use glomers_simulator::results::{Conditions, Verdict};
use glomers_simulator::schedule::Names;
use glomers_simulator::{Run, Test, livelock};

use super::Outcome;
use super::scenario::{self, Header, PluginName};
use super::spec::shell::quoted;
use super::spec::{TestSpec, stored};
use crate::verdict::RunResult;

/// The settings for storing runs, and the metadata that is stored with them.
#[derive(Clone, Debug)]
pub struct Keeping {
    /// The directory of stored runs.
    pub store: PathBuf,
    /// The name of the code under test, as the report displays it.
    pub subject: String,
    /// The plugin's settings.
    pub settings: Vec<(String, String)>,
    /// The name and hash of the plugin or simulated program under test.
    pub plugin: Option<PluginName>,
    /// The path and arguments of the program under test. Empty for a plugin.
    pub program: Vec<String>,
    /// The `host test` flags that configure the run.
    pub flags: String,
    /// The result that a replay should expect, if known: `valid`, or an anomaly.
    pub expect: Option<String>,
    /// Whether `report.html` is written.
    pub has_report: bool,
    /// Whether the caller needs [`Kept::recording`] even if no report is written.
    pub is_looked_at: bool,
}

/// The files of a stored run.
pub struct Kept {
    /// The run's directory.
    pub folder: PathBuf,
    /// The path of the report, if one was written.
    pub page: Option<PathBuf>,
    /// The run's recording, if [`Keeping::has_report`] or [`Keeping::is_looked_at`] was set.
    pub recording: Option<Recording>,
    /// The result of pointing the store's `latest` link at this run.
    pub latest: io::Result<()>,
}

/// Returns the memory that the run has freed to the operating system. The threads that write the files and
/// the report use their own allocator arenas, so they could not reuse that memory.
fn give_back_memory() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    // SAFETY: `malloc_trim` touches only freed memory, and holds the allocator's own locks.
    unsafe {
        libc::malloc_trim(0);
    }
}

impl Keeping {
    /// Creates the settings for storing runs of `spec` in `store`, with reports enabled. `file` is the plugin
    /// or program under test.
    pub fn new(store: &Path, spec: &TestSpec, file: &Path, plugin: Option<PluginName>) -> Keeping {
        // A path such as `.` has no file name, so resolve it to get the directory's name.
        let resolved = file.file_name().is_none().then(|| file.canonicalize().ok()).flatten();
        let name = resolved.as_deref().unwrap_or(file).file_name().unwrap_or_default().to_string_lossy();
        Keeping {
            store: store.to_owned(),
            subject: name.trim_end_matches(".wasm").to_owned(),
            settings: spec.settings.clone(),
            plugin,
            program: Vec::new(),
            flags: spec.to_string(),
            expect: None,
            has_report: true,
            is_looked_at: false,
        }
    }

    /// Prepares the store's directory. Fails if the directory is not writable.
    pub fn prepare(&self) -> Result<()> {
        store::prepare(&self.store).with_context(|| {
            format!("cannot write to {}; choose another directory with --store", self.store.display())
        })
    }

    /// Writes a run's files and its report. `replay` is the command that reproduces the run.
    pub fn keep(&self, test: &Test, seed: Seed, replay: String, outcome: Outcome) -> Result<Kept> {
        self.keep_with_targets(test, seed, replay, outcome, &[])
    }

    /// Like [`Self::keep`], but also records the run's performance targets in its results and its schedule.
    pub fn keep_with_targets(
        &self,
        test: &Test,
        seed: Seed,
        replay: String,
        outcome: Outcome,
        targets: &[Measurement],
    ) -> Result<Kept> {
        let misses_target = targets.iter().any(|target| !target.is_met);
        let verdict =
            Verdict::decide(&outcome.results, Conditions { misses_target, ..Conditions::default() });
        RunResult { outcome, verdict }.store(self, test, seed, replay, targets)
    }

    fn header_with_targets(&self, seed: Seed, targets: &[Measurement]) -> Header {
        let mut header = self.header(seed);
        if !targets.is_empty() {
            let limits: Vec<_> =
                targets.iter().map(|target| format!("{}={}", target.name, target.below)).collect();
            // Call `flags_to_write` before appending `--target`. That function parses the flags as a
            // `TestSpec`, which does not accept `--target`.
            header.test =
                format!("{} --target {}", stored::flags_to_write(&header.test), quoted(&limits.join(",")));
        }
        header
    }

    /// Returns the header of the schedule file for a run with this seed.
    pub fn header(&self, seed: Seed) -> Header {
        Header {
            version: scenario::VERSION,
            plugin: self.plugin.clone(),
            program: self.program.clone(),
            test: self.flags.clone(),
            seed: seed.0,
            expect: self.expect.clone(),
            ..Header::default()
        }
    }

    /// Returns the test's metadata, which the report displays next to the results.
    pub fn about(&self, test: &Test, seed: Seed, replay: String, run: &Run) -> About {
        let mut spec: TestSpec = self.flags.parse().unwrap_or_default();
        spec.settings.clone_from(&self.settings);
        About {
            workload: test.workload.name().to_owned(),
            subject: self.subject.clone(),
            nodes: test.options.nodes.clone(),
            concurrency: test.options.concurrency,
            seed: seed.0,
            replay,
            flags: self.flags.clone(),
            options: spec.report_options(test),
            load_began_ns: run.load_began_ns,
            ended_ns: run.ended_ns,
        }
    }
}

impl RunResult {
    /// Writes the run's files and its report, with its verdict and its measured targets. `replay` is the command that repeats it.
    pub fn store(
        self,
        keeping: &Keeping,
        test: &Test,
        seed: Seed,
        replay: String,
        targets: &[Measurement],
    ) -> Result<Kept> {
        self.store_with(keeping, test, seed, |_| replay, targets)
    }

    /// Like [`Self::store`], for a replay command that needs the run's directory.
    pub(crate) fn store_with(
        self,
        keeping: &Keeping,
        test: &Test,
        seed: Seed,
        replay: impl FnOnce(&Path) -> String,
        targets: &[Measurement],
    ) -> Result<Kept> {
        let RunResult { outcome: Outcome { run, results, .. }, verdict } = self;
        let (findings, results) = (&results, results_json(&results, verdict, targets)?);
        give_back_memory();
        let mut about = keeping.about(test, seed, String::new(), &run);
        let fill = |folder: &Path| -> Result<()> {
            let mut keeping = keeping.clone();
            super::builds::copy(&mut keeping.plugin, &mut keeping.flags, folder)?;
            super::components::keep(&keeping, folder, findings.valid != Valid::True || !verdict.is_pass())?;
            store::elle::write(folder, findings, &run.history)?;
            about = keeping.about(test, seed, String::new(), &run);
            let (files, schedule) = rayon::join(
                || store::write_serialized(folder, &test.options.nodes, &run, &results),
                || write_schedule(test, &keeping.header_with_targets(seed, targets), &run, folder),
            );
            files?;
            schedule?;
            // Write this file last, because it marks the directory as a run. An interrupted command then
            // leaves no incomplete run in the listing.
            about.replay = replay(folder);
            about.write(folder)
        };
        let folder = store::keep(&keeping.store, test.workload.name(), fill)
            .with_context(|| format!("cannot write to {}", keeping.store.display()))?;
        let latest = store::make_latest(&keeping.store, test.workload.name(), &folder);
        if !keeping.has_report && !keeping.is_looked_at {
            return Ok(Kept { folder, page: None, recording: None, latest });
        }
        let recording = Recording::of(about, run, results);
        let page = keeping.has_report.then(|| page::write(&recording, &folder)).transpose();
        let page = page.with_context(|| format!("cannot write the report into {}", folder.display()))?;
        Ok(Kept { folder, page, recording: Some(recording), latest })
    }
}

/// Writes the run's schedule, from which the run can be replayed, edited and shrunk.
fn write_schedule(test: &Test, header: &Header, run: &Run, folder: &Path) -> Result<()> {
    let workload = test.workload.begin(&test.options).map_err(anyhow::Error::msg)?;
    let mut out = store::file::Writer::create(folder, scenario::NAME);
    let names = Names::new(&test.options, &*workload);
    let mut header = header.clone();
    let is_loop =
        run.aborted.as_ref().is_some_and(|aborted| matches!(aborted.failure, Failure::Storm { .. }));
    if livelock::was_slowed(run) && test.variation.message_loops.is_none() {
        header.test.push_str(" --message-loops slow");
    } else if is_loop && test.stops_loops() && test.variation.message_loops.is_none() {
        header.test.push_str(" --message-loops stop");
    }
    if test.variation.protocol_violations.is_none() && has_muted_node(run) {
        header.test.push_str(" --protocol-violations auto");
    }
    if let Some(load_ns) = livelock::shortened_load_ns(test, run) {
        // Record the recovery time too. Swarm testing extends it for a long outage, but would not do so in a
        // run with an explicit `--time-limit`.
        let (load, recovery_ms) = (load_ns as f64 / 1e9, test.liveness.recovery_time_ns / 1_000_000);
        header.test.push_str(&format!(" --time-limit {load} --recovery-time {recovery_ms}ms"));
    }
    scenario::write(&mut out, &header, names, run.decisions(&test.options, &*workload))?;
    Ok(out.finish()?)
}
