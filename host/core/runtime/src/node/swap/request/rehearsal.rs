//! Rehearses a swap in a forked copy of a real node, which keeps serving.
//!
//! Where an attempt would save the state, the copy makes that attempt as a dry run, with every check. A refusal
//! or a check ends there. Otherwise the node waits for its guest again, and swaps in a `short_pause`. It makes
//! the complete attempt itself if that is quick, or if the rehearsal has shown that the short one is unsafe.

use std::mem::take;
use std::task::Poll;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::overdue::{self, Resolution};
use super::short_pause::{self, Lessons};
use super::{Response, choose_response, end, upgrade, warn_of_variables};
use crate::guest::{Level, Trap};
use crate::node::swap::attempt::{Attempt, Next};
use crate::node::swap::background::Background;
use crate::node::swap::handover::restart::DiskChecks;
use crate::node::swap::handover::{Installation, Refusal};
use crate::node::swap::lost_work::Comparison;
use crate::node::swap::lost_work::finding::Finding;
use crate::node::swap::lost_work::successor::Expected;
use crate::node::swap::outcome::{Handover, Otherwise};
use crate::node::swap::reports;
use crate::node::swap::saving::{self, SaveOutcome};
use crate::node::swap::state::SwapRequest;
use crate::node::swap::wait::hold;
use crate::node::swap::wait::readiness::{self, Assessment, Survey};
use crate::node::swap::wait::schedule::Occasion;
use crate::node::{CopyMethod, Environment, Node};

/// A rehearsal is quick if it takes less than the first time, or less than the second for a small state. The
/// second keeps a busy machine from weakening the checks of small states.
const QUICK_NS: u64 = 20_000_000;
const QUICK_IF_SMALL_NS: u64 = 1_000_000_000;
const SMALL_BYTES: usize = 64 << 10;

/// A node that has waited for its guest would have to wait again after the rehearsal. It therefore stays idle
/// for as long as it has waited, up to this limit, in which a quick rehearsal ends.
const MAX_PATIENCE_NS: u64 = 250_000_000;

#[derive(Default)]
pub(in crate::node::swap) struct Rehearsal {
    /// The running copy, and whether it began at the deadline.
    copy: Option<(Background<Outcome>, bool)>,
    /// How to swap, once a rehearsal has shown that.
    pause: Option<Pause>,
}

#[derive(Clone)]
enum Pause {
    Short(Lessons),
    Complete,
}

/// The result of the copy's attempt.
#[derive(Serialize, Deserialize)]
enum Outcome {
    Refused(Refusal),
    /// The swap is refused, but stays pending.
    Blocked {
        refusal: Refusal,
        finding: Option<Finding>,
        are_jobs_dependent: bool,
    },
    Checked {
        version: u32,
        bytes: usize,
        doubt: Option<String>,
        caveats: Vec<String>,
    },
    Passed(Lessons, DiskChecks),
    /// The node must make the complete attempt itself.
    Inconclusive,
}

impl Rehearsal {
    pub fn is_running(&self) -> bool {
        self.copy.is_some()
    }
}

/// Begins a rehearsal, or swaps in a short pause. Returns `None` if the node must make the complete attempt.
pub(super) fn attempt<E: Environment>(
    node: &mut Node<E>,
    now_ns: u64,
    request: &SwapRequest,
    occasion: Occasion,
) -> Result<Option<Attempt>, Trap> {
    let is_ordinary = !request.options.is_forced && node.swapper.recovery().is_none();
    let pause = node.swapper.rehearsal.pause.clone();
    if !is_ordinary
        || !matches!(node.runner.copy_method, CopyMethod::Subprocess(_))
        || matches!(pause, Some(Pause::Complete))
    {
        return Ok(None);
    }
    let is_idle = match (readiness::survey(node, &request.plugin, occasion)?, pause) {
        (Survey::Idle(idle), Some(Pause::Short(lessons))) => {
            let attempt = short_pause::attempt(node, now_ns, request, &idle, lessons)?;
            if attempt.is_none() {
                node.swapper.rehearsal.pause = Some(Pause::Complete);
            }
            return Ok(attempt);
        }
        (Survey::Idle(_), _) => true,
        (Survey::Decided(Assessment::Clear(_)), _) => return Ok(None),
        (Survey::Decided(Assessment::Obstructed(obstacle)), _) => {
            match choose_response(&obstacle, occasion, request.otherwise) {
                Response::Wait => return Ok(Some(Attempt::Obstructed(obstacle))),
                Response::WaitIfSavable => return Ok(None),
                Response::Resolve => false,
            }
        }
    };
    let rehearse = |node: &mut Node<E>| rehearse(node, request, occasion).unwrap_or(Outcome::Inconclusive);
    let Some(mut copy) = Background::fork(node, &request.plugin, rehearse) else {
        node.swapper.rehearsal.pause = Some(Pause::Complete);
        return Ok(None);
    };
    let patience_ns = now_ns.saturating_sub(node.swapper.wait().began_ns).min(MAX_PATIENCE_NS);
    if is_idle
        && !request.options.is_check
        && node.history.audit.is_none()
        && let Poll::Ready(outcome) = copy.wait(Duration::from_nanos(patience_ns))
    {
        let is_over = conclude(node, now_ns, copy, outcome)?;
        return if is_over { Ok(Some(Attempt::Ended)) } else { attempt(node, now_ns, request, occasion) };
    }
    node.swapper.rehearsal.copy = Some((copy, !is_idle));
    node.core().remove_barrier();
    hold::end(node, now_ns)?;
    Ok(Some(Attempt::Ended))
}

