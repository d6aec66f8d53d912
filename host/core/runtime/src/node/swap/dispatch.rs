//! Dispatches to the current swap code or to `compat`, according to the model's [`Procedure`]. Only this
//! module and `hooks` call into `compat`.

use super::handover::{self, Criteria, Direction, InitialState, Installation, OnLoss, Refusal};
use super::model::Procedure;
use super::recovery::attribution::Attribution;
use super::saving::{self, SaveOutcome};
use super::state::SwapRequest;
use super::{compat, recovery};
use crate::guest::{Guest, Plugin, Trap};
use crate::node::{Environment, Event, Node};

/// Registers a swap request, and starts to wait for the guest to become idle.
pub(super) fn begin_swap<E: Environment>(node: &mut Node<E>, now_ns: u64, request: SwapRequest) {
    match node.history.rules.procedure {
        Procedure::Current => node.swapper.begin_request(now_ns, node.runner.node_index(), request),
        _ => compat::begin_swap(node, now_ns, request),
    }
}

/// Starts the recovery from a crash on `event` during a probation. The event's effects must have been undone.
pub(super) fn contain_crash<E: Environment>(
    node: &mut Node<E>,
    now_ns: u64,
    event: Event<'static>,
    attribution: Attribution,
) -> Result<(), Trap> {
    match node.history.rules.procedure {
        Procedure::Current => recovery::contain(node, now_ns, event, attribution),
        _ => compat::contain_crash(node, now_ns, event),
    }
}

/// Asks the running guest for its state.
pub(super) fn save<E: Environment>(node: &mut Node<E>) -> Result<SaveOutcome, Trap> {
    match node.history.rules.procedure {
        Procedure::Current => saving::save_with(node, Event::Snapshot, Guest::snapshot),
        _ => compat::save(node),
    }
}

/// Replaces the guest with an instance of `plugin`. The caller must then update the swapper's state.
pub(super) fn hand_over<E: Environment>(
    node: &mut Node<E>,
    plugin: &Plugin,
    initial: InitialState,
    direction: Direction,
    on_loss: OnLoss,
) -> Result<Installation, Refusal> {
    if node.history.rules.procedure != Procedure::Current {
        return compat::hand_over(node, plugin, initial, direction);
    }
    let (fallbacks, due_changes) = (node.swapper.fallbacks(), &node.swapper.wait().comparison.changes);
    let criteria = Criteria { direction, on_loss, kind: node.swapper.kind(), fallbacks, due_changes };
    handover::replace_guest(&mut node.runner, &mut node.history, plugin, initial, criteria)
        .inspect_err(|_| node.swapper.reports.has_rejected_state = true)
}
