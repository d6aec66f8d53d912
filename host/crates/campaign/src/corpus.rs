//! The corpus of a hunt: a directory that holds the hunt's failing runs as scenario files, and progress files
//! from which a later hunt resumes.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use glomers_checker::checker::{Problem, Valid};
use glomers_report::store;
use glomers_search::hunt::{Shard, Tally};
use glomers_toolchains::replace_file;
use serde::{Deserialize, Serialize};

use super::deadline::Deadline;
use super::{Campaign, Event, Loader, Plan, Request};
use crate::targets;
use crate::trial::provenance::Cause;
use crate::trial::scenario::Scenario;
use crate::trial::spec::{TestSpec, stored};
use crate::verdict::{RunResult, Verdict};

/// The extension of the files that record each shard's progress. It is not `json`, because every `.json` file
/// in a corpus is read as a scenario.
const PROGRESS: &str = "progress";

pub(super) struct Corpus {
    folder: PathBuf,
    /// The test options that the user gave the hunt.
    spec: TestSpec,
    /// The BLAKE3 hash of the code under test.
    plugin: Option<String>,
    /// The command-line arguments of the program under test.
    arguments: Vec<String>,
    /// The `--seed` at which the user started the hunt, if any.
    seed: Option<u64>,
    shard: Shard,
    /// The path and contents of the scenario file that this hunt wrote for each problem.
    written: BTreeMap<Problem, (PathBuf, Vec<u8>)>,
}

#[derive(Serialize, Deserialize)]
struct Progress {
    flags: String,
    plugin: Option<String>,
    /// The program's arguments. `None` in files from older releases, which did not record them.
    #[serde(default)]
    arguments: Option<Vec<String>>,
    #[serde(default)]
    seed: Option<u64>,
    /// The number of shards. Absent in an unsharded hunt.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    shards: Option<u64>,
    #[serde(flatten)]
    tally: Tally,
}

/// The result of replaying a corpus's scenarios on the code under test.
#[derive(Default)]
pub(super) struct ReplaySummary {
    /// The anomalies that the replays showed, and the performance targets that they missed.
    pub failures: Vec<String>,
    /// If a scenario could not be replayed to a verdict, the reason.
    pub without_verdict: Option<String>,
}

impl ReplaySummary {
    fn add(&mut self, scenario: &Scenario, plan: &Plan, run: &RunResult) {
        let (file, criteria) = (&scenario.path, &plan.criteria);
        let results = &run.outcome.results;
        let gravest = results.gravest().filter(|_| results.valid == Valid::False);
        let gravest = gravest.map(|finding| finding.problem().to_string());
        match (run.verdict, criteria.expected_anomaly()) {
            (Verdict::Expected, Some(anomaly)) => {
                self.failures.extend(results.problem(anomaly).as_ref().map(Problem::to_string));
            }
            (verdict, _) if verdict.is_pass() => {}
            (Verdict::Missed, _) => {
                self.failures.push(format!("missed {}", targets::named(&criteria.missed(results))));
            }
            // The scenario's bug is fixed. A replay also counts as fixed if its only violation is that too
            // few operations succeeded, which is normal for a shrunk run.
            (Verdict::Unexpected, Some(_)) if results.valid == Valid::True || results.is_merely_undone() => {
                // Unchanged code has fixed nothing.
                if let Some(cause @ Cause::Rules { .. }) = Cause::of(scenario, &*plan.trial.subject) {
                    let remedy = "To hunt for its bug again, delete the file";
                    let reason = || format!("{} no longer reproduces. {cause}. {remedy}", file.display());
                    self.without_verdict.get_or_insert_with(reason);
                }
            }
            _ if gravest.is_some() => self.failures.extend(gravest),
            _ => {
                let reason = || format!("{} has no verdict: {}", file.display(), results.reason());
                self.without_verdict.get_or_insert_with(reason);
            }
        }
    }
}

