//! Looks for what the saved state lacks: work, and changed variables. It needs only the running guest, so a
//! real node does it in a forked copy while the successor starts.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::plan::{Note, Plan, Source};
use super::successor::Successor;
use super::variables;
use crate::guest::{Saved, Trap};
use crate::node::runner::Runner;
use crate::node::runner::background::Background;
use crate::node::swap::lost_work::forecast::{Ahead, Changes};
use crate::node::swap::lost_work::{self, Comparison, Outlook};
use crate::node::swap::obstacle::Obstacle;
use crate::node::swap::refusal::{Data, Loss, Refusal, Stop};
use crate::node::swap::{polls, saving};
use crate::node::task_names::{name_unfinished, summarize};
use crate::node::{Environment, Event};
use crate::sandbox::Toolchain;

const MAY_REPEAT: &str = "so that job may be repeated; to prevent this, run the job inside `uninterrupted`";

const NO_COPY: &str = "the host cannot look for work that the state lacks, because it has no recording of the \
    running plugin's events from which to make a copy";

pub(super) struct Search {
    copy: Option<Background<Found>>,
    found: Found,
    /// What built the running version.
    toolchain: Toolchain,
    /// The note about the overdue calls that the handover gives up.
    overdue: Option<String>,
}

#[derive(Default, Serialize, Deserialize)]
struct Found {
    /// The open calls that have turned out not to be polls.
    calls: Option<String>,
    comparison: Comparison,
    /// The running guest's report of its variables.
    variables: String,
    /// Why the search is incomplete.
    failure: Option<String>,
}

impl Search {
    /// Starts the part of the search that can run while the guest saves. Its time limit depends on the size of
    /// the state, so only a rehearsal makes that possible.
    pub fn look_ahead<E: Environment>(runner: &mut Runner<E>, plan: &Plan) -> Option<Ahead> {
        let is_possible = plan.is_rehearsed && plan.source == Source::State && runner.can_fork();
        (is_possible && lost_work::can_act(runner, &plan.survey.work))
            .then(|| with_replies(runner, |runner| Ahead::start(runner, false)))
    }

    pub fn start<E: Environment>(
        runner: &mut Runner<E>,
        plan: &Plan,
        saved: Option<&Saved>,
        ahead: Option<Ahead>,
    ) -> Result<Search, Stop> {
        let mut search =
            Search { copy: None, found: Found::default(), toolchain: runner.plugin.toolchain, overdue: None };
        // A replay brings all work and variables back.
        let (Some(saved), Source::State) = (saved, plan.source) else { return Ok(search) };
        search.overdue = summarize(runner.core().calls.awaited_destinations()).map(|names| {
            let callers =
                summarize(plan.survey.work.iter().filter(|work| work.is_calling).map(|work| &*work.name));
            let callers = callers.map(|names| format!(" in {names}")).unwrap_or_default();
            format!("the host gave up an overdue call to {names}{callers}, {MAY_REPEAT}")
        });
        let mut ahead = ahead.map(|ahead| ahead.joined(runner));
        if runner.can_fork()
            && (runner.plugin.lists_variables() || lost_work::can_act(runner, &plan.survey.work))
        {
            let find = |runner: &mut Runner<E>| {
                find(runner, plan, saved, ahead.take())
                    .unwrap_or_else(|trap| Found { failure: Some(trap.reason), ..Found::default() })
            };
            let copy = search
                .copy
                .insert(Background::fork(runner, &plan.plugin, find).map_err(Refusal::CannotCheck)?);
            // The copy starts at its first poll, and may have ended by the time that returns.
            if let Some(found) = copy.wait(Duration::ZERO) {
                search.conclude(found);
            }
        } else {
            search.found = find(runner, plan, saved, ahead)?;
            search.work(plan)?;
        }
        Ok(search)
    }

    fn conclude(&mut self, found: Result<Found, String>) {
        self.found = found.unwrap_or_else(|reason| Found { failure: Some(reason), ..Found::default() });
        self.copy = None;
    }

    /// Waits for the result.
    fn found(&mut self) -> &Found {
        while let Some(copy) = &mut self.copy {
            copy.wait(Duration::MAX).into_iter().for_each(|found| self.conclude(found));
        }
        &self.found
    }

    /// The changes that the running guest would soon make to its state even without a swap.
    pub fn due_changes(&mut self) -> &Changes {
        &self.found().comparison.changes
    }

