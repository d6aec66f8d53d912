//! State inspection: reads a guest's state as JSON for users, the report and invariants.

use glomers_protocol::{json, quote};

use super::event::Event;
use super::{Environment, Node, Phase};
use crate::guest::{Guest, Trap, TrapCause};

/// The size limit of an inspected state, in bytes of JSON. A guest may stop serializing once it exceeds the
/// limit.
const MAX_STATE_BYTES: usize = 1 << 20;

/// The placeholder for a state that exceeds the limit.
const TOO_LARGE: &str = r#""cannot be shown: its JSON is longer than 1 MiB""#;

/// Appears in a trap's reason if the guest trapped during inspection. Without inspection, it would not have
/// trapped.
pub const SHOWING: &str = "`inspect.state`";

impl<E: Environment> Node<E> {
    /// The guest's state as JSON. Returns `None` before `init`, or if the guest exposes no state. Has no side
    /// effects.
    pub fn inspect(&mut self) -> Result<Option<String>, Trap> {
        if matches!(self.phase, Phase::Waiting(_)) {
            return Ok(None);
        }
        if self.is_too_large {
            return Ok(Some(TOO_LARGE.to_owned()));
        }
        // If the observer fails, the running instance fails too, and the node reports that as usual.
        if let Some(Ok(state)) = self.runner.observe(Guest::state).flatten().map(|text| checked(Some(text))) {
            self.is_too_large = state.as_deref() == Some(TOO_LARGE);
            return Ok(state);
        }
        self.core().begin_inspection();
        let mark = self.core().begin_event();
        let state = self.runner.guest.state();
        self.core().is_inspecting = false;
        let state = state.map_err(|mut trap| {
            if !self.core().has_acted_in_inspect {
                trap.reason += &format!(" (in {SHOWING})");
            }
            if matches!(trap.cause, None | Some(TrapCause::EventTimeout)) {
                trap.cause = Some(TrapCause::Inspection);
            }
            trap
        });
        match state.and_then(checked) {
            Ok(shown) => {
                self.record(Event::Inspect);
                self.is_too_large = shown.as_deref() == Some(TOO_LARGE);
                self.check_invariants();
                Ok(shown)
            }
            Err(trap) => {
                self.note_trap(mark, trap, Event::Inspect);
                let now_ns = self.core().now_ns;
                self.settle(now_ns).map(|()| None)
            }
        }
    }
}

/// Why the running plugin has declared its node unhealthy, if it has.
pub fn declared_problem<E: Environment>(node: &mut Node<E>) -> Option<&str> {
    node.core().gate.problem()
}

/// Validates the result of `inspect.state`, and replaces an oversized state with the placeholder.
fn checked(state: Option<String>) -> Result<Option<String>, Trap> {
    let Some(text) = state.filter(|text| text != "null") else { return Ok(None) };
    if text.len() > MAX_STATE_BYTES {
        return Ok(Some(TOO_LARGE.to_owned()));
    }
    json::check_value(&text).map_err(|error| {
        Trap::new(format!("`inspect.state` returned a state that is not JSON ({error}): {}", quote(&text)))
    })?;
    Ok(Some(text))
}