impl Corpus {
    /// Opens or creates a corpus, and also returns the tally from which the hunt resumes. If the corpus has
    /// no progress for this version of the code, the returned tally is `fresh`.
    pub fn open(
        campaign: &Campaign<'_>,
        folder: &Path,
        shard: Shard,
        fresh: Tally,
    ) -> Result<(Corpus, Tally)> {
        fs::create_dir_all(folder).with_context(|| format!("cannot write to {}", folder.display()))?;
        let Plan { request, trial, .. } = campaign.plan;
        let mut corpus = Corpus {
            folder: folder.to_owned(),
            // Record only the user's options, because the defaults that a hunt adds may differ between
            // releases.
            spec: request.spec.clone(),
            plugin: trial.subject.name().and_then(|name| name.hash.clone()),
            arguments: request.arguments.iter().map(|word| word.to_string_lossy().into_owned()).collect(),
            seed: request.seed.map(|seed| seed.0),
            shard,
            written: BTreeMap::new(),
        };
        let mut tally = corpus.go_on(fresh)?;
        if let runs @ 1.. = corpus.skip_other_shards(&mut tally)? {
            campaign.emit(Event::OtherShards(runs))?;
        }
        Ok((corpus, tally))
    }

    /// Whether `progress` was recorded for the same code and program arguments as this hunt.
    fn has_subject_of(&self, progress: &Progress) -> bool {
        progress.plugin == self.plugin
            && progress.arguments.as_ref().is_none_or(|words| *words == self.arguments)
    }

    /// The suffix of this shard's file names. It prevents name clashes when the corpora of several shards are
    /// copied into one directory.
    fn suffix(&self) -> String {
        self.shards().map(|count| format!("-shard-{}-of-{count}", self.shard.index())).unwrap_or_default()
    }

    fn shards(&self) -> Option<u64> {
        Some(self.shard.count()).filter(|count| *count > 1)
    }

    fn progress_file(&self) -> PathBuf {
        self.folder.join(format!("hunt{}.{PROGRESS}", self.suffix()))
    }

    /// The files of the corpus with this extension, sorted by name.
    fn files(&self, extension: &str) -> Result<Vec<PathBuf>> {
        let entries =
            fs::read_dir(&self.folder).with_context(|| format!("cannot read {}", self.folder.display()))?;
        let mut files: Vec<PathBuf> = entries.map(|entry| Ok(entry?.path())).collect::<Result<_>>()?;
        files.retain(|file| {
            file.extension().is_some_and(|its| its == extension) && !glomers_toolchains::is_editor_file(file)
        });
        files.sort();
        Ok(files)
    }

    /// Reads a progress file. Fails if it was written by a hunt with different flags.
    fn read_progress(&self, file: &Path) -> Result<Progress> {
        let text = glomers_checker::input::read_text(file)
            .with_context(|| format!("cannot read {}", file.display()))?;
        let before: Progress = serde_json::from_str(&text)
            .with_context(|| format!("{} is not a hunt progress file", file.display()))?;
        let flags = stored::without_retired(&before.flags);
        // Older hunts recorded `--strict=answers`, which is the default.
        let is_same = |mut spec: TestSpec| {
            let is_default = |spec: &TestSpec| spec.strict != Some(glomers_simulator::Strict::All);
            if is_default(&spec) && is_default(&self.spec) {
                spec.strict = self.spec.strict;
            }
            spec == self.spec
        };
        ensure!(
            flags.parse().is_ok_and(is_same),
            "{} belongs to a hunt with different flags (`{flags}`); use another directory",
            self.folder.display()
        );
        Ok(before)
    }

    /// Reads the progress files of other shards, and returns their total number of runs.
    ///
    /// If a file comes from a hunt with a different shard count, advances `tally.next` past the seeds that
    /// hunt tried. No seeds are skipped if the user passed a `--seed` that differs from the one in the file.
    fn skip_other_shards(&self, tally: &mut Tally) -> Result<u64> {
        let mut runs = 0;
        for file in self.files(PROGRESS)?.into_iter().filter(|file| *file != self.progress_file()) {
            let other = self.read_progress(&file)?;
            if !self.has_subject_of(&other) {
                continue;
            }
            runs += other.tally.runs;
            if other.shards != self.shards() && self.seed.is_none_or(|seed| other.seed == Some(seed)) {
                tally.next = tally.next.max(other.tally.next);
            }
        }
        Ok(runs)
    }

