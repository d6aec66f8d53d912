//! A guest shows its state to whoever looks: people, the report, invariants.

use crate::guest::Trap;
use crate::protocol::{json, quote};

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
        let (mut shown, mut has_trapped) = (None, false);
        self.guest.host().show();
        let event = self.event(|guest| {
            let state = guest.state();
            has_trapped = state.is_err();
            let state = state.map_err(|trap| match guest.host().has_acted_in_inspect {
                true => trap,
                false => Trap { reason: format!("{} (in {SHOWING})", trap.reason), ..trap },
            })?;
            let Some(text) = state.filter(|text| text != "null") else { return Ok(()) };
            if text.len() > MAX_SHOWN {
                shown = Some(TOO_LARGE.to_owned());
                return Ok(());
            }
            json::check_value(&text).map_err(|error| {
                Trap::new(format!(
                    "`inspect.state` returned a state that is not JSON ({error}): {}",
                    quote(&text)
                ))
            })?;
            shown = Some(text);
            Ok(())
        });
        self.guest.host().is_shown = false;
        self.has_trapped_in_inspect = has_trapped;
        self.is_too_large = shown.as_deref() == Some(TOO_LARGE);
        event.map(|()| shown)
    }
}
