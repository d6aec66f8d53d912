//! Overlaps building with grading. The calling thread selects and builds the solutions, the cheapest
//! challenge first, and each entry is graded on a thread of its own as soon as it is built. Each core has one
//! simulated entry or one build at a time, so that later work does not delay the first rows. The rows do not
//! depend on the order in which they finish.

use std::cell::RefCell;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::{panic, thread};

use anyhow::{Context, Result};
use glomers_runtime::sandbox::cache::Deferral;

use super::assignment::{Claim, Entry};
use super::grader::Grader;
use super::list::Challenge;
use super::row::{Grade, Row};
use super::selection::{Origin, Selection, Work};
use super::slots::{Need, Priority, Slots};
use super::solution::Solution;
use crate::{Frontend, Summary};

/// Finds, builds and grades solutions.
pub struct Pipeline<'a> {
    /// The number of seeds that the user requested with `--seeds`.
    pub seeds: u64,
    /// Resolves names and receives the progress.
    pub frontend: &'a dyn Frontend,
    /// Setting this flag cancels all runs. The resulting rows must then be discarded.
    pub interrupt: Arc<AtomicBool>,
}

/// A value that other threads wait for. They receive `None` if the promise is dropped unfulfilled, as happens
/// after an error or a panic.
struct Promise<T>(Awaited<T>);

type Awaited<T> = Arc<OnceLock<Option<T>>>;

impl<T> Promise<T> {
    fn new() -> (Promise<T>, Awaited<T>) {
        let awaited = Awaited::default();
        (Promise(awaited.clone()), awaited)
    }

    fn fulfil(self, value: T) {
        self.0.get_or_init(|| Some(value));
    }
}

impl<T> Drop for Promise<T> {
    fn drop(&mut self) {
        self.0.get_or_init(|| None);
    }
}

impl Pipeline<'_> {
    /// Grades the `requested` challenges, or all challenges if there are none.
    pub fn grade(&self, origin: &Origin, requested: &[&'static Challenge]) -> Result<Summary> {
        let _evictions = Deferral::start();
        let (slots, entry_slots) = (&Slots::of_machine(), &Slots::of_machine());
        let free_core = || entry_slots.reserve(Need::Core, Priority::Selection);
        let (seeds, frontend, interrupt) = (self.seeds, self.frontend, self.interrupt.clone());
        let grader = &Grader { seeds, slots, frontend, interrupt, memory: Default::default() };
        thread::scope(|scope| {
            let (builds, are_built) = Promise::new();
            let started = RefCell::new(Vec::<(Entry, Awaited<Grade>, _)>::new());
            let submit = |entry: &Entry| {
                // Report a blocked solution only if it came from the repository. If the command line named
                // it, its build error fails the whole command instead.
                if let (Origin::Repository, Some(solution), Some(obstacle)) =
                    (origin, &entry.solution, &entry.obstacle)
                {
                    let is_setup_problem = entry.build_error().is_some_and(|error| error.is_setup_problem);
                    frontend.on_blocked(&Row::blocked(entry.challenge, solution, obstacle), is_setup_problem);
                }
                let Some(solution) = entry.runnable().cloned() else { return };
                let mut started = started.borrow_mut();
                let earlier = started.iter().filter(|(other, ..)| depends_on(entry, other));
                let earlier: Vec<_> = earlier.map(|(_, verdict, _)| verdict.clone()).collect();
                let ((promise, verdict), own, are_built) = (Promise::new(), entry.clone(), are_built.clone());
                frontend.on_queued();
                // A native entry waits for all builds, so it must not reserve a core that those builds need.
                let core = (!solution.is_native()).then(free_core);
                let thread = scope.spawn(move || -> Result<Row> {
                    let _core = core;
                    let row = self.grade_entry(grader, &own, &solution, &earlier, &are_built)?;
                    promise.fulfil(row.verdict);
                    Ok(row)
                });
                started.push((entry.clone(), verdict, thread));
                drop(free_core());
            };
            let selection = Selection::of(origin, requested, Work { slots, frontend, submit: &submit })?;
            frontend.on_selected(selection.has_native());
            builds.fulfil(());
            let mut started = started.into_inner();
            started.sort_by_key(|(entry, ..)| entry.challenge.id);
            let mut threads = started.into_iter().map(|(.., thread)| thread);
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
            Ok(Summary::new(selection, rows, !requested.is_empty()))
        })
    }

    /// Grades an entry once its earlier parts have verdicts and, if it is native, all builds have finished.
    fn grade_entry(
        &self,
        grader: &Grader<'_>,
        entry: &Entry,
        solution: &Solution,
        earlier: &[Awaited<Grade>],
        are_built: &Awaited<()>,
    ) -> Result<Row> {
        if solution.is_native() {
            // A concurrent build would compete with a real-time run for CPU time, and might replace its
            // files.
            are_built.wait().context("the selection failed")?;
        }
        let earlier: Option<Vec<_>> = earlier.iter().map(|verdict| *verdict.wait()).collect();
        let row = grader.grade(
            entry.challenge,
            solution,
            entry.claim,
            &earlier.context("an earlier part failed")?,
        )?;
        self.frontend.on_graded(&row);
        Ok(row)
    }
}

/// Whether the verdict of an earlier entry decides if this one is tested.
fn depends_on(entry: &Entry, earlier: &Entry) -> bool {
    entry.claim == Claim::Inferred
        && earlier.solution == entry.solution
        && earlier.challenge.number() == entry.challenge.number()
}