/// When to poll the running rehearsal. It does not start before the audit of the previous swap has ended.
pub fn next_alarm_ns<E: Environment>(node: &Node<E>) -> Option<u64> {
    node.swapper.rehearsal.copy.as_ref().filter(|_| node.history.audit.is_none()).map(|(copy, _)| copy.due_ns)
}

/// Continues the request if its rehearsal has ended.
pub fn poll<E: Environment>(node: &mut Node<E>, now_ns: u64) -> Result<Next, Trap> {
    let running = node.swapper.rehearsal.copy.as_mut().filter(|_| node.history.audit.is_none());
    let Some(Poll::Ready(outcome)) = running.map(|(copy, _)| copy.poll(now_ns)) else {
        return Ok(Next::Later);
    };
    let (copy, was_overdue) = node.swapper.rehearsal.copy.take().expect("it has just ended");
    // The node has served until now, so a check has no pause to report.
    node.history.paused_ns = u64::MAX;
    if !conclude(node, now_ns, copy, outcome)? {
        node.swapper.restart_wait(now_ns);
        node.swapper.give_up_at(if was_overdue { now_ns } else { u64::MAX });
    }
    Ok(Next::Now)
}

/// Reports a refusal or a check, and returns true. Otherwise notes how to swap.
fn conclude<E: Environment>(
    node: &mut Node<E>,
    now_ns: u64,
    mut copy: Background<Outcome>,
    outcome: Result<Outcome, String>,
) -> Result<bool, Trap> {
    let request = &node.swapper.request().expect("a rehearsal has a request").clone();
    let result = match outcome {
        Ok(Outcome::Refused(refusal)) => Err(refusal),
        Ok(Outcome::Checked { version, bytes, doubt, caveats }) => {
            node.swapper.take_caveats();
            caveats.into_iter().for_each(|text| node.swapper.add_caveat(Level::Info, text));
            Ok(Installation { warning: doubt, ..Installation::of(Handover::Migrated { version, bytes }) })
        }
        Ok(Outcome::Blocked { refusal, finding, are_jobs_dependent }) => {
            copy.forward_log();
            reports::refusal(node, request, refusal);
            node.swapper.block_request();
            node.core().calls.jobs.are_dependent = are_jobs_dependent;
            if finding.is_some() {
                node.swapper.rehearsal.pause = Some(Pause::Complete);
                node.swapper.note_comparison(Comparison { finding, ..Comparison::default() });
            }
            return Ok(true);
        }
        Ok(Outcome::Passed(lessons, disk_checks)) => {
            (node.swapper.rehearsal.pause, node.history.disk_checks) =
                (Some(Pause::Short(lessons)), disk_checks);
            return Ok(false);
        }
        Ok(Outcome::Inconclusive) | Err(_) => {
            if let Err(reason) = outcome {
                node.log(
                    Level::Warn,
                    &format!("the node stops to check the swap, because its rehearsal failed: {reason}"),
                );
            }
            node.swapper.rehearsal.pause = Some(Pause::Complete);
            return Ok(false);
        }
    };
    copy.forward_log();
    end(node, now_ns, request, result).map(|_| true)
}

/// Makes the attempt as a dry run. Only the copy calls this.
fn rehearse<E: Environment>(
    node: &mut Node<E>,
    request: &SwapRequest,
    occasion: Occasion,
) -> Result<Outcome, Trap> {
    let began_ns = node.environment().now_ns();
    let has_deadline = node.swapper.wait().schedule.has_deadline();
    let save = match readiness::assess(node, &request.plugin, occasion)? {
        Assessment::Clear(save) => save,
        Assessment::Obstructed(it) if occasion == Occasion::Deadline || it.is_endless() && has_deadline => {
            return Ok(match overdue::resolve(node, request, &it)? {
                Resolution::Install(..) => Outcome::Inconclusive,
                Resolution::Refuse(refusal) => Outcome::Refused(refusal),
                Resolution::Block(refusal) => Outcome::Blocked {
                    refusal,
                    finding: node.swapper.finding().cloned(),
                    are_jobs_dependent: node.core().calls.jobs.are_dependent,
                },
            });
        }
        Assessment::Obstructed(_) => return Ok(Outcome::Inconclusive),
    };
    warn_of_variables(node, request, &save)?;
    let saved = if let SaveOutcome::Saved(saved) = &save { Some(saved.clone()) } else { None };
    let Installation { warning, remark, has_excused, .. } =
        match upgrade::install(node, &request.as_check(), save) {
            Ok(installation) => installation,
            Err(refusal) if request.otherwise == Otherwise::Refuse || refusal.is_final => {
                return Ok(Outcome::Refused(refusal));
            }
            Err(_) => return Ok(Outcome::Inconclusive),
        };
    let Some(saved) = saved else { return Ok(Outcome::Inconclusive) };
    let (version, bytes) = (saved.version, saved.bytes.len());
    if request.options.is_check {
        let caveats = node.swapper.take_caveats().into_iter().map(|(_, text)| text).collect();
        return Ok(Outcome::Checked { version, bytes, doubt: warning.or(remark), caveats });
    }
    let lists_work = node.runner.plugin.has_handover() && request.plugin.has_handover();
    let quick_ns = if bytes < SMALL_BYTES { QUICK_IF_SMALL_NS } else { QUICK_NS };
    let is_quick = node.environment().now_ns() - began_ns < quick_ns;
    if is_quick || has_excused || warning.is_some() || !lists_work {
        return Ok(Outcome::Inconclusive);
    }
    let (work, runner) = (saving::list_work(node)?, &mut node.runner);
    let edited = Expected::of(runner, &work).and_then(|it| it.edits(runner, &request.plugin, &saved));
    Ok(Outcome::Passed(
        Lessons { remark, edited: edited.unwrap_or_default() },
        take(&mut node.history.disk_checks),
    ))
}
