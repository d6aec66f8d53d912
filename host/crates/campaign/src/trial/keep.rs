//! Where runs are kept: the store's files, and the report beside them.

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

/// How runs are kept.
#[derive(Clone, Debug)]
pub struct Keeping {
    /// The store.
    pub store: PathBuf,
    /// What was tested, as the report calls it.
    pub subject: String,
    /// The plugin's settings.
    pub settings: Vec<(String, String)>,
    /// The plugin that is tested, if it is one.
    pub plugin: Option<PluginName>,
    /// The program that is tested otherwise, and its arguments.
    pub program: Vec<String>,
    /// The flags that shape a run.
    pub flags: String,
    /// What must come out when it is done again, if that is known.
    pub expect: Option<String>,
    /// Whether `report.html` is written.
    pub has_report: bool,
    /// Whether somebody wants to look at the recording afterwards.
    pub is_looked_at: bool,
}

/// Where a run has been kept.
pub struct Kept {
    /// The folder of its files.
    pub folder: PathBuf,
    /// The report, if it was written.
    pub page: Option<PathBuf>,
    /// The run, if there is a report or if somebody wants to look at it.
    pub recording: Option<Recording>,
    /// Whether `latest` in the store is this run, and if not, why.
    pub latest: io::Result<()>,
}

/// Returns to the system what a run has used: the threads that write files and report have memory of their own and would not find it.
fn give_back_memory() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    // SAFETY: it only looks at what is free, under the allocator's own locks.
    unsafe {
        libc::malloc_trim(0);
    }
}

/// The swap model of new runs.
const SWAP_MODEL: u8 = 8;

impl Keeping {
    /// Stores runs of `spec` in `store`, with reports. `file` is the plugin or program under test.
    pub fn new(store: &Path, spec: &TestSpec, file: &Path, plugin: Option<PluginName>) -> Keeping {
        // A path such as `.` has no name of its own.
        let resolved = file.file_name().is_none().then(|| file.canonicalize().ok()).flatten();
        let name = resolved.as_deref().unwrap_or(file).file_name().unwrap_or_default().to_string_lossy();
        let mut spec = spec.clone();
        // `write_schedule` records these versions.
        (spec.liveness_model, spec.run_model) = (None, None);
        if spec.successor().is_some() || spec.shell {
            spec.swap_model.get_or_insert(SWAP_MODEL);
        }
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

    /// Fails if there is no place for runs.
    pub fn prepare(&self) -> Result<()> {
        store::prepare(&self.store).with_context(|| {
            format!("cannot write to {}; choose another directory with --store", self.store.display())
        })
    }

    /// Writes a run's files and its report. `replay` is the command that does the same again.
    pub fn keep(&self, test: &Test, seed: Seed, replay: String, outcome: Outcome) -> Result<Kept> {
        self.keep_with_targets(test, seed, replay, outcome, &[])
    }

    /// Like [`Self::keep`], and stores the run's targets in its results and its schedule.
    #[doc(hidden)]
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
            // Defaults can be pinned only while the flags are those of a `TestSpec`.
            header.test =
                format!("{} --target {}", stored::flags_to_write(&header.test), quoted(&limits.join(",")));
        }
        header
    }

    /// What stands before the decisions of a run that began with this seed.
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

    /// What the report says of the test, beside its results.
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
            // This file comes last, so that an interrupted command leaves nothing that is listed as a run.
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

/// Writes the decisions of a run, so that it can be replayed, edited and shrunk.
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
        header.test.push_str(&format!(" --time-limit {}", load_ns as f64 / 1e9));
    }
    header.record_models(test, &*workload);
    scenario::write(&mut out, &header, names, run.decisions(&test.options, &*workload))?;
    Ok(out.finish()?)
}
