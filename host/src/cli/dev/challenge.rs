//! `host dev 3c`: grades a challenge after each save, as `host challenges 3c` does, and shrinks its failure.

use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use glomers_campaign::project_file::{self, ProjectFile};
use glomers_grading::list::{self, Challenge};
use glomers_grading::{Row, Summary};
use glomers_protocol::HOST;
use glomers_toolchains::program::Variant;

use super::project::TestEntry;
use super::{Arguments, Round, Task};
use crate::cli::challenges::{self, grade_own};
use crate::cli::terminal::{note, print_line, with_spinner};
use crate::cli::{host_test, project_test};

/// The challenges that the command line selects, if any. A name such as `3c` means a directory instead if
/// that exists and has tests to run. Without a name, the challenges are the project's if `takes_project` is set.
pub(super) fn requested(arguments: &Arguments, takes_project: bool) -> Option<Vec<&'static Challenge>> {
    let has_tests = has_tests(&arguments.path) || !arguments.workloads.is_empty();
    let challenges = match takes_project {
        true => project_test::challenges_here(),
        false => list::named(arguments.path.to_str()?).collect(),
    };
    (!(challenges.is_empty() || has_tests && arguments.path.is_dir())).then_some(challenges)
}

/// Whether the `host.toml` in a directory lists tests.
pub(super) fn has_tests(dir: &Path) -> bool {
    ProjectFile::read(&dir.join(project_file::NAME)).is_ok_and(|file| file.tests.is_some())
}

/// The challenges to grade, and the files of their solutions. An empty list means all that have a solution.
pub(super) struct Grading {
    challenges: Vec<&'static Challenge>,
    sources: PathBuf,
    files: Vec<PathBuf>,
}

impl Grading {
    pub fn new(arguments: &Arguments, challenges: Vec<&'static Challenge>) -> Result<Grading> {
        ensure!(
            arguments.workloads.is_empty() && arguments.flags.is_empty(),
            "a challenge has fixed flags; for your own, omit the challenge: {HOST} dev -w WORKLOAD -- FLAGS"
        );
        let here = dunce::canonicalize(project_test::directory())?;
        let program = arguments.program.as_deref().and_then(|path| Some(Variant::find(path).ok()?.source));
        // Watch the whole project, because a package may import others from anywhere in it.
        let sources = glomers_toolchains::program::project_of(program.as_deref().unwrap_or(&here));
        Ok(Grading { challenges, sources, files: Vec::from_iter(program) })
    }
}

impl Task for Grading {
    type Results = Summary;

    fn choice(&self, _: &Arguments) -> Option<String> {
        let mut ids = Vec::from_iter(self.challenges.iter().map(|challenge| challenge.id));
        ids.sort_unstable();
        ids.dedup();
        Some(match ids[..] {
            [] => "every challenge that has a solution".to_owned(),
            [id] => format!("challenge {id}"),
            _ => format!("challenges {}", ids.join(", ")),
        })
    }

    fn locate(&mut self, _: &Arguments) -> (PathBuf, Vec<PathBuf>) {
        (self.sources.clone(), self.files.clone())
    }

    fn test(&self, round: &mut Round<'_>) -> Result<Option<Summary>> {
        let summary =
            grade_own(&self.challenges, round.arguments.program.as_deref(), round.interrupt.cancel_flag())?;
        Ok(Some(summary))
    }

    fn print(&self, round: &mut Round<'_>, summary: Summary) -> Result<()> {
        let shown =
            summary.shown_test().map(|(test, is_invalid)| (host_test::Arguments::from(test), is_invalid));
        let shown =
            shown.filter(|(test, is_invalid)| !test.is_real_time() && (*is_invalid || round.has_report()));
        // Omit the original failure's details if a shrunk run follows, since they would repeat it with different
        // numbers.
        let is_shrunk = shown.as_ref().is_some_and(|(_, is_invalid)| *is_invalid);
        let (rows, total) = (summary.rows(), challenges::total(&summary));
        let remarks = if is_shrunk { summary.remarks_before_shrunk_run() } else { Row::remarks_of(rows) };
        challenges::print_remarks(remarks, &total, None)?;
        summary.notes().iter().for_each(note);
        let mut recording = None;
        if let Some((flags, _)) = shown {
            let entry = [TestEntry { words: flags.replay_flags(), flags }];
            let tested = with_spinner("replaying the run", || round.rounds.test(&entry, round.interrupt))?;
            recording = tested.map_or(Ok(None), |(_, shown)| round.explain(shown, &total))?;
        }
        if round.interrupt.is_pending() {
            return Ok(());
        }
        challenges::print_grades(rows)?;
        round.update_report(recording)?;
        print_line(&format!("{total}\nwaiting for the next save"))
    }
}
