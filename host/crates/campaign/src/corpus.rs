//! What a hunt keeps in a folder: the small runs that it found, as scenarios, and how far it has come.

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
use crate::trial::scenario::Scenario;
use crate::trial::spec::TestSpec;
use crate::verdict::{Criteria, RunResult, Verdict};

/// The extension of the files that say how far each shard has come. Every `.json` file is a scenario.
const PROGRESS: &str = "progress";

pub(super) struct Corpus {
    folder: PathBuf,
    /// What the hunt is about.
    spec: TestSpec,
    /// BLAKE3 of the component.
    plugin: Option<String>,
    /// The arguments of a program.
    arguments: Vec<String>,
    /// The seed with which it was told to begin.
    seed: Option<u64>,
    shard: Shard,
    /// What this hunt has written: where, and what.
    written: BTreeMap<Problem, (PathBuf, Vec<u8>)>,
}

#[derive(Serialize, Deserialize)]
struct Progress {
    flags: String,
    plugin: Option<String>,
    /// Absent in the files of releases that did not record them.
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

/// What the scenarios of a corpus show about the subject of a hunt.
#[derive(Default)]
pub(super) struct ReplaySummary {
    /// The anomalies that occur, and the targets that are missed.
    pub failures: Vec<String>,
    /// Why a scenario has no verdict, if one has none.
    pub without_verdict: Option<String>,
}

impl ReplaySummary {
    fn add(&mut self, file: &Path, criteria: &Criteria, run: &RunResult) {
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
            // The bug is fixed. Few operations succeed in a shrunk run.
            (Verdict::Unexpected, Some(_)) if results.valid == Valid::True || results.is_merely_undone() => {}
            _ if gravest.is_some() => self.failures.extend(gravest),
            _ => {
                let reason = || format!("{} has no verdict: {}", file.display(), results.reason());
                self.without_verdict.get_or_insert_with(reason);
            }
        }
    }
}

impl Corpus {
    /// Opens or creates a corpus, and returns the tally from which the hunt continues: `fresh` if the subject has changed.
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
            // What a hunt adds may be other words in another version.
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

    /// Whether a progress file is about the same code, with the same arguments.
    fn has_subject_of(&self, progress: &Progress) -> bool {
        progress.plugin == self.plugin
            && progress.arguments.as_ref().is_none_or(|words| *words == self.arguments)
    }

    /// What this shard adds to the names of its files, so that corpora can be copied together.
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

    /// Reads a progress file, which must be of a hunt with the same flags.
    fn read_progress(&self, file: &Path) -> Result<Progress> {
        let text = glomers_checker::input::read_text(file)
            .with_context(|| format!("cannot read {}", file.display()))?;
        let before: Progress = serde_json::from_str(&text)
            .with_context(|| format!("{} is not a hunt progress file", file.display()))?;
        // A hunt continues under a newer process model.
        let is_same = |mut spec: TestSpec| {
            spec.process_model = self.spec.process_model;
            spec == self.spec
        };
        ensure!(
            before.flags.parse().is_ok_and(is_same),
            "{} belongs to a hunt with different flags (`{}`); use another directory",
            self.folder.display(),
            before.flags
        );
        Ok(before)
    }

    /// Continues behind the seeds that hunts with another number of shards have tried, unless `--seed` says where.
    /// Returns the number of runs by other shards.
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

    /// How far the hunt has come.
    fn go_on(&mut self, fresh: Tally) -> Result<Tally> {
        let file = self.progress_file();
        if !file.exists() {
            return Ok(fresh);
        }
        let before = self.read_progress(&file)?;
        if !self.has_subject_of(&before) {
            return Ok(fresh);
        }
        // The same command goes on; another seed is a wish to begin there.
        let next = if self.seed.is_none_or(|seed| before.seed == Some(seed)) {
            before.tally.next
        } else {
            fresh.next
        };
        self.seed = self.seed.or(before.seed);
        Ok(Tally { next, ..before.tally })
    }

    /// Replays every scenario on the subject of the hunt, until the deadline.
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
            summary.add(&file, &plan.criteria, &run);
        }
        Ok(summary)
    }

    /// Keeps a small run, in the place of a larger one that this hunt has written. Nothing else is ever overwritten: it may be a test
    /// by now.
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

    /// A file that is not there yet, named after a problem.
    fn free_place(&self, problem: &Problem) -> PathBuf {
        let letters = |c: char| if c.is_ascii_alphanumeric() { c } else { '-' };
        let name: String = problem.to_string().chars().map(letters).take(80).collect();
        let name = name + &self.suffix();
        let others = (2..).map(|nth| format!("{name}-{nth}.json"));
        let mut places =
            [format!("{name}.json")].into_iter().chain(others).map(|name| self.folder.join(name));
        places.find(|place| place.symlink_metadata().is_err()).expect("there are more numbers than files")
    }

    /// Notes how far the hunt has come.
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
        // Whole or not at all: a second Ctrl-C must not lose what was there.
        replace_file(&file, text.as_bytes())
    }
}