    /// The unfinished work that the handover would end. Fails if the handover must wait for that work.
    fn work(&mut self, plan: &Plan) -> Result<Vec<Obstacle>, Refusal> {
        let Found { calls, comparison, failure, .. } = self.found();
        if let Some(reason) = failure {
            return Err(Refusal::CannotCheck(reason.clone()));
        }
        let lost = comparison.finding.clone().map(|finding| Obstacle::Lost(Box::new(finding)));
        let found = calls.clone().map(Obstacle::Calls).or(lost);
        let obstacles = match (plan.survey.obstacle.clone(), found) {
            // An obstacle that is overruled must not hide one that is not.
            (Some(known), Some(found)) if plan.accepts.obstacle(&known) && !plan.accepts.obstacle(&found) => {
                vec![found, known]
            }
            (known, found) => Vec::from_iter(known.or(found)),
        };
        match obstacles.first() {
            Some(obstacle) if !plan.is_overdue => Err(Refusal::Busy(obstacle.clone())),
            _ => Ok(obstacles),
        }
    }

    pub fn losses<E>(&mut self, plan: &Plan, successor: &Successor<E>) -> Result<Vec<Loss>, Refusal> {
        let tasks = name_unfinished(&plan.survey.work);
        let mut losses = Vec::from_iter(self.work(plan)?.into_iter().map(|it| Loss::Work(it, tasks.clone())));
        losses.extend(self.found.comparison.lacks_copy.then(|| Loss::Unchecked(NO_COPY.to_owned())));
        let reset_in = |old: &str| {
            variables::losses(self.toolchain, old, successor.variables.as_ref()?, || successor.new_fields())
        };
        let reset = reset_in(&self.found.variables);
        // A busy flag or a batch returns to its first value, so the swap waits for that.
        if let Some(Outlook { report, finding }) = &self.found.comparison.variables
            && reset.is_some()
            && !plan.is_overdue
            && report.as_deref().and_then(reset_in).is_none()
        {
            return Err(Refusal::Busy(Obstacle::Lost(Box::new(finding.clone()))));
        }
        losses.extend(reset.map(|text| Loss::Data(Data::Variables, text)));
        Ok(losses)
    }

    pub fn notes<E>(self, successor: &Successor<E>) -> Vec<Note> {
        let unchecked =
            self.found.comparison.unchecked.map(|part| format!("the host could not check {part}"));
        let warnings = successor.skipped_init.clone().into_iter().chain(self.overdue);
        let warnings = warnings.map(|text| Note { is_warning: true, text });
        warnings.chain(unchecked.map(|text| Note { is_warning: false, text })).collect()
    }
}

fn find<E: Environment>(
    runner: &mut Runner<E>,
    plan: &Plan,
    saved: &Saved,
    ahead: Option<Ahead>,
) -> Result<Found, Trap> {
    let mut found = Found::default();
    if runner.plugin.lists_variables() {
        match saving::query(runner, Event::ListVariables, |guest| guest.variables())? {
            Ok(report) => found.variables = report.unwrap_or_default(),
            Err(trap) => {
                found.failure = Some(format!("the running plugin cannot list its variables: {trap}"))
            }
        }
    }
    let long_polls = plan.survey.long_polls.clone();
    let awaited =
        long_polls.filter(|(_, digests)| !polls::are_restarted(runner, &plan.plugin, saved, digests));
    found.calls = awaited.map(|(calls, _)| calls).or_else(|| plan.polls.unconfirmed(runner));
    if found.calls.is_none() || plan.is_overdue {
        let (work, earlier) = (plan.survey.work.clone(), plan.finding.as_deref());
        let has_changed = variables::has_changed(&found.variables);
        // A copy that has started earlier has not reported its variables.
        let ahead = ahead.filter(|_| !has_changed);
        let run_ahead = |runner: &mut Runner<E>| ahead.unwrap_or_else(|| Ahead::start(runner, has_changed));
        found.comparison = with_replies(runner, |runner| {
            lost_work::compare_copies(runner, &plan.plugin, saved, work, plan.crashed, earlier, run_ahead)
        });
    }
    found.failure = runner.failure().or(found.failure);
    Ok(found)
}

/// A task that waits to begin a job may have needed a reply to get there. Without that reply, a reloaded copy
/// would never reach the job, although the state has all of its data.
fn with_replies<E: Environment, T>(runner: &mut Runner<E>, run: impl FnOnce(&mut Runner<E>) -> T) -> T {
    runner.core().uses_replies = runner.core().calls.has_waiting_jobs();
    let result = run(runner);
    runner.core().uses_replies = false;
    result
}
