//! Finds the stored data that a restart recovers with one version, and would not recover with the next.

use glomers_protocol::quote;

use super::start_checks::lost;
use super::trial::{self, Purpose, Trial};
use super::verification::{Departures, Difference, difference, list};
use crate::guest::{Host, Plugin, Saved};
use crate::node::environment::Environment;
use crate::node::runner::Runner;

pub(super) struct DiskLoss {
    pub text: String,
    /// Whether values are missing. Unread keys alone are harmless if the version reads them on demand.
    pub lacks_values: bool,
}

/// Compares a trial start of the running version with one of `incoming`.
pub(super) fn disk_loss<E: Environment>(
    runner: &mut Runner<E>,
    incoming: &Plugin,
    old: &Trial,
    new: &Trial,
) -> Option<DiskLoss> {
    if new.is_loading {
        let text = "may lack data: the trial start was still reading the disk at its time limit";
        return Some(DiskLoss { text: text.to_owned(), lacks_values: false });
    }
    // A key that the start hook has removed counts as converted.
    let is_stored = |key: &&Vec<u8>| matches!(runner.core().disk_read(key), Ok(Ok(Some(_))));
    let unread = old.keys.keys().filter(|key| !new.keys.contains_key(*key)).filter(is_stored);
    let unread: Vec<_> = unread.map(|key| format!("{:?}", quote(&String::from_utf8_lossy(key)))).collect();
    let states = old.state.as_ref().zip(new.state.as_ref()).filter(|(before, after)| before != after);
    let values = states.and_then(|states| missing(runner, incoming, states, !unread.is_empty()));
    let keys = format!("would not read {} of the stored keys ({})", unread.len(), list(&unread));
    let (text, lacks_values) = match (unread.is_empty(), values) {
        (true, values) => (format!("would lose data from the disk: {}", values?), true),
        (false, None) => {
            (format!("{keys} while it starts, which is harmless if it reads them on demand"), false)
        }
        (false, Some(values)) => (format!("{keys}, and would lose their data: {values}"), true),
    };
    Some(DiskLoss { text, lacks_values })
}

fn missing<E: Environment>(
    runner: &mut Runner<E>,
    incoming: &Plugin,
    states: (&Saved, &Saved),
    has_unread: bool,
) -> Option<String> {
    // The incoming version loads the other's state, so that both states have one format.
    let converted = runner.restored_state(incoming, states.0, false);
    let (expected, after) = (converted.as_ref().unwrap_or(states.0), states.1);
    let Difference::Losses(mut losses) = difference(expected, after) else {
        let is_shorter = after.bytes.len() < expected.bytes.len() && has_unread;
        return is_shorter.then(|| "the state is shorter".to_owned());
    };
    // The values that a start on an empty disk lacks.
    let world = runner.core().present();
    let empty = trial::trial(runner, incoming, world, Purpose::RepeatEmpty(0)).state;
    let stored = empty.map(|it| lost(expected, &it)).unwrap_or_default();
    let stored: Departures = stored.into_iter().filter(|it| it.is_erasure).collect();
    // A single value may differ because it counts the starts, so that needs the second sign.
    let is_stale = |path: &str| stored.around(path).any(|it| it.is_dropped || it.was_list || has_unread);
    losses.retain(|loss| loss.is_erasure && !loss.was_blank || is_stale(&loss.path));
    (!losses.is_empty()).then(|| list(&losses))
}
