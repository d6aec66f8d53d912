//! Swaps after a rehearsal has passed. The node stops for one save, one `init` and one load, and for the checks
//! that need no further save. The `audit` makes the others afterwards.

use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::audit::Audit;
use super::end;
use crate::guest::{Saved, Trap};
use crate::node::runner::startup::Startup;
use crate::node::swap::attempt::Attempt;
use crate::node::swap::background::Background;
use crate::node::swap::handover::{self, Baseline, InitialState, Installation, Successor, start_checks};
use crate::node::swap::lost_work::Comparison;
use crate::node::swap::lost_work::successor::Expected;
use crate::node::swap::lost_work::traffic::Fact;
use crate::node::swap::recovery::probation;
use crate::node::swap::saving::{self, SaveOutcome};
use crate::node::swap::state::SwapRequest;
use crate::node::swap::wait::polls::{self, Depth};
use crate::node::swap::wait::readiness::{self, Idle};
use crate::node::{Environment, Node};

/// What a rehearsal has learned about the new version.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Lessons {
    /// Why it must skip `init`, if it must.
    pub remark: Option<String>,
    /// What it no longer sends.
    pub edited: Vec<Fact>,
}

/// Swaps, or returns an obstacle. At any doubt, it changes nothing and returns `None`, so that the complete
/// attempt decides.
pub(super) fn attempt<E: Environment>(
    node: &mut Node<E>,
    now_ns: u64,
    request: &SwapRequest,
    idle: &Idle,
    lessons: Lessons,
) -> Result<Option<Attempt>, Trap> {
    if let Some(obstacle) = polls::confirm(node, Depth::Calls) {
        return Ok(Some(Attempt::Obstructed(obstacle)));
    }
    let SaveOutcome::Saved(saved) = saving::save(node)? else { return Ok(None) };
    let (saved, previous, before) = (Arc::new(saved), node.runner.plugin.clone(), node.core().outbox.mark());
    let Some(mut audit) = Audit::fork(node, request, idle, &saved, lessons.remark.is_some()) else {
        return Ok(None);
    };
    let Some(installation) = replace_guest(node, request, idle, saved, lessons) else {
        node.swapper.take_caveats();
        return Ok(None);
    };
    // The clients that have waited go first, because the audit may take the node's core.
    audit.check.postpone(node.environment().now_ns());
    node.history.audit = Some(audit);
    probation::begin(node, previous);
    node.delay_since(before);
    end(node, now_ns, request, Ok(installation)).map(Some)
}

fn replace_guest<E: Environment>(
    node: &mut Node<E>,
    SwapRequest { plugin, .. }: &SwapRequest,
    idle: &Idle,
    saved: Arc<Saved>,
    Lessons { remark, edited }: Lessons,
) -> Option<Installation> {
    node.core().state_bytes = saved.bytes.len();
    let expected = Expected::of(&mut node.runner, &idle.work)?;
    node.swapper
        .note_comparison(Comparison { unchecked: expected.forecast.unchecked(), ..Comparison::default() });
    readiness::add_caveats(node, &idle.work);

    let runner = &mut node.runner;
    let (mut instance, checkpoint) = handover::begin_instance(runner, plugin, false).ok()?;
    let mut startup = Startup::new(remark.is_none());
    startup.is_on_probation = !runner.runs(plugin);
    let variables = handover::start(runner, &mut instance, &saved, &mut startup);
    // Only forked copies take these two out of their options, until the checks have ended.
    let mark = checkpoint.mark;
    let (mut instance, mut checkpoint) = (Some(instance.lend_host(&mut runner.guest)), Some(checkpoint));
    let has_started =
        variables.is_ok() && startup.loss.is_none() && !start_checks::repeats_write(runner, plugin, &startup);
    // A difference may come from the edit. The complete search shows that, because it reloads the old version.
    let mut finds_no_loss = |node: &mut Node<E>| {
        let search = Background::fork(node, plugin, |node| {
            let Some(checkpoint) = checkpoint.take() else { return false };
            handover::discard_instance(&mut node.runner, checkpoint);
            readiness::examine(node, plugin, idle.clone(), &saved).is_none()
        });
        search.is_some_and(|mut search| search.wait(Duration::MAX) == Poll::Ready(Ok(true)))
    };
    let is_safe = has_started
        && (expected.is_met_by(runner, plugin, &mut instance, (mark, &edited)) || finds_no_loss(node));
    let (Node { runner, history, .. }, instance, checkpoint) = (node, instance?, checkpoint?);
    if !is_safe {
        handover::discard_instance(runner, checkpoint);
        return None;
    }

    let warning = handover::report_start(runner, &startup, variables.ok().flatten());
    let successor = Successor { plugin, instance, steps: startup.steps };
    let state = handover::install(runner, history, successor, &checkpoint, InitialState::Saved(saved), None);
    history.baseline = history.baseline.take().map(|_| Baseline::Deferred);
    Some(Installation { warning, remark, ..Installation::of(state) })
}
