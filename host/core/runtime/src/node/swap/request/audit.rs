//! Makes the checks that a short pause has skipped, in a copy of the node from that same instant. Replies of the
//! new version have left by then, so a failure cannot be undone. The driver reports it, and keeps the state.

use std::sync::Arc;
use std::task::{Poll, ready};

use super::upgrade;
use crate::guest::{Level, Saved};
use crate::node::swap::background::Background;
use crate::node::swap::saving::SaveOutcome;
use crate::node::swap::state::SwapRequest;
use crate::node::swap::wait::readiness::{self, Idle};
use crate::node::{Environment, Node};

pub(in crate::node::swap) struct Audit {
    /// Its result is the loss that it has found.
    pub check: Background<Option<String>>,
    saved: Arc<Saved>,
}

/// A swap that has happened, and that its checks would have refused or warned of.
pub struct FailedAudit {
    /// What the swap has lost, or why that is unknown.
    pub reason: String,
    /// The state that the old version saved in that swap.
    pub saved: Arc<Saved>,
}

impl Audit {
    /// Forks a node whose guest has just saved. The copy starts at the first poll, which follows the pause.
    pub(super) fn fork<E: Environment>(
        node: &mut Node<E>,
        request: &SwapRequest,
        idle: &Idle,
        saved: &Arc<Saved>,
        skips_init: bool,
    ) -> Option<Audit> {
        let check = Background::fork(node, &request.plugin, |node| {
            if let Some(obstacle) = readiness::examine(node, &request.plugin, idle.clone(), saved) {
                return Some(format!("the old plugin {}", obstacle.explain(&idle.work)));
            }
            match upgrade::install(node, &request.as_check(), SaveOutcome::Saved(Saved::clone(saved))) {
                Ok(installation) => installation.warning.or(installation
                    .remark
                    .filter(|_| !skips_init)
                    .map(|remark| format!("the swap ran `init`, but in its check {remark}"))),
                Err(refusal) => Some(refusal.reason),
            }
        })?;
        Some(Audit { check, saved: Arc::clone(saved) })
    }
}

/// Continues the audit of the last swap, and returns its failure once. A driver that can fork must call this
/// after each of the node's alarms. The result is pending for as long as an audit runs.
#[inline]
pub fn poll_audit<E: Environment>(node: &mut Node<E>) -> Poll<Option<FailedAudit>> {
    let Some(Audit { check, saved }) = &mut node.history.audit else { return Poll::Ready(None) };
    let loss = ready!(check.poll(node.runner.core().environment.now_ns()));
    let loss = loss.unwrap_or_else(|reason| Some(format!("a loss cannot be ruled out, because {reason}")));
    let failure = loss.map(|reason| FailedAudit { reason, saved: Arc::clone(saved) });
    node.history.audit = None;
    if failure.is_none() {
        node.log(Level::Debug, "the swap has passed its audit");
    }
    Poll::Ready(failure)
}
