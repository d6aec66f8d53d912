//! Finds the history file for `host check` or `host report`, and checks each history in it. The other files
//! in the run's directory supply the run's options and how it ended.

use std::fs::File;
use std::io::{self, Read};
use std::mem;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow};
use glomers_checker::checker::verdict::Finding;
use glomers_checker::checker::{Checked, Valid};
use glomers_checker::history::{Contacts, History, Recorded, read_histories};
use glomers_report::store::{self, edn};
use glomers_simulator::results::{StoredVerdict, checker_doubt};

use super::judge::{Judge, Tested};
use super::log::RunLog;
use super::maelstrom::{self, MaelstromRun};
use super::stored::StoredResults;
use super::{Options, doubts, order};
use crate::Loader;

/// A file of histories, with the available information about the run that wrote it.
pub struct Input<'o> {
    /// The path of the history file, or `-` for standard input.
    pub file: PathBuf,
    pub(super) options: &'o Options,
    pub(super) loader: &'o dyn Loader,
    tested: Option<Tested>,
    pub(super) maelstrom: Option<MaelstromRun>,
    /// The path and parsed contents of the run's `jepsen.log`.
    log: Option<(PathBuf, RunLog)>,
}

impl<'o> Input<'o> {
    /// Finds the history file and reads the run's other files. `path` is a history file, a run directory, or
    /// `-` for standard input.
    pub fn find(path: &Path, options: &'o Options, loader: &'o dyn Loader) -> Result<Input<'o>> {
        let file = if path.is_dir() { history_in(path)? } else { path.to_owned() };
        let tested = Tested::beside(&file)?;
        let is_meant =
            |run: &MaelstromRun| options.workload.as_ref().is_none_or(|name| *name == run.workload);
        let maelstrom = tested.is_none().then(|| MaelstromRun::beside(&file)).flatten().filter(is_meant);
        let log = maelstrom::log_of(&file).and_then(|path| RunLog::read(&path).map(|log| (path, log)));
        Ok(Input { file, options, loader, tested, maelstrom, log })
    }

    /// The mapping from client processes to nodes, if the run's files record it.
    pub(super) fn contacts(&self) -> Option<Contacts> {
        self.tested.as_ref().map(Tested::contacts).or_else(|| self.maelstrom.as_ref()?.contacts())
    }

    /// Checks every history in the file, passes each result to `visit`, and returns the worst verdict.
    /// `judge` is the workload or checker that `-w` names.
    pub fn check_each(
        &self,
        judge: Option<Judge>,
        mut visit: impl FnMut(Recorded, &Judge, Checked) -> Result<()>,
    ) -> Result<Valid> {
        let name = self.file.display();
        let mut judge = self.judge_of_run()?.or(judge);
        let (mut worst, mut damage) = (None, None);
        for recorded in read_histories(self.open()?) {
            let recorded = recorded.with_context(|| format!("cannot read {name}"));
            let mut recorded = match recorded.and_then(|it| self.follow_record(&it, &mut judge).map(|()| it))
            {
                Ok(recorded) => recorded,
                Err(error) => {
                    // Continue with the next history, which may be readable. The function returns only the
                    // last error, so print the previous error before it is replaced.
                    if let Some(earlier) = damage.replace(error) {
                        self.loader.note(&format!("{earlier:#}"));
                    }
                    continue;
                }
            };
            let judge =
                judge.as_ref().with_context(|| format!("{name} does not name its workload; pass -w"))?;
            self.complete(&mut recorded, judge)?;
            let mut checked = self.check(&mut recorded, judge);
            self.add_ending(&mut checked, &recorded.history);
            worst = worst.max(Some(checked.valid));
            visit(recorded, judge, checked)?;
        }
        match (worst, damage) {
            (Some(worst), None) => Ok(worst),
            (Some(_), Some(damage)) => Err(damage),
            (None, damage) => Err(self.why_no_history(damage)),
        }
    }

    /// Builds the error for a file that has no readable history. Includes the cause if the run's log records
    /// one.
    fn why_no_history(&self, damage: Option<anyhow::Error>) -> anyhow::Error {
        let is_empty = damage.is_none();
        let error = damage.unwrap_or_else(|| anyhow!("{} contains no operations", self.file.display()));
        let Some((path, log)) = &self.log else { return error };
        let has_not_started = !log.has_operations && (is_empty || *path == self.file);
        match (&log.abort, has_not_started) {
            (Some(abort), true) => anyhow!("the run ended before its first operation: {}", abort.describe()),
            (Some(abort), false) => anyhow!("{error:#}; the run was aborted: {}", abort.describe()),
            (None, true) if self.maelstrom.is_some() => anyhow!(
                "the run has no history, and {} has neither an operation nor an error; the run may have been \
                 interrupted",
                path.display()
            ),
            (None, _) => error,
        }
    }

    /// Adds a finding if the run's other files show that it was aborted or did not finish.
    fn add_ending(&self, checked: &mut Checked, history: &History) {
        let unfinished = self.maelstrom.as_ref().and_then(MaelstromRun::unfinished);
        match self.log.as_ref().and_then(|(_, log)| log.abort.as_ref()) {
            Some(abort) => abort.apply(checked, history, unfinished.is_some()),
            None => checked.warnings.extend(unfinished),
        }
    }

    fn open(&self) -> Result<Box<dyn Read>> {
        if self.file == Path::new("-") {
            return Ok(Box::new(io::stdin()));
        }
        Ok(Box::new(File::open(&self.file).with_context(|| format!("cannot open {}", self.file.display()))?))
    }

    /// Returns a judge with the checks of the original run. Returns `None` if the run is unknown, or if `-w`
    /// names a different workload.
    fn judge_of_run(&self) -> Result<Option<Judge>> {
        if let Some(run) = &self.maelstrom {
            self.loader.note(&format!("this is a Maelstrom run, with {}", run.flags()));
            return self.options.judge_of_maelstrom(run, self.loader).map(Some);
        }
        let run = self.tested.as_ref().filter(|run| run.is_meant_by(self.options.workload.as_deref()));
        run.map(|run| self.options.judge_of(run, self.loader)).transpose()
    }

    /// If the history names its own workload, switches `judge` to that workload. `-w` takes precedence.
    fn follow_record(&self, recorded: &Recorded, judge: &mut Option<Judge>) -> Result<()> {
        if self.options.workload.is_none()
            && let Some(named) = &recorded.workload
            && judge.as_ref().is_none_or(|judge| judge.name != *named)
        {
            let id = recorded.id.as_deref().unwrap_or("a history");
            *judge =
                Some(self.options.judge(named, self.loader).with_context(|| format!("cannot check {id}"))?);
        }
        Ok(())
    }

    /// Completes a history from the run's other files, with the node of each client and Kafka's final polls.
    /// Fails if those files show that the history lacks operations.
    fn complete(&self, recorded: &mut Recorded, judge: &Judge) -> Result<()> {
        let history = &mut recorded.history;
        self.tested.iter().try_for_each(|run| run.is_whole(history))?;
        self.maelstrom.iter().try_for_each(|run| run.ensure_whole(history))?;
        if judge.name == "kafka"
            && let Some(restored) = maelstrom::with_final_polls(history, &self.file)
        {
            *history = restored;
        }
        if let Some(contacts) = self.contacts() {
            *history = mem::take(history).between(contacts);
        }
        Ok(())
    }

    fn check(&self, recorded: &mut Recorded, judge: &Judge) -> Checked {
        if let Some(text) = doubts::unfit(recorded, judge) {
            return Checked { unjudged: vec![Finding::nothing_judged(&text)], ..Checked::unknown() };
        }
        if judge.has_keys() {
            recorded.history = mem::take(&mut recorded.history).keyed(&recorded.keys);
        }
        match self.is_own_run(judge) {
            true => self.check_in_order(recorded, judge),
            false => order::check(recorded, judge, |recorded| self.check_in_order(recorded, judge)),
        }
    }

    /// Whether the history comes from `host test` and is being checked with the run's own workload. If so,
    /// the check must reproduce the run's verdict.
    pub fn is_own_run(&self, judge: &Judge) -> bool {
        self.tested.as_ref().is_some_and(|run| run.is_meant_by(Some(&judge.name)))
    }

    /// Returns the run's stored results. Returns `None` if the options request different checks from those of
    /// the original run.
    fn stored_results(&self, judge: &Judge) -> Option<&StoredResults> {
        let is_own_check =
            judge.has_run() && self.options.consistency_models.is_none() && self.options.options.is_empty();
        self.tested.as_ref().filter(|_| is_own_check)?.results.as_ref()
    }

    /// Returns the run's stored verdict, unless the new result in `checked` disagrees with it.
    pub fn stored_verdict(&self, judge: &Judge, checked: &Checked) -> Option<&StoredVerdict> {
        let stored = self.stored_results(judge).filter(|stored| stored.valid == checked.valid)?;
        let has_new_doubt = checked.valid == Valid::True
            && stored.verdict.doubt.is_none()
            && checker_doubt(&checked.warnings).is_some();
        (!has_new_doubt).then_some(&stored.verdict)
    }

    /// Checks a history, assuming that the file lists the operations in their real order.
    fn check_in_order(&self, recorded: &Recorded, judge: &Judge) -> Checked {
        let mut checked = self.loader.during("judging", || judge.check(&recorded.history));
        checked.warnings.extend(doubts::warnings(recorded, judge, checked.valid));
        checked.heed(recorded.lacks);
        if !self.is_own_run(judge) {
            doubts::allow_for_skipped(&mut checked, &recorded.history, judge);
        }
        if let Some(run) = &self.maelstrom {
            run.qualify(&mut checked, self.options.consistency_models.is_some());
        }
        // The check of the replies that a workload normally ignores needs a complete history.
        let operations = judge.operations();
        let is_whole = !recorded.lacks.beginning
            && !recorded.lacks.pairs
            && recorded.history.requests().all(|op| operations.contains(&op.f));
        judge.apply_strict_checks(&mut checked, is_whole.then_some(&recorded.history));
        if let Some(stored) = self.stored_results(judge) {
            stored.apply(&mut checked);
        }
        if checked.valid == Valid::False {
            checked.warnings.retain(|warning| !warning.says_that_nothing_was_judged());
        }
        doubts::require_evidence(&mut checked, &recorded.history, judge);
        checked
    }
}

/// Finds the history file in a run directory of `host test`, Jepsen or Maelstrom.
fn history_in(folder: &Path) -> Result<PathBuf> {
    let names = [store::HISTORY, edn::HISTORY, maelstrom::HISTORY_TEXT, maelstrom::LOG];
    names.iter().find_map(|name| maelstrom::find(folder, name)).with_context(|| {
        let (names, folder) = (names[..2].join(" or "), folder.display());
        format!(
            "there is no {names} in {folder}; pass a history file, or a run directory such as store/latest"
        )
    })
}
