//! Warns when a replay diverges from the stored run.

use glomers_campaign::trial::rerun::difference_from_stored;
use glomers_campaign::trial::scenario::Scenario;
use glomers_simulator::Run;

use super::terminal::note;

/// Compares a replay in virtual time with the stored run that its schedule belongs to, if there is one.
pub(super) fn warn(scenario: &Scenario, replay: &Run) {
    if let Some(difference) = difference_from_stored(&scenario.path, replay) {
        note(format_args!("warning: {difference}"));
    }
}
