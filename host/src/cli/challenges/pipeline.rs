//! Overlaps building with grading. The calling thread selects and builds the solutions in the order of the challenges, and each
//! entry is graded on a thread of its own as soon as it is built. The rows do not depend on the order in which they finish.

use std::cell::RefCell;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::{panic, thread};

use anyhow::{Context, Result};

use super::assignment::{Claim, Entry};
use super::grader::Grader;
use super::row::{Grade, Row};
use super::selection::{Selection, Work};
use super::slots::Slots;
use super::solution::Solution;
use crate::cli::terminal::{self, note};

/// How a selection is graded.
pub(super) struct Pipeline {
    /// The value of `--seeds`.
    pub seeds: u64,
    /// Whether a terminal shows no progress bar.
    pub is_quiet: bool,
    /// Whether each row is announced on standard error when it is finished.
    pub announces_rows: bool,
    /// Ends all runs when it is set. The rows are then worthless.
    pub interrupt: Arc<AtomicBool>,
}

/// A value that other threads wait for. They get `None` if this is dropped first, as it is after an error or a panic.
struct Promise<T>(Awaited<T>);

type Awaited<T> = Arc<OnceLock<Option<T>>>;

impl<T> Promise<T> {
    fn new() -> (Promise<T>, Awaited<T>) {
        let awaited = Awaited::default();
        (Promise(awaited.clone()), awaited)
    }

    fn keep(self, value: T) {
        self.0.get_or_init(|| Some(value));
    }
}

impl<T> Drop for Promise<T> {
    fn drop(&mut self) {
        self.0.get_or_init(|| None);
    }
}

impl Pipeline {
    /// Grades the selection that `select` makes, and returns it with a row for each entry.
    pub fn run(&self, select: impl FnOnce(Work<'_>) -> Result<Selection>) -> Result<(Selection, Vec<Row>)> {
        let slots = &Slots::of_machine();
        let bar = terminal::bar(self.is_quiet, 0, "{bar:30} {elapsed}: {wide_msg}");
        let (seeds, interrupt) = (self.seeds, self.interrupt.clone());
        let grader = &Grader { seeds, slots, bar, interrupt, memory: Default::default() };
        let graded = thread::scope(|scope| {
            let (builds, are_built) = Promise::new();
            let started = RefCell::new(Vec::<(Entry, Awaited<Grade>, _)>::new());
            let submit = |entry: &Entry| {
                let Some(solution) = entry.runnable().cloned() else { return };
                let mut started = started.borrow_mut();
                let earlier = started.iter().filter(|(other, ..)| depends_on(entry, other));
                let earlier: Vec<_> = earlier.map(|(_, verdict, _)| verdict.clone()).collect();
                let ((promise, verdict), own, are_built) = (Promise::new(), entry.clone(), are_built.clone());
                grader.bar.inc_length(1);
                let thread = scope.spawn(move || -> Result<Row> {
                    let row = self.grade(grader, &own, &solution, &earlier, &are_built)?;
                    promise.keep(row.verdict);
                    Ok(row)
                });
                started.push((entry.clone(), verdict, thread));
            };
            let selection = select(Work { slots, submit: &submit })?;
            if selection.has_native() && grader.bar.is_hidden() {
                note("native programs run in real time, so a challenge can take a few minutes");
            }
            builds.keep(());
            let mut threads = started.into_inner().into_iter().map(|(.., thread)| thread);
            let row = |entry: &Entry| match (&entry.solution, &entry.obstacle) {
                (None, _) => Ok(Row::without_run(entry.challenge, None, Grade::NotStarted)),
                (Some(solution), Some(obstacle)) => Ok(Row::blocked(entry.challenge, solution, obstacle)),
                (Some(_), None) => {
                    let row = threads.next().expect("each entry that can run was submitted").join();
                    let row = row.unwrap_or_else(|payload| panic::resume_unwind(payload));
                    row.with_context(|| format!("challenge {}", entry.challenge.id))
                }
            };
            let rows = selection.entries.iter().map(row).collect::<Result<_>>()?;
            Ok((selection, rows))
        });
        grader.bar.finish_and_clear();
        graded
    }

    /// Waits for what an entry depends on, and grades it.
    fn grade(
        &self,
        grader: &Grader<'_>,
        entry: &Entry,
        solution: &Solution,
        earlier: &[Awaited<Grade>],
        are_built: &Awaited<()>,
    ) -> Result<Row> {
        if solution.is_native() {
            // A build would take the processor from a real-time run, and might replace its files.
            are_built.wait().context("the selection failed")?;
        }
        let earlier: Option<Vec<_>> = earlier.iter().map(|verdict| *verdict.wait()).collect();
        let row = grader.grade(
            entry.challenge,
            solution,
            entry.claim,
            &earlier.context("an earlier part failed")?,
        )?;
        grader.bar.inc(1);
        if self.announces_rows && row.verdict.is_graded() {
            note(row.headline());
        }
        Ok(row)
    }
}

/// Whether the verdict of an earlier entry decides if this one is tested.
fn depends_on(entry: &Entry, earlier: &Entry) -> bool {
    entry.claim == Claim::Inferred
        && earlier.solution == entry.solution
        && earlier.challenge.number() == entry.challenge.number()
}
