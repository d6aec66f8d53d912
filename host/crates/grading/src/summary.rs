//! The overall result of grading: the rows, their explanations, the pins to save, and the verdict.

use std::path::Path;

use anyhow::{Result, ensure};
use glomers_campaign::project_file;
use glomers_protocol::HOST;

use super::assignment::Claim;
use super::pins::{self, Pinned};
use super::row::{self, Grade, Row};
use super::selection::Selection;
use crate::{FailedRun, Invocation};

/// The results of grading all selected solutions.
pub struct Summary {
    selection: Selection,
    /// One row for each entry of `selection`, in the same order.
    rows: Vec<Row>,
    /// Whether the user named the challenges. Each must then be tested.
    is_requested: bool,
}

impl Summary {
    pub(super) fn new(mut selection: Selection, mut rows: Vec<Row>, is_requested: bool) -> Summary {
        // Omit a `not started` row if another program has a row for the same challenge.
        while let Some(at) =
            rows.iter().position(|row| row.verdict == Grade::NotStarted && row.has_rivals(&rows))
        {
            rows.remove(at);
            selection.entries.remove(at);
        }
        Summary { selection, rows, is_requested }
    }

    /// The rows that determine the overall verdict.
    pub fn counted(&self) -> impl Iterator<Item = &Row> {
        self.rows.iter().filter(|row| self.is_requested || row.verdict.is_graded())
    }

    /// Whether [`Summary::counted`] has at least one row, and all of its rows pass.
    pub fn has_passed(&self) -> bool {
        self.counted().next().is_some() && self.counted().all(|row| row.verdict == Grade::Pass)
    }

    /// A row for each solution and challenge, in the order of the challenges.
    pub fn rows(&self) -> &[Row] {
        &self.rows
    }

    /// Like [`Row::remarks_of`], for a caller that then prints a shrunk run of [`Summary::shown_test`]. That
    /// test's failure comes last, without its evidence.
    pub fn remarks_before_shrunk_run(&self) -> Vec<(&Row, String)> {
        row::remarks(&self.rows, self.rows.iter().position(|row| row.has_run() && row.verdict != Grade::Pass))
    }

    /// Notes about skipped programs and untested challenges, which the table does not show.
    pub fn notes(&self) -> Vec<String> {
        let mut notes = self.selection.notes.clone();
        let mut graded = self.selection.entries.iter().zip(&self.rows);
        let is_doubtful =
            |row: &Row| row.verdict > Grade::Pass && row.shown.is_some() && row.of.part() > Some('a');
        if let Some((_, row)) = graded.find(|(entry, row)| entry.claim == Claim::Inferred && is_doubtful(row))
        {
            notes.push(format!(
                "the name of {} does not say which parts of challenge {} it solves; to choose them, pass --save and edit {}",
                row.solution.as_ref().map(ToString::to_string).unwrap_or_default(),
                row.of.number(),
                project_file::NAME
            ));
        }
        if let Some(row) = self.counted().find(|row| row.verdict == Grade::NotStarted) {
            let id = row.of.id;
            notes.push(format!(
                "found no solution to {id}; pass --program PATH, or start one: {HOST} new --challenge {id}"
            ));
        }
        notes
    }

    /// The test that each row's replay command runs.
    pub fn shown_tests(&self) -> impl Iterator<Item = &Invocation> {
        self.rows.iter().filter_map(Row::shown_test)
    }

    /// The test of the first failing row, or else of the first row that ran, and whether it is invalid.
    pub fn shown_test(&self) -> Option<(&Invocation, bool)> {
        let ran = || self.rows.iter().filter_map(|row| Some((row, row.shown_test()?)));
        let (row, test) = ran().find(|(row, _)| row.verdict != Grade::Pass).or_else(|| ran().next())?;
        Some((test, row.verdict == Grade::Invalid))
    }

    /// The run of the first row that ran and does not pass.
    pub fn first_failure(&self) -> Option<FailedRun> {
        let mut failed = self.rows.iter().filter(|row| row.verdict != Grade::Pass);
        failed.find_map(|row| row.shown.clone().map(|run| FailedRun { test: row.test_of(&run), run }))
    }

    /// Pins each challenge that has a solution.
    pub fn save(&self, file: &Path) -> Result<()> {
        let graded: Vec<_> = self.rows.iter().filter(|row| row.verdict.is_graded()).collect();
        ensure!(!graded.is_empty(), "no challenge has a solution to save");
        let here = dunce::canonicalize(".")?;
        let pin = |rows: &[&Row]| -> Pinned {
            (rows[0].of, rows.iter().filter_map(|row| row.solution.clone()).collect())
        };
        let mut pinned: Vec<_> = graded.chunk_by(|a, b| a.of.id == b.of.id).map(pin).collect();
        pinned.retain(|(_, solutions)| solutions.iter().all(|solution| solution.runs_in(&here)));
        pins::write(file, &pinned)
    }
}
