//! Logs the outcomes of swaps and crashes, and keeps them for the driver.

use std::collections::VecDeque;

use super::handover::{Harm, Installation, OnLoss, Refusal};
use super::outcome::{SwapEvent, SwapOptions, Swapped};
use super::state::SwapRequest;
use crate::guest::{Level, Trap, Work};
use crate::node::runner::{CopyMethod, describe_pause};
use crate::node::task_names::summarize;
use crate::node::{Environment, Node};

/// The limit on queued swap events. If the driver does not take them, the oldest are dropped.
const MAX_EVENTS: usize = 64;

/// The outcomes that the driver has not taken.
#[derive(Default)]
pub(super) struct Reports {
    pub events: VecDeque<SwapEvent>,
    pub last_swap: Option<Result<Swapped, String>>,
    pub has_rejected_state: bool,
}

impl Reports {
    pub fn push(&mut self, event: SwapEvent) {
        if self.events.len() == MAX_EVENTS {
            self.events.pop_front();
        }
        self.events.push_back(event);
    }
}

pub(super) fn swap<E: Environment>(node: &mut Node<E>, now_ns: u64, installation: Installation) {
    let (Installation { state, warning, remark, .. }, wait) = (installation, node.swapper.wait());
    let swapped = Swapped { waited_ns: now_ns.saturating_sub(wait.began_ns), held: wait.held.len(), state };
    let (caveats, has_warning) = take_caveats(node);
    let level = if has_warning || warning.is_some() || remark.is_some() { Level::Warn } else { Level::Info };
    let remark = remark.map(|it| format!("; {it}")).unwrap_or_default();
    let text =
        format!("{}{remark}{caveats}", with_pause(swapped.clone(), node.history.pause_ns(&mut node.runner)));
    let doubt = warning.as_ref().map(|it| format!("; but {it}")).unwrap_or_default();
    node.log(level, &format!("swapped the plugin {text}{doubt}"));
    node.swapper.reports.push(SwapEvent::Swapped { text, warning });
    node.swapper.reports.last_swap = Some(Ok(swapped));
}

pub(super) fn passed_check<E: Environment>(node: &mut Node<E>, now_ns: u64, installation: Installation) {
    let Installation { state, warning, remark, .. } = installation;
    let waited_ns = now_ns.saturating_sub(node.swapper.wait().began_ns);
    let doubt = warning.or(remark).map(|warning| format!("; but {warning}")).unwrap_or_default();
    let (caveats, _) = take_caveats(node);
    let swapped = with_pause(Swapped { waited_ns, held: 0, state }, node.history.pause_ns(&mut node.runner));
    let text = format!("it can be swapped {swapped}{caveats}{doubt}");
    node.swapper.reports.push(SwapEvent::Checked { outcome: Ok(text) });
}

/// Describes a swap, and includes its last attempt in the time until it was ready.
fn with_pause(mut swapped: Swapped, pause_ns: u64) -> String {
    swapped.waited_ns += pause_ns;
    describe_pause(pause_ns).map_or_else(|| swapped.to_string(), |pause| format!("{swapped}; {pause}"))
}

/// Removes the caveats and formats them, each after a semicolon. Also returns whether the log should warn of
/// one. They never make a swap doubtful for its driver, because correct plugins get them too.
fn take_caveats<E: Environment>(node: &mut Node<E>) -> (String, bool) {
    let caveats = node.swapper.take_caveats();
    let text = caveats.iter().flat_map(|(_, caveat)| ["; ", caveat]).collect();
    (text, caveats.iter().any(|(level, _)| *level == Level::Warn))
}

/// Reports a refused swap or check. If the refusal names a loss of state, records that, so that a forced swap
/// may then accept the loss.
pub(super) fn refusal<E: Environment>(node: &mut Node<E>, request: &SwapRequest, refusal: Refusal) {
    let Refusal { mut reason, harm, .. } = refusal;
    if let Some(harm) = harm {
        let is_named = request.on_loss == OnLoss::Warn || harm == Harm::LostState;
        node.swapper.named_loss = is_named.then_some(request.plugin.digest);
        // Suggest force only on a real node. A simulated or embedded one has no flag or signal for it.
        if matches!(node.runner.copy_method, CopyMethod::Subprocess(_)) {
            let how = if request.options.is_upgrade { "pass --force" } else { "send SIGUSR2 to the node" };
            reason += &format!(". To swap anyway, {how}");
        }
    }
    if request.options.is_check {
        node.swapper.reports.push(SwapEvent::Checked { outcome: Err(reason) });
    } else {
        node.refuse_swap(reason);
    }
}

/// The warning of a swap that has overruled the obstacle that `cause` describes.
pub(super) fn abandoned_work(options: SwapOptions, work: &[Work], cause: &str) -> String {
    let names = summarize(work.iter().filter(|work| !work.is_from_start).map(|work| &*work.name));
    let names = names.filter(|names| !cause.contains(names));
    let how = if options.is_forced { "it was forced, and" } else { "it" };
    format!("{how} abandoned {}: the old plugin {cause}", names.as_deref().unwrap_or("work"))
}

pub(super) fn rollback<E: Environment>(node: &mut Node<E>, trap: Trap, warning: Option<String>) {
    let summary = "the new plugin crashed, so the node rolled back and the old plugin keeps running";
    log_crash(node, summary, &trap);
    let warning = warning.map(|text| (Level::Warn, text));
    let pause = describe_pause(node.history.pause_ns(&mut node.runner)).map(|text| (Level::Info, text));
    for (level, caveat) in warning.into_iter().chain(node.swapper.take_caveats()).chain(pause) {
        node.log(level, &format!("in the rollback, {caveat}"));
    }
    node.swapper.reports.push(SwapEvent::RolledBack { trap });
}

pub(super) fn degradation<E: Environment>(node: &mut Node<E>, trap: Trap) {
    log_crash(node, "the new plugin crashed, and the node is degraded until it gets a corrected file", &trap);
    node.swapper.reports.push(SwapEvent::Degraded { trap });
}

pub(super) fn old_exception<E: Environment>(node: &mut Node<E>, trap: &Trap, is_last: bool) {
    let suffix = if is_last { ", and no further exception rolls it back" } else { "" };
    let text =
        format!("the previous version fails there too, so the new plugin stays{suffix}: {}", trap.reason);
    node.log(Level::Warn, &text);
}

/// Logs only the 2nd, 4th, 8th and so on, because a degraded node may crash on each request.
pub(super) fn further_crash<E: Environment>(node: &mut Node<E>, count: usize, trap: &Trap) {
    if count.is_power_of_two() {
        node.log(Level::Error, &format!("the degraded plugin has crashed {count} times: {}", trap.reason));
    }
}

fn log_crash<E: Environment>(node: &mut Node<E>, summary: &str, trap: &Trap) {
    node.log(Level::Error, &format!("{summary}: {}", trap.reason));
    for frame in &trap.frames {
        node.log(Level::Error, &format!("    at {frame}"));
    }
}
