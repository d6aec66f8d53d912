//! Warns when a replay diverges from the stored run.

use glomers_campaign::trial::Outcome;
use glomers_campaign::trial::rerun::difference_from_stored;

use super::host_test::scenarios::Ready;
use super::terminal::note;

/// Compares a replay in virtual time with the stored run that its schedule belongs to, if there is one.
pub(super) fn warn(ready: &Ready, replay: &Outcome) {
    if let Some(difference) = difference_from_stored(&ready.scenario.path, &*ready.plan.trial.subject, replay)
    {
        note(format_args!("warning: {difference}"));
    }
}
