//! Time travel over a run. A run is data, and a plugin does the same again for the same decisions: so it runs once, with every
//! event and every state remembered, and forth and back is a walk over that. What would have been is another run, of a schedule
//! in which one thing is changed: a *branch* beside the original.
//!
//! There is one language for both front ends, the terminal and the page in a browser: see [`commands`].

#[doc(hidden)]
pub mod causes;
pub mod commands;
mod comparison;
mod divergence;
pub(crate) mod faults;
mod help;
pub mod server;
mod states;
mod stop;
// Hidden modules are shared with the CLI, and are not a stable API.
#[doc(hidden)]
pub mod telling;
pub mod terminal;
#[doc(hidden)]
pub mod track;
mod what_if;
mod why;
mod work;

use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;

use anyhow::{Context, Result, anyhow, ensure};
use glomers_search::shrink::Candidate;
use glomers_simulator::Test;
use glomers_simulator::schedule::Names;

use self::comparison::Comparison;
use self::stop::Stop;
use self::track::Track;
use self::what_if::WhatIf;
use self::work::Work;
use crate::trial::rerun::RecordedRun;
use crate::trial::scenario::{self, Header};
use crate::trial::{Keeping, Trial};

/// A run, its branches, and where somebody looks.
pub struct Session {
    trial: Trial,
    keeping: Keeping,
    /// The command that began it.
    command: String,
    /// The first is the run as it was.
    branches: Vec<Branch>,
    current: usize,
    /// How many events of the current branch are done.
    place: usize,
    breakpoints: Vec<(String, Stop)>,
    /// What takes long, for who wants to stop it.
    pub work: Work,
}

/// A run, and how it came to be.
struct Branch {
    /// What was changed, as it was said; empty for the original.
    change: String,
    /// The branch in which it was changed.
    parent: usize,
    run: Candidate,
    track: Track,
    /// What is different from the parent, if it has one.
    comparison: Option<Comparison>,
    /// Whether node states are left out, because inspecting them changes the run.
    omits_states: bool,
    /// Why states are left out, and how the run differs from the stored one.
    warnings: Vec<String>,
}

/// Runs a test that has a schedule, and records all of it. `command` is the command line that opens this session again. If
/// `schedule` is the file of a stored run, the session warns when the replay differs from that run.
pub fn open(trial: Trial, keeping: Keeping, command: String, schedule: Option<&Path>) -> Result<Session> {
    ensure!(
        trial.subject.is_deterministic(),
        "a run of native processes cannot be debugged, because it is not deterministic; use \
             --plugin or --program"
    );
    let (branches, breakpoints) = (Vec::new(), Vec::new());
    let work = Work::default();
    let mut session = Session { trial, keeping, command, branches, current: 0, place: 0, breakpoints, work };
    let original = session.run(&session.trial.test, String::new(), schedule)?;
    session.branches.push(original);
    Ok(session)
}

impl Session {
    /// Whether nodes show what they hold.
    pub fn has_states(&self) -> bool {
        self.trial.subject.can_inspect() && !self.branch().omits_states
    }

    /// What the user must know to trust the current branch, a line each.
    pub fn warnings(&self) -> Vec<String> {
        let warnings = self.branch().warnings.iter().map(|warning| format!("warning: {warning}"));
        warnings.flat_map(|warning| warning.lines().map(str::to_owned).collect::<Vec<_>>()).collect()
    }

    fn run(&self, test: &Test, change: String, schedule: Option<&Path>) -> Result<Branch> {
        let test = Test { given_up: self.work.stop().clone(), ..test.clone() };
        let RecordedRun { outcome, side_effect, difference, .. } =
            self.trial.run_recorded(&test, schedule, &mut |progress| {
                self.work.goes_on(progress.time_ns, test.time_limit_ns);
            });
        ensure!(!self.work.stop().load(Relaxed), self.work.told());
        let omits_states = side_effect.is_some();
        let omitted = side_effect.map(|why| format!("this run is shown without node states: {why}"));
        let warnings = difference.into_iter().chain(omitted).collect();
        let run = Candidate::of(&test, &outcome);
        let about = self.keeping.about(&test, test.seed, self.command.clone(), &outcome.run);
        let track = Track::of(&test, about, outcome.run, &outcome.results)?;
        Ok(Branch { change, parent: self.current, run, track, comparison: None, omits_states, warnings })
    }

    fn branch(&self) -> &Branch {
        &self.branches[self.current]
    }

    fn track(&self) -> &Track {
        &self.branch().track
    }

    /// Makes a branch in which one thing is otherwise, and goes there: to where both are still the same, or to this moment.
    fn try_out(&mut self, what_if: &WhatIf, change: String) -> Result<()> {
        let track = self.track();
        let test = what_if::variant(track, &self.branch().run, track.time_ns(self.place), what_if);
        let mut branch = self.run(&test.map_err(|error| anyhow!(error))?, change, None)?;
        let both = track.turns().iter().zip(branch.track.turns());
        let same = both.take_while(|(one, other)| one == other).count();
        branch.comparison = Some(comparison::compare([track, &branch.track]));
        self.place = self.place.min(same);
        self.current = self.branches.len();
        self.branches.push(branch);
        Ok(())
    }

    /// Writes a branch as a scenario that `host test --schedule` and `host shrink` take.
    fn save(&self, branch: usize, file: &Path) -> Result<()> {
        let Branch { run, track, .. } = &self.branches[branch];
        let about = self.changes(branch).join("; ");
        let mut header = Header {
            about: (!about.is_empty()).then(|| format!("what if: {about}")),
            expect: track.outcome.clone(),
            ..self.keeping.header(run.test.seed)
        };
        let workload = run.test.workload.begin(&run.test.options).map_err(anyhow::Error::msg)?;
        header.record_models(&run.test, &*workload);
        let write = || -> Result<()> {
            let mut out = BufWriter::new(File::create_new(file)?);
            let names = Names::new(&run.test.options, &*workload);
            scenario::write(&mut out, &header, names, run.entries.iter().cloned())?;
            Ok(out.flush()?)
        };
        ensure!(!file.exists(), "{} already exists; choose another name", file.display());
        write().with_context(|| format!("cannot write {}", file.display()))
    }

    /// All that was changed on the way to a branch.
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