    /// Returns the tally in this shard's progress file, or `fresh` if the file is missing or belongs to other
    /// code.
    fn go_on(&mut self, fresh: Tally) -> Result<Tally> {
        let file = self.progress_file();
        if !file.exists() {
            return Ok(fresh);
        }
        let before = self.read_progress(&file)?;
        if !self.has_subject_of(&before) {
            return Ok(fresh);
        }
        // Resume at the saved seed, unless the user passed a new `--seed` to start from.
        let next = if self.seed.is_none_or(|seed| before.seed == Some(seed)) {
            before.tally.next
        } else {
            fresh.next
        };
        self.seed = self.seed.or(before.seed);
        Ok(Tally { next, ..before.tally })
    }

    /// Replays the corpus's scenarios on the code under test. Stops early at the deadline.
    pub fn replay(
        &self,
        campaign: &Campaign<'_>,
        loader: &dyn Loader,
        deadline: &Deadline,
    ) -> Result<ReplaySummary> {
        let request = Request { spec: TestSpec::default(), ..campaign.plan.request.clone() };
        let mut summary = ReplaySummary::default();
        for file in self.files("json")? {
            let scenario = Scenario::read(&file)?;
            let plan = Plan::of_scenario(&scenario, request.clone(), loader)?;
            let run = Campaign::new(&plan).run(&deadline.bound(plan.trial.test.clone()), &mut |_| {});
            if deadline.has_cancelled() {
                summary.without_verdict =
                    Some("the hunt ended before it had replayed the corpus; raise --for".to_owned());
                break;
            }
            campaign.emit(Event::CorpusReplayed(&scenario, &plan.criteria, &run))?;
            summary.add(&scenario, &plan, &run);
        }
        Ok(summary)
    }

    /// Copies a scenario for `problem` into the corpus.
    ///
    /// If this hunt has already written a scenario for the problem, and that file is unmodified, the new
    /// scenario replaces it. No other file is overwritten, because the user may rely on it as a regression
    /// test.
    pub fn keep(&mut self, problem: &Problem, schedule: &Path) -> Result<()> {
        let text =
            store::file::read(schedule).with_context(|| format!("cannot read {}", schedule.display()))?;
        let larger = self.written.remove(problem);
        let larger = larger.filter(|(file, text)| fs::read(file).is_ok_and(|now| now == *text));
        let file = larger.map_or_else(|| self.free_place(problem), |(file, _)| file);
        replace_file(&file, &text)?;
        self.written.insert(problem.clone(), (file, text));
        Ok(())
    }

    /// Returns an unused path in the corpus, with a file name derived from `problem`.
    fn free_place(&self, problem: &Problem) -> PathBuf {
        let letters = |c: char| if c.is_ascii_alphanumeric() { c } else { '-' };
        let name: String = problem.to_string().chars().map(letters).take(80).collect();
        let name = name + &self.suffix();
        let others = (2..).map(|nth| format!("{name}-{nth}.json"));
        let mut places =
            [format!("{name}.json")].into_iter().chain(others).map(|name| self.folder.join(name));
        places.find(|place| place.symlink_metadata().is_err()).expect("there are more numbers than files")
    }

    /// Writes the tally to this shard's progress file.
    pub fn save(&self, tally: &Tally) -> Result<()> {
        let Corpus { spec, plugin, seed, .. } = self;
        let progress = Progress {
            flags: spec.to_string(),
            plugin: plugin.clone(),
            arguments: Some(self.arguments.clone()),
            seed: *seed,
            shards: self.shards(),
            tally: tally.clone(),
        };
        let text = serde_json::to_string(&progress)?;
        let file = self.progress_file();
        // Replace the file atomically, so that a second Ctrl-C during the write cannot destroy the saved
        // progress.
        replace_file(&file, text.as_bytes())
    }
}
