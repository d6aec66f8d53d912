//! A guest shows its state to whoever looks: people, the report, invariants.

use crate::guest::Trap;
use crate::protocol::{json, quote};

use super::event::Event;
use super::{Environment, Node, Phase};

/// Bytes of JSON that a guest may show. It need not write a longer state to its end.
const MAX_SHOWN: usize = 1 << 20;

/// What is shown instead of a longer one.
const TOO_LARGE: &str = r#""cannot be shown: its JSON is longer than 1 MiB""#;

/// What the reason names if a guest ended while it showed its state. Had nobody looked, it would live.
pub const SHOWING: &str = "`inspect.state`";

impl<E: Environment> Node<E> {
    /// What the guest shows of its state, as JSON: nothing before `init`, or if it shows nothing. Changes nothing.
    pub fn inspect(&mut self) -> Result<Option<String>, Trap> {
        if matches!(self.phase, Phase::Waiting(_)) {
            return Ok(None);
        }
        if self.is_too_large {
            return Ok(Some(TOO_LARGE.to_owned()));
        }
        self.core().show();
        let mark = self.core().begin_event();
        let state = self.guest.state();
        self.has_trapped_in_inspect = state.is_err();
        self.core().is_shown = false;
        let state = state.map_err(|trap| match self.core().has_acted_in_inspect {
            true => trap,
            false => Trap { reason: format!("{} (in {SHOWING})", trap.reason), ..trap },
        });
        match state.and_then(checked) {
            Ok(shown) => {
                self.record(Event::Inspect);
                self.is_too_large = shown.as_deref() == Some(TOO_LARGE);
                Ok(shown)
            }
            Err(trap) => {
                self.recover(mark, trap, Event::Inspect)?;
                self.has_trapped_in_inspect = false;
                let now_ns = self.core().now_ns;
                self.continue_swap(now_ns).map(|()| None)
            }
        }
    }
}

/// The state to show for the result of `inspect.state`.
fn checked(state: Option<String>) -> Result<Option<String>, Trap> {
    let Some(text) = state.filter(|text| text != "null") else { return Ok(None) };
    if text.len() > MAX_SHOWN {
        return Ok(Some(TOO_LARGE.to_owned()));
    }
    json::check_value(&text).map_err(|error| {
        Trap::new(format!("`inspect.state` returned a state that is not JSON ({error}): {}", quote(&text)))
    })?;
    Ok(Some(text))
}
