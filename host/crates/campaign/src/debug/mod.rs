//! A time-travel debugger for simulated runs.
//!
//! The debugger runs the test once and records every event and node state. Stepping forwards or backwards
//! only moves through that recording. To try a change, the debugger edits the schedule and runs the test
//! again. The new run is called a *branch*.

pub mod causes;
pub mod commands;
mod comparison;
mod divergence;
pub(crate) mod faults;
mod help;
mod states;
mod stop;
pub mod telling;
pub mod terminal;
pub mod track;
mod what_if;
mod why;

use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use anyhow::{Context, Result, anyhow, ensure};
use glomers_search::shrink::Candidate;
use glomers_simulator::Test;
use glomers_simulator::schedule::Names;

use self::stop::Stop;
use self::track::Track;
use self::what_if::WhatIf;
use crate::trial::rerun::RecordedRun;
use crate::trial::scenario::{self, Header};
use crate::trial::{Keeping, Trial};

const CANCELLED: &str = "cancelled; the position is unchanged";

/// A debugging session: a recorded run, its branches, and the user's current position.
pub struct Session {
    trial: Trial,
    keeping: Keeping,
    /// All branches. The first is the original run.
    branches: Vec<Branch>,
    current: usize,
    /// The current position: the number of events of the current branch that have already happened.
    place: usize,
    breakpoints: Vec<(String, Stop)>,
    /// Setting this flag cancels the running command.
    pub is_cancelled: Arc<AtomicBool>,
}

/// A recorded run, and the change that produced it from its parent branch.
struct Branch {
    /// A description of the change. Empty for the original run.
    change: String,
    /// The index of the branch to which the change was applied.
    parent: usize,
    run: Candidate,
    track: Track,
    /// Whether node states are left out, because inspecting them changes the run.
    omits_states: bool,
    /// Warnings that explain why node states are omitted, or how this run differs from the stored run.
    warnings: Vec<String>,
}

/// Opens a debugging session: replays the trial's schedule and records every event.
///
/// If `schedule` is the schedule file of a stored run, the session warns when the replay differs from that run.
pub fn open(trial: Trial, keeping: Keeping, schedule: Option<&Path>) -> Result<Session> {
    ensure!(
        trial.subject.is_deterministic(),
        "a run of native processes cannot be debugged, because it is not deterministic; use \
             --plugin or --program"
    );
    let (branches, breakpoints, is_cancelled) = Default::default();
    let mut session = Session { trial, keeping, branches, current: 0, place: 0, breakpoints, is_cancelled };
    let original = session.run(&session.trial.test, String::new(), schedule)?;
    session.branches.push(original);
    Ok(session)
}

impl Session {
    /// Whether node states are available in the current branch.
    pub fn has_states(&self) -> bool {
        self.trial.subject.can_inspect() && !self.branch().omits_states
    }

    /// Returns the warnings about the current branch, split into lines.
    pub fn warnings(&self) -> Vec<String> {
        let warnings = self.branch().warnings.iter().map(|warning| format!("warning: {warning}"));
        warnings.flat_map(|warning| warning.lines().map(str::to_owned).collect::<Vec<_>>()).collect()
    }

    fn run(&self, test: &Test, change: String, schedule: Option<&Path>) -> Result<Branch> {
        let test = Test { given_up: self.is_cancelled.clone(), ..test.clone() };
        let RecordedRun { outcome, side_effect, difference, .. } =
            self.trial.run_recorded(&test, schedule, &mut |_| {});
        ensure!(!self.is_cancelled.load(Relaxed), CANCELLED);
        let omits_states = side_effect.is_some();
        let omitted = side_effect.map(|why| format!("this run is shown without node states: {why}"));
        let warnings = difference.into_iter().chain(omitted).collect();
        let run = Candidate::of(&test, &outcome);
        let about = self.keeping.about(&test, test.seed, String::new(), &outcome.run);
        let track = Track::of(&test, about, outcome.run, &outcome.results)?;
        Ok(Branch { change, parent: self.current, run, track, omits_states, warnings })
    }

    fn branch(&self) -> &Branch {
        &self.branches[self.current]
    }

    fn track(&self) -> &Track {
        &self.branch().track
    }

    /// Creates a branch with one change, and switches to it. If the two runs diverge before the current
    /// position, the position moves back to the point where they diverge.
    fn try_out(&mut self, what_if: &WhatIf, change: String) -> Result<()> {
        let track = self.track();
        let test = what_if::variant(track, &self.branch().run, track.time_ns(self.place), what_if);
        let branch = self.run(&test.map_err(|error| anyhow!(error))?, change, None)?;
        let both = track.turns().iter().zip(branch.track.turns());
        let same = both.take_while(|(one, other)| one == other).count();
        self.place = self.place.min(same);
        self.current = self.branches.len();
        self.branches.push(branch);
        Ok(())
    }

    /// Writes a branch to a scenario file, for use with `host test --schedule` and `host shrink`.
    fn save(&self, branch: usize, file: &Path) -> Result<()> {
        let Branch { run, track, .. } = &self.branches[branch];
        let about = self.changes(branch).join("; ");
        let header = Header {
            about: (!about.is_empty()).then(|| format!("what if: {about}")),
            expect: track.outcome.clone(),
            ..self.keeping.header(run.test.seed)
        };
        let workload = run.test.workload.begin(&run.test.options).map_err(anyhow::Error::msg)?;
        let write = || -> Result<()> {
            let mut out = BufWriter::new(File::create_new(file)?);
            let names = Names::new(&run.test.options, &*workload);
            scenario::write(&mut out, &header, names, run.entries.iter().cloned())?;
            Ok(out.flush()?)
        };
        ensure!(!file.exists(), "{} already exists; choose another name", file.display());
        write().with_context(|| format!("cannot write {}", file.display()))
    }

    /// Returns the changes that lead from the original run to `branch`, oldest first.
    fn changes(&self, branch: usize) -> Vec<String> {
        let mut changes = Vec::new();
        let mut branch = branch;
        while branch > 0 {
            changes.push(self.branches[branch].change.clone());
            branch = self.branches[branch].parent;
        }
        changes.reverse();
        changes
    }
}
